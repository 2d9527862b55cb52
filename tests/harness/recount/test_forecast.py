"""The summary of a plan, compared with the VMs that the simulated region has gained and lost in the end."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest

from controller.core.later_steps import with_later_steps
from controller.core.model.serials import serial_of
from controller.formats.views.plan_rows import totals_of
from controller.spec.values import Fleet, Share, SizeChoice, Update, UpdateStep
from tests.engine.reconcile_setup import a_provider, one_pass
from tests.engine.test_converge import converge_all
from tests.harness.builders import D2AS, D2S, a_fleet, a_pool
from tests.harness.crash import live_members
from tests.harness.thorough import one_in


def random_fleet(rng: random.Random, pools: list[str]) -> Fleet:
    """Return a fleet with random numbers of VMs, sizes and rules for rollouts."""
    surge, missing = rng.choice([(1, None), (3, None), (0, Share(1)), (1, Share(2))])
    update = Update(
        rolling=True,
        max_surge=Share(surge),
        max_unavailable=missing,
        steps=rng.choice([(), (UpdateStep(Share(1), 5),), (UpdateStep(Share(2), 55),)]),
    )
    sized = (
        replace(
            a_pool(rng.randrange(6), name=name), sizes=(SizeChoice(rng.choice([D2S, D2AS]), 0),)
        )
        for name in pools
    )
    return a_fleet(pools=tuple(sized), update=update)


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(20, range(60)))
def test_summary_is_what_happens(seed: int) -> None:
    """After a random edit, exactly as many VMs are created and deleted as the summary of its plan says."""
    rng = random.Random(seed)
    pools = rng.choice([[""], ["front", "db"]])
    provider, fleet = a_provider(), random_fleet(rng, pools)
    converge_all(provider, random_fleet(rng, pools))
    before = set(live_members(provider.region, fleet.ref))
    report = one_pass(fleet, provider, dry_run=True)
    totals = totals_of([with_later_steps(fleet, report.observed, report.memory, report.plan)])
    converge_all(provider, fleet, timeout_seconds=10_000)
    after = set(live_members(provider.region, fleet.ref))
    # A scale-out during a rollout creates VMs with the earlier template, which are deleted again.
    last_before, last = (
        max(map(serial_of, names), default=0) for names in (before, before | after)
    )
    created = last - last_before
    assert (totals.create, totals.delete) == (created, len(before) + created - len(after))
