metrics:
  queue: {exec: [cat, queue.txt]}
