"""What the status page shows of each fleet: its health and a picture of its VMs. Fleets with problems come first."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import quote

from controller.core.autoscale.events import override_text
from controller.core.model.phrases import of_pool
from controller.core.protection import suspension
from controller.formats.views.observed_fleet import ObservedFleet
from controller.formats.views.phrases import moment
from controller.formats.views.rollout_picture import rollout_pictures
from controller.web.api import facts_in, fleet_view_of
from controller.web.fleet_health import HealthLevel, accepted_in, health_of
from controller.web.svg import draw
from controller.web.zone_cells import lanes_of

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.model.steps import Plan
    from controller.core.status.status import Status
    from controller.engine.daemon.state_store import FleetState, StateSnapshot
    from controller.engine.pass_report import PassReport
    from controller.formats.views.fleet_view import FleetFacts
    from controller.formats.views.rollout_picture import RolloutPicture
    from controller.web.fleet_health import FleetHealth
    from controller.web.other_replicas import Elsewhere
    from controller.web.svg import Picture
    from controller.web.zone_cells import Lane


MAX_LINKED_CELLS = 60
"""With more cells in a lane, the fleet's page shows a picture and hides the links to single VMs."""

_HEADLINES = (
    (
        ({HealthLevel.ERROR, HealthLevel.APPROVAL}, "needs attention", "need attention"),
        ({HealthLevel.WARNING}, "is waiting", "are waiting"),
    ),
    (
        ({HealthLevel.PROGRESSING}, "is being reconciled", "are being reconciled"),
        ({HealthLevel.UNKNOWN}, "has not been observed yet", "have not been observed yet"),
    ),
    (
        ({HealthLevel.HEALTHY}, "matches its spec", "match their specs"),
        ({HealthLevel.SUSPENDED}, "is only observed", "are only observed"),
    ),
)
"""Groups of health levels with their verbs. The headline names the groups of the first row that has any fleet."""


@dataclass(frozen=True, slots=True)
class FleetCard:
    """One fleet as the status page shows it."""

    state: FleetState
    health: FleetHealth
    lanes: tuple[Lane, ...]
    pictures: tuple[Picture, ...]
    rollouts: tuple[RolloutPicture, ...] = ()

    @property
    def name(self) -> str:
        """The fleet's name."""
        return self.state.name

    @property
    def label(self) -> str:
        """The name, with the resource group if another fleet has the same name."""
        return self.state.label

    @property
    def path(self) -> str:
        """The label as a part of an address."""
        return quote(self.label, safe="")

    @property
    def report(self) -> PassReport | None:
        """Report of the last pass."""
        return self.state.report

    @property
    def last_plan_report(self) -> PassReport | None:
        """Report of the last pass with a plan; older than ``report`` if the last observation failed."""
        return self.state.last_plan_report

    @property
    def plan(self) -> Plan | None:
        """The last plan."""
        return self.last_plan_report.plan if self.last_plan_report else None

    @property
    def status(self) -> Status | None:
        """VM counts and SLA as last observed."""
        return self.last_plan_report.status if self.last_plan_report else None

    @property
    def facts(self) -> FleetFacts | None:
        """Its numbers as last observed."""
        return facts_in(self.state)

    def interventions(self, now: datetime) -> list[str]:
        """Return the pause, suspensions and overrides that are in force, unless the health names them."""
        view = fleet_view_of(self.state)
        fleet = view.observed_fleet.fleet if view else self.state.accepted_spec.fleet
        if fleet is None:
            return []
        suspended = (one for one in fleet.suspensions if one.until > now)
        overrides = ((one.pool, one.state.override) for one in (view.scaling if view else ()))
        found = [
            suspension.describe_pause(fleet),
            *(f"{suspension.describe(one)}, until {moment(one.until)}" for one in suspended),
            *(
                of_pool(pool, f"override: {override_text(one)}")
                for pool, one in overrides
                if one and one.until > now
            ),
        ]
        return [text for text in found if text not in self.health.message]

    @property
    def scale_set(self) -> str:
        """The scale set's ARM id, in the letter case of the spec."""
        fleet = self.state.accepted_spec.fleet
        return fleet.ref.id if fleet else self.state.key

    @property
    def crowded(self) -> bool:
        """Whether there are too many VMs to show each as a link."""
        return any(len(lane.cells) > MAX_LINKED_CELLS for lane in self.lanes)

    @property
    def is_skewed(self) -> bool:
        """Whether the skew exceeds its maximum, and not only while VMs are replaced."""
        conditions = self.status.conditions if self.status else ()
        return any(one.reason == "SkewExceeded" for one in conditions)

    @property
    def stale(self) -> bool:
        """Whether the picture is older than the last pass, which has failed or was skipped."""
        is_last = self.last_plan_report is self.report and self.state.has_lease
        return self.last_plan_report is not None and not is_last


@dataclass(frozen=True, slots=True)
class FleetRow:
    """One fleet without its pictures: enough to count, sort and search."""

    state: FleetState
    health: FleetHealth

    @property
    def path(self) -> str:
        """The label as a part of an address."""
        return quote(self.state.label, safe="")


def fleet_rows(view: StateSnapshot, elsewhere: Elsewhere | None = None) -> list[FleetRow]:
    """Return all fleets, sorted by severity, then by name."""
    others = elsewhere.summaries if elsewhere else {}
    rows = [
        FleetRow(state, others[state.key].health if state.key in others else health_in(state))
        for state in view.fleets
    ]
    return sorted(rows, key=lambda row: row.health.level)


def card_of(state: FleetState) -> FleetCard:
    """Return the card of a fleet. Pictures take most of the time of rendering, so they are kept with the observation."""

    def drawn() -> tuple[tuple[Lane, ...], tuple[Picture, ...], tuple[RolloutPicture, ...]]:
        lanes = _lanes(state)
        return lanes, draw(lanes), _rollouts(state)

    report = state.last_plan_report
    parts = report.memo.get("pictures", drawn, state.accepted_spec.fleet) if report else drawn()
    return FleetCard(state, health_in(state), *parts)


def health_in(state: FleetState) -> FleetHealth:
    """Return the health of a fleet. It is decided once for each state."""
    return state.memo.get("health", lambda: health_of(state))


def headline(cards: Sequence[FleetCard | FleetRow]) -> str:
    """Return the heading of the status page, such as ``2 of 7 fleets need attention, 1 is waiting``."""
    levels = [card.health.level for card in cards]
    for row in _HEADLINES:
        parts = [
            (count, singular if count == 1 else plural)
            for group, singular, plural in row
            if (count := sum(level in group for level in levels))
        ]
        if parts:
            (first, verb), *others = parts
            subject = _subject(first, len(cards))
            return ", ".join([f"{subject} {verb}", *(f"{count} {verb}" for count, verb in others)])
    return "No fleets yet"


def _subject(count: int, total: int) -> str:
    if total == 1:
        return "The fleet"
    return f"All {total} fleets" if count == total else f"{count} of {total} fleets"


def observed_fleet_of(state: FleetState) -> ObservedFleet | None:
    """Return the last observation of a fleet; None without one."""
    report, fleet = state.last_plan_report, state.accepted_spec.fleet
    if report is None or fleet is None or report.observed is None:
        return None
    return ObservedFleet(fleet, report.observed)


def _lanes(state: FleetState) -> tuple[Lane, ...]:
    observed_fleet = observed_fleet_of(state)
    plan = state.last_plan_report.plan if state.last_plan_report else None
    if observed_fleet is None or plan is None:
        return ()
    return lanes_of(observed_fleet, plan, accepted_in(state.last_plan_report))


def _rollouts(state: FleetState) -> tuple[RolloutPicture, ...]:
    observed_fleet, report = observed_fleet_of(state), state.last_plan_report
    if observed_fleet is None or report is None or report.plan is None:
        return ()
    return rollout_pictures(observed_fleet, report.plan, accepted_in(report))
