# The fleet for a rehearsal of a bad night; see bad-night.yaml.
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: shop
  labels: {team: shop}
spec:
  azure:
    subscription: 00000000-0000-0000-0000-000000000000
    resourceGroup: shop-rg
    location: westeurope
  replicas: 4
  placement:
    zones: ["1", "2", "3"]
  sizes: [Standard_D2s_v5]
  update:
    steps: [{members: 1, bakeMinutes: 240}]
    onFailure: Pause                        # a person decides; the default is an automatic rollback
  template:
    image: {publisher: Contoso, offer: shop, sku: server, version: 1.0.0}
    sshPublicKeys:
      - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/shop-rg/providers/Microsoft.Network/virtualNetworks/shop/subnets/web
      outbound: natGateway
    health: {protocol: http, port: 8080, path: /healthz}
