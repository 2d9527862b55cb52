"""The daemon meets schedules in virtual time: after a restart, on the day of a clock change, and while a fleet is frozen."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from tests.engine.daemon.daemon_setup import DaemonSetup, accepted_spec, accepted_specs, run_daemon
from tests.harness.scaling_fleet import fleet_of, serving_in
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow
MONDAY = datetime(2026, 11, 23, 7, 25, tzinfo=UTC)
"""08:25 in Berlin."""


def opening(replicas: int, **more: Any) -> dict[str, Any]:
    schedule = {
        "name": "opening",
        "readyAt": "08:55",
        "until": "10:00",
        "timeZone": "Europe/Berlin",
        "minReplicas": replicas,
    }
    return {"minReplicas": 5, "maxReplicas": 40, "schedules": [schedule], **more}


def serve(provider: SimulatedProvider, minutes: float, *specs: Any) -> DaemonSetup:
    """Run a new daemon for some time."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(*specs))
        await setup.clock.sleep(60 * minutes)

    return run_daemon(script, provider)[0]


def region_at(start: datetime) -> SimulatedProvider:
    return SimulatedProvider(SimulatedRegion.fresh(start, seed=1))


@pytest.mark.parametrize("start", one_in(2, [datetime(2027, 3, 28, 6, 25, tzinfo=UTC), MONDAY]))
def test_members_are_ready_in_time(start: datetime) -> None:
    """A11: All 32 VMs serve at 08:55 local time in a new process, also on the day of a clock change."""
    provider, web = region_at(start), fleet_of(autoscale=opening(32))
    serve(provider, 15, web)
    assert serving_in(provider.region, web) == 5
    serve(provider, 15, web)
    assert serving_in(provider.region, web) == 32


@pytest.mark.parametrize(
    ("reason", "members"),
    one_in(
        2,
        [
            (FreezeReason.SPEC_BROKEN, 8),
            (FreezeReason.CLAIMED_TWICE, 5),
            (FreezeReason.NAME_MOVED, 5),
        ],
    ),
)
def test_frozen_fleet_meets_its_schedule(reason: FreezeReason, members: int) -> None:
    """A19: With an invalid spec a schedule is still met, but not if it is unclear whose scale set it is."""
    provider, web = region_at(MONDAY), fleet_of(autoscale=opening(8))
    serve(provider, 12, web)
    serve(provider, 18, accepted_spec(web, Freeze(reason, "frozen")))
    assert serving_in(provider.region, web) == members
