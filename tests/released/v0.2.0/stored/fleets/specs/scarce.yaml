apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: scarce
spec:
  azure: {subscription: 00000000-0000-0000-0000-000000000000, resourceGroup: scarce-rg, location: westeurope}
  replicas: 6
  placement: {zones: ["1", "2", "3"], whenUnsatisfiable: Block}
  sizes: [Standard_F4s_v2]
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops]
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/scarce-rg/providers/Microsoft.Network/virtualNetworks/v/subnets/web
      outbound: natGateway
