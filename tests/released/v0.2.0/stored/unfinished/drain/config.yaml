state: region.json
stateDir: state
hooks:
  sessions: {command: [sh, -c, "cat > request.json; exit 75"]}
