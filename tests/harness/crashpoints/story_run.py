"""Run a story with processes that are killed at given crash points."""

from __future__ import annotations

import asyncio
import gc
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from controller.core.model.tags import parse_orphan_mark
from controller.engine.lease.held_leases import LeaseTimes
from controller.engine.pass_report import PassReport
from controller.spec.values import Fleet
from providers.middleware import Call
from providers.simulated.leases import LeaseTable
from providers.simulated.region import SimulatedRegion
from tests.harness.crashpoints.checks import StoryChecks
from tests.harness.crashpoints.files import Disk, Files, copy_of, untraced
from tests.harness.crashpoints.forked_runs import (
    Branch,
    ForkedRuns,
    Outcome,
    Selection,
    branches_of,
    run_with_pauses,
)
from tests.harness.crashpoints.points import CrashInjector, Kind, Mode, Point
from tests.harness.crashpoints.process import AUDIT, ControllerProcess, LockMode, SharedState
from tests.harness.crashpoints.stable_paths import stable_directory
from tests.harness.crashpoints.trail_checks import errors_of, tail_of
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.process import install_task_factory, start_task
from tests.harness.stories.story_run import PASSES_AT_MOST, RunOptions, Story, StoryRunner
from tests.harness.stories.transcript import kind_words
from tests.harness.virtual_time import run_in_time_of

HOSTS = ("host-a", "host-b")
ROUNDS_AT_MOST = 600
_RESTART_SECONDS = 1.0
LAG_SECONDS = 20.0
"""Lag of lists if the next process starts immediately. With leases it starts later, and the lag of the story is used."""
_CLEANUP_SECONDS = 600.0
_IDLE_CLEANUPS = 6
"""Orphaned resources are deleted after half an hour, one in each pass. If none is deleted in an hour, the rest
stays."""
_READS = frozenset({Call.LIST, Call.NAMED, Call.CATALOG})


@dataclass(frozen=True, slots=True)
class CrashPlan:
    """The crashes of a run: modes by the numbers of the crash points, and how processes lock fleets."""

    lock_mode: LockMode
    crashes: tuple[tuple[int, Mode], ...] = ()

    def __str__(self) -> str:
        words = ", ".join(f"{mode} {number}" for number, mode in self.crashes) or "no crash"
        return f"{self.lock_mode}: {words}"


class CrashStoryRunner(StoryRunner):
    """Runs a story with processes that can be killed, on one host or two."""

    def __init__(
        self, story: Story, lock_mode: LockMode, injector: CrashInjector, directory: Path
    ) -> None:
        lag = max(LAG_SECONDS, story.scenario.list_lag) if lock_mode is LockMode.FILE else None
        super().__init__(story, RunOptions(list_lag=lag))
        terms = LeaseTimes()
        table = LeaseTable(self.env.region.clock)
        self.shared = SharedState(
            self.env, table, StoryChecks(self.env, table, terms), injector, terms, lock_mode
        )
        self.disks = {name: Disk(directory / name, injector) for name in HOSTS}
        self.half_written: dict[str, list[bytes]] = {name: [] for name in HOSTS}
        injector.world = self._state
        self._controller: ControllerProcess | None = None
        self._started = 0
        self._rounds = 0

    def accept_copied_files(self) -> None:
        """Let the running process continue in the copy of its files that a fork has made."""
        if self._controller is not None:
            self._controller.accept_copied_files()

    async def _run_passes(self) -> None:
        """Run until all events have happened, the fleets have converged and the last process has ended gracefully."""
        install_task_factory(asyncio.get_running_loop())
        while True:
            await super()._run_passes()
            if not self._over or await self._stop_controller():
                break
            self._over = False
        await self._wait_for_cleanup()

    async def _wait_for_cleanup(self) -> None:
        """Wait until orphaned resources are old enough, and delete them."""
        world, left, idle = self.env.region.world, 0, 0
        while self._over and world.orphans and idle < _IDLE_CLEANUPS:
            idle = idle + 1 if len(world.orphans) == left else 0
            left = len(world.orphans)
            self.env.region.clock.advance(_CLEANUP_SECONDS)
            for fleet in self.env.active:
                await self._pass(fleet, self._recorder, self.env.region.clock, None)

    async def _run_round(self) -> None:
        self._rounds += 1
        if self._rounds > ROUNDS_AT_MOST:
            self._passes = PASSES_AT_MOST
            return
        controller = self._controller or self._start_controller()
        await self._run_controller(controller, controller.run_round(self._recorder, self._pass))

    async def _stop_controller(self) -> bool:
        """Stop the process gracefully. Return False if it was killed meanwhile."""
        controller = self._controller
        if controller is None:
            return True
        await self._run_controller(controller, controller.end())
        if controller.process.dead:
            return False
        controller.clean_up()
        self._controller = None
        return True

    def _start_controller(self) -> ControllerProcess:
        moved = self.shared.lock_mode is LockMode.LEASED and self._started
        self._started += 1
        self._controller = ControllerProcess(
            self.shared, self.disks[HOSTS[1 if moved else 0]], self._started
        )
        return self._controller

    async def _run_controller(
        self, controller: ControllerProcess, work: Coroutine[None, None, None]
    ) -> None:
        """Run a process, and clean up if it was killed."""
        main = start_task(controller.process, work)
        await asyncio.wait([main])
        if not controller.process.dead:
            main.result()
            return
        await controller.process.wait_until_ended()
        controller.clean_up()
        tail = tail_of(controller.trail)
        self.half_written[controller.process.host] += [tail] if tail else []
        self.shared.checks.ends(controller.process, controller.trail)
        self._controller = None
        self._forget()
        await pass_time(_RESTART_SECONDS)

    def _state(self, left: Files | None) -> int:
        """Return a hash of the time and all files. ``left`` replaces the files of the running process."""
        disk = self._controller.disk if self._controller is not None else None
        with untraced():
            copies = [
                left if left is not None and one is disk else copy_of(one.directory)
                for one in self.disks.values()
            ]
        found = [tuple(copy.items()) for copy in copies]
        return hash((self.env.region.clock.elapsed, self._started, tuple(found)))

    def _seconds_to_next_pass(self) -> float:
        """A process that waits for a lease tries again as often as a daemon does."""
        waits = self._controller is not None and self._controller.waits
        return self.shared.terms.poll_seconds if waits else super()._seconds_to_next_pass()

    def _record_pass(self, fleet: Fleet, report: PassReport) -> None:
        """Transcripts are not needed."""


def run_plan(story: Story, plan: CrashPlan, *, records_states: bool = True) -> Outcome:
    """Run a story with these crashes. ``records_states``: the states after further crashes are needed."""
    injector = CrashInjector(dict(plan.crashes), records_states, crash_kinds(plan.lock_mode))
    with stable_directory() as directory:
        runner = CrashStoryRunner(story, plan.lock_mode, injector, directory.path)
        run_in_time_of(runner.env.region.clock, runner.run())
        return _outcome(story, runner)


def explore(
    story: Story, lock_mode: LockMode, selection: Selection, *, pairs: bool = False
) -> tuple[Outcome, tuple[Branch, ...]]:
    """Run a story without a crash, and fork a process for each selected crash.

    With ``pairs``, also fork a process for each second crash after a selected one.
    """
    plan = CrashPlan(lock_mode)
    outcome, branches = _find_crashes(story, plan, selection)
    if not pairs:
        _run_in_forks(story, plan, outcome, branches)
        return outcome, branches
    for branch in branches:
        if branch.is_selected:
            first = CrashPlan(lock_mode, branch.crashes)
            branch.outcome, branch.second = _find_crashes(story, first, lambda *_: True)
            _run_in_forks(story, first, branch.outcome, branch.second)
    return outcome, branches


def _find_crashes(
    story: Story, plan: CrashPlan, selection: Selection
) -> tuple[Outcome, tuple[Branch, ...]]:
    """Run a plan. Return its result, and the crashes that are possible after those of the plan."""
    injector = CrashInjector(dict(plan.crashes), includes=crash_kinds(plan.lock_mode))
    with stable_directory() as directory:
        runner = CrashStoryRunner(story, plan.lock_mode, injector, directory.path)
        run_with_pauses(runner.env.region.clock, injector, runner.run())
        return _outcome(story, runner), branches_of(plan.crashes, injector.possible, selection)


def _run_in_forks(
    story: Story, plan: CrashPlan, first_run: Outcome, branches: tuple[Branch, ...]
) -> None:
    """Run a plan again, and set the outcome of each selected crash."""
    selected = [branch for branch in branches if branch.is_selected]
    if not selected:
        return
    injector = CrashInjector(
        dict(plan.crashes), records_states=False, includes=crash_kinds(plan.lock_mode)
    )
    with stable_directory() as directory, _frozen_heap():
        runner = CrashStoryRunner(story, plan.lock_mode, injector, directory.path)
        forks = ForkedRuns(directory, injector, selected, runner.accept_copied_files)

        async def run_all() -> None:
            await runner.run()
            # In a child, the runs are the same only up to its crash.
            own_crashes = injector.crashed[len(plan.crashes) :]
            shared = slice(own_crashes[0].number if own_crashes else None)
            if _kinds(injector.points[shared]) != _kinds(first_run.points[shared]):
                raise AssertionError(f"{story.slug} has other crash points than in its first run")
            forks.finish(_outcome(story, runner))

        try:
            run_with_pauses(runner.env.region.clock, injector, run_all(), forks.fork_due)
        except BaseException as error:
            forks.finish(Outcome(errors=(f"{type(error).__name__}: {error}",)))
            raise


def _kinds(points: Sequence[Point]) -> list[Kind]:
    return [point.kind for point in points]


def crash_kinds(lock_mode: LockMode) -> Callable[[Kind], bool]:
    """Return the kinds of crash points: with leases only those that affect other processes."""
    return _is_shared if lock_mode is LockMode.LEASED else lambda _: True


def _is_shared(kind: Kind) -> bool:
    return kind.what == "lease" or (kind.what == "cloud" and kind.operation not in _READS)


@cache  # counting the objects takes long
def _is_frozen() -> bool:
    return gc.get_freeze_count() > 0


@contextmanager
def _frozen_heap() -> Iterator[None]:
    """Exclude existing objects from garbage collection, which would copy their memory in each forked process."""
    if _is_frozen():
        # pytest has done that, and unfreezing would slow down all later tests.
        yield
        return
    gc.collect()
    gc.freeze()
    try:
        yield
    finally:
        gc.unfreeze()


def _marked(region: SimulatedRegion) -> list[str]:
    """Return the orphaned resources that are marked. Others stay, because only the killed process knew them."""
    return [key for key, one in region.world.orphans.items() if parse_orphan_mark(one.tags)]


def _outcome(story: Story, runner: CrashStoryRunner) -> Outcome:
    injector, env = runner.shared.injector, runner.env
    errors = runner.result().errors(story)
    for host, disk in runner.disks.items():
        wrong = errors_of(disk.directory / AUDIT, runner.half_written[host])
        errors += [f"{host}: {error}" for error in wrong]
    return Outcome(
        points=tuple(injector.points),
        crashed=tuple(injector.crashed),
        errors=tuple(errors),
        violations=tuple(runner.shared.checks.record.violations),
        left=tuple(sorted(kind_words(key) for key in _marked(env.region))),
    )
