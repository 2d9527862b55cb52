"""Scenarios in which something changes between a plan and its execution, for guards that act during a pass."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.core.model.availability import CREATION_TIMEOUT
from controller.engine.lease.shards import shard_name, shard_of
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import ForeignEdit
from tests.harness.simulation.bugs.scripts import SETTLE_SECONDS, quiet_options, set_replicas
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.guard_scenarios import (
    GuardScenario,
    creations_hang_for_half_an_hour,
    foreign_vm_joins_set,
)
from tests.harness.simulation.options import Coordination, Fault

if TYPE_CHECKING:
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.world import World

_SHORT, _HOUR = quiet_options(600.0), quiet_options(2400.0)


async def _until_sent(world: World, word: str) -> None:
    """Wait until the next request of this kind was sent."""
    before = world.record.sometimes[word]
    while world.record.sometimes[word] == before:
        await pass_time(0.02)


async def _clock_is_set(world: World) -> None:
    set_replicas(world, web=16)
    await _until_sent(world, "sent create")
    world.controllers.machines[0].clock.skew = timedelta(hours=1)


async def _disk_fills(world: World) -> None:
    set_replicas(world, web=16)
    await _until_sent(world, "sent create")
    world.controllers.machines[0].full_until = world.now + 30


async def _before_scale_out(world: World) -> None:
    """Wait until the catalog was read, before anything is created."""
    calls = world.record.calls
    set_replicas(world, web=16)
    while world.record.calls < calls + 2:
        await pass_time(0.02)


async def _process_stops(world: World) -> None:
    # If it were paused before its last observation, it would have renewed its lease before the response.
    await _before_scale_out(world)
    for process in world.controllers.processes:
        process.paused_until = world.now + 60
    # An edit in the meantime would end the pass before it checks its lease.
    await pass_time(65)


async def _process_stops_until_lease_ends(world: World) -> None:
    await _before_scale_out(world)
    left = world.table.seconds_left(shard_name(shard_of(world.refs[0].id.lower())))
    for process in world.controllers.processes:
        process.paused_until = world.now + left - world.terms.mutation_seconds + 1
    # Otherwise it would renew the lease before it sends anything.
    before, world.options = world.options, replace(world.options, faults={Fault.LEASE_BUSY: 1.0})
    await pass_time(65)
    world.options = before


async def _quota_is_cut(world: World) -> None:
    await _before_scale_out(world)
    world.actors.change_scenario(quotas={"cores": 6})


async def _foreign_vm_leaves(world: World) -> None:
    await foreign_vm_joins_set(world)
    await pass_time(SETTLE_SECONDS)
    edit = ForeignEdit(0, "jumpbox", delete=True)
    events.apply(world.region.world, edit, world.now)


async def _hung_vms_are_deleted_after_listing(world: World) -> None:
    def delete(record: InstanceRecord) -> None:
        world.actors.edit_vm(record, ForeignEdit(0, record.name, delete=True))

    await _after_listing_hung_vms(world, delete)


async def _hung_vms_disappear_after_listing(world: World) -> None:
    def drop(record: InstanceRecord) -> None:
        world.region.world.vms.drop(record)
        world.region.world.changes += 1

    await _after_listing_hung_vms(world, drop)


async def _after_listing_hung_vms(world: World, change: Callable[[InstanceRecord], None]) -> None:
    """Change VMs that have reached their creation timeout, just after a list has shown them."""
    await creations_hang_for_half_an_hour(world)

    def view(found: Any) -> Any:
        for record in world.checker.members(world.refs[0]):
            hangs = record.life.phase is Phase.CREATING
            if hangs and world.now - record.created_at > CREATION_TIMEOUT.total_seconds():
                change(record)
        return found

    world.views.append(view)


async def _scale_set_changes_after_listing(world: World) -> None:
    """After a creation, somebody writes the scale set whenever it was read."""
    set_replicas(world, web=3)
    await _until_sent(world, "sent create")

    def view(found: Any) -> Any:
        sets = world.region.world.sets
        sets.update({key: replace(one, etag=one.etag + 1) for key, one in sets.items()})
        return found

    world.views.append(view)


LEASE_NEARLY_OVER = GuardScenario(
    initial=2,
    target=16,
    action=_process_stops_until_lease_ends,
    options=replace(_SHORT, coordination=Coordination.LEASED),
)

DURING_PASS: Mapping[str, GuardScenario] = {
    "Withheld": GuardScenario(initial=2, target=16, action=_clock_is_set),
    "AuditUnavailable": GuardScenario(initial=2, target=16, action=_disk_fills),
    "LeaseNotHeld": GuardScenario(
        initial=2,
        target=16,
        action=_process_stops,
        options=replace(_SHORT, seed=2, coordination=Coordination.LEASED),
    ),
    "batch deletion running": GuardScenario(
        action=_foreign_vm_leaves, options=replace(_SHORT, seconds=1200.0)
    ),
    "stale list: deleting": GuardScenario(
        target=8, action=_hung_vms_are_deleted_after_listing, seconds=1500, options=_HOUR
    ),
    "stale list: deleted": GuardScenario(
        target=8, action=_hung_vms_disappear_after_listing, seconds=1500, options=_HOUR
    ),
    "scale set changed meanwhile": GuardScenario(
        initial=2, target=3, action=_scale_set_changes_after_listing
    ),
    "size just rejected": GuardScenario(initial=2, target=16, action=_quota_is_cut),
}
"""Guards that block a change during a pass."""
