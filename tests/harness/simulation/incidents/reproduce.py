"""Run the scenario of an incident twice: with all guards, and without the ones that prevent it."""

from __future__ import annotations

from dataclasses import dataclass

from tests.harness.simulation.planted import BUGS, Detection, detect
from tests.harness.simulation.trace import Record
from tests.harness.simulation.world import failure_report, simulate

_SEEDS = 20
"""With random faults, not every seed shows a bug."""


@dataclass(frozen=True, slots=True)
class Reproduction:
    """Results of both runs: ``guarded`` is the record with all guards, ``found`` the violation without them."""

    guarded: Record
    found: Detection


def reproduce(bug: str, seed: int = 0) -> Reproduction:
    """Run the scenario of a planted bug with it, from a seed on until it is found. Without the bug there must be no violation."""
    planted = BUGS[bug]
    found = next(filter(None, (detect(bug, tried) for tried in range(seed, seed + _SEEDS))), None)
    assert found is not None, f"{planted.description}: not found"
    result = simulate(found.seed, planted.search.options_of(found.seed), planted.script)
    assert result.ok, failure_report(result)
    return Reproduction(result.record, found)
