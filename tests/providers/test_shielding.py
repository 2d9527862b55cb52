"""Work that several tasks wait for, while one of them is cancelled."""

from __future__ import annotations

import asyncio

import pytest

from providers.errors import Transient
from providers.shielding import shield


def test_handled_error_is_not_logged() -> None:
    """An error that the remaining caller gets is not also logged because another caller was cancelled."""
    logged: list[str] = []

    async def story() -> None:
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(lambda _, context: logged.append(context["message"]))
        read: asyncio.Future[None] = loop.create_future()
        cancelled, remaining = shield(read), shield(read)
        cancelled.cancel()
        await asyncio.sleep(0)
        read.set_exception(Transient("InternalError", "try again"))
        with pytest.raises(Transient):
            await remaining
        await asyncio.sleep(0)

    asyncio.run(story())
    assert logged == []


def test_only_the_caller_is_cancelled() -> None:
    """The work goes on after a caller was cancelled, and cancelling the work cancels its callers."""

    async def story() -> None:
        read: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        cancelled, remaining = shield(read), shield(read)
        cancelled.cancel()
        await asyncio.sleep(0)
        read.set_result(7)
        assert (await remaining, await shield(read)) == (7, 7)
        stopped = asyncio.create_task(asyncio.Event().wait())
        waiting = shield(stopped)
        stopped.cancel()
        await asyncio.wait([waiting])
        assert waiting.cancelled()

    asyncio.run(story())
