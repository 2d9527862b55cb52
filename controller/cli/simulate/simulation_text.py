"""The result of a simulation as text and as JSON."""

from __future__ import annotations

from collections import Counter
from itertools import groupby
from typing import TYPE_CHECKING

from controller.cli.handlers.reconcile_output import change_counts
from controller.cli.output.list_items import event_entry
from controller.core.model.events import EventReason
from controller.formats.text import time_text
from controller.formats.views import cost as costs
from controller.formats.views.phrases import counted
from providers.middleware import Call

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.cli.output.screen import Screen
    from controller.cli.simulate.run_simulation import SimulationResult
    from controller.core.model.events import Event
    from controller.engine.daemon.simulation import FleetHistory
    from providers.base import Document, Json

_READS = (Call.LIST, Call.NAMED, Call.CATALOG, Call.READ_COMPANION)
_OK = "ok"


_INDENT = " " * 11
"""The indentation of wrapped lines, below the text after the time."""


def text_lines(result: SimulationResult, screen: Screen) -> Iterator[str]:
    """Return the events in order, then the state of each fleet, then the number of requests."""
    events = [event for history in result.histories for event in history.events if event.at]
    events.sort(key=lambda event: event.at or result.start)
    for (at, fleet, reason), group in groupby(
        events, key=lambda event: (event.at, event.fleet, str(event.reason))
    ):
        text = f"{fleet}  {reason}: {_event_text(list(group))}"
        yield screen.wrap(text, _INDENT, first=f"{_elapsed(result.start, at)}  ")
    yield ""
    yield f"After {result.hours:g} h:"
    for history in result.histories:
        text = f"{history.fleet.title}: {'; '.join(_final_state(history, result.start))}"
        yield screen.wrap(text, "    ", first="  ")
        yield screen.wrap(_work(history), "    ", first="    ")
        if history.spending:
            sentences = costs.spending_sentences(history.spending, is_change=False)
            yield from (screen.wrap(one, "      ", first="    ") for one in sentences)
    yield f"  Requests to the provider: {_request_counts(result.calls)}."
    priced = [one.spending.course for one in result.histories if one.spending]
    yield from (screen.wrap(one, "    ", first="  ") for one in costs.total_sentences(priced[:1]))


def _elapsed(start: datetime, at: datetime | None) -> str:
    """The time since the start in hours, minutes and seconds: ``+26:03:10``."""
    seconds = 0 if at is None else max(0, round((at - start).total_seconds()))
    return f"+{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"


def _event_text(events: Sequence[Event]) -> str:
    """One line for all events with the same time and reason: their number and the first message."""
    first, last = events[0], events[-1]
    subject = f"{first.subject}: " if first.subject != first.fleet else ""
    if len(events) == 1:
        return f"{subject}{first.message}"
    return f"{len(events)} ({first.subject} … {last.subject}), the first: {first.message}"


def _final_state(history: FleetHistory, start: datetime) -> Iterator[str]:
    report = history.last_plan_report
    plan = report.plan if report else None
    if history.converged_since is None:
        why = report.status.mismatch if report and report.status else ""
        yield f"not converged: {why}" if why else "not converged"
        yield from _blocked(history)
    else:
        current, desired = (plan.observed, plan.desired) if plan else (0, 0)
        yield f"{current} of {counted(desired, 'VM')}"
    if plan and plan.undeleted_failures:
        yield f"{len(plan.undeleted_failures)} more, which are off and replaced, are kept"
    if history.converged_since is not None:
        first = f", first at {_elapsed(start, history.first_converged_at)}"
        again = first if history.first_converged_at != history.converged_since else ""
        yield f"converged since {_elapsed(start, history.converged_since)}{again}"


def _work(history: FleetHistory) -> str:
    passes = "1 pass" if history.passes == 1 else f"{history.passes} passes"
    operations = sum(one.reason == EventReason.OPERATION_REQUESTED for one in history.events)
    return f"{passes}; accepted changes: {', '.join(change_counts(history.changes, operations)) or 'none'}"


def _blocked(history: FleetHistory) -> Iterator[str]:
    plan = history.last_plan_report.plan if history.last_plan_report else None
    if plan is not None:
        reasons = Counter(str(one.reason) for one in plan.blocked)
        yield from (f"{count} blocked by {reason}" for reason, count in sorted(reasons.items()))


def _request_counts(calls: Counter[tuple[str, str]]) -> str:
    reads = sum(count for (call, _), count in calls.items() if call in _READS)
    rejected = sum(count for (_, outcome), count in calls.items() if outcome != _OK)
    text = f"{counted(reads, 'read')}, {counted(calls.total() - reads, 'change')}"
    return f"{text}; {rejected} failed" if rejected else text


def document(result: SimulationResult) -> Document:
    """Return the result as JSON."""
    return {
        "apiVersion": "evenkeel/v1alpha1",
        "kind": "Simulation",
        "start": time_text(result.start),
        "hours": result.hours,
        "seed": result.seed,
        "fleets": [_fleet_entry(history) for history in result.histories],
        "calls": [
            {"call": call, "answer": answer, "count": count}
            for (call, answer), count in sorted(result.calls.items())
        ],
    }


def _fleet_entry(history: FleetHistory) -> Json:
    plan = history.last_plan_report.plan if history.last_plan_report else None
    members = (
        history.last_plan_report.observed.owned
        if history.last_plan_report and history.last_plan_report.observed
        else ()
    )
    return {
        "name": history.fleet.title,
        "replicas": history.fleet.count,
        "instances": len(members),
        "convergedSince": None
        if history.converged_since is None
        else time_text(history.converged_since),
        "firstConvergedAt": None
        if history.first_converged_at is None
        else time_text(history.first_converged_at),
        "passes": history.passes,
        "changes": {str(verb): count for verb, count in sorted(history.changes.items())},
        "prevented": [
            {"reason": str(one.reason), "detail": one.detail, "instance": one.instance}
            for one in (plan.blocked if plan else ())
        ],
        "events": [event_entry(event) for event in history.events],
        **costs.spending_entry(history.spending),
    }
