"""An event loop with virtual time, in which a seed determines the order of all callbacks.

Instead of sleeping until the next timer, the loop advances its clock to it. Callbacks that are ready at the same time
run in random order. Three problems that a real loop hides raise errors:

* ``DeadlockError``: a task waits, but no callback and no timer is left.
* ``LivelockError``: callbacks run without end, and the time does not advance.
* ``ThreadError``: work was given to a thread, whose timing no seed determines.

The loop has its own queue and timers, and runs them all inside a single callback of asyncio's loop. Most of the time of
a simulation is spent here, so calls are stored as lists instead of handles.
"""

from __future__ import annotations

import asyncio
from contextvars import Context, copy_context
from datetime import datetime
from functools import partial
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Any

from providers.simulated.world.clock import VirtualClock

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Coroutine, Mapping


STEPS_WITHOUT_TIME = 100_000
"""Limit of iterations at one time. A pass over a thousand fleets needs some thousand."""

_TIE = 1e-6
"""A random delay of up to this many seconds is added to each timer, so that timers for the same time fire in random
order."""


class DeadlockError(AssertionError):
    """A task waits for something that cannot happen any more."""


class LivelockError(AssertionError):
    """Callbacks run without end, and the time does not advance."""


class ThreadError(AssertionError):
    """Work was given to a thread."""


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


def _updates_call_graph(callback: partial[object]) -> bool:
    """Whether this is the callback with which ``gather`` tells debuggers that a list of tasks is no longer awaited.

    Python 3.15.0 has it, 3.15.1 does not. It is left out of the random order, so that a seed gives the same run in each version.
    """
    is_of_asyncio = getattr(callback.func, "__module__", None) == asyncio.gather.__module__
    return is_of_asyncio and any(isinstance(argument, list) for argument in callback.args)


class SimulatedLoop(asyncio.SelectorEventLoop):
    """A loop whose time starts at 0 and whose order is drawn from ``rng``."""

    get_debug = staticmethod(bool)  # False; asyncio calls it for each future and each task

    def __init__(self, rng: random.Random) -> None:
        super().__init__()
        self.now = 0.0
        self._calls: list[_Call] = []
        self._timers: list[tuple[float, int, _Call]] = []
        self._timer_count = 0
        self._is_last_iteration = False
        self._chance = rng.random
        self._shuffle = rng.shuffle

    def time(self) -> float:
        """Virtual seconds since the loop was created."""
        return self.now

    def call_soon[*Arguments](  # type: ignore[override]  # callers of this only cancel
        self,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> _Call:
        """Run ``callback`` in the next iteration, in random order with the other callbacks of that iteration."""
        if type(callback) is partial and _updates_call_graph(callback):
            callback(*args)
            return _Call()
        call = _Call((copy_context() if context is None else context, callback, args))
        self._calls.append(call)
        return call

    def call_at[*Arguments](  # type: ignore[override]  # as above
        self,
        when: float,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> _Call:
        """Run ``callback`` at a time, in random order with other callbacks of that time."""
        call = _Call((copy_context() if context is None else context, callback, args))
        # The number prevents that calls are compared.
        self._timer_count += 1
        heappush(self._timers, (when + _TIE * self._chance(), self._timer_count, call))
        return call

    def call_later[*Arguments](  # type: ignore[override]  # as above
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

    def stop(self) -> None:
        """Let ``run_forever`` return after this iteration."""
        self._is_last_iteration = True

    def run_forever(self) -> None:
        """Run until ``stop`` is called. Raises ``DeadlockError`` or ``LivelockError``."""
        errors: list[Exception] = []

        def iterate() -> None:
            try:
                self._iterate_until_stopped()
            except Exception as error:  # noqa: BLE001 -- raised below; asyncio would only log it
                errors.append(error)

        super().call_soon(iterate)
        super().stop()  # asyncio's loop then runs this one callback and returns
        try:
            super().run_forever()
        finally:
            self._is_last_iteration = False
        if errors:
            raise errors.pop()

    def close(self) -> None:
        """Close the loop, and drop the calls that are left."""
        super().close()
        self._calls.clear()
        self._timers.clear()

    def _iterate_until_stopped(self) -> None:
        """Run iterations. Each runs every callback that was ready at its start, in random order."""
        timers, iterations = self._timers, 0
        while True:
            ready, self._calls = self._calls, []
            if len(ready) > 1:
                self._shuffle(ready)
            elif not ready and not self._is_last_iteration and self._advance_to_next_timer():
                iterations = 0
            iterations += 1
            if iterations > STEPS_WITHOUT_TIME:
                raise LivelockError(f"the time does not advance after {self.now:.3f} s")
            # After a virtual year a float cannot represent smaller differences, so that timers within ``_TIE`` are due.
            while timers and timers[0][0] < self.now + _TIE:
                ready.append(heappop(timers)[2])
            self._call_all(ready)
            if self._is_last_iteration:
                return

    def _call_all(self, calls: list[_Call]) -> None:
        for call in calls:
            if not call:
                continue
            context, callback, args = call
            try:
                context.run(callback, *args)
            except SystemExit, KeyboardInterrupt:
                raise
            except BaseException as error:  # noqa: BLE001 -- the loop outlives every callback
                words = f"Exception in callback {callback}"
                self.call_exception_handler({"message": words, "exception": error})

    def _advance_to_next_timer(self) -> bool:
        """Advance the time to the next timer. Return False if a timer is already due."""
        timers = self._timers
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


def run[T](rng: random.Random, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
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
