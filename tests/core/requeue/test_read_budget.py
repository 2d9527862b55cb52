"""List requests for observations, and the resync interval that they allow."""

from __future__ import annotations

import random

import pytest

from controller.core.requeue.read_budget import (
    LISTS_PER_SECOND,
    ReadBudget,
    compute_resync,
    list_pages,
)
from controller.core.requeue.schedule import Resync, Urgency
from tests.harness.thorough import one_in


def test_few_fleets_keep_the_resync_interval() -> None:
    """Forty fleets in one region are observed at the configured interval."""
    resync = compute_resync(60, [1] * 40)
    assert (resync.seconds, resync.why) == (60, "")


def test_many_fleets_lengthen_the_resync_interval() -> None:
    """Two thousand fleets are observed less often, at less than a fifth of Azure's rate, and the reason is given."""
    resync = compute_resync(60, [1] * 2000)
    assert 2000 / resync.seconds < LISTS_PER_SECOND / 5
    assert resync.why == (
        "resync every 2500 s instead of 60 s: observing all fleets in this region once takes 2000 list requests, "
        "and resyncs may use a fifth of Azure's limit"
    )


@pytest.mark.parametrize(("members", "pages"), [(0, 1), (1, 1), (48, 1), (49, 2), (1000, 21)])
def test_pages_of_a_list(members: int, pages: int) -> None:
    """A list takes one request per 48 VMs, the fewest that Azure has put on a page, and at least one."""
    assert list_pages(members) == pages


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(5, range(5)))
def test_observations_keep_to_their_shares(seed: int) -> None:
    """Resyncs use at most a fifth of Azure's bucket, and all observations together at most half."""
    print(f"seed {seed}")
    rng = random.Random(seed)
    now, budget = 0.0, ReadBudget.full(0.0)
    taken = dict.fromkeys(Urgency, 0)
    while now < 3600:
        now += rng.random()
        budget = budget.at(now)
        for urgency in (Urgency.RESYNC, Urgency.FOLLOW_UP):
            for _ in range(rng.randrange(8)):
                pages = rng.randrange(1, 4)
                if budget.wait(urgency, pages) <= 0:
                    budget = budget.less(urgency, pages)
                    taken[urgency] += pages
    fifth, half = 180 + 3600 * 1.0, 450 + 3600 * 2.5
    assert 0.95 * fifth < taken[Urgency.RESYNC] <= fifth
    assert 0.95 * half < sum(taken.values()) <= half


def test_empty_budget_gives_the_wait() -> None:
    """An empty bucket gives the seconds until the next observation, which may start after them."""
    budget = ReadBudget.full(0.0)
    for _ in range(180):
        assert budget.wait(Urgency.RESYNC, 1) == 0
        budget = budget.less(Urgency.RESYNC, 1)
    assert budget.wait(Urgency.RESYNC, 1) == pytest.approx(1.0)
    assert budget.wait(Urgency.CHANGE, 1) == 0
    assert budget.at(1.0).wait(Urgency.RESYNC, 1) == pytest.approx(0.0)
    assert budget.at(-50.0).resyncs.tokens == budget.resyncs.tokens


def test_resyncs_may_use_their_whole_share() -> None:
    """Fleets that need exactly the share of resyncs are observed at the configured interval."""
    assert compute_resync(60.0, [48]) == Resync(60.0, 60.0)


def test_resyncs_count_against_both_buckets() -> None:
    """Urgent observations count only against the larger bucket, resyncs against both; both refill with time."""
    full = ReadBudget.full(0.0)
    assert (full.resyncs.tokens, full.total.tokens) == (180.0, 450.0)
    worked = full.less(Urgency.CHANGE, 100)
    assert (worked.resyncs.tokens, worked.total.tokens) == (180.0, 350.0)
    rested = worked.less(Urgency.RESYNC, 180)
    assert (rested.resyncs.tokens, rested.total.tokens) == (0.0, 170.0)
    assert (rested.wait(Urgency.RESYNC, 10), rested.wait(Urgency.CHANGE, 170)) == (10.0, 0.0)
    later = rested.at(20.0)
    assert (later.resyncs.tokens, later.total.tokens) == (20.0, 220.0)
    assert (later.at(10.0), later.at(9_999.0).total.tokens) == (later, 450.0)


def test_oversized_observation_waits_for_full_bucket() -> None:
    """An observation that costs more than the bucket holds waits until it is full, not forever."""
    empty = ReadBudget.full(0.0).less(Urgency.CHANGE, 450)
    assert empty.wait(Urgency.CHANGE, 1_000) == 180.0
