"""Events of a pass: found by comparing it with the previous one, and from changed conditions.

All events have the time at which the pass ended.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.model.availability import Phase, classify
from controller.core.model.conditions import ConditionStatus
from controller.core.model.events import Event, EventReason
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Prevented
from controller.core.model.tags import REPLACES
from controller.core.rollout.rollout_notes import TAGS_LOST, has_lost_tags
from controller.core.status.conditions import changed
from controller.core.status.observed_events import (
    blocked_events,
    disruption_events,
    failure_text,
    offering_text,
    rollout_events,
)
from controller.core.status.step_reasons import SET, reasons_of
from controller.engine.daemon.error_reasons import reason_of
from controller.engine.execute.outcome import Verb
from providers.base import PowerState, Priority

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from controller.core.model.conditions import Condition
    from controller.core.model.events import AnyReason
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.core.status.conditions import ConditionHistory
    from controller.core.status.step_reasons import StepReason
    from controller.engine.execute.outcome import Outcome
    from controller.engine.pass_report import PassReport
    from providers.base import Instance

_REPORTED_PHASES = frozenset(Phase) - {Phase.CREATING, Phase.DELETING}
"""Phases whose start is an event. Creations and deletions are reported when they are requested."""

_HOOK_FAILURES = frozenset({HookResult.FAILED, HookResult.UNDEFINED})

_HEALTHY = frozenset({Phase.RUNNING})

_ACTION_EVENTS: Mapping[Verb, EventReason] = {
    Verb.ENSURE_SET: EventReason.SET_CREATED,
    Verb.TAG: EventReason.CHANGED,
    Verb.LOCK: EventReason.CHANGED,
    Verb.COMPANION: EventReason.CHANGED,
    Verb.OPERATE: EventReason.CHANGED,
    Verb.CREATE: EventReason.CREATED,
    Verb.DELETE: EventReason.DELETING,
    Verb.MARK: EventReason.CHANGED,
    Verb.APPROVE: EventReason.CHANGED,
    Verb.MIGRATE: EventReason.CHANGED,
    Verb.PREPARE: EventReason.CHANGED,
    Verb.SWEEP: EventReason.SWEPT,
    Verb.DELETE_SET: EventReason.DELETING,
}
"""Events of accepted actions. Reserved serial numbers and updated tags of the scale set are not reported."""

_CONDITION_EVENTS: Mapping[tuple[str, ConditionStatus], EventReason] = {
    ("Ready", ConditionStatus.TRUE): EventReason.READY,
    ("Stalled", ConditionStatus.TRUE): EventReason.STALLED,
    ("Frozen", ConditionStatus.TRUE): EventReason.FROZEN,
    ("Frozen", ConditionStatus.FALSE): EventReason.THAWED,
}


def events_of(report: PassReport, before: PassReport | None = None) -> tuple[Event, ...]:
    """Return the events of a pass. ``before`` is the previous report with a plan, None for the first one."""
    found = [
        *_of_members(report, before),
        *report.new_deletions,
        *_of_plan(report),
        *_of_forecast(report, before),
        *_of_lifecycle(report, before),
        *_of_outcomes(report),
        *_of_failure(report),
        *_of_fallbacks(report),
    ]
    return tuple(found)


def events_of_conditions(
    fleet: str, before: ConditionHistory | None, after: ConditionHistory, at: datetime
) -> tuple[Event, ...]:
    """Return the events of changed conditions, and of a newly accepted spec."""
    found = [
        _condition_event(fleet, one, at)
        for one in changed(before, after)
        if (one.type, one.status) in _CONDITION_EVENTS and not _repeats_frozen(one, after)
    ]
    if before is not None and before.observed_generation != after.observed_generation:
        message = f"now using spec {after.short_digest}"
        found.append(Event(fleet, fleet, EventReason.SPEC_ACCEPTED, message, at=at))
    return tuple(found)


def _repeats_frozen(one: Condition, after: ConditionHistory) -> bool:
    """Whether a fleet is only Stalled because it is frozen, which has an event of its own."""
    frozen = after.condition("Frozen")
    is_frozen = frozen.status is ConditionStatus.TRUE
    return one.type == "Stalled" and is_frozen and one.reason == frozen.reason


def _condition_event(fleet: str, one: Condition, at: datetime) -> Event:
    reason = _CONDITION_EVENTS[one.type, one.status]
    warning = reason in {EventReason.STALLED, EventReason.FROZEN}
    message = one.message if not warning else f"{one.reason}: {one.message}"
    if reason is EventReason.THAWED:
        message = "no longer frozen"
    return Event(fleet, fleet, reason, message, warning=warning, at=at)


def _of_members(report: PassReport, before: PassReport | None) -> Iterator[Event]:
    if report.observed is None:
        return
    now = report.observed.observed_at
    old = _owned_members(before)
    for member in report.observed.owned:
        phase = classify(member.instance, now)
        known = old.get(member.name)
        past = classify(known.instance, now) if known else None
        if (
            phase in _REPORTED_PHASES
            and phase is not past
            and not (past is None and phase in _HEALTHY)
        ):
            yield _phase_event(report, member, phase)
    if before is not None:
        # With an audit trail, the events of deleted VMs are computed from it.
        present = {member.name for member in report.observed.members}
        present.update(one.subject for one in (*report.deletions, *report.new_deletions))
        yield from (
            _removal_event(report, before, member)
            for member in old.values()
            if member.name not in present
        )


def _owned_members(report: PassReport | None) -> dict[str, Member]:
    if report is None or report.observed is None:
        return {}
    return {member.name: member for member in report.observed.owned}


def _phase_event(report: PassReport, member: Member, phase: Phase) -> Event:
    failure = "" if phase in _HEALTHY else failure_text(member.instance)
    message = failure or _phase_message(member.instance, phase)
    return Event(
        report.fleet,
        member.name,
        phase,
        message,
        warning=phase not in _HEALTHY,
        at=report.ended_at,
    )


def _phase_message(instance: Instance, phase: Phase) -> str:
    """Say what Azure shows about a VM without a failure: ``the VM is running``."""
    if phase is Phase.UNHEALTHY:
        return "the Application Health extension reports the VM as unhealthy"
    if phase is Phase.EVICTED:
        return "Azure evicted the VM, and it is deallocated"
    if phase in {Phase.RUNNING, Phase.STOPPED} and instance.power_state is not PowerState.UNKNOWN:
        return f"the VM is {instance.power_state}"
    return f"provisioning state: {instance.provisioning_state}, power state: {instance.power_state}"


def _removal_event(report: PassReport, before: PassReport, member: Member) -> Event:
    asked = {one.instance for one in before.outcomes if one.verb is Verb.DELETE}
    was_deleting = classify(member.instance, before.ended_at) is Phase.DELETING
    expected = was_deleting or member.name in asked
    owned = report.observed.owned if report.observed else ()
    successor = next((one for one in owned if one.instance.tags.get(REPLACES) == member.name), None)
    if expected and successor:
        words = f"deleted; {successor.name} has replaced it"
        return Event(report.fleet, member.name, EventReason.REPLACED, words, at=report.ended_at)
    return Event(
        report.fleet,
        member.name,
        EventReason.DELETED if expected else EventReason.DISAPPEARED,
        "deleted" if expected else _unexpected_message(member.instance),
        warning=not expected,
        at=report.ended_at,
    )


def _unexpected_message(instance: Instance) -> str:
    evicted = "; Azure probably evicted this Spot VM" if instance.priority is Priority.SPOT else ""
    return f"deleted outside Evenkeel{evicted}"


def _of_plan(report: PassReport) -> Iterator[Event]:
    plan = report.plan
    if plan is None:
        return
    yield from blocked_events(plan, report.ended_at)
    if plan.approval is not None and not plan.approval.given:
        message = f"{plan.approval.why}; approve it with the token {plan.approval.token}"
        yield Event(
            report.fleet,
            report.fleet,
            Prevented.APPROVAL,
            message,
            warning=True,
            at=report.ended_at,
        )


def _of_fallbacks(report: PassReport) -> Iterator[Event]:
    for words in report.fallbacks:
        yield Event(
            report.fleet, report.fleet, EventReason.FALLBACK_USED, words, at=report.ended_at
        )


def _of_forecast(report: PassReport, before: PassReport | None) -> Iterator[Event]:
    """Warn after each check that finds a schedule without room for its VMs."""
    forecast = report.memory.scaling.forecast
    if forecast and report.plan and not (before and before.memory.scaling.forecast == forecast):
        for one in forecast.shortages:
            yield Event(
                report.fleet,
                report.fleet,
                one.reason,
                one.message,
                warning=True,
                at=report.ended_at,
            )


def _of_lifecycle(report: PassReport, before: PassReport | None) -> Iterator[Event]:
    """Events of rollouts, drains and hooks. A dry run begins none of them."""
    plan, observed, at = report.plan, report.observed, report.ended_at
    if plan is None or observed is None:
        return
    was_lost = before and before.observed and has_lost_tags(before.observed)
    if has_lost_tags(observed) and not was_lost:
        yield Event(
            report.fleet, report.fleet, EventReason.TAGS_LOST, TAGS_LOST, warning=True, at=at
        )
    if not _has_acted(report):
        return
    earlier = before.plan if before and _has_acted(before) else None
    yield from rollout_events(observed, plan, earlier, at)
    yield from disruption_events(observed, plan, earlier, at)
    for one in report.memory.hook_answers:
        last = hook_answers.last_answer(before.memory, one.call) if before else None
        if one.result in _HOOK_FAILURES and (last is None or last.result is not one.result):
            subject, words = one.call.member or report.fleet, hook_answers.describe(one.call, one)
            yield Event(report.fleet, subject, EventReason.HOOK_FAILED, words, warning=True, at=at)


def _has_acted(report: PassReport) -> bool:
    is_elsewhere = report.plan is not None and report.plan.is_managed_elsewhere
    return not (report.dry_run or report.violations or is_elsewhere)


def _request_event(report: PassReport, one: Outcome) -> Event | None:
    """Return the event of an accepted operation or change of traffic; None for other actions, such as installations."""
    plan, name, at = report.plan, one.instance or "", report.ended_at
    for step in plan.operations if plan and one.verb is Verb.OPERATE else ():
        if step.instance == name and one.sentence.endswith(f"requested to {step.what}"):
            words = f"requested to {step.what} ({step.reason})"
            return Event(report.fleet, name, EventReason.OPERATION_REQUESTED, words, at=at)
    for change in plan.traffic if plan and one.verb is Verb.TRAFFIC else ():
        if change.instance == name:
            reason = EventReason.TRAFFIC_STOPPED if change.stops else EventReason.TRAFFIC_RESTORED
            return Event(report.fleet, name, reason, one.sentence.removeprefix(f"{name} "), at=at)
    return None


def _of_outcomes(report: PassReport) -> Iterator[Event]:
    reasons = reasons_of(report.plan) if report.plan else {}
    for one in report.outcomes:
        subject = one.instance or report.fleet
        if one.accepted and (event := _request_event(report, one)):
            yield event
        elif one.accepted and one.verb in _ACTION_EVENTS:
            message = _action_message(
                one, report.plan, reasons.get((str(one.verb), one.instance or SET))
            )
            yield Event(
                report.fleet, subject, _ACTION_EVENTS[one.verb], message, at=report.ended_at
            )
        elif one.error is not None and one.is_reported:
            yield Event(
                report.fleet,
                subject,
                reason_of(one.error),
                f"{one.verb}: {one.sentence}",
                warning=True,
                at=report.ended_at,
            )


def _action_message(one: Outcome, plan: Plan | None, reason: StepReason | None) -> str:
    # The reason for a new scale set is that it did not exist, which would contradict the event.
    explained = reason if one.verb is not Verb.ENSURE_SET else None
    message = f"{explained.reason}: {explained.why}" if explained else one.sentence
    creates = plan.creates if plan is not None and one.verb is Verb.CREATE else ()
    step = next((step for step in creates if step.instance == one.instance), None)
    return f"{offering_text(step)}; {message}" if step is not None else message


def _of_failure(report: PassReport) -> Iterator[Event]:
    def event(reason: AnyReason, message: str) -> Event:
        return Event(report.fleet, report.fleet, reason, message, warning=True, at=report.ended_at)

    for rule in report.violations:
        yield event(EventReason.GUARD_REFUSED, f"the plan would break a safety rule: {rule}")
    if report.incident is not None:
        yield event(EventReason.INTERNAL_ERROR, report.incident.sentence)
    if report.error is not None:
        yield event(reason_of(report.error), f"the observation failed: {report.error}")
