"""Shrink the options of a failing run: fewer faults, a shorter fault phase, fewer VMs, with the same violation.

Removing one fault changes all later random numbers, so that every candidate has to be run. The search ends after a
time limit with the smallest options found.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from controller.engine.system.clock import WallClock
from controller.spec.values import DeletionMode
from tests.harness.simulation.options import Coordination, Fault, Options
from tests.harness.simulation.spec_traits import Traits
from tests.harness.simulation.world import simulate

LIMIT_SECONDS = 60.0
"""Time to shrink one seed: some hundred runs on an idle core."""

_SHORTEST_SECONDS = 60.0
_FEWEST_POOLS = 2
_FEWEST: tuple[tuple[str, tuple[Any, ...]], ...] = (
    ("fleets", (1,)),
    ("controllers", (1, 2)),
    ("one_shots", (False,)),
    ("max_replicas", (1, 2, 3, 5, 8)),
    ("replicas", (1, 2, 3)),
    ("list_lag", (0.0,)),
    ("deletion", (DeletionMode.BATCH,)),
    ("resync", (60.0,)),
    ("revert_specs", (False,)),
    ("hooks_fail_probe", (False,)),
)
"""Smaller values of each option, the smallest first."""


@dataclass(frozen=True, slots=True)
class Broken:
    """The first violation of a run. ``what`` is an invariant or the type of an exception; empty if there is none."""

    what: str
    at: float = math.inf


@dataclass(frozen=True, slots=True)
class Shrunken:
    """The smallest options with the same violation, and the number of runs."""

    options: Options
    broken: Broken
    tried: int


Run = Callable[[Options], Broken]


def broken_by(options: Options) -> Broken:
    """Run these options and return the first violation."""
    try:
        violations = simulate(options.seed, options).record.violations
    except Exception as error:  # noqa: BLE001 -- every exception is a finding
        return Broken(type(error).__name__)
    return Broken(violations[0].invariant, violations[0].at) if violations else Broken("")


def shrink(
    options: Options, run: Run = broken_by, *, limit_seconds: float = LIMIT_SECONDS
) -> Shrunken:
    """Shrink the options of a run. Options without a violation are returned unchanged."""
    clock = WallClock()
    end = clock.elapsed + limit_seconds
    search = _Search(run, Shrunken(options, run(options), 1))
    while search.found.broken.what and search.step(lambda: clock.elapsed < end):
        pass
    return search.found


class _Search:
    """The search for smaller options with the same violation."""

    def __init__(self, run: Run, found: Shrunken) -> None:
        self._run = run
        self._known = {found.options.text}
        self.found = found

    def step(self, has_time: Callable[[], bool]) -> bool:
        """Find smaller options. Return False if there are none or the time is over."""
        for options in _smaller(self.found.options, self.found.broken.at):
            if not has_time():
                return False
            if options.text in self._known:
                continue
            self._known.add(options.text)
            broken = self._run(options)
            what, tried = self.found.broken.what, self.found.tried + 1
            if broken.what == what:
                self.found = Shrunken(options, broken, tried)
                return True
            self.found = replace(self.found, tried=tried)
        return False


def _smaller(options: Options, broken_at: float) -> Iterator[Options]:
    """Yield options that are smaller in one respect: first simpler specs, then the largest reductions."""
    for traits in _plainer(options.traits):
        yield replace(options, traits=traits)
    yield from _shorter(options, broken_at)
    for off in _parts(options.events):
        yield replace(options, events=tuple(event for event in options.events if event not in off))
    for faults in _fewer(options.faults):
        yield replace(options, faults=faults)
    for name, values in _FEWEST:
        now = getattr(options, name)
        for value in values:
            if value == now or (name == "replicas" and not now):
                break
            if name != "controllers" or options.coordination is Coordination.LEASED:
                yield replace(options, **{name: value})


def _shorter(options: Options, broken_at: float) -> Iterator[Options]:
    """Yield shorter fault phases: until just after the violation, half of the time, and three quarters."""
    if broken_at < options.seconds - 1:
        yield replace(options, seconds=math.ceil(broken_at) + 1.0)
    for share in (0.5, 0.75):
        seconds = float(round(options.seconds * share))
        if seconds >= _SHORTEST_SECONDS:
            yield replace(options, seconds=seconds)


def _plainer(traits: Traits) -> Iterator[Traits]:
    """Yield the traits without all, without each half, and so on to each single one; and two pools instead of three."""
    names = traits.names
    for off in _parts(names):
        yield traits.without(off)
    if traits.pools > _FEWEST_POOLS:
        yield replace(traits, pools=_FEWEST_POOLS)


def _fewer(faults: dict[Fault, float]) -> Iterator[dict[Fault, float]]:
    """Yield the faults without all, without each half, and so on to each single one."""
    for off in _parts(list(faults)):
        yield {name: strength for name, strength in faults.items() if name not in off}


def _parts[T](names: Sequence[T]) -> Iterator[Sequence[T]]:
    """Yield all names, then their halves, quarters, and so on to single ones."""
    size = len(names)
    while size:
        for begin in range(0, len(names), size):
            yield names[begin : begin + size]
        size //= 2
