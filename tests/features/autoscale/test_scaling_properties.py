"""What holds for every decision, with random rules, demand and faults of the metrics."""

from __future__ import annotations

import math
import random
from collections.abc import Iterator
from dataclasses import replace
from datetime import time

import pytest

from controller.core.autoscale.decision import Decision
from controller.core.model.autoscale import Members
from controller.core.model.metric_samples import Sample
from controller.spec.values import Algorithm, Autoscale, Schedule
from tests.features.autoscale.decisions import BY_BOTH, MINUTE, DecidedPool, stored
from tests.harness.thorough import one_in

SEEDS = pytest.mark.parametrize("seed", one_in(20, range(300)))
WRONG = (math.nan, math.inf, -math.inf, -1.0)

pytestmark = pytest.mark.slow


def random_rules(rng: random.Random) -> Autoscale:
    least, most = rng.choice([0, 1, 3]), rng.choice([12, 60, 1000])
    return replace(
        BY_BOTH,
        min_replicas=least,
        max_replicas=most,
        schedules=(Schedule("night", 12, time(1), time(1, 30)),) * rng.randrange(2),
        stabilization=rng.choice([1, 5, 15, 25]) * MINUTE,
        fallback_replicas=rng.choice([None, 8]),
        algorithm=rng.choice(list(Algorithm)),
    )


def life(pool: DecidedPool, rng: random.Random) -> Iterator[tuple[Decision, float | None]]:
    """Yield three hours of decisions, each with the CPU demand if its sample was a correct one."""
    demand = 60.0 * pool.state.count
    while len(pool.counts) < 360:
        demand = min(demand * rng.choice([0.3, 0.6, 0.9, 1, 1.5]) + rng.choice([0, 60]), 50_000)
        kind = rng.choice(["right"] * 6 + ["wrong", "late", "early", "spike"])
        pool.members = Members(meltdown=rng.random() < 0.1, stuck=rng.choice([0, 0, 0, 2]))
        for _ in range(rng.choice([1, 3, 10, 50])):
            total = demand * rng.uniform(0.97, 1.03)
            value = {
                "right": total,
                "wrong": rng.choice(WRONG),
                "late": Sample(pool.now - 4 * MINUTE, 0),
                "early": Sample(pool.now + 600 * MINUTE, 0),
                "spike": (total + 1) * rng.choice([10, 1e6, 1e300]),
            }[kind]
            is_read = kind in {"right", "spike"}
            yield pool.run(0.5, cpu=value, requests=100), value if is_read else None


@SEEDS
def test_scale_in_is_always_justified(seed: int) -> None:
    """The count stays within its limits, and falls only with a usable value, by a quarter at most, to what the window needs."""
    rng = random.Random(seed)
    rules = random_rules(rng)
    pool = DecidedPool(rules, stored(rng.randint(8, rules.max_replicas)))
    window = 2 * (rules.stabilization // MINUTE)
    before, demands = [], []
    for decision, demand in life(pool, rng):
        before.append(decision.previous)
        demands.append(demand)
        assert rules.min_replicas <= decision.minimum <= decision.count <= rules.max_replicas
        assert decision.reason
        if decision.count < decision.previous:
            assert demand is not None
            assert not pool.members.meltdown
            assert len(demands) > window
            assert 60 * decision.count >= max(one or 0 for one in demands[-window:])
            highest = max(before[-max(30, window) :])
            assert decision.count >= min(0.75 * highest, highest - 1)


@SEEDS
def test_state_changes_only_with_count(seed: int) -> None:
    """The stored state changes only with the count, and stays small."""
    rng = random.Random(seed)
    pool = DecidedPool(random_rules(rng), stored(10))
    state = pool.state
    for decision, _ in life(pool, rng):
        assert (decision.state == state) == (decision.count == decision.previous)
        assert len(decision.state.peaks) <= 2
        state = decision.state


@SEEDS
def test_constant_demand_settles(seed: int) -> None:
    """With constant demand, the count moves in one direction and ends within the tolerance of what is needed."""
    rng = random.Random(seed)
    rules = replace(random_rules(rng), schedules=(), max_replicas=60, stabilization=5 * MINUTE)
    needed = rng.uniform(12, 50)
    pool = DecidedPool(rules, stored(rng.randint(1, 60)))
    count = pool.run(110, cpu=60 * needed, requests=0).count
    assert pool.counts in (sorted(pool.counts), sorted(pool.counts, reverse=True))
    assert needed / 1.1 <= count <= needed / 0.9 + 1
