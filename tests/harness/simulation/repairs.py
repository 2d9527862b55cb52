"""Ends the faults in the region, and repairs what only people repair."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model.tags import FLEET, HOLD, OWNER, owner_mark
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import ForeignEdit

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.scenario import Scenario
    from tests.harness.simulation.world import World

_OFF = frozenset({Phase.STOPPED, Phase.DEALLOCATED})


def end_faults(world: World, without_faults: Scenario) -> None:
    """End the faults of the region, remove locks and holds, start what was switched off, and restore lost tags."""
    region = world.region
    region.world.run_due_events()
    region.use(without_faults)
    region.world.own_locks.clear()
    world.actors.rare.end()
    for record in list(region.world.vms):
        region.world.store(replace(record, tags=_without_hold(record.tags), etag=record.etag + 1))
    for key, left in list(region.world.orphans.items()):
        region.world.orphans[key] = replace(left, tags=_without_hold(left.tags))


def repair_vms(world: World) -> None:
    """Repair unhealthy VMs, as an operator would: Evenkeel does not, and the meltdown guard would block deletions.

    Stopped voters are started again, because no voter is deleted without a majority, and so are stopped VMs of pools,
    because VMs of other pools are kept until they serve. Lost owner tags are restored,
    because a VM without one blocks creations. After one approval was used, the next deletion may need another.
    """
    if world.options.has_unusual_edits:
        world.approve_specs()
    region, now = world.region.world, world.now
    region.run_due_events()
    for record in list(region.vms):
        looks_evicted = record.eviction_policy == "Deallocate"
        failed_start = record.life.phase is Phase.START_FAILED and not looks_evicted
        if record.life.phase is Phase.DEGRADED:
            region.begin(replace(record, problem=None), Phase.RUNNING, now)
        elif failed_start or (record.life.phase in _OFF and _is_waited_for(world, record)):
            region.begin(replace(record, problem=None), Phase.STARTING, now)
    restore_owners(world)


def restore_owners(world: World) -> None:
    """Restore lost owner tags."""
    region, now = world.region.world, world.now
    for record in list(region.vms):
        if FLEET in record.tags and OWNER not in record.tags:
            restored = ForeignEdit(0, record.name, {OWNER: owner_mark(record.ref)})
            events.apply(region, restored, now)


def _is_waited_for(world: World, stopped: InstanceRecord) -> bool:
    traits = world.options.traits
    return bool(traits.quorum or (traits.pools and world.checker.has_foreign_change(stopped.name)))


def _without_hold(tags: Mapping[str, str]) -> dict[str, str]:
    return {name: text for name, text in tags.items() if name != HOLD}
