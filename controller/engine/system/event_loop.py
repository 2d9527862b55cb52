"""Runs coroutines in an event loop that SIGTERM ends.

A handler that raises an exception is not enough: asyncio only logs what is raised in its callbacks, Python ignores what
is raised in destructors, and a task keeps its exception until another one awaits it. The program would continue, and hold the
locks of its fleets.
"""

from __future__ import annotations

import asyncio
import signal
import threading
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from types import FrameType

T = TypeVar("T")


def run(work: Coroutine[Any, Any, T]) -> T:
    """Run ``work`` in a new event loop. SIGTERM cancels it, as SIGINT does, and then calls the handler of the program."""
    # Not the result of the task: Python 3.11 formats that twice when it restores the handler of SIGINT.
    results: list[T] = []

    async def keep_result() -> None:
        results.append(await _until_sigterm(work))

    asyncio.run(keep_result())
    return results[0]


async def _until_sigterm(work: Coroutine[Any, Any, T]) -> T:
    handler = signal.getsignal(signal.SIGTERM)
    task = asyncio.current_task()
    if not callable(handler) or task is None or not _is_main_thread():
        return await work
    loop = asyncio.get_running_loop()
    received = False

    def end(_number: int, _frame: FrameType | None) -> None:
        nonlocal received
        # A second signal does not wait for the cleanup.
        signal.signal(signal.SIGTERM, handler)
        received = True
        task.cancel()
        # This wakes the loop if it waits for the network.
        loop.call_soon_threadsafe(lambda: None)

    signal.signal(signal.SIGTERM, end)
    try:
        return await work
    finally:
        # The daemon has replaced the handler by its own.
        if signal.getsignal(signal.SIGTERM) is end:
            signal.signal(signal.SIGTERM, handler)
        if received:
            handler(signal.SIGTERM, None)


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()
