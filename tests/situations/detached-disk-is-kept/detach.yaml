apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: detach}
spec:
  foreignEdits:
    - {at: 120, instance: web-000003, detachDataDisks: true}
