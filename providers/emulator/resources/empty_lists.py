"""Lists of resource types that Azure has and the emulator cannot create. They are always empty.

Types of which Azure has built-in resources, such as policy definitions, do not belong here.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers.emulator.http.ids import check_group
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route, segments

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

TYPES = {
    "Microsoft.Advisor": "recommendations",
    "Microsoft.ApiManagement": "service",
    "Microsoft.App": "containerApps jobs managedEnvironments",
    "Microsoft.AppConfiguration": "configurationStores",
    "Microsoft.Authorization": "denyAssignments policyAssignments policyExemptions",
    "Microsoft.Automation": "automationAccounts",
    "Microsoft.Batch": "batchAccounts",
    "Microsoft.Cache": "redis",
    "Microsoft.Cdn": "profiles",
    "Microsoft.CognitiveServices": "accounts",
    "Microsoft.Compute": "diskAccesses diskEncryptionSets hostGroups restorePointCollections",
    "Microsoft.Consumption": "budgets usageDetails",
    "Microsoft.ContainerInstance": "containerGroups",
    "Microsoft.ContainerRegistry": "registries",
    "Microsoft.ContainerService": "managedClusters",
    "Microsoft.DBforMySQL": "flexibleServers",
    "Microsoft.DBforPostgreSQL": "flexibleServers",
    "Microsoft.DevTestLab": "labs schedules",
    "Microsoft.DocumentDB": "databaseAccounts",
    "Microsoft.EventGrid": "domains systemTopics topics",
    "Microsoft.EventHub": "namespaces",
    "Microsoft.Insights": "actionGroups activityLogAlerts components metricAlerts scheduledQueryRules",
    "Microsoft.KeyVault": "deletedVaults managedHSMs vaults",
    "Microsoft.Logic": "workflows",
    "Microsoft.Maintenance": "maintenanceConfigurations",
    "Microsoft.Management": "",
    "Microsoft.Network": "applicationGateways ApplicationGatewayWebApplicationFirewallPolicies azureFirewalls "
    "bastionHosts connections customIpPrefixes ddosProtectionPlans dnsZones expressRouteCircuits firewallPolicies "
    "ipGroups localNetworkGateways networkProfiles networkWatchers privateDnsZones privateEndpoints "
    "privateLinkServices routeFilters serviceEndpointPolicies trafficManagerProfiles virtualHubs "
    "virtualNetworkGateways virtualWans",
    "Microsoft.OperationalInsights": "workspaces",
    "Microsoft.Resources": "deploymentScripts deploymentStacks templateSpecs",
    "Microsoft.ServiceBus": "namespaces",
    "Microsoft.Sql": "managedInstances servers",
    "Microsoft.Storage": "storageAccounts",
    "Microsoft.VirtualMachineImages": "imageTemplates",
    "Microsoft.Web": "serverfarms sites staticSites",
}
"""The types by namespace, separated by spaces."""

_KNOWN = {f"{space}/{name}".lower() for space, names in TYPES.items() for name in names.split()}
_LIST = re.compile(
    r"subscriptions/(?P<subscription>[^/]+)(/resourceGroups/(?P<group>[^/]+))?/providers/(?P<type>.+)",
    re.IGNORECASE,
)


def find(method: str, path: str) -> tuple[Route, dict[str, str]] | None:
    """The route and the named parts of the path, if a request lists such a type in a subscription or group, or management groups."""
    plain = "/".join(segments(path))
    if method == "GET" and plain.lower() == "providers/microsoft.management/managementgroups":
        return Route(method, path, _list), {}
    match = _LIST.fullmatch(plain)
    if method != "GET" or match is None or match["type"].lower() not in _KNOWN:
        return None
    params = {name: part for name, part in match.groupdict().items() if part is not None}
    return Route(method, path, _list), params


def _list(emulator: Emulator, request: Request) -> Reply:
    if "group" in request.params:
        check_group(emulator, request)
    return Reply(200, {"value": []}, by_arm=True)
