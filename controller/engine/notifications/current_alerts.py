"""The alerts that follow from the daemon's state, however long they have lasted."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.status.alerts import Alert, FleetAlerts, Kind, find_alerts
from controller.core.status.conditions import CHANGES_STOPPED
from controller.core.status.outcomes import LASTING, LastPass, find_outcomes, not_held, overdue

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from controller.engine.daemon.state_store import FleetState, StateSnapshot

_OF_THE_HOLDER = frozenset(Kind) - {Kind.NOT_HELD}


def alerts_of(state: FleetState, view: StateSnapshot, now: datetime) -> FleetAlerts:
    """Return the alerts of a fleet. Only the daemon that has its lease knows them, except that none has it."""
    spec = state.accepted_spec
    found = FleetAlerts(state.label, spec.fleet.labels if spec.fleet else None, (), _OF_THE_HOLDER)
    if state.next_pass_at is None:
        return replace(found, unknown=frozenset(Kind))
    if not state.has_lease:
        why = view.lease_trouble or state.next_pass_reason
        return found if state.lease_holder else replace(found, alerts=(not_held(why),))
    late = tuple(overdue(state.next_pass_at, now))
    if not state.conditions or state.has_new_spec:
        return replace(found, alerts=late)
    last = _last_pass(state)
    alerts, unknown = find_alerts(state.conditions, last.plan, spec.freeze)
    alerts = (*alerts, *find_outcomes(last), *late)
    return replace(found, alerts=alerts, unknown=unknown & _OF_THE_HOLDER)


def _last_pass(state: FleetState) -> LastPass:
    report = state.report
    if report is None:
        return LastPass(state.conditions, None)
    failure = next(iter(report.error_messages), "see the log") if state.failures else ""
    missing = report.status.missing if report.status else 0
    return LastPass(state.conditions, report.plan, failure, missing)


def alerts_of_daemon(view: StateSnapshot, host: str, fleets: Iterable[FleetAlerts]) -> FleetAlerts:
    """Return what is wrong with the daemon itself, unless an alert of its ``fleets`` says so."""
    found = [
        *((CHANGES_STOPPED, problem) for problem in view.problems),
        *(("SourceUnreadable", one.error.message) for one in view.sources if one.error),
        ("LeaseStoreFails", view.lease_trouble),
        ("VolumeFillsUp", view.space_warning),
    ]
    told = {alert.message for fleet in fleets for alert in fleet.alerts}
    alerts = (
        Alert(Kind.DAEMON_IMPAIRED, cause, f"{cause}: {words}", LASTING)
        for cause, words in found
        if words and not any(words in message for message in told)
    )
    return FleetAlerts(host, alerts=tuple(alerts))
