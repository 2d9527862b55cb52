"""Reads all that describes a scale set. If a part is missing, the whole read fails."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from controller.core.companions.backup import active
from controller.core.model.availability import LEAVING, Phase, classify, is_being_stopped
from controller.core.model.phrases import counted, some
from controller.core.protection.locks import read_only_lock
from controller.engine.observe.retries import read_with_retries
from controller.importing.commented_yaml import quoted
from controller.importing.fleet_spec import check_suitable
from controller.importing.inventory import (
    AUTOSCALE,
    AVAILABILITY_SETS,
    EVICTED,
    RULE_ASSOCIATIONS,
    SETS,
    CannotImportError,
    Inventory,
    at,
    entries,
    is_autoscale_of,
    number,
    text,
)
from controller.importing.old_sets import any_set_ref, is_old, set_id
from controller.importing.vm_template import profile_as_vm
from providers.base import Provider, balancer_of
from providers.companions import VAULTS
from providers.errors import Conflict, Forbidden, NotFound, Rejected, Transient
from providers.migration import is_availability_set

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from controller.engine.system.clock import Clock
    from controller.importing.inventory import Resource
    from providers.base import Document, ScaleSetRef, ScaleSetSnapshot
    from providers.companions import BackupItem, Vault
    from providers.errors import ProviderError

_AT_ONCE = 16
_REFUSED = (Forbidden, Conflict, NotFound, Rejected)
_WHY_NOT = {
    Phase.DELETING: "Azure is deleting them",
    Phase.EVICTED: EVICTED,
}
_NEVER_RAN = "their creation has failed, and Evenkeel would replace them. Repair them and import again, or delete them"


@runtime_checkable
class ResourceReader(Provider, Protocol):
    """A provider that can read whole ARM documents. The simulated one cannot."""

    async def resources(
        self, ids: Sequence[str], query: Mapping[str, str]
    ) -> Sequence[Document | None]:
        """Read resources by id; None for one that does not exist."""
        ...

    async def resource_list(self, path: str) -> Sequence[Document]:
        """Read a whole list."""
        ...

    async def vault(self, ref: ScaleSetRef, vault: str) -> Vault:
        """List the VMs in a backup vault."""
        ...


@dataclass(frozen=True, slots=True)
class Reader:
    """Reads with retries. Methods raise ``ProviderError`` and ``CannotImportError``."""

    provider: ResourceReader
    clock: Clock

    async def subscriptions(self) -> list[str]:
        """Return the ids of the subscriptions that the identity can use."""
        return [text(one, "subscriptionId") for one in await self._list("/subscriptions")]

    async def scale_sets(self, subscription: str, group: str) -> list[ScaleSetRef]:
        """Return the scale sets of a resource group, by name."""
        return await self._refs(subscription, group, SETS)

    async def availability_sets(self, subscription: str, group: str) -> list[ScaleSetRef]:
        """Return the availability sets of a resource group, by name."""
        return await self._refs(subscription, group, AVAILABILITY_SETS)

    async def _refs(self, subscription: str, group: str, kind: str) -> list[ScaleSetRef]:
        path = f"/subscriptions/{subscription}/resourceGroups/{group}/providers/{kind}"
        names = sorted(text(one, "name") for one in await self._list(path))
        return [ref for name in names if (ref := any_set_ref(f"{path}/{name}"))]

    async def exists(self, arm_id: str) -> bool:
        """Whether a resource exists."""
        return (await self._read([arm_id]))[0] is not None

    async def inventory(
        self, wanted: ScaleSetRef, *, check_capacity: bool = True, kind: str = SETS
    ) -> Inventory:
        """Read a scale set or an availability set, its VMs and what they use."""
        [scale_set] = await self._read([set_id(wanted, kind)])
        ref = any_set_ref(text(scale_set, "id"), text(scale_set, "location"))
        if scale_set is None or ref is None:
            raise CannotImportError(
                f"the resource group {wanted.resource_group} has no {'scale' if kind == SETS else 'availability'} set {wanted.name}",
                f"check both names, and that the subscription is {wanted.subscription}",
            )
        check_suitable(scale_set, ref.name)
        if is_old(scale_set):
            return await self._old_set(ref, scale_set, kind)
        snapshot = await read_with_retries(lambda: self._members(ref), self.clock)
        if check_capacity:
            _check_capacity(scale_set, snapshot)
        ids = sorted(ref.instance_id(one.name) for one in snapshot.instances)
        vms = await self._read_extensions(await self._all(ids, {"$expand": "userData"}))
        related = await self._related([*vms, profile_as_vm(scale_set) or {}])
        autoscale, warnings = await self._autoscale(ref)
        warnings += (*_not_running(snapshot), *_read_only(ref, snapshot))
        not_adopted = dict(_not_adopted(snapshot))
        found = Inventory(ref, scale_set, vms, related, autoscale, "", not_adopted, warnings)
        return await self._with_backups(await self._with_rules(found))

    async def _old_set(self, ref: ScaleSetRef, old: Resource, kind: str) -> Inventory:
        """An availability set names its VMs. A Uniform scale set has a VM profile, which describes them."""
        ids = sorted(text(one, "id") for one in entries(old, "properties.virtualMachines"))
        vms = await self._read_extensions(await self._all(ids, {"$expand": "userData"}))
        related = await self._related([*vms, profile_as_vm(old) or {}])
        autoscale, warnings = await self._autoscale(ref) if kind == SETS else ((), ())
        found = Inventory(ref, old, vms, related, autoscale, warnings=warnings)
        return await self._with_backups(await self._with_rules(found))

    async def _with_rules(self, inventory: Inventory) -> Inventory:
        """Add the associations of a set and its VMs with data collection rules."""
        ids = (text(one, "id") for one in (inventory.scale_set, *inventory.vms))
        paths = [f"{one}{RULE_ASSOCIATIONS}" for one in ids if not is_availability_set(one)]
        lists: list[Sequence[Document]] = []
        try:
            for start in range(0, len(paths), _AT_ONCE):
                lists += await asyncio.gather(*map(self._list, paths[start : start + _AT_ONCE]))
        except _REFUSED as error:
            warning = f"The data collection rules of the VMs could not be read ({error.code}). List them in `dataCollectionRules`"
            return replace(inventory, warnings=(*inventory.warnings, warning))
        return replace(inventory, associated=tuple(one for found in lists for one in found))

    async def _with_backups(self, inventory: Inventory) -> Inventory:
        """Add the backups that are being made of the VMs. Only a vault in their subscription and region can have them."""
        ref, vms = inventory.ref, {text(vm, "id").lower() for vm in inventory.vms}
        found, warnings = list(inventory.associated), list(inventory.warnings)
        try:
            vaults = await self._list(f"/subscriptions/{ref.subscription}/providers/{VAULTS}")
        except _REFUSED as error:
            vaults, warnings = (), [*warnings, _unread_backups("the vaults", error)]
        for one in vaults:
            if "".join(text(one, "location").split()).lower() != ref.location:
                continue
            read = partial(self.provider.vault, ref, text(one, "id"))
            try:
                items = active(await read_with_retries(read, self.clock))
            except _REFUSED as error:
                warnings.append(_unread_backups(f"the vault {quoted(text(one, 'name'))}", error))
                continue
            found += (_protected_item(item) for item in items if item.vm.lower() in vms)
        return replace(inventory, associated=tuple(found), warnings=tuple(warnings))

    async def _members(self, ref: ScaleSetRef) -> ScaleSetSnapshot:
        """List the VMs in two ways, because each list can be outdated."""
        snapshot = await self.provider.observe(ref)
        rows = await self.provider.resource_list(f"{ref.id}/virtualMachines")
        listed = {one.name.lower() for one in snapshot.instances}
        differing = listed ^ {text(one, "name").lower() for one in rows}
        if differing or not snapshot.complete:
            raise Transient("TornList", f"Azure's lists of VMs differ in {some(sorted(differing))}")
        return snapshot

    async def _read_extensions(self, vms: Mapping[str, Resource]) -> tuple[Resource, ...]:
        """Read the extensions of which a VM shows only the id."""
        rows = [one for vm in vms.values() for one in entries(vm, "resources")]
        read = await self._all(text(one, "id") for one in rows if not at(one, "properties.type"))
        return tuple(
            {
                **vm,
                "resources": [
                    read.get(text(one, "id").lower(), one) for one in entries(vm, "resources")
                ],
            }
            for vm in vms.values()
        )

    async def _related(self, vms: Sequence[Resource]) -> dict[str, Resource]:
        profiles = [at(vm, "properties.networkProfile") for vm in vms]
        nics = await self._all(
            text(nic, "id") for one in profiles for nic in entries(one, "networkInterfaces")
        )
        inline = [nic for one in profiles for nic in entries(one, "networkInterfaceConfigurations")]
        addresses = [
            at(one, "properties")
            for nic in (*nics.values(), *inline)
            for one in entries(nic, "properties.ipConfigurations")
        ]
        public = await self._all(text(one, "publicIPAddress.id") for one in addresses)
        disks = await self._all(one for vm in vms for one in _disks_without_facts(vm))
        # The other disks only add details. Those of a VM whose creation has failed may not exist.
        ids = {text(one, "managedDisk.id").lower() for vm in vms for one in _disks(vm)}
        others = sorted(ids - disks.keys() - {""})
        read = zip(others, await self._read(others), strict=True)
        disks |= {key: one for key, one in read if one is not None}
        pools = [one for ip in addresses for one in entries(ip, "loadBalancerBackendAddressPools")]
        shared = {
            *(text(one, "subnet.id").lower() for one in addresses),
            *(balancer_of(text(one, "id")).lower() for one in pools),
        }
        return nics | public | disks | await self._shared(shared - {""})

    async def _shared(self, ids: set[str]) -> dict[str, Resource]:
        """Subnets and load balancers often belong to another team. The spec says if one could not be read."""
        found: dict[str, Resource] = {}
        for one in sorted(ids):
            try:
                found[one] = (await self._read([one]))[0] or {}
            except Forbidden:
                found[one] = {}
        return found

    async def _autoscale(self, ref: ScaleSetRef) -> tuple[tuple[Resource, ...], tuple[str, ...]]:
        try:
            found = await self._list(f"/subscriptions/{ref.subscription}/providers/{AUTOSCALE}")
        except (Forbidden, Conflict, Rejected) as error:
            warning = (
                f"Azure's autoscale settings could not be read ({error.code}). If one changes this scale set, "
                "turn it off before you apply this spec: `az monitor autoscale list` shows them"
            )
            return (), (warning,)
        return tuple(one for one in found if is_autoscale_of(one, ref)), ()

    async def _all(
        self, ids: Iterable[str], query: Mapping[str, str] | None = None
    ) -> dict[str, Resource]:
        """Read resources that must exist. Return them by their ids in lower case."""
        wanted = {one.lower(): one for one in ids if one}
        found = dict(zip(wanted, await self._read(list(wanted.values()), query), strict=True))
        missing = [wanted[key].rpartition("/")[2] for key, one in found.items() if one is None]
        if missing:
            raise Transient(
                "TornList", f"Azure lists {some(missing)}, but does not find it by name"
            )
        return {key: one for key, one in found.items() if one is not None}

    async def _read(
        self, ids: Sequence[str], query: Mapping[str, str] | None = None
    ) -> Sequence[Document | None]:
        return await read_with_retries(
            lambda: self.provider.resources(ids, query or {}), self.clock
        )

    async def _list(self, path: str) -> Sequence[Document]:
        return await read_with_retries(lambda: self.provider.resource_list(path), self.clock)


def _unread_backups(what: str, error: ProviderError) -> str:
    return f"Azure did not show {what} ({error.code}). If these VMs are backed up there, add `backup` for new ones"


def _protected_item(item: BackupItem) -> Resource:
    model = {"sourceResourceId": item.vm, "policyId": item.policy}
    return {"type": "protectedItems", "name": item.vm.rpartition("/")[2], "properties": model}


def _check_capacity(scale_set: Resource, snapshot: ScaleSetSnapshot) -> None:
    capacity, listed = number(scale_set, "sku.capacity") or 0, len(snapshot.instances)
    if capacity > listed:
        raise CannotImportError(
            f"the scale set {text(scale_set, 'name')} has a capacity of {capacity}, but Azure lists {counted(listed, 'VM')}",
            "try again in a few minutes; if the list is right, add --ignore-capacity",
        )


def _not_adopted(snapshot: ScaleSetSnapshot) -> Iterator[tuple[str, str]]:
    for one in snapshot.instances:
        phase = Phase.EVICTED if is_being_stopped(one) else classify(one, snapshot.observed_at)
        if phase in LEAVING:
            yield one.name, _WHY_NOT.get(phase, _NEVER_RAN)


def _not_running(snapshot: ScaleSetSnapshot) -> Iterator[str]:
    off = {Phase.STOPPED, Phase.FAILED}
    names = [one.name for one in snapshot.instances if classify(one, snapshot.observed_at) in off]
    if names:
        yield (
            f"Adopted, but not running: {some(sorted(names))}. Evenkeel neither starts nor replaces such VMs, "
            "and reports that the fleet does not match its spec until they run"
        )


def _read_only(ref: ScaleSetRef, snapshot: ScaleSetSnapshot) -> Iterator[str]:
    names = [
        one.name
        for one in snapshot.instances
        if read_only_lock(ref.instance_id(one.name), snapshot.locks)
    ]
    if names:
        yield (
            f"A ReadOnly lock keeps the adoption from changing the tags of {some(sorted(names))}. "
            "Change it to CanNotDelete, or remove it until the VMs are adopted"
        )


def _disks(vm: Resource) -> list[Resource]:
    storage = at(vm, "properties.storageProfile")
    disks = (at(storage, "osDisk"), *entries(storage, "dataDisks"))
    return [disk for disk in disks if not at(disk, "diffDiskSettings")]


def _disks_without_facts(vm: Resource) -> Iterator[str]:
    for disk in _disks(vm):
        if not (at(disk, "diskSizeGB") and at(disk, "managedDisk.storageAccountType")):
            yield text(disk, "managedDisk.id")
