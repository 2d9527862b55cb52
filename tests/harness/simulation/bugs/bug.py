"""Planted bugs: a bug replaces functions of the program while a block runs."""

from __future__ import annotations

import inspect
import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from controller.core import plan
from controller.core.gate import rules
from tests.harness.simulation.drawing import draw, events_of
from tests.harness.simulation.options import Coordination, Event, Fault, Options
from tests.harness.source_files import OWN_PACKAGES

if TYPE_CHECKING:
    from tests.harness.simulation.trace import Violation
    from tests.harness.simulation.world import Script

_WORLDS_PER_SEED = 10_000
INTERNAL_ERROR = "I19"
_UNFINISHED = frozenset({"I18", "I20", "I37"})
"""Almost any bug can keep a run from ending, so this says little about the check that should find it."""

type Patch = tuple[Any, str, Any]
"""An object, the name of one of its attributes, and the value that replaces it."""


@dataclass(frozen=True, slots=True)
class Search:
    """Options of the runs in which a bug is searched, for bugs that show too rarely in ordinary runs.

    ``faults`` and ``overrides`` replace what the seed draws, within the range that can be drawn. ``exclusive``: no
    faults besides these. ``options`` replaces everything except the seed. These runs have neither features nor events.
    ``where`` selects among the runs of ``make simulate`` instead, and ``events`` among those with exactly these events.
    """

    faults: Mapping[Fault, float] = field(default_factory=dict)
    overrides: Mapping[str, Any] = field(default_factory=dict)
    exclusive: bool = False
    options: Options | None = None
    where: Callable[[Options], bool] | None = None
    events: frozenset[Event] = frozenset()

    def options_of(self, seed: int) -> Options:
        """Return the options for a seed."""
        if self.where is not None:
            first = seed if self is EVERY_RUN else seed * _WORLDS_PER_SEED
            later = itertools.count(first)
            fitting = (one for one in later if not self.events or events_of(one) == self.events)
            return next(filter(self.where, map(draw, fitting)))
        drawn = draw(seed, plain=True)
        if self.options is not None:
            return replace(self.options, seed=drawn.seed)
        faults = {} if self.exclusive else drawn.faults
        return replace(drawn, faults={**faults, **self.faults}, **self.overrides)


DEFAULT_SEARCH = Search()
EVERY_RUN = Search(where=lambda _: True)
"""The runs of ``make simulate``, seed by seed."""


def only(faults: Mapping[Fault, float], **overrides: Any) -> Search:
    """Search in long runs of one daemon and one fleet, with many edits and no other faults than these."""
    simple = {"coordination": Coordination.SOLE, "controllers": 1, "one_shots": False, "fleets": 1}
    sizes = {"second_team": False, "seconds": 2400.0, "max_replicas": 5}
    return Search({Fault.EDIT: 40.0, **faults}, simple | sizes | overrides, exclusive=True)


def runs_with(*events: Event, having: str = "", replicas: int = 1) -> Search:
    """Search in the random runs with exactly these events, a word in their features, and at least this many VMs."""

    def fits(options: Options) -> bool:
        return having in str(options.traits.words) and options.replicas >= replicas

    return Search(where=fits, events=frozenset(events))


@dataclass(frozen=True, slots=True)
class Bug:
    """A bug: its description, the patches that cause it, and the runs in which it is searched.

    With ``breaks``, only a violation of one of these invariants counts as finding it. Without, any does except an internal
    error and a run that does not end.
    """

    description: str
    patches: tuple[Patch, ...]
    search: Search = DEFAULT_SEARCH
    script: Script | None = None
    breaks: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        for owner, name, _ in self.patches:
            module = inspect.getmodule(owner)
            if module is None or module.__name__.partition(".")[0] not in OWN_PACKAGES:
                raise ValueError(f"{name}: a bug replaces a part of Evenkeel, not of a library")

    def own_violation(self, violations: Sequence[Violation]) -> Violation | None:
        """Return the first violation that shows this bug.

        A patch that no longer fits causes an internal error, so a run with one shows only a bug that is meant to.
        """
        has_crashed = any(found.invariant == INTERNAL_ERROR for found in violations)
        if has_crashed and INTERNAL_ERROR not in self.breaks:
            return None
        counted = self.breaks or {found.invariant for found in violations} - _UNFINISHED
        return next((found for found in violations if found.invariant in counted), None)


def nothing(*_: Any) -> None:
    """Replace a function that finds an obstacle."""


def in_phases(original: Callable[..., None], replacement: Callable[..., None]) -> Patch:
    """Return the patch that replaces a phase of the planner. Its table holds the function itself, not the name."""
    assert any(phase.run is original for phase in plan.PHASES), f"{original} is no phase"
    phases = (
        replace(phase, run=replacement) if phase.run is original else phase for phase in plan.PHASES
    )
    return plan, "PHASES", tuple(phases)


def without_rules(*objections: Callable[..., object]) -> Patch:
    """Return the patch that removes rules from the gate."""
    assert set(objections) <= {rule.objection for rule in rules.RULES}
    kept = [rule for rule in rules.RULES if rule.objection not in objections]
    return rules, "rules_for", lambda kind: [rule for rule in kept if rule.kinds & kind]


@contextmanager
def apply_bug(bug: Bug) -> Iterator[Bug]:
    """Patch the program while the block runs."""
    originals = [(owner, name, getattr(owner, name)) for owner, name, _ in bug.patches]
    for owner, name, replacement in bug.patches:
        setattr(owner, name, replacement)
    try:
        yield bug
    finally:
        for owner, name, original in originals:
            setattr(owner, name, original)
