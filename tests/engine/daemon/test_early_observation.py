"""Daemons observe the fleets of an ended one before its leases end, and change them only afterwards."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from benchmarks.large_region import spec_text
from benchmarks.scale.table import Size
from benchmarks.scale.virtual_azure import VirtualAzure
from controller.engine.lease import presence
from controller.web.fleet_health import health_of

if TYPE_CHECKING:
    from pathlib import Path

    from benchmarks.scale.virtual_azure import VirtualDaemon

pytestmark = pytest.mark.slow

SIZE = Size(fleets=10, members=2)


async def first_has_all(azure: VirtualAzure, count: int) -> list[VirtualDaemon]:
    """Daemons of which the first holds all fleets, because the others are new. It has just renewed its leases."""
    azure.many_fleets = SIZE.fleets
    daemons = [azure.start("state-0", resync_seconds=3600)]
    await azure.clock.sleep(1)
    daemons += [azure.start(f"state-{n}", resync_seconds=3600) for n in range(1, count)]
    await azure.clock.sleep(15)
    assert daemons[0].count_observed() == SIZE.fleets
    return daemons


def test_observed_before_the_takeover(tmp_path: Path) -> None:
    """Each fleet is listed once before the leases end. Only one that needs a change is listed again, and changed afterwards."""

    async def story(azure: VirtualAzure) -> None:
        killed, *others = await first_has_all(azure, 3)
        lists, changes = azure.requests["list"], len(azure.changes)
        killed.kill()
        azure.lose_vm("f0003")
        await azure.clock.sleep(30)
        assert [one.held for one in others] == [[], []]
        assert sum(one.count_observed() for one in others) == SIZE.fleets
        assert (azure.requests["list"], len(azure.changes)) == (lists + SIZE.fleets, changes)
        assert await azure.seconds_to_creation("f0003") < 30
        states = [state for one in others for state in one.held]
        assert [one.has_lease for one in states] == [True] * SIZE.fleets
        assert [one.name for one in states if one.passes > 1 or one.working] == ["f0003"]

    VirtualAzure(SIZE, tmp_path).run(story)


def test_schedule_after_the_takeover(tmp_path: Path) -> None:
    """A schedule that begins long before the next resync is kept, although the fleet was only observed early."""
    schedule = '{name: opening, readyAt: "12:20", until: "14:00", minReplicas: 3}'
    scaled = (
        f"autoscale: {{minReplicas: 2, maxReplicas: 3, timeZone: UTC, schedules: [{schedule}]}}"
    )

    async def story(azure: VirtualAzure) -> None:
        text = spec_text("f0003", 2).replace("replicas: 2", scaled)
        (tmp_path / "specs" / "f0003.yaml").write_text(text)
        killed, other = await first_has_all(azure, 2)
        killed.kill()
        await azure.until(lambda: len(other.held) == SIZE.fleets, step=1)
        assert await azure.seconds_to_creation("f0003") < 20 * 60

    VirtualAzure(SIZE, tmp_path).run(story)


def test_early_plan_is_no_result(tmp_path: Path) -> None:
    """Until a fleet that needs a change has had its pass, the page does not say that the daemon runs with --dry-run."""

    async def story(azure: VirtualAzure) -> None:
        killed, other = await first_has_all(azure, 2)
        killed.kill()
        azure.lose_vm("f0003")
        await azure.until(lambda: other.count_observed() == SIZE.fleets)
        await azure.until(lambda: len(other.held) == SIZE.fleets, step=0.05)
        state = other.service.store.view().fleet("f0003")
        assert state.report.dry_run
        assert "--dry-run" not in health_of(state).next_step
        assert await azure.seconds_to_creation("f0003") < 5

    VirtualAzure(SIZE, tmp_path).run(story)


def test_loss_among_waiting_fleets(tmp_path: Path) -> None:
    """While fleets wait for their first pass after a takeover, one that loses a VM does not wait for the regular summary."""

    async def story(azure: VirtualAzure) -> None:
        azure.latency, azure.graph_lag = 4, 0
        killed = azure.start("state-0")
        await azure.clock.sleep(1)
        killed.kill()
        other = azure.start("state-1")
        await azure.until(lambda: other.held, step=1)
        summaries, last = azure.requests["count"], other.held[-1]
        await azure.until(lambda: azure.requests["count"] > summaries)
        azure.lose_vm(last.name)
        seconds = await azure.until(lambda: other.service.store.fleet(last.key).working)
        assert seconds < 30, "summaries are 30 seconds apart at other times"

    VirtualAzure(Size(50, 1), tmp_path).run(story)


def test_false_alarm(tmp_path: Path) -> None:
    """If the silent daemon returns, it keeps its fleets, and a later takeover does not rely on the early observations."""

    async def story(azure: VirtualAzure) -> None:
        first, second = await first_has_all(azure, 2)
        first.kill()
        await azure.until(lambda: second.count_observed() == SIZE.fleets)
        first.reconnect()
        await azure.clock.sleep(12)
        assert (len(first.held), second.held) == (SIZE.fleets, [])
        since = azure.clock.now
        await first.stop()
        await azure.clock.sleep(15)
        assert second.count_observed(since) == SIZE.fleets

    VirtualAzure(SIZE, tmp_path).run(story)


@pytest.mark.parametrize(("fleets", "leases"), [(9, 0), (10, 1)])
def test_short_lease_only_with_many_fleets(tmp_path: Path, fleets: int, leases: int) -> None:
    """Only a daemon with many fleets holds the short lease, and a clean shutdown removes it."""

    def count(azure: VirtualAzure) -> int:
        return sum(one.name.startswith(presence.ALIVE) for one in azure.leases.records())

    async def story(azure: VirtualAzure) -> None:
        azure.many_fleets = SIZE.fleets
        daemon = azure.start(dry_run=True)
        await azure.clock.sleep(6)
        assert count(azure) == leases
        await daemon.stop()
        assert count(azure) == 0

    VirtualAzure(Size(fleets, 1), tmp_path).run(story)
