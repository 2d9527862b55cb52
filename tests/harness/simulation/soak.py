"""One simulation that runs for a year: ``python -m tests.harness.simulation.soak --days 365 [--seed 0]``.

Each day starts with a fault phase with newly drawn faults. Then all faults end and the fleets converge, three edits
follow, and the fleets converge after each. For the rest of the day nothing may be written. All invariants are
checked. In addition, memory, tasks and open files are measured every day, because they must not grow, and the audit
trails are verified at the end.
"""

from __future__ import annotations

import argparse
import asyncio
import gc
import random
import resource
import shutil
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from controller.engine.audit.trail_reader import verify_trail
from controller.engine.system.clock import WallClock
from tests.harness.simulation import event_loop as virtual
from tests.harness.simulation.drawing import draw
from tests.harness.simulation.invariants import authorization, convergence
from tests.harness.simulation.machine import scratch
from tests.harness.simulation.options import Coordination, Options
from tests.harness.simulation.process import install_task_factory
from tests.harness.simulation.world import World

DAY = 86_400.0
_EDITS_A_DAY = 3
_HOURS_BETWEEN_EDITS = 1.0
_HOURS_TO_SETTLE = 4.0
"""An unavailable size is remembered for an hour and a half, and orphaned resources are deleted one at a time."""
_HEARTBEAT_SECONDS = 30.0
"""With the default of two seconds, heartbeats would take a third of the time."""
_WARM_UP_DAYS = 10
"""Days that are excluded from the growth, because every process grows at first."""


@dataclass(frozen=True, slots=True)
class DayStats:
    """Measurements at the end of a day. ``memory`` is the resident size of this process, including the simulation."""

    day: int
    memory: int
    objects: int
    tasks: int
    files: int
    trail: int
    writes: int


@dataclass(slots=True)
class SoakResult:
    """Result of the whole time. ``trails`` describe the audit trail of each host."""

    days: list[DayStats] = field(default_factory=list)
    violations: list[str] = field(default_factory=list)
    trails: list[str] = field(default_factory=list)

    def slope(self, of: Callable[[DayStats], float]) -> float:
        """Return the growth per day after the first days, by least squares."""
        rows = [(one.day, of(one)) for one in self.days if one.day > _WARM_UP_DAYS]
        if len(rows) < 2:
            return 0.0
        middle = sum(day for day, _ in rows) / len(rows)
        mean = sum(value for _, value in rows) / len(rows)
        over = sum((day - middle) * (value - mean) for day, value in rows)
        return over / sum((day - middle) ** 2 for day, _ in rows)


class SoakWorld(World):
    """A simulation with a fault phase every day."""

    def __init__(self, options: Options, directory: Path) -> None:
        super().__init__(options, directory)
        self._base_options = options
        self.heartbeat_seconds = _HEARTBEAT_SECONDS

    async def run_days(self, days: int, on_day: Callable[[DayStats], bool]) -> SoakResult:
        """Run these days. Stop early after a violation, or if ``on_day`` returns False."""
        result = SoakResult()
        self.commit_first_specs()
        self.controllers.start()
        for day in range(1, days + 1):
            await self._day(day)
            if self.record.violations:
                break
            result.days.append(self._read(day))
            if not on_day(result.days[-1]):
                break
        await self.controllers.stop()
        result.violations = [str(one) for one in self.record.violations]
        for machine in self.controllers.machines:
            result.trails.append(_verified(machine.name, machine.audit, result.violations))
        return result

    async def _day(self, day: int) -> None:
        drawn = draw(self._base_options.seed * 100_000 + day, plain=True)
        self.options = replace(self._base_options, faults=drawn.faults, seconds=drawn.seconds)
        await self.inject_faults()
        if drawn.revert_specs:
            self.restore_previous_specs()
        for edit in range(_EDITS_A_DAY + 1):
            if not self.record.violations:
                await self.ending.converge()
            if self.record.violations:
                return
            if edit < _EDITS_A_DAY:
                await self.until(lambda: False, 3600 * _HOURS_BETWEEN_EDITS)
                self.actors.edit()
        await self.until(lambda: False, 3600 * _HOURS_TO_SETTLE)
        await self._check_rest_of_day(day * DAY)

    async def _check_rest_of_day(self, end: float) -> None:
        """Check the invariants for the rest of the day."""
        before = self.record.writes_without_renewals
        await self.until(lambda: False, end - self.now)
        self.report_all("I20", convergence.stays_converged(self.checker, before))
        self.report_all("I22", convergence.no_orphans(self.checker))
        for host in self.checker.evidence:
            self.report_all("I24", authorization.no_false_results(self.checker, host))
        self._forget_history()

    def _forget_history(self) -> None:
        """Forget old data of the invariants, so that only the controller's memory can grow. Used names are kept."""
        self.repository.forget_history()
        self.history.forget_history()
        self.checker.forget_ended_processes()
        self.rates.forget_ended_processes()
        self.forget_overlaps()
        self.explicit_by_plan.clear()

    def _read(self, day: int) -> DayStats:
        gc.collect()
        return DayStats(
            day=day,
            memory=_resident_bytes(),
            objects=len(gc.get_objects()),
            tasks=len(asyncio.all_tasks()),
            files=sum(1 for _ in Path("/proc/self/fd").iterdir()),
            trail=sum(
                path.stat().st_size
                for machine in self.controllers.machines
                for path in machine.path.glob(f"{machine.audit.name}*")
            ),
            writes=self.record.writes,
        )


def _verified(host: str, trail: Path, violations: list[str]) -> str:
    """Verify an audit trail. Errors are added to ``violations``."""
    if not trail.exists():
        return f"{host}: no trail"
    found = verify_trail(trail)
    violations += [f"I17 {host}: {one.sentence}" for one in found.breaks]
    return f"{host}: {found.records} records in {len(found.files)} files, {'broken' if found.breaks else 'whole'}"


def _resident_bytes() -> int:
    pages = int(Path("/proc/self/statm").read_text(encoding="ascii").split()[1])
    return pages * resource.getpagesize()


def options_of(seed: int, coordination: Coordination = Coordination.SOLE) -> Options:
    """Return the options of a long run, with fewer processes and passes than usual."""
    return replace(
        draw(seed, plain=True),
        coordination=coordination,
        controllers=1 if coordination is Coordination.SOLE else 2,
        one_shots=coordination is not Coordination.SOLE,
        fleets=2,
        max_replicas=8,
        resync=300.0,
    )


def soak(
    options: Options, days: int, on_day: Callable[[DayStats], bool] = lambda _: True
) -> SoakResult:
    """Run for these days. ``on_day`` gets the measurements of each day and returns whether to continue."""
    directory = scratch()

    async def work() -> SoakResult:
        install_task_factory(asyncio.get_running_loop())
        return await SoakWorld(options, directory).run_days(days, on_day)

    try:
        return virtual.run(random.Random(f"order {options.seed}"), work)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def main(words: Sequence[str] | None = None) -> int:
    """Run, print every tenth day, and then the growth."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--days", type=int, default=365)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--minutes", type=float, default=float("inf"))
    parser.add_argument(
        "--right", type=Coordination, default=Coordination.SOLE, choices=list(Coordination)
    )
    asked = parser.parse_args(words)
    clock = WallClock()
    began = clock.elapsed
    end: float = began + 60 * asked.minutes

    def on_day(one: DayStats) -> bool:
        if one.day % 10 == 0 or sys.stderr.isatty():
            print(_line(one, clock.elapsed - began), flush=True)
        return clock.elapsed < end

    result = soak(options_of(asked.seed, asked.coordination), asked.days, on_day)
    print(*result.trails, *result.violations, sep="\n")
    print(
        f"{len(result.days)} days in {clock.elapsed - began:.0f} s, {len(result.violations)} violations; a day adds "
        f"{result.slope(lambda one: one.memory) / 1024:.1f} KiB of memory, "
        f"{result.slope(lambda one: one.objects):.1f} objects, "
        f"{result.slope(lambda one: one.tasks):.3f} tasks, {result.slope(lambda one: one.files):.3f} open files, "
        f"{result.slope(lambda one: one.trail) / 1024:.1f} KiB of audit trail"
    )
    return 1 if result.violations else 0


def _line(one: DayStats, took: float) -> str:
    return (
        f"day {one.day:4}: {one.memory / 1024 / 1024:6.1f} MiB, {one.objects} objects, {one.tasks} tasks, "
        f"{one.files} open files, {one.trail / 1024 / 1024:5.1f} MiB of trail, {one.writes} changes, {took:.0f} s"
    )


if __name__ == "__main__":
    raise SystemExit(main())
