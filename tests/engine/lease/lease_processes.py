"""Several processes with one simulated lease store and one virtual clock, advanced step by step."""

from __future__ import annotations

import random
from dataclasses import dataclass, field

from controller.engine.lease.claims import word_of
from controller.engine.lease.held_leases import HeldLeases, LeaseTimes
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.lease.shards import SHARDS, shard_name, shard_of
from providers.leases import Holder
from providers.simulated.leases import LeaseFault, LeaseTable, SimulatedLeases
from providers.simulated.world.clock import VirtualClock
from tests.harness.builders import NOW

TIMES = LeaseTimes()


def keys_of_shards() -> list[str]:
    """One fleet key for each shard, in order."""
    found: dict[int, str] = {}
    number = 0
    while len(found) < SHARDS:
        found.setdefault(shard_of(f"fleet-{number}"), f"fleet-{number}")
        number += 1
    return [found[shard] for shard in range(SHARDS)]


KEYS = keys_of_shards()
NAMES = [shard_name(shard) for shard in range(SHARDS)]


def a_holder(name: str, role: str = "run") -> Holder:
    """A process with this name."""
    return Holder(name, "host", len(name), role, "2026-11-21T12:00:00Z")


@dataclass
class Process:
    """One daemon. It does nothing while ``running`` is False."""

    name: str
    fleet_lease: DaemonShardLease
    running: bool = True

    @property
    def shards(self) -> set[int]:
        """The shards whose fleets it may change now."""
        return {shard_of(key) for key in KEYS if self.fleet_lease.pass_refusal(key) is None}


@dataclass
class World:
    """All processes. ``storm`` is the probability that a request to the lease store fails."""

    rng: random.Random
    storm: float = 0.0
    lost: str = ""
    clock: VirtualClock = field(default_factory=lambda: VirtualClock(NOW))
    processes: list[Process] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    idle: dict[int, float] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.table = LeaseTable(self.clock)

    def join(self, name: str) -> Process:
        """Start a process that knows all fleets."""
        leases = self.leases(name)
        process = Process(name, DaemonShardLease(leases, self.problems.append))
        process.fleet_lease.set_fleets(KEYS)
        self.processes.append(process)
        return process

    def leases(self, name: str, role: str = "run") -> HeldLeases:
        """The leases of a process that holds none yet."""
        store = SimulatedLeases(self.table, self._failure)
        return HeldLeases(store, a_holder(name, role), self.clock, TIMES)

    async def run(self, seconds: float) -> None:
        """Advance the clock second by second. After each step, check that no process may write without its lease."""
        end = self.clock.elapsed + seconds
        while self.clock.elapsed < end:
            await self.step()
            self.clock.advance(1.0)
            self.check()

    async def step(self) -> None:
        """Let each running process do what is due, in random order."""
        for process in self.rng.sample(self.processes, len(self.processes)):
            if process.running:
                await process.fleet_lease.renew()
                await process.fleet_lease.rebalance()
                self.check()

    def check(self) -> None:
        """Only one process may write, and only while the lease of its claim lasts long enough in the store."""
        need = TIMES.mutation_seconds
        claims = self.claims()
        for key, name in zip(KEYS, NAMES, strict=True):
            holding = [one for one in self.processes if one.fleet_lease.has(key)]
            writers = [one for one in holding if not one.fleet_lease.write_refusal(key, 0)]
            assert len(writers) <= 1, name
            for one in writers:
                left = min(self.table.seconds_left(name), claims.get((one.name, word_of(key)), 0.0))
                assert left >= TIMES.margin_seconds - 1e-6, name
                if not one.fleet_lease.write_refusal(key, need):
                    assert left >= need + TIMES.margin_seconds - 1e-6, name

    def claims(self) -> dict[tuple[str, str], float]:
        """How long the store keeps each claim, by process and word of the fleet."""
        found: dict[tuple[str, str], float] = {}
        for record in self.table.records():
            if record.held and record.holder is not None:
                left = self.table.seconds_left(record.name)
                for word in record.holder.claims:
                    claim = record.holder.id, word
                    found[claim] = max(left, found.get(claim, 0.0))
        return found

    def lose_answers(self, call: str, crashed: str) -> bool:
        """Lose the answers to these calls once the claims of a crashed process have expired."""
        if not any(process == crashed for process, _ in self.claims()):
            self.lost = call
        return bool(self.lost)

    def _failure(self, call: str) -> LeaseFault:
        if call == self.lost:
            return LeaseFault(lost=True)
        if self.rng.random() >= self.storm:
            return LeaseFault()
        slow = self.rng.choice([0.0, 0.5, 4.0])
        before, after = self.rng.choice([(slow, 0.0), (0.0, slow), (slow, slow)])
        return LeaseFault(
            before, after, lost=self.rng.random() < 0.3, refused=self.rng.random() < 0.3
        )
