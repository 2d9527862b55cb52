"""Decides how many members a pool should have. Unusable metrics never lower the count."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from controller.core.autoscale import off_hours, scale_in, schedules
from controller.core.autoscale.decision import Cause, Decision, Wait
from controller.core.autoscale.demand import TOLERANCE, Question, need_of
from controller.core.model.autoscale import State
from controller.core.model.metric_samples import Series

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.autoscale.decision import Need, Occurrence
    from controller.core.model.autoscale import Members
    from controller.spec.values import Autoscale

_UNREAD = Series()
_CLOCK_ERROR = timedelta(minutes=2)
"""The clock of another process that has written the state may be ahead by this much."""


class _Choice(NamedTuple):
    replicas: int
    cause: Cause
    source: str = ""
    wait: Wait | None = None


def decide(
    rules: Autoscale, samples: Mapping[str, Series], state: State, members: Members, now: datetime
) -> Decision:
    """Return the count of a pool. ``samples`` are by the name of the metric. Never raises, whatever their values."""
    previous = state.count
    is_edited = state.spec_replicas != (rules.max_replicas if rules.is_fixed else None)
    if rules.is_fixed and is_edited:
        return _as_edited(rules, state, members)
    state = _brought_up_to_date(rules, state, now, is_edited=is_edited)
    question = Question(rules, state, members, now)
    needs = tuple(need_of(one, samples.get(one.name, _UNREAD), question) for one in rules.metrics)
    coming = schedules.occurrences(rules.schedules, now, state.startup.lead)
    schedule = schedules.in_force(coming, now)
    minimum = _minimum(rules, state, needs, schedule)
    choice = _choose(minimum, needs, samples, question)
    wanted = max(minimum.replicas, _highest_wish(needs))
    if state.override is not None and not state.override.is_minimum:
        wanted = state.override.replicas
    limited = _within_limits(choice, wanted, question)
    off = off_hours.in_force(rules, state, now) if rules.off_hours else None
    limited = _in_off_hours(limited, off, schedule, state, members) if off else limited
    count, names = limited.replicas, {one.name for one in coming}
    return Decision(
        count=count,
        previous=previous,
        cause=limited.cause,
        state=state if count == previous else _changed(question, limited, schedule),
        source=limited.source,
        wanted=wanted if limited.cause is Cause.MAXIMUM else count,
        minimum=min(minimum.replicas, count) if off else minimum.replicas,
        stuck=members.stuck,
        needs=needs,
        wait=limited.wait,
        schedule=schedule,
        next_schedule=next((one for one in coming if one.starts_at > now), None),
        past_schedules=tuple(one.name for one in rules.schedules if one.name not in names),
        is_edit=count < previous and limited.cause is Cause.MAXIMUM,
        off_hours=off,
        off_hours_change=off_hours.next_change(rules, state, now),
    )


def _as_edited(rules: Autoscale, state: State, members: Members) -> Decision:
    """Without an override for this number, fixed ``replicas`` apply at once."""
    count = rules.max_replicas
    if members.frozen and count < state.count:
        wait = scale_in.obstacle((), members)
        return Decision(state.count, state.count, Cause.KEPT, state, minimum=count, wait=wait)
    after = State(count, startup=state.startup)
    is_edit = count < state.count
    return Decision(count, state.count, Cause.REPLICAS, after, "", count, count, is_edit=is_edit)


def _brought_up_to_date(rules: Autoscale, state: State, now: datetime, *, is_edited: bool) -> State:
    """End an override that is over. A pool that begins to scale keeps its members for one window."""
    if is_edited or (state.since is None and not rules.is_fixed and state.override is None):
        return State(state.count, now, now + rules.stabilization, startup=state.startup)
    if state.since is not None and state.since > now + _CLOCK_ERROR:
        state = _with_clock_set_back(rules, state, now)
    if state.override is not None and state.override.until <= now:
        return replace(state, override=None)
    return state


def _with_clock_set_back(rules: Autoscale, state: State, now: datetime) -> State:
    """Count the waits from now. Otherwise there would be no scale-in until the wrong times arrive."""
    kept_until = state.kept_until and min(state.kept_until, now + rules.stabilization)
    peaks = tuple(one._replace(until=min(one.until, now)) for one in state.peaks)
    return replace(state, since=now, kept_until=kept_until, peaks=peaks)


def _minimum(
    rules: Autoscale, state: State, needs: Sequence[Need], schedule: Occurrence | None
) -> _Choice:
    """Return the highest minimum. Of equal ones, the first is the reason."""
    found = [_Choice(rules.min_replicas, Cause.REPLICAS if rules.is_fixed else Cause.MINIMUM)]
    if state.override is not None:
        found.append(_Choice(state.override.replicas, Cause.OVERRIDE))
    if schedule is not None:
        found.append(_Choice(schedule.replicas, Cause.SCHEDULE, schedule.name))
    if rules.fallback_replicas is not None:
        lost = (one for one in needs if one.missing and not one.is_pending)
        found += (_Choice(rules.fallback_replicas, Cause.FALLBACK, one.name) for one in lost)
    return max(found, key=lambda one: one.replicas)


def _highest_wish(needs: Sequence[Need]) -> int:
    return max((one.wish or 0 for one in needs), default=0)


def _choose(
    minimum: _Choice, needs: Sequence[Need], samples: Mapping[str, Series], question: Question
) -> _Choice:
    """Return the count before the limits of the spec."""
    state = question.state
    current = state.count
    if state.override is not None and not state.override.is_minimum:
        return _Choice(state.override.replicas, Cause.OVERRIDE)
    top = max(needs, key=lambda one: one.wish or 0, default=None)
    needed = minimum
    if top is not None and (top.wish or 0) > minimum.replicas:
        needed = _Choice(top.wish or 0, Cause.METRIC, top.name)
    if needed.replicas < current:
        return _scale_in(needed, needs, samples, question)
    capacity = (current - question.members.stuck) * (1 + TOLERANCE)
    is_short = any((one.expected or 0) > capacity * one.target for one in needs)
    if needed.replicas == current or minimum.replicas > current or is_short:
        return needed
    return _Choice(current, Cause.KEPT, needed.source)


def _scale_in(
    needed: _Choice, needs: Sequence[Need], samples: Mapping[str, Series], question: Question
) -> _Choice:
    current = question.state.count
    if wait := scale_in.obstacle(needs, question.members):
        return _Choice(current, Cause.KEPT, wait=wait)
    lowest, wait = scale_in.lowest_count(needs, samples, question)
    choice = needed if needed.replicas >= lowest else _Choice(lowest, Cause.KEPT, wait=wait)
    # Small steps towards a minimum are taken, or it would never be reached.
    removed = current - choice.replicas
    if needed.cause is Cause.METRIC and 0 < removed < current * scale_in.SMALLEST_STEP - 1e-9:
        why = f"a scale-in to {choice.replicas} would remove less than {scale_in.SMALLEST_STEP * 100:g} %"
        return _Choice(
            current, Cause.KEPT, wait=Wait(why, wait.until if wait and choice.wait else None)
        )
    return choice


def _within_limits(choice: _Choice, wanted: int, question: Question) -> _Choice:
    rules, members, current = question.rules, question.members, question.state.count
    if not rules.is_fixed:
        if choice.replicas > rules.max_replicas or wanted > choice.replicas == rules.max_replicas:
            choice = _Choice(rules.max_replicas, Cause.MAXIMUM, choice.source)
        elif choice.replicas < rules.min_replicas:
            choice = _Choice(rules.min_replicas, Cause.MINIMUM)
    if members.frozen and choice.replicas < current:
        return _Choice(current, Cause.KEPT, wait=scale_in.obstacle((), members))
    return choice


def _in_off_hours(
    choice: _Choice, off: Occurrence, schedule: Occurrence | None, state: State, members: Members
) -> _Choice:
    """Apply ``running`` at once, whatever the metrics say. Overrides and schedules with a minimum have priority."""
    limits = [_Choice(off.replicas, Cause.SCHEDULE, off.name)]
    if schedule is not None:
        limits.append(_Choice(schedule.replicas, Cause.SCHEDULE, schedule.name))
    if state.override is not None:
        limits.append(_Choice(state.override.replicas, Cause.OVERRIDE))
    if members.frozen:
        limits.append(_Choice(state.count, Cause.KEPT, wait=scale_in.obstacle((), members)))
    limit = max(limits, key=lambda one: one.replicas)
    is_set = state.override is not None and not state.override.is_minimum
    return choice if is_set or choice.replicas < limit.replicas else limit


def _changed(question: Question, choice: _Choice, schedule: Occurrence | None) -> State:
    rules, state, now = question.rules, question.state, question.now
    ends = [state.kept_until]
    # Growth that was expected is in no sample, so the window alone would not keep these members.
    if choice.replicas > state.count and choice.cause in {Cause.METRIC, Cause.MAXIMUM}:
        ends.append(now + rules.stabilization)
    # If the new members start sooner than earlier ones, the schedule begins later, and would not keep them meanwhile.
    if choice.replicas > state.count and schedule is not None:
        ends.append(schedule.ready_at)
    kept_until = max((one for one in ends if one and one > now), default=None)
    if choice.cause is Cause.OVERRIDE:
        kept_until = None
    peaks = scale_in.peaks_after(rules, state, choice.replicas, now)
    return replace(state, count=choice.replicas, since=now, kept_until=kept_until, peaks=peaks)
