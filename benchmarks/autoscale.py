"""Compares scaling rules on the same load, and prints the tables of docs/reference/benchmarks.md.

    python -m benchmarks.autoscale                       the generated shop
    python -m benchmarks.autoscale --shape smooth --scale 4
    python -m benchmarks.autoscale --load load.csv --column requests --target 250

One step is a minute. Every rule sees the load one minute late, with an error of 1 %, and no higher than what the serving
members can carry. A new VM serves after a fixed time, and a deleted one stops at once. ``evenkeel simulate --load`` replays
a load in the simulated region instead.
"""

from __future__ import annotations

import argparse
import math
import random
import sys
from collections import deque
from dataclasses import dataclass, replace
from datetime import UTC, datetime, time
from pathlib import Path
from typing import TYPE_CHECKING

from benchmarks.autoscale_loads import shop, smooth
from controller.cli.output.exit_codes import CommandError
from controller.cli.simulate.load_file import read_load
from controller.core.autoscale.decide import decide
from controller.core.autoscale.other_rules import OTHER_RULES, Hpa, Reading
from controller.core.autoscale.score import MINUTE, Score
from controller.core.model.autoscale import Members, Startup, State
from controller.core.model.metric_samples import Sample, Series
from controller.spec.values import Algorithm, Autoscale, MetricTarget, Schedule

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from controller.core.autoscale.other_rules import Rule

TUNING_SEEDS = range(101, 113)
"""The constants of the rule were chosen on these seeds, so they must not be used for a published figure."""
HELD_OUT_SEEDS = range(1, 11)
TARGET = 0.6
MONDAY = datetime(2026, 1, 5, tzinfo=UTC)
WEEK = 7 * 1440
_ERRORS = random.Random(7)
ERRORS = [1 + _ERRORS.gauss(0, 0.01) for _ in range(1009)]


@dataclass(frozen=True, slots=True)
class Setting:
    """What is the same for all rules. ``opening`` is the minimum from 08:55 to 10:00 on working days; 0: no schedule."""

    least: int = 3
    most: int = 120
    startup_minutes: int = 5
    opening: int = 32
    start: datetime = MONDAY


class Evenkeel:
    """The product's ``decide``, which knows the start-up time."""

    def __init__(self, rules: Autoscale, setting: Setting) -> None:
        self._rules, self._now = rules, setting.start
        self._startup = Startup(*[setting.startup_minutes * MINUTE] * 2)
        self._state: State | None = None
        self._samples: deque[Sample] = deque(maxlen=60)
        self._history: list[Sample] = []

    def next_count(self, reading: Reading, count: int, serving: int) -> int:
        """Return the count for this minute."""
        del serving
        sample = Sample(self._now, reading.load)
        self._samples.append(sample)
        if self._rules.learn_weeks:
            self._history.append(sample)
        self._now += MINUTE
        state = self._state or State(count, startup=self._startup)
        samples = {"load": Series(self._samples, history=self._history)}
        self._state = decide(self._rules, samples, state, Members(count), self._now).state
        return self._state.count


class Reference:
    """The simpler rule that ``LookAhead`` must beat: it adds the growth of one start-up time if that exceeds 10 %.

    It has a tolerance of 10 % in both directions, a window of 15 minutes, and removes a quarter in that time.
    """

    def __init__(
        self, setting: Setting, *, has_schedule: bool = False, target: float = 1.0
    ) -> None:
        self._setting, self._has_schedule, self._target = setting, has_schedule, target
        self._minute = setting.startup_minutes
        self._loads: deque[float] = deque(maxlen=setting.startup_minutes + 1)
        self._wishes: deque[int] = deque(maxlen=15)
        self._counts: deque[int] = deque(maxlen=15)

    def next_count(self, reading: Reading, count: int, serving: int) -> int:
        """Return the count for this minute."""
        del serving
        self._minute += 1
        day, minute = divmod(self._minute, 1440)
        is_open = self._has_schedule and day % 7 < 5 and 8 * 60 + 55 <= minute < 10 * 60
        least, load = self._setting.opening * is_open, reading.load / self._target
        self._loads.append(load)
        before = self._loads[0] if len(self._loads) == self._loads.maxlen else load
        expected = 2 * load - before if load > 1.1 * before else load
        wish = math.ceil(expected)
        self._wishes.append(max(wish, least))
        self._counts.append(count)
        if wish >= count:
            return max(least, wish if expected > 1.1 * count else count)
        peak = max(self._counts)
        lowest = max(*self._wishes, min(count, peak - max(1, peak // 4)))
        return max(least, lowest if lowest <= 0.9 * count else count)


def rules_to_compare(setting: Setting) -> dict[str, Callable[[], Rule]]:
    """Return how to make each rule, by its title."""
    plain = Autoscale(setting.least, setting.most, (MetricTarget("load", 1),))
    opening = Schedule("opening", setting.opening, time(8, 55), time(10), days=frozenset(range(5)))
    hpa = replace(plain, algorithm=Algorithm.HPA, stabilization=5 * MINUTE)
    rules: dict[str, Callable[[], Rule]] = {
        "Evenkeel": lambda: Evenkeel(plain, setting),
        "Evenkeel, schedule": lambda: Evenkeel(replace(plain, schedules=(opening,)), setting),
        "Evenkeel, `learnWeeks: 3`": lambda: Evenkeel(replace(plain, learn_weeks=3), setting),
        "Evenkeel, `algorithm: HPA`": lambda: Evenkeel(hpa, setting),
        "reference": lambda: Reference(setting),
        "reference, schedule": lambda: Reference(setting, has_schedule=True),
        "Kubernetes HPA, target 57 %": lambda: Hpa(57 / 60),
    }
    for others in OTHER_RULES.values():
        rules |= others
    return {name: one for name, one in rules.items() if setting.opening or "schedule" not in name}


def replay(load: Sequence[float], rule: Rule, setting: Setting) -> Score:
    """Replay a load, in which 1 is what a member carries at its target."""
    score, reading = Score(), None
    count = serving = min(setting.most, max(setting.least, math.ceil(load[0])))
    starting: deque[int] = deque()
    for minute, demand in enumerate(load):
        while starting and starting[0] <= minute:
            starting.popleft()
            serving += 1
        score.add_minute(demand, count, serving, setting.least)
        if reading is not None:
            wish = min(setting.most, max(setting.least, rule.next_count(reading, count, serving)))
            score.add_change(wish - count)
            starting += [minute + setting.startup_minutes] * (wish - count)
            for _ in range(min(count - wish, len(starting))):
                starting.pop()
            count, serving = wish, wish - len(starting)
        reading = Reading(min(demand, serving / TARGET) * ERRORS[minute % len(ERRORS)], serving)
    return score


def table(
    loads: Sequence[Sequence[float]], rules: Mapping[str, Callable[[], Rule]], setting: Setting
) -> Iterator[str]:
    """Yield the lines of a Markdown table with averages over the loads, for one week."""
    yield "| rule | VM hours | hot minutes | reversals | VMs added |"
    yield "|---|---:|---:|---:|---:|"
    for name, make in rules.items():
        scores = [replay(load, make(), setting) for load in loads]
        weeks = sum(one.minutes for one in scores) / WEEK
        extra = sum(one.extra_percent for one in scores) / len(scores)
        hot = sum(one.hot_minutes for one in scores) / weeks
        reversals = sum(one.reversals for one in scores) / weeks
        added = sum(one.added for one in scores) / weeks
        yield f"| {name} | {extra:+.1f} % | {hot:.1f} | {reversals:.0f} | {added:,.0f} |"


def _arguments(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    add = parser.add_argument
    add("--shape", choices=("shop", "smooth"), default="shop", help="the generated load")
    add(
        "--seeds", type=int, nargs="+", default=HELD_OUT_SEEDS[:3], help="its seeds; default: 1 2 3"
    )
    add("--days", type=int, default=28, help="its length; default: 28")
    add("--scale", type=float, default=1.0, help="factor for it, the schedule and the maximum")
    add("--load", type=Path, help="CSV file with a column `time`, instead of a generated load")
    add("--column", default="load", help="its column with the total; default: load")
    add("--target", type=float, help="how much of it one VM should carry")
    add("--startup", type=int, default=5, help="minutes until a new VM serves; default: 5")
    add("--reference-target", type=float, default=60, help="percent; to compare at equal VM hours")
    add("--only", nargs="+", default=[""], help="only rules whose name ends with one of these")
    options = parser.parse_args(words)
    if options.load and options.target is None:
        parser.error("--load needs --target")
    if (
        min(
            options.days,
            options.scale,
            options.startup,
            1 if options.target is None else options.target,
        )
        <= 0
    ):
        parser.error("--days, --scale, --startup and --target must be above 0")
    return options


def main(words: Sequence[str]) -> None:
    """Print the table for the load that the arguments name."""
    options = _arguments(words)
    if options.load:
        recorded, notes = read_load(options.load, [options.column])
        sys.stderr.writelines(f"{note}\n" for note in notes)
        loads = [[total / options.target for total in recorded.totals[options.column]]]
        setting = Setting(1, 1000, options.startup, 0, recorded.start)
    else:
        shape, factor = shop if options.shape == "shop" else smooth, options.scale / TARGET
        loads = [[factor * one for one in shape(seed, options.days)] for seed in options.seeds]
        opening = round(32 * options.scale) if shape is shop else 0
        setting = Setting(3, max(3, round(120 * options.scale)), options.startup, opening)
    rules = rules_to_compare(setting)
    rules["reference"] = lambda: Reference(setting, target=options.reference_target / 100 / TARGET)
    chosen = {name: one for name, one in rules.items() if name.endswith(tuple(options.only))}
    for line in table(loads, chosen, setting):
        print(line, flush=True)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except CommandError as error:
        sys.exit(f"{error}\n{error.hint}")
