"""Processes that know different fleets and share one lease store: each fleet has exactly one manager that knows it."""

from __future__ import annotations

import asyncio
import random
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import pytest

from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.held_leases import HeldLeases
from controller.engine.lease.sharded_lease import DaemonShardLease, ShardLease
from controller.engine.lease.shards import SHARDS, shard_name, shard_of
from providers.errors import OutcomeUnknown, ProviderError, Transient
from providers.simulated.leases import LeaseTable
from providers.simulated.world.clock import VirtualClock
from tests.engine.lease.lease_processes import TIMES, a_holder
from tests.harness.builders import NOW
from tests.harness.thorough import one_in
from tests.harness.virtual_time import LoopClock, run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from providers.leases import Holder, LeaseRecord

FLEETS = [f"fleet-{number}" for number in range(24)]
SETTLING_SECONDS = 400


@dataclass
class SharedStore:
    """A lease store whose requests take time, fail, and sometimes arrive long after their caller has given up."""

    rng: random.Random
    clock: VirtualClock
    faults: float = 0.0
    check: Callable[[], None] = lambda: None

    def __post_init__(self) -> None:
        self.table = LeaseTable(self.clock)

    async def acquire(self, name: str, holder: Holder, *, token: str, seconds: int) -> None:
        await self._call(lambda: self.table.acquire(name, holder, token, seconds))

    async def renew(self, name: str, *, token: str) -> None:
        await self._call(lambda: self.table.renew(name, token))

    async def release(self, name: str, *, token: str) -> None:
        await self._call(lambda: self.table.release(name, token))

    async def list_leases(self) -> Sequence[LeaseRecord]:
        found: list[LeaseRecord] = []
        await self._call(lambda: found.extend(self.table.records()))
        return found

    async def forget(self, name: str) -> None:
        await self._call(lambda: self.table.forget(name))

    async def close(self) -> None:
        """Do nothing: there are no connections."""

    async def wait(self, seconds: float) -> None:
        """Let virtual time pass."""
        await LoopClock(self.clock).sleep(seconds)

    async def _call(self, action: Callable[[], object]) -> None:
        rng = self.rng
        if rng.random() < self.faults:
            await self.wait(rng.uniform(0, 5))
            if rng.random() < 0.5:
                raise Transient("ServerBusy", "the store is busy; nothing was changed")
            asyncio.get_running_loop().call_later(rng.uniform(0, 70), self._arrive, action)
            raise OutcomeUnknown("NoAnswer", "the request was sent, and no answer came")
        await self.wait(rng.choice([0.01, 0.01, 1.0]) * rng.random())
        try:
            action()
        finally:
            self.check()
            await self.wait(rng.choice([0.01, 0.01, 1.0]) * rng.random())

    def _arrive(self, action: Callable[[], object]) -> None:
        with suppress(ProviderError):
            action()
        self.check()


class ReleasedLease:
    """The leases of a daemon of version 0.1: it takes all free shards, and changes each of its fleets there."""

    def __init__(self, holds: HeldLeases) -> None:
        self.leases = holds

    def write_refusal(self, key: str, need_seconds: float) -> str | None:
        left = self.leases.seconds_left(shard_name(shard_of(key)))
        return None if left > need_seconds else "another process holds the shard"

    async def maintain(self, stop: asyncio.Event) -> None:
        while not stop.is_set():
            await self.leases.renew_due()
            for shard in range(SHARDS):
                if shard_name(shard) not in self.leases:
                    with suppress(ProviderError):
                        await self.leases.acquire(shard_name(shard))
            await self.leases.clock.sleep(5)

    async def release(self) -> None:
        await self.leases.release(self.leases.names)


@dataclass(eq=False)
class Running:
    """A running process, and the fleets whose specs it has."""

    name: str
    fleets: frozenset[str]
    lease: ShardLease | ReleasedLease
    stop: asyncio.Event = field(default_factory=asyncio.Event)
    task: asyncio.Task[None] | None = None

    def may_change(self, key: str) -> bool:
        if isinstance(self.lease, ShardLease) and not self.lease.has(key):
            return False
        return key in self.fleets and self.lease.write_refusal(key, 0.0) is None


class Teams:
    """All processes, and the check that no two of them may change the same fleet."""

    def __init__(self, seed: int, faults: float) -> None:
        print(f"seed {seed}")
        self.rng = random.Random(seed)
        self.clock = VirtualClock(NOW)
        self.store = SharedStore(self.rng, self.clock, faults, self.check)
        self.processes: list[Running] = []
        self.specs = [frozenset(self.rng.sample(FLEETS, 14)) for _ in range(3)]
        self.count = 0
        self.violations: list[str] = []

    def check(self) -> None:
        """Record each fleet that two processes may change. An exception here could be lost in a task."""
        for key in FLEETS:
            writers = [one.name for one in self.processes if one.may_change(key)]
            if len(writers) > 1:
                self.violations.append(f"{writers} may change {key} at {self.clock.elapsed:.1f} s")

    def start(self, *, released: bool = False) -> Running:
        """Start a daemon of one of the teams."""
        self.count += 1
        name = f"{self.rng.getrandbits(32):08x}-{self.count}"
        holds = HeldLeases(self.store, a_holder(name), LoopClock(self.clock), TIMES)
        fleets = self.rng.choice(self.specs)
        lease = ReleasedLease(holds) if released else DaemonShardLease(holds)
        if isinstance(lease, DaemonShardLease):
            lease.set_fleets(fleets)
        process = Running(name, fleets, lease)
        process.task = asyncio.create_task(lease.maintain(process.stop))
        self.processes.append(process)
        return process

    async def end(self, process: Running, *, killed: bool) -> None:
        """End a process, by SIGKILL or in order."""
        assert process.task is not None
        if killed:
            process.task.cancel()
            self.processes.remove(process)
            return
        process.stop.set()
        await process.task
        await process.lease.release()
        self.processes.remove(process)

    def edit(self, process: Running) -> None:
        """Give a process other specs."""
        if isinstance(process.lease, DaemonShardLease):
            process.fleets = frozenset(self.rng.sample(FLEETS, 10))
            process.lease.set_fleets(process.fleets)

    async def run_command(self) -> None:
        """Run ``reconcile`` for two fleets, which takes both or none."""
        self.count += 1
        keys = self.rng.sample(FLEETS, 2)
        holder = a_holder(f"command-{self.count}", "reconcile")
        lease = CommandShardLease(HeldLeases(self.store, holder, LoopClock(self.clock), TIMES))
        process = Running(holder.id, frozenset(keys), lease)
        self.processes.append(process)
        with suppress(ProviderError):
            if await lease.claim(keys) is None:
                await self.store.wait(self.rng.uniform(0, 30))
        await lease.release()
        self.processes.remove(process)


async def live(teams: Teams) -> None:
    """Let processes arrive, depart, crash and get other specs. In the end each fleet has one manager."""
    rng = teams.rng
    commands = []
    for _ in range(25):
        await teams.store.wait(rng.choice([0.1, 3.0, 40.0, 120.0]) * rng.random())
        running = [one for one in teams.processes if one.task is not None and not one.stop.is_set()]
        deed = rng.random()
        if deed < 0.35 or not running:
            if len(running) < 6:
                teams.start(released=rng.random() < 0.25)
        elif deed < 0.7:
            await teams.end(rng.choice(running), killed=rng.random() < 0.6)
        elif deed < 0.85:
            teams.edit(rng.choice(running))
        else:
            commands.append(asyncio.create_task(teams.run_command()))
    await asyncio.gather(*commands)
    teams.store.faults = 0.0
    for one in list(teams.processes):
        if isinstance(one.lease, ReleasedLease):
            await teams.end(one, killed=True)
    teams.start()
    await teams.store.wait(SETTLING_SECONDS)
    for key in FLEETS:
        knowing = [one.name for one in teams.processes if key in one.fleets]
        managers = [one.name for one in teams.processes if one.may_change(key)]
        assert len(managers) == min(1, len(knowing)), f"{key}: {managers} of {knowing}"
    for one in list(teams.processes):
        await teams.end(one, killed=False)
    assert teams.violations == []


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(3, range(4)))
def test_each_fleet_has_one_manager(seed: int) -> None:
    """However processes come, go and crash, no two may change a fleet, and in the end one that knows it may."""
    teams = Teams(seed, faults=0.1 * (seed % 2))
    run_in_time_of(teams.clock, live(teams))


@pytest.mark.slow
def test_many_histories_of_teams() -> None:
    """The same for more seeds, with ``make thorough`` for all."""
    for seed in one_in(50, range(10, 60), 1):
        teams = Teams(seed, faults=0.1 * (seed % 3))
        run_in_time_of(teams.clock, live(teams))
