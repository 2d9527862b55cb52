"""The gauges of ``/metrics``, computed from the state store at each scrape."""

from __future__ import annotations

from collections import Counter as Counted
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from prometheus_client.core import GaugeMetricFamily, InfoMetricFamily
from prometheus_client.registry import Collector

from controller.core.audit.known_vms import ALL_FIELDS, drift_counts
from controller.core.model.availability import classify
from controller.core.model.conditions import ConditionStatus
from controller.web.scaling_gauges import scaling_gauges

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from prometheus_client.core import Metric

    from controller.core.model.observed import Observed
    from controller.engine.daemon.state_store import FleetState, StateSnapshot

    type _Fleets = Sequence[tuple[str, FleetState]]


@dataclass(frozen=True, slots=True)
class MetricsSnapshot:
    """Input of the gauges: the state store, and the number of fleets that wait for a pass and that are in one."""

    view: StateSnapshot
    waiting: int
    working: int


class BuildCollector(Collector):
    """The version of this process."""

    def __init__(self, version: str) -> None:
        self._version = version

    def collect(self) -> Iterator[Metric]:
        """Yield the version of this process."""
        info = InfoMetricFamily("evenkeel_build", "Version of this process.")
        info.add_metric([], {"version": self._version})
        yield info


class StateCollector(Collector):
    """The gauges. Computing them at each scrape removes the series of deleted fleets."""

    def __init__(self, read: Callable[[], MetricsSnapshot]) -> None:
        self._read = read

    def collect(self) -> Iterator[Metric]:
        """Yield the gauges of the current state. Only the process with a fleet's lease exports its numbers."""
        snapshot = self._read()
        yield from process_gauges(snapshot)
        yield from fleet_gauges(snapshot.view.fleets)


def process_gauges(snapshot: MetricsSnapshot) -> Iterator[Metric]:
    """Yield the gauges that are not about single fleets."""
    yield from _daemon(snapshot.view, snapshot.waiting, snapshot.working)
    yield from _sources(snapshot.view)


def fleet_gauges(states: Sequence[FleetState]) -> Iterator[Metric]:
    """Yield the gauges with the label ``fleet``. Those of a fleet may depend only on its state, because they are cached."""
    fleets = [(state.label, state) for state in states]
    held = [(label, state) for label, state in fleets if state.has_lease]
    yield _leases(fleets)
    yield from _fleet_sizes(held)
    yield from _fleet_passes(held)
    yield _instances(held)
    yield from _drift(held)
    yield _conditions(held)
    yield _blocked(held)
    yield from _rollouts(held)
    yield _disruptions(held)
    yield from scaling_gauges(held)


def _daemon(view: StateSnapshot, waiting: int, working: int) -> Iterator[Metric]:
    yield _gauge("evenkeel_queue_depth", "Fleets waiting for a reconcile pass.", waiting)
    yield _gauge("evenkeel_queue_working", "Fleets being reconciled.", working)
    yield _gauge(
        "evenkeel_changes_stopped",
        "1 while no changes are made, for example because the disk is full or with --dry-run.",
        bool(view.problems) or view.dry_run,
    )
    yield _gauge(
        "evenkeel_simulated",
        "1 if the VMs exist only in a simulated region.",
        view.simulated,
    )
    yield _gauge(
        "evenkeel_started_timestamp_seconds",
        "Start time of this process.",
        view.started_at.timestamp(),
    )
    yield _gauge("evenkeel_fleets", "Fleets known to this process.", len(view.fleets))
    resync = GaugeMetricFamily(
        "evenkeel_resync_interval_seconds",
        "Interval between periodic observations of a fleet.",
        labels=["place"],
    )
    for place, one in view.resyncs:
        resync.add_metric([place], one.seconds)
    yield resync


def _sources(view: StateSnapshot) -> Iterator[Metric]:
    good = GaugeMetricFamily(
        "evenkeel_source_good",
        "1 if the spec source is readable and its revision is accepted, else 0.",
        labels=["source"],
    )
    since = GaugeMetricFamily(
        "evenkeel_source_since_timestamp_seconds",
        "Time of the spec source's last status change.",
        labels=["source"],
    )
    for one in view.sources:
        good.add_metric([one.root], one.error is None and not one.unapproved_revision)
        since.add_metric([one.root], one.since.timestamp())
    yield good
    yield since


def _leases(fleets: _Fleets) -> Metric:
    family = _by_fleet(
        "evenkeel_fleet_lease_held",
        "1 if this process may change the fleet. Only then does it export the fleet's other gauges.",
    )
    for label, state in fleets:
        if state.processed:
            family.add_metric([label], state.has_lease)
    return family


def _fleet_sizes(fleets: _Fleets) -> Iterator[Metric]:
    """Yield VM counts of the last observation. A fleet that was never observed has none: unknown is not zero."""
    desired = _by_fleet("evenkeel_fleet_desired_instances", "VMs that the spec asks for.")
    observed = _by_fleet("evenkeel_fleet_observed_instances", "VMs managed by Evenkeel.")
    ready = _by_fleet("evenkeel_fleet_ready_instances", "Running VMs.")
    missing = _by_fleet(
        "evenkeel_fleet_missing_instances",
        "VMs that should run and do not, over all pools. Those that a suspension or a rollout's maxUnavailable allows do not count.",
    )
    skew = _by_fleet(
        "evenkeel_fleet_skew",
        "Difference between the zones (or fault domains) with the most and the fewest VMs.",
    )
    allowed = _by_fleet("evenkeel_fleet_allowed_skew", "Largest skew that the spec allows.")
    at = _by_fleet("evenkeel_fleet_observed_timestamp_seconds", "Time of the last observation.")
    for label, state in fleets:
        report = state.last_plan_report
        if report is None or report.plan is None or report.status is None:
            continue
        desired.add_metric([label], report.status.desired)
        observed.add_metric([label], report.status.observed)
        ready.add_metric([label], report.status.ready)
        missing.add_metric([label], report.status.missing)
        skew.add_metric([label], report.plan.spread.skew_before)
        allowed.add_metric([label], report.plan.spread.wanted_skew)
        if report.observed is not None:
            at.add_metric([label], report.observed.observed_at.timestamp())
    yield from (desired, observed, ready, missing, skew, allowed, at)


def _fleet_passes(fleets: _Fleets) -> Iterator[Metric]:
    failures = _by_fleet("evenkeel_fleet_failures", "Consecutive failed passes.")
    next_pass = _by_fleet(
        "evenkeel_fleet_next_look_timestamp_seconds", "Time of the next scheduled pass."
    )
    last_pass = _by_fleet("evenkeel_fleet_last_pass_timestamp_seconds", "End of the last pass.")
    frozen = GaugeMetricFamily(
        "evenkeel_fleet_frozen",
        "1 if the fleet is frozen.",
        labels=["fleet", "reason"],
    )
    for label, state in fleets:
        failures.add_metric([label], state.failures)
        if state.next_pass_at is not None:
            next_pass.add_metric([label], state.next_pass_at.timestamp())
        if state.report is not None:
            last_pass.add_metric([label], state.report.ended_at.timestamp())
        if state.accepted_spec.freeze is not None:
            frozen.add_metric([label, str(state.accepted_spec.freeze.reason)], 1)
    yield from (failures, next_pass, last_pass, frozen)


def _instances(fleets: _Fleets) -> Metric:
    family = GaugeMetricFamily(
        "evenkeel_fleet_instances",
        "VMs by zone, priority and phase; VMs not managed by Evenkeel have the phase Unmanaged.",
        labels=["fleet", "zone", "priority", "phase"],
    )
    for label, state in fleets:
        report = state.last_plan_report
        if report is not None and report.observed is not None:
            for labels, count in report.memo.get("phases", partial(_phases, report.observed)):
                family.add_metric([label, *labels], count)
    return family


def _phases(observed: Observed) -> list[tuple[tuple[str, str, str], int]]:
    """Count the VMs by zone, priority and phase."""
    warm, now = {one.name for one in observed.warm}, observed.observed_at
    counts = Counted(
        (
            member.instance.zone or "",
            member.instance.priority,
            "Warm"
            if member.name in warm
            else classify(member.instance, now)
            if member.owned
            else "Unmanaged",
        )
        for member in observed.members
    )
    return sorted(((zone, str(kind), str(phase)), n) for (zone, kind, phase), n in counts.items())


def _drift(fleets: _Fleets) -> Iterator[Metric]:
    total = _by_fleet("evenkeel_fleet_drifted_instances", "VMs that differ from their template.")
    by_field = GaugeMetricFamily(
        "evenkeel_fleet_drifted_fields",
        "VMs that differ from their template in this field.",
        labels=["fleet", "field"],
    )
    for label, state in fleets:
        plan = state.last_plan_report.plan if state.last_plan_report else None
        if plan is None:
            continue
        counts = drift_counts(plan)
        total.add_metric([label], counts.pop(ALL_FIELDS, 0))
        for path, count in counts.items():
            by_field.add_metric([label, path], count)
    yield from (total, by_field)


def _conditions(fleets: _Fleets) -> Metric:
    family = GaugeMetricFamily(
        "evenkeel_fleet_condition",
        "1 if the condition is True, 0 if it is False; no value if it is Unknown.",
        labels=["fleet", "type", "reason"],
    )
    for label, state in fleets:
        for one in state.conditions:
            if one.status is not ConditionStatus.UNKNOWN:
                family.add_metric([label, one.type, one.reason], one.status is ConditionStatus.TRUE)
    return family


def _blocked(fleets: _Fleets) -> Metric:
    family = GaugeMetricFamily(
        "evenkeel_fleet_blocked",
        "Blocked changes in the last plan, by reason.",
        labels=["fleet", "reason"],
    )
    for label, state in fleets:
        plan = state.last_plan_report.plan if state.last_plan_report else None
        counts = Counted(str(one.reason) for one in plan.blocked) if plan else Counted[str]()
        for reason, count in sorted(counts.items()):
            family.add_metric([label, reason], count)
    return family


def _rollouts(fleets: _Fleets) -> Iterator[Metric]:
    def by_pool(name: str, description: str, *labels: str) -> GaugeMetricFamily:
        return GaugeMetricFamily(name, description, labels=["fleet", "pool", *labels])

    states = by_pool(
        "evenkeel_rollout_state", "1 for the state of the pool's rollout.", "state", "cause"
    )
    updated = by_pool(
        "evenkeel_rollout_updated_instances",
        "VMs with the template that the rollout, or the rollback, gives them.",
    )
    outdated = by_pool("evenkeel_rollout_outdated_instances", "VMs with another template.")
    failed = by_pool(
        "evenkeel_rollout_failed_instances", "New VMs that have failed in the rollout."
    )
    step = by_pool("evenkeel_rollout_step", "The present step of the rollout, from 1.")
    steps = by_pool("evenkeel_rollout_steps", "Steps of the rollout.")
    stuck = by_pool(
        "evenkeel_rollout_stuck", "1 if the rollout does not continue without a person."
    )
    for label, state in fleets:
        plan = state.last_plan_report.plan if state.last_plan_report else None
        for one in plan.rollouts if plan else ():
            labels = [label, one.pool]
            states.add_metric([*labels, one.state, one.cause], 1)
            updated.add_metric(labels, one.updated)
            outdated.add_metric(labels, one.outdated)
            failed.add_metric(labels, one.failed)
            step.add_metric(labels, one.step)
            steps.add_metric(labels, one.steps)
            stuck.add_metric(labels, one.stuck)
    yield from (states, updated, outdated, failed, step, steps, stuck)


def _disruptions(fleets: _Fleets) -> Metric:
    family = GaugeMetricFamily(
        "evenkeel_fleet_disruptions",
        "VMs that are to be replaced, drained, restarted or updated, by reason, stage and what they wait for.",
        labels=["fleet", "reason", "stage", "waits"],
    )
    for label, state in fleets:
        plan = state.last_plan_report.plan if state.last_plan_report else None
        counts = Counted(
            (str(one.reason), str(one.stage), str(one.waits.reason) if one.waits else "")
            for one in (plan.disruptions if plan else ())
        )
        for labels, count in sorted(counts.items()):
            family.add_metric([label, *labels], count)
    return family


def _gauge(name: str, description: str, value: float) -> Metric:
    return GaugeMetricFamily(name, description, value=float(value))


def _by_fleet(name: str, description: str) -> GaugeMetricFamily:
    return GaugeMetricFamily(name, description, labels=["fleet"])
