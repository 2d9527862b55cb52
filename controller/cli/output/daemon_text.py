"""The texts of ``describe`` and ``explain`` that the daemon serves, with what only the daemon knows."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.columns import print_columns
from controller.cli.output.describe_text import (
    Section,
    condition_lines,
    page,
    pairs,
    refer,
    sections_of,
)
from controller.cli.output.explain_text import (
    explain_document,
    explain_fleet_text,
    explain_instance_text,
)
from controller.cli.output.history_text import deletions_text
from controller.cli.output.screen import Screen
from controller.core.model.suggestions import shell_command
from controller.formats.views.age import age, human_duration, last_seen
from controller.web.api import fleet_view_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.core.audit.deletions import Deletion
    from controller.engine.daemon.state_store import FleetState, StateSnapshot
    from providers.base import Json

MAX_EVENTS = 20
"""Only the newest events are shown; ``get events`` lists them all."""


class DaemonDescriptions:
    """Renders the descriptions of fleets for the daemon's HTTP API."""

    def describe(
        self, state: FleetState, view: StateSnapshot, now: datetime, width: int, address: str
    ) -> str:
        """Return all sections of a fleet, whether it was observed or not. ``address`` is the client's URL of the daemon."""
        screen = Screen().with_columns(width)
        fleet_view = fleet_view_of(state)
        freeze = state.accepted_spec.freeze
        detail = freeze.detail if freeze else ""
        printed = {detail: "see above"}
        sections: list[Section] = (
            [("Conditions", condition_lines(state.conditions, screen, printed) or ["  none"])]
            if fleet_view is None
            else list(
                sections_of(
                    fleet_view,
                    screen,
                    all_instances=_listing("vms", state, address),
                    frozen=detail,
                )
            )
        )
        daemon: Section = ("Daemon", _daemon(state, now, screen))
        events: Section = ("Events", _events(state, view, now, screen, address))
        notice = _frozen(state, screen)
        return page(state.label, [*sections, daemon, events], screen, notice=notice)

    def explain(self, state: FleetState, instance: str, now: datetime, width: int) -> str:
        """Explain the plan of a fleet or an instance. Raises LookupError for an unknown instance."""
        screen = Screen().with_columns(width)
        fleet_view = fleet_view_of(state)
        notice = _frozen(state, screen)
        if fleet_view is None:
            return f"{notice}{screen.wrap(_not_observed(state))}\n"
        following = _next_pass(state, now)
        if instance:
            text = explain_instance_text(fleet_view, instance, screen, next_pass=following)
        else:
            text = explain_fleet_text(fleet_view, screen, next_pass=following)
        return notice + text

    def deletions(self, found: Sequence[Deletion], width: int) -> str:
        """Explain the deletion of a VM."""
        return deletions_text(found, Screen().with_columns(width))

    def explanation(self, state: FleetState, instance: str) -> Mapping[str, Json]:
        """Return the explanation as JSON. Raises LookupError for an unknown instance."""
        fleet_view = fleet_view_of(state)
        if fleet_view is None:
            return {"fleet": state.name, "notes": [_not_observed(state)]}
        return explain_document(fleet_view, instance or None)


def _not_observed(state: FleetState) -> str:
    reason = f": {state.next_pass_reason}" if state.next_pass_reason else ""
    return f"{state.label} has not been observed yet{reason}"


def _frozen(state: FleetState, screen: Screen) -> str:
    freeze = state.accepted_spec.freeze
    if freeze is None:
        return ""
    text = f"{state.label} is frozen ({freeze.reason}): {freeze.detail}"
    return f"{screen.wrap(text, '  ', first='')}\n\n"


def _next_pass(state: FleetState, now: datetime) -> str:
    if state.working:
        return "running now"
    if state.next_pass_at is None:
        return state.next_pass_reason or "not scheduled"
    seconds = (state.next_pass_at - now).total_seconds()
    when = f"in {human_duration(seconds)}" if seconds > 0 else "now"
    return f"{when} ({state.next_pass_reason})" if state.next_pass_reason else when


def _daemon(state: FleetState, now: datetime, screen: Screen) -> list[str]:
    accepted_spec, report = state.accepted_spec, state.report
    freeze = accepted_spec.freeze
    last = "" if report is None else f"{report.verdict}, {age(report.ended_at, now)} ago"
    if last and state.failures:
        last += f", {state.failures} failed in a row"
    return pairs(
        [
            ("source", accepted_spec.root),
            ("revision", f"{accepted_spec.revision}, since {age(accepted_spec.since, now)}"),
            ("approval token", (freeze.token or "") if freeze else ""),
            ("lease holder", state.lease_holder or ""),
            ("last pass", last),
            ("next pass", _next_pass(state, now)),
        ],
        screen,
    )


def _listing(kind: str, state: FleetState, address: str) -> str:
    return shell_command("get", kind, state.label, "--server", address)


def _events(
    state: FleetState, view: StateSnapshot, now: datetime, screen: Screen, address: str
) -> list[str]:
    found = view.log.of(state.label)
    shown = found[-MAX_EVENTS:]
    freeze = state.accepted_spec.freeze
    printed = {freeze.detail: "see above"} if freeze else {}
    rows = [("LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE")]
    rows += [
        (
            last_seen(one.last, one.first, one.count, now),
            one.event.type,
            str(one.event.reason),
            one.event.subject,
            refer(one.event.message, printed),
        )
        for one in shown
    ]
    lines = print_columns(rows, gap="  ", width=screen.table_width - 2, fold=True)
    if len(found) > len(shown):
        lines.append(f"and {len(found) - len(shown)} earlier: {_listing('events', state, address)}")
    return [f"  {line}" for line in lines] if found else ["  none"]
