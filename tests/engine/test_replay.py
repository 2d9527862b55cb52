"""Clocks, and dry runs on saved observations."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.engine.pass_report import Verdict
from controller.engine.setup.replay import replay
from controller.engine.system.clock import Clock, LoopClock, MonotonicClock, WallClock, sleep_unless
from controller.engine.system.trusted_clock import TrustedClock
from controller.formats.documents.observation import observation_document, read_observation
from controller.formats.text import json_text
from providers.simulated.world.clock import VirtualClock
from tests.engine.reconcile_setup import converged_provider, one_pass, run, web
from tests.harness.builders import NOW, a_lock, members_in, observed
from tests.harness.virtual_time import run_in_time_of


class OtherClock:
    """A clock with its own way to wait."""

    elapsed = 0.0

    async def sleep(self, seconds: float) -> None:
        await WallClock().sleep(seconds)


def test_wall_clock_is_aware() -> None:
    """The time of day is in UTC and does not stop or run backwards."""
    clock = WallClock()
    first, second = clock.now, clock.now
    assert first.utcoffset() == timedelta(0)
    assert first <= second


def test_zero_wait_returns_at_once() -> None:
    """Waiting for zero seconds or less returns at once."""
    for seconds in (0.0, -5.0):
        run(WallClock().sleep(seconds))


def test_virtual_clock_replaces_wall_clock() -> None:
    """The clock of the region can be used like the wall clock, and waiting takes no real time."""
    clock: Clock = VirtualClock(NOW)
    run(clock.sleep(3600))
    assert clock.now - NOW == timedelta(hours=1)


@pytest.mark.parametrize(
    "make_clock",
    [lambda: LoopClock(NOW), lambda: TrustedClock(LoopClock(NOW)), OtherClock],
    ids=["on the loop", "over another", "odd"],
)
def test_event_ends_a_wait(make_clock: Callable[[], MonotonicClock]) -> None:
    """A wait ends after its time or when its event is set, whichever is first, and leaves no task behind."""

    async def story() -> list[float]:
        loop, wake_up, clock = asyncio.get_running_loop(), asyncio.Event(), make_clock()
        waits = []
        loop.call_later(70, wake_up.set)
        for _ in range(3):
            began = loop.time()
            await sleep_unless(wake_up, 50, clock)
            waits.append(loop.time() - began)
        await asyncio.sleep(0)
        assert len(asyncio.all_tasks()) == 1
        return waits

    assert run_in_time_of(VirtualClock(NOW), story()) == pytest.approx([50, 20, 0])


def test_replay_is_a_dry_run() -> None:
    """A saved observation gives the same plan, status and verdict as the original dry run."""
    provider = converged_provider(web(6))
    seen = one_pass(web(3), provider, dry_run=True)
    assert seen.observed is not None
    text = json_text(observation_document(seen.observed.observed_at, {"web": seen.observed}))
    again = read_observation(text, "seen.json", [web(3)])
    (report,) = replay([web(3)], again)
    assert (report.plan, report.status) == (seen.plan, seen.status)
    assert (report.verdict, report.dry_run) == (Verdict.CHANGES, True)


def test_replay_uses_the_observation_time() -> None:
    """A replay uses the time of the observation, and reports are in the order of the fleets."""
    seen = observed(members_in({"1": 2}), locks=(a_lock("web-000001"),))
    fleets = [web(1, name="b"), web(1, name="a")]
    reports = replay(fleets, {"a": seen, "b": seen})
    assert [report.fleet for report in reports] == ["b", "a"]
    assert {report.ended_at for report in reports} == {NOW}


def test_replay_adds_up_fleets_of_one_name() -> None:
    """Two fleets that only their labels tell apart lose 16 VMs together, which needs an approval."""
    seen = observed(members_in({"1": 3, "2": 3, "3": 3}))
    first = replace(web(1), label="a/web")
    second = replace(first, label="b/web", ref=replace(first.ref, resource_group="b"))
    reports = replay([first, second], {"a/web": seen, "b/web": seen})
    assert [report.awaits_approval for report in reports] == [True, True]
