"""The gauges of pools with ``autoscale`` or an override, from their last decision."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import GaugeMetricFamily

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from prometheus_client.core import Metric

    from controller.core.autoscale.decision import Decision
    from controller.engine.daemon.state_store import FleetState

_GAUGES = {
    "replicas": ("VMs that the pool should have, with what sets that number.", "cause"),
    "wanted_replicas": ("VMs that the pool would have without maxReplicas.",),
    "min_replicas": (
        "The highest minimum in force: of the spec, a schedule, an override or the fallback.",
    ),
    "max_replicas": ("maxReplicas of the spec.",),
    "startup_seconds": ("Time until a new VM serves: the 90th percentile of the last 20.",),
    "override_end_timestamp_seconds": ("End of the override, if there is one.",),
    "demand": ("Total of the metric; no value while it is missing.", "metric"),
    "target": ("targetPerMember of the metric.", "metric"),
    "needed_replicas": ("VMs that the metric needs; no value while it is missing.", "metric"),
    "metric_missing": (
        "1 while the metric cannot be used, so that the pool does not shrink.",
        "metric",
    ),
}


def scaling_gauges(fleets: Sequence[tuple[str, FleetState]]) -> Iterator[Metric]:
    """Yield the gauges of these fleets, each given with its label."""
    families = {
        name: GaugeMetricFamily(f"evenkeel_scaling_{name}", text, labels=["fleet", "pool", *more])
        for name, (text, *more) in _GAUGES.items()
    }
    for label, state in fleets:
        report, fleet = state.last_plan_report, state.accepted_spec.fleet
        pools = fleet.pools if fleet else ()
        maximum = {one.name: one.autoscale.max_replicas for one in pools if one.autoscale}
        for pool, decision in report.decisions.items() if report else ():
            for name, value, *more in _values(decision, maximum.get(pool)):
                if value is not None:
                    families[name].add_metric([label, pool, *more], value)
    yield from families.values()


def _values(
    one: Decision, maximum: int | None
) -> Iterator[tuple[str, float | None] | tuple[str, float | None, str]]:
    override = one.state.override
    yield "replicas", one.count, str(one.cause)
    yield "wanted_replicas", one.wanted
    yield "min_replicas", one.minimum
    yield "max_replicas", maximum
    yield "startup_seconds", one.state.startup.typical.total_seconds()
    yield "override_end_timestamp_seconds", override.until.timestamp() if override else None
    for need in one.needs:
        yield "demand", need.demand, need.name
        yield "target", need.target, need.name
        yield "needed_replicas", need.wish, need.name
        yield "metric_missing", bool(need.missing), need.name
