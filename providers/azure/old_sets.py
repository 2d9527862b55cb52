"""Reads a Uniform scale set or an availability set, and starts, deallocates and drains its VMs.

Shapes: Compute REST API 2024-07-01. A Uniform set lists its VMs with their instance views. An availability set only names them, so
each VM and each NIC is read by its id.
"""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import msgspec

from providers.azure import backend_pools
from providers.azure.paging import read_list
from providers.azure.reading import COMPUTE_API, Reader
from providers.azure.resources import list_resources, read_resources
from providers.azure.views import Vm, decode, instance_of
from providers.azure.writing import Writer
from providers.base import ScaleSetRef, TrafficChange
from providers.documents import mapping_in, mappings_in
from providers.errors import Forbidden, NotFound, Rejected, Transient
from providers.migration import OldSet, OldVm, OldVmAction, is_availability_set

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import Instance
    from providers.migration import OldVmChange

_VIEW = {"$expand": "instanceView"}
_SETTINGS = "providers/Microsoft.Insights/autoscaleSettings"
_NAME = r"[^/?#%\\]+"


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[dict[str, Any]]
    next_link: str | None = None


async def read_old_set(
    connection: Connection, region: str, set_id: str, *, traffic: bool
) -> OldSet | None:
    """Read an old set; None if it does not exist. Raises ``Transient`` if VMs are missing in the answer."""
    (document,) = await read_resources(connection, [set_id], {})
    if document is None:
        return None
    properties = mapping_in(document, "properties")
    tags = {name: str(value) for name, value in mapping_in(document, "tags").items()}
    if str(properties.get("orchestrationMode")).lower() == "flexible":
        return OldSet(tags, is_flexible=True)
    ref = _ref_of(set_id, region)
    is_plain = is_availability_set(set_id)
    found = await (
        _availability_set_vms(connection, set_id, properties)
        if is_plain
        else _uniform_vms(connection, ref, document)
    )
    _check_names(set_id, [vm for vm, _ in found])
    old = OldSet(
        tags=tags,
        vms=tuple(vm for vm, _ in found),
        locks=await Reader(connection, ref).locks(),
        autoscale=() if is_plain else await _autoscale_settings(connection, ref),
        repairs_itself=mapping_in(properties, "automaticRepairsPolicy").get("enabled") is True,
    )
    instances = [instance for _, instance in found]
    return await _with_traffic(connection, region, old, instances) if traffic else old


async def change_old_vm(connection: Connection, region: str, change: OldVmChange) -> None:
    """Start or deallocate a VM, or set its admin state in backend pools."""
    vm, action = change.vm, change.action
    if action in {OldVmAction.DEALLOCATE, OldVmAction.START}:
        await Writer(connection, _ref_of(change.set_id, region)).power_old_vm(change)
        return
    nics, stops = {vm.name: vm.nics}, action is OldVmAction.STOP_TRAFFIC
    for pool in change.pools:
        wanted = TrafficChange(pool, stop=nics if stops else {}, restore={} if stops else nics)
        await backend_pools.change_traffic(connection, region, wanted)


def _ref_of(set_id: str, region: str) -> ScaleSetRef:
    parts = set_id.split("/")
    return ScaleSetRef(parts[2], parts[4], parts[-1], region)


async def _uniform_vms(
    connection: Connection, ref: ScaleSetRef, document: Mapping[str, Any]
) -> list[tuple[OldVm, Instance]]:
    rows = await read_list(
        connection,
        f"{ref.id}/virtualMachines",
        {"api-version": COMPUTE_API, **_VIEW},
        _Page,
        region=ref.location,
        name=f"the list of the VMs of {ref.name}",
    )
    # With overprovisioning, there may be more.
    capacity = mapping_in(document, "sku").get("capacity")
    if not isinstance(capacity, int) or len(rows) < capacity:
        words = f"Azure lists {len(rows)} VMs of {ref.name}, whose capacity is {capacity}"
        raise Transient("ShortList", words)
    network = (
        mapping_in(mapping_in(row, "properties"), "networkProfileConfiguration") for row in rows
    )
    return [
        _vm(row, mappings_in(nics, "networkInterfaceConfigurations"))
        for row, nics in zip(rows, network, strict=True)
    ]


async def _availability_set_vms(
    connection: Connection, set_id: str, properties: Mapping[str, Any]
) -> list[tuple[OldVm, Instance]]:
    ids = [str(one.get("id")) for one in mappings_in(properties, "virtualMachines")]
    rows = await _read_all(connection, ids, _VIEW)
    for row in rows:
        owner = mapping_in(mapping_in(row, "properties"), "availabilitySet").get("id")
        if str(owner).lower() != set_id.lower():
            raise Transient("TornList", f"{row['id']} is no longer in its availability set")
    nic_ids = [one for row in rows for one in _nic_ids(row)]
    nics = dict(zip(nic_ids, await _read_all(connection, nic_ids, {}), strict=True))
    return [_vm(row, [nics[one] for one in _nic_ids(row)]) for row in rows]


async def _read_all(
    connection: Connection, ids: Sequence[str], query: Mapping[str, str]
) -> list[Mapping[str, Any]]:
    found = await read_resources(connection, ids, query)
    if None in found:
        raise Transient("ShortList", f"{ids[found.index(None)]} is listed, but was not found")
    return [one for one in found if one is not None]


def _nic_ids(row: Mapping[str, Any]) -> tuple[str, ...]:
    network = mapping_in(mapping_in(row, "properties"), "networkProfile")
    return tuple(str(one.get("id")) for one in mappings_in(network, "networkInterfaces"))


def _vm(row: Mapping[str, Any], nics: Sequence[Mapping[str, Any]]) -> tuple[OldVm, Instance]:
    found = instance_of(decode(msgspec.json.encode(row), Vm))
    properties = mapping_in(row, "properties")
    pools = (
        str(pool.get("id")).lower()
        for nic in nics
        for one in mappings_in(mapping_in(nic, "properties"), "ipConfigurations")
        for pool in mappings_in(mapping_in(one, "properties"), "loadBalancerBackendAddressPools")
    )
    os_disk = mapping_in(mapping_in(properties, "storageProfile"), "osDisk")
    vm = OldVm(
        name=found.name,
        id=row["id"],
        power_state=found.power_state,
        provisioning_state=found.provisioning_state,
        health=found.health,
        size=found.size,
        domain=found.zone or ("" if found.fault_domain is None else f"fd{found.fault_domain}"),
        is_protected=any(mapping_in(properties, "protectionPolicy").values()),
        is_ephemeral=bool(os_disk.get("diffDiskSettings")),
        tags=found.tags,
        nics=_nic_ids(row),
        pools=tuple(dict.fromkeys(pools)),
    )
    return vm, found


def _check_names(set_id: str, vms: Sequence[OldVm]) -> None:
    """Requests go to the ids of the VMs, so each must be one of the set for which the owner has consented."""
    parent = set_id.rsplit("/", 2)[0] if is_availability_set(set_id) else set_id
    own = re.compile(f"{re.escape(parent)}/virtualMachines/{_NAME}", re.IGNORECASE)
    if foreign := next((one.id for one in vms if not own.fullmatch(one.id)), None):
        raise Transient("TornList", f"{foreign} is listed, but is no VM of {set_id}")
    if len({one.name.lower() for one in vms}) < len(vms):
        raise Transient("TornList", f"the list of the VMs of {set_id} contains a name twice")


async def _autoscale_settings(connection: Connection, ref: ScaleSetRef) -> tuple[str, ...] | None:
    """A setting can be in any resource group. An identity that may read only that of the set finds the usual one."""
    for scope in (f"/subscriptions/{ref.subscription}", ref.resource_group_id):
        with suppress(Forbidden):
            rows = await list_resources(connection, f"{scope}/{_SETTINGS}")
            return tuple(
                str(row.get("id"))
                for row in rows
                if (found := mapping_in(row, "properties")).get("enabled")
                if str(found.get("targetResourceUri")).lower() == ref.id.lower()
            )
    return None


async def _with_traffic(
    connection: Connection, region: str, old: OldSet, instances: Sequence[Instance]
) -> OldSet:
    states: dict[str, Mapping[str, bool]] = {}
    error = ""
    for pool in sorted({pool for vm in old.vms for pool in vm.pools}):
        try:
            states[pool] = await backend_pools.traffic(connection, region, pool, instances)
        except (Forbidden, NotFound, Rejected) as refusal:
            error = f"backend pool {pool.rpartition('/')[2]} cannot be read: {refusal}"
    vms = (
        replace(vm, traffic={pool: of[vm.name] for pool, of in states.items() if vm.name in of})
        for vm in old.vms
    )
    return replace(old, vms=tuple(vms), traffic_error=error)
