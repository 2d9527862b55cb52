"""What every command and the status page show of one fleet."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.autoscale.conditions import scaling_conditions
from controller.core.model.conditions import ConditionStatus
from controller.core.status.conditions import CHANGES_STOPPED, PassFacts, conditions_after
from controller.formats.text import time_text
from controller.formats.views.instance_facts import (
    NO_ENDPOINTS,
    InstanceTotals,
    instances_of,
    totals_of,
)
from controller.formats.views.phrases import moment
from controller.formats.views.pool_scaling import pool_scalings, scaling_document

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.autoscale.decision import Decision
    from controller.core.model.conditions import Condition
    from controller.core.model.events import Event
    from controller.core.model.observed import Forecast
    from controller.core.model.steps import Plan
    from controller.core.status.conditions import ConditionHistory
    from controller.core.status.status import Status
    from controller.formats.views.instance_facts import Endpoints, InstanceFacts
    from controller.formats.views.observed_fleet import ObservedFleet
    from controller.formats.views.pool_scaling import PoolScaling
    from controller.spec.values import Fleet
    from providers.base import Json

NOT_SEEN = "NotSeen"
"""The status of a fleet that could not be observed."""


@dataclass(frozen=True, slots=True)
class FleetView:
    """One fleet as it was observed, with its plan and status.

    ``condition_history`` comes from the daemon; None: this is a single observation. ``deletions`` are the events of
    the latest deleted VMs, if there is an audit trail. ``decisions`` explain the counts of pools, by their names,
    and ``forecast`` is the check of the quota for their schedules.
    """

    observed_fleet: ObservedFleet
    plan: Plan
    status: Status
    condition_history: ConditionHistory | None = None
    deletions: tuple[Event, ...] = ()
    decisions: Mapping[str, Decision] = field(default_factory=dict)
    forecast: Forecast | None = None
    endpoints: Endpoints = NO_ENDPOINTS

    @property
    def instances(self) -> tuple[InstanceFacts, ...]:
        """All VMs of the scale set, by name."""
        return instances_of(self.observed_fleet, self.plan, self.endpoints)

    @property
    def scaling(self) -> list[PoolScaling]:
        """The pools with ``autoscale`` or an override."""
        shown = self.observed_fleet
        return pool_scalings(shown.fleet, shown.observed, self.decisions, self.forecast)

    def scaling_entry(self) -> dict[str, Json]:
        """The key ``scaling`` of JSON documents, which only fleets with such pools have."""
        pools = [scaling_document(one) for one in self.scaling]
        return {"scaling": pools} if pools else {}

    @property
    def conditions(self) -> tuple[Condition, ...]:
        """All conditions. Without a history, the time of the observation is their transition time."""
        digest = self.observed_fleet.fleet.spec_digest
        why = "only the daemon reads metrics; ask it with --server"
        scaling = scaling_conditions(self.observed_fleet.fleet, self.decisions, why)
        facts = PassFacts(digest, status=self.status, scaling=scaling)
        history = self.condition_history or conditions_after(
            None, facts, self.observed_fleet.observed.observed_at
        )
        return history.conditions

    @property
    def is_outdated(self) -> bool:
        """Whether the fleet could not be observed since, for example because Azure cannot be reached."""
        # Ready can be Unknown for other reasons. This condition is Unknown only without an observation.
        quota = next(one for one in self.conditions if one.type == "QuotaBlocked")
        return quota.status is ConditionStatus.UNKNOWN

    @property
    def last_seen(self) -> str:
        """When the VMs were observed, for texts with their numbers; empty if that was in the last pass."""
        when = moment(self.observed_fleet.observed.observed_at)
        return f", as last observed at {when}" if self.is_outdated else ""

    @property
    def summary(self) -> str:
        """The status in one word; ``NotSeen`` if the fleet could not be observed since."""
        if self.is_outdated:
            return NOT_SEEN
        history = self.condition_history
        is_stopped = history and any(one.reason == CHANGES_STOPPED for one in history.conditions)
        keeps_failing = history and any(request.is_overdue for request in history.failing)
        return "Stalled" if is_stopped or keeps_failing else self.status.summary


@dataclass(frozen=True, slots=True)
class UnseenFleet:
    """A fleet that could not be observed: its spec is invalid, or the provider did not answer.

    It has a row of its own, so that "unknown" does not look like "does not exist".
    """

    name: str
    status: str
    conditions: tuple[Condition, ...] = ()


@dataclass(frozen=True, slots=True)
class FleetFacts:
    """The one view of a fleet's numbers, which every command and the status page render.

    Of its VMs, ``current`` exist, ``ready`` serve, and ``updated`` have the template of the spec. ``spread`` has the number in
    each domain, such as ``2/2/1``. ``exists`` is about the scale set. ``is_outdated``: the fleet could not be observed since.
    """

    name: str
    ready: int
    desired: int
    updated: int
    spread: str
    status: str
    oldest: datetime | None
    spot: int
    exists: bool
    fleet: Fleet
    scaling: Mapping[str, Json] = field(default_factory=dict)
    current: int = 0
    is_outdated: bool = False

    @property
    def words(self) -> str:
        """``6 desired, 7 current, 6 ready, 1 up to date``."""
        return f"{self.desired} desired, {self.current} current, {self.ready} ready, {self.updated} up to date"

    def document(self) -> dict[str, Json]:
        """The facts as JSON. Numbers that may be outdated are null."""
        fleet = self.fleet
        pause: Json = {"by": fleet.paused_by or None, "reason": fleet.pause_reason or None}
        return {
            "name": self.name,
            "ready": None if self.is_outdated else self.ready,
            "desired": self.desired,
            "updated": None if self.is_outdated else self.updated,
            "spread": None if self.is_outdated else self.spread,
            "status": self.status,
            "spot": self.spot,
            "oldestAt": None if self.oldest is None else time_text(self.oldest),
            "sizes": [choice.name for pool in fleet.pools for choice in pool.sizes],
            "exists": self.exists,
            "location": fleet.ref.location,
            "scaleSet": fleet.ref.id,
            "source": fleet.source,
            "labels": dict(fleet.labels),
            **self.scaling,
            "current": None if self.is_outdated else self.current,
            "pause": pause if fleet.suspended else None,
        }


def instance_documents(fleet_view: FleetView) -> list[dict[str, Json]]:
    """Return the facts of all VMs as JSON."""
    return [one.document() for one in fleet_view.instances]


def fleet_facts(fleet_view: FleetView, totals: InstanceTotals | None = None) -> FleetFacts:
    """Collect the facts of one fleet. ``totals`` are those of its VMs, if they are known already."""
    totals = totals or totals_of(fleet_view.observed_fleet)
    spread = "/".join(str(count) for count in fleet_view.plan.spread.before.values())
    return FleetFacts(
        name=fleet_view.plan.fleet,
        ready=fleet_view.status.ready,
        desired=fleet_view.plan.desired,
        updated=totals.updated,
        spread=spread,
        status=fleet_view.summary,
        oldest=totals.oldest,
        spot=totals.spot,
        exists=fleet_view.observed_fleet.observed.exists,
        fleet=fleet_view.observed_fleet.fleet,
        scaling=fleet_view.scaling_entry(),
        current=fleet_view.status.observed,
        is_outdated=fleet_view.is_outdated,
    )
