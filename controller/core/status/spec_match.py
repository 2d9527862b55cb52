"""Whether a fleet matches its spec: the wanted number of VMs is ready, made as the spec wants, and nothing needs manual action.

Commands, conditions, metrics and the status page all use this definition, and name what is missing.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.disruption import disruption_notes
from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.disruption.disruption_records import out_of_service
from controller.core.model import unavailable_offerings
from controller.core.model.availability import (
    LEAVING,
    AvailabilitySource,
    Phase,
    classify,
    is_being_stopped,
    is_past_creation_timeout,
)
from controller.core.model.conditions import ROLLED_BACK
from controller.core.model.disruptions import Stage
from controller.core.model.existing_set import as_it_exists, unchangeable
from controller.core.model.phrases import counted, some
from controller.core.model.pools import read_pools
from controller.core.model.reasons import BEHIND_OTHERS, REPAIRS, SELF_ENDING, Prevented, Reason
from controller.core.model.roles import members_in
from controller.core.model.steps import Install, Sweep, Tag
from controller.core.model.tags import WARM
from controller.core.protection.disruption_blockers import LASTING
from controller.core.rollout import rollout_notes
from controller.core.status.failing_creations import (
    creations_keep_failing,
    lack_of_capacity,
    recorded_refusals,
)
from controller.spec.values import Action, DeletionPolicy
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.model.disruptions import Disruption
    from controller.core.model.observed import Member, Observed
    from controller.core.model.reasons import Blocked
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Pool

NOT_AS_DESIRED = "NotAsDesired"
OUTDATED = "Outdated"
MIGRATING = "Migrating"
CANNOT_BE_CHANGED = "CannotBeChanged"
APPROVAL_NEEDED = "ApprovalNeeded"
DRAINED = "InstancesDrained"
UNHEALTHY = "InstancesUnhealthy"
AVAILABILITY_UNKNOWN = "AvailabilityUnknown"

_OUTSIDE_SOURCES = frozenset(
    {
        AvailabilitySource.ADMIT_HOOK,
        AvailabilitySource.BACKEND_HEALTH,
        AvailabilitySource.IDLE_METRIC,
    }
)
_REQUESTS = frozenset({Reason.ASKED, Reason.OPERATION})

_NEEDS_PERSON = {
    Phase.STOPPED: ("InstancesStopped", "is stopped", "are stopped"),
    Phase.FAILED: ("InstancesFailed", "has failed", "have failed"),
    Phase.DEGRADED: (
        "InstancesFailed",
        "has a failed operation or extension",
        "have a failed operation or extension",
    ),
}
"""Phases that Evenkeel does not end, because a VM may hold data: their reason, and the words for one VM and for several."""

INSTANCES_NEED_PERSON = frozenset(
    {AVAILABILITY_UNKNOWN, *(reason for reason, *_ in _NEEDS_PERSON.values())}
)


@dataclass(frozen=True, slots=True)
class Mismatch:
    """One reason why a fleet does not match its spec.

    ``message`` names what is missing; it is empty if only the number of ready VMs differs. ``lasting``: only a person can
    end it. ``unknown``: the fleet may match, but Azure does not show it. ``stalls``: a change does not continue.
    ``ends_with_vm``: it is about work that has not begun or a drained VM, and ends if other work replaces or deletes that VM.
    """

    reason: str
    message: str = ""
    lasting: bool = False
    unknown: bool = False
    stalls: bool = False
    ends_with_vm: bool = False


@dataclass(frozen=True, slots=True)
class Running:
    """The VMs that are available and not drained, and those that run and lack only the word of an outside source.

    ``pools`` has the pool of each managed VM by its name. VMs of a removed pool have none. ``by_pool`` counts the VMs of
    both kinds by pool: those of one pool cannot replace those of another.
    """

    certain: tuple[Member, ...]
    unconfirmed: tuple[Member, ...]
    pools: Mapping[str, Pool]
    by_pool: Counter[str]


def running_vms(fleet: Fleet, observed: Observed, plan: Plan) -> Running:
    """Find the managed VMs that run."""
    pools = read_pools(fleet, observed)
    # After a loss of the tags, the hooks of this pass may have ended the doubt already.
    cleared = observed.maybe_drained - {work.instance for work in plan.disruptions}
    out, not_available = out_of_service(observed) - cleared, plan.not_available
    members = [member for member in observed.owned if member.name not in out]
    certain = [member for member in members if member.name not in not_available]
    # These are not missing: a broken hook or metric, or a missing power state, has a reason of its own.
    unconfirmed = [
        member
        for member in members
        if (found := not_available.get(member.name))
        if found.source in _OUTSIDE_SOURCES
        or (found.is_unconfirmed and member.instance.power_state is PowerState.UNKNOWN)
    ]
    both = (*certain, *unconfirmed)
    by_pool = Counter([pools[member.name].name for member in both if member.name in pools])
    return Running(tuple(certain), tuple(unconfirmed), pools, by_pool)


def find_mismatches(
    fleet: Fleet, observed: Observed, plan: Plan, running: Running
) -> tuple[Mismatch, ...]:
    """Return why a fleet does not match its spec, the most important reason first; empty if it matches.

    A released fleet always matches. ``running`` are the VMs that ``running_vms`` finds for the counts in force.
    """
    if is_released(fleet):
        return ()
    existing = with_counts(as_it_exists(fleet, observed.scale_set), observed)
    found = (
        *_rolled_back(plan),
        *_migration(plan),
        *_numbers(existing, observed, running, plan),
        *_needing_person(observed, plan),
        *_unhealthy(plan, observed.observed_at),
        *_unadmitted(observed, plan),
        *_left_to_person(existing, observed, plan),
        *_without_progress(observed, plan),
        *_endless_creations(observed, plan),
        *_failing_creations(fleet, observed, plan, running),
        *_fixed(fleet, observed),
        *_outdated(fleet, observed, plan),
        *_outside(existing, observed),
        *_without_power_state(running),
        *_unconfirmed(observed, plan),
    )
    return (*dict.fromkeys(found), *_blocked(plan, is_explained=bool(found)))


def is_released(fleet: Fleet) -> bool:
    """Whether the spec releases the fleet: its VMs are kept and no longer managed."""
    return fleet.absent and fleet.deletion_policy is DeletionPolicy.RETAIN


def tag_differences(fleet: Fleet, observed: Observed) -> dict[str, tuple[str, ...]]:
    """Return the VMs whose tags differ from ``spec.tags``, by the name of the tag.

    Adopted VMs keep their own. Those of VMs that are being deleted or replaced do not matter.
    """
    found: dict[str, list[str]] = {}
    for member in observed.owned if fleet.tags else ():
        if member.adopted or classify(member.instance, observed.observed_at) in LEAVING:
            continue
        present = {name.lower(): value for name, value in member.instance.tags.items()}
        for name, value in fleet.tags.items():
            if present.get(name.lower()) != value:
                found.setdefault(name, []).append(member.name)
    return {name: tuple(vms) for name, vms in found.items()}


def needing_person(observed: Observed, plan: Plan) -> dict[Phase, tuple[str, ...]]:
    """Return the stopped, failed and long unknown VMs that only a person can bring back, by phase.

    VMs that are replaced or deleted need no manual action.
    """
    if not plan.desired:
        return {}
    now: datetime = observed.observed_at
    leaving = {*plan.undeleted_failures, *plan.victims, *_in_hand(plan)}
    leaving |= {work.instance for work in plan.disruptions if _is_replaced_soon(work, now)}
    # A scale-in that keeps disks sends no request for a VM that is off already, and only gives it a role.
    leaving |= {vm.name for vm in members_in(observed, WARM, dict(plan.records))}
    found: dict[Phase, list[str]] = {}
    for member in observed.abnormal:
        phase = classify(member.instance, now)
        is_kept = member.name not in leaving and not is_being_stopped(member.instance)
        if phase in _NEEDS_PERSON and is_kept:
            found.setdefault(phase, []).append(member.name)
    for name, judged in plan.not_available.items():
        is_kept = judged.is_unheard or name not in leaving
        if judged.is_unconfirmed and judged.is_overdue(now) and is_kept:
            found.setdefault(Phase.RUNNING, []).append(name)
    return {phase: tuple(names) for phase, names in found.items()}


def _is_replaced_soon(work: Disruption, now: datetime) -> bool:
    """Whether a replacement waits only for a window that is about to open. For a later one, the fleet would lack the VM too long."""
    waits = work.waits
    opens = waits.until if waits and waits.reason is Prevented.WINDOW else None
    return work.action is Action.REPLACE and opens is not None and opens <= now + PROGRESS_DEADLINE


def _stopped_pools(plan: Plan) -> set[str]:
    return {one.pool for one in plan.rollouts if one.held or one.stuck or one.idle}


def left_to_rollout(plan: Plan) -> set[str]:
    """Return the broken VMs that a rollout will change in its turn. Until then the plan shows only the work that has given them up."""
    stopped = _stopped_pools(plan)
    return set(plan.rolling).intersection(
        work.instance
        for work in plan.disruptions
        if work.stage is Stage.RESTING and work.pool not in stopped
        if work.reason in REPAIRS or (work.needs_person and work.instance in plan.not_available)
    )


def _in_hand(plan: Plan) -> set[str]:
    """Return the VMs that Evenkeel will repair, replace, change or delete without a person, now or when their turn comes."""
    stopped, in_rollout = _stopped_pools(plan), left_to_rollout(plan)

    def is_in_hand(work: Disruption) -> bool:
        if work.stage is Stage.RESTING:
            return work.instance in in_rollout
        is_later = work.stage is Stage.PENDING and work.reason is Reason.DRIFTED
        return _is_automatic(work) and not (is_later and work.pool in stopped)

    is_admitting = any(
        found.is_starting and found.source is AvailabilitySource.ADMIT_HOOK
        for found in plan.not_available.values()
    )

    def is_delay(wait: Blocked) -> bool:
        has_end = (
            wait.reason in {Prevented.IDLE_UNKNOWN, Prevented.SUSPENDED} and wait.until is not None
        )
        awaits_voter = wait.reason in {Prevented.QUORUM, Prevented.PROMISE} and is_admitting
        return wait.reason in SELF_ENDING or has_end or awaits_voter

    delayed = {one.instance for one in plan.obstacles if one.instance and is_delay(one)}
    return delayed | {work.instance for work in plan.disruptions if is_in_hand(work)}


def _is_automatic(one: Disruption) -> bool:
    """Whether Evenkeel will do something with a VM without a person."""
    return one.is_outstanding and not one.needs_person and not disruption_notes.is_forbidden(one)


def _rolled_back(plan: Plan) -> Iterator[Mismatch]:
    """A rollback needs a person once it has ended or stopped, unless it only waits for a time on its way to the spec, or for other work."""
    for rollout in plan.rollouts:
        if rollout.is_rolled_back:
            has_ended = not (rollout.outdated or rollout.until)
            is_delayed = rollout.returns_to_spec and rollout.until is not None
            awaits_work = bool(rollout.held_by) and rollout.held_by <= _removed_or_started(plan)
            has_stopped = rollout.stuck or (rollout.held and not (is_delayed or awaits_work))
            lasting = has_ended or has_stopped
            yield Mismatch(ROLLED_BACK, rollout_notes.describe(rollout), lasting)


def _removed_or_started(plan: Plan) -> set[str]:
    """Return the VMs that Evenkeel replaces, deletes or starts without a person, apart from rollouts."""
    names = (
        work.instance
        for work in plan.disruptions
        if work.action is Action.REPLACE or work.reason is Reason.STOPPED
        if work.reason is not Reason.DRIFTED and _is_automatic(work)
    )
    return {*names, *plan.victims, *plan.deleting}


def _left_to_person(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    """VMs that a person has drained, and those with which a drain, a repair or an operation does not continue."""
    drained = [
        one.instance
        for one in plan.disruptions
        if one.stage is Stage.RESTING and one.action is Action.DRAIN and one.reason is Reason.ASKED
    ]
    if drained:
        words = f"{some(drained)} {'is' if len(drained) == 1 else 'are'} drained"
        kept = set(drained) - _in_hand(plan)
        may_go = kept <= _in_shrinking_pools(fleet, observed, plan)
        yield Mismatch(DRAINED, words, lasting=bool(kept), ends_with_vm=may_go)
    in_hand = _in_hand(plan) | _may_be_spared(plan) | _may_be_moved(observed, plan)
    stuck = (
        work
        for work in plan.disruptions
        if work.needs_person and work.reason is not Reason.DRIFTED and work.instance not in in_hand
        # Azure does the maintenance in the end, but nobody else replaces a VM that is too old.
        if work.is_outstanding or work.stage is Stage.RESTING or work.reason is Reason.EXPIRED
    )
    first = min(stuck, key=lambda work: work.stage is Stage.PENDING, default=None)
    if first and first.waits:
        is_pending_in_place = first.stage is Stage.PENDING and first.action is not Action.REPLACE
        # While creations fail, the other work may be attempts without an end.
        ends_with_vm = is_pending_in_place and not creations_keep_failing(observed)
        stall = _stall_of(first, first.waits, observed.observed_at)
        yield replace(stall, ends_with_vm=ends_with_vm)


def _in_shrinking_pools(fleet: Fleet, observed: Observed, plan: Plan) -> set[str]:
    """Return the VMs of the pools that have too many, not counting those that work has a substitute for."""
    begun = {work.instance for work in plan.disruptions if work.stage is Stage.MARKED}
    counts = Counter(vm.pool or "" for vm in observed.owned if vm.name not in begun)
    shrinking = {pool.name for pool in fleet.pools if counts[pool.name] > pool.count}
    return {vm.name for vm in observed.owned if (vm.pool or "") in shrinking}


def _may_be_spared(plan: Plan) -> set[str]:
    """Return the victims of a scale-in that may be needed again, because another VM of their pool is on its way out."""
    removals = [work for work in plan.disruptions if work.action is Action.REPLACE]
    pools = {work.pool for work in removals if work.is_in_flight or work.instance in plan.victims}
    return {
        work.instance for work in removals if work.reason is Reason.SCALE_IN and work.pool in pools
    }


def _may_be_moved(observed: Observed, plan: Plan) -> set[str]:
    """Return the VMs that may go without their work, because a scale-in gives their pool a VM in an emptier domain."""
    pools = {step.pool for step in plan.creates if step.reason is Reason.SCALE_IN}
    # After a refusal, the creation is only another attempt.
    if not pools or recorded_refusals(observed):
        return set()
    waiting = (work for work in plan.disruptions if work.pool in pools)
    return {work.instance for work in waiting if work.waits and work.waits.reason in BEHIND_OTHERS}


def _without_progress(observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    """Replacements for any reason that have not helped, and waits that will not end by themselves."""
    for work in plan.disruptions:
        if work.waits and work.waits.reason is Prevented.NO_PROGRESS:
            yield _stall_of(work, work.waits, observed.observed_at)
            break
    if wait := plan.lasting_wait:
        yield Mismatch(wait.reason.value, wait.detail, lasting=True, stalls=True)


def _endless_creations(observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    """VMs that stay Creating although they run. They may have data, so they are kept, and all other checks take them for progress."""
    in_flight = (work.instance for work in plan.disruptions if work.is_in_flight)
    kept = set(plan.creating).difference(plan.victims, in_flight)
    overdue = [
        vm.name
        for vm in observed.abnormal
        if vm.name in kept and is_past_creation_timeout(vm.instance, observed.observed_at)
    ]
    if overdue:
        words = f"Azure does not finish creating {some(overdue)}; check the VM agent and the activity log"
        yield Mismatch(Prevented.STUCK.value, words, stalls=True)


def _failing_creations(
    fleet: Fleet, observed: Observed, plan: Plan, running: Running
) -> Iterator[Mismatch]:
    """Missing VMs or successors whose creation keeps failing."""
    is_short = len(running.certain) + len(running.unconfirmed) < plan.desired
    # The VM of a higher slot may still run in place of the missing one.
    is_short |= fleet.identity is not None
    full = lack_of_capacity(observed, plan) if is_short else None
    if refusal := full or plan.retried_refusal:
        place = unavailable_offerings.describe(refusal.zone)
        what = f"{refusal.size}{place}, {refusal.failures} times in a row"
        if refusal.code == unavailable_offerings.HUNG:
            words = f"Azure did not finish creating a VM of size {what}; check the activity log"
            yield Mismatch(Reason.FAILED_CREATE.value, words, stalls=True)
        else:
            yield Mismatch(Prevented.NO_CAPACITY.value, f"no capacity for {what}", stalls=True)


def _stall_of(work: Disruption, waits: Blocked, now: datetime) -> Mismatch:
    words = f"{work.instance} {disruption_notes.describe(work, now)}"
    return Mismatch(waits.reason.value, words, lasting=True, stalls=True)


def _numbers(fleet: Fleet, observed: Observed, running: Running, plan: Plan) -> Iterator[Mismatch]:
    by_pool = running.by_pool
    short = [pool for pool in fleet.pools if by_pool[pool.name] < pool.count]
    if (plan.desired and short) or plan.observed != plan.desired:
        lasting = fleet.suspended or _needs_only_persons(observed, running, plan)
        lasting = lasting or not will_change(plan)
        words = ["the fleet is suspended"] if fleet.suspended else []
        if short and len(fleet.pools) > 1:
            # The fleet's numbers can be right while one pool has too many VMs and another too few.
            pools = [f"pool {one.name}: {by_pool[one.name]} of {one.count}" for one in short]
            words.append(some(pools))
        words += [] if fleet.suspended else _rollouts(plan)
        yield Mismatch(NOT_AS_DESIRED, "; ".join(words), lasting)
    elif is_changing(plan):
        words = _rollouts(plan) or [
            f"{work.instance} {disruption_notes.describe(work, observed.observed_at)}"
            for work in _forbidden_rest(plan)[:1]
        ]
        message = "; ".join(words) or "changes are planned or in progress"
        continues = keeps_changing(plan)
        yield Mismatch(NOT_AS_DESIRED if continues else OUTDATED, message, lasting=not continues)


def _rollouts(plan: Plan) -> list[str]:
    """Describe the rollouts that are not complete. A rollback is a mismatch of its own."""
    return list(
        filter(
            None, (rollout_notes.describe(one) for one in plan.rollouts if not one.is_rolled_back)
        )
    )


def is_changing(plan: Plan) -> bool:
    """Whether changes are planned or in progress. The cleanup of orphaned resources does not count."""
    is_rolling = plan.rolling or any(one.is_on_trial for one in plan.rollouts)
    is_disrupting = any(
        one.is_outstanding and (one.stage is not Stage.PENDING or one.reason in _REQUESTS)
        for one in plan.disruptions
    )
    return bool(is_rolling or is_disrupting or is_moving(plan))


def keeps_changing(plan: Plan) -> bool:
    """Whether changes are planned or in progress, and continue without a person."""
    return is_changing(plan) and will_change(plan) and not _forbidden_rest(plan)


def _forbidden_rest(plan: Plan) -> list[Disruption]:
    """Return the work that is left, if holds, locks and the like prevent all of it and nothing else goes on."""
    left = [work for work in plan.disruptions if work.is_outstanding]
    kept = [work for work in left if work.waits and work.waits.reason in LASTING]
    if not left or sum(map(disruption_notes.is_forbidden, kept)) < len(left):
        return []
    is_proving = any(one.is_on_trial for one in plan.rollouts)
    return [] if is_moving(plan) or is_proving or plan.continues_at else left


def is_moving(plan: Plan) -> bool:
    """Whether a step is planned, or Azure is carrying one out."""
    # Warm VMs do not serve, so they do not count.
    steps = any(
        not (isinstance(one, Sweep) or one.reason in {Reason.WARM_POOL, Reason.RECORD_COPIED})
        for one in plan.steps
        if not (isinstance(one, Install) and one.instance in plan.warming)
    )
    in_progress = plan.creating or plan.deleting or plan.installing or plan.scale_set_deleting
    # A plan that only drops the disruption records of finished work changes no VM.
    return bool(
        steps or in_progress or plan.is_migrating or (plan.leaving is not None and plan.disruptions)
    )


def will_change(plan: Plan) -> bool:
    """Whether changes continue without a person. A rollout can be paused, or new VMs do not serve."""
    if plan.lasting_wait:
        return False
    rollouts = [one for one in plan.rollouts if (one.outdated or one.is_on_trial) and not one.idle]
    if is_moving(plan) or not all(one.held or one.stuck for one in rollouts):
        return True
    if not (rollouts or any(map(_waits_for_person, plan.disruptions))):
        return True
    is_stuck = any(one.stuck for one in rollouts)
    return any(
        _is_automatic(one) and not _stays_behind(one, is_stuck=is_stuck)
        for one in plan.disruptions
        if one.stage is not Stage.PENDING or one.reason is not Reason.DRIFTED
    )


def _stays_behind(work: Disruption, *, is_stuck: bool) -> bool:
    """Whether work is suspended, or waits for other work that has stopped.

    A paused rollout completes the replacements that have begun, but takes no step. One that is stuck does neither.
    """
    awaited = work.waits.reason if work.waits else None
    if awaited not in BEHIND_OTHERS:
        return awaited is Prevented.SUSPENDED
    return is_stuck or work.stage is Stage.PENDING or awaited is Prevented.ROLLOUT_STEP


def _waits_for_person(work: Disruption) -> bool:
    is_off = work.waits is not None and work.waits.reason is Prevented.SWITCHED_OFF
    return work.needs_person or (is_off and work.is_outstanding)


def _needs_only_persons(observed: Observed, running: Running, plan: Plan) -> bool:
    """Whether all VMs exist, and only a person can bring back those that do not run."""
    left = {name for names in needing_person(observed, plan).values() for name in names}
    stopped = len(left - {member.name for member in running.unconfirmed})
    stopped += sum(
        one.stage is Stage.RESTING and one.action is Action.DRAIN for one in plan.disruptions
    )
    present = len(running.certain) + len(running.unconfirmed) + stopped
    return plan.observed == plan.desired <= present


def _needing_person(observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    for phase, names in needing_person(observed, plan).items():
        if phase in _NEEDS_PERSON:
            reason, for_one, for_several = _NEEDS_PERSON[phase]
            words = for_one if len(names) == 1 else for_several
            yield Mismatch(reason, f"{some(names)} {words}", lasting=True)


def _unhealthy(plan: Plan, now: datetime) -> Iterator[Mismatch]:
    """Unhealthy VMs that are kept. They may recover without a person, but one that has not for long stalls its fleet."""
    given_up = {
        one.instance for one in plan.disruptions if one.needs_person and one.stage is Stage.RESTING
    }
    names = [
        name
        for name, found in plan.not_available.items()
        if found.phase is Phase.UNHEALTHY and name not in plan.victims and name not in given_up
    ]
    if plan.desired and names:
        words = f"{some(names)} {'is' if len(names) == 1 else 'are'} unhealthy"
        handled = _in_hand(plan)
        times = (plan.not_available[name].since for name in names if name not in handled)
        is_overdue = any(since and now - since >= PROGRESS_DEADLINE for since in times)
        yield Mismatch(UNHEALTHY, words, stalls=is_overdue and not keeps_changing(plan))


def _migration(plan: Plan) -> Iterator[Mismatch]:
    found = plan.migration
    if found and (found.is_moving or found.state not in {"Complete", "Undone"}):
        yield Mismatch(MIGRATING, found.message, lasting=not (found.is_running or found.is_moving))


def _unadmitted(observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    if plan.unadmitted:
        names, first = [one.instance or "" for one in plan.unadmitted], plan.unadmitted[0]
        words = f"{some(names)} {'is' if len(names) == 1 else 'are'} not admitted: {first.detail}"
        stalls = all(one.until and one.until <= observed.observed_at for one in plan.unadmitted)
        # The hook is not to blame for VMs that are down, and their replacement may bring the majority back.
        down = {name for name, found in plan.not_available.items() if found.is_unavailable}
        are_replaced = set(names) <= down & _in_hand(plan)
        # So may a change that is under way, or follows a short bake time or trial. Other waits may be for the majority.
        soon = observed.observed_at + PROGRESS_DEADLINE
        is_under_way = is_moving(plan) or any(work.is_in_flight for work in plan.disruptions)
        is_under_way |= any(
            (one.outdated or one.is_on_trial) and one.until and one.until <= soon
            for one in plan.rollouts
        )
        stalls = stalls and not (are_replaced or is_under_way)
        words += "; no majority is admitted, so check the hook and the database" * stalls
        lasting = set(names) <= set(needing_person(observed, plan).get(Phase.RUNNING, ()))
        yield Mismatch(first.reason.value, words, lasting, stalls=stalls)


def _fixed(fleet: Fleet, observed: Observed) -> Iterator[Mismatch]:
    for sentence in unchangeable(fleet, observed.scale_set):
        yield Mismatch(CANNOT_BE_CHANGED, sentence, lasting=True)


def _outdated(fleet: Fleet, observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    # The VMs that a rollout replaces are part of its own message.
    rolling, rolled_back = (
        set(plan.rolling),
        {one.pool for one in plan.rollouts if one.is_rolled_back},
    )
    if rolled_back:
        rolling.update(one.name for one in observed.owned if (one.pool or "") in rolled_back)
    older = [one.instance for one in plan.drift if one.instance not in rolling]
    if older:
        verb = "differs" if len(older) == 1 else "differ"
        yield Mismatch(OUTDATED, f"{some(older)} {verb} from the template", lasting=True)
    is_tagging = any(step.reason is Reason.DRIFTED for step in plan.steps if type(step) is Tag)
    for name, vms in () if is_tagging else tag_differences(fleet, observed).items():
        verb = "has" if len(vms) == 1 else "have"
        yield Mismatch(OUTDATED, f"{some(vms)} {verb} another tag {name}", lasting=True)


def _outside(fleet: Fleet, observed: Observed) -> Iterator[Mismatch]:
    """VMs in zones that were removed from the spec. Only rebalancing moves them, but a scale-in deletes these first."""
    found: dict[str, list[str]] = {}
    zones = fleet.placement.zones
    for member in (
        [one for one in observed.owned if one.instance.zone not in zones] if zones else ()
    ):
        zone = member.instance.zone
        is_active = classify(member.instance, observed.observed_at) not in LEAVING
        if zone and is_active and not member.is_exempt(fleet):
            found.setdefault(zone, []).append(member.name)
    for zone, names in sorted(found.items()):
        verb = "is" if len(names) == 1 else "are"
        words = f"{some(names)} {verb} in zone {zone}, which is not in spec.placement.zones"
        yield Mismatch(OUTDATED, words, lasting=fleet.rebalance is None)


def _unconfirmed(observed: Observed, plan: Plan) -> Iterator[Mismatch]:
    """VMs that a source does not confirm, with what it says."""
    overdue = set(needing_person(observed, plan).get(Phase.RUNNING, ()))
    by_cause: dict[str, list[str]] = {}
    for name, found in plan.not_available.items() if plan.desired else ():
        # The other sources have reasons of their own, and a VM that they find starting is counted as missing.
        is_in_metric = found.source is AvailabilitySource.IDLE_METRIC
        is_in_guest = found.source in {AvailabilitySource.HEALTH, AvailabilitySource.EXTENSIONS}
        if name in overdue or is_in_metric or (is_in_guest and found.is_unknown):
            by_cause.setdefault(found.cause, []).append(name)
    for cause, names in by_cause.items():
        lasting = overdue.issuperset(names)
        # A rollout would wait for such a source without end.
        stalls = lasting and plan.not_available[names[0]].is_unheard
        yield Mismatch(
            AVAILABILITY_UNKNOWN, f"{some(names)}: {cause}", lasting, unknown=True, stalls=stalls
        )


def _without_power_state(running: Running) -> Iterator[Mismatch]:
    count = sum(member.instance.power_state is PowerState.UNKNOWN for member in running.unconfirmed)
    if count:
        words = f"Azure shows no power state for {counted(count, 'VM')}"
        yield Mismatch(Prevented.POWER_UNKNOWN.value, words, unknown=True)


def _blocked(plan: Plan, *, is_explained: bool) -> Iterator[Mismatch]:
    """Changes that are blocked or wait for approval. Their own conditions have the details."""
    if plan.awaits_approval:
        yield Mismatch(APPROVAL_NEEDED, "waiting for approval", lasting=True)
    if plan.obstacles:
        first, count = plan.obstacles[0], len(plan.obstacles)
        words = "" if is_explained else f"{counted(count, 'change')} blocked"
        yield Mismatch(
            first.reason.value, words, lasting=all(one.until is None for one in plan.obstacles)
        )
