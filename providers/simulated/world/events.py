"""Events of a scenario: evictions, and changes from outside Evenkeel.

An event that has no target yet (no scale set to join, no instance to edit) is tried again at the next call.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.base import InstanceRequest, Priority, ProvisioningState
from providers.documents import mapping_in
from providers.simulated.world import instances
from providers.simulated.world.lifecycle import POWER_RULES, WITHOUT_HOST, Phase
from providers.simulated.world.resources import detached_disks, is_nic, is_os_disk
from providers.simulated.world.scenario import Eviction, ForeignEdit, ForeignInstance

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.simulated.world.records import InstanceRecord, ScaleSetRecord
    from providers.simulated.world.scenario import Scenario
    from providers.simulated.world.world import World

Event = Eviction | ForeignInstance | ForeignEdit


def planned(scenario: Scenario) -> tuple[Event, ...]:
    """All events of a scenario, in the order in which those of the same time are applied."""
    return (*scenario.evictions, *scenario.foreign_instances, *scenario.foreign_edits)


def apply(world: World, event: Event, at: float) -> bool:
    """Apply an event. False if its target does not exist yet."""
    match event:
        case Eviction():
            _evict(world, event, at)
            return True
        case ForeignInstance():
            return _join(world, event, at)
        case ForeignEdit():
            return _edit(world, event, at)


def _evict(world: World, event: Eviction, at: float) -> None:
    hit = [record for record in world.vms if can_be_evicted(record) and _names(event, record)]
    for record in hit[: event.count]:
        evict(world, record, at)


def evict(world: World, record: InstanceRecord, at: float) -> None:
    """Evict a Spot VM: delete or deallocate it, by its eviction policy."""
    phase = Phase.DELETING if record.eviction_policy == "Delete" else Phase.DEALLOCATING
    cleared = replace(record, fate=None, problem=None)
    world.begin(cleared, phase, at)


def can_be_evicted(record: InstanceRecord) -> bool:
    """Whether a VM is Spot, has a host and is not being deleted or deallocated."""
    leaving = {Phase.DELETING, Phase.DEALLOCATING}
    return record.priority is Priority.SPOT and record.life.phase not in WITHOUT_HOST | leaving


def _names(event: Eviction, record: InstanceRecord) -> bool:
    return (
        event.zone in {None, record.zone}
        and (event.size is None or event.size.casefold() == record.size.casefold())
        and (event.instance is None or event.instance.casefold() == record.name.casefold())
    )


def _join(world: World, event: ForeignInstance, at: float) -> bool:
    hosts = [
        scale_set
        for scale_set in world.sets.values()
        if scale_set.state is not ProvisioningState.DELETING
        if event.scale_set is None or event.scale_set.casefold() == scale_set.ref.name.casefold()
    ]
    for scale_set in hosts:
        if world.vms.find(scale_set.ref, event.name) is None:
            request = _foreign_request(event, scale_set)
            record = instances.accepted(
                scale_set.ref, request, at=at, lag=world.scenario.list_lag, rng=world.rng
            )
            world.begin(record, Phase.RUNNING, at)
    return bool(hosts)


def _foreign_request(event: ForeignInstance, scale_set: ScaleSetRecord) -> InstanceRequest:
    zone = event.zone if event.zone in scale_set.zones else next(iter(scale_set.zones), None)
    return InstanceRequest(
        name=event.name,
        zone=zone,
        fault_domain=None,
        size=event.size,
        priority=Priority.REGULAR,
        tags=event.tags,
        document={},
    )


def _edit(world: World, event: ForeignEdit, at: float) -> bool:
    found = [r for r in world.vms if r.name.casefold() == event.instance.casefold()]
    if event.operation is not None:
        within = POWER_RULES[event.operation].within
        found = [record for record in found if record.life.phase in within]
    for record in found:
        _change(world, event, record, at)
    return bool(found)


def _change(world: World, event: ForeignEdit, record: InstanceRecord, at: float) -> None:
    tags = with_tag_changes(record.tags, event.tags)
    edited = replace(record, tags=tags, health=event.health or record.health)
    if event.protected is not None:
        edited = replace(edited, protected=event.protected)
    if event.detach_data_disks:
        edited = _without_data_disks(world, edited, at)
    if event.delete:
        world.begin(edited, Phase.DELETING, at)
    elif event.operation is not None:
        world.begin_operation(edited, event.operation.value, POWER_RULES[event.operation].to, at)
    else:
        world.store(replace(edited, etag=edited.etag + 1))


def _without_data_disks(world: World, record: InstanceRecord, at: float) -> InstanceRecord:
    kept = tuple(part for part in record.resources if is_nic(part.id) or is_os_disk(part.id))
    for disk in detached_disks(record, kept, at):
        world.orphans[disk.id.lower()] = disk
    storage = {**mapping_in(record.document, "storageProfile"), "dataDisks": []}
    document = {**record.document, "storageProfile": storage}
    return replace(record, resources=kept, document=document)


def with_tag_changes(tags: Mapping[str, str], changes: Mapping[str, str | None]) -> dict[str, str]:
    """Tags after a change; None removes a tag. Names are compared without regard to case, as in Azure."""
    changed = {name.casefold() for name in changes}
    kept = {name: value for name, value in tags.items() if name.casefold() not in changed}
    return kept | {name: value for name, value in changes.items() if value is not None}
