"""A run says which expected events and pairs of features it has not shown."""

from __future__ import annotations

from tests.harness.simulation.coverage import (
    EXPECTED,
    not_covered,
    pair_table,
    pairs_in,
    unmet_pairs,
)
from tests.harness.simulation.spec_traits import FEATURES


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
