"""In random lives, the planner keeps serving VMs, respects locks, and reaches the spec in the end."""

from __future__ import annotations

import pytest

from controller.core.gate import floor
from tests.harness.fleet_life import FleetLife
from tests.harness.rollout_life import RolloutLife
from tests.harness.simulation.bugs.bug import Bug, apply_bug
from tests.harness.simulation.planted import planted
from tests.harness.thorough import THOROUGH, one_in


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, 400 if THOROUGH else 20, 20))
def test_fleets_keep_serving(first: int) -> None:
    """No life of a small fleet breaks a rule."""
    found = {seed: FleetLife(seed).run() for seed in one_in(5, range(first, first + 20))}
    assert {seed: what for seed, what in found.items() if what} == {}


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(100, range(100)))
def test_large_fleets_keep_serving(seed: int) -> None:
    """Nor does one of a fleet with up to 200 VMs, whose large deletions need approvals."""
    assert not FleetLife(seed, largest=60).run()


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, 400 if THOROUGH else 20, 20))
def test_fleets_serve_during_rollouts(first: int) -> None:
    """Nor does one whose rollouts are paused, restarted and suspended."""
    found = {seed: RolloutLife(seed).run() for seed in one_in(5, range(first, first + 20))}
    assert {seed: what for seed, what in found.items() if what} == {}


@pytest.mark.slow
def test_planted_bug_is_found() -> None:
    """If no VM is kept for availability, some life breaks a rule."""
    with planted("running-deleted-during-scale-out"):
        assert any(FleetLife(seed).run() for seed in range(20))


@pytest.mark.slow
def test_rollout_bug_is_found() -> None:
    """If replaced VMs are deleted before others serve, some life breaks a rule."""
    bug = Bug("VMs are replaced at once", ((floor, "shortage", lambda *_: None),))
    with apply_bug(bug):
        assert any(FleetLife(seed).run() for seed in range(70, 90))
