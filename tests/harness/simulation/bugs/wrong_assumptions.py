"""Planted bugs that take an assumption for a fact: about who owns a resource, where a scale set is, what a refusal means."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.cleanup import orphans
from controller.core.context import planning_context
from controller.core.model import existing_set, snapshots, unavailable_offerings
from controller.core.model.observed import Member
from controller.engine.observe import protected_members
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import (
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    ForeignEdit,
)
from tests.harness.simulation.bugs.bug import Bug, Search
from tests.harness.simulation.bugs.planning import NO_GUARD
from tests.harness.simulation.bugs.scripts import (
    SETTLE_SECONDS,
    commit,
    quiet_options,
    set_replicas,
)
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Fault
from tests.harness.simulation.spec_traits import Traits

if TYPE_CHECKING:
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.world import World

_FIND_ORPHANS, _SCOPE = orphans.find_orphans, unavailable_offerings._scope
_SMALL = Search(options=quiet_options(1800.0, max_replicas=1))
_PLACEMENT = b'  placement:\n    zones: ["1", "2", "3"]\n'
_DATA_DISK = b"    dataDisks: [{lun: 0, sizeGiB: 32, storageAccountType: Premium_LRS}]\n"


def _running(world: World) -> list[InstanceRecord]:
    world.region.world.run_due_events()
    return [one for one in world.checker.members(world.refs[0]) if one.life.phase is Phase.RUNNING]


async def _scale(world: World, replicas: int) -> None:
    set_replicas(world, web=replicas)
    await pass_time(2 * SETTLE_SECONDS)


def _expect_running(world: World, count: int, situation: str) -> None:
    if len(_running(world)) != count:
        invariant = "I1" if len(_running(world)) > count else "I20"
        world.report(invariant, f"{len(_running(world))} VMs run instead of {count}: {situation}")


async def tags_are_wiped(world: World) -> None:
    """A job replaces the tags of VMs, which keep running."""
    await _scale(world, 3)
    for one in _running(world):
        world.actors.edit_vm(one, ForeignEdit(0, one.name, {"evenkeel-owner": None}))
    await pass_time(2 * SETTLE_SECONDS)
    _expect_running(world, 3, "their tags were wiped")


async def disk_is_detached(world: World) -> None:
    """A person detaches a data disk to save it, and its VM is scaled in."""
    for replicas in (2, 0):
        for one in _running(world):
            world.actors.edit_vm(one, ForeignEdit(0, one.name, detach_data_disks=True))
        saved = set(world.region.world.orphans)
        world.desired["web"] = replace(world.desired["web"], replicas=replicas)
        commit(world, lambda text: text + _DATA_DISK)
        await pass_time(2 * SETTLE_SECONDS)
    assert saved
    await pass_time(3600.0)
    for lost in saved - set(world.region.world.orphans):
        world.report("I4", f"the detached disk {lost} was deleted")


async def placement_is_lost(world: World) -> None:
    """A merge loses ``placement`` while the fleet grows."""
    await _scale(world, 3)
    world.desired["web"] = replace(world.desired["web"], replicas=6)
    commit(world, lambda text: text.replace(_PLACEMENT, b""))
    await pass_time(2 * SETTLE_SECONDS)
    zones = sorted(str(one.zone) for one in _running(world))
    if zones != list("112233"):
        world.report("I20", f"without placement in the spec, VMs run in the zones {zones}")


async def vms_are_protected(world: World) -> None:
    """All VMs get Azure's instance protection before a scale-in."""
    await _scale(world, 3)
    for one in _running(world):
        world.actors.edit_vm(one, ForeignEdit(0, one.name, protected=True))
    await _scale(world, 1)
    if len(_running(world)) < 3:
        world.report("I14", "a VM with instance protection was deleted")
    await _scale(world, 3)


async def one_zone_is_full(world: World) -> None:
    """One zone has no capacity while the fleet grows."""
    await _scale(world, 1)
    world.actors.change_scenario(capacity=(CapacityLimit(instances=0, zone="2"),))
    await _scale(world, 6)
    await pass_time(900.0)
    _expect_running(world, 6, "only one zone is full")


async def all_creations_fail(world: World) -> None:
    """Azure accepts every creation and then fails it."""
    fault = CreationFault(CreationOutcome.ALLOCATION_FAILED, 1000, at=world.now)
    world.actors.change_scenario(creations=(fault,))
    set_replicas(world, web=2)


def _owned_by_name(fleet: Any, names: Any, *more: Any) -> Any:
    found = _FIND_ORPHANS(fleet, names, *more)
    return tuple(replace(one, deleted_vm=names.former_owner(one)) for one in found)


def _whole_region_for_a_day(failed: Any) -> Any:
    scope = _SCOPE(failed)
    return replace(scope, zone=None, until=scope.until + 23 * unavailable_offerings.LONGEST_DELAY)


BUGS: Mapping[str, Bug] = {
    "adopted-vm-gets-extensions": Bug(
        "the extensions of the template are run on an adopted VM",
        (
            (Member, "adopted", property(lambda _: False)),
            (snapshots, "is_set_up", lambda *_: False),
            NO_GUARD,
        ),
        Search(options=quiet_options(faults={Fault.ADOPTION: 12.0}, traits=Traits(extension=True))),
    ),
    "copy-counts-as-member": Bug(
        "a VM that was copied with its tags counts as a member",
        ((snapshots, "is_copy", lambda *_: False), NO_GUARD),
        Search(options=quiet_options(faults={Fault.COPIED: 12.0})),
    ),
    "fleet-without-tags-created-again": Bug(
        "VMs whose tags were wiped are created a second time",
        ((planning_context, "find_unclaimed", lambda *_: ()), NO_GUARD),
        _SMALL,
        tags_are_wiped,
    ),
    "detached-disk-deleted": Bug(
        "a disk is deleted because it has the name of a deleted VM",
        ((orphans, "find_orphans", _owned_by_name), NO_GUARD),
        Search(options=quiet_options(4500.0, max_replicas=1, resync=300.0)),
        disk_is_detached,
    ),
    "placement-taken-from-spec": Bug(
        "the zones of a scale set are taken from the spec",
        ((existing_set, "_placement", lambda wanted, _: wanted), NO_GUARD),
        _SMALL,
        placement_is_lost,
        breaks=("I20",),
    ),
    "instance-protection-ignored": Bug(
        "Azure's instance protection is not read",
        ((protected_members, "_candidates", lambda *_: frozenset()),),
        _SMALL,
        vms_are_protected,
    ),
    "refusal-blocks-region": Bug(
        "a size that one zone refuses is avoided in the whole region for 23 hours",
        ((unavailable_offerings, "_scope", _whole_region_for_a_day),),
        _SMALL,
        one_zone_is_full,
        breaks=("I20",),
    ),
    "failed-creations-without-backoff": Bug(
        "creations that fail after Azure accepted them are repeated at once",
        ((unavailable_offerings, "_failed_creation", lambda *_: None),),
        _SMALL,
        all_creations_fail,
    ),
}
