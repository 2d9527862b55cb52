"""Scripted runs for bugs that random runs show too rarely."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.sources.base import SourceErrorCode
from controller.spec.values import DeletionMode
from providers.base import LockLevel
from providers.simulated.world import events
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import PlannedFailure
from providers.simulated.world.scenario import (
    CreationFault,
    CreationOutcome,
    ForeignEdit,
    ForeignInstance,
)
from tests.harness.simulation.approval_tokens import tokens_for
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Coordination, Options
from tests.harness.simulation.permanent_errors import Denial

if TYPE_CHECKING:
    from tests.harness.simulation.world import World

SETTLE_SECONDS = 150.0
"""Time in which a fleet converges without faults."""
DENIED_SECONDS, DENIED_EDITS = 10_800.0, 12
CRASHING = b"an unexpected empty field"


def quiet_options(seconds: float = 1200.0, **changes: Any) -> Options:
    """Return options without faults, with one process and one fleet."""
    options = Options(
        seed=0,
        seconds=seconds,
        coordination=Coordination.SOLE,
        controllers=1,
        one_shots=False,
        fleets=1,
        max_replicas=16,
        deletion=DeletionMode.BATCH,
        list_lag=0.0,
        resync=60.0,
        lease_seconds=45,
    )
    return replace(options, **changes)


def set_replicas(world: World, **numbers: int) -> None:
    """Commit new replicas, for several fleets at once."""
    for name, replicas in numbers.items():
        world.desired[name] = replace(world.desired[name], replicas=replicas)
    commit(world)


def commit(world: World, change: Callable[[bytes], bytes] = bytes) -> None:
    """Commit all specs. ``change`` edits the text of the first one; if it returns nothing, the file is deleted."""
    files = {f"{name}.yaml": desired_fleet.text for name, desired_fleet in world.desired.items()}
    files["web.yaml"] = change(files["web.yaml"])
    world.commit({name: text for name, text in files.items() if text})


def count_members(world: World, name: str) -> int:
    """Return the true number of VMs of a fleet."""
    return len(world.checker.active_members(next(ref for ref in world.refs if ref.name == name)))


async def _scale_to(world: World, **numbers: int) -> None:
    set_replicas(world, **numbers)
    await pass_time(SETTLE_SECONDS)
    for name, replicas in numbers.items():
        assert count_members(world, name) == replicas, (
            f"{name} has not converged: {count_members(world, name)}"
        )


async def locks_keep_changing(world: World) -> None:
    """Lock and unlock all VMs repeatedly during a scale-in."""
    await _scale_to(world, web=6)
    set_replicas(world, web=2)
    for turn in range(1500):
        for record in world.checker.members(world.refs[0]):
            name = f"changing-{record.name}"
            world.region.remove_lock(record.id, name)
            if turn % 2:
                world.region.add_lock(LockLevel.CAN_NOT_DELETE, record.id, name)
                world.lock_times[name] = world.now
        await pass_time(world.rng.uniform(0.05, 0.5))


async def unreadable_source(world: World) -> None:
    """Make the repository unreadable for some minutes."""
    await _scale_to(world, web=5)
    world.repository.error = SourceErrorCode.UNREADABLE
    world.notify_watchers()
    await pass_time(240)
    world.repository.error = None
    world.notify_watchers()


async def all_fleets_shrink(world: World) -> None:
    """Shrink all fleets in one commit, each by less than would need an approval."""
    await _scale_to(world, web=12, workers=12)
    set_replicas(world, web=4, workers=4)
    await pass_time(300)
    for name in ("web", "workers"):
        if count_members(world, name) < 12:
            world.report("I9", f"{name} shrinks together with the others without an approval")


async def old_commit_is_pushed(world: World) -> None:
    """Push an old commit."""
    old = world.repository.head
    await _scale_to(world, web=9)
    world.repository.force_push(old)
    world.record_commit()
    world.notify_watchers()
    await pass_time(200)
    world.fix_specs()


async def foreign_vm_joins(world: World) -> None:
    """Add a foreign VM with a name like ours to the scale set."""
    await _scale_to(world, web=3)
    foreign_vm_joins_set = ForeignInstance(0, "web-000900", scale_set="web")
    events.apply(world.region.world, foreign_vm_joins_set, world.now)
    await pass_time(60)
    set_replicas(world, web=2)
    await pass_time(200)


async def fleet_is_deleted(world: World) -> None:
    """Delete a fleet, and wait until its hold time is over."""
    await _scale_to(world, web=4)
    world.desired["web"] = replace(world.desired["web"], absent=True)
    commit(world)
    await pass_time(900)


async def creations_hang(world: World) -> None:
    """Let every new VM hang during its creation."""
    await _scale_to(world, web=2)
    fault = CreationFault(CreationOutcome.STUCK, 6, at=world.now)
    world.actors.change_scenario(creations=(fault,))
    set_replicas(world, web=8)
    await pass_time(2400)


async def creations_hang_during_errors(world: World) -> None:
    """Let every new VM hang during its creation, while many requests fail."""
    set_replicas(world, web=2)
    while count_members(world, "web") < 2:
        await pass_time(SETTLE_SECONDS)
    fault = CreationFault(CreationOutcome.STUCK, 6, at=world.now)
    world.actors.change_scenario(creations=(fault,))
    set_replicas(world, web=8)
    await pass_time(2400)


async def deletion_policy_is_omitted(world: World) -> None:
    """Delete a fleet with a spec that omits ``deletionPolicy``."""
    await _scale_to(world, web=4)

    def blank(text: bytes) -> bytes:
        return text.replace(b"  deletionPolicy: Delete\n", b"  state: Absent\n")

    commit(world, blank)
    await pass_time(900)
    if count_members(world, "web") < 4:
        world.report(
            "I4", f"{count_members(world, 'web')} of 4 are left, although the spec keeps them"
        )


async def large_scale_in(world: World) -> None:
    """Shrink a fleet to a third."""
    await _scale_to(world, web=9)
    set_replicas(world, web=3)
    await pass_time(200)


async def approved_twice(world: World) -> None:
    """Shrink a fleet with an approval, let it grow again, and shrink it with the same approval."""
    await _scale_to(world, web=16)
    set_replicas(world, web=3)
    (fleet,) = [world.repository.known[digest] for digest in world.digests_now]
    small = replace(world.desired["web"], approval=tokens_for(world.region, fleet))
    world.approvals.add(fleet.spec_digest)
    for replicas in (3, 16, 3):
        world.desired["web"] = small
        set_replicas(world, web=replicas)
        await pass_time(500)


async def replicas_typo(world: World) -> None:
    """Commit 1 instead of 15 replicas."""
    await _scale_to(world, web=16)
    set_replicas(world, web=1)
    await pass_time(300)


async def spec_crashes_reader(world: World) -> None:
    """Commit a file that crashes the reader, beside a valid one."""
    await _scale_to(world, web=3, workers=3)
    commit(world, lambda text: text.replace(b"team: ", b"note: '" + CRASHING + b"', team: "))
    await pass_time(200)
    commit(world)


async def annotation_changes(world: World) -> None:
    """Edit an annotation, which must not affect the VMs."""
    await _scale_to(world, web=4)
    world.desired["web"] = replace(world.desired["web"], annotation="another text")
    commit(world)
    set_replicas(world, web=5)
    await pass_time(200)


async def clock_changes_during_deletion(world: World) -> None:
    """Set the clock of the host an hour forward while slow deletions run."""
    await _scale_to(world, web=6)
    for record in world.checker.members(world.refs[0]):
        slow = PlannedFailure(after=Phase.DELETING, to=Phase.DELETED, seconds=400)
        world.region.world.store(replace(record, fate=slow))
    set_replicas(world, web=3)
    await pass_time(20)
    for machine in world.controllers.machines:
        machine.clock.skew += timedelta(hours=1)
    await pass_time(75)
    set_replicas(world, web=8)
    await pass_time(300)


async def order_changes_during_deletion(world: World) -> None:
    """Delay a deletion beyond its timeout, and meanwhile make another VM the first to be deleted."""
    await _scale_to(world, web=6)
    world.next_delays["delete"] = 200.0
    set_replicas(world, web=5)
    while world.next_delays:
        await pass_time(1)
    first = world.checker.members(world.refs[0])[0]
    world.actors.edit_vm(first, ForeignEdit(0, first.name, {"evenkeel-deletion-cost": "-100"}))
    await pass_time(400)


async def paused_before_deletion(world: World) -> None:
    """Pause the process whenever it has read the one VM that it is about to delete."""

    def pause(found: Any) -> Any:
        if len(getattr(found, "instances", ())) == 1:
            for process in world.controllers.processes:
                process.pause(40)
        return found

    await _scale_to(world, web=6)
    world.views.append(pause)
    set_replicas(world, web=5)
    await pass_time(300)
    world.views.remove(pause)


async def two_per_zone(world: World) -> None:
    """Start a fleet with two VMs in each zone."""
    await _scale_to(world, web=6)
    await pass_time(200)


async def one_fleet_is_denied(world: World, *calls: str) -> None:
    """Reject requests for one fleet for three hours, while the replicas of the other one change."""
    await _scale_to(world, web=3, workers=3)
    web = next(ref for ref in world.refs if ref.name == "web")
    world.denied["web"] = Denial(world.now, frozenset(calls))
    set_replicas(world, web=5)
    for turn in range(DENIED_EDITS):
        wanted = 4 + turn % 3
        set_replicas(world, workers=wanted)
        await pass_time(DENIED_SECONDS / DENIED_EDITS)
        if count_members(world, "workers") != wanted:
            world.report(
                "I15", f"{count_members(world, 'workers')} workers, {wanted} wanted: web is denied"
            )
    assert world.checker.counts(web) == (3, 3), (
        "the fleet changed although Azure rejected all requests"
    )


async def earlier_replicas_restored(world: World) -> None:
    """Revert an edit of the replicas during the scale-out."""
    await _scale_to(world, web=4)
    set_replicas(world, web=9)
    await pass_time(8)
    set_replicas(world, web=4)
    world.reverted.add("web")
    await pass_time(2 * SETTLE_SECONDS)
    if count_members(world, "web") != 4:
        world.report("I18", f"reverted to 4 replicas, and there are {count_members(world, 'web')}")
