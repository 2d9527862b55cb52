metrics:
  memory: {exec: [cat, memory.json], perMember: true}
