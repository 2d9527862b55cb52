#!/usr/bin/env bash
# Installs Evenkeel from the checkout of the action, with its locked dependencies.
set -euo pipefail

source_directory=$(cd "$GITHUB_ACTION_PATH/../.." && pwd)
venv=$RUNNER_TEMP/evenkeel-venv
python=${PYTHON:-python3}
# The working directory is the checkout of the pull request. -I: import no modules from it.
"$python" -I -c 'import sys; sys.exit(sys.version_info < (3, 15))' \
  || { echo "::error::Evenkeel needs Python 3.15, which could not be set up. Install it as python3 on this runner."; exit 1; }
"$python" -I -m venv "$venv"
"$venv/bin/python" -I -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes -r "$source_directory/requirements.lock"
"$venv/bin/python" -I -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation "$source_directory"
echo "$venv/bin" >> "$GITHUB_PATH"
