# A bad night for shop.yaml. With --speed 30 it takes ten minutes. See docs/guides/on-call.md.
apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata:
  name: bad-night
spec:
  badTemplates:
    - {image: 2.0.0, outcome: becomesUnhealthy, after: 7200}   # VMs of this version fail after two hours
  foreignEdits:
    - {at: 240, instance: shop-000003, delete: true}           # somebody deletes a VM in the portal
  unhealthy:
    - {instance: shop-000002, from: 480}                       # no restart helps this one
