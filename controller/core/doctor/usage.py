"""Which features and resources of Azure a fleet uses. Functions that return ids are the scopes of a permission."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from controller.core.lifecycle.extensions import template_extensions
from controller.core.placement.network_preflight import needs_of
from controller.spec.values import Action, DeletionMode, DeletionPolicy
from providers.documents import mapping_in
from providers.images import ImageKind, parse_image

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.spec.values import Fleet


@dataclass(frozen=True)
class Usage:
    """A fleet, the ARM ids in its spec, and the resources whose metrics it reads from Azure Monitor."""

    fleet: Fleet
    ids: Sequence[str]
    monitored: tuple[str, ...] = ()

    @property
    def subscription(self) -> str:
        """The ARM id of its subscription."""
        return f"/subscriptions/{self.fleet.ref.subscription}"

    @property
    def group(self) -> str:
        """The ARM id of its resource group."""
        return self.fleet.ref.resource_group_id

    @cached_property
    def actions(self) -> set[Action]:
        """What its spec can make Evenkeel do with VMs that stay."""
        fleet = self.fleet
        found = {one.action for one in fleet.operations}
        found.update(fleet.repair.actions if fleet.repair else ())
        if fleet.update.is_given:
            found.add(Action.PERFORM_MAINTENANCE)
        has_warm_pool = any(one.autoscale and one.autoscale.warm_members for one in fleet.pools)
        if has_warm_pool or fleet.scale_in.deallocates:
            found |= {Action.START, Action.DEALLOCATE}
        return found

    @property
    def namespaces(self) -> list[str]:
        """The resource providers that its subscription must have registered."""
        wanted = {
            "Microsoft.Compute": True,
            "Microsoft.Network": True,
            "Microsoft.Insights": self.fleet.data_collection_rules or self.monitored,
            "Microsoft.RecoveryServices": self.fleet.backup_policy,
        }
        return [name for name, is_used in wanted.items() if is_used]

    def resources(self, kind: str) -> list[str]:
        """Return the ids of a type, such as ``virtualNetworks/subnets``."""
        return [one for one in self.ids if "/".join(one.split("/")[7::2]).lower() == kind.lower()]

    def parents(self, kind: str) -> list[str]:
        """Return the ids of the resources that contain those of a type."""
        return [one.rsplit("/", 2)[0] for one in self.resources(kind)]

    def images(self, *kinds: ImageKind) -> list[str]:
        """Return the names of the images of these kinds, without versions."""
        profiles = (mapping_in(one.template.document, "storageProfile") for one in self.fleet.pools)
        found = (parse_image(mapping_in(one, "imageReference")) for one in profiles)
        return [image.name for image in found if image and image.kind in kinds]


def group_of(resource: str) -> str:
    """Return the ARM id of the resource group of a resource; that of a group or subscription stays as it is."""
    return "/".join(resource.split("/")[:5])


def always(_used: Usage) -> bool:
    """Each fleet needs it."""
    return True


def deletes_in_batches(used: Usage) -> bool:
    """Whether VMs are deleted with a request to the scale set."""
    return used.fleet.deletion is DeletionMode.BATCH


def deletes_scale_set(used: Usage) -> bool:
    """Whether the spec asks for the deletion of the fleet."""
    return used.fleet.absent and used.fleet.deletion_policy is DeletionPolicy.DELETE


def has_public_addresses(used: Usage) -> bool:
    """Whether VMs get public IP addresses."""
    return any(needs_of(pool).has_public_ip for pool in used.fleet.pools)


def has_extensions(used: Usage) -> bool:
    """Whether VMs get extensions, such as that for their health."""
    return any(template_extensions(pool) for pool in used.fleet.pools)


def updates_extensions(used: Usage) -> bool:
    """Whether a rollout may remove an extension."""
    return used.fleet.update.rolling and has_extensions(used)


def keeps_disks(used: Usage) -> bool:
    """Whether data disks belong to slots."""
    return used.fleet.identity is not None and used.fleet.identity.keeps_disks


def copies_disks(used: Usage) -> bool:
    """Whether disks are copied out of a lost zone."""
    return used.fleet.identity is not None and used.fleet.identity.copies_disks


def marketplace_images(used: Usage) -> list[str]:
    """The subscription, if an image is from the marketplace."""
    return [used.subscription] if used.images(ImageKind.MARKETPLACE) else []


def shared_images(used: Usage) -> list[str]:
    """The subscription, if an image is from a shared or community gallery."""
    is_used = used.images(ImageKind.SHARED_GALLERY, ImageKind.COMMUNITY_GALLERY)
    return [used.subscription] if is_used else []


def gallery_images(used: Usage) -> list[str]:
    """The images in own galleries."""
    return used.images(ImageKind.GALLERY)


def virtual_networks(used: Usage) -> list[str]:
    """The networks of the subnets."""
    return used.parents("virtualNetworks/subnets")


def load_balancers(used: Usage) -> list[str]:
    """The load balancers of the backend pools."""
    return used.parents("loadBalancers/backendAddressPools")


def gateways(used: Usage) -> list[str]:
    """The application gateways of the backend pools."""
    return used.parents("applicationGateways/backendAddressPools")


def drained_balancers(used: Usage) -> list[str]:
    """The load balancers that VMs are taken out of."""
    return load_balancers(used) if used.fleet.drain else []


def nat_balancers(used: Usage) -> list[str]:
    """The load balancers whose NAT rules the NICs of slots join."""
    return used.parents("loadBalancers/inboundNatRules")


def backend_health(used: Usage) -> list[str]:
    """The subscription, if rollouts ask load balancers or gateways about new VMs."""
    update = used.fleet.update
    asks = (update.is_given or used.fleet.migration) and update.backend_health != "Ignore"
    return [used.subscription] if asks and (load_balancers(used) or gateways(used)) else []


def key_vaults(used: Usage) -> list[str]:
    """The key vaults with the protected settings of extensions."""
    return [one for one in used.resources("vaults") if "/microsoft.keyvault/" in one.lower()]


def backup_vaults(used: Usage) -> list[str]:
    """The vault of the backup policy."""
    return used.parents("vaults/backupPolicies")


def old_groups(used: Usage) -> list[str]:
    """The resource group of the set from which the fleet migrates."""
    return [group_of(used.fleet.migration.source)] if used.fleet.migration else []
