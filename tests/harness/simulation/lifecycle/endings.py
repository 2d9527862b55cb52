"""How a lifecycle world must end: all work is done, or the rollout has stopped for a true reason that is reported."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.conditions import ConditionStatus
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Prevented, Reason
from controller.core.rollout.progress import Pause, State
from controller.spec.values import Action, OnFailure
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import TemplateOutcome
from tests.harness.simulation.lifecycle.settings import Event
from tests.harness.simulation.lifecycle.truth import limits_of, pool_of, version_in, version_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.model.steps import Plan
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.lifecycle.settings import Version
    from tests.harness.simulation.lifecycle.truth import Moment
    from tests.harness.simulation.lifecycle.world import LifecycleWorld

_OFF = frozenset({Phase.STOPPED, Phase.DEALLOCATED})
_REBALANCING = frozenset({Reason.MISPLACED, Reason.SPOT_RETURN})


def left_by_people(world: LifecycleWorld, now: Moment) -> set[str]:
    """Return the VMs that people have stopped or drained."""
    asked = {name for name, action in world.checker.asked if action is Action.DRAIN}
    drained = {
        name
        for name in asked & now.disruption_records.keys()
        if now.disruption_records[name].is_by_person
    }
    if world.checker.wiped and "drain" not in world.lifecycle.blocks:
        # Without ``drain`` in the spec, the backend pools are read only for a disruption record.
        drained |= asked & now.drained
    stopped = world.checker.stopped.keys() & now.vms.keys()
    return drained | {name for name in stopped if now.vms[name].life.phase in _OFF}


def without_traffic(world: LifecycleWorld, now: Moment) -> Iterator[str]:
    """I31: in the end every healthy VM gets traffic, unless a person has drained it."""
    for name in sorted((now.drained & now.healthy) - left_by_people(world, now)):
        yield f"{name} is healthy and gets no traffic"


def unfinished(world: LifecycleWorld, fleet: Fleet, now: Moment) -> Iterator[tuple[str, str]]:
    """I20, I35: each pool has its VMs, which serve and run the template of the spec, or a working one after a rollback."""
    yield from _unfinished_pools(world, fleet, now)
    if ":" in world.checker.tags_of(fleet.ref).get(tags.OPERATIONS, ""):
        yield "I20", f"the operations of {fleet.name} are not complete"


def _unfinished_pools(
    world: LifecycleWorld, fleet: Fleet, now: Moment, *, excuses_people: bool = False
) -> Iterator[tuple[str, str]]:
    """With ``excuses_people``, VMs that people took out of service may keep their substitutes, and keep a step from ending."""
    left, kept = left_by_people(world, now), _kept_after_eviction(world, fleet, now)
    substitutes = len(left) if excuses_people and len(now.serving) <= fleet.replicas else 0
    for pool in fleet.pools:
        vms = {
            name: one
            for name, one in now.vms.items()
            if pool_of(fleet, one) is pool and name not in kept
        }
        progress = now.rollout(pool)
        is_excused = excuses_people and _only_left_remain(pool, vms, left)
        can_end = _can_prove(pool, vms, left) and not is_excused
        if progress is None or (progress.state is State.ROLLING and can_end):
            invariant = "I36" if _outcomes(world, version_in(pool)) else "I35"
            yield (
                invariant,
                f"the rollout of {fleet.name} has not ended: {progress and progress.text}",
            )
            continue
        for name in sorted(vms.keys() - left):
            version = version_of(vms[name])
            is_wanted = version == version_in(pool)
            if progress.state is State.DONE and not is_wanted:
                yield "I35", f"the rollout is done, but {name} runs {version}"
            elif progress.state is State.ROLLED_BACK and is_wanted and not progress.is_undone:
                yield "I36", f"the rollout was rolled back, but {name} runs {version}"
            elif name not in now.healthy:
                yield "I36" if _outcomes(world, version) else "I20", f"{name} does not serve"
        if not 0 <= len(vms) - pool.replicas <= substitutes:
            yield "I20", f"{fleet.name} wants {pool.replicas} and has {sorted(vms)}"


def _kept_after_eviction(world: LifecycleWorld, fleet: Fleet, now: Moment) -> set[str]:
    """Return the evicted VMs that a daemon reports as kept for a time, because all were deallocated at once."""
    named = {
        one.instance
        for plan in _plans(world, fleet)
        for one in plan.blocked
        if one.until and one.reason is Prevented.HELD
    }
    return {
        name
        for name, one in now.vms.items()
        if name in named and one.life.phase is Phase.DEALLOCATED and one.eviction_policy
    }


def _can_prove(pool: Pool, vms: dict[str, object], left: set[str]) -> bool:
    """Whether a pool has VMs to try a template on. Otherwise its rollout waits for them."""
    return pool.replicas > 0 and bool(vms.keys() - left)


def _only_left_remain(pool: Pool, vms: dict[str, InstanceRecord], left: set[str]) -> bool:
    """Whether people have taken VMs of a pool out of service, and all others run the template of the spec."""
    others = vms.keys() - left
    return len(others) < len(vms) and all(
        version_of(vms[one]) == version_in(pool) for one in others
    )


def _outcomes(world: LifecycleWorld, version: Version) -> set[TemplateOutcome]:
    bad = world.events.bad
    return {bad[part] for part in (version.image, version.user_data) if part in bad}


def bad_template_is_not_proven(world: LifecycleWorld, fleet: Fleet, now: Moment) -> Iterator[str]:
    """I36: the rollout of a template whose VMs never become healthy is never done."""
    for pool in fleet.pools:
        progress = now.rollout(pool)
        is_bad = TemplateOutcome.NEVER_HEALTHY in _outcomes(world, version_in(pool))
        runs_it = any(version_of(one) == version_in(pool) for one in now.vms.values())
        is_done = progress is not None and progress.state is State.DONE and pool.replicas
        if is_bad and runs_it and is_done and fleet.ref.name not in world.checker.wiped:
            yield f"the rollout of {version_in(pool)} is done, although no VM works with it"


def true_obstacle(world: LifecycleWorld, fleet: Fleet, now: Moment) -> str:
    """Return what truly keeps a fleet from its spec until a person acts; empty if nothing does."""
    for pool in fleet.pools:
        progress = now.rollout(pool)
        if progress and progress.pause and _is_cause(world, fleet, progress):
            return f"paused: {progress.pause.name.lower().replace('_', ' ')}"
        if progress and progress.state is State.ROLLED_BACK and _lacks_template(world, fleet):
            return "the template of a rollback was lost"
    broken = [now.vms[name] for name in now.vms.keys() - now.healthy]
    outcomes = {found for one in broken for found in _outcomes(world, version_of(one))}
    if outcomes and (world.has_proven_bad_template or fleet.ref.name in world.checker.wiped):
        return "no working template is on record"
    if outcomes and len(broken) > 1 and world.may_lack_templates:
        return "without the earlier template, VMs with bad ones look like an outage"
    return _availability_obstacle(world, fleet, now)


def _availability_obstacle(world: LifecycleWorld, fleet: Fleet, now: Moment) -> str:
    if fleet.quorum and 2 * len(now.healthy) <= fleet.replicas <= len(now.vms):
        return "too few voters are healthy to do without one that may be"
    if fleet.quorum and _needs_only_voter(world, fleet):
        return "work on the only voter of a pool"
    for name, record in now.disruption_records.items():
        if (
            name in now.vms
            and record.reason is Reason.ASKED
            and record.action is not Action.REPLACE
        ):
            is_needed = pool_of(fleet, now.vms[name]).replicas == 1
            if is_needed and name in now.serving:
                return "a request for the only VM of a pool"
    return "people have taken VMs out of service" if _waits_for_people(world, fleet, now) else ""


def _waits_for_people(world: LifecycleWorld, fleet: Fleet, now: Moment) -> bool:
    """Whether the VMs that people have stopped or drained explain all that is not done.

    Either the floor needs a marked VM because of them, or only their own operations and their substitutes are left.
    """
    left = left_by_people(world, now)
    if not left:
        return False
    work = [
        one
        for plan in _plans(world, fleet)
        for one in plan.disruptions
        if one.stage is not Stage.RESTING and one.instance in now.vms.keys() - left
    ]
    reasons = {Prevented.AVAILABILITY, Prevented.QUORUM}
    # A step is not passed while people keep its new VMs out of service.
    vms = (now.vms[name] for name in left)
    if any(version_of(one) == version_in(pool_of(fleet, one)) for one in vms):
        reasons |= {Prevented.ROLLOUT_STEP, Prevented.NOT_SERVING}
    held = (one.instance for one in work if one.waits and one.waits.reason in reasons)
    if any(_is_needed(fleet, now, name) for name in held):
        return True
    # Rebalancing waits until the fleet matches its spec.
    is_idle = all(one.reason in _REBALANCING and one.stage is Stage.PENDING for one in work)
    return is_idle and not any(_unfinished_pools(world, fleet, now, excuses_people=True))


def _is_needed(fleet: Fleet, now: Moment, name: str) -> bool:
    """Whether fewer VMs than desired would serve without a VM, in its pool or in the fleet."""
    pool, others = pool_of(fleet, now.vms[name]), now.serving - {name}
    in_pool = sum(pool_of(fleet, now.vms[one]) is pool for one in others)
    return in_pool < pool.replicas or len(others) < fleet.replicas


def _lacks_template(world: LifecycleWorld, fleet: Fleet) -> bool:
    """Whether a host may have lost its templates, and a daemon reports that it needs one."""
    waits = (
        one.reason
        for plan in _plans(world, fleet)
        for one in (*plan.blocked, *(work.waits for work in plan.disruptions if work.waits))
    )
    return world.may_lack_templates and Prevented.TEMPLATE_UNKNOWN in waits


def _plans(world: LifecycleWorld, fleet: Fleet) -> list[Plan]:
    reports = (one.report for one in world.states_of(fleet.ref) if one.report)
    return [one.plan for one in reports if one.plan]


def _needs_only_voter(world: LifecycleWorld, fleet: Fleet) -> bool:
    """Whether a voter may have to be taken out of service that is alone in its pool and gets no substitute."""
    is_restarted = fleet.operations or Event.MAINTENANCE in world.events.happened
    if is_restarted and any(pool.replicas == 1 for pool in fleet.pools):
        return True
    return fleet.replicas == 1 and not limits_of(fleet, None).surge


def _is_cause(world: LifecycleWorld, fleet: Fleet, progress: Progress) -> bool:
    happened, has_failures = world.events.happened, bool(world.checker.seen_unhealthy)
    has_failures |= bool(world.record.sometimes["deleted as FailedCreate"])
    match progress.pause:
        case Pause.ASKED:
            return Event.PAUSE in happened
        case Pause.FAILED:
            is_asked = fleet.update.on_failure is OnFailure.PAUSE
            return has_failures and (is_asked or progress.good == progress.target)
        case Pause.TEMPLATE_UNKNOWN:
            return has_failures and world.may_lack_templates
        case Pause.NEEDS_REPLACEMENT:
            return Event.REFUSED_DATA in happened
    return progress.pause is Pause.ROLLBACK_FAILED and has_failures


def says_why(world: LifecycleWorld, fleet: Fleet) -> bool:
    """I35: whether a daemon reports that the fleet does not match its spec, and what each unfinished rollout waits for."""
    for state in world.states_of(fleet.ref):
        plan, history = state.report and state.report.plan, state.condition_history
        if plan and history:
            ready = history.condition("Ready")
            unended = [
                one
                for one in plan.rollouts
                if one.state in {"Rolling", "Paused"}
                and (one.outdated or one.proving)
                and not one.idle
            ]
            waiting = {one.pool for one in plan.disruptions if one.waits}
            is_named = all(one.waits or one.pool in waiting or not one.desired for one in unended)
            if is_named and (unended or waiting or ready.status is not ConditionStatus.TRUE):
                return True
    return False


def is_bad(world: LifecycleWorld, one: InstanceRecord) -> bool:
    """Whether a VM has a template that does not work, now or later."""
    return bool(_outcomes(world, version_of(one)))


def may_fail(world: LifecycleWorld, fleet: Fleet, now: Moment) -> bool:
    """Whether a running rollout has a broken VM, which it counts as failed when its deadline has passed."""
    rollouts = filter(None, map(now.rollout, fleet.pools))
    is_running = any(one.state is State.ROLLING and not one.pause for one in rollouts)
    return is_running and bool(now.vms.keys() - now.proven - left_by_people(world, now))
