"""Compares what all surfaces show of a state with the numbers that were counted again."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from tests.harness.recount.daemon_states import DaemonProblem, expected, shown
from tests.harness.recount.raw_states import RawState
from tests.harness.recount.recount import Numbers, recount
from tests.harness.recount.surfaces import surfaces

_COUNTS = ("desired", "current", "ready", "updated", "shown as updated", "ready VMs", "states")


def contradictions(state: RawState) -> list[str]:
    """Return where a surface shows something else than the raw rows, or than another surface."""
    return list(_compared(recount(state), surfaces(state)))


def contradictions_in_rollout(state: RawState) -> list[str]:
    """The same for the counts of VMs if the spec asks for rollouts. What a rollout plans is not counted again."""
    shown = {
        surface: {name: numbers[name] for name in _COUNTS if name in numbers}
        for surface, numbers in surfaces(replace(state, rolling=True)).items()
    }
    return list(_compared(recount(state), shown))


def old_answers(state: RawState) -> list[str]:
    """Return where a daemon shows an old observation as the answer to a new question."""
    return [
        f"{problem}: {one}"
        for problem in DaemonProblem
        for one in _compared(expected(problem), shown(state, problem))
    ]


def _compared(counted: Numbers, shown: dict[str, Numbers]) -> Iterator[str]:
    known = dict(counted)
    source = dict.fromkeys(known, "the VMs and the spec")
    for surface, numbers in shown.items():
        for name, number in numbers.items():
            if name not in known:
                known[name], source[name] = number, surface
            elif known[name] != number:
                yield f"{surface}: {name} is {number}, but {known[name]} according to {source[name]}"
