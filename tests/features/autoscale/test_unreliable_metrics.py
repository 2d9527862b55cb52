"""Metrics that are wrong, late or incomplete, from their source to the count."""

from __future__ import annotations

import asyncio
import json
import math
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import datetime, time, timedelta

import pytest

from controller.core.autoscale.decide import decide
from controller.core.autoscale.decision import Decision
from controller.core.model.autoscale import Members, Startup, State
from controller.core.model.metric_samples import Sample
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.feed import Feed, Serving
from controller.engine.metric_sources.reading import MetricError, Reading
from controller.formats.views.pool_scaling import PoolScaling, scaling_document
from controller.spec.values import Algorithm, Autoscale, Schedule
from tests.engine.metric_sources.test_feed import Cloud, vms
from tests.features.autoscale.decisions import BY_CPU, MINUTE, MONDAY, DecidedPool, names, stored
from tests.features.autoscale.test_scaling_fleets import MeasuredFleet
from tests.harness.builders import REF

Answer = Callable[[datetime], Reading]


@dataclass
class ReadPool:
    """A pool with the daemon's feed. ``serving`` members serve, whatever the count is."""

    definition: MetricDefinition
    serving: int
    rules: Autoscale = BY_CPU
    now: datetime = MONDAY
    counts: list[int] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._state, self._feed = stored(self.serving), Feed(self.definition, self, Cloud(), MONDAY)

    async def read(self, now: datetime) -> Reading:
        return self._answer(now)

    def run(self, minutes: float, answer: Answer) -> Decision:
        self._answer = answer
        return asyncio.run(self._run(minutes))

    async def _run(self, minutes: float) -> Decision:
        serving = Serving(REF, vms(*names(self.serving)))
        for _ in range(round(minutes * 2)):
            self.now += MINUTE / 2
            await self._feed.read(self.now, timedelta(0), serving)
            series = {"cpu": self._feed.series()}
            decision = decide(self.rules, series, self._state, Members(), self.now)
            self._state = decision.state
            self.counts.append(decision.count)
        return decision


TOTAL = MetricDefinition(SourceKind.FILE)
PER_MEMBER = replace(TOTAL, per_member="members")
AVERAGE = MetricDefinition(SourceKind.AZURE_MONITOR, is_average=True)


def each(members: int, value: float) -> Answer:
    return lambda now: Reading(now, by_label=dict.fromkeys(names(members), value))


def unreachable(_now: datetime) -> Reading:
    raise MetricError("no answer")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fullest", "scale_in", "kept"), [("1", {}, 4), ("3", {}, 4), ("1", {"age": "Oldest"}, 2)]
)
def test_spike_deletes_only_its_own_vms(fullest: str, scale_in: dict[str, str], kept: int) -> None:
    """After a value was ten times higher for some minutes, the VMs from before it remain, whichever zone has the most."""
    more = {"maxReplicas": 6, "stabilizationMinutes": 1}
    web = MeasuredFleet({"cpu": 360}, more=more, scaleIn=scale_in)
    held = [name for name, one in web.vms.items() if one.zone == fullest]
    web.hold(*held)
    web.values = {"cpu": 240}
    web.until(lambda: len(web.vms) == 4)
    web.hold(*held, value=None)
    before = set(web.serving)
    web.values = {"cpu": 2400}
    web.until(lambda: len(web.serving) == 6)
    web.values = {"cpu": 240}
    web.until(lambda: len(web.vms) == 4)
    assert len(web.serving & before) == kept


@pytest.mark.parametrize("wrong", [unreachable, each(8, math.nan), each(8, -1)])
def test_no_scale_in_after_failed_read(wrong: Answer) -> None:
    """A scale-in that is due does not happen while the latest read has failed, although the last value is recent."""
    pool = ReadPool(PER_MEMBER, 8)
    assert pool.run(29.5, each(8, 10)).count == 6
    assert pool.run(10, wrong).count == 6


def test_values_from_the_future_stay_unusable() -> None:
    """A source whose clock was ahead, and which has stopped, causes no scale-in when its last time arrives."""
    pool = ReadPool(TOTAL, 8)
    pool.run(20, lambda now: Reading(now + 10 * MINUTE, 0))
    last = Reading(pool.now + 10 * MINUTE, 0)
    pool.run(20, lambda _now: last)
    assert set(pool.counts) == {8}


@pytest.mark.parametrize("serving", [15, 24])
def test_new_members_without_values(serving: int) -> None:
    """A18: Members that serve but are not scraped yet neither count as busy nor make the metric missing."""
    pool = ReadPool(PER_MEMBER, 10, replace(BY_CPU, fallback_replicas=50))
    count = pool.run(20, each(10, 6 * serving)).count
    pool.serving = count
    decision = pool.run(5, each(10, 6 * serving))
    assert (count, set(pool.counts), decision.missing) == (serving, {serving}, ())


def test_new_members_are_not_idle() -> None:
    """For a scale-in, new members without values count at the target; later they count like all others."""
    pool = ReadPool(PER_MEMBER, 10, replace(BY_CPU, algorithm=Algorithm.HPA, stabilization=MINUTE))
    pool.serving = pool.run(2, each(10, 90)).count
    assert pool.run(9, each(10, 60)).needs[0].demand == 600
    assert pool.run(2, each(10, 60)).needs[0].demand == 900
    assert set(pool.counts) == {15}


def test_late_average_is_of_earlier_members() -> None:
    """An average that is published late is not multiplied by members that did not serve at its time."""
    pool = ReadPool(AVERAGE, 10)
    pool.serving = pool.run(20, lambda now: Reading(now - 3 * MINUTE, 90)).count
    grown = pool.now
    pool.run(30, lambda now: Reading(now - 3 * MINUTE, 90 if now <= grown + 4 * MINUTE else 60))
    assert set(pool.counts) == {15}


def test_repeated_short_spikes() -> None:
    """A single wrong value is ignored also if there was another one some minutes before."""
    pool = DecidedPool(BY_CPU, stored(10))
    for _ in range(4):
        pool.run(5, cpu=600)
        pool.run(0.5, cpu=60_000)
    assert set(pool.counts) == {10}


def test_fallback_when_no_member_is_healthy() -> None:
    """If all members have become unhealthy, their metric is missing, and the fallback applies."""
    pool = DecidedPool(
        replace(BY_CPU, fallback_replicas=12), stored(4), Members(4, stuck=4, meltdown=True)
    )
    decision = pool.run(1, cpu=Sample.of_members(pool.now, {}, []))
    assert (decision.count, decision.missing[0].is_pending) == (12, False)


def test_shorter_startup_keeps_scheduled_members() -> None:
    """Members that were created for a schedule stay, also if their quick start moves its beginning into the future."""
    rules = replace(BY_CPU, schedules=(Schedule("opening", 32, time(1), time(2)),))
    pool = DecidedPool(rules, stored(3))
    assert pool.run(51, cpu=60).count == 32
    pool.state = replace(pool.state, startup=Startup(2 * MINUTE, 2 * MINUTE))
    pool.counts.clear()
    pool.run(20, cpu=60)
    assert set(pool.counts) == {32}


def test_clock_was_a_year_ahead() -> None:
    """Times that were stored while the clock was wrong delay a scale-in by one window, not until they arrive."""
    pool = DecidedPool(BY_CPU, stored(3), now=MONDAY + timedelta(days=365))
    pool.run(1, cpu=2400)
    pool.run(16, cpu=60)
    pool.run(1, cpu=2400)
    pool.now, pool.samples = MONDAY, {}
    assert [pool.run(minutes, cpu=60).count for minutes in (15, 180)] == [40, 3]


def test_huge_value_is_valid_json() -> None:
    """The expected demand of the largest number is still a number."""
    pool = DecidedPool(BY_CPU, State(10))
    pool.run(5, cpu=600)
    decision = pool.run(1.5, cpu=1.7e308)
    scaling = PoolScaling("", decision.count, BY_CPU, pool.state, decision, pool.now, [])
    assert "Infinity" not in json.dumps(scaling_document(scaling))
