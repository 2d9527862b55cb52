"""Run blocking calls in threads that do not delay the end of the program.

The event loop waits for its own threads when it ends. A thread that hangs on a network file system
would then keep the program from stopping.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
from functools import partial
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable


class ThreadRunner(Protocol):
    """Runs a blocking call without blocking the event loop."""

    def __call__[T](self, call: Callable[[], T], /) -> Awaitable[T]:
        """Run the call elsewhere, and return its result or raise its exception."""
        ...


async def run_in_thread[T](call: Callable[[], T]) -> T:
    """Run ``call`` in a new thread, and return its result or raise its exception."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()

    def deliver(settle: Callable[[], None]) -> None:
        if not future.done():
            settle()

    def work() -> None:
        try:
            result = call()
        except Exception as error:  # noqa: BLE001 -- raised in the caller
            settle = partial(future.set_exception, error)
        else:
            settle = partial(future.set_result, result)
        with contextlib.suppress(RuntimeError):  # the event loop has already ended
            loop.call_soon_threadsafe(deliver, settle)

    threading.Thread(target=work, name="evenkeel-source", daemon=True).start()
    return await future
