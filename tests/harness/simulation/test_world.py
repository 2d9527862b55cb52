"""Random simulation runs violate no invariant."""

from __future__ import annotations

import asyncio
import random
import subprocess
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from controller.core.model.reasons import Prevented
from controller.engine.pass_report import PassReport
from providers.base import ScaleSetRef
from providers.errors import Forbidden
from providers.simulated.world.scenario import CreationFault, CreationOutcome
from tests.harness.simulation.bugs.scripts import SETTLE_SECONDS, quiet_options, set_replicas
from tests.harness.simulation.drawing import draw
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.event_loop import run as run_world
from tests.harness.simulation.guard_scenarios import creations_without_power_state
from tests.harness.simulation.kept_seeds import KeptSeed, keep, kept_seeds
from tests.harness.simulation.machine import NEVER
from tests.harness.simulation.options import Event, Fault
from tests.harness.simulation.process import Process
from tests.harness.simulation.request_rates import LISTS_IN_A_WINDOW
from tests.harness.simulation.spec_traits import Traits
from tests.harness.simulation.world import START, World, failure_report, simulate
from tests.harness.source_files import ROOT
from tests.harness.thorough import one_in

FAST = range(4)
MANY = one_in(60, range(4, 304))


def check(seed: int) -> None:
    """Run a seed. A violation is reported with all options."""
    result = simulate(seed)
    assert result.ok, failure_report(result)


@pytest.mark.parametrize("seed", FAST)
def test_few_runs(seed: int) -> None:
    """A few runs violate no invariant."""
    check(seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", MANY)
def test_many_runs(seed: int) -> None:
    """Many runs violate no invariant."""
    check(seed)


@pytest.mark.slow
@pytest.mark.parametrize("one", one_in(25, kept_seeds()), ids=lambda one: one.path.stem)
def test_kept_seeds(one: KeptSeed) -> None:
    """Saved seeds that once found a bug violate no invariant: some in their smallest form, in `make thorough` all."""
    for options in one_in(2, one.runs[::-1]):
        result = simulate(options.seed, options)
        assert result.ok, f"{one.found}\n{failure_report(result)}"


def test_saved_options_are_unchanged(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Saved options are read back unchanged."""
    place = tmp_path_factory.mktemp("seeds")
    options = next(options for options in map(draw, range(99)) if options.closed)
    keep(options, "an example", place)
    (one,) = kept_seeds(place)
    assert (one.options, one.found) == (options, "an example")


@pytest.mark.slow
@pytest.mark.parametrize("hash_seed", one_in(2, ["4711", "0"]))
def test_trace_is_the_same_in_other_processes(hash_seed: str) -> None:
    """A seed creates the same trace in another process with another hash seed."""
    seeds = one_in(2, (5, 3))
    words = (
        "from tests.harness.simulation.world import simulate; "
        f"print(*(simulate(seed).record.hash for seed in {seeds}))"
    )
    run = subprocess.run(  # noqa: S603 -- the current interpreter
        [sys.executable, "-c", words],
        cwd=ROOT,
        env={"PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=True,
    )
    assert run.stdout.split() == [simulate(seed).record.hash for seed in seeds]


@pytest.mark.slow
def test_waves_respect_retry_after() -> None:
    """A fleet that waits for an earlier wave does not read that one before the time that Azure has named."""
    traits = Traits(health=True, update={"maxSurge": 2}, waves=True)
    options = quiet_options(900.0, fleets=2, replicas=1, traits=traits, pace=20.0)
    options = replace(options, events=((0.0, Event.GOOD_IMAGE),), faults={Fault.THROTTLED: 0.3})
    result = simulate(2, replace(options, seed=2))
    assert result.ok, failure_report(result)
    assert result.record.sometimes["observation failed Throttled"]


def test_list_budget_is_checked() -> None:
    """One list more in a minute than the allowed share violates I12."""

    async def asked(lists: int) -> list[str]:
        world = World(draw(0), Path())
        process = Process("host-0#1", "host-0")
        for _ in range(lists):
            world.rates.sending(process, None, "list")
        return [violation.invariant for violation in world.record.violations]

    most = int(LISTS_IN_A_WINDOW)
    invariants = [run_world(random.Random(1), partial(asked, lists)) for lists in (most, most + 1)]
    assert invariants == [[], ["I12"]]


@pytest.mark.parametrize(
    ("edited", "paused", "updated_at", "broken"),
    [
        pytest.param(False, 0.0, NEVER, ["I13"], id="no edit"),
        pytest.param(True, 0.0, NEVER, ["I13"], id="the edit was read before"),
        pytest.param(True, 55.0, NEVER, [], id="paused, and reads when resumed"),
        pytest.param(True, 15.0, NEVER, ["I13"], id="paused, but not long enough"),
        pytest.param(False, 0.0, 60.5, [], id="old checkout updated during the pass"),
        pytest.param(False, 0.0, 10.0, ["I13"], id="updated checkout was read before"),
        pytest.param(False, 0.0, 99.0, ["I13"], id="old checkout not updated yet"),
    ],
)
def test_backoff_is_checked(
    edited: bool, paused: float, updated_at: float, broken: list[str], tmp_path: Path
) -> None:
    """An observation immediately after a failed pass violates I13, unless an edit may have been read in the meantime."""

    async def observation_received() -> list[str]:
        world = World(draw(0), tmp_path)
        process = Process("host-0#1", "host-0")
        machine = world.controllers._machine(process.host)
        machine.old_until = updated_at
        world.controllers.processes[process] = machine
        ref = ScaleSetRef("00000000-0000-0000-0000-000000000000", "sim-rg", "web", "westeurope")
        if edited:
            world.rates.specs_changed()
        if paused:
            process.pause(paused)
        await pass_time(60.0)
        world.rates.sending(process, ref, "list")
        await pass_time(1.0)
        failed = PassReport("web", 1, START, 2, error=Forbidden("AuthorizationFailed", "no"))
        world.rates.ended(process.name, failed)
        world.rates.sending(process, ref, "list")
        return [violation.invariant for violation in world.record.violations]

    assert run_world(random.Random(1), observation_received) == broken


def test_overlapping_pauses_count_once() -> None:
    """Overlapping pauses are counted once, and only until the process is resumed."""

    async def awake() -> tuple[float, float]:
        process = Process("host-0#1", "host-0")
        await pass_time(10.0)
        process.pause(100.0)
        await pass_time(10.0)
        process.pause(100.0)
        await pass_time(10.0)
        process.resume()
        await pass_time(10.0)
        return process.running_seconds(0.0, 40.0), process.running_seconds(15.0, 25.0)

    assert run_world(random.Random(1), awake) == pytest.approx((20.0, 0.0), abs=0.01)


def test_paused_process_continues() -> None:
    """A paused process continues when the later of two pauses ends, or when it is resumed."""

    async def went_on(early: bool) -> float:
        process = Process("host-0#1", "host-0")
        process.pause(100.0)
        waiting = asyncio.ensure_future(process.checkpoint())
        await pass_time(10.0)
        process.pause(10.0)
        await pass_time(20.0)
        if early:
            process.resume()
        await waiting
        return asyncio.get_running_loop().time()

    found = [run_world(random.Random(1), partial(went_on, early)) for early in (False, True)]
    assert found == pytest.approx([100.0, 30.0], abs=0.01)


def test_meltdown_ends_after_repair() -> None:
    """A hanging creation without a power state is not replaced while too many VMs are unhealthy, until these are repaired."""

    def failing(world: World, outcome: CreationOutcome, times: int) -> None:
        world.actors.change_scenario(creations=(CreationFault(outcome, times, at=world.now),))

    async def script(world: World) -> None:
        set_replicas(world, web=4)
        await pass_time(SETTLE_SECONDS)
        failing(world, CreationOutcome.OS_TIMED_OUT, 3)
        set_replicas(world, web=7)
        await pass_time(SETTLE_SECONDS)
        failing(world, CreationOutcome.STUCK, 1)
        world.views.append(creations_without_power_state)
        set_replicas(world, web=8)

    result = simulate(0, quiet_options(2000.0), script)
    assert result.ok, failure_report(result)
    assert result.record.sometimes[f"prevented {Prevented.MELTDOWN}"]
    assert result.record.sometimes["ended with all work done"]
