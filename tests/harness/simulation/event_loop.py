"""An event loop with virtual time, in which a seed determines the order of all callbacks.

Instead of sleeping until the next timer, the loop advances its clock to it. Callbacks that are ready at the same time
run in random order. Three problems that a real loop hides raise errors:

* ``DeadlockError``: a task waits, but no callback and no timer is left.
* ``LivelockError``: callbacks run without end, and the time does not advance.
* ``ThreadError``: work was given to a thread, whose timing no seed determines.

Most of the time of a simulation is spent in this loop. It therefore replaces the iteration of asyncio's loop by one
without real files and timers, and stores calls as lists instead of handles. It relies on private parts of
``BaseEventLoop``, which ``test_simulated_loop.py`` checks.
"""

from __future__ import annotations

import asyncio
import selectors
from contextvars import Context, copy_context
from datetime import datetime
from functools import partial
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Any, TypeVar, TypeVarTuple

from providers.simulated.model.clock import VirtualClock

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Coroutine, Mapping


T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")

STEPS_WITHOUT_TIME = 100_000
"""Limit of iterations at one time. A pass over a thousand fleets needs some thousand."""

_TIE = 1e-6
"""A random delay of up to this many seconds is added to each timer, so that timers for the same time fire in random
order."""

_UPDATE_CALL_GRAPH = getattr(asyncio.tasks, "_discard_awaited_by", None)
"""A callback of ``gather`` in Python 3.14 that only serves debuggers. It is left out of the random order, so that a seed gives
the same run in each version."""


class DeadlockError(AssertionError):
    """A task waits for something that cannot happen any more."""


class LivelockError(AssertionError):
    """Callbacks run without end, and the time does not advance."""


class ThreadError(AssertionError):
    """Work was given to a thread."""


class _NoSelector(selectors.SelectSelector):
    """A selector that must not be used, because simulated code waits for no files."""

    def select(self, timeout: float | None = None) -> list[Any]:
        """Raise ``ThreadError``."""
        raise ThreadError(f"the simulated loop waited {timeout} s for files")


class _Call(list[Any]):
    """A scheduled call: context, callback, arguments. The list is empty after ``cancel``.

    Lists are faster than handles, and a run creates two hundred thousand of them.
    """

    __slots__ = ()

    def cancel(self) -> None:
        """Cancel the call."""
        self.clear()

    def cancelled(self) -> bool:
        """Whether the call was cancelled."""
        return not self


class SimulatedLoop(asyncio.SelectorEventLoop):
    """A loop whose time starts at 0 and whose order is drawn from ``rng``."""

    _ready: list[_Call]
    _scheduled: list[tuple[float, int, _Call]]
    _stopping: bool

    get_debug = staticmethod(bool)  # False; asyncio calls it for each future and each task

    def __init__(self, rng: random.Random) -> None:
        super().__init__(_NoSelector())
        self.now = 0.0
        self._ready = []
        self._timers = 0
        self._chance = rng.random
        self._shuffle = rng.shuffle

    def time(self) -> float:
        """Virtual seconds since the loop was created."""
        return self.now

    def call_soon(  # type: ignore[override]  # callers of this only cancel
        self,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> _Call:
        """Run ``callback`` in the next iteration, in random order with the other callbacks of that iteration."""
        if type(callback) is partial and callback.func is _UPDATE_CALL_GRAPH:
            callback(*args)
            return _Call()
        call = _Call((copy_context() if context is None else context, callback, args))
        self._ready.append(call)
        return call

    def call_at(  # type: ignore[override]  # as above
        self,
        when: float,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> _Call:
        """Run ``callback`` at a time, in random order with other callbacks of that time."""
        call = _Call((copy_context() if context is None else context, callback, args))
        # The number prevents that calls are compared.
        self._timers += 1
        heappush(self._scheduled, (when + _TIE * self._chance(), self._timers, call))
        return call

    def call_later(  # type: ignore[override]  # as above
        self,
        delay: float,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> _Call:
        """Run ``callback`` after ``delay`` seconds."""
        return self.call_at(self.now + delay, callback, *args, context=context)

    def run_in_executor(self, *_: object, **__: object) -> Any:
        """Raise ``ThreadError``: no seed determines when a thread ends."""
        raise ThreadError("work was handed to a thread")

    def call_soon_threadsafe(self, *_: object, **__: object) -> Any:
        """Raise ``ThreadError``."""
        raise ThreadError("a thread called into the loop")

    def _run_once(self) -> None:
        """Run iterations until the loop is stopped. Returning to asyncio after each one would double the time.

        An iteration runs every callback that was ready at its start, in random order.
        """
        timers, iterations = self._scheduled, 0
        while True:
            ready, self._ready = self._ready, []
            if len(ready) > 1:
                self._shuffle(ready)
            elif not ready and not self._stopping and self._advance_to_next_timer():
                iterations = 0
            iterations += 1
            if iterations > STEPS_WITHOUT_TIME:
                raise LivelockError(f"the time does not advance after {self.now:.3f} s")
            # After a virtual year a float cannot represent smaller differences, so that timers within ``_TIE`` are due.
            while timers and timers[0][0] < self.now + _TIE:
                ready.append(heappop(timers)[2])
            self._call_all(ready)
            if self._stopping:
                return

    def _call_all(self, calls: list[_Call]) -> None:
        for call in calls:
            if not call:
                continue
            context, callback, args = call
            try:
                context.run(callback, *args)
            except (SystemExit, KeyboardInterrupt):
                raise
            except BaseException as error:  # noqa: BLE001 -- the loop outlives every callback
                words = f"Exception in callback {callback}"
                self.call_exception_handler({"message": words, "exception": error})

    def _advance_to_next_timer(self) -> bool:
        """Advance the time to the next timer. Return False if a timer is already due."""
        timers = self._scheduled
        while timers and not timers[0][2]:
            heappop(timers)
        if not timers:
            raise DeadlockError(f"no callback or timer is left at {self.now:.3f} s")
        if timers[0][0] <= self.now:
            return False
        self.now = timers[0][0]
        return True


async def pass_time(seconds: float) -> None:
    """Sleep for virtual seconds."""
    loop = asyncio.get_running_loop()
    due: asyncio.Future[None] = asyncio.Future(loop=loop)
    timer = loop.call_at(loop.time() + seconds, _wake, due)
    try:
        await due
    except BaseException:
        timer.cancel()
        raise


def _wake(due: asyncio.Future[None]) -> None:
    # The waiting task may have been cancelled at the same time.
    if not due.done():
        due.set_result(None)


def run(rng: random.Random, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
    """Run ``work()`` in a new loop, and cancel the tasks that are left.

    An exception of a task that was never awaited fails the run.
    """
    loop = SimulatedLoop(rng)
    unhandled: list[Mapping[str, Any]] = []
    loop.set_exception_handler(lambda _, context: unhandled.append(context))
    try:
        result = loop.run_until_complete(work())
        _cancel_remaining(loop)
    finally:
        loop.close()
    for context in unhandled:
        raise AssertionError(context["message"]) from context.get("exception")
    return result


def _cancel_remaining(loop: SimulatedLoop) -> None:
    # Sorted by name, because the order of the set depends on memory addresses.
    rest = sorted(asyncio.all_tasks(loop), key=lambda task: task.get_name())
    for task in rest:
        task.cancel()
    loop.run_until_complete(_all(rest))


async def _all(tasks: list[asyncio.Task[Any]]) -> None:
    await asyncio.gather(*tasks, return_exceptions=True)


class LoopTime(VirtualClock):
    """The clock of the region and the lease store: the time of the event loop."""

    def __init__(self, start: datetime) -> None:
        self._loop = asyncio.get_running_loop()
        super().__init__(start)

    @property
    def elapsed(self) -> float:
        return self._loop.time()

    @elapsed.setter
    def elapsed(self, _: float) -> None:
        """Ignore: the event loop sets the time."""

    def advance(self, seconds: float) -> None:
        """Do nothing: the event loop advances the time."""
