"""Repair: if the spec has ``repair``, VMs that do not serve are restarted, redeployed and in the end replaced.

Each attempt follows a grace period. The record of the VM stores the latest one, so that a new process continues with the next.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import drain_hooks
from controller.core.disruption.candidate import Candidate, Effect, begun, present_records
from controller.core.disruption.disruption_records import SETTLE_TIME
from controller.core.disruption.streaks import SECOND_TRY
from controller.core.model.availability import Answer, Phase, depends_on_unknown_power
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.serials import serial_of
from controller.core.model.tags import REPLACES
from controller.core.protection import limits
from controller.core.rollout import advance, failures, members, outage
from controller.core.rollout.progress import State
from controller.spec.values import Action
from providers.azure_errors import AllocationFailure, allocation_failure
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member


_AGAIN = {Action.START: "a start", Action.RESTART: "a restart", Action.REDEPLOY: "a redeployment"}
_LEVEL = {Action.START: 0, Action.RESTART: 0, Action.REDEPLOY: 1, Action.REPLACE: 2}


def find_unhealthy(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs that are unhealthy or have failed, and those on which an attempt was made a short while ago."""
    if context.fleet.repair is None:
        return
    records = {one.name: record for one, record in begun(context, Reason.UNHEALTHY)}
    in_rollout = _left_to_rollouts(context)
    for member in context.by_phase.active:
        record = records.get(member.name)
        if record is None and not context.availability[member.name].is_unavailable:
            continue
        if member.is_exempt(context.fleet) or member.name in in_rollout:
            continue
        if _is_broken(context, member) and (actions := _actions(context, member)):
            yield _with_limits(context, _next_attempt(context, member, record, actions))
        elif record and (recent := _after_attempt(context, member, record)):
            yield recent


def find_stopped(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs that have shut down, to start them once. Deallocated ones were switched off by a person."""
    repair = context.fleet.repair
    if repair is None or Action.RESTART not in repair.actions:
        return
    records = present_records(context)
    for member in context.by_phase.active:
        record = records.get(member.name)
        own = record if record and record.reason is Reason.STOPPED else None
        if not _is_stopped_when_due(context, member) or member.is_exempt(context.fleet):
            if own and (recent := _after_attempt(context, member, own)):
                yield recent
        elif context.availability[member.name].phase is Phase.STOPPED:
            yield _start_once(context, member, own)


def _is_stopped_when_due(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is stopped, or may be by the end of its grace period. Other work that waits for it is then not stalled."""
    power = member.instance.power_state
    is_about_to = power is PowerState.STOPPING and context.now < _due(context, member)
    return power is PowerState.STOPPED or is_about_to


def _start_once(
    context: PlanningContext, member: Member, record: DisruptionRecord | None
) -> Candidate:
    candidate = Candidate(member, Reason.STOPPED, "it has shut down", Action.START)
    if record is None or record.acted_at is None:
        return _with_limits(context, _in_grace(context, candidate, _due(context, member)))
    if record.is_in_progress(member.instance, context.now):
        return candidate
    words = "it was started once and is stopped again; start it, or replace it"
    return candidate.hindered(
        Blocked(Prevented.REPAIR_FAILED, words), Effect.RESTS, needs_person=True
    )


def _left_to_rollouts(context: PlanningContext) -> set[str]:
    """Return the new VMs of running rollouts. If they fail, that is counted against their template."""
    return {
        one.name
        for pool, progress in advance.running(context)
        if progress.state is State.ROLLING and not progress.pause
        for one in members.updated(context, pool, progress)
        if members.was_created(one, progress)
        and one.name in failures.failing(context, pool, progress)
    }


def _is_broken(context: PlanningContext, member: Member) -> bool:
    """Whether a VM runs and does not answer, or is off after a failed operation. Without a power state, its zone may have an outage."""
    found = context.availability[member.name]
    is_broken = found.is_unavailable and found.phase in {Phase.UNHEALTHY, Phase.FAILED}
    return is_broken and not depends_on_unknown_power(member.instance)


def _actions(context: PlanningContext, member: Member) -> list[Action]:
    """Return the actions of the spec as Azure allows them for a VM."""
    wanted = context.fleet.repair.actions if context.fleet.repair else ()
    power = member.instance.power_state
    if power in {PowerState.RUNNING, PowerState.STARTING}:
        return list(wanted)
    failure = member.instance.failure
    if failure and allocation_failure(failure.code) is not AllocationFailure.OTHER:
        # Azure had no capacity to start it. Nothing is wrong with the VM, and a new one would get none either.
        return [Action.START] * (Action.RESTART in wanted)
    possible = (one for one in wanted if one is not Action.REDEPLOY or power is PowerState.STOPPED)
    return [Action.START if one is Action.RESTART else one for one in possible]


def _next_attempt(
    context: PlanningContext,
    member: Member,
    record: DisruptionRecord | None,
    actions: Sequence[Action],
) -> Candidate:
    is_off = context.availability[member.name].phase is Phase.FAILED
    why = "it is off after a failed operation" if is_off else "it is unhealthy"
    if record is None or record.action not in _LEVEL:
        first = Candidate(member, Reason.UNHEALTHY, why, actions[0])
        return _in_grace(context, first, _due(context, member))
    tried = Candidate(member, Reason.UNHEALTHY, why, record.action)
    later = [one for one in actions if _LEVEL[one] >= _LEVEL[record.action] + bool(record.acted_at)]
    if record.acted_at is None:
        return replace(tried, action=later[0] if later else actions[0])
    if drain_hooks.awaits_cancel(context, member, record):
        return _in_grace(context, tried, context.now + failures.grace_period(context.fleet))
    due = max(_due(context, member), record.acted_at + failures.grace_period(context.fleet))
    if record.drained_at and drain_hooks.to_cancel(context, member):
        # Its hooks get ``Cancel`` only after that time, and may make the probe fail until then.
        due = max(due, record.acted_at + SETTLE_TIME)
    if context.now < due:
        return _in_grace(context, tried, due)
    why = f"{why}, also after {_AGAIN[record.action]}"
    if later:
        return replace(tried, action=later[0], why=why)
    failed = Blocked(
        Prevented.REPAIR_FAILED, "spec.repair has no further action; repair or replace it yourself"
    )
    return replace(tried, why=why).hindered(failed, Effect.RESTS, needs_person=True)


def _after_attempt(
    context: PlanningContext, member: Member, record: DisruptionRecord
) -> Candidate | None:
    """Keep the record of a VM that seems repaired for a while, so that the next action follows if it is not."""
    if record.acted_at is None or record.reason is None:
        return None
    end = record.acted_at + 2 * failures.grace_period(context.fleet)
    candidate = Candidate(member, record.reason, "it did not serve", record.action)
    is_over = context.now >= max(end, record.acted_at + failures.progress_deadline(context.fleet))
    if record.is_in_progress(member.instance, context.now) and not is_over:
        return candidate
    if context.now >= end:
        return None
    watched = Blocked(
        Prevented.GRACE_PERIOD, f"it is watched after {_AGAIN.get(record.action)}", until=end
    )
    serves_again = context.health[member.name] is Answer.YES
    return replace(candidate, serves_again=serves_again).hindered(watched, Effect.RESTS)


def _due(context: PlanningContext, member: Member) -> datetime:
    """Return the end of the grace period. It starts again after an outage, because VMs recover one after the other."""
    since = context.since(member)
    return max(since, outage.last_seen(context, member, "fleet") or since) + failures.grace_period(
        context.fleet
    )


def _in_grace(context: PlanningContext, candidate: Candidate, due: datetime) -> Candidate:
    if context.now >= due:
        return candidate
    waiting = Blocked(Prevented.GRACE_PERIOD, "it may still recover", until=due)
    return replace(candidate, is_in_grace=True).hindered(waiting, Effect.DELAYS)


def is_stopped_by_outage(context: PlanningContext) -> bool:
    """Whether so many VMs are unhealthy that none is repaired."""
    is_overridden = limits.overridden(context.fleet.limits, "meltdown", context.now)
    return limits.is_meltdown(context.fleet, context.by_phase) and not is_overridden


def _with_limits(context: PlanningContext, candidate: Candidate) -> Candidate:
    member, guards = candidate.member, context.fleet.limits
    domain = context.topology.domain_of(member)
    if is_stopped_by_outage(context):
        meltdown = Blocked(Prevented.MELTDOWN, limits.unhealthy_words(context))
        return candidate.hindered(meltdown, Effect.HALTS)
    if domain in outage.failing_domains(context):
        suspect = Blocked(Prevented.ZONE_SUSPECT, outage.suspect_words(context, domain))
        return candidate.hindered(suspect, Effect.HALTS)
    if candidate.action is not Action.REPLACE:
        return candidate
    if guards.max_delete == 0 and not limits.overridden(guards, "maxDelete", context.now):
        limit = Blocked(Prevented.MAX_DELETE, limits.max_delete_words(guards))
        return candidate.hindered(limit, Effect.HALTS, needs_person=True)
    return candidate.hindered(_too_young(context, member), Effect.HALTS)


def _too_young(context: PlanningContext, member: Member) -> Blocked | None:
    # If the old VM was deleted first, only the number shows that there was one.
    is_later = (serial_of(member.name) or 0) > context.fleet.count
    if REPLACES not in member.instance.tags and not is_later:
        return None
    created = member.instance.created_at
    until = created + SECOND_TRY if created else None
    words = "it was created less than an hour ago, so the cause is probably not the VM"
    return (
        None if until and until <= context.now else Blocked(Prevented.COOLDOWN, words, until=until)
    )
