"""The lease store as one process sees it: slow, sometimes unavailable, and with lost responses."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.engine.lease.held_leases import LeaseTimes
from providers.errors import OutcomeUnknown, Transient
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Fault

if TYPE_CHECKING:
    from providers.leases import Holder, LeaseRecord
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World


_CALL_SECONDS = 4.0


@dataclass(frozen=True, slots=True)
class SlowWhenIdle(LeaseTimes):
    """Lease times with which daemons list the leases less often while they wait after the faults. They renew as usual."""

    idle_seconds: Callable[[], float] = float

    @property
    def poll_seconds(self) -> float:
        """Grows with the idle time, up to the length of a lease."""
        usual = LeaseTimes(self.lease_seconds).poll_seconds
        return max(usual, min(self.idle_seconds() / 12, self.lease_seconds))


@dataclass(slots=True)
class FaultyLeases:
    """A ``LeaseStore`` over the lease table of the simulation."""

    world: World
    process: Process

    async def acquire(self, name: str, holder: Holder, *, token: str, seconds: int) -> None:
        await self._call(
            "acquire", name, lambda: self.world.table.acquire(name, holder, token, seconds)
        )

    async def renew(self, name: str, *, token: str) -> None:
        await self._call("renew", name, lambda: self.world.table.renew(name, token))

    async def release(self, name: str, *, token: str) -> None:
        await self._call("release", name, lambda: self.world.table.release(name, token))

    async def list_leases(self) -> Sequence[LeaseRecord]:
        return await self._call("list", "", lambda: list(self.world.table.records()))

    async def forget(self, name: str) -> None:
        await self._call("forget", name, lambda: self.world.table.forget(name))

    async def close(self) -> None:
        await self.process.checkpoint()

    async def _call[T](self, verb: str, name: str, action: Callable[[], T]) -> T:
        world, rng = self.world, self.world.rng
        await self.process.checkpoint()
        world.maybe_kill(self.process, Fault.CRASH_LEASE)
        slow = world.occurs(Fault.LEASE_BUSY) and rng.random() < 0.5
        await pass_time(rng.uniform(0.005, _CALL_SECONDS / 2 if slow else 0.05))
        await self.process.checkpoint()
        # A process has handed its fleets over even if the store refuses: the claim then expires.
        if verb == "release" and name.startswith("claims/"):
            world.rates.claims_changed(self.process)
        if world.occurs(Fault.LEASE_BUSY):
            raise Transient("ServerBusy", "the store is busy; nothing was done")
        result = action()
        if verb == "acquire" and name.startswith("claims/"):
            world.rates.claims_changed(self.process)
        world.record.line(world.now, self.process.name, "lease", verb, name)
        await pass_time(rng.uniform(0.005, 0.05))
        await self.process.checkpoint()
        world.maybe_kill(self.process, Fault.CRASH_LEASE)
        if world.occurs(Fault.LEASE_LOST):
            raise OutcomeUnknown("NoAnswer", "sent, and no answer came")
        return result
