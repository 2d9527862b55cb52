apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: sim
spec:
  azure:
    subscription: "00000000-0000-0000-0000-000000000000"
    resourceGroup: shop-rg
    location: westeurope
  placement:
    zones: ["1", "2", "3"]
  autoscale:                         # in place of replicas: 6
    minReplicas: 6
    maxReplicas: 12
    timeZone: Europe/Berlin
    schedules:
      - {name: planning, days: [Tue, Thu], readyAt: "08:00", until: "18:00", minReplicas: 12}
  sizes: [Standard_D2s_v5]
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server, version: "24.04.202601010"}
    adminUsername: ops
    sshPublicKeys: ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops"]
    osDisk: {storageAccountType: Premium_LRS, sizeGiB: 64}
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/shop-rg/providers/Microsoft.Network/virtualNetworks/shop/subnets/apps
      acceleratedNetworking: false
      outbound: natGateway
    extensions:
      - {name: monitor, publisher: Microsoft.Azure.Monitor, type: AzureMonitorLinuxAgent, typeHandlerVersion: "1.0"}
    bootDiagnostics: {enabled: false}
    health: {protocol: tcp, port: 22}  # added: better a port of your application
  adopt: [sim-1, sim-2, sim-3, sim-4, sim-5, sim-6]
  update: {maxSurge: 2}              # added: replace VMs, two at a time
  adoptionPolicy: Replace            # added: adopted VMs, too
