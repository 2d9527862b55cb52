# Functions for the tests of clients: start an emulator, run steps and print their results. Source this file.
#
# The emulator listens on loopback only. It is stopped at the end, and the working directory is deleted.

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
EVENKEEL=${EVENKEEL:-$ROOT/.venv/bin/evenkeel}
SPEED=${SPEED:-30}
WORK=$(mktemp -d)
EMULATOR=
FAILED=0
STEPS=0

finish() {
  if [ -n "$EMULATOR" ]; then
    kill "$EMULATOR" 2>/dev/null || true
    wait "$EMULATOR" 2>/dev/null || true
  fi
  rm -rf "$WORK"
}
trap finish EXIT

# Starts the emulator and sets URL, CA, SUBSCRIPTION, TENANT.
start_emulator() {
  unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy ALL_PROXY all_proxy
  export NO_PROXY=localhost,127.0.0.1
  (cd "$WORK" && exec "$EVENKEEL" emulator --port 0 --state none --speed "$SPEED" "$@") \
    >"$WORK/ready.json" 2>"$WORK/emulator.log" &
  EMULATOR=$!
  local tries=0
  until [ -s "$WORK/ready.json" ]; do
    tries=$((tries + 1))
    if [ "$tries" -gt 100 ] || ! kill -0 "$EMULATOR" 2>/dev/null; then
      echo "the emulator did not start:" >&2
      cat "$WORK/emulator.log" >&2
      exit 1
    fi
    sleep 0.1
  done
  URL=$(ready_field url) CA=$(ready_field caFile) SUBSCRIPTION=$(ready_field subscription) TENANT=$(ready_field tenant)
}

# Points Terraform and the SDKs at the emulator, and at nothing else.
use_emulator() {
  export AZURE_EMULATOR_URL=$URL ARM_METADATA_HOSTNAME=${URL#https://} {SSL_CERT_FILE,NODE_EXTRA_CA_CERTS}="$CA"
  export {AZURE,ARM}_SUBSCRIPTION_ID="$SUBSCRIPTION" ARM_TENANT_ID=$TENANT
  export ARM_CLIENT_ID=22222222-2222-2222-2222-222222222222 ARM_CLIENT_SECRET=any
  export ARM_USE_{CLI,MSI,OIDC,AKS_WORKLOAD_IDENTITY}=false ARM_PROVIDER_ENHANCED_VALIDATION=false
  # Nothing listens there, so no request leaves this machine.
  export HTTPS_PROXY=http://127.0.0.1:19199 HTTP_PROXY=http://127.0.0.1:19199
}

# Puts terraform on the path, and sets TERRAFORM_PLUGINS to a directory with its azurerm provider.
#
# Both come from the conda environment TERRAFORM_ENV, which micromamba creates if it is missing. Without micromamba, an
# installed terraform downloads the provider, unless TERRAFORM_PLUGINS is set already.
find_terraform() {
  local environment=${TERRAFORM_ENV:-$ROOT/.venv-terraform}
  local packages=(--override-channels -c conda-forge terraform terraform-provider-azurerm=4)
  if [ ! -x "$environment/bin/terraform" ] && [ -z "${TERRAFORM_PLUGINS:-}" ] && command -v micromamba >/dev/null; then
    echo "installing terraform and its azurerm provider into ${environment#"$ROOT"/} ..." >&2
    micromamba create --quiet --yes --prefix "$environment" "${packages[@]}" >&2
  fi
  if [ -x "$environment/bin/terraform" ]; then
    PATH=$environment/bin:$PATH TERRAFORM_PLUGINS=$environment/plugins
  elif ! command -v terraform >/dev/null; then
    echo "terraform is missing. Install micromamba or Terraform 1.7 or newer, or run:" >&2
    echo "  conda create --prefix $environment ${packages[*]}" >&2
    exit 1
  fi
}

# Initializes the working directory. Terraform reads none of the user's settings, and does not look for updates.
init_terraform() {
  unset "${!ARM_@}" "${!TF_@}"
  touch "$WORK/terraformrc"
  export CHECKPOINT_DISABLE=1 TF_CLI_CONFIG_FILE=$WORK/terraformrc TF_CLI_ARGS=-no-color TF_INPUT=0
  cp "$ROOT/tests/harness/clients/terraform/versions.tf" .
  terraform init ${TERRAFORM_PLUGINS:+-plugin-dir="$TERRAFORM_PLUGINS"} >/dev/null
}

ready_field() {
  sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p" "$WORK/ready.json"
}

row() {
  STEPS=$((STEPS + 1))
  printf '%-6s %6s s  %s\n' "$1" "$2" "$3"
}

since() {
  awk -v from="$1" -v to="$(date +%s.%N)" 'BEGIN {printf "%.1f", to - from}'
}

# step TITLE EXPECTED COMMAND...: the command must succeed, and its output must match the extended regular expression.
step() {
  local title=$1 expected=$2 from output status=0
  shift 2
  from=$(date +%s.%N)
  output=$("$@" 2>"$WORK/stderr") || status=$?
  if [ "$status" -eq 0 ] && grep -Eq -- "$expected" <<<"${output//$'\n'/ }"; then
    row ok "$(since "$from")" "$title"
  else
    row FAILED "$(since "$from")" "$title"
    report "$expected" "$status" "$output" "$@"
  fi
}

# rejected TITLE EXPECTED COMMAND...: the command must fail, and its error output must match.
rejected() {
  local title=$1 expected=$2 from output status=0
  shift 2
  from=$(date +%s.%N)
  output=$("$@" 2>"$WORK/stderr") || status=$?
  if [ "$status" -ne 0 ] && grep -Eq -- "$expected" "$WORK/stderr"; then
    row ok "$(since "$from")" "$title"
  else
    row FAILED "$(since "$from")" "$title"
    report "$expected" "$status" "$output" "$@"
  fi
}

report() {
  FAILED=$((FAILED + 1))
  local expected=$1 status=$2 output=$3
  shift 3
  {
    echo "  command:  $*"
    echo "  expected: $expected"
    echo "  exit:     $status"
    printf '%s\n' "$output" | head -n 20 | sed 's/^/  stdout:   /'
    head -n 20 "$WORK/stderr" | sed 's/^/  stderr:   /'
  } >&2
}

conclude() {
  echo "$((STEPS - FAILED)) of $STEPS steps as expected"
  [ "$FAILED" -eq 0 ]
}
