apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: events}
spec:
  startup: 900
