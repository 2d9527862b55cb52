"""The simulation shows everything that it is made for, so that a fault without effect is noticed."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.harness.simulation.coverage import (
    ENOUGH_SEEDS,
    EXPECTED,
    not_covered,
    pair_table,
    pairs_in,
    unmet_pairs,
)
from tests.harness.simulation.drawing import draw
from tests.harness.simulation.spec_traits import FEATURES
from tests.harness.thorough import THOROUGH


def test_missing_events_are_returned() -> None:
    """Expected events that were not counted are returned."""
    assert not_covered({}) == sorted(EXPECTED)
    assert not_covered({**dict.fromkeys(EXPECTED, 1), "torn trail": 0}) == ["torn trail"]


def test_table_tells_rejected_from_unmet_pairs() -> None:
    """A pair without a run is missing and shown as 0 only if ``validate`` accepts it."""
    met = dict.fromkeys(pairs_in(FEATURES), 7) | {"quorum+autoscale": 0, "pools+autoscale": 0}
    assert unmet_pairs(met) == ["pools+autoscale"]
    (row,) = [line for line in pair_table(met) if line.endswith(" autoscale")]
    assert row.split()[:4] == ["-", "7", "0", "7"]


@pytest.mark.slow
@pytest.mark.skipif(not THOROUGH, reason="draws 2,000 runs; `make thorough` does")
def test_all_valid_pairs_are_drawn() -> None:
    """Among as many seeds as a run needs for its check of coverage, each pair of features that is valid is drawn."""
    met = Counter(
        pair for seed in range(ENOUGH_SEEDS) for pair in pairs_in(draw(seed).traits.names)
    )
    assert unmet_pairs(met) == []
