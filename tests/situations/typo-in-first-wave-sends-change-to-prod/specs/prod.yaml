apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: prod
  labels: {env: prod}
spec:
  azure: {subscription: 00000000-0000-0000-0000-000000000000, resourceGroup: web-rg, location: westeurope}
  placement: {zones: ["1", "2", "3"]}
  replicas: 2
  update: {maxSurge: 2}
  sizes: [Standard_D2s_v5]
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server, version: 1.0.0}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops]
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg/providers/Microsoft.Network/virtualNetworks/shop/subnets/web
      loadBalancerBackendPools: [/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg/providers/Microsoft.Network/loadBalancers/shop/backendAddressPools/prod]
      outbound: natGateway
    health: {protocol: http, port: 8080, path: /healthz}
