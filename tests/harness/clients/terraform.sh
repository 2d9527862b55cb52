#!/usr/bin/env bash
# Terraform builds scale sets on the emulator, Evenkeel takes them over, and Terraform takes them back.
#
# See find_terraform in lib.sh for what must be installed.
set -euo pipefail
. "$(dirname "$0")/lib.sh"

find_terraform
cd "$WORK"
cp "$ROOT"/tests/harness/clients/terraform/{network,fleets}.tf .
init_terraform
SPEED=120 start_emulator --throttle off
use_emulator
export EVENKEEL_PROVIDER=azure EVENKEEL_ARM_URL=$URL EVENKEEL_ARM_CA=$CA
terraform version | head -n 2

# into FILE COMMAND...: saves the output of the command, and prints it.
into() { "${@:2}" | tee "$1"; }
plan_as_json() { terraform plan -out=plan >/dev/null && terraform show -json plan; }
import_plan() { plan_as_json | "$EVENKEEL" import --from-terraform - "$@"; }
import_state() { terraform state pull | "$EVENKEEL" import --from-terraform - "$@"; }
without_azure() { (unset "${!EVENKEEL_@}" && "$@"); }
# Azure gives a VM that is created again another vmId.
vm_ids() {
  curl --silent --show-error --fail --cacert "$CA" --header "Authorization: Bearer any" \
    "$URL/subscriptions/$SUBSCRIPTION/providers/Microsoft.Compute/virtualMachines?api-version=2024-07-01" |
    grep -Eo '"vmId": *"[^"]*"' | sort | cksum
}

step "import a plan before anything exists" "name: db .*adopt: \[db-1, db-2\].*name: web" \
  without_azure import_plan --subscription "$SUBSCRIPTION"
step "terraform builds both kinds of scale sets" "25 added" terraform apply -auto-approve
step "its next plan is empty" "No changes" terraform plan -detailed-exitcode
step "import that plan" "adopt: \[db-1, db-2\].*adopt: \[web_" import_plan
step "import the state" "removed \{" into removed.txt import_state --output-dir specs
before=$(vm_ids)
step "adoption only changes tags" "0 to add, 4 to change, 0 to destroy" "$EVENKEEL" reconcile specs --dry-run
step "Evenkeel adopts the VMs" "Converged" "$EVENKEEL" reconcile specs --until-converged
rm fleets.tf
mv removed.txt removed.tf
step "terraform forgets them" "0 added, 0 changed, 0 destroyed" terraform apply -auto-approve
step "its next plan is empty" "No changes" terraform plan -detailed-exitcode
step "the VMs are the same" "^$before$" vm_ids

sed -i.old 's/^  replicas: 2$/  replicas: 3/' specs/*.yaml
sed "s/@SUBSCRIPTION@/$SUBSCRIPTION/" "$ROOT/tests/harness/clients/terraform/others.yaml" >specs/others.yaml
step "Evenkeel creates VMs of its own" "Converged" "$EVENKEEL" reconcile specs --until-converged
before=$(vm_ids)
sed -i.old $'s/^spec:$/spec:\\\n  state: Absent\\\n  deletionPolicy: Retain/' specs/*.yaml
step "Evenkeel lets go" "Converged" "$EVENKEEL" reconcile specs --until-converged
rm removed.tf
step "export" "import \{" into exported.tf "$EVENKEEL" export --format terraform-config
step "the export is formatted" "^$" terraform fmt -check -diff exported.tf
step "terraform's plan only imports" "to import, 0 to add, 0 to change, 0 to destroy" terraform plan
step "terraform imports" "imported, 0 added, 0 changed, 0 destroyed" terraform apply -auto-approve
step "its next plan is empty" "No changes" terraform plan -detailed-exitcode
step "the VMs are the same" "^$before$" vm_ids
conclude
