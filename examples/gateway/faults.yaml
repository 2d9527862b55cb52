apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: bad-image}
spec:
  failedProbes: [{image: 24.04.202602020}]
