hooks:
  runner: {command: [./runner.sh]}
metrics:
  jobs: {exec: [cat, jobs.json], perMember: true}
