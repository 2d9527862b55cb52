"""Passes that wait for hooks: they delay no other fleet, and end with the lease or the daemon."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.engine.daemon.daemon import WORKERS
from controller.engine.hooks.waiting import releasing
from controller.engine.lease.fleet_lease import NoLease
from controller.engine.reconciler import MAX_PARALLEL, apply_plan
from controller.engine.services import Services
from providers.simulated.world.clock import VirtualClock
from tests.engine.daemon.daemon_setup import DaemonSetup, accepted_specs, fleet_named, run_daemon
from tests.engine.daemon.service_setup import ServiceSetup, run_service
from tests.harness.builders import NOW
from tests.harness.fakes.scripted_hooks import ScriptedHooks
from tests.harness.virtual_time import LoopClock, run_in_time_of

if TYPE_CHECKING:
    from pathlib import Path

    from controller.engine.daemon.worker import Dependencies
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

CALLS = [HookCall("h", HookPhase.DRAIN, "d-1", member="web-000001")]
HANGING = [fleet_named(f"hang{number}", 0) for number in range(40)]


def hanging_hooks(deps: Dependencies) -> Dependencies:
    """Each pass over a fleet ``hang...`` calls a hook that fails after 20 seconds."""

    async def apply(fleet: Fleet, *more: Any, services: Any, **named: Any) -> PassReport:
        if fleet.name.startswith("hang"):
            await services.hooks.call(fleet, CALLS)
        return await apply_plan(fleet, *more, services=services, **named)

    hooks = ScriptedHooks(deps.clock, {"h": HookResult.FAILED}, seconds=20)
    return replace(deps, services=Services(hooks), apply=apply)


def hooks_of(setup: DaemonSetup) -> ScriptedHooks:
    assert isinstance(setup.deps.services.hooks, ScriptedHooks)
    return setup.deps.services.hooks


@pytest.mark.slow
def test_l24_hanging_hooks_delay_no_fleet() -> None:
    """While 40 fleets of a region wait for hooks, a new fleet there gets its VMs as fast as if they were idle."""

    async def script(setup: DaemonSetup) -> tuple[int, float]:
        setup.daemon.accept(accepted_specs(*HANGING))
        await setup.clock.sleep(60)
        changed = [replace(one, spec_digest="edited") for one in HANGING]
        setup.daemon.accept(accepted_specs(*changed))
        await setup.clock.sleep(2)
        waiting = len(setup.daemon.queue.running)
        setup.daemon.accept(accepted_specs(*changed, fleet_named("web")))
        return waiting, await setup.until(lambda: setup.state("web").passes > 0)

    setup, (waiting, seconds) = run_daemon(script, adjust=hanging_hooks)
    _, (idle, without_hooks) = run_daemon(script)
    assert (waiting, idle, seconds) == (40, 0, pytest.approx(without_hooks))
    assert [call for _, name, call in setup.provider.writes if name == "web"].count("create") == 3


def test_workers_return_to_their_number() -> None:
    """A fleet that waits for hooks gets no second pass, and no additional worker remains after its pass."""

    async def script(setup: DaemonSetup) -> int:
        setup.daemon.accept(accepted_specs(HANGING[0]))
        for _ in range(100):
            setup.daemon.reconcile_all()
            await setup.clock.sleep(1)
        setup.daemon.accept(accepted_specs())
        await setup.clock.sleep(30)
        return sum(one.get_coro().__name__ == "_supervise" for one in asyncio.all_tasks())

    setup, parts = run_daemon(script, adjust=hanging_hooks)
    times = [one.at for one in hooks_of(setup).called]
    assert len(times) > 2
    assert min((later - earlier).total_seconds() for earlier, later in pairwise(times)) >= 20
    # The other parts are the leases, their changes, the spec watcher and the heartbeat.
    assert (parts, setup.diary.failures) == (WORKERS + 4, [])


def test_shutdown_cancels_hooks() -> None:
    """A daemon that is stopped cancels its hooks and ends cleanly before they would have answered."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(HANGING[0]))
        await setup.clock.sleep(1.5)

    setup, _ = run_daemon(script, adjust=hanging_hooks)
    assert (len(hooks_of(setup).called), setup.clean) == (1, True)
    assert setup.ended_at - setup.stopped_at < 10


class ExpiredLease(NoLease):
    """A lease that has ended after the start of the pass."""

    def pass_refusal(self, key: str) -> None:
        del key

    def write_refusal(self, key: str, need_seconds: float) -> str:
        return f"the lease on {key} does not last {need_seconds} s"


def test_no_hook_without_the_lease() -> None:
    """A pass that has lost its lease calls no hook."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(HANGING[0]))
        await setup.until(lambda: setup.state("hang0").passes > 0)

    setup, _ = run_daemon(script, adjust=hanging_hooks, fleet_lease=ExpiredLease())
    assert hooks_of(setup).called == []


def test_command_waits_for_hooks_in_parallel() -> None:
    """Passes of a command wait for their hooks at the same time, and then continue within the limit."""
    virtual = VirtualClock(NOW)
    clock, places = LoopClock(virtual), asyncio.Semaphore(MAX_PARALLEL)
    services = Services(ScriptedHooks(clock, {"h": HookResult.FAILED}, seconds=20))

    async def one_pass(fleet: Fleet) -> None:
        hooks: Any = releasing(services, places).hooks
        async with places:
            await hooks.call(fleet, CALLS)
            await clock.sleep(1)

    async def story() -> None:
        await asyncio.gather(*map(one_pass, HANGING))

    run_in_time_of(virtual, story())
    assert round(clock.elapsed) == 20 + len(HANGING) / MAX_PARALLEL


def test_undefined_hook_is_logged_once(tmp_path: Path) -> None:
    """The daemon warns once about a hook that a spec names and that is not defined."""

    async def script(setup: ServiceSetup) -> None:
        setup.spec("web", 0)
        (file,) = (tmp_path / "specs").iterdir()
        file.write_text(f"{file.read_text()}  drain: {{timeoutMinutes: 5, hooks: [a, b]}}\n")
        await setup.host.sleep(30)
        setup.spec("db", 0)
        await setup.host.sleep(30)

    setup, _ = run_service(tmp_path, script, hooks=frozenset({"a"}))
    found = [one["trouble"] for one in setup.lines.named("intake") if "hook" in one["trouble"]]
    assert [one.partition(";")[0] for one in found] == ["fleet web: hook b is not defined"]
