apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: db
spec:
  azure: {subscription: 00000000-0000-0000-0000-000000000000, resourceGroup: web-rg, location: westeurope}
  replicas: 3
  placement: {zones: ["1", "2", "3"]}
  sizes: [Standard_D2s_v5]
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server, version: 1.0.0}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops]
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg/providers/Microsoft.Network/virtualNetworks/v/subnets/web
      outbound: natGateway
    dataDisks: [{lun: 0, sizeGiB: 64, storageAccountType: Premium_LRS}]
  identity: {}
