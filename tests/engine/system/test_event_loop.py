"""SIGTERM ends a coroutine wherever it arrives."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable, Iterator

import pytest

from controller.engine.system import event_loop


class _Ended(BaseException):
    """Raised by the handler of the program, as in ``controller.cli.main``."""


@pytest.fixture(autouse=True)
def _handler() -> Iterator[None]:
    def end(_number: int, _frame: object) -> None:
        raise _Ended

    before = signal.signal(signal.SIGTERM, end)
    yield
    assert signal.signal(signal.SIGTERM, before) is end


def _terminate() -> None:
    signal.raise_signal(signal.SIGTERM)


async def _terminate_in_task() -> None:
    _terminate()


def _in_callback() -> None:
    asyncio.get_running_loop().call_soon(_terminate)


_tasks: list[asyncio.Task[None]] = []


def _in_other_task() -> None:
    _tasks.append(asyncio.create_task(_terminate_in_task()))


@pytest.mark.parametrize("arrive", [_terminate, _in_callback, _in_other_task])
def test_sigterm_ends_the_coroutine(arrive: Callable[[], None]) -> None:
    """The coroutine ends after its cleanup, which may wait for other tasks."""
    done: list[str] = []

    async def work() -> None:
        stop = asyncio.Event()
        keeper = asyncio.create_task(stop.wait())
        try:
            arrive()
            async with asyncio.timeout(5):
                await asyncio.Event().wait()
        finally:
            stop.set()
            await keeper
            done.append("cleanup")

    with pytest.raises(_Ended):
        event_loop.run(work())
    assert done == ["cleanup"]


def test_result_without_a_signal() -> None:
    """The result of the coroutine is returned."""

    async def work() -> int:
        return 3

    assert event_loop.run(work()) == 3


def test_result_is_not_formatted() -> None:
    """The result, which may be the reports of a thousand fleets, is returned without being converted to text."""
    formatted: list[object] = []

    class Reports:
        def __repr__(self) -> str:
            formatted.append(self)
            return "reports"

    async def work() -> Reports:
        return Reports()

    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        assert isinstance(event_loop.run(work()), Reports)
    finally:
        signal.signal(signal.SIGINT, before)
    assert formatted == []
