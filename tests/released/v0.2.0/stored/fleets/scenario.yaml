# Every kind of entry that a scenario can have. What would disturb is put off by 95 years.
apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: baseline}
spec:
  listLag: 5
  pageSize: 50
  emptyPages: 1
  deleteUnderLock: refuse
  defaultQuota: 5000
  quotas: {standardDSv5Family: 900, cores: 4000, lowPriorityCores: 300}
  capacity:
    - {instances: 0, zone: "2", size: Standard_F4s_v2, priority: Regular, from: 0, until: 3000000000, failure: AllocationFailed}
  notOffered:
    - {size: Standard_E64s_v3, zones: ["3"]}
  zoneOutages:
    - {zone: "3", from: 3000000000, until: 3000000100}
  evictions:
    - {at: 3000000000, zone: "1", size: Standard_D2s_v5, count: 1}
  failures:
    - {call: sweep, error: throttled, times: 1, skip: 0, at: 3000000000, retryAfter: 30}
    - {call: create, error: outcomeUnknown, times: 1, applied: true, at: 3000000000}
  creations:
    - {outcome: OSProvisioningTimedOut, times: 1, at: 3000000000, zone: "1"}
  extensions:
    - {extension: HealthExtension, instance: shop-000006, times: 1}
  deletions:
    - {times: 1, at: 3000000000}
  locks:
    - {level: CanNotDelete, instance: shop-000003}
    - {level: ReadOnly, scope: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/ledger-rg, at: 130}
  locksUnreadable:
    - {from: 3000000000, until: 3000000100}
  foreignInstances:
    - {at: 60, name: legacy-vm-1, scaleSet: taken, zone: "2", size: Standard_D2s_v5, tags: {by: hand}}
    - {at: 60, name: stranger-1, scaleSet: shop, zone: "1", tags: {by: others}}
  foreignEdits:
    - {at: 100, instance: ledger-000002, tags: {evenkeel-hold: "owner=ben;until=2099-12-31T00:00:00Z;reason=kept by the baseline", evenkeel-deletion-cost: "7"}}
    - {at: 110, instance: ledger-000004, operation: powerOff}
    - {at: 120, instance: shop-000001, health: Unhealthy}
    - {at: 3000000000, instance: shop-000002, delete: true}
    - {at: 3000000000, instance: shop-000004, detachDataDisks: true, protected: true}
  strict: false
  resources: [/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/other-rg/providers/Microsoft.Network/loadBalancers/other]
  subnets:
    - {id: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/other-rg/providers/Microsoft.Network/virtualNetworks/v/subnets/other, natGateway: false}
  badTemplates:
    - {image: 9.9.9, contains: broken, outcome: becomesUnhealthy, after: 300, from: 3000000000, until: 3000000100}
  unhealthy:
    - {instance: shop-000002, zone: "1", from: 3000000000, until: 3000000100, curedBy: restart, afterRestart: true}
  maintenance:
    - {at: 3000000000, instance: shop-000002, zone: "1", duration: 3600}
  images:
    - {at: 3000000000, image: "Canonical:ubuntu-24_04-lts:server", version: 9.9.9, delete: true}
  backendPools:
    - {problem: noProbe, pool: other, from: 3000000000, until: 3000000100}
  refusedChanges:
    - {change: userData, instance: shop-000002, from: 3000000000, until: 3000000100}
  metrics:
    - {metric: Percentage CPU, value: 42.5, resource: shop, instance: shop-000002, from: -600, until: 3000000000, delay: 60, zeroUntilPublished: true}
  metricsForbidden:
    - {from: 3000000000, until: 3000000100}
  services:
    - {problem: unavailable, resource: other, from: 3000000000, until: 3000000100}
  immutableVaults: [other]
  failedProbes:
    - {instance: shop-000002, image: 9.9.9, from: 3000000000, until: 3000000100}
  natRules:
    - {name: ssh, pool: /subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/other-rg/providers/Microsoft.Network/loadBalancers/other/backendAddressPools/other, firstPort: 50000, lastPort: 50099, address: 10.0.0.101}
  startup: 1
  runCommands:
    - {contains: uptime, instance: shop-000002, stdout: up, stderr: slow, exitCode: 1}
