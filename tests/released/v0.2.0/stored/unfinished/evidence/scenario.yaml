apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: deleted-by-others}
spec:
  foreignEdits:
    - {at: 600, instance: web-000001, delete: true}
