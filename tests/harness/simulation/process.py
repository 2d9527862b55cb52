"""Simulated processes, which can be paused, resumed and killed at any await.

A process consists of the tasks that its tasks have started. After it was killed, a task that still runs gets
``ProcessKilledError`` at its next ``checkpoint``, even in a ``finally`` block.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Coroutine
from contextvars import Context, ContextVar, copy_context
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

from controller.engine.system.clock import LoopTimer
from tests.harness.simulation.event_loop import pass_time

_ROUNDS = 50


class ProcessKilledError(BaseException):
    """The process was killed. This is no ``Exception``, so that the controller cannot handle it."""


PROCESS: ContextVar[Process | None] = ContextVar("process", default=None)


@dataclass(eq=False)
class Process:
    """One process on one host. ``pauses`` are the start and end of each pause."""

    name: str
    host: str
    dead: bool = False
    reason: str = ""
    paused_until: float = 0.0
    pauses: list[tuple[float, float]] = field(default_factory=list)
    stopped: list[asyncio.Future[None]] = field(default_factory=list)
    killed_at: float = float("inf")
    tasks: dict[asyncio.Task[Any], None] = field(default_factory=dict)

    async def checkpoint(self) -> None:
        """Wait while the process is paused; raise ``ProcessKilledError`` if it was killed."""
        loop = asyncio.get_running_loop()
        while not self.dead and loop.time() < self.paused_until:
            await self._stopped(loop)
        if self.dead:
            raise ProcessKilledError(self.reason)

    async def _stopped(self, loop: asyncio.AbstractEventLoop) -> None:
        """Wait until the pause ends or the process is resumed."""
        due = loop.create_future()
        timer = loop.call_at(self.paused_until, _set_done, due)
        self.stopped.append(due)
        try:
            await due
        finally:
            timer.cancel()
            self.stopped.remove(due)

    def pause(self, seconds: float) -> None:
        """Pause the process. If it is already paused, the pause ends at the later of both times."""
        now = asyncio.get_running_loop().time()
        began = self.pauses.pop()[0] if self.paused_until > now else now
        self.paused_until = max(self.paused_until, now + seconds)
        self.pauses.append((began, self.paused_until))

    def resume(self) -> None:
        """Resume the process if it is paused."""
        now = asyncio.get_running_loop().time()
        if self.paused_until > now:
            began, _ = self.pauses.pop()
            self.pauses.append((began, now))
        self.paused_until = 0.0
        for due in self.stopped:
            _set_done(due)

    def running_seconds(self, since: float, until: float) -> float:
        """Return how long the process was not paused between two times."""
        stopped = (min(end, until) - max(began, since) for began, end in self.pauses)
        return until - since - sum(max(0.0, one) for one in stopped)

    def kill(self, reason: str) -> None:
        """Kill the process. If one of its own tasks calls this, that task continues until its next await."""
        if self.dead:
            return
        self.dead, self.reason = True, reason
        self.killed_at = asyncio.get_running_loop().time()
        for task in self.tasks:
            _cancel(task)

    def adopt(self, task: asyncio.Task[Any]) -> None:
        """Add a task to the process."""
        self.tasks[task] = None
        task.add_done_callback(self._done)
        if self.dead:
            _cancel(task)

    def _done(self, task: asyncio.Task[Any]) -> None:
        self.tasks.pop(task, None)

    async def wait_until_ended(self) -> None:
        """Cancel all tasks of the process and wait until they have ended."""
        for _ in range(_ROUNDS):
            if not self.tasks:
                return
            for task in list(self.tasks):
                task.cancel()
            await asyncio.sleep(0)
            await asyncio.sleep(0)
        raise AssertionError(f"{self.name} was killed and still runs: {list(self.tasks)}")


def _set_done(due: asyncio.Future[None]) -> None:
    if not due.done():
        due.set_result(None)


def _cancel(task: asyncio.Task[Any]) -> None:
    task.add_done_callback(_retrieve_exception)
    task.cancel()


def _retrieve_exception(task: asyncio.Task[Any]) -> None:
    if not task.cancelled():
        task.exception()


def install_task_factory(loop: asyncio.AbstractEventLoop) -> None:
    """Add each new task to the process that creates it, and number the tasks, so that a seed reproduces their names."""
    count = 0

    def make[T](
        of: asyncio.AbstractEventLoop,
        coroutine: Coroutine[Any, Any, T],
        context: Context | None = None,
        **_: object,  # the name
    ) -> asyncio.Task[T]:
        nonlocal count
        count += 1
        task = asyncio.Task(coroutine, loop=of, name=f"t{count:08d}", context=context)
        owner = PROCESS.get() if context is None else context.get(PROCESS)
        if owner is not None:
            owner.adopt(task)
        return task

    loop.set_task_factory(make)  # type: ignore[arg-type]  # typeshed lacks the context


def start_task[T](owner: Process | None, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Start a task that belongs to a process, or (None) to the simulation."""
    context = copy_context()
    context.run(PROCESS.set, owner)
    return asyncio.get_running_loop().create_task(work, context=context)


class HostClock(LoopTimer):
    """The clock of one host. Its monotonic time is that of the simulation; its time of day may be wrong by ``skew``."""

    def __init__(self, start: datetime) -> None:
        self._loop = asyncio.get_running_loop()
        self._start = self._even = start
        self._counted = 0.0
        self.skew = timedelta()

    @property
    def now(self) -> datetime:
        """The time of day that the host shows."""
        # Most calls come at the same time as the previous one.
        elapsed = self._loop.time()
        if elapsed != self._counted:
            self._counted, self._even = elapsed, self._start + timedelta(seconds=elapsed)
        return self._even + self.skew if self.skew else self._even

    @property
    def elapsed(self) -> float:
        """Monotonic seconds."""
        return self._loop.time()

    async def sleep(self, seconds: float) -> None:
        """Sleep, and longer if the process is paused."""
        await pass_time(max(0.0, seconds))
        await _wait_if_paused()

    async def sleep_unless(self, wake_up: asyncio.Event, seconds: float) -> None:
        """Sleep until ``wake_up`` is set or the time is over, and longer if the process is paused."""
        await super().sleep_unless(wake_up, seconds)
        await _wait_if_paused()


async def _wait_if_paused() -> None:
    """After a wait, continue only when the process is not paused."""
    owner = PROCESS.get()
    if owner is not None and (owner.dead or owner.paused_until):
        await owner.checkpoint()


def exponential(rng: random.Random, an_hour: float) -> float:
    """Draw the seconds until the next event, for events with this rate per hour."""
    return rng.expovariate(an_hour / 3600)
