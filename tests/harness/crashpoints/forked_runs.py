"""Run a story once, and fork a process at each crash point in which the crash happens.

The part before a crash is thus run only once for all crashes. The parent waits for the child, which runs to the end
of the story and returns the result through a pipe. A second crash is forked from the first one.
"""

from __future__ import annotations

import asyncio
import os
import pickle
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from tests.harness.crashpoints.points import Kind, Mode, Point
from tests.harness.crashpoints.stable_paths import StableDirectory
from tests.harness.simulation.trace import Violation

Crashes = tuple[tuple[int, Mode], ...]

Selection = Callable[[int, Kind, Mode], bool]
"""Whether to run a crash, from its number, and the kind and mode of each crash point that it represents."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """Result of a crash.

    ``errors`` are differences from the expected end, ``violations`` those of the invariants, ``left`` are orphaned
    resources.
    """

    points: tuple[Point, ...] = ()
    crashed: tuple[Point, ...] = ()
    errors: tuple[str, ...] = ()
    violations: tuple[Violation, ...] = ()
    left: tuple[str, ...] = ()


@dataclass(slots=True)
class Branch:
    """A crash, with its number. ``equivalent`` are all crashes that leave the same state.

    ``outcome`` is set if it was run; ``second`` are the second crashes that were found after it.
    """

    number: int
    crashes: Crashes = ()
    equivalent: list[tuple[Kind, Mode]] = field(default_factory=list)
    outcome: Outcome | None = None
    second: tuple[Branch, ...] = ()


@dataclass(slots=True)
class ForkedRuns:
    """The crashes of one run. ``crashes_left`` is the number of further crashes, one after the other.

    ``selection`` chooses the first crash, ``later`` the second one.
    """

    directory: StableDirectory
    crashes_left: int
    selection: Selection
    later: Selection = lambda *_: True
    crashes: Crashes = ()
    found: dict[int, Branch] = field(default_factory=dict)
    _answer: int | None = None

    @property
    def wants_more(self) -> bool:
        """Whether there are further crashes."""
        return self.crashes_left > 0

    def forks_at(self, point: Point, mode: Mode, state: int) -> bool:
        """Fork if this crash is to be run. Return True in the child, where the crash happens."""
        if not self.wants_more:
            return False
        branch = self.found.setdefault(state, Branch(len(self.found)))
        branch.equivalent.append((point.kind, mode))
        is_chosen = self.selection(branch.number, point.kind, mode)
        if not branch.crashes or (is_chosen and branch.outcome is None):
            branch.crashes = (*self.crashes, (point.number, mode))
        return is_chosen and branch.outcome is None and self._fork(branch)

    def finish(self, outcome: Outcome) -> None:
        """In a forked process, send the result to the parent and exit."""
        if self._answer is None:
            return
        with os.fdopen(self._answer, "wb") as stream:
            pickle.dump((replace(outcome, points=()), tuple(self.found.values())), stream)
        self.directory.remove()
        os._exit(0)

    def _fork(self, branch: Branch) -> bool:
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        answer, to = os.pipe()
        other = os.fork()
        if other == 0:
            os.close(answer)
            # asyncio forgets the running loop in a forked process, and since Python 3.14 the running task too.
            asyncio._set_running_loop(loop)
            if task is not None and asyncio.current_task() is None:
                asyncio._enter_task(loop, task)
            self.directory.move()
            self._answer, self.found, self.crashes = to, {}, branch.crashes
            self.crashes_left, self.selection = self.crashes_left - 1, self.later
            return True
        os.close(to)
        with os.fdopen(answer, "rb") as stream:
            answer_bytes = stream.read()
        _, status = os.waitpid(other, 0)
        if status or not answer_bytes:
            branch.outcome = Outcome(errors=(f"the forked process ended with status {status}",))
        else:
            branch.outcome, branch.second = pickle.loads(answer_bytes)  # noqa: S301 -- from our own child
        return False
