"""Simulated passes run when they are due until the time is up."""

from __future__ import annotations

import asyncio
import random
from typing import TYPE_CHECKING

import pytest

from controller.engine.daemon.simulation import FleetHistory, simulate_passes
from controller.engine.execute.outcome import Verb
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.scenario import ForeignEdit, Scenario
from tests.harness.builders import NOW, a_fleet

if TYPE_CHECKING:
    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow

HOUR = 3600.0


def simulated(
    *fleets: Fleet, seconds: float = HOUR, scenario: Scenario | None = None
) -> tuple[FleetHistory, ...]:
    """The histories of fleets in a region that is empty at first."""
    region = SimulatedRegion.fresh(NOW, seed=1, scenario=scenario)
    provider, clock = SimulatedProvider(region), region.clock
    work = simulate_passes(
        fleets, provider, clock, random.Random(1), seconds=seconds, resync_seconds=60.0
    )
    histories = asyncio.run(work)
    assert clock.elapsed >= seconds
    return histories


def test_idle_fleet_is_observed_regularly() -> None:
    """A converged fleet is observed every minute or a little later, and not changed."""
    (history,) = simulated(a_fleet())
    (longer,) = simulated(a_fleet(), seconds=2 * HOUR)
    assert history.converged_since == history.first_converged_at is not None
    assert longer.changes == history.changes
    assert HOUR / 72 - 2 <= longer.passes - history.passes <= HOUR / 60


def test_deleted_vm_is_replaced() -> None:
    """A VM that was deleted outside Evenkeel is replaced, and the fleet counts as converged only since then."""
    scenario = Scenario(foreign_edits=(ForeignEdit(1800.0, "web-000001", delete=True),))
    (history,) = simulated(a_fleet(), scenario=scenario)
    assert history.first_converged_at is not None
    assert history.converged_since is not None
    assert history.converged_since > history.first_converged_at
    assert history.changes[Verb.CREATE] == a_fleet().replicas + 1


def test_no_fleets_give_no_history() -> None:
    """Without fleets the result is empty."""
    assert simulated() == ()
