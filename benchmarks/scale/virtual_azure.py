"""Daemons with the Azure adapter, and an emulator with Azure's request limits, in one process and in virtual time.

Time passes only while they wait: for an answer, a rate limit or a timer. Computing takes none.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from benchmarks.large_region import filled_emulator, filled_region, spec_text, write_specs
from controller.core.disruption.disruption_records import DisruptionRecord, format_records
from controller.core.model.reasons import Reason
from controller.core.model.tags import DISRUPTIONS
from controller.engine.daemon.daemon import WORKERS
from controller.engine.daemon.service import Service, ServiceSettings
from controller.engine.daemon.summary_watch import ProviderWatch
from controller.engine.lease.held_leases import HeldLeases, LeaseTimes
from controller.engine.lease.presence import MANY_FLEETS
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.setup.compose import Composition
from controller.engine.setup.sources import open_source
from controller.engine.system.host import Host
from controller.engine.system.state_directory import locked_directory
from controller.engine.system.systemd import Notifier
from controller.spec.values import Controller
from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.emulator.http.emulator import Settings
from providers.emulator.http.errors import ArmError
from providers.leases import Holder
from providers.simulated.leases import LeaseFault, LeaseTable, SimulatedLeases
from tests.harness.builders import NOW
from tests.harness.fakes.emulated_azure import ORIGIN, send_to_emulator
from tests.harness.fakes.fake_arm import FakeTransport, Reply
from tests.harness.virtual_time import LoopClock, run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable
    from datetime import datetime
    from pathlib import Path

    from benchmarks.scale.table import Size
    from controller.engine.daemon.state_store import FleetState
    from tests.harness.fakes.fake_arm import SentRequest


LATENCY_SECONDS = 0.2
GRAPH_LAG_SECONDS = 60.0
"""The age of the answers of Resource Graph: the longest that the documentation of scale sets names."""


def kind_of(sent: SentRequest) -> str:
    """Return what a request is counted as: ``count``, ``states``, ``list``, ``sets``, ``resources``, ``read`` or ``change``."""
    if "ResourceGraph" in sent.path:
        return "count"
    if sent.method != "GET":
        return "change"
    if sent.path.endswith("/virtualMachines"):
        return "states" if "statusOnly" in sent.query else "list"
    if sent.path.endswith("/virtualMachineScaleSets"):
        return "sets"
    return "resources" if sent.path.endswith("/resources") else "read"


class VirtualAzure:
    """An emulator with converged fleets, their specs, and a lease store. Requests of a ``refused`` kind get 403.

    ``requests`` counts them by kind, and 429 answers as ``throttled``. ``changes`` has the time and path of each change.
    """

    def __init__(self, size: Size, directory: Path) -> None:
        self.directory = directory
        write_specs(directory / "specs", size.fleets, size.members)
        self.region = filled_region(size.fleets, size.members, NOW)
        self.emulator = filled_emulator(self.region, Settings(speed=0, throttle=True))
        self.clock = LoopClock(self.region.clock)
        self.leases = LeaseTable(self.region.clock)
        self.requests: Counter[str] = Counter()
        self.changes: list[tuple[float, str]] = []
        self.refused: set[str] = set()
        self.latency, self.graph_lag = LATENCY_SECONDS, GRAPH_LAG_SECONDS
        self.many_fleets = MANY_FLEETS
        self._counts: dict[bytes, list[tuple[float, int, Reply]]] = {}
        self._loss_times: dict[int, float] = {}
        self._daemons: list[VirtualDaemon] = []

    def run[T](self, story: Callable[[VirtualAzure], Awaitable[T]]) -> T:
        """Run a story, and stop its daemons."""

        async def whole() -> T:
            try:
                return await story(self)
            finally:
                await self.stop()

        return run_in_time_of(self.region.clock, whole())

    async def stop(self) -> None:
        """Stop all daemons, without their last requests."""
        for daemon in self._daemons:
            daemon.kill()
        await asyncio.gather(*(one.stop() for one in self._daemons))

    def start(self, state: str = "state", **settings: Any) -> VirtualDaemon:
        """Start a daemon with this state directory."""
        number = len(self._daemons) + 1
        self._daemons.append(VirtualDaemon(self, number, self.directory / state, settings))
        return self._daemons[-1]

    def edit(self, names: Iterable[str], members: int, more: str = "") -> None:
        """Write the specs of these fleets, with ``more`` lines in ``spec``, and notify the daemons."""
        for name in names:
            text = spec_text(name, members) + more
            (self.directory / "specs" / f"{name}.yaml").write_text(text, encoding="utf-8")
        for daemon in self._daemons:
            daemon.service.rescan()

    def lose_vm(self, fleet: str) -> None:
        """Let a VM of a fleet disappear at once."""
        world = self.region.world
        ref = next(one.ref for one in world.sets.values() if one.ref.name == fleet)
        world.vms.drop(world.vms.members(ref)[0])
        world.changes += 1
        self._loss_times[world.changes] = self.clock.elapsed

    def tag(self, fleet: str, name: str, value: str) -> None:
        """Write a tag to the scale set of a fleet, as a command does."""
        world = self.region.world
        found = next(one for one in world.sets.values() if one.ref.name == fleet)
        world.sets[found.key] = replace(found, tags={**found.tags, name: value})
        world.changes += 1

    def request_replacement(self, fleet: str) -> None:
        """Write the tag of ``evenkeel replace`` for the first VM of a fleet."""
        self.tag(fleet, DISRUPTIONS, format_records([DisruptionRecord("1", Reason.ASKED)]))

    async def until(self, condition: Callable[[], object], step: float = 0.2) -> float:
        """Check a condition every ``step`` seconds until it holds, and return the seconds that it took."""
        started = self.clock.elapsed
        async with asyncio.timeout(3600):
            while not condition():
                await self.clock.sleep(step)
        return self.clock.elapsed - started

    async def seconds_to_creation(self, fleet: str) -> float:
        """Wait until a VM of a fleet is requested, and return the seconds that it took."""
        return await self._seconds_to(lambda path: f"/virtualMachines/{fleet}-" in path)

    async def seconds_to_change(self, fleet: str) -> float:
        """Wait until the scale set of a fleet or a VM of it is changed, and return the seconds that it took."""
        return await self._seconds_to(lambda path: f"/{fleet}" in path)

    async def _seconds_to(self, fits: Callable[[str], bool]) -> float:
        started, seen = self.clock.elapsed, len(self.changes)
        async with asyncio.timeout(3600):
            while not (times := [at for at, path in self.changes[seen:] if fits(path)]):
                seen = len(self.changes)
                await self.clock.sleep(0.5)
        return times[0] - started

    def answer(self, sent: SentRequest) -> Reply:
        """Answer a request of a daemon."""
        kind = kind_of(sent)
        self.requests[kind] += 1
        if kind in self.refused:
            return Reply(403, {"error": {"code": "AuthorizationFailed", "message": "no role"}})
        reply = self._count(sent) if kind == "count" else send_to_emulator(self.emulator, sent)
        self.requests["throttled"] += reply.status == 429
        if kind == "change":
            self.changes.append((self.clock.elapsed, sent.path))
        return reply

    def _count(self, sent: SentRequest) -> Reply:
        """Return what Resource Graph answered some time ago. It is asked again only if the region has changed."""
        now, world = self.clock.elapsed, self.region.world
        world.run_due_events()
        earlier = self._counts.setdefault(sent.content, [])
        if earlier and earlier[-1][1] == world.changes:
            try:
                self.emulator.throttle.charge_graph()
            except ArmError as refusal:
                return Reply(refusal.status, refusal.body())
        elif (reply := send_to_emulator(self.emulator, sent)).status == 200:
            # The lag counts from the change, if its time is known, and not from the first question about it.
            earlier.append((self._loss_times.get(world.changes, now), world.changes, reply))
        else:
            return reply
        old = [reply for at, _, reply in earlier if at <= now - self.graph_lag]
        return old[-1] if old else earlier[0][2]


class _Network(FakeTransport):
    """The connection of one daemon. After ``is_cut`` no request arrives."""

    def __init__(self, azure: VirtualAzure) -> None:
        super().__init__(azure.answer)
        self._azure = azure
        self.is_cut = False

    async def send(self, request: Any, **options: Any) -> Any:
        await self._azure.clock.sleep(self._azure.latency / 2)
        if self.is_cut:
            await asyncio.Event().wait()
        response = await super().send(request, **options)
        self.sent.clear()
        await self._azure.clock.sleep(self._azure.latency / 2)
        return response


@dataclass
class _Log:
    """Keeps the warnings of a daemon."""

    warnings: list[dict[str, Any]] = field(default_factory=list)

    def write(self, _report: object) -> None:
        """Ignore the line of a pass."""

    def write_event(self, _event: object, _now: datetime) -> None:
        """Ignore the line of an event."""

    def line(self, event: str, _now: datetime, *, warning: bool = False, **facts: Any) -> None:
        if event == "mistake":
            raise SystemExit(f"internal error in the daemon: {facts}")
        if warning:
            self.warnings.append({"event": event, **facts})


class _Files:
    """The clock for reading files, whose pauses take no time, and a watcher that notices nothing."""

    elapsed, problem = 0.0, ""

    def wait(self, seconds: float) -> None:
        self.elapsed += seconds

    async def run(self) -> None:
        await asyncio.Event().wait()


async def _run_now[T](call: Callable[[], T], /) -> T:
    return call()


class VirtualDaemon:
    """The service of ``evenkeel run`` with leases, without its HTTP server."""

    def __init__(
        self, azure: VirtualAzure, number: int, state: Path, settings: dict[str, Any]
    ) -> None:
        clock, self._network = azure.clock, _Network(azure)
        holder = Holder(f"process-{number}", "host", number, "run", clock.now.isoformat())
        store = SimulatedLeases(azure.leases, lambda _: LeaseFault(refused=self._network.is_cut))
        leases = HeldLeases(store, holder, clock, LeaseTimes())
        options = ConnectionOptions(Rates(clock), clock, max_wait=leases.times.mutation_seconds / 4)
        provider = AzureProvider(Endpoint(ORIGIN), options, transports=lambda _: self._network)
        host = Host(run_in_thread=_run_now, run_until_done=_run_now, watch=lambda *_: _Files())
        self._open = AsyncExitStack()
        self._open.push_async_callback(provider.close)
        self.log, self._stop = _Log(), asyncio.Event()
        usual = {
            "resync_seconds": 60.0,
            "controller": Controller("benchmark", "host", is_shared=True, is_lasting=True),
            "lister": provider,
            "watch": ProviderWatch(provider),
        }
        self.service = Service(
            Composition(provider, clock, monotonic_clock=clock),
            lambda report: DaemonShardLease(leases, report, many_fleets=azure.many_fleets),
            self._open.enter_context(locked_directory(state, holder, host)),
            ServiceSettings(
                actor="benchmark",
                audit=state / "audit.jsonl",
                seed=number,
                workers=WORKERS,
                **usual | settings,
            ),
            log=self.log,
            notifier=Notifier({}),
        )
        source = open_source(str(azure.directory / "specs"), _Files(), kind="plain")
        self._running = asyncio.create_task(self.service.run([source], self._stop))

    @property
    def held(self) -> list[FleetState]:
        """The fleets whose leases the daemon has."""
        refusal = self.service.deps.fleet_lease.pass_refusal
        return [one for one in self.service.store.view().fleets if refusal(one.key) is None]

    def count_observed(self, since: datetime = NOW) -> int:
        """Return the number of fleets that the daemon has observed since a time."""
        reports = (one.last_plan_report for one in self.service.store.view().fleets)
        return sum(one is not None and one.ended_at >= since for one in reports)

    def kill(self) -> None:
        """Cut the daemon off from Azure and the lease store, which is what others see of a killed process."""
        self._network.is_cut = True

    def reconnect(self) -> None:
        """End the effect of ``kill``, as if the process had only been suspended."""
        self._network.is_cut = False

    async def stop(self) -> None:
        """Stop the daemon in order."""
        self._stop.set()
        await self._running
        await self._open.aclose()
