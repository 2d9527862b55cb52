"""Uniform scale sets and availability sets, as a migration sees them. The emulator creates them in the region."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import PowerOperation, TrafficChange
from providers.documents import mapping_in
from providers.errors import Forbidden, NotFound
from providers.migration import OldSet, OldVm, OldVmAction, is_availability_set
from providers.simulated import operations
from providers.simulated.world import backend_pools, error_texts, instances, locks
from providers.simulated.world.resources import is_nic

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import Lock
    from providers.migration import OldVmChange
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.world import World


def members(world: World, set_id: str) -> list[InstanceRecord]:
    """The VMs of an old set, oldest first."""
    if not is_availability_set(set_id):
        record = world.sets.get(set_id.lower())
        return world.vms.members(record.ref) if record else []
    return [
        one
        for one in world.vms
        if str(mapping_in(one.document, "availabilitySet").get("id")).lower() == set_id.lower()
    ]


def instance_id(record: InstanceRecord) -> str:
    """The number of a VM in its Uniform scale set."""
    return record.name.rpartition("_")[2]


def vm_id(record: InstanceRecord) -> str:
    """The ARM id of a VM of an old set. That of a Uniform scale set is below the id of the set."""
    if not record.ref.name:
        return record.id
    return f"{record.ref.id}/virtualMachines/{instance_id(record)}"


def read(world: World, set_id: str, *, traffic: bool) -> OldSet | None:
    """Read an old set; None if it does not exist."""
    record, document = world.sets.get(set_id.lower()), _document(world, set_id.lower())
    if record is None and not (is_availability_set(set_id) and document):
        return None
    if record is not None and not record.is_uniform:
        return OldSet(record.tags, is_flexible=True)
    found, tags = members(world, set_id), record.tags if record else mapping_in(document, "tags")
    repairs = mapping_in(mapping_in(document, "properties"), "automaticRepairsPolicy")
    old = OldSet(
        tags={name: str(value) for name, value in tags.items()},
        vms=tuple(_vm(world, one) for one in found),
        locks=_locks(world, set_id),
        autoscale=_autoscale_settings(world, set_id),
        repairs_itself=repairs.get("enabled") is True,
    )
    return _with_traffic(world, old, found) if traffic else old


def change(world: World, wanted: OldVmChange) -> None:
    """Start or deallocate a VM, or set its admin state in backend pools."""
    name = wanted.vm.name
    record = next((one for one in members(world, wanted.set_id) if one.name == name), None)
    if record is None:
        raise error_texts.resource_missing("virtualMachines", name, wanted.set_id.split("/")[4])
    if wanted.action in {OldVmAction.DEALLOCATE, OldVmAction.START}:
        operations.operate(world, record.ref, name, PowerOperation(wanted.action.value))
        return
    nics, stops = {name: wanted.vm.nics}, wanted.action is OldVmAction.STOP_TRAFFIC
    for pool in wanted.pools:
        one = TrafficChange(pool, stop=nics if stops else {}, restore={} if stops else nics)
        backend_pools.change_traffic(world, record.ref, one)


def _locks(world: World, set_id: str) -> tuple[Lock, ...] | None:
    if any(one.since <= world.clock.elapsed < one.until for one in world.scenario.locks_unreadable):
        return None
    return locks.locks_around(world.locks(), "/".join(set_id.split("/")[:5]))


def _document(world: World, key: str) -> Mapping[str, object]:
    return mapping_in(world.documents.get(key, {}), "document")


def _vm(world: World, record: InstanceRecord) -> OldVm:
    found = instances.shown(record, world.clock, world.scenario)
    os_disk = mapping_in(mapping_in(record.document, "storageProfile"), "osDisk")
    return OldVm(
        name=record.name,
        id=vm_id(record),
        power_state=found.power_state,
        provisioning_state=found.provisioning_state,
        health=found.health,
        size=record.size,
        domain=found.zone or ("" if found.fault_domain is None else f"fd{found.fault_domain}"),
        is_protected=record.protected,
        is_ephemeral=bool(os_disk.get("diffDiskSettings")),
        tags=found.tags,
        nics=tuple(one for one in found.resources if is_nic(one)),
        pools=tuple(sorted(backend_pools.pools_of(world, record))),
    )


def _autoscale_settings(world: World, set_id: str) -> tuple[str, ...]:
    settings = (_document(world, key) for key in world.documents if "/autoscalesettings/" in key)
    return tuple(
        str(one["id"])
        for one in settings
        if (found := mapping_in(one, "properties")).get("enabled")
        if str(found.get("targetResourceUri")).lower() == set_id.lower()
    )


def _with_traffic(world: World, old: OldSet, records: list[InstanceRecord]) -> OldSet:
    unread: dict[str, str] = {}
    for pool in sorted({pool for vm in old.vms for pool in vm.pools}):
        try:
            backend_pools.check_read(world, pool)
        except (Forbidden, NotFound) as refusal:
            unread[pool] = f"backend pool {pool.rpartition('/')[2]} cannot be read: {refusal}"
    vms = (
        replace(
            vm, traffic={one: one not in record.down_in for one in vm.pools if one not in unread}
        )
        for vm, record in zip(old.vms, records, strict=True)
    )
    return replace(old, vms=tuple(vms), traffic_error=next(iter(unread.values()), ""))
