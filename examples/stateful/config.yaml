hooks:
  worker: {command: ["true"]}
  voter: {command: ["true"]}
