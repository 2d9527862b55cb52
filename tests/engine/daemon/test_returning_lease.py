"""A daemon that gets a fleet back does not know how its VMs have been meanwhile."""

from __future__ import annotations

from datetime import timedelta

import pytest

from controller.core.context.memory_updates import after_handover
from controller.engine.lease.fleet_lease import NoLease
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world.companions import FailedProbe
from providers.simulated.world.scenario import HealthFault
from tests.engine.daemon.daemon_setup import DaemonSetup, accepted_specs, run_daemon
from tests.features.companions.companion_fleet import CompanionFleet
from tests.harness.running_fleet import NEW, RunningFleet, quick, vm

pytestmark = pytest.mark.slow
GRACE = timedelta(minutes=10).total_seconds()


class _Lease(NoLease):
    """A lease that another process has while ``number`` is 0."""

    number = 1

    def tenure(self, _key: str) -> int:
        return self.number

    def pass_refusal(self, _key: str) -> str | None:
        return None if self.number else "another process has the lease"


def _web() -> RunningFleet:
    web = RunningFleet(repair={"graceMinutes": 10, "actions": ["Replace"]})
    web.skip(120)
    return web


async def _see_failure(setup: DaemonSetup, web: RunningFleet) -> None:
    setup.daemon.accept(accepted_specs(web.fleet))
    await setup.until(lambda: setup.converged("web"))
    web.scenario(unhealthy=(HealthFault(vm(1)),))
    await setup.until(lambda: not setup.converged("web"))


def test_second_failure_gets_its_grace_period() -> None:
    """A VM that fails just before a handover, and again when the lease returns, is replaced only after a whole grace period."""
    web, lease = _web(), _Lease()

    async def story(setup: DaemonSetup) -> float:
        await _see_failure(setup, web)
        lease.number = 0
        web.scenario(unhealthy=())
        await setup.clock.sleep(3600)
        web.scenario(unhealthy=(HealthFault(vm(1)),))
        lease.number = 2
        return await setup.until(lambda: vm(4) in web.vms)

    _, waited = run_daemon(story, SimulatedProvider(web.region), fleet_lease=lease)
    assert GRACE <= waited < 2 * GRACE


def test_unsteady_lease_prevents_no_repair() -> None:
    """A VM is replaced although the lease never lasts for a whole grace period."""
    web, lease = _web(), _Lease()

    async def story(setup: DaemonSetup) -> None:
        await _see_failure(setup, web)
        for _ in range(8):
            lease.number += 1
            await setup.clock.sleep(GRACE / 4)

    run_daemon(story, SimulatedProvider(web.region), fleet_lease=lease)
    assert vm(4) in web.vms


def test_failed_probe_outlasts_a_handover() -> None:
    """A VM that failed its probe does not become available by a new tenure while the pool cannot be read."""
    web = CompanionFleet(update=quick(progressDeadlineMinutes=8))
    web.scenario(failed_probes=(FailedProbe(image=NEW),))
    web.edit(NEW)
    web.until(lambda: "does not show" in web.said)
    web.fail("forbidden")
    web.run(2)
    web.memory = after_handover(web.memory, web.region.clock.now)
    web.run(40)
    assert web.names("delete") == []
