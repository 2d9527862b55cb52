apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: bad-extension}
spec:
  extensions: [{extension: monitor, instance: claims-000002}]
