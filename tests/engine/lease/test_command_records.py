"""``reconcile --until-converged`` records on the scale set that it manages the fleet, until it ends."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.model import manager
from controller.core.model.tags import MANAGER, SERIALS
from controller.engine.converge import Convergence, EndReason, converge
from controller.engine.execute.manager_record import end_command
from controller.engine.system.clock import LoopClock
from controller.spec.values import Controller, Fleet
from tests.engine.reconcile_setup import a_provider, web
from tests.harness.builders import NOW, REF
from tests.harness.virtual_time import run_in_time_of

if TYPE_CHECKING:
    from providers.simulated.provider import SimulatedProvider


def on_host(host: str, replicas: int) -> Fleet:
    own = Controller(host, host, is_converging=True)
    return replace(web(replicas), spec_digest=str(replicas) * 64, controller=own)


async def command(
    provider: SimulatedProvider, fleet: Fleet, *, after: float = 0.0, killed: bool = False
) -> Convergence:
    clock = LoopClock(provider.region.clock.start)
    await clock.sleep(after)
    ended = await converge([fleet], provider, clock, timeout_seconds=900, on_pass=lambda _: None)
    if not killed:
        await end_command([fleet], ended.reports, provider, None)
    return ended


def test_two_commands_take_turns() -> None:
    """A command with another spec waits for the running one instead of deleting its new VMs, and no record remains."""
    provider = a_provider()

    async def both() -> tuple[Convergence, Convergence]:
        return await asyncio.gather(
            command(provider, on_host("one", 6)), command(provider, on_host("two", 3), after=8)
        )

    assert {one.end for one in run_in_time_of(provider.region.clock, both())} == {
        EndReason.CONVERGED
    }
    tags = provider.region.world.sets[REF.id.lower()].tags
    assert (tags[SERIALS], MANAGER in tags) == ("7/7", False)


def test_record_of_a_killed_command_expires() -> None:
    """The next command waits some minutes and then continues without an approval."""
    provider = a_provider()
    run_in_time_of(provider.region.clock, command(provider, on_host("one", 2), killed=True))
    ended = run_in_time_of(provider.region.clock, command(provider, on_host("two", 3)))
    assert ended.end is EndReason.CONVERGED
    assert 200 < ended.seconds < 600


def test_command_without_changes_writes_nothing() -> None:
    """A fleet that matches its spec gets no record."""
    provider = a_provider()
    etags = set()
    for host in ("one", "two"):
        run_in_time_of(provider.region.clock, command(provider, on_host(host, 2)))
        etags.add(provider.region.world.sets[REF.id.lower()].etag)
    assert len(etags) == 1


def test_record_of_a_daemon_outlasts_a_command() -> None:
    """A command with the spec of a daemon neither shortens nor removes its record, even with the same leases."""
    fleet = on_host("one", 3)
    daemon = replace(fleet, controller=Controller("one", "one", is_lasting=True))
    tags = manager.new_record(daemon, {}, NOW)
    assert manager.with_record(fleet, tags, NOW) == tags
    assert manager.without_record(fleet, tags) is None
