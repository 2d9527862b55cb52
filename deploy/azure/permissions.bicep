// The roles of Evenkeel in one subscription, and their assignments. main.bicep uses this file in its own subscription. For fleets in
// another one, deploy it there:
//
//   az deployment sub create --subscription OTHER --location westeurope --template-file deploy/azure/permissions.bicep \
//     --parameters principalId=PRINCIPAL_ID resourceGroups='["batch-rg"]'
targetScope = 'subscription'

@description('Object ID of the identity of Evenkeel, an output of main.bicep.')
param principalId string

@description('Object ID of the identity for pull requests. Empty: none.')
param pullRequestPrincipalId string = ''

@description('Existing resource groups of the fleets. Evenkeel can create and delete VMs in them.')
param resourceGroups array

@description('Other existing resource groups with networks of the fleets. Evenkeel can only read and join the networks.')
param networkResourceGroups array = []

@description('Allow the deletion of empty scale sets, for fleets that are deleted with `state: Absent`.')
param deleteScaleSets bool = false

@description('Allow changes of backend pools in networkResourceGroups, for fleets that drain VMs from load balancers there.')
param drainLoadBalancers bool = false

@description('Allow snapshots of disks, for fleets with `identity.otherZone: Snapshot`. This also allows reading all disks in resourceGroups.')
param copyDisks bool = false

@description('Allow the creation and removal of locks in resourceGroups, for fleets with `protection.manageLocks`. Azure cannot limit this to the locks of Evenkeel.')
param manageLocks bool = false

@description('Existing resource groups with data collection rules that specs name in `dataCollectionRules`.')
param ruleResourceGroups array = []

@description('Existing resource groups with vaults that specs name in `backup`. Evenkeel can start and stop backups in them, but not delete any.')
param vaultResourceGroups array = []

@description('Existing resource groups with sets that specs name in `migrateFrom`. Evenkeel can start and deallocate VMs in them.')
param migrationResourceGroups array = []

var planGroups = empty(pullRequestPrincipalId) ? [] : union(resourceGroups, networkResourceGroups)
var endingGroups = deleteScaleSets ? resourceGroups : []
var drainGroups = drainLoadBalancers ? networkResourceGroups : []
var snapshotGroups = copyDisks ? resourceGroups : []
var lockGroups = manageLocks ? resourceGroups : []
var monitoringGroups = empty(ruleResourceGroups) ? [] : union(resourceGroups, ruleResourceGroups)
var readers = empty(pullRequestPrincipalId) ? [principalId] : [principalId, pullRequestPrincipalId]

module operatorRole 'role.bicep' = {
  name: 'evenkeel-operator-role'
  params: {
    role: loadJsonContent('role.json')
  }
}

module networkRole 'role.bicep' = {
  name: 'evenkeel-network-role'
  params: {
    role: loadJsonContent('network-role.json')
  }
}

module subscriptionRole 'role.bicep' = {
  name: 'evenkeel-subscription-role'
  params: {
    role: loadJsonContent('subscription-role.json')
  }
}

module planRole 'role.bicep' = {
  name: 'evenkeel-plan-role'
  params: {
    role: loadJsonContent('plan-role.json')
  }
}

module endingRole 'role.bicep' = {
  name: 'evenkeel-ending-role'
  params: {
    role: loadJsonContent('ending-role.json')
  }
}

module drainRole 'role.bicep' = {
  name: 'evenkeel-drain-role'
  params: {
    role: loadJsonContent('drain-role.json')
  }
}

module snapshotRole 'role.bicep' = {
  name: 'evenkeel-snapshot-role'
  params: {
    role: loadJsonContent('snapshot-role.json')
  }
}

module lockRole 'role.bicep' = {
  name: 'evenkeel-lock-role'
  params: {
    role: loadJsonContent('lock-role.json')
  }
}

module monitoringRole 'role.bicep' = {
  name: 'evenkeel-monitoring-role'
  params: {
    role: loadJsonContent('monitoring-role.json')
  }
}

module backupRole 'role.bicep' = {
  name: 'evenkeel-backup-role'
  params: {
    role: loadJsonContent('backup-role.json')
  }
}

module migrationRole 'role.bicep' = {
  name: 'evenkeel-migration-role'
  params: {
    role: loadJsonContent('migration-role.json')
  }
}

module healthRole 'role.bicep' = {
  name: 'evenkeel-health-role'
  params: {
    role: loadJsonContent('health-role.json')
  }
}

module operatorAssignments 'assignment.bicep' = [for name in resourceGroups: {
  name: 'evenkeel-operator-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: operatorRole.outputs.id
  }
}]

module networkAssignments 'assignment.bicep' = [for name in networkResourceGroups: {
  name: 'evenkeel-network-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: networkRole.outputs.id
  }
}]

module endingAssignments 'assignment.bicep' = [for name in endingGroups: {
  name: 'evenkeel-ending-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: endingRole.outputs.id
  }
}]

module drainAssignments 'assignment.bicep' = [for name in drainGroups: {
  name: 'evenkeel-drain-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: drainRole.outputs.id
  }
}]

module snapshotAssignments 'assignment.bicep' = [for name in snapshotGroups: {
  name: 'evenkeel-snapshot-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: snapshotRole.outputs.id
  }
}]

module lockAssignments 'assignment.bicep' = [for name in lockGroups: {
  name: 'evenkeel-lock-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: lockRole.outputs.id
  }
}]

module monitoringAssignments 'assignment.bicep' = [for name in monitoringGroups: {
  name: 'evenkeel-monitoring-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: monitoringRole.outputs.id
  }
}]

module backupAssignments 'assignment.bicep' = [for name in vaultResourceGroups: {
  name: 'evenkeel-backup-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: backupRole.outputs.id
  }
}]

module migrationAssignments 'assignment.bicep' = [for name in migrationResourceGroups: {
  name: 'evenkeel-migration-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: principalId
    roleDefinitionId: migrationRole.outputs.id
  }
}]

module healthAssignments 'subscription-assignment.bicep' = [for reader in readers: {
  name: 'evenkeel-health-${uniqueString(reader)}'
  params: {
    principalId: reader
    roleDefinitionId: healthRole.outputs.id
  }
}]

module planAssignments 'assignment.bicep' = [for name in planGroups: {
  name: 'evenkeel-plan-${uniqueString(name)}'
  scope: resourceGroup(name)
  params: {
    principalId: pullRequestPrincipalId
    roleDefinitionId: planRole.outputs.id
  }
}]

module subscriptionAssignments 'subscription-assignment.bicep' = [for reader in readers: {
  name: 'evenkeel-subscription-${uniqueString(reader)}'
  params: {
    principalId: reader
    roleDefinitionId: subscriptionRole.outputs.id
  }
}]
