state: region.json
stateDir: state
