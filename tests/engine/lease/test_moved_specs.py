"""A daemon that can only report a fleet leaves it to one that can manage it."""

from __future__ import annotations

import asyncio
import random
from dataclasses import replace

import pytest

from controller.core.acceptance.accepted_specs import AcceptedSpec, Freeze, FreezeReason
from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.held_leases import HeldLeases
from controller.engine.lease.sharded_lease import DaemonShardLease
from providers.simulated.leases import LeaseTable, SimulatedLeases
from tests.engine.daemon.daemon_setup import (
    DaemonSetup,
    accepted_spec,
    accepted_specs,
    fleet_named,
    run_daemon,
)
from tests.engine.lease.lease_processes import KEYS, TIMES, World, a_holder
from tests.engine.reconcile_setup import a_provider
from tests.harness.virtual_time import LoopClock

WEB = fleet_named("web", 1)


@pytest.mark.parametrize("names", ["ab", "ba"])
@pytest.mark.parametrize(
    "left",
    [
        pytest.param(accepted_spec(WEB, Freeze(FreezeReason.SPEC_VANISHED, "")), id="removed"),
        pytest.param(accepted_spec(WEB, Freeze(FreezeReason.SOURCE_UNREADABLE, "")), id="unread"),
        pytest.param(accepted_spec(replace(WEB, absent=True)), id="retained"),
    ],
)
def test_fleet_follows_its_spec(left: AcceptedSpec, names: str) -> None:
    """The daemon with the spec gets the fleet whatever its priority; without that daemon, the other reports it."""
    provider = a_provider()
    table, clock = LeaseTable(provider.region.clock), LoopClock(provider.region.clock)
    old, new = (
        DaemonShardLease(HeldLeases(SimulatedLeases(table), a_holder(name), clock, TIMES))
        for name in names
    )

    async def script(setup: DaemonSetup) -> None:
        for one in (WEB, left):
            setup.daemon.accept(accepted_specs(one))
            await clock.sleep(10)
        stop = asyncio.Event()
        new.set_fleets([left.key])
        running = asyncio.create_task(new.maintain(stop))
        await clock.sleep(120)
        holders = [(old.has(left.key), new.has(left.key))]
        stop.set()
        await running
        await new.release()
        await clock.sleep(10)
        assert [*holders, old.has(left.key)] == [(False, True), True]

    run_daemon(script, provider, fleet_lease=old)


def test_refusal_names_no_other_team() -> None:
    """A command names the process that has its fleet, not one that only shares the lease on a shard."""

    async def refusal() -> str | None:
        world = World(random.Random(1))
        world.join("ours").fleet_lease.set_fleets(KEYS[:1])
        await world.leases("another team").share("shards/01")
        await world.run(1)
        return await CommandShardLease(world.leases("command", "reconcile")).claim(KEYS[:2])

    assert asyncio.run(refusal()) == f"{a_holder('ours').words} holds the lease (shards/00)"
