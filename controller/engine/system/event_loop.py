"""Runs coroutines in an event loop that SIGTERM ends.

A handler that raises an exception is not enough: asyncio only logs what is raised in its callbacks, Python ignores what
is raised in destructors, and a task keeps its exception until another one awaits it. The program would continue, and hold the
locks of its fleets.
"""

from __future__ import annotations

import asyncio
import signal
import threading
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from types import FrameType


def run[T](work: Coroutine[Any, Any, T]) -> T:
    """Run ``work`` in a new event loop. SIGTERM cancels it, as SIGINT does, and then calls the handler of the program."""
    return asyncio.run(_until_sigterm(work))


async def _until_sigterm[T](work: Coroutine[Any, Any, T]) -> T:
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
