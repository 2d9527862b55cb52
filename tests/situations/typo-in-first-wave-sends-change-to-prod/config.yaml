waves: [{match: env=dev, bakeHours: 1}]
