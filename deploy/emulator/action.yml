# Composite action, described in docs/emulator/clients.md. Inputs reach the script as environment variables.
name: Azure emulator
description: Starts Evenkeel's emulator of Azure Resource Manager, and points the following steps of the job at it.
inputs:
  scenario:
    description: File with faults and limits for the region.
    default: ""
  speed:
    description: Seconds of the region per real second.
    default: "60"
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
      run: '"$GITHUB_ACTION_PATH/../github/install.sh"'
    - name: Start
      shell: bash
      env:
        EMULATOR_SCENARIO: ${{ inputs.scenario }}
        EMULATOR_SPEED: ${{ inputs.speed }}
      run: '"$GITHUB_ACTION_PATH/start.sh"'
