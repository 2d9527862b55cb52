"""In a simulated region that runs a thousand times as fast, timeouts and heartbeats still use real seconds."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.engine.daemon.daemon import HEARTBEAT_SECONDS
from controller.engine.daemon.worker import PASS_SECONDS
from controller.web.health import live_checks
from tests.engine.daemon.daemon_setup import RecordingProvider
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.harness.fakes.daemon_process import write_spec

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from providers.base import OrphanQuery, ScaleSetRef, ScaleSetSnapshot

pytestmark = pytest.mark.slow

SPEED = 1000.0


class SlowProvider(RecordingProvider):
    """A platform that takes ten real seconds for a list: three hours of the region."""

    seconds = 10.0

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        await self.clock.sleep(self.seconds)
        return await super().observe(ref, names, leftovers)


class HangingProvider(SlowProvider):
    """A platform that answers after a real hour."""

    seconds = 3600.0


def test_slow_pass_is_not_stuck(tmp_path: Path) -> None:
    """At ``--speed 1000`` a pass of ten seconds, three hours of the region, counts neither as dead nor as hanging."""
    write_spec(tmp_path / "specs", "web", 1)

    async def script(setup: ServiceSetup) -> list[str]:
        found: list[str] = []
        for _ in range(60):
            await setup.host.sleep(1.0)
            found += (
                check.problem for check in live_checks(setup.service.liveness) if check.problem
            )
        return found

    setup, problems = run_service(tmp_path, script, SPEED, around=SlowProvider)
    assert problems == []
    assert setup.lines.named("stuck") == []
    assert setup.state("web").passes >= 2


def test_hanging_pass_times_out_at_any_speed(tmp_path: Path) -> None:
    """A pass that hangs is cancelled after a quarter of a real hour."""
    write_spec(tmp_path / "specs", "web", 1)

    async def script(setup: ServiceSetup) -> float:
        return await setup.until(lambda: setup.failures("web") > 0)

    setup, took = run_service(tmp_path, script, SPEED, around=HangingProvider)
    assert abs(took - PASS_SECONDS) < 1
    assert setup.lines.named("stuck") == []


def test_heartbeats_do_not_follow_the_speed(tmp_path: Path) -> None:
    """Heartbeats and disk checks are no more frequent in a fast region."""
    write_spec(tmp_path / "specs", "web", 1)

    async def script(setup: ServiceSetup) -> tuple[int, int]:
        await setup.until(lambda: setup.converged("web"))
        before = (setup.notifier.messages, setup.host.disk_checks)
        await setup.host.sleep(20)
        return setup.notifier.messages - before[0], setup.host.disk_checks - before[1]

    _, (heartbeats, disk_checks) = run_service(tmp_path, script, SPEED)
    assert abs(heartbeats - 20 / HEARTBEAT_SECONDS) <= 1
    assert abs(disk_checks - 2) <= 1
