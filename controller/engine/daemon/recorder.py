"""Records what passes have done: conditions, events and log lines."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Protocol

from controller.core.autoscale.conditions import scaling_conditions
from controller.core.autoscale.events import condition_events, count_events
from controller.core.autoscale.history import with_decisions
from controller.core.model.events import LIFECYCLE
from controller.core.status.conditions import (
    NOT_OBSERVED_HERE,
    ConditionHistory,
    PassFacts,
    StopCause,
    conditions_after,
    spec_version,
    stop_cause,
    with_inability,
)
from controller.engine.daemon.pass_events import events_of, events_of_conditions
from controller.engine.daemon.pass_facts import facts_of

if TYPE_CHECKING:
    from collections.abc import Iterable

    from controller.core.acceptance.accepted_specs import AcceptedSpec
    from controller.core.model.conditions import Condition
    from controller.core.model.events import Event
    from controller.engine.daemon.pass_log import PassLog
    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.engine.pass_report import PassReport
    from controller.engine.system.clock import DaemonClock


class PassObserver(Protocol):
    """Receives the results of passes, for metrics."""

    def pass_finished(self, state: FleetState, report: PassReport) -> None:
        """A pass has ended. ``state`` is that of the fleet before the pass."""
        ...

    def forget(self, fleets: Iterable[str]) -> None:
        """Fleets with these names were removed."""
        ...


class EventRecorder:
    """Writes conditions and events to the state store, and a log line if ``log`` is given. ``counts`` gets each pass."""

    def __init__(
        self,
        store: StateStore,
        clock: DaemonClock,
        log: PassLog | None,
        counts: PassObserver | None = None,
    ) -> None:
        self._store = store
        self._clock = clock
        self._log = log
        self._counts = counts

    def set_inability(self, state: FleetState, inability: StopCause | None) -> None:
        """Record why this process cannot act on a fleet. That it can again is shown by the next pass."""
        self._store.update_fleet(state.key, inability=inability)
        if inability and state.has_lease and state.condition_history:
            history = with_inability(state.condition_history, inability, self._clock.now)
            self._set_conditions(state, history, ())

    def pass_finished(self, state: FleetState, report: PassReport) -> None:
        """Record a pass. ``state`` is that of the fleet before the pass, but with its present ``inability``."""
        accepted_spec = state.accepted_spec
        facts = facts_of(
            report,
            _digest(accepted_spec),
            freeze=stop_cause(accepted_spec),
            spec_version=spec_version(accepted_spec),
        )
        events = events_of(report, state.last_plan_report)
        conditions, scaling = self._scaling(state, report)
        self._record(
            state,
            replace(facts, scaling=conditions, inability=state.inability),
            (*events, *scaling),
        )
        if self._counts is not None:
            self._counts.pass_finished(state, report)
        if self._log is not None:
            self._log.write(report)
            for one in (*(one for one in events if one.reason in LIFECYCLE), *scaling):
                self._log.write_event(one, report.ended_at)

    def pass_skipped(self, state: FleetState, why: str) -> None:
        """Record why a fleet was skipped: its spec is not known, or another process holds its lease."""
        accepted_spec = state.accepted_spec
        not_observed = (
            None if accepted_spec.freeze else StopCause(NOT_OBSERVED_HERE, why, lasting=False)
        )
        facts = PassFacts(
            digest=_digest(accepted_spec),
            spec_version=spec_version(accepted_spec),
            not_observed=not_observed,
            freeze=stop_cause(accepted_spec),
            scaling=scaling_conditions(accepted_spec.fleet, {}, why),
        )
        self._record(state, facts, ())
        if self._log is not None and state.next_pass_reason != why:
            self._log.line("waits", self._clock.now, fleet=state.label, why=why)

    def _scaling(
        self, state: FleetState, report: PassReport
    ) -> tuple[tuple[Condition, ...], list[Event]]:
        """Add the decisions of a pass to the history, and return their conditions and events."""
        at, last = report.ended_at, state.last_plan_report
        why = "the fleet is only observed" if report.observe_only else "not observed, see Ready"
        conditions = scaling_conditions(state.accepted_spec.fleet, report.decisions, why)
        events = list(condition_events(state.label, state.conditions, conditions, at))
        if report.decisions or state.scaling:
            scaling = with_decisions(state.scaling, report.decisions, at)
            self._store.update_fleet(state.key, scaling=scaling)
        if report.plan is not None and not report.observe_only:
            before = last.decisions if last else {}
            events += count_events(state.label, before, report.decisions, at)
        return conditions, events

    def _record(self, state: FleetState, facts: PassFacts, events: Iterable[Event]) -> None:
        # ``set_inability`` may have changed the conditions since the pass began.
        state = self._store.fleet(state.key) or state
        history = conditions_after(state.condition_history, facts, self._clock.now)
        self._set_conditions(state, history, events)

    def _set_conditions(
        self, state: FleetState, history: ConditionHistory, events: Iterable[Event]
    ) -> None:
        now = self._clock.now
        changes = events_of_conditions(state.label, state.condition_history, history, now)
        self._store.update_fleet(state.key, condition_history=history)
        self._store.add_events((*events, *changes), now)


def _digest(accepted_spec: AcceptedSpec) -> str:
    return accepted_spec.fleet.spec_digest if accepted_spec.fleet else ""
