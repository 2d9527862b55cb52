"""A daemon that cannot act on a fleet leaves it to one that can."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from itertools import groupby
from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.accepted_specs import Freeze, FreezeReason
from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.held_leases import HeldLeases, LeaseTimes
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.system.clock import LoopClock
from controller.web.api import fleet_item
from controller.web.fleet_health import health_of
from providers.errors import Transient
from providers.leases import Holder
from providers.simulated.leases import LeaseFault, LeaseTable, SimulatedLeases
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    IdleSource,
    RecordingProvider,
    accepted_spec,
    accepted_specs,
    fleet_named,
    run_daemon,
)
from tests.engine.reconcile_setup import a_provider
from tests.harness.crash import live_members
from tests.harness.thorough import THOROUGH, one_in
from tests.harness.virtual_time import run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.core.model.conditions import Condition
    from providers.middleware import Call

pytestmark = pytest.mark.slow

FULL = "the state directory cannot be written"
KEY = fleet_named("web").ref.id.lower()


class Network(RecordingProvider):
    """While ``is_cut``, no read reaches Azure."""

    is_cut = False

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        if self.is_cut:
            raise Transient("ConnectionFailed", "no route to the host")
        return await super().on_read(call, call_next)


class Replicas:
    """Daemons with shared leases and one fleet, which the first one holds."""

    def __init__(self) -> None:
        self.provider = a_provider()
        self.table, self.lease_fault = LeaseTable(self.provider.region.clock), LeaseFault()
        self.all: list[DaemonSetup] = []

    def run(self, ids: str, script: Callable[[], Awaitable[None]]) -> None:
        async def story() -> None:
            clock, running = LoopClock(self.provider.region.clock.start), []
            for name in ids:
                holder = Holder(name, name, 1, "run", "")
                store = SimulatedLeases(self.table, lambda _: self.lease_fault)
                leases = HeldLeases(store, holder, clock, LeaseTimes())
                setup = DaemonSetup(
                    self.provider, fleet_lease=DaemonShardLease(leases), around=Network
                )
                self.all.append(setup)
                setup.daemon.accept(accepted_specs(fleet_named("web", 1)))
                running.append(asyncio.create_task(setup.daemon.run(IdleSource(), setup.stop)))
                await clock.sleep(5)
            try:
                await script()
            finally:
                for setup in self.all:
                    setup.stop.set()
                await asyncio.gather(*running)

        run_in_time_of(self.provider.region.clock, story())

    async def holders(self, seconds: int) -> list[int]:
        """Let time pass, and return the daemons that held the fleet, one after the other."""
        found = []
        for _ in range(seconds // 5):
            await self.all[0].clock.sleep(5)
            leases = (one.deps.fleet_lease for one in self.all)
            found += [n for n, lease in enumerate(leases) if lease.pass_refusal(KEY) is None]
        return [number for number, _ in groupby(found)]

    def scale(self, replicas: int) -> None:
        for setup in self.all:
            setup.daemon.accept(accepted_specs(fleet_named("web", replicas)))

    @property
    def size(self) -> int:
        return len(live_members(self.provider.region, fleet_named("web").ref))


@pytest.mark.parametrize("ids", ["ab", "ba"])
def test_fleet_leaves_a_full_disk(ids: str) -> None:
    """A new daemon gets the fleet of one that cannot write its state within half a minute, whatever their priorities."""
    replicas = Replicas()

    async def script() -> None:
        replicas.all[0].problem = FULL
        replicas.scale(2)
        assert (await replicas.holders(30))[-1] == 1
        assert replicas.size == 2

    replicas.run(ids, script)


@pytest.mark.parametrize("ids", ["ab", "ba"])
def test_fleet_leaves_a_cut_network(ids: str) -> None:
    """A fleet moves from a daemon that cannot reach Azure, and can return when that has recovered."""
    replicas = Replicas()

    async def script() -> None:
        first = (await replicas.holders(200))[-1]
        cut, other = replicas.all[first], replicas.all[1 - first]
        cut.provider.is_cut = True
        replicas.scale(2)
        assert await replicas.holders(600) == [first, 1 - first]
        assert (replicas.size, cut.state("web").has_lease) == (2, False)
        cut.provider.is_cut, other.problem = False, FULL
        assert (await replicas.holders(120))[-1] == first

    replicas.run(ids, script)


@pytest.mark.parametrize("ids", one_in(2, ["abc", "cba"]))
def test_outage_moves_a_fleet_once_to_each(ids: str) -> None:
    """While no daemon reaches Azure, none gets the fleet a second time, and afterwards it is reconciled."""
    replicas = Replicas()

    async def script() -> None:
        for setup in replicas.all:
            setup.provider.is_cut = True
        holders = await replicas.holders(1800 if THOROUGH else 600)
        assert len(holders) == len(set(holders))
        for setup in replicas.all:
            setup.provider.is_cut = False
        replicas.scale(2)
        await replicas.holders(300)
        assert replicas.size == 2

    replicas.run(ids, script)


@pytest.mark.parametrize("ids", ["ab", "ba"])
def test_fleet_stays_if_all_disks_are_full(ids: str) -> None:
    """If no daemon can write its state, the holder keeps the fleet, and its condition and page say why nothing changes."""
    replicas = Replicas()

    async def script() -> None:
        for setup in replicas.all:
            setup.problem = FULL
        replicas.scale(2)
        assert await replicas.holders(600) == [0]
        health = health_of(replicas.all[0].state("web"))
        assert (health.status, health.message) == ("Stalled", FULL)
        entry = fleet_item(replicas.all[0].state("web"))
        assert entry["status"] == "Stalled"

    replicas.run(ids, script)


def test_dry_run_is_not_reconciling() -> None:
    """A daemon with ``--dry-run`` does not say that a fleet without its VMs is being reconciled."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web", 1)))
        await setup.clock.sleep(10)

    setup, _ = run_daemon(script, dry_run=True)
    (found,) = (one for one in setup.state("web").conditions if one.type == "Reconciling")
    assert (found.status, found.reason) == ("False", "DryRun")


class SlowNetwork(Network):
    """Each read takes ten seconds."""

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        await self.clock.sleep(10)
        return await super().on_read(call, call_next)


def test_disk_fills_during_a_pass() -> None:
    """A fleet that becomes stalled during a pass keeps that time when the pass ends, and ``get`` agrees with the page."""

    async def script(setup: DaemonSetup) -> None:
        setup.daemon.accept(accepted_specs(fleet_named("web", 0)))
        await setup.until(lambda: setup.converged("web") and setup.state("web").working)
        setup.problem, passes = FULL, setup.state("web").passes
        await setup.until(lambda: stalled(setup).status == "True")
        first = stalled(setup)
        await setup.until(lambda: setup.state("web").passes > passes)
        assert stalled(setup) == first
        assert fleet_item(setup.state("web"))["status"] == health_of(setup.state("web")).status

    run_daemon(script, around=SlowNetwork)


def test_disk_is_freed_during_an_outage() -> None:
    """A fleet that cannot be observed is no longer stalled by a disk that has room again."""

    async def script(setup: DaemonSetup) -> None:
        setup.problem, setup.provider.is_cut = FULL, True
        setup.daemon.accept(accepted_specs(fleet_named("web", 0)))
        await setup.clock.sleep(10)
        setup.problem = None
        await setup.clock.sleep(120)
        assert stalled(setup).status == "False"

    run_daemon(script, around=Network)


def stalled(setup: DaemonSetup) -> Condition:
    return setup.state("web").condition_history.condition("Stalled")


def test_invalid_spec_blocks_no_command() -> None:
    """A command can reconcile a fleet whose spec has never been valid in the daemon that reports it."""
    replicas = Replicas()
    broken = accepted_spec(fleet_named("db"), Freeze(FreezeReason.SPEC_BROKEN, "invalid"))

    async def script() -> None:
        (daemon,) = replicas.all
        daemon.daemon.accept(accepted_specs(replace(broken, fleet=None)))
        await daemon.clock.sleep(10)
        assert daemon.state("db").has_lease
        holder = Holder("command", "laptop", 1, "reconcile", "")
        leases = HeldLeases(SimulatedLeases(replicas.table), holder, daemon.clock, LeaseTimes())
        assert await CommandShardLease(leases).claim([broken.key]) is None

    replicas.run("a", script)
