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
    - name: Install
      shell: bash
      run: '"$GITHUB_ACTION_PATH/../github/install.sh"'
    - name: Start
      shell: bash
      env:
        EMULATOR_SCENARIO: ${{ inputs.scenario }}
        EMULATOR_SPEED: ${{ inputs.speed }}
      run: '"$GITHUB_ACTION_PATH/start.sh"'
