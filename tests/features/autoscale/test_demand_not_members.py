"""The count follows demand, whatever rollouts and failures do to the number of VMs that serve."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.autoscale import Members
from controller.core.model.metric_samples import Sample
from controller.spec.values import Algorithm, Autoscale
from tests.features.autoscale.decisions import BY_CPU, MINUTE, MONDAY, DecidedPool, stored
from tests.features.autoscale.test_scaling_fleets import MeasuredFleet
from tests.harness.running_fleet import NEW, quick, template

BY_HPA = replace(BY_CPU, algorithm=Algorithm.HPA, stabilization=5 * MINUTE)
ALGORITHMS = pytest.mark.parametrize("rules", [BY_CPU, BY_HPA], ids=["LookAhead", "HPA"])


def serve(pool: DecidedPool, minutes: float, members: int, each: float) -> int:
    """Let this many members serve with the same value, and return the count."""
    for _ in range(round(minutes * 2)):
        pool.run(0.5, cpu=Sample.of_average(pool.now + MINUTE / 2, each, members))
    return pool.state.count


@ALGORITHMS
@pytest.mark.parametrize("serving", [10, 16, 6])
@pytest.mark.parametrize("memory", [55, 65])
def test_memory_keeps_the_count(rules: Autoscale, serving: int, memory: int) -> None:
    """If each VM has the same value however many serve, more or fewer of them for an hour change no count."""
    pool = DecidedPool(rules, stored(8), Members(8, is_being_replaced=True))
    for minutes, members in ((20, 8), (60, serving), (5, 8), (5, serving), (20, 8)):
        serve(pool, minutes, members, memory)
    assert set(pool.counts) == {8}


@ALGORITHMS
def test_shared_load_keeps_the_count(rules: Autoscale) -> None:
    """If surge VMs take over load for an hour, that is no reason for a scale-in, and their end is no trend."""
    pool = DecidedPool(rules, stored(8), Members(8))
    for minutes, members in ((20, 8), (60, 10), (20, 8)):
        serve(pool, minutes, members, 480 / members)
    assert set(pool.counts) == {8}


def test_demand_is_followed_beside_surge() -> None:
    """If the serving VMs are overloaded although some are surge, their whole total counts."""
    pool = DecidedPool(BY_HPA, stored(8), Members(8))
    serve(pool, 10, 10, 48)
    assert serve(pool, 1, 10, 96) == 16


def test_raised_minimum_is_no_trend() -> None:
    """VMs that were added for another reason raise the total of a metric such as memory, but ask for no more."""
    pool = DecidedPool(BY_CPU, stored(8), Members(8))
    serve(pool, 20, 8, 55)
    pool.rules = replace(BY_CPU, min_replicas=12)
    serve(pool, 5, 8, 55)
    assert serve(pool, 20, 12, 55) == max(pool.counts) == 12


def test_returning_demand_keeps_leaving_vms() -> None:
    """VMs that a scale-in has not deleted yet are no surge."""
    pool = DecidedPool(BY_HPA, stored(6), Members(8, highest=8))
    assert serve(pool, 1, 8, 60) == 8


def test_vms_without_quota_keep_no_count() -> None:
    """VMs that were never created do not stop a scale-in to what the others need."""
    pool = DecidedPool(BY_HPA, stored(12), Members(8))
    assert serve(pool, 60, 8, 60) == 8


@pytest.mark.parametrize(("is_shared", "count"), [(False, 8), (True, 12)])
def test_past_surge_is_not_learned(*, is_shared: bool, count: int) -> None:
    """A total of last week counts if it rose with the load, and not if it rose with the number of VMs."""
    pool = DecidedPool(replace(BY_HPA, learn_weeks=1), stored(8), Members(8))
    for minute in range(-30, 90):
        members = 12 if 10 <= minute < 40 else 8
        load = 720 if 15 <= minute < 35 else 440
        total = load if is_shared else 55 * members
        at = MONDAY + timedelta(weeks=-1, minutes=minute)
        pool.history.append(Sample(at, total, members, members))
    serve(pool, 15, 8, 55)
    assert max(pool.counts) == count


@pytest.mark.slow
@pytest.mark.parametrize(
    "update", [{"maxSurge": "50%"}, {"maxSurge": 0, "maxUnavailable": 2}], ids=["surge", "none"]
)
def test_rollout_keeps_the_count(update: dict[str, Any]) -> None:
    """A fleet that scales by memory has the same count in each pass of a rollout."""
    web = MeasuredFleet(
        {"cpu": 360},
        more={"stabilizationMinutes": 1},
        template=template(),
        update=quick(**update),
        drain={"timeoutMinutes": 3},
    )
    web.values = {"cpu": lambda at: Sample.of_average(at, 58, len(web.serving))}
    web.edit(NEW)
    web.converge()
    assert {done.report.decisions[""].count for done in web.passes} == {6}
    assert len(web.sent("create")) == 6


@pytest.mark.slow
def test_slots_keep_the_count() -> None:
    """Slots lose their VMs before they get new ones, and a fleet that scales by memory still keeps all of them."""
    more = {"stabilizationMinutes": 1}
    web = MeasuredFleet({"cpu": 240}, more=more, template=template(), update=quick(), identity={})
    web.values = {"cpu": lambda at: Sample.of_average(at, 58, len(web.serving))}
    web.missing = 1
    web.edit(NEW)
    web.converge()
    assert {done.report.decisions[""].count for done in web.passes} == {4}


@pytest.mark.slow
def test_demand_rises_during_a_rollout() -> None:
    """Load that doubles while surge VMs serve raises the count in the next passes."""
    web = MeasuredFleet({"cpu": 240}, template=template(), update=quick(maxSurge="50%"))
    web.edit(NEW)
    web.until(lambda: len(web.serving) > 4)
    web.values = {"cpu": lambda at: Sample.of_average(at, 480 / len(web.serving), len(web.serving))}
    web.until(lambda: web.decision.count >= 8, minutes=3)
