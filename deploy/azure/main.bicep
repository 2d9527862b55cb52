// Creates the managed identity of Evenkeel with its roles. Optionally also creates a storage account for leases, and an identity for
// pull requests that can only read. docs/reference/permissions.md describes the roles.
//
//   az deployment sub create --location westeurope --template-file deploy/azure/main.bicep \
//     --parameters identityResourceGroup=evenkeel-rg resourceGroups='["web-rg"]' networkResourceGroups='["network-rg"]'
//
// The deployment needs permission to create role definitions and role assignments in the subscription.
targetScope = 'subscription'

@description('Region of the identities and of the storage account for leases.')
param location string = deployment().location

@description('Existing resource group for the identities and the storage account for leases.')
param identityResourceGroup string

@description('Name of the identity.')
param identityName string = 'evenkeel'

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

@description('OIDC issuer of the Kubernetes cluster whose service account uses the identity. Empty: no federation.')
param oidcIssuer string = ''

@description('Service account, as in the subject of its tokens.')
param serviceAccount string = 'system:serviceaccount:evenkeel:evenkeel'

@description('GitHub repository whose pull requests show plans, as in the subject of its tokens: repo:OWNER@ID/REPO@ID, or OWNER/REPO for an older one. The prefix repo: is optional. Empty: no identity for pull requests.')
param pullRequestRepository string = ''

@description('Storage account for leases, which several processes need. Empty: none is created.')
param leaseAccountName string = ''

@description('Blob container for leases.')
param leaseContainerName string = 'evenkeel'

module identity 'identity.bicep' = {
  name: 'evenkeel-identity'
  scope: resourceGroup(identityResourceGroup)
  params: {
    location: location
    name: identityName
    federationName: 'kubernetes'
    issuer: oidcIssuer
    subject: serviceAccount
  }
}

module pullRequestIdentity 'identity.bicep' = if (!empty(pullRequestRepository)) {
  name: 'evenkeel-pull-request-identity'
  scope: resourceGroup(identityResourceGroup)
  params: {
    location: location
    name: '${identityName}-pull-requests'
    federationName: 'github'
    issuer: 'https://token.actions.githubusercontent.com'
    subject: 'repo:${replace(pullRequestRepository, 'repo:', '')}:pull_request'
  }
}

module leases 'leases.bicep' = if (!empty(leaseAccountName)) {
  name: 'evenkeel-leases'
  scope: resourceGroup(identityResourceGroup)
  params: {
    location: location
    accountName: leaseAccountName
    containerName: leaseContainerName
    principalId: identity.outputs.principalId
  }
}

module permissions 'permissions.bicep' = {
  name: 'evenkeel-permissions'
  params: {
    principalId: identity.outputs.principalId
    pullRequestPrincipalId: empty(pullRequestRepository) ? '' : pullRequestIdentity.outputs.principalId
    resourceGroups: resourceGroups
    networkResourceGroups: networkResourceGroups
    deleteScaleSets: deleteScaleSets
    drainLoadBalancers: drainLoadBalancers
    copyDisks: copyDisks
    manageLocks: manageLocks
    ruleResourceGroups: ruleResourceGroups
    vaultResourceGroups: vaultResourceGroups
    migrationResourceGroups: migrationResourceGroups
  }
}

@description('Value of AZURE_CLIENT_ID.')
output clientId string = identity.outputs.clientId

@description('Value of AZURE_TENANT_ID.')
output tenantId string = tenant().tenantId

@description('Object ID of the identity, for permissions.bicep in other subscriptions.')
output principalId string = identity.outputs.principalId

@description('Value of AZURE_CLIENT_ID in the workflow for pull requests. Empty without a repository.')
output pullRequestClientId string = empty(pullRequestRepository) ? '' : pullRequestIdentity.outputs.clientId

@description('Object ID of the identity for pull requests, for permissions.bicep in other subscriptions. Empty without a repository.')
output pullRequestPrincipalId string = empty(pullRequestRepository) ? '' : pullRequestIdentity.outputs.principalId

@description('Value of --lease or EVENKEEL_LEASE. Empty without a storage account.')
output lease string = empty(leaseAccountName) ? '' : 'https://${leaseAccountName}.blob.${environment().suffixes.storage}/${leaseContainerName}'
