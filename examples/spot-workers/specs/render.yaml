apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: render
spec:
  azure:
    subscription: 00000000-0000-0000-0000-000000000000
    resourceGroup: render-rg
    location: westeurope
  autoscale:
    minReplicas: 0
    maxReplicas: 20
    metrics: [{name: queue, targetPerMember: 10}]
    fallbackReplicas: 3              # at least this many while the queue cannot be read
  spot:
    baseRegular: 1                   # the first VM cannot be evicted
    evictionPolicy: Delete
    fallbackToRegular: true          # pay the full price rather than wait
  rebalance: {}                      # return to Spot when there is capacity again
  placement:
    zones: ["1", "2", "3"]
  sizes: [Standard_D4s_v5, Standard_D4as_v5, Standard_E4s_v5]
  sizeAllocation: CapacitySpread     # so that one eviction wave does not take all
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops]
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/render-rg/providers/Microsoft.Network/virtualNetworks/main/subnets/vms
      outbound: natGateway
