"""The event loop of the simulation: virtual time, and an order that depends only on the seed."""

from __future__ import annotations

import asyncio
import random
import subprocess
import sys
import weakref

import pytest

from tests.harness.simulation.event_loop import (
    DeadlockError,
    LivelockError,
    SimulatedLoop,
    ThreadError,
    pass_time,
    run,
)
from tests.harness.source_files import ROOT


async def sleepers(count: int) -> list[int]:
    woken: list[int] = []

    async def one(number: int) -> None:
        await pass_time(10)
        woken.append(number)

    await asyncio.gather(*(one(number) for number in range(count)))
    return woken


def test_sleep_takes_no_time() -> None:
    """A sleep of a year returns immediately, and the clock shows the year."""

    async def year() -> float:
        await pass_time(365 * 86_400)
        return asyncio.get_running_loop().time()

    assert run(random.Random(1), year) == pytest.approx(365 * 86_400, abs=1)


def test_seed_determines_the_order() -> None:
    """The same seed wakes tasks in the same order; other seeds use other orders."""
    orders = [tuple(run(random.Random(seed), lambda: sleepers(6))) for seed in (1, 1, 2, 3, 4)]
    assert orders[0] == orders[1]
    assert len(set(orders)) > 1
    assert all(sorted(order) == list(range(6)) for order in orders)


def test_same_order_in_each_python_version() -> None:
    """A seed gives the same order in each version of Python, also after ``gather`` has returned."""

    async def twice() -> list[int]:
        return await sleepers(5) + await sleepers(5)

    assert run(random.Random(7), twice) == [2, 3, 4, 0, 1, 2, 3, 4, 0, 1]


def test_ready_tasks_are_shuffled() -> None:
    """Tasks that are ready at the same time run in an order that depends only on the seed."""

    async def race() -> tuple[int, ...]:
        done: list[int] = []

        async def step(number: int) -> None:
            await pass_time(0)
            done.append(number)

        await asyncio.gather(*(step(number) for number in range(5)))
        return tuple(done)

    orders = {run(random.Random(seed), race) for seed in range(20)}
    assert len(orders) > 5


def test_deadlock_is_reported() -> None:
    """Waiting for something that cannot happen raises an error."""

    async def wait_forever() -> None:
        await asyncio.Event().wait()

    with pytest.raises(DeadlockError):
        run(random.Random(1), wait_forever)


def test_livelock_is_reported() -> None:
    """Running callbacks without end at the same time raises an error."""

    async def repeat() -> None:
        loop = asyncio.get_running_loop()

        def again() -> None:
            loop.call_soon(again)

        again()
        await pass_time(1)

    with pytest.raises(LivelockError):
        run(random.Random(1), repeat)


def test_threads_are_rejected() -> None:
    """Giving work to a thread raises an error."""

    async def leave() -> None:
        await asyncio.to_thread(int)

    with pytest.raises(ThreadError):
        run(random.Random(1), leave)


def test_exception_in_background_fails_the_run() -> None:
    """The exception of a task that is never awaited fails the run."""

    async def fail_in_background() -> None:
        async def fail() -> None:
            raise ValueError("not awaited")

        task = asyncio.get_running_loop().create_task(fail())
        await pass_time(1)
        del task

    with pytest.raises(AssertionError, match="never retrieved"):
        run(random.Random(1), fail_in_background)


def test_cancelled_calls() -> None:
    """Cancelled calls are never made, and the others are made at their times."""
    loop = SimulatedLoop(random.Random(1))
    called: list[str] = []
    try:
        loop.call_soon(called.append, "soon")
        loop.call_soon(called.append, "never").cancel()
        loop.call_later(5, called.append, "later")
        never = loop.call_later(3, called.append, "never")
        never.cancel()
        assert never.cancelled()
        loop.call_later(5, loop.stop)
        loop.run_forever()
        assert called == ["soon", "later"]
        assert loop.time() == pytest.approx(5, abs=1e-5)
    finally:
        loop.close()


def test_closed_loop_drops_its_calls() -> None:
    """A closed loop does not keep the arguments of its remaining calls alive."""
    loop, argument = SimulatedLoop(random.Random(1)), asyncio.Event()
    loop.call_soon(id, argument)
    loop.call_later(1, id, argument)
    reference = weakref.ref(argument)
    del argument
    loop.close()
    assert reference() is None


def test_callback_exceptions_are_reported() -> None:
    """An exception in a callback is reported with its context, and the next callback runs."""
    loop = SimulatedLoop(random.Random(1))
    outcome: list[object] = []
    loop.set_exception_handler(lambda _, context: outcome.append(context["exception"]))
    try:
        loop.call_soon(int, "no number")
        loop.call_later(1, loop.stop)
        loop.run_forever()
    finally:
        loop.close()
    assert [type(one) for one in outcome] == [ValueError]


@pytest.mark.parametrize("hash_seed", ["0", "1", "4711"])
def test_order_is_the_same_in_other_processes(hash_seed: str) -> None:
    """Another process with another hash seed uses the same order for the same seed."""
    words = (
        "import random; from tests.harness.simulation.event_loop import run; "
        "from tests.harness.simulation.test_simulated_loop import sleepers; "
        "print(run(random.Random(7), lambda: sleepers(9)))"
    )
    outcome = subprocess.run(  # noqa: S603 -- the current interpreter
        [sys.executable, "-c", words],
        cwd=ROOT,
        env={"PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=True,
    )
    assert outcome.stdout.strip() == str(run(random.Random(7), lambda: sleepers(9)))
