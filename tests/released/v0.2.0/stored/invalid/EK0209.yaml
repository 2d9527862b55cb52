apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: bad61
  labels: {team: payments}
spec:
  azure:
    subscription: 00000000-0000-0000-0000-000000000000
    resourceGroup: bad61-rg
    location: westeurope
  replicas: 6
  protection: {instances: [{name: web-000001, owner: me, reason: audit, until: 2027-01-31T18:00}]}
  placement:
    zones: ["1", "2", "3"]
    maxSkew: 1
    whenUnsatisfiable: Relax
  sizes: [Standard_D2s_v5, Standard_D2as_v5]
  spot:
    baseRegular: 2
    regularPercentageAboveBase: 50
    evictionPolicy: Delete
  template:
    os: Linux
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}
    sshPublicKeys: ["ssh-ed25519 AAAA ops"]
    osDisk: {storageAccountType: Premium_LRS, sizeGiB: 64}
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/bad61-rg/providers/Microsoft.Network/virtualNetworks/web/subnets/web
      outbound: natGateway
