apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: claims
spec:
  azure:
    subscription: 00000000-0000-0000-0000-000000000000
    resourceGroup: claims-rg
    location: westeurope
  replicas: 3
  identity: {keep: [dataDisks, address, hostName]}
  placement:
    zones: ["1", "2", "3"]
  sizes: [Standard_E4s_v5]
  template:
    image: {publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops]
    dataDisks: [{lun: 0, sizeGiB: 128, storageAccountType: Premium_ZRS}]  # survives the loss of a zone
    network:
      subnet: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/claims-rg/providers/Microsoft.Network/virtualNetworks/main/subnets/vms
      outbound: natGateway
    identity:                        # with which workers read their configuration
      userAssigned:
        - /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/claims-rg/providers/Microsoft.ManagedIdentity/userAssignedIdentities/claims
    extensions:
      - {name: monitor, publisher: Microsoft.Azure.Monitor, type: AzureMonitorLinuxAgent, typeHandlerVersion: "1.0"}
    health: {protocol: http, port: 8080, path: /healthz}
  update: {}                         # roll out edits, one VM at a time
  drain: {hooks: [worker], timeoutMinutes: 30, onFailure: Wait}
