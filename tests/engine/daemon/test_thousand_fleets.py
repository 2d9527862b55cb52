"""Small versions of the benchmark of a thousand fleets, which count requests and calls."""

from __future__ import annotations

import asyncio
import shutil
from datetime import timedelta
from types import SimpleNamespace
from typing import TYPE_CHECKING

import pytest

from benchmarks.large_region import fleet_name
from benchmarks.scale.table import Size
from benchmarks.scale.virtual_azure import VirtualAzure
from controller.core.model.tags import MANAGER
from controller.core.requeue.schedule import Urgency
from controller.engine.daemon.summary_watch import TagDifferences
from controller.engine.daemon.work_queue import Batch, WorkQueue
from controller.engine.middleware.read_budget import ReadBudgets
from controller.engine.system.clock import LoopClock
from controller.web.health import ready_checks
from providers.simulated.world.clock import VirtualClock
from tests.engine.daemon.daemon_setup import fleet_named
from tests.harness.builders import NOW
from tests.harness.call_counts import counting_calls
from tests.harness.virtual_time import run_in_time_of

if TYPE_CHECKING:
    from pathlib import Path

    from benchmarks.scale.virtual_azure import VirtualDaemon

pytestmark = pytest.mark.slow

SIZE = Size(fleets=40, members=1)
NAMES = [fleet_name(number) for number in range(SIZE.fleets)]
LAST = NAMES[-1]
RESYNC = 10.0
"""With this interval the fleets are five times too many: each is observed every 50 seconds."""


async def started(azure: VirtualAzure, **settings: object) -> VirtualDaemon:
    """A daemon that has observed all fleets."""
    daemon = azure.start(resync_seconds=RESYNC, **settings)
    await azure.until(lambda: daemon.count_observed() == SIZE.fleets)
    return daemon


@pytest.mark.parametrize("refused", [set(), {"count"}])
def test_lost_vm(tmp_path: Path, refused: set[str]) -> None:
    """A start lists each fleet once. A lost VM is then replaced after a few lists, with Resource Graph or without."""

    async def story(azure: VirtualAzure) -> None:
        azure.refused, azure.graph_lag = refused, 0
        daemon = await started(azure)
        assert azure.requests["list"] == SIZE.fleets
        await azure.clock.sleep(6)
        azure.lose_vm(max(daemon.held, key=lambda one: one.next_pass_at).name)
        lists, changes = azure.requests["list"], len(azure.changes)
        await azure.until(lambda: len(azure.changes) > changes)
        assert azure.requests["list"] - lists < SIZE.fleets / 4
        assert bool(azure.requests["states"]) == bool(refused) == bool(daemon.log.warnings)
        assert azure.requests["throttled"] == 0

    VirtualAzure(SIZE, tmp_path).run(story)


def test_tag_of_a_command(tmp_path: Path) -> None:
    """A tag on an idle fleet causes one pass within a round. A refused list of scale sets is reported once."""

    async def story(azure: VirtualAzure) -> None:
        daemon = await started(azure)
        await azure.clock.sleep(6)
        asked, tagged = sorted(daemon.held, key=lambda one: one.next_pass_at)[-2:]
        assert asked.next_pass_at - azure.clock.now > timedelta(seconds=2 * RESYNC)
        azure.request_replacement(asked.name)
        azure.tag(tagged.name, "team", "platform")
        assert await azure.seconds_to_change(asked.name) < RESYNC
        azure.refused = {"sets"}
        await azure.clock.sleep(RESYNC + 1)
        assert daemon.service.store.fleet(tagged.key).passes == tagged.passes + 1
        (warning,) = daemon.log.warnings
        assert "commands that write tags are noticed later" in warning["trouble"]

    VirtualAzure(SIZE, tmp_path).run(story)


def test_lagging_tags_cause_one_pass() -> None:
    """Listed tags that keep differing are one reason for a pass. The daemon's record and a missing scale set are none."""
    seen = SimpleNamespace(observed=SimpleNamespace(scale_set=SimpleNamespace(tags={"a": "1"})))
    reports = dict.fromkeys(("old", "renewed", "missing"), seen)
    listed = {"old": {"a": "0"}, "renewed": {"a": "1", MANAGER: "x"}}
    differences = TagDifferences()
    assert [differences.find_new(reports, listed) for _ in range(2)] == [["old"], []]


def test_ready_before_all_are_observed(tmp_path: Path) -> None:
    """A daemon is ready although Azure has not answered yet, but not while its lease store has never worked."""

    async def story(azure: VirtualAzure) -> None:
        azure.latency = 30
        working, cut_off = azure.start("one"), azure.start("other")
        cut_off.kill()
        await azure.clock.sleep(5)
        assert (working.service.store.view().ready, working.count_observed()) == (True, 0)
        assert not any(one.problem for one in ready_checks(working.service.store.view()))
        assert not cut_off.service.store.view().ready
        assert [one.name for one in ready_checks(cut_off.service.store.view()) if one.problem] == [
            "leases"
        ]

    VirtualAzure(Size(10, 1), tmp_path).run(story)


@pytest.mark.parametrize("keeps_state", [True, False])
def test_edit_while_down(tmp_path: Path, *, keeps_state: bool) -> None:
    """After a restart an edited spec comes before most fleets, by the saved specs or else by the tag of its scale set."""

    async def story(azure: VirtualAzure) -> None:
        await (await started(azure)).stop()
        await azure.clock.sleep(300)
        azure.edit([LAST], 2)
        azure.refused = {"count", "states"}
        if keeps_state:
            daemon = azure.start(resync_seconds=RESYNC, watch=None)
        else:
            shutil.rmtree(tmp_path / "state")
            daemon = azure.start(resync_seconds=RESYNC)
        await azure.until(lambda: (one := daemon.service.store.view().fleet(LAST)) and one.working)
        assert daemon.count_observed() < SIZE.fleets / 2

    VirtualAzure(SIZE, tmp_path).run(story)


def test_edit_after_commit_to_all(tmp_path: Path) -> None:
    """An edit of one fleet overtakes a commit to all."""

    async def story(azure: VirtualAzure) -> None:
        daemon = await started(azure)
        azure.edit(NAMES, 1, "  tags: {team: platform}\n")
        await azure.clock.sleep(0.1)
        since = azure.clock.now
        azure.edit([LAST], 2)
        await azure.until(lambda: daemon.service.store.view().fleet(LAST).working)
        assert daemon.count_observed(since) < SIZE.fleets / 2

    VirtualAzure(SIZE, tmp_path).run(story)


def test_one_of_three_daemons_is_killed(tmp_path: Path) -> None:
    """The others observe the fleets of a killed daemon within two minutes, and nobody is throttled."""

    async def story(azure: VirtualAzure) -> None:
        daemons = [azure.start(f"state-{number}", resync_seconds=600) for number in range(3)]
        await azure.until(lambda: all(one.held for one in daemons))
        await azure.clock.sleep(15)
        killed, *others = daemons
        keys, since = {one.key for one in killed.held}, azure.clock.now
        killed.kill()
        await azure.clock.sleep(120)
        states = [one for each in others for one in each.held if one.key in keys]
        assert sum(one.report.ended_at > since for one in states) == len(keys)
        assert azure.requests["throttled"] == 0

    VirtualAzure(Size(20, 1), tmp_path).run(story)


def test_daemons_share_the_budget() -> None:
    """Three daemons that each hold a third of the fleets may together list as much as one that holds all."""

    def admitted(held: range) -> tuple[int, float]:
        budgets = ReadBudgets(VirtualClock(NOW), 60)
        for number in range(90):
            budgets.set_fleet(str(number), fleet_named("web").ref)
            budgets.set_held(str(number), is_held=number in held)
            budgets.set_observed(str(number), 1)
        count = sum(budgets.admit(str(held[0]), Urgency.CHANGE) == 0 for _ in range(500))
        return count, len(held) / budgets.resync(str(held[0])).seconds

    (all_lists, all_rate), (lists, rate) = admitted(range(90)), admitted(range(30))
    assert (3 * lists, 3 * rate) == (all_lists, pytest.approx(all_rate))


def test_one_wait_is_enough() -> None:
    """After the wait that the budget has named, the pass may start, whatever the rounding."""
    clock = VirtualClock(NOW)
    clock.advance(86_400)
    budgets = ReadBudgets(clock, 60)
    for number in range(100):
        budgets.set_fleet(str(number), fleet_named("web").ref)
        budgets.set_held(str(number), is_held=number < 37)
    for _ in range(400):
        if wait := budgets.admit("0", Urgency.RESYNC):
            clock.advance(wait)
            assert budgets.admit("0", Urgency.RESYNC) == 0


def test_batches_take_turns() -> None:
    """Commits take turns in the queue, the one with the fewest fleets first."""

    async def story() -> str:
        queue = WorkQueue(LoopClock(NOW), workers=9)
        for keys in ("abcd", "xy", "z"):
            batch = Batch(len(keys))
            for key in keys:
                queue.add(key, Urgency.CHANGE, batch=batch)
        return "".join([(await queue.take()).key for _ in range(7)])

    assert run_in_time_of(VirtualClock(NOW), story()) == "zxaybcd"


def test_work_of_queue_does_not_grow() -> None:
    """Taking a fleet from the queue takes the same calls whether ten or a thousand others wait."""

    async def calls_with(fleets: int) -> int:
        queue = WorkQueue(LoopClock(NOW), workers=8, lane=lambda _: "one region")
        for number in range(fleets):
            queue.add(str(number), Urgency.RESYNC, 60 * (number % 2))
        await queue.take()
        with counting_calls() as calls:
            await queue.take()
        return calls[0]

    assert asyncio.run(calls_with(1000)) == asyncio.run(calls_with(10))
