#!/usr/bin/env bash
# Installs Evenkeel from the checkout of the action, with its locked dependencies.
set -euo pipefail

source_directory=$(cd "$GITHUB_ACTION_PATH/../.." && pwd)
venv=$RUNNER_TEMP/evenkeel-venv
# The working directory is the checkout of the pull request. -I: import no modules from it.
python3 -I -m venv "$venv"
"$venv/bin/python" -I -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes -r "$source_directory/requirements.lock"
"$venv/bin/python" -I -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation "$source_directory"
echo "$venv/bin" >> "$GITHUB_PATH"
