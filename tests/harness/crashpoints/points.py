"""Numbered crash points: every request, file operation and lease operation of a process.

A ``CrashInjector`` numbers the points of one run in order. The same story has the same numbers up to the first crash.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from tests.harness.simulation.process import Process, ProcessKilledError

if TYPE_CHECKING:
    from tests.harness.crashpoints.files import Files


class Mode(StrEnum):
    """When a process is killed at a point. ``TORN`` is like ``APPLIED``, but only half of a write is on the disk."""

    BEFORE = "before"
    APPLIED = "applied"
    TORN = "torn"
    AFTER = "after"


@dataclass(frozen=True, slots=True)
class Kind:
    """The target of an operation, such as ``audit``, and the operation, such as ``fsync``."""

    what: str
    operation: str

    def __str__(self) -> str:
        return f"{self.what} {self.operation}"


@dataclass(slots=True)
class Point:
    """A crash point. ``states`` has a hash of the state that each kind of crash leaves.

    ``paused_after`` is the number of the point after which the run was last paused, or 0.
    """

    number: int
    kind: Kind
    paused_after: int = 0
    states: dict[Mode, int] = field(default_factory=dict)


@dataclass(slots=True)
class CrashInjector:
    """Numbers the crash points of a run, and kills the process at those in ``crashes``.

    ``external_changes`` counts changes outside the processes and their disks. ``world`` returns a hash of the
    remaining state, for the given files. ``records_states``: the states after each possible crash are needed.
    ``includes`` selects the kinds of points. ``pause`` is called at each point, and ``paused_after`` is set by whoever
    continues the run. ``possible`` are the crashes that could have happened since the last one, in the order of time.
    """

    crashes: Mapping[int, Mode] = field(default_factory=dict)
    records_states: bool = True
    includes: Callable[[Kind], bool] = lambda _: True
    pause: Callable[[], None] | None = None
    paused_after: int = 0
    external_changes: int = 0
    world: Callable[[Files | None], int] = lambda _: 0
    points: list[Point] = field(default_factory=list)
    crashed: list[Point] = field(default_factory=list)
    possible: list[tuple[Point, Mode]] = field(default_factory=list)

    def is_traced(self, what: str) -> bool:
        """Whether a crash at operations on this target is still possible."""
        is_pending = len(self.crashed) < len(self.crashes)
        is_open = self.records_states or is_pending or self.pause is not None
        return is_open and self.includes(Kind(what, ""))

    def point(self, kind: Kind) -> Point:
        """Number the next point."""
        found = Point(len(self.points) + 1, kind, self.paused_after)
        self.points.append(found)
        if self.pause is not None:
            self.pause()
        return found

    def is_due(self, point: Point, mode: Mode) -> bool:
        """Whether the plan has a crash here."""
        return self.crashes.get(point.number) is mode

    def crash_if_due(self, process: Process, point: Point, mode: Mode) -> None:
        """Raise ``ProcessKilledError`` if the plan has a crash here."""
        if self.kill(process, point, mode):
            raise ProcessKilledError(f"{point.kind} {mode}")

    def kill(self, process: Process, point: Point, mode: Mode, left: Files | None = None) -> bool:
        """Kill the process if the plan has a crash here, and return whether it was killed.

        ``left`` are the files on its disk after the crash, if they differ from the current ones.
        """
        if process.dead:
            return False
        if self.records_states and self.includes(point.kind):
            point.states[mode] = hash((self.external_changes, self.world(left)))
            self.possible.append((point, mode))
        if not self.is_due(point, mode):
            return False
        self.crashed.append(point)
        self.possible.clear()
        process.kill(f"{point.kind} {mode}")
        return True
