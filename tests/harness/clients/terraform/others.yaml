# Fleets that Terraform has never seen, with settings that the export must describe.
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata: {name: edge}
spec:
  azure: {subscription: "@SUBSCRIPTION@", resourceGroup: shop-rg, location: westeurope}
  replicas: 1
  placement: {zones: ["1", "2", "3"]}
  sizes: [Standard_D4ds_v5]
  spot: {baseRegular: 0, regularPercentageAboveBase: 0, evictionPolicy: Delete, maxPrice: 5}
  tags: {"cost center": "%{not} \"code\""}
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LWlzLW5vdC1yZWFs ops]
    osDisk: {caching: ReadOnly, ephemeral: {placement: ResourceDisk}}
    customData: {inline: "#cloud-config"}
    userData: {inline: edge}
    security: {type: TrustedLaunch, secureBoot: true, vTpm: true}
    health: {protocol: http, port: 8080, path: /healthz}
    identity:
      userAssigned: [/subscriptions/@SUBSCRIPTION@/resourceGroups/shop-rg/providers/Microsoft.ManagedIdentity/userAssignedIdentities/edge]
    network:
      subnet: /subscriptions/@SUBSCRIPTION@/resourceGroups/shop-rg/providers/Microsoft.Network/virtualNetworks/shop/subnets/apps
      outbound: publicIp
      publicIp: {domainNameLabel: "{name}", idleTimeoutMinutes: 10}
      acceleratedNetworking: true
      dnsServers: [10.0.0.53]
    nics:
      - name: inner
        subnet: /subscriptions/@SUBSCRIPTION@/resourceGroups/shop-rg/providers/Microsoft.Network/virtualNetworks/shop/subnets/apps
        ipForwarding: true
---
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata: {name: win}
spec:
  azure: {subscription: "@SUBSCRIPTION@", resourceGroup: shop-rg, location: westeurope}
  replicas: 1
  placement: {faultDomains: 2}
  sizes: [Standard_D2s_v5]
  template:
    os: Windows
    image: {publisher: MicrosoftWindowsServer, offer: WindowsServer, sku: 2022-datacenter-azure-edition}
    licenseType: Windows_Server
    timeZone: W. Europe Standard Time
    patching: {mode: AutomaticByPlatform, reboot: Never}
    terminateNotification: {timeoutMinutes: 10}
    dataDisks: [{lun: 3, sizeGiB: 64, caching: ReadOnly}]
    network:
      subnet: /subscriptions/@SUBSCRIPTION@/resourceGroups/shop-rg/providers/Microsoft.Network/virtualNetworks/shop/subnets/apps
      outbound: natGateway
