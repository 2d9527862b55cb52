#!/usr/bin/env bash
# Run the JavaScript or Terraform example of docs/emulator/clients.md: page.sh javascript|hcl.
#
# JavaScript needs the packages that node.sh installs. For Terraform, see find_terraform in lib.sh.
set -euo pipefail
. "$(dirname "$0")/lib.sh"

example() { sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`\`\`/!p}" "$ROOT/docs/emulator/clients.md"; }

cd "$WORK"
example "$1" >"$([ "$1" = hcl ] && echo main.tf || echo main.mjs)"
if [ "$1" = hcl ]; then
  find_terraform
  init_terraform
fi
SPEED=60 start_emulator --throttle off
use_emulator

if [ "$1" = hcl ]; then
  step "terraform apply" "5 added" terraform apply -auto-approve
  step "terraform plan" "No changes" terraform plan
  step "terraform destroy" "5 destroyed" terraform destroy -auto-approve
else
  ln -s "$ROOT/tests/harness/clients/node/node_modules" .
  step "the page's JavaScript" "^web Succeeded$" node main.mjs
fi
conclude
