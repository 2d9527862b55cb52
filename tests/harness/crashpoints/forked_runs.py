"""Run the crashes of a story in forked processes, so that the part before a crash is not repeated for each of them.

A first run finds the crashes. A second run forks shortly before each one, and waits for the child, which runs to the end
of the story and returns the result through a pipe. A running event loop does not survive a fork. Both runs therefore
pause their loop after each crash point, and the second forks in the last pause before the crash.
"""

from __future__ import annotations

import asyncio
import os
import pickle
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass, field, replace

from providers.simulated.world.clock import VirtualClock
from tests.harness.crashpoints.points import CrashInjector, Kind, Mode, Point
from tests.harness.crashpoints.stable_paths import StableDirectory
from tests.harness.simulation.trace import Violation
from tests.harness.virtual_time import VirtualLoop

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

    ``paused_after`` is that of its crash point. ``outcome`` is set if it was run;
    ``second`` are the second crashes that were found after it.
    """

    number: int
    crashes: Crashes = ()
    paused_after: int = 0
    is_selected: bool = False
    equivalent: list[tuple[Kind, Mode]] = field(default_factory=list)
    outcome: Outcome | None = None
    second: tuple[Branch, ...] = ()


def branches_of(
    earlier: Crashes, possible: Iterable[tuple[Point, Mode]], selection: Selection
) -> tuple[Branch, ...]:
    """Group the crashes that are possible after the ``earlier`` ones by the state that they leave."""
    by_state: dict[int, Branch] = {}
    for point, mode in possible:
        branch = by_state.setdefault(point.states[mode], Branch(len(by_state)))
        branch.equivalent.append((point.kind, mode))
        is_selected = selection(branch.number, point.kind, mode)
        if not branch.crashes or (is_selected and not branch.is_selected):
            branch.crashes = (*earlier, (point.number, mode))
            branch.paused_after, branch.is_selected = point.paused_after, is_selected
    return tuple(by_state.values())


def run_with_pauses(
    clock: VirtualClock,
    injector: CrashInjector,
    work: Coroutine[None, None, object],
    in_pause: Callable[[], None] = lambda: None,
) -> None:
    """Run a coroutine in virtual time. Call ``in_pause`` first, and after each iteration of the loop with a crash point."""

    async def run_and_stop() -> None:
        try:
            await work
        finally:
            loop.stop()

    with asyncio.Runner(loop_factory=lambda: VirtualLoop(clock)) as runner:
        loop = runner.get_loop()
        task = loop.create_task(run_and_stop())
        injector.pause = loop.stop
        try:
            while not task.done():
                injector.paused_after = len(injector.points)
                in_pause()
                loop.run_forever()
        finally:
            injector.pause = None
        task.result()


@dataclass(slots=True)
class ForkedRuns:
    """The forks of one run. ``waiting`` are the crashes that are still to be run.

    ``after_move`` is called in each child when it has its own copy of the directory.
    """

    directory: StableDirectory
    injector: CrashInjector
    waiting: list[Branch]
    after_move: Callable[[], None]
    _answer: int | None = None

    def fork_due(self) -> None:
        """Run each crash that comes before the next pause. This also returns in each child, which continues the run."""
        now = self.injector.paused_after
        due = [branch for branch in self.waiting if branch.paused_after <= now]
        self.waiting = [branch for branch in self.waiting if branch.paused_after > now]
        for branch in due:
            if self._fork(branch):
                self.waiting, self.injector.crashes = [], dict(branch.crashes)
                self.injector.pause = None
                return

    def finish(self, outcome: Outcome) -> None:
        """In a forked process, send the result to the parent and exit."""
        if self._answer is None:
            return
        with os.fdopen(self._answer, "wb") as stream:
            pickle.dump(replace(outcome, points=()), stream)
        self.directory.remove()
        os._exit(0)

    def _fork(self, branch: Branch) -> bool:
        """Fork, and return True in the child. The parent waits for it and stores its result."""
        answer, to = os.pipe()
        other = os.fork()
        if other == 0:
            os.close(answer)
            self._answer = to
            self.directory.move()
            self.after_move()
            return True
        os.close(to)
        with os.fdopen(answer, "rb") as stream:
            answer_bytes = stream.read()
        _, status = os.waitpid(other, 0)
        if status or not answer_bytes:
            branch.outcome = Outcome(errors=(f"the forked process ended with status {status}",))
        else:
            branch.outcome = pickle.loads(answer_bytes)  # noqa: S301 -- from our own child
        return False
