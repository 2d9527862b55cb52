apiVersion: evenkeel/v1alpha1
kind: Scenario
spec:
  failedPatches: [{instance: web-000002}]
