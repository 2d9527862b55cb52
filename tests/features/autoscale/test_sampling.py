"""The whole way from a metric to VMs, in a daemon."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import quote

import pytest

from controller.engine.lease.fleet_lease import NoLease
from providers.middleware import Call
from providers.simulated.world.scenario import MetricValue
from tests.engine.daemon.daemon_setup import RecordingProvider
from tests.features.autoscale.sampled_daemon import (
    autoscaled,
    condition,
    count,
    events,
    members,
    publish,
    publish_for,
    run_sampled,
)
from tests.harness.builders import NOW

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from tests.engine.daemon.service_setup import ServiceSetup

pytestmark = pytest.mark.slow
PLAIN = "algorithm: HPA,"
"""Without look-ahead, the count is the demand divided by the target."""


def test_fleet_follows_a_file(tmp_path: Path) -> None:
    """A3, A6: a higher value creates VMs within a minute, and a lower one deletes them after the window."""
    autoscaled(tmp_path, f"{PLAIN} stabilizationMinutes: 15,", cpu=60)

    async def script(setup: ServiceSetup) -> None:
        await publish_for(setup, 12, cpu=100)
        assert len(members(setup)) == 2
        assert await publish_for(setup, 9, lambda: count(setup) == 4, cpu=230) <= 0.75
        await publish_for(setup, 10, cpu=230)
        assert len(members(setup)) == 4
        assert 14 <= await publish_for(setup, 30, lambda: count(setup) == 3, cpu=170) <= 16
        await publish_for(setup, 3, cpu=170)
        assert len(members(setup)) == 3
        assert events(setup, "Rescaled")[-2:] == [
            "from 2 to 4: cpu needs 4 (230 / 60)",
            "from 4 to 3: cpu needs 3 (170 / 60)",
        ]

    setup, _ = run_sampled(tmp_path, script)
    assert setup.lines.named("mistake") == []
    assert len(setup.lines.named("pass")) < 50


def test_file_that_is_no_longer_written(tmp_path: Path) -> None:
    """A4: a low value that has stopped changing is missing after three minutes, is reported, and deletes nothing."""
    autoscaled(tmp_path, PLAIN, cpu=60)

    async def script(setup: ServiceSetup) -> None:
        await publish_for(setup, 5, cpu=230)
        publish(setup, cpu=1)
        await setup.host.sleep(4 * 60)
        late = "cpu is missing: its newest value is older than 3 minutes"
        assert condition(setup, "ScalingActive") == f"False MetricMissing: {late}"
        await setup.host.sleep(40 * 60)
        assert len(members(setup)) == 4
        await publish_for(setup, 1, cpu=230)
        assert events(setup, "MetricMissing", "MetricRestored") == [late, "following cpu"]

    run_sampled(tmp_path, script)


def test_members_that_cannot_be_scraped(tmp_path: Path) -> None:
    """A7: without the values of a third of the members, the demand stays the same and none is deleted."""
    autoscaled(tmp_path, PLAIN, busy=60)

    async def script(setup: ServiceSetup) -> None:
        await publish_for(setup, 5)
        await publish_for(
            setup, 2, lambda: count(setup) > 2, busy=dict.fromkeys(members(setup), 90)
        )
        await setup.until(lambda: len(members(setup)) == 3)
        await publish_for(setup, 16, busy={f"{one}.example:9100": 55 for one in members(setup)[1:]})
        report = setup.state("web").report
        assert report is not None
        assert (report.decisions[""].needs[0].demand, len(members(setup))) == (165, 3)

    run_sampled(tmp_path, script)


def test_fleets_with_the_same_name(tmp_path: Path) -> None:
    """A15: two fleets with the same name have separate values of a metric."""
    autoscaled(tmp_path, PLAIN, own=10)
    text = (tmp_path / "specs" / "web.yaml").read_text()
    other = text.replace("resourceGroup: rg", "resourceGroup: other")

    async def script(setup: ServiceSetup) -> list[int]:
        await setup.until(lambda: len(setup.service.store.view().fleets) == 2)
        for label, value in (("rg/web", 30), ("other/web", 50)):
            fleet = setup.state(label).accepted_spec.fleet
            assert fleet is not None
            publish(setup, quote(fleet.ref.id, safe=""), own=value)
        await setup.host.sleep(60)
        return [count(setup, "rg/web"), count(setup, "other/web")]

    (tmp_path / "specs" / "other.yaml").write_text(other)
    config = 'metrics: {own: {file: "own-{set}.json"}}'
    assert run_sampled(tmp_path, script, config)[1] == [3, 5]


@dataclass(eq=False)
class SlowAzure(RecordingProvider):
    """Takes ten seconds for each read."""

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        await self.clock.sleep(10)
        return await super().on_read(call, call_next)


@pytest.mark.parametrize("seconds", [5, 300])
def test_renamed_fleet_reads_its_own_metric(tmp_path: Path, seconds: int) -> None:
    """A fleet that is renamed during its first pass, or later, follows the metric of its new name."""
    autoscaled(tmp_path, PLAIN, cpu=60)
    spec = tmp_path / "specs" / "web.yaml"
    spec.write_text(spec.read_text().replace("azure: {", "azure: {scaleSet: web, "))

    async def script(setup: ServiceSetup) -> int:
        await setup.host.sleep(seconds)
        spec.write_text(spec.read_text().replace("name: web", "name: shop", 1))
        setup.service.rescan()
        for _ in range(10):
            publish(setup, "web", cpu=60)
            publish(setup, "shop", cpu=230)
            await setup.host.sleep(30)
        return count(setup, "shop")

    assert run_sampled(tmp_path, script, around=SlowAzure)[1] == 4


@dataclass(eq=False)
class SilentMonitor(RecordingProvider):
    """Never answers a question about a metric."""

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        if call is Call.READ_METRIC:
            await asyncio.Event().wait()
        return await super().on_read(call, call_next)


def test_hanging_source_delays_nothing(tmp_path: Path) -> None:
    """A5: while one source never answers, another one scales the fleet out at once."""
    autoscaled(tmp_path, PLAIN, monitor=10, cpu=60)

    async def script(setup: ServiceSetup) -> None:
        await publish_for(setup, 12, cpu=100)
        assert await publish_for(setup, 9, lambda: count(setup) == 4, cpu=230) <= 0.75
        assert "azureMonitor did not answer within 10 s" in condition(setup, "ScalingActive")

    run_sampled(tmp_path, script, around=SilentMonitor)


class MovingLease(NoLease):
    """A lease that another process has while ``is_elsewhere`` is set."""

    is_elsewhere = False

    def pass_refusal(self, key: str) -> str | None:
        return f"another process has {key}" if self.is_elsewhere else None


def test_only_the_holder_reads(tmp_path: Path) -> None:
    """Azure Monitor is asked once a minute, and only by the process that has the lease."""
    autoscaled(tmp_path, PLAIN, monitor=10)
    lease = MovingLease()

    async def script(setup: ServiceSetup) -> list[int]:
        calls = []
        for _ in range(2):
            await setup.host.sleep(10 * 60)
            calls.append(setup.provider.calls[Call.READ_METRIC])
            lease.is_elsewhere = True
        assert count(setup) == 3
        return calls

    scenario = {"metrics": (MetricValue("Requests", 30, since=-3600),)}
    assert run_sampled(tmp_path, script, lease=lease, scenario=scenario)[1] == [10, 10]


def test_past_weeks_come_from_the_source(tmp_path: Path) -> None:
    """With ``learnWeeks``, the fleet grows before a peak that the source has seen in past weeks."""
    autoscaled(tmp_path, "learnWeeks: 2,", monitor=10)
    peaks = [
        MetricValue("Requests", 60, since=start, until=start + 1800)
        for start in (1800 - weeks * 7 * 86400 for weeks in (1, 2))
    ]

    async def script(setup: ServiceSetup) -> None:
        await setup.host.sleep(15 * 60)
        assert count(setup) == 2
        await setup.host.sleep(10 * 60)
        assert count(setup) == 6
        assert setup.provider.calls[Call.READ_METRIC] == 25 + 2

    usual = MetricValue("Requests", 20, since=-3e6)
    run_sampled(tmp_path, script, scenario={"metrics": (usual, *peaks)})


def test_schedule_starts_a_pass(tmp_path: Path) -> None:
    """A11: a schedule begins on time although the next regular pass is an hour away."""
    ready = f'readyAt: "{NOW.hour:02d}:40", until: "{NOW.hour:02d}:50", timeZone: UTC'
    autoscaled(tmp_path, f"schedules: [{{name: opening, {ready}, minReplicas: 5}}],")

    async def script(setup: ServiceSetup) -> float:
        await setup.host.sleep(20 * 60)
        await setup.until(lambda: count(setup) == 5)
        return (setup.host.now - NOW).total_seconds() / 60

    assert run_sampled(tmp_path, script, resync_seconds=3600.0)[1] == pytest.approx(29, abs=0.1)
