state: region.json
stateDir: state
maxFleetsRolling: 1
waves:
  - {match: env=dev, bakeHours: 1}
  - {match: ""}
