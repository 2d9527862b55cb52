"""Properties of every plan, for random fleets, observations and memories."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from controller.core import guard
from controller.core.model.availability import LEAVING, classify, is_surely_off
from controller.core.model.observed import Member, Memory, Observed, Serials
from controller.core.model.reasons import Prevented
from controller.core.model.steps import Plan, Tag
from controller.core.model.tags import POOL
from controller.core.plan import plan
from controller.core.protection import limits
from controller.spec.values import Fleet
from providers.base import Extension, Health, Instance, PowerState, Priority, ProvisioningState
from tests.harness import invariants
from tests.harness.builders import NOW, a_fleet, a_member, a_scale_set, observed
from tests.harness.random_fleets import (
    MEMORIES,
    created_member,
    fleets,
    observations,
    plain_fleets,
    plain_observations,
    without_obstacles,
)
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow

WORLDS = {"fleet": fleets(), "seen": observations(), "memory": MEMORIES}
FEW = settings(max_examples=60 if THOROUGH else 20, deadline=None, derandomize=True)
PASSES = 12
ADOPTED_AND_EVICTED = replace(
    a_member(1, priority=Priority.SPOT, power_state=PowerState.DEALLOCATED, tags={}),
    fingerprint=None,
)


def violations(fleet: Fleet, seen: Observed, memory: Memory, made: Plan) -> list[str]:
    """The safety rules that a plan breaks. After refusals, the spread may be worse than possible for a while."""
    found = invariants.violations(fleet, seen, made)
    return [one for one in found if not (memory.unavailable and one.startswith("skew_is_reach"))]


@FEW
@given(**WORLDS)
def test_plan_is_safe(fleet: Fleet, seen: Observed, memory: Memory) -> None:
    """The planner never fails, and its plans keep to the safety rules."""
    assert violations(fleet, seen, memory, plan(fleet, seen, memory, NOW)) == []


@pytest.mark.slow
@FEW
@given(**WORLDS)
def test_guard_agrees(fleet: Fleet, seen: Observed, memory: Memory) -> None:
    """The guard accepts every plan of the planner."""
    assert guard.check(fleet, seen, plan(fleet, seen, memory, NOW), NOW) == ()


@pytest.mark.slow
@FEW
@given(**WORLDS, seed=st.integers(0, 1 << 16))
def test_order_does_not_matter(fleet: Fleet, seen: Observed, memory: Memory, seed: int) -> None:
    """VMs and locks in another order give the same plan and the same hash."""
    rng = random.Random(seed)
    members = rng.sample(seen.members, len(seen.members))
    locks = None if seen.locks is None else tuple(rng.sample(seen.locks, len(seen.locks)))
    shuffled = replace(seen, members=tuple(members), locks=locks)
    assert plan(fleet, shuffled, memory, NOW) == plan(fleet, seen, memory, NOW)


@pytest.mark.slow
@FEW
@given(**WORLDS)
def test_missing_changes_are_reported(fleet: Fleet, seen: Observed, memory: Memory) -> None:
    """If a plan does not reach the desired number of VMs, it has blocked changes."""
    made = plan(fleet, seen, memory, NOW)
    if limits.is_observe_only(fleet):
        return
    off = {one.name for one in seen.members if is_surely_off(one.instance, NOW)}
    after = made.observed - len(set(made.victims) - off) + len(made.creates)
    assert after == made.desired or made.blocked


@pytest.mark.slow
@FEW
@given(**WORLDS)
def test_reachable_skew_is_not_higher(fleet: Fleet, seen: Observed, memory: Memory) -> None:
    """The reachable skew is never higher than the skew after the plan."""
    made = plan(fleet, seen, memory, NOW)
    assert made.spread.reachable_skew <= made.spread.skew_after


@pytest.mark.slow
@FEW
@given(**WORLDS)
@example(fleet=a_fleet(1), seen=observed([ADOPTED_AND_EVICTED]), memory=Memory())
def test_fleet_converges(fleet: Fleet, seen: Observed, memory: Memory) -> None:
    """If nothing is blocked, a fleet reaches its desired number in a few passes, and then nothing is planned."""
    fleet, seen = without_obstacles(fleet, seen)
    made = plan(fleet, seen, Memory((), memory.overshoot_frozen), NOW)
    for _ in range(PASSES):
        seen = carried_out(made, seen)
        if any(one.reason is Prevented.AVAILABILITY for one in made.blocked):
            seen = replace(seen, members=tuple(map(serving_at_last, seen.members)))
        made = plan(fleet, seen, Memory((), made.overshoot_frozen), NOW)
    # An adopted VM that has failed or was evicted is replaced, but only its owner deletes it.
    adopted = {member.name for member in seen.members if member.adopted}
    left = [one for one in made.blocked if one.reason is Prevented.NOT_OURS and one.optional]
    assert {one.instance for one in left} <= adopted
    assert (made.steps, list(made.blocked), made.observed) == ((), left, made.desired)


@pytest.mark.slow
@FEW
@given(fleet=plain_fleets(), seen=plain_observations())
def test_spread_is_optimal(fleet: Fleet, seen: Observed) -> None:
    """With running VMs, some of them locked, the plan reaches the lowest possible skew."""
    made = plan(fleet, seen, Memory(), NOW)
    assert invariants.violations(fleet, seen, made) == []
    assert made.spread.skew_after == made.spread.reachable_skew


@pytest.mark.slow
@settings(FEW, max_examples=400 if THOROUGH else 50)
@given(**WORLDS)
def test_many_plans_are_safe(fleet: Fleet, seen: Observed, memory: Memory) -> None:
    """Planner and guard agree for many more random fleets."""
    made = plan(fleet, seen, memory, NOW)
    assert violations(fleet, seen, memory, made) == []
    assert guard.check(fleet, seen, made, NOW) == ()


def serving_at_last(member: Member) -> Member:
    """A VM after the start or recovery that a scale-in waits for. One that has failed or is being deleted stays so."""
    if classify(member.instance, NOW) in LEAVING:
        return member
    extensions = member.instance.extensions and tuple(
        replace(extension, state=ProvisioningState.SUCCEEDED)
        for extension in member.instance.extensions
    )
    instance = replace(
        member.instance,
        extensions=extensions,
        provisioning_state=ProvisioningState.SUCCEEDED,
        power_state=PowerState.RUNNING,
        health=Health.HEALTHY,
    )
    return replace(member, instance=instance)


def with_extension(instance: Instance, extension: Extension | None) -> Instance:
    """The instance with one more installed extension."""
    if extension is None:
        return instance
    done = replace(extension, state=ProvisioningState.SUCCEEDED)
    return replace(instance, extensions=(*(instance.extensions or ()), done))


def carried_out(made: Plan, seen: Observed) -> Observed:
    """The observation after all steps of a plan are done."""
    tagged = {step.instance: step.tags for step in made.steps if isinstance(step, Tag)}
    created = [created_member(step, made) for step in made.creates]
    gone = {*made.victims, *made.deleting}
    installed = {step.instance: Extension(step.extension) for step in made.installs}
    kept = [
        replace(
            one,
            owned=one.owned or one.name in tagged,
            listed=True,
            pool=tagged.get(one.name, {}).get(POOL, one.pool),
            instance=with_extension(one.instance, installed.get(one.name)),
        )
        for one in seen.members
        if one.name not in gone
    ]
    following = made.reservation.reserve_to
    return replace(
        seen,
        exists=True,
        members=tuple(sorted([*kept, *created], key=lambda one: one.name)),
        serials=Serials(following, following),
        scale_set=a_scale_set(following),
    )
