# yaml-language-server: $schema=../specs/fleet.schema.json
# A shop with 3 to 60 web servers, by their CPU load, and at least 32 when it opens. See docs/concepts/autoscaling.md.
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: shop
spec:
  azure:
    subscription: 00000000-0000-0000-0000-000000000000
    resourceGroup: shop-rg
    location: westeurope
  autoscale:
    minReplicas: 3
    maxReplicas: 60
    metrics:
      - {name: cpu, targetPerMember: 60}    # defined in the operator's config file
    timeZone: Europe/Berlin
    schedules:
      - {name: opening, days: [Mon, Tue, Wed, Thu, Fri], readyAt: "08:55", until: "10:00", minReplicas: 32}
    fallbackReplicas: 12                    # at least this many while the metric is missing
  placement:
    zones: ["1", "2", "3"]
  sizes: [Standard_D2s_v5, Standard_D2as_v5]
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server, version: latest}
    sshPublicKeys:
      - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/shop-rg/providers/Microsoft.Network/virtualNetworks/shop/subnets/web
      outbound: natGateway
    health: {protocol: http, port: 8080, path: /healthz}
