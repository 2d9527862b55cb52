"""Planted bugs that delete VMs which serve or have served, and that change what people have set up."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from controller.core.disruption import causes
from controller.core.gate import rules
from controller.core.gate.counts import ServingCounts
from controller.core.lifecycle import failed_instances
from controller.core.model import availability as phase
from controller.core.model import snapshots
from controller.core.protection import approvals
from providers.base import PowerState
from tests.harness.simulation.bugs.bug import Bug, Search, without_rules
from tests.harness.simulation.bugs.planning import NO_GUARD
from tests.harness.simulation.bugs.scripts import (
    SETTLE_SECONDS,
    approved_twice,
    commit,
    count_members,
    quiet_options,
    set_replicas,
)
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Fault
from tests.harness.simulation.spec_text import Version
from tests.harness.simulation.spec_traits import Traits

if TYPE_CHECKING:
    from tests.harness.simulation.world import World

_APPROVAL, _RUNNING_PHASE = approvals.approval, phase._running_phase
_TWO_POOLS = Search(options=quiet_options(max_replicas=1, traits=Traits(pools=2)))


def _without_side_effects(*args: Any, adopted: int = 0, outside: int = 0, **more: Any) -> Any:
    """Ask for an approval only where a number was lowered."""
    del adopted, outside
    return _APPROVAL(*args, **more)


def _removed_pools_approved(*args: Any, **more: Any) -> Any:
    needed = _APPROVAL(*args, **more)
    return replace(needed, given=True) if needed and needed.removes_pool else needed


def _failed_without_power_state(instance: Any) -> Any:
    is_unknown = instance.power_state is PowerState.UNKNOWN
    return phase.Phase.FAILED_CREATE if is_unknown else _RUNNING_PHASE(instance)


async def _set_pools(world: World, *numbers: int) -> None:
    desired = world.desired["web"]
    traits = replace(desired.traits, pools=len(numbers))
    world.desired["web"] = replace(desired, replicas=sum(numbers), shares=numbers, traits=traits)
    commit(world)
    await pass_time(2 * SETTLE_SECONDS)


async def pool_replaces_another(world: World) -> None:
    """One edit moves all replicas to the other pool."""
    await _set_pools(world, 6, 0)
    await _set_pools(world, 0, 6)


async def pool_is_lost(world: World) -> None:
    """A merge loses a pool, and it is restored later."""
    for numbers in ((3, 3), (3,), (3, 3)):
        await _set_pools(world, *numbers)


async def typo_during_a_rollout(world: World) -> None:
    """An edit asks for no VMs while the first new VM of a rollout is starting."""
    set_replicas(world, web=16)
    await pass_time(2 * SETTLE_SECONDS)
    world.desired["web"] = replace(world.desired["web"], versions=(Version("2.0.0"),))
    commit(world)
    await world.until(lambda: count_members(world, "web") > 16, SETTLE_SECONDS)
    set_replicas(world, web=0)
    await pass_time(SETTLE_SECONDS)


async def switched_off_for_the_night(world: World) -> None:
    """A person deallocates all VMs of a Spot fleet, and starts them again."""
    desired = world.desired["web"]
    traits = replace(desired.traits, spot="Deallocate")
    world.desired["web"] = replace(desired, replicas=6, traits=traits)
    commit(
        world,
        lambda text: text.replace(b"baseRegular: 1", b"baseRegular: 0").replace(
            b"AboveBase: 50", b"AboveBase: 0"
        ),
    )
    await pass_time(2 * SETTLE_SECONDS)
    before = {one.name for one in world.checker.active_members(world.refs[0])}
    world.actors.rare.switch_off()
    await pass_time(1800)
    lost = before - {one.name for one in world.checker.active_members(world.refs[0])}
    if lost:
        world.report("I4", f"{sorted(lost)} were switched off by a person, and deleted")


BUGS: Mapping[str, Bug] = {
    "old-pool-deleted-first": Bug(
        "the VMs of a pool are deleted before those of the pool that replaces it serve",
        ((ServingCounts, "shortage", lambda *_: None), NO_GUARD),
        _TWO_POOLS,
        pool_replaces_another,
    ),
    "lost-pool-needs-no-approval": Bug(
        "the VMs of a pool that is missing in the spec are deleted without an approval",
        ((approvals, "approval", _removed_pools_approved), NO_GUARD),
        _TWO_POOLS,
        pool_is_lost,
    ),
    "rollout-deletes-beside-typo": Bug(
        "while an edit to no VMs waits for its approval, a rollout deletes VMs whose successors do not serve",
        (
            without_rules(rules._approved),
            (causes, "_gets_no_successor", lambda *_: False),
            NO_GUARD,
        ),
        Search(options=quiet_options(600.0, traits=Traits(health=True, update={"maxSurge": 1}))),
        typo_during_a_rollout,
        breaks=("I9",),
    ),
    "no-power-state-is-failed-creation": Bug(
        "a VM for which Azure shows no power state counts as a failed creation",
        (
            (phase, "_running_phase", _failed_without_power_state),
            (failed_instances, "_other_without_power_state", lambda *_: None),
            NO_GUARD,
        ),
        Search(options=quiet_options(faults={Fault.POWER_HIDDEN: 12.0})),
    ),
    "switched-off-fleet-deleted": Bug(
        "Spot VMs that a person has switched off are deleted as evicted, without a limit",
        (
            (failed_instances, "_is_switched_off", lambda *_: False),
            (failed_instances, "_doubt", lambda *_: None),
            without_rules(rules._meltdown, rules._max_delete),
            NO_GUARD,
        ),
        Search(options=quiet_options(2400.0, max_replicas=1)),
        switched_off_for_the_night,
    ),
    "old-failure-is-failed-creation": Bug(
        "a VM that fails a start long after its creation counts as a failed creation",
        ((phase, "_failed_phase", lambda *_: phase.Phase.FAILED_CREATE), NO_GUARD),
        Search(options=quiet_options(faults={Fault.OLD_VM_FAILS: 8.0})),
    ),
    "adoption-needs-no-approval": Bug(
        "members that are too many because of adopted VMs are deleted without an approval",
        ((approvals, "approval", _without_side_effects), NO_GUARD),
        Search(options=quiet_options(faults={Fault.ADOPTION: 12.0})),
    ),
    "approval-never-used-up": Bug(
        "an approval is not recorded, so that it works again",
        ((approvals, "new_tag_value", lambda *_, **__: ""), NO_GUARD),
        Search(options=quiet_options(2400.0)),
        approved_twice,
    ),
    "removed-extension-installed-again": Bug(
        "an extension that a person removed is installed again",
        ((snapshots, "is_set_up", lambda *_: False),),
        Search(
            options=quiet_options(
                faults={Fault.EXTENSION_REMOVED: 20.0}, traits=Traits(extension=True)
            )
        ),
    ),
}
