"""Which permissions each feature needs, and where. The roles in ``deploy/azure`` and the docs are tested against ``NEEDS``."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.doctor import usage
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from controller.core.doctor.usage import Usage

GROUP, SUBSCRIPTION = "the fleet's resource group", "the subscription"

ROLE_PARAMETERS = {
    "role.json": "resourceGroups",
    "network-role.json": "networkResourceGroups",
    "subscription-role.json": "",
    "health-role.json": "",
    "ending-role.json": "deleteScaleSets=true",
    "drain-role.json": "drainLoadBalancers=true",
    "snapshot-role.json": "copyDisks=true",
    "lock-role.json": "manageLocks=true",
    "monitoring-role.json": "ruleResourceGroups",
    "backup-role.json": "vaultResourceGroups",
    "migration-role.json": "migrationResourceGroups",
}
"""The parameter of ``main.bicep`` that assigns each role; empty if it is always assigned."""

_OPERATOR = ("role.json",)
_NETWORK = ("role.json", "network-role.json")
_READER = ("role.json", "subscription-role.json")


@dataclass(frozen=True, slots=True)
class Need:
    """The ``actions`` that a feature needs in each of its ``scopes``, which ``where`` describes.

    The first of the ``roles`` is for the fleet's resource group, the last one for other places. Without what ``is_optional``,
    fleets still work.
    """

    feature: str
    where: str
    roles: tuple[str, ...]
    actions: tuple[str, ...]
    scopes: Callable[[Usage], Iterable[str]]
    is_optional: bool = False


def _of(namespace: str, *actions: str) -> tuple[str, ...]:
    return tuple(f"Microsoft.{namespace}/{action}" for action in actions)


def _in_group(
    feature: str,
    actions: tuple[str, ...],
    applies: Callable[[Usage], object],
    role: str = "role.json",
) -> Need:
    return Need(
        feature, GROUP, (role,), actions, lambda used: [used.group] if applies(used) else []
    )


def _on_each(feature: str, kind: str, roles: tuple[str, ...], actions: tuple[str, ...]) -> Need:
    return Need(feature, f"each of its `{kind}`", roles, actions, lambda used: used.resources(kind))


def _operation(feature: str, action: Action, verb: str) -> Need:
    actions = _of("Compute", f"virtualMachines/{verb}/action")
    return _in_group(feature, actions, lambda used: action in used.actions)


_LOCKS = _of("Authorization", "locks/read")
_ASSOCIATIONS = "dataCollectionRuleAssociations"
_ITEMS = "vaults/backupFabrics/protectionContainers/protectedItems"

# fmt: off
NEEDS = (
    _in_group("reading a fleet", (
        *_LOCKS,
        *_of("Compute", "virtualMachineScaleSets/read", "virtualMachineScaleSets/virtualMachines/read", "virtualMachines/read", "disks/read"),
        *_of("Network", "networkInterfaces/read", "publicIPAddresses/read"),
        *_of("Resources", "subscriptions/resourceGroups/resources/read"),
    ), usage.always),
    _in_group("creating and deleting VMs", (
        *_of("Compute", "virtualMachineScaleSets/write", "virtualMachines/write", "virtualMachines/delete", "disks/write", "disks/delete"),
        *_of("Network", "networkInterfaces/write", "networkInterfaces/join/action", "networkInterfaces/delete"),
        *_of("Resources", "tags/write"),
    ), usage.always),
    _in_group("batch deletions", _of("Compute", "virtualMachineScaleSets/delete/action"), usage.deletes_in_batches),
    Need("sizes, quota and results of operations", SUBSCRIPTION, _READER, _of(
        "Compute", "skus/read", "locations/usages/read", "locations/operations/read"
    ), lambda used: [used.subscription]),
    Need("finding fleets without a spec", SUBSCRIPTION, _READER, _of(
        "Compute", "virtualMachineScaleSets/read"
    ), lambda used: [used.subscription], is_optional=True),
    Need("marketplace images", SUBSCRIPTION, _READER, _of(
        "Compute", "locations/publishers/artifacttypes/offers/skus/versions/read"
    ), usage.marketplace_images),
    Need("shared and community images", SUBSCRIPTION, _READER, _of(
        "Compute",
        "locations/sharedGalleries/images/read", "locations/sharedGalleries/images/versions/read",
        "locations/communityGalleries/images/read", "locations/communityGalleries/images/versions/read",
    ), usage.shared_images),
    Need("gallery images", "the image", _OPERATOR, _of(
        "Compute", "galleries/images/read", "galleries/images/versions/read"
    ), usage.gallery_images),
    _on_each("managed images", "images", _OPERATOR, _of("Compute", "images/read")),
    _on_each("subnets", "virtualNetworks/subnets", _NETWORK, _of(
        "Network", "virtualNetworks/subnets/join/action", "virtualNetworks/subnets/read"
    )),
    Need("counting free addresses", "the virtual network", _NETWORK, _of(
        "Network", "virtualNetworks/usages/read"
    ), usage.virtual_networks, is_optional=True),
    Need("load balancers", "the load balancer", _NETWORK, _of(
        "Network", "loadBalancers/read", "loadBalancers/backendAddressPools/join/action"
    ), usage.load_balancers),
    Need("draining VMs", "the load balancer", ("role.json", "drain-role.json"), _of(
        "Network", "loadBalancers/backendAddressPools/write"
    ), usage.drained_balancers),
    Need("NAT rules of slots", "the load balancer", _NETWORK, _of(
        "Network", "loadBalancers/inboundNatRules/join/action"
    ), usage.nat_balancers),
    Need("application gateways", "the gateway", _NETWORK, _of(
        "Network", "applicationGateways/backendAddressPools/join/action"
    ), usage.gateways),
    Need("backend health in rollouts", SUBSCRIPTION, ("health-role.json",), _of(
        "Network", "loadBalancers/loadBalancingRules/health/action", "applicationGateways/backendhealth/action", "locations/operationResults/read"
    ), usage.backend_health),
    _on_each("network security groups", "networkSecurityGroups", _NETWORK, _of("Network", "networkSecurityGroups/join/action")),
    _on_each("application security groups", "applicationSecurityGroups", _NETWORK, _of(
        "Network", "applicationSecurityGroups/joinIpConfiguration/action"
    )),
    _in_group("public addresses", _of(
        "Network", "publicIPAddresses/write", "publicIPAddresses/join/action", "publicIPAddresses/delete"
    ), usage.has_public_addresses),
    _on_each("public address prefixes", "publicIPPrefixes", _NETWORK, _of("Network", "publicIPPrefixes/join/action")),
    _on_each("identities of VMs", "userAssignedIdentities", _OPERATOR, _of("ManagedIdentity", "userAssignedIdentities/assign/action")),
    _on_each("disk encryption", "diskEncryptionSets", _OPERATOR, _of("Compute", "diskEncryptionSets/read")),
    _on_each("placement groups", "proximityPlacementGroups", _OPERATOR, _of("Compute", "proximityPlacementGroups/write")),
    _on_each("capacity reservations", "capacityReservationGroups", _OPERATOR, _of(
        "Compute", "capacityReservationGroups/deploy/action", "capacityReservationGroups/capacityReservations/read"
    )),
    _in_group("extensions and `health`", _of("Compute", "virtualMachines/extensions/write"), usage.has_extensions),
    _in_group("removing extensions in place", _of("Compute", "virtualMachines/extensions/delete"), usage.updates_extensions),
    Need("secrets of extensions", "the key vault", _OPERATOR, _of("KeyVault", "vaults/deploy/action"), usage.key_vaults),
    _operation("starting warm VMs", Action.START, "start"),
    _operation("deallocating warm VMs", Action.DEALLOCATE, "deallocate"),
    _operation("restarts", Action.RESTART, "restart"),
    _operation("redeployments", Action.REDEPLOY, "redeploy"),
    _operation("planned maintenance", Action.PERFORM_MAINTENANCE, "performMaintenance"),
    _operation("patches", Action.INSTALL_PATCHES, "installPatches"),
    Need("commands for single VMs", GROUP, _OPERATOR, _of("Compute", *(
        f"virtualMachines/{verb}/action" for verb in ("start", "powerOff", "deallocate", "restart", "redeploy", "reimage")
    )), lambda used: [used.group], is_optional=True),
    _in_group("disks of slots", _of("Compute", "snapshots/read"), usage.keeps_disks),
    _in_group("`identity.otherZone: Snapshot`", _of(
        "Compute", "disks/beginGetAccess/action", "snapshots/write"
    ), usage.copies_disks, "snapshot-role.json"),
    _in_group("`protection.manageLocks`", _of(
        "Authorization", "locks/write", "locks/delete"
    ), lambda used: used.fleet.manage_locks, "lock-role.json"),
    _in_group("`deletionPolicy: Delete`", _of("Compute", "virtualMachineScaleSets/delete"), usage.deletes_scale_set, "ending-role.json"),
    Need("metrics from Azure Monitor", "the resource", _NETWORK, _of("Insights", "metrics/read"), lambda used: used.monitored),
    _in_group("associating VMs with rules", _of(
        "Insights", f"{_ASSOCIATIONS}/read", f"{_ASSOCIATIONS}/write", f"{_ASSOCIATIONS}/delete"
    ), lambda used: used.fleet.data_collection_rules, "monitoring-role.json"),
    _on_each("`dataCollectionRules`", "dataCollectionRules", ("monitoring-role.json",), _of("Insights", "dataCollectionRules/read")),
    Need("`backup`", "the vault", ("backup-role.json",), _of(
        "RecoveryServices",
        "vaults/read", "vaults/backupJobs/read", "vaults/backupOperations/read", "vaults/backupPolicies/read", "vaults/backupProtectedItems/read",
        f"{_ITEMS}/read", f"{_ITEMS}/write", f"{_ITEMS}/operationsStatus/read",
    ), usage.backup_vaults),
    Need("`migrateFrom`", "the group of the old set", ("migration-role.json",), (
        *_LOCKS,
        *_of("Compute", "availabilitySets/read", "virtualMachineScaleSets/read"),
        *_of("Compute", *(
            f"{kind}/{verb}"
            for kind in ("virtualMachines", "virtualMachineScaleSets/virtualMachines")
            for verb in ("read", "start/action", "deallocate/action")
        )),
        *_of("Insights", "autoscaleSettings/read"),
        *_of("Network", "networkInterfaces/read"),
    ), usage.old_groups),
    # The checks that need these say so themselves.
    Need("the command `doctor`", SUBSCRIPTION, ("subscription-role.json",), (
        *_of("Authorization", "permissions/read"),
        *_of("Resources", "subscriptions/providers/read", "subscriptions/resourceGroups/read"),
    ), lambda _: ()),
)
# fmt: on


def remedy(need: Need, scope: str, *, is_in_own_group: bool) -> str:
    """Say which role has the permissions, and how it is assigned."""
    role = need.roles[0 if is_in_own_group else -1]
    if role in _OPERATOR and not is_in_own_group:
        # That role would let Evenkeel delete VMs there.
        return f"assign a role with these permissions on {scope}"
    how = f"with {ROLE_PARAMETERS[role]}" if ROLE_PARAMETERS[role] else "always"
    return f"assign deploy/azure/{role} on {scope}; deploy/azure/main.bicep does that {how}"
