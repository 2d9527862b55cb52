apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: gateway
spec:
  azure:
    subscription: 00000000-0000-0000-0000-000000000000
    resourceGroup: gateway-rg
    location: westeurope
  autoscale:
    minReplicas: 4
    maxReplicas: 12
    timeZone: America/New_York
    schedules:
      - {name: market, days: [Mon, Tue, Wed, Thu, Fri], readyAt: "09:15", until: "16:15", minReplicas: 9}
  placement:
    zones: ["1", "2", "3"]
  sizes: [Standard_D4s_v5, Standard_D4as_v5]
  sizeAllocation: CapacitySpread     # use both; by default the second is only a fallback
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server, version: 24.04.202601010}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops]
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/gateway-rg/providers/Microsoft.Network/virtualNetworks/main/subnets/vms
      loadBalancerBackendPools:
        - /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/gateway-rg/providers/Microsoft.Network/loadBalancers/lb/backendAddressPools/vms
      outbound: natGateway
    health: {protocol: http, port: 8080, path: /healthz}
  update: {backendHealth: Required}  # roll out edits, and ask the load balancer
  drain: {timeoutMinutes: 1}         # time for open connections before a VM goes down
  repair: {}                         # restart or replace VMs that fail their health check
