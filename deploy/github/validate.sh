#!/usr/bin/env bash
# Validates the specs in $EVENKEEL_PATHS. Errors become annotations, SARIF and text in the job summary.
# GitHub shows only ten annotations of a kind; SARIF and the summary have all errors.
set -euo pipefail

read -r -a paths <<< "$EVENKEEL_PATHS"
sarif=$RUNNER_TEMP/evenkeel.sarif
text=$RUNNER_TEMP/evenkeel-errors.txt

code=0
evenkeel validate --format github "${paths[@]}" || code=$?
# The same errors in other formats. The exit code is already known.
evenkeel validate --format sarif "${paths[@]}" > "$sarif" 2> /dev/null || true
evenkeel validate --color never "${paths[@]}" > "$text" 2> /dev/null || true

echo "sarif=$sarif" >> "$GITHUB_OUTPUT"
# EK0001 and EK0003: a path does not exist or has no specs, as after the removal of the last one.
errors=$(grep -c '^error\[' "$text" || true)
without_specs=$(grep -c '^error\[EK000[13]\]' "$text" || true)
if ((code == 0 || (errors > 0 && errors == without_specs))); then
  echo "plannable=true" >> "$GITHUB_OUTPUT"
fi
if [[ -s $text ]]; then
  echo "errors=$text" >> "$GITHUB_OUTPUT"
  {
    echo "### Invalid specs"
    echo
    # An indented block, because text of a spec could end a fenced one. A summary may have at most 1 MiB.
    head -c 500000 "$text" | sed 's/^/    /'
  } >> "$GITHUB_STEP_SUMMARY"
fi
exit "$code"
