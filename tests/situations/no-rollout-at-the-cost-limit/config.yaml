prices: prices.json
metrics:
  load: {exec: [echo, "5"]}
