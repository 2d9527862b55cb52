"""A simulated region and a daemon in one virtual event loop, controlled by a script."""

from __future__ import annotations

import asyncio
import random
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import (
    AcceptedSpec,
    AcceptedSpecs,
    Freeze,
    SourceStatus,
)
from controller.engine.daemon.daemon import ChangeGate, Daemon
from controller.engine.daemon.recorder import EventRecorder
from controller.engine.daemon.state_store import StateStore
from controller.engine.daemon.worker import Dependencies
from controller.engine.lease.fleet_lease import NoLease
from controller.engine.middleware.read_budget import ReadBudgets
from controller.engine.middleware.retry_after import RetryAfterTimes
from controller.engine.middleware.slow_start import SlowStarts
from controller.engine.system.clock import LoopClock
from providers.middleware import Middleware
from providers.simulated.provider import SimulatedProvider
from tests.engine.reconcile_setup import a_provider, web
from tests.harness.builders import NOW, REF
from tests.harness.virtual_time import run_in_time_of

if TYPE_CHECKING:
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.lease.fleet_lease import FleetLease
    from controller.engine.system.clock import DaemonClock
    from controller.spec.values import Controller, Fleet
    from providers.base import OrphanQuery, Provider, ScaleSetRef, ScaleSetSnapshot
    from providers.middleware import Call, Change

type Script[T] = Callable[[DaemonSetup], Awaitable[T]]


def fleet_named(name: str, replicas: int = 3, **over: object) -> Fleet:
    """A fleet with this name, in a scale set with the same name."""
    ref = replace(REF, name=name)
    return replace(web(replicas, **over), name=name, ref=ref)


def accepted_spec(
    fleet: Fleet, freeze: Freeze | None = None, revision: str = "content:1"
) -> AcceptedSpec:
    """An accepted spec of this fleet."""
    return AcceptedSpec(fleet.ref.id.lower(), fleet.name, "specs", fleet, freeze, revision, NOW)


def accepted_specs(*fleets: Fleet | AcceptedSpec) -> AcceptedSpecs:
    """The accepted specs of these fleets, from one source."""
    in_force = tuple(one if isinstance(one, AcceptedSpec) else accepted_spec(one) for one in fleets)
    return AcceptedSpecs(in_force, (SourceStatus("specs", "content:1", NOW),))


@dataclass(eq=False)
class RecordingProvider(Middleware):
    """Records calls by name, and lists and writes with their time and scale set."""

    clock: DaemonClock
    calls: Counter[str] = field(default_factory=Counter)
    lists: list[tuple[float, str]] = field(default_factory=list)
    writes: list[tuple[float, str, str]] = field(default_factory=list)

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        if names is None:
            self.lists.append((self.clock.elapsed, ref.name))
        return await super().observe(ref, names, leftovers)

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        self.calls[call] += 1
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        self.writes.append((self.clock.elapsed, change.ref.name, change.call))
        return await call_next()


@dataclass
class RecordingObserver:
    """Records what the daemon reports about itself."""

    failures: list[tuple[str, Exception]] = field(default_factory=list)
    heartbeats: int = 0

    def part_failed(self, part: str, error: Exception) -> None:
        self.failures.append((part, error))

    def heartbeat(self, problem: str | None) -> None:
        assert problem is None
        self.heartbeats += 1


class IdleSource:
    """A spec source without changes."""

    async def run(self, stop: asyncio.Event) -> None:
        await stop.wait()


class DaemonSetup:
    """A running daemon. ``problem`` stops all changes; None allows them."""

    def __init__(
        self,
        provider: SimulatedProvider,
        *,
        seed: int = 1,
        fleet_lease: FleetLease | None = None,
        resync: float = 60.0,
        dry_run: bool = False,
        controller: Controller | None = None,
        around: Callable[[Provider, DaemonClock], RecordingProvider] | None = None,
        adjust: Callable[[Dependencies], Dependencies] = lambda deps: deps,
    ) -> None:
        self.region = provider.region
        self.clock = LoopClock(self.region.clock.start)
        self.provider = (around or RecordingProvider)(provider, self.clock)
        self.diary = RecordingObserver()
        self.store = StateStore(self.clock.now, dry_run=dry_run)
        self.problem: str | None = None
        self.gate = ChangeGate(lambda: self.problem)
        self.deps = Dependencies(
            provider=self.provider,
            wrap_provider=None,
            clock=self.clock,
            monotonic_clock=self.clock,
            rng=random.Random(seed),
            fleet_lease=fleet_lease or NoLease(),
            store=self.store,
            budgets=ReadBudgets(self.clock, resync),
            slow_starts=SlowStarts(self.clock),
            retry_after=RetryAfterTimes(self.clock, monotonic=self.clock),
            recorder=EventRecorder(self.store, self.clock, None),
            problem=self.gate.problem,
            change_refusal=self.gate.change_refusal,
            dry_run=dry_run,
            controller=controller,
        )
        self.deps = adjust(self.deps)
        self.daemon = Daemon(self.deps, self.gate, self.diary)
        self.stop = asyncio.Event()
        self.clean: bool | None = None
        self.stopped_at = self.ended_at = 0.0

    def state(self, name: str) -> FleetState:
        """The state of a fleet in the state store."""
        found = self.store.view().fleet(name)
        assert found is not None
        return found

    async def until(self, condition: Callable[[], bool], within: float = 3600.0) -> float:
        """Wait for a condition that depends on the state store. Return the seconds that it took."""
        started = self.clock.elapsed
        async with asyncio.timeout(within):
            while not condition():
                await self.store.changed(self.store.version)
        return self.clock.elapsed - started

    def converged(self, *names: str) -> bool:
        """Whether the last pass over each of these fleets found it converged."""
        found = [self.store.view().fleet(name) for name in names]
        return all(
            one is not None and one.report is not None and one.report.converged for one in found
        )


def run_daemon[T](
    script: Script[T], provider: SimulatedProvider | None = None, **more: object
) -> tuple[DaemonSetup, T]:
    """Run a daemon in virtual time together with a script, and stop it when the script has ended."""
    region_provider = provider or a_provider()

    async def story() -> tuple[DaemonSetup, T]:
        setup = DaemonSetup(region_provider, **more)  # type: ignore[arg-type]  # options of DaemonSetup
        running = asyncio.create_task(setup.daemon.run(IdleSource(), setup.stop))
        try:
            result = await script(setup)
        finally:
            setup.stop.set()
            setup.stopped_at = setup.clock.elapsed
            setup.clean = await running
            setup.ended_at = setup.clock.elapsed
        return setup, result

    return run_in_time_of(region_provider.region.clock, story())
