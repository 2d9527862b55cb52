"""The pool of programs, and the children that process 1 inherits."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from contextlib import AsyncExitStack
from dataclasses import replace
from itertools import accumulate
from typing import TYPE_CHECKING

import pytest

from controller.core.model.hooks import HookPhase, HookResult
from controller.engine.system.clock import WallClock
from controller.engine.system.programs import MAX_OF_ONE_COMMAND, MAX_PROGRAMS, place_for
from tests.engine.hooks.test_hook_runners import DRAIN, FLEET, runner, script
from tests.features.autoscale.sampled_daemon import autoscaled, run_sampled
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from pathlib import Path

    from tests.engine.daemon.service_setup import ServiceSetup

pytestmark = pytest.mark.slow

CALLS = [replace(DRAIN, id=f"d-{number}") for number in range(40)]


def test_commands_share_one_pool(tmp_path: Path) -> None:
    """The hooks of several runners together stay within the pool, and all are called."""
    text = "echo 1 >> calls; sleep 0.3; echo -1 >> calls"
    runners = [runner(script(f"{text} # {name}", directory=tmp_path)) for name in "ab"]

    async def story() -> list[HookResult]:
        answers = await asyncio.gather(*(one.call(FLEET, CALLS) for one in runners))
        return [one.result for some in answers for one in some]

    assert asyncio.run(story()) == [HookResult.DONE] * 80
    assert max(accumulate(map(int, (tmp_path / "calls").read_text().split()))) <= MAX_PROGRAMS


def test_timeout_counts_from_the_start() -> None:
    """A hook that has waited for a place for longer than its timeout still has all of it."""
    hook = script("true", timeout_seconds=1)

    async def story() -> HookResult:
        async with AsyncExitStack() as others:
            for number in range(MAX_PROGRAMS):
                await others.enter_async_context(place_for((f"metric {number}",)))
            calling = asyncio.create_task(runner(hook).call(FLEET, [DRAIN]))
            await WallClock().sleep(1.1)
            assert not calling.done()
        return (await calling)[0].result

    assert asyncio.run(story()) is HookResult.DONE


def test_metric_waits_for_a_place(tmp_path: Path) -> None:
    """While hooks fill the pool, the program of a metric is not started and does not time out."""
    autoscaled(tmp_path, jobs=1)

    async def story(setup: ServiceSetup) -> None:
        async with AsyncExitStack() as hooks:
            for number in range(MAX_PROGRAMS):
                await hooks.enter_async_context(place_for((f"hook {number}",)))
            await setup.host.sleep(120)
            fleet = setup.state("web").accepted_spec.fleet
            samples = setup.service.deps.services.samples
            assert samples.samples(fleet, fleet.pools[0])["jobs"].problem == ""
        await setup.host.sleep(1)
        assert "cannot run" in samples.samples(fleet, fleet.pools[0])["jobs"].problem

    run_sampled(tmp_path, story, "metrics:\n  jobs: {exec: [/no/such/program]}\n")


def test_postponed_calls_come_first() -> None:
    """Calls that find no place in time have no answer, and the next pass makes them."""
    hooks = replace(runner(script("sleep 0.2")), wait_seconds=0)

    async def story() -> list[set[str]]:
        return [{one.call.id for one in await hooks.call(FLEET, CALLS)} for _ in range(2)]

    first, second = asyncio.run(story())
    assert (len(first), len(first | second)) == (MAX_OF_ONE_COMMAND, len(CALLS))


def test_voters_are_never_postponed() -> None:
    """Each voter is asked however long the pool is full, because one without an answer would still count for the majority."""
    hooks = replace(runner(script("true")), wait_seconds=0)

    async def story() -> list[HookPhase]:
        async with AsyncExitStack() as others:
            for number in range(MAX_PROGRAMS):
                await others.enter_async_context(place_for((f"metric {number}",)))
            calls = [DRAIN, replace(DRAIN, phase=HookPhase.ADMIT)]
            calling = asyncio.create_task(hooks.call(FLEET, calls))
            await asyncio.wait([calling], timeout=0.1)
        return [one.call.phase for one in await calling]

    assert asyncio.run(story()) == [HookPhase.ADMIT]


AS_PROCESS_1 = """
import asyncio, ctypes, os, pathlib, sys
from controller.engine.system import programs

async def main():
    ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER
    reaping = asyncio.create_task(programs.reap_orphans()) if sys.argv[2] == "daemon" else None
    running = programs.run_program(
        ["sh", "-c", sys.argv[1]], directory=pathlib.Path(), environment=os.environ, pass_env=(), capture=programs.Capture(9)
    )
    await asyncio.gather(asyncio.wait_for(running, 0.5), return_exceptions=True)
    while True:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        await asyncio.sleep(0.05)

try:
    asyncio.run(asyncio.wait_for(main(), 20))
except ChildProcessError:
    print("no children")
"""


@pytest.mark.parametrize(
    ("text", "process"), [("sleep 30 | cat | sort", "command"), ("setsid sleep 0.2 &", "daemon")]
)
def test_process_1_leaves_no_zombies(text: str, process: str) -> None:
    """The children of a killed program are reaped, and in a daemon also those that outlive their program."""
    words = [sys.executable, "-c", AS_PROCESS_1, text, process]
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)  # noqa: S603 -- this interpreter
    assert done.stdout == "no children\n", done.stderr
