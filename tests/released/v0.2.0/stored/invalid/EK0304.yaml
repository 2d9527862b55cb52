apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: bad66
  labels: {team: payments}
spec:
  azure:
    subscription: 00000000-0000-0000-0000-000000000000
    resourceGroup: bad66-rg
    location: west-europe
  replicas: 6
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
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/bad66-rg/providers/Microsoft.Network/virtualNetworks/web/subnets/web
      outbound: natGateway
