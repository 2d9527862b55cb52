state: region.json
stateDir: state
metrics:
  cpu: {file: cpu.json}
