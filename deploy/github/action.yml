# Composite action for pull requests, described in docs/guides/gitops.md. Its steps are separate scripts, so that they can be
# tested without GitHub. Inputs reach them as environment variables, never as part of a script, to prevent injection.
name: Evenkeel
description: Validates specs of VM fleets, annotates errors, and posts the plan as a comment.
inputs:
  paths:
    description: Spec files or directories, separated by spaces.
    default: specs/
  provider:
    description: Provider for the plan, azure or simulated. If empty, specs are only validated.
    default: ""
  observed:
    description: Saved observation to plan from, without a provider and without credentials.
    default: ""
  arguments:
    description: Further options of `evenkeel reconcile`, separated by spaces.
    default: ""
  comment:
    description: Post the plan as a comment on the pull request, and update it on each push.
    default: "true"
  sarif:
    description: Upload errors to code scanning.
    default: "false"
  token:
    description: 'Token for the comment. Needs `pull-requests: write`.'
    default: ${{ github.token }}
outputs:
  changes:
    description: Whether the plan has changes or blocked changes (true or false). Empty without a plan.
    value: ${{ steps.plan.outputs.changes }}
  plan:
    description: Path of the plan in Markdown. Empty without a plan.
    value: ${{ steps.plan.outputs.plan }}
runs:
  using: composite
  steps:
    - name: Set up Python
      id: python
      # Where no build can be downloaded, the runner's python3 is used. The job's own Python stays as it is.
      continue-on-error: true
      uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0  # v7.1.0
      with:
        python-version: "3.15"
        update-environment: false
    - name: Install
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
      run: '"$GITHUB_ACTION_PATH/install.sh"'
    - name: Validate
      id: validate
      shell: bash
      env:
        EVENKEEL_PATHS: ${{ inputs.paths }}
      run: '"$GITHUB_ACTION_PATH/validate.sh"'
    - name: Upload errors
      # Runs after failed validation too. The upload fails where code scanning is disabled, which is not an error.
      if: always() && inputs.sarif == 'true' && steps.validate.outputs.sarif != ''
      continue-on-error: true
      uses: github/codeql-action/upload-sarif@8aad20d150bbac5944a9f9d289da16a4b0d87c1e  # v4.36.2
      with:
        sarif_file: ${{ steps.validate.outputs.sarif }}
        category: evenkeel
    - name: Plan
      id: plan
      # Also runs if the only errors are paths without specs, to name the fleets whose specs were removed.
      if: always() && steps.validate.outputs.plannable == 'true' && (inputs.provider != '' || inputs.observed != '')
      shell: bash
      env:
        EVENKEEL_PATHS: ${{ inputs.paths }}
        PLAN_PROVIDER: ${{ inputs.provider }}
        PLAN_OBSERVED: ${{ inputs.observed }}
        PLAN_ARGUMENTS: ${{ inputs.arguments }}
      run: '"$GITHUB_ACTION_PATH/plan.sh"'
    - name: Comment
      # Runs after a failure too, because the comment would otherwise show the plan of an earlier push.
      if: always() && inputs.comment == 'true' && (inputs.provider != '' || inputs.observed != '')
      shell: bash
      env:
        GH_TOKEN: ${{ inputs.token }}
        EVENKEEL_PATHS: ${{ inputs.paths }}
        PLAN_FILE: ${{ steps.plan.outputs.plan }}
        ERRORS_FILE: ${{ steps.validate.outputs.errors }}
      # -I: import no modules from the checkout of the pull request.
      run: python3 -I "$GITHUB_ACTION_PATH/comment.py"
