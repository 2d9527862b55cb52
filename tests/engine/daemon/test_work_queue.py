"""The queue returns each fleet once, when it is due, to one worker at a time, and none starves."""

from __future__ import annotations

import asyncio
import random
from collections import Counter
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.requeue.schedule import Urgency
from controller.engine.daemon.work_queue import QueueEntry, WorkQueue
from controller.engine.system.clock import LoopClock
from providers.simulated.world.clock import VirtualClock
from tests.harness.builders import NOW
from tests.harness.thorough import one_in
from tests.harness.virtual_time import run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Coroutine

pytestmark = pytest.mark.slow


CHANGE, FOLLOW_UP, RESYNC = Urgency.CHANGE, Urgency.FOLLOW_UP, Urgency.RESYNC


def run[T](story: Coroutine[Any, Any, T]) -> T:
    """Run a story in virtual time."""
    return run_in_time_of(VirtualClock(NOW), story)


def a_queue(workers: int = 4, **more: Any) -> WorkQueue:
    return WorkQueue(LoopClock(NOW), workers=workers, **more)


async def all_due(queue: WorkQueue) -> list[str]:
    """Take everything that is due now, marking each key as done at once."""
    found: list[str] = []
    while (entry := await take_within(queue)) is not None:
        found.append(entry.key)
        queue.done(entry.key)
    return found


async def take_within(queue: WorkQueue, within: float = 0.001) -> QueueEntry | None:
    try:
        return await asyncio.wait_for(queue.take(), within)
    except TimeoutError:
        return None


def test_key_is_queued_once() -> None:
    """A key that is added several times is returned once."""

    async def story() -> list[str]:
        queue = a_queue()
        for _ in range(5):
            queue.add("a", FOLLOW_UP)
        queue.add("b", RESYNC)
        return await all_due(queue)

    assert run(story()) == ["a", "b"]


def test_urgent_keys_come_first() -> None:
    """A changed spec comes before a fleet in progress, and that before a resync."""

    async def story() -> list[str]:
        queue = a_queue()
        queue.add("resync", RESYNC)
        queue.add("follow-up", FOLLOW_UP)
        queue.add("change", CHANGE)
        return await all_due(queue)

    assert run(story()) == ["change", "follow-up", "resync"]


def test_key_is_not_returned_early() -> None:
    """A key that is due in ten seconds is returned after ten seconds."""

    async def story() -> tuple[str, float]:
        queue, clock = a_queue(), LoopClock(NOW)
        queue.add("late", CHANGE, 10.0)
        before = clock.elapsed
        entry = await queue.take()
        assert entry is not None
        return entry.key, clock.elapsed - before

    key, waited = run(story())
    assert key == "late"
    assert waited == pytest.approx(10.0)


def test_earliest_time_counts() -> None:
    """Adding a key again can make it due earlier, but never later."""

    async def story() -> list[float]:
        queue, clock = a_queue(), LoopClock(NOW)
        waits: list[float] = []
        for first, second in ((300.0, 5.0), (5.0, 300.0)):
            queue.add("a", RESYNC, first)
            queue.add("a", FOLLOW_UP, second)
            before = clock.elapsed
            await queue.take()
            waits.append(clock.elapsed - before)
            queue.done("a")
        return waits

    assert run(story()) == [pytest.approx(5.0), pytest.approx(5.0)]


@pytest.mark.parametrize(("wanted", "waits"), [(RESYNC, 8.0), (FOLLOW_UP, 8.0), (CHANGE, 0.0)])
def test_failing_fleet_waits(wanted: Urgency, waits: float) -> None:
    """A pass that was requested during a failing one waits for its pause, unless the spec was edited."""

    async def story() -> float:
        queue, clock = a_queue(), LoopClock(NOW)
        queue.add("a", FOLLOW_UP)
        await queue.take()
        queue.add("a", wanted)
        queue.add("a", FOLLOW_UP, 8.0, failing=True)
        queue.done("a")
        before = clock.elapsed
        await queue.take()
        return clock.elapsed - before

    assert run(story()) == pytest.approx(waits)


def test_change_overtakes_resyncs() -> None:
    """A fleet that waits for its resync comes first once its spec changes."""

    async def story() -> str | None:
        queue = a_queue()
        for key in "abc":
            queue.add(key, RESYNC)
        await asyncio.sleep(0)
        queue.add("c", CHANGE)
        entry = await queue.take()
        return entry.key if entry else None

    assert run(story()) == "c"


def test_key_has_one_worker() -> None:
    """A key is returned again only after its worker is done."""

    async def story() -> list[str | None]:
        queue = a_queue()
        queue.add("a", CHANGE)
        first = await queue.take()
        queue.add("a", CHANGE)
        second = await take_within(queue)
        queue.done("a")
        third = await take_within(queue)
        return [one.key if one else None for one in (first, second, third)]

    assert run(story()) == ["a", None, "a"]


def test_failing_fleets_leave_free_workers() -> None:
    """However many failing fleets are due, most workers are left for the others."""

    async def story() -> tuple[int, str | None]:
        queue = a_queue(workers=8)
        for number in range(10):
            queue.add(f"failing-{number}", FOLLOW_UP, failing=True)
        out = 0
        while await take_within(queue) is not None:
            out += 1
        queue.add("healthy", RESYNC)
        entry = await take_within(queue)
        return out, entry.key if entry else None

    assert run(story()) == (2, "healthy")


def test_key_without_read_budget_waits() -> None:
    """A key whose read budget is used up waits for it, and others come first."""

    async def story() -> tuple[list[str], float]:
        clock = LoopClock(NOW)
        queue = WorkQueue(
            clock,
            workers=4,
            admit=lambda entry: max(0.0, 7.0 - clock.elapsed) if entry.key == "a" else 0.0,
        )
        queue.add("a", CHANGE)
        queue.add("b", RESYNC)
        found = [entry.key for _ in range(2) if (entry := await queue.take()) is not None]
        return found, clock.elapsed

    found, at = run(story())
    assert found == ["b", "a"]
    assert at == pytest.approx(7.0)


def test_closed_queue_ends_all_workers() -> None:
    """Waiting workers get None when the queue is closed, and nothing can be added any more."""

    async def story() -> list[QueueEntry | None]:
        queue = a_queue()
        waiting = [asyncio.create_task(queue.take()) for _ in range(3)]
        await asyncio.sleep(0)
        queue.close()
        queue.add("a", CHANGE)
        return [await one for one in waiting] + [await queue.take()]

    assert run(story()) == [None] * 4


def test_removed_key_is_not_returned() -> None:
    """A fleet whose spec was removed is not returned."""

    async def story() -> tuple[list[str], bool]:
        queue = a_queue()
        queue.add("a", CHANGE)
        queue.add("b", CHANGE)
        queue.remove("a")
        return await all_due(queue), "a" in queue

    assert run(story()) == (["b"], False)


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(4, range(4)))
def test_no_fleet_starves(seed: int) -> None:
    """With many changes and slow failing fleets, every fleet gets a worker within a limited time."""
    print(f"seed {seed}")
    rng = random.Random(seed)

    async def story() -> tuple[Counter[str], float]:
        clock = LoopClock(NOW)
        queue = WorkQueue(clock, workers=8)
        seen: Counter[str] = Counter()
        longest = 0.0

        async def work() -> None:
            nonlocal longest
            while (entry := await queue.take()) is not None:
                longest = max(longest, clock.elapsed - entry.due)
                seen[entry.key] += 1
                failing = entry.key.startswith("failing")
                await clock.sleep(60 if failing else rng.random())
                queue.done(entry.key)
                urgency, pause = (CHANGE, 0.0) if entry.key.startswith("busy") else (RESYNC, 20.0)
                queue.add(entry.key, urgency, pause, failing=failing)

        for kind, count in (("busy", 20), ("calm", 20), ("failing", 8)):
            for number in range(count):
                queue.add(f"{kind}-{number}", RESYNC, failing=kind == "failing")
        workers = [asyncio.create_task(work()) for _ in range(8)]
        await clock.sleep(1800)
        queue.close()
        await asyncio.gather(*workers)
        return seen, longest

    seen, longest = run(story())
    calm = [count for key, count in seen.items() if key.startswith("calm")]
    assert len(calm) == 20
    assert min(calm) >= 15
    # Eight failing fleets share two workers for a minute each, so the last one waits three rounds and its pause.
    assert longest < 400


def test_no_region_gets_all_workers() -> None:
    """If two regions do not answer, fleets of a third one still get a worker."""

    async def story() -> list[str]:
        queue = a_queue(16, shares=lambda entry: {entry.key[0]: 1})
        for number in range(20):
            for region in "ab":
                queue.add(f"{region}{number:02d}", FOLLOW_UP)
        while await take_within(queue):
            pass
        queue.add("c", FOLLOW_UP)
        last = await take_within(queue)
        return [*queue.running, last.key if last else ""]

    found = run(story())
    assert found[-1] == "c"
    assert Counter(key[0] for key in found[:-1])["a"] <= 8
