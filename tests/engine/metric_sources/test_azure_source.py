"""Metrics from Azure Monitor, read by the Azure provider from the emulator."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.metric_samples import Sample
from controller.engine.metric_sources.azure_source import (
    CALLS_PER_HOUR,
    AzureMonitorSource,
    intervals,
)
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.reading import MetricError, Reading
from providers.errors import Throttled
from providers.simulated.world.scenario import MetricValue, Scenario, Window
from tests.harness.builders import NOW
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.fakes.fake_arm import Reply, azure_setup
from tests.providers.cloud_under_test import create_instance, create_scale_set
from tests.providers.region_setup import REF, run

CPU, MINUTE = "Percentage CPU", timedelta(minutes=1)


def source(provider: Any, **more: Any) -> AzureMonitorSource:
    definition = MetricDefinition(SourceKind.AZURE_MONITOR, location="{set}", query=CPU, **more)
    return AzureMonitorSource(definition, {"fleet": "web", "set": REF.id}, REF, provider)


def cloud_with(*values: MetricValue, **more: Any) -> EmulatedCloud:
    cloud = EmulatedCloud()
    cloud.region.use(Scenario(metrics=values, **more))
    cloud.advance(3600)
    return cloud


def read(cloud: EmulatedCloud, **more: Any) -> Reading:
    return run(source(cloud.provider, **more).read(cloud.region.clock.now))


@pytest.mark.parametrize("zero", [False, True])
def test_unpublished_minutes_are_skipped(*, zero: bool) -> None:
    """The value is that of the last published minute, also if Azure shows later ones as 0."""
    cloud = cloud_with(MetricValue(CPU, 55, delay=180, zero_until_published=zero))
    assert read(cloud, aggregation="Total") == Reading(cloud.region.clock.now - 3 * MINUTE, 55)


def test_true_zero_is_seen_later() -> None:
    """A value of 0 counts when it is five minutes old."""
    cloud = cloud_with(MetricValue(CPU, 0))
    assert read(cloud) == Reading(cloud.region.clock.now - 5 * MINUTE, 0)


def test_values_of_many_members() -> None:
    """All members have a value, beyond Azure's default of ten series, from the last minute that all have published."""
    names = [f"web-{number:06d}" for number in range(12)]
    cloud = cloud_with(*(MetricValue(CPU, 9, instance=one, delay=60) for one in names[1:]))
    late = MetricValue(CPU, 9, instance=names[0], delay=120)
    cloud.region.use(Scenario(metrics=(*cloud.region.scenario.metrics, late)))
    assert read(cloud, per_member="VMName").by_label == dict.fromkeys(names, 9)


def test_history_adds_members() -> None:
    """The history has the total and the number of members of each minute of a past week."""
    past = [MetricValue(CPU, 20, instance=name, since=-1e6, until=0) for name in "ab"]
    cloud = cloud_with(*past)
    start = cloud.region.clock.start - timedelta(days=7)
    found = run(source(cloud.provider, per_member="VMName").history(start, start + MINUTE))
    assert found == [Sample(start, 40, 2, 2), Sample(start + MINUTE, 40, 2, 2)]


@pytest.mark.parametrize(
    ("scenario", "words"),
    [
        ({"metrics_forbidden": (Window(),)}, "Microsoft.Insights/metrics/read .* older role"),
        ({"metrics": (MetricValue("Other", 1),)}, "Valid metrics: Other"),
        ({"metrics": (MetricValue(CPU, 1, until=60),)}, "no value of the last 12 minutes"),
    ],
)
def test_missing_metric(scenario: dict[str, Any], words: str) -> None:
    """An older role, a wrong name and a metric without recent values are errors that say so."""
    cloud = cloud_with()
    cloud.region.use(Scenario(**scenario))
    with pytest.raises(MetricError, match=words):
        read(cloud)


def test_failed_query_with_status_200() -> None:
    """The error that Azure reports inside a successful answer is shown."""
    failed = {"timeseries": [], "errorCode": "InvalidSamplingType", "errorMessage": "not found"}
    setup = azure_setup(lambda _sent: Reply(200, {"value": [failed]}))
    with pytest.raises(MetricError, match="InvalidSamplingType: not found"):
        run(source(setup.provider).read(NOW))


def test_retry_after_is_kept() -> None:
    """After a 429, the metric is not asked for again before the time that Azure names, but other reads continue."""
    refusal = {"error": {"code": "TooManyRequests", "message": "slow down"}}
    setup = azure_setup(lambda _sent: Reply(429, refusal, {"Retry-After": "300"}))
    metric = source(setup.provider)
    for words in ("slow down", "refuses requests until"):
        with pytest.raises(MetricError, match=words):
            run(metric.read(NOW))
    assert len(setup.transport.sent) == 1
    with pytest.raises(Throttled, match="slow down"):
        run(setup.provider.addresses(REF.resource_group_id, REF.location))


def test_retry_after_with_clock_set_back() -> None:
    """A wait that was noted while the clock was a day ahead does not last for that day."""
    refusal = {"error": {"code": "TooManyRequests", "message": "slow down"}}
    setup = azure_setup(lambda _sent: Reply(429, refusal, {"Retry-After": "300"}))
    metric = source(setup.provider)
    with pytest.raises(MetricError, match="slow down"):
        run(metric.read(NOW))
    # The request reaches the adapter, whose own wait does not depend on the time of day.
    with pytest.raises(MetricError, match="OwnRateLimit"):
        run(metric.read(NOW - timedelta(days=1)))


@pytest.mark.parametrize(("metrics", "weeks"), [(1, 0), (160, 0), (161, 0), (1000, 3)])
def test_calls_stay_within_the_limit(metrics: int, weeks: int) -> None:
    """Metrics are read every minute, or less often if their subscription would exceed its calls an hour."""
    found = intervals([("busy", weeks)] * metrics + [("other", 0)])
    assert metrics * (3600 / found["busy"] + weeks) <= CALLS_PER_HOUR + 1e-6 < 12_000
    assert (found["other"], found["busy"] == 60) == (60, metrics <= 160)


def test_addresses_of_members() -> None:
    """The provider finds the VM of each private address."""
    cloud = EmulatedCloud()
    create_scale_set(cloud)
    for name in ("web-000001", "web-000002"):
        create_instance(cloud, name)
    found = run(cloud.provider.addresses(REF.resource_group_id, REF.location))
    assert found == {"10.0.0.4": "web-000001", "10.0.0.5": "web-000002"}


def test_unpublished_zero_of_a_member() -> None:
    """Members whose minutes are published later than the others' do not count as idle; one that is idle does."""
    values = (
        MetricValue(CPU, 60, instance="early", delay=60),
        MetricValue(CPU, 60, instance="late", delay=240, zero_until_published=True),
        MetricValue(CPU, 0, instance="idle", delay=60),
    )
    assert read(cloud_with(*values), per_member="VMName").by_label == {"early": 60, "idle": 0}
