apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: events}
spec:
  quotas: {standardDSv5Family: 16}
