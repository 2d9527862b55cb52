#!/usr/bin/env bash
# init.sh [KIND]: installs Terraform if necessary. With a kind, it initializes the working directory with KIND.tf, and prints
# the environment that points Terraform at the emulator with URL, CA, SUBSCRIPTION and TENANT.
set -euo pipefail
. "$(dirname "$0")/../../tests/harness/clients/lib.sh"

find_terraform
[ $# -gt 0 ] || exit 0
cp "$ROOT"/benchmarks/terraform/{common,"$1"}.tf .
# In a subshell, because WORK is deleted at the end.
(WORK=$PWD && init_terraform && use_emulator && NO_PROXY=localhost,127.0.0.1 env -0)
