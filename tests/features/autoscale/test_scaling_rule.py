"""How metrics and overrides set the count."""

from __future__ import annotations

import math
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from controller.core.autoscale.decide import decide
from controller.core.autoscale.decision import Cause
from controller.core.model.autoscale import Members, Override, State
from controller.core.model.metric_samples import Sample, Series
from controller.spec.values import Algorithm, Autoscale, MetricTarget
from tests.features.autoscale.decisions import (
    BY_BOTH,
    BY_CPU,
    MINUTE,
    MONDAY,
    DecidedPool,
    names,
    stored,
)

AS_HPA = replace(BY_CPU, algorithm=Algorithm.HPA, stabilization=5 * MINUTE)


@pytest.mark.parametrize("serving", [5, 7, 11, 50])
def test_wish_depends_on_total_only(serving: int) -> None:
    """A2: The same total demand gives the same wish, however many members serve."""
    values = dict.fromkeys(names(serving), 420 / serving)
    (need,) = DecidedPool(BY_CPU, stored(serving)).run(0.5, cpu=values).needs
    assert need.wish == 7


def test_highest_metric_is_used() -> None:
    """A3: If one metric needs 7 members and another 5, the count is 7, and the reason names the metric."""
    decision = DecidedPool(BY_BOTH, stored(3)).run(20, cpu=388, requests=1190)
    assert [need.wish for need in decision.needs] == [7, 5]
    assert (decision.count, decision.reason) == (7, "cpu needs 7 (388 / 60)")


@pytest.mark.parametrize(
    ("wrong", "why"),
    [
        (None, "older than 3 minutes"),
        (Sample(MONDAY - 4 * MINUTE, 1), "older than 3 minutes"),
        (Sample(MONDAY + timedelta(days=1), 1), "in the future"),
        (-1, "negative"),
        (math.nan, "not a finite number"),
        (math.inf, "not a finite number"),
        ({"vm0": 1.0}, "covers only 1 of 20"),
        (dict.fromkeys(names(20), math.nan), "covers only 0 of 20"),
    ],
)
def test_missing_metric_keeps_count(
    wrong: Sample | float | dict[str, float] | None, why: str
) -> None:
    """A4: While one metric is missing, late or not a usable number, the count does not fall, and the reason says why."""
    pool = DecidedPool(replace(BY_BOTH, fallback_replicas=12), stored(20))
    pool.run(20, cpu=1200, requests=10)
    decision = pool.run(120, requests=10, **({} if wrong is None else {"cpu": wrong}))
    assert set(pool.counts) == {20}
    assert decision.reason.startswith("cpu is missing")
    assert why in decision.reason


def test_window_starts_again_after_outage() -> None:
    """After a metric was missing, it is read for a whole window before a scale-in."""
    pool = DecidedPool(BY_CPU, stored(20))
    pool.run(10, cpu=60)
    pool.run(10)
    decision = pool.run(15, cpu=60)
    assert decision.wait is not None
    assert (decision.count, decision.wait.until) == (20, pool.now + MINUTE / 2)
    assert pool.run(0.5, cpu=60).count == 15


def test_other_metric_still_scales_out() -> None:
    """A5: While one metric is missing, the count rises to the fallback, and the other metric raises it further."""
    pool = DecidedPool(replace(BY_BOTH, fallback_replicas=12), stored(4))
    decision = pool.run(1, requests=1000)
    assert (decision.count, decision.reason) == (12, "cpu is missing, and fallbackReplicas is 12")
    decision = pool.run(0.5, requests=5000)
    assert (decision.count, decision.source) == (20, "requests")


def test_restart_does_not_use_fallback() -> None:
    """The fallback applies only when the first value is overdue."""
    rules, samples = replace(BY_CPU, fallback_replicas=12), {"cpu": Series(started=MONDAY)}
    times = (MONDAY + 3 * MINUTE, MONDAY + 4 * MINUTE)
    assert [decide(rules, samples, stored(4), Members(), at).count for at in times] == [4, 12]


def test_short_drop_changes_nothing() -> None:
    """A6: A drop in demand that is shorter than the window removes no member, and its end adds none."""
    pool = DecidedPool(BY_CPU, stored(20))
    pool.run(20, cpu=1180)
    decision = pool.run(14.5, cpu=200)
    assert decision.wait == ("cpu needed 20", MONDAY + 35 * MINUTE, MONDAY + 20 * MINUTE)
    pool.run(40, cpu=1185)
    assert set(pool.counts) == {20}


@pytest.mark.parametrize("rules", [BY_CPU, AS_HPA, replace(BY_CPU, stabilization=MINUTE)])
def test_zero_removes_a_quarter(rules: Autoscale) -> None:
    """A7: A metric that reads 0 removes a quarter of the members in 15 minutes, also with a shorter window."""
    pool = DecidedPool(rules, stored(40))
    pool.run(50, cpu=0)
    steps = list(dict.fromkeys(pool.counts))
    assert steps[:4] == [40, 30, 23, 18]
    assert [pool.counts.count(count) for count in (30, 23)] == [30, 30]


def test_scale_in_waits_for_deletions() -> None:
    """While the members of one scale-in still exist, the count falls no further."""
    pool = DecidedPool(BY_CPU, stored(40), Members(existing=40))
    assert pool.run(90, cpu=0).count == 30


@pytest.mark.parametrize("load_of_others", [60, 45])
def test_zone_cannot_be_scraped(load_of_others: int) -> None:
    """A7, Story 34: If one of three zones has no values, its members are not taken to be idle."""
    pool = DecidedPool(BY_CPU, stored(12))
    pool.run(20, cpu=dict.fromkeys(names(12), 60))
    decision = pool.run(16, cpu=dict.fromkeys(names(8), load_of_others))
    assert not decision.missing
    assert decision.count == math.ceil((8 * load_of_others + 4 * 60) / 60)


def test_unhealthy_member_is_made_up_for() -> None:
    """A18: With members at 0, 90 and 90 %, the first unhealthy, one is added, and no more while it starts."""
    pool = DecidedPool(BY_CPU, stored(3), Members(3, stuck=1))
    for _ in range(40):
        sample = Sample.of_members(pool.now, {"vm0": 0, "vm1": 90, "vm2": 90}, ["vm1", "vm2"])
        decision = pool.run(0.5, cpu=sample)
    assert set(pool.counts) == {4}
    assert decision.reason == "cpu needs 4 (180 / 60, plus 1 not serving)"


@pytest.mark.parametrize("members", [Members(meltdown=True), Members(frozen=True)])
def test_guards_only_let_it_grow(members: Members) -> None:
    """During a meltdown, and in a frozen fleet, the count follows demand only upwards."""
    assert DecidedPool(BY_CPU, stored(20), members).run(40, cpu=60).count == 20
    assert DecidedPool(BY_CPU, stored(20), members).run(1, cpu=1800).count == 30


@pytest.mark.parametrize("spike", [6000, 1e300, 1.7e308])
def test_short_spike_changes_nothing(spike: float) -> None:
    """A value that is ten times higher than ever, for less than a minute, neither adds nor removes a member."""
    pool = DecidedPool(replace(BY_CPU, fallback_replicas=12), stored(10))
    pool.run(20, cpu=600)
    pool.run(1, cpu=spike)
    pool.run(40, cpu=600)
    assert set(pool.counts) == {10}


def test_lasting_spike_is_followed_and_undone() -> None:
    """A value that stays ten times higher is believed, and afterwards the count returns to the earlier one, never below."""
    pool = DecidedPool(BY_CPU, stored(10))
    pool.run(20, cpu=600)
    decision = pool.run(1.5, cpu=9000)
    assert (decision.count, decision.cause, decision.is_limited) == (100, Cause.MAXIMUM, True)
    assert pool.run(14.5, cpu=600).count == 100
    assert pool.run(150, cpu=600).count == min(pool.counts) == 10


def test_only_look_ahead_expects_growth() -> None:
    """For demand that rises by a fifth, HPA's rule adds a fifth, and the default rule more."""
    counts = []
    for rules in (AS_HPA, BY_CPU):
        pool = DecidedPool(rules, stored(10))
        pool.run(20, cpu=600)
        counts.append(pool.run(1, cpu=720).count)
    assert counts == [12, 17]


def test_tolerance() -> None:
    """Demand that is less than a tenth above the target adds no member, and a scale-in of less than 5 % is skipped."""
    assert DecidedPool(BY_CPU, stored(20)).run(20, cpu=1310).count == 20
    assert DecidedPool(BY_CPU, stored(20)).run(20, cpu=1330).count == 23
    assert DecidedPool(BY_CPU, stored(50)).run(20, cpu=48 * 60).count == 50
    assert DecidedPool(replace(BY_CPU, min_replicas=49), stored(50)).run(20, cpu=0).count == 49


def test_to_zero_and_back() -> None:
    """A queue takes a pool to no members and back, although its average has no value meanwhile."""
    rules = Autoscale(0, 9, (MetricTarget("jobs", 10), *BY_CPU.metrics), fallback_replicas=5)
    pool = DecidedPool(rules, stored(1))
    assert pool.run(40, jobs=0, cpu={"vm0": 0.0}).count == 0
    assert pool.run(0.5, jobs=1, cpu={}).count == 1
    assert pool.run(2, jobs=1, cpu=Sample.of_members(pool.now, {}, [])).count == 1


def test_first_count_is_kept_a_window() -> None:
    """A pool that begins to scale keeps its members for one window, even without metrics."""
    pool = DecidedPool(Autoscale(3, 40), State(20))
    assert [pool.run(15).count, pool.run(0.5).count] == [20, 15]


def test_lowered_maximum_is_an_edit() -> None:
    """A lower maximum applies at once, as an edit that may need approval, but not in a frozen fleet."""
    rules = replace(BY_CPU, max_replicas=10)
    decision = DecidedPool(rules, stored(30)).run(0.5)
    assert (decision.count, decision.is_edit) == (10, True)
    assert DecidedPool(rules, stored(30), Members(frozen=True)).run(0.5).count == 30


@pytest.mark.parametrize(("is_minimum", "during"), [(False, 12), (True, 20)])
def test_override_and_metrics(*, is_minimum: bool, during: int) -> None:
    """An override fixes the count until it ends, and one that is a minimum lets metrics ask for more."""
    override = Override(12, MONDAY + 30 * MINUTE, is_minimum=is_minimum)
    pool = DecidedPool(BY_CPU, replace(stored(5), override=override))
    assert pool.run(29.5, cpu=1200).count == during
    decision = pool.run(0.5, cpu=1200)
    assert (decision.count, decision.state.override) == (20, None)


def test_override_of_fixed_replicas() -> None:
    """After an override, a pool returns to its replicas in steps; an edit of the number applies at once."""
    state = State(6, override=Override(12, MONDAY + 5 * MINUTE), spec_replicas=6)
    pool = DecidedPool(Autoscale.fixed(6), state)
    pool.run(40)
    assert list(dict.fromkeys(pool.counts)) == [12, 9, 7, 6]
    decision = DecidedPool(Autoscale.fixed(4), replace(state, count=12)).decide()
    assert (decision.count, decision.is_edit, decision.state.override) == (4, True, None)


@pytest.mark.parametrize(
    ("weeks", "count"), [((1200, 1800, 9e9), 30), ((1200, 9e9), 20), ((math.nan,), 5)]
)
def test_learns_the_median_week(weeks: tuple[float, ...], count: int) -> None:
    """The median of past weeks is ordered one start-up time ahead, by local time after a clock change."""
    berlin = ZoneInfo("Europe/Berlin")
    opening = datetime(2026, 3, 30, 9, tzinfo=berlin)
    rules = replace(BY_CPU, learn_weeks=3, zone=berlin)
    pool = DecidedPool(rules, stored(5), now=(opening - 30 * MINUTE).astimezone(UTC))
    pool.history = [
        Sample(
            (opening - timedelta(weeks=week + 1)).astimezone(UTC) + minute * MINUTE,
            total if minute >= 0 else 300,
        )
        for week, total in reversed(list(enumerate(weeks)))
        for minute in range(-30, 60)
    ]
    assert [pool.run(17, cpu=300).count, pool.run(3, cpu=300).count] == [5, count]
