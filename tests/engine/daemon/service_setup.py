"""A complete service in one virtual event loop, with a real directory of specs and a state directory.

Blocking calls run in the event loop, and file notifications come only when the script asks for
them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

from controller.engine.daemon.service import Service, ServiceSettings
from controller.engine.lease.fleet_lease import NoLease
from controller.engine.setup.compose import Composition
from controller.engine.setup.leases import this_process
from controller.engine.setup.sources import open_source
from controller.engine.system.clock import Clock, WallClock
from controller.engine.system.host import Host
from controller.engine.system.state_directory import locked_directory
from controller.engine.system.systemd import Notifier
from controller.engine.system.trusted_clock import TrustedClock
from providers.base import ScaleSetSnapshot
from providers.middleware import Call, Middleware
from providers.simulated.real_time_provider import RealTimeProvider, ScaledClock
from providers.simulated.world.clock import VirtualClock
from tests.engine.daemon.daemon_setup import RecordingProvider
from tests.engine.reconcile_setup import a_provider
from tests.harness.builders import NOW
from tests.harness.fakes.daemon_process import write_spec
from tests.harness.virtual_time import run_in_time_of

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from controller.core.status.event_log import LoggedEvent
    from controller.engine.daemon.recorder import PassObserver
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.setup.sources import SourceKind
    from controller.engine.system.state_directory import StateDirectory
    from providers.simulated.provider import SimulatedProvider

type Script[T] = Callable[[ServiceSetup], Awaitable[T]]
_FREE_BYTES = 1 << 40


@dataclass
class FakeHost:
    """A host whose time of day can be set (``offset``); its monotonic time cannot."""

    offset: timedelta = timedelta(0)
    disk_checks: int = 0
    free: int = _FREE_BYTES

    @property
    def now(self) -> datetime:
        return NOW + timedelta(seconds=self.elapsed) + self.offset

    @property
    def elapsed(self) -> float:
        return asyncio.get_running_loop().time()

    async def sleep(self, seconds: float) -> None:
        # In a virtual event loop this takes no real time.
        await WallClock().sleep(seconds)

    def free_bytes(self, _directory: Path) -> int:
        """Return the free space, and count the call."""
        self.disk_checks += 1
        return self.free


@dataclass
class ReadingClock:
    """The clock for reading files, which waits in a thread; here the time passes at once."""

    elapsed: float = 0.0

    def wait(self, seconds: float) -> None:
        self.elapsed += seconds


class CountingNotifier(Notifier):
    """Counts the watchdog messages to systemd."""

    messages = 0

    def alive(self) -> None:
        """Count one."""
        self.messages += 1


@dataclass
class RecordedLog:
    """The log lines of the service, with their facts."""

    lines: list[dict[str, Any]] = field(default_factory=list)

    def write(self, report: object) -> None:
        """The line of a pass."""
        self.lines.append({"event": "pass", "report": report})

    def write_event(self, event: object, now: datetime) -> None:
        """The line of an event."""
        self.lines.append({"event": "event", "now": now, "logged": event})

    def line(self, event: str, now: datetime, *, warning: bool = False, **facts: Any) -> None:
        """Any other line."""
        self.lines.append({"event": event, "now": now, "warning": warning, **facts})

    def named(self, event: str) -> list[dict[str, Any]]:
        """All lines with this event name."""
        return [one for one in self.lines if one["event"] == event]


@dataclass
class DatedProvider(Middleware):
    """Dates observations by the clock of the daemon, like the Azure adapter."""

    clock: Clock

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        found = await super().on_read(call, call_next)
        if isinstance(found, ScaleSetSnapshot):
            return replace(found, observed_at=self.clock.now)
        return found


class IdleWatcher:
    """A file watcher that notices no change."""

    problem = ""

    async def run(self) -> None:
        """Wait until cancelled."""
        await asyncio.Event().wait()


async def _run_now[T](call: Callable[[], T], /) -> T:
    return call()


@dataclass
class ServiceSetup:
    """A running service."""

    directory: Path
    host: FakeHost
    provider: RecordingProvider
    service: Service
    lines: RecordedLog
    notifier: CountingNotifier

    def spec(self, name: str, replicas: int) -> None:
        """Write the spec of a fleet and have it read."""
        write_spec(self.directory / "specs", name, replicas)
        self.service.rescan()

    def state(self, name: str) -> FleetState:
        """The state of a fleet in the state store."""
        found = self.service.store.view().fleet(name)
        assert found is not None
        return found

    def failures(self, name: str) -> int:
        """Failed passes in a row; 0 for a fleet that is not known yet."""
        found = self.service.store.view().fleet(name)
        return found.failures if found else 0

    def events(self, name: str) -> tuple[LoggedEvent, ...]:
        """The events of a fleet."""
        return self.service.store.view().log.of(name)

    def converged(self, name: str) -> bool:
        """Whether the last pass over a fleet found it converged."""
        found = self.service.store.view().fleet(name)
        return found is not None and found.report is not None and found.report.converged

    async def until(self, condition: Callable[[], bool], within: float = 3600.0) -> float:
        """Wait for a condition that depends on the state store. Return the seconds that it took."""
        started, store = self.host.elapsed, self.service.store
        async with asyncio.timeout(within):
            while not condition():
                await store.changed(store.version)
        return self.host.elapsed - started


def run_service[T](
    directory: Path, script: Script[T], speed: float = 1.0, kind: SourceKind = "plain", **more: Any
) -> tuple[ServiceSetup, T]:
    """Run a service over ``directory/specs`` together with a script. The region is ``speed`` times as fast."""
    region_provider = a_provider(**more.pop("scenario", {}))
    time, reading_clock = VirtualClock(NOW), more.pop("reading_clock", None) or ReadingClock()

    async def story() -> tuple[ServiceSetup, T]:
        with service_setup(directory, region_provider, speed, **more) as setup:
            stop = asyncio.Event()
            source = open_source(
                str(directory / "specs"), reading_clock, kind=kind, saved=setup.service.saved_specs
            )
            running = asyncio.create_task(setup.service.run([source], stop))
            try:
                result = await script(setup)
            finally:
                stop.set()
                assert await running
            return setup, result

    return run_in_time_of(time, story())


@contextmanager
def service_setup(
    directory: Path,
    region_provider: SimulatedProvider,
    speed: float,
    around: Callable[..., RecordingProvider] = RecordingProvider,
    counts: PassObserver | None = None,
    **settings: Any,
) -> Iterator[ServiceSetup]:
    """Yield a service that does not run yet, with its state in ``directory``."""
    host, lines, notifier = FakeHost(), RecordedLog(), CountingNotifier({})
    replaced = Host(
        run_in_thread=_run_now,
        run_until_done=_run_now,
        watch=lambda _watched, _on_hint: IdleWatcher(),
        free_bytes=host.free_bytes,
    )
    pace = ScaledClock(region_provider.region, lambda: host.elapsed, sleep=host.sleep, speed=speed)
    trusted = TrustedClock(host)
    # With Azure the clock is that of the host; a region that runs faster has its own.
    clock = trusted if speed == 1.0 else pace
    provider = around(DatedProvider(RealTimeProvider(region_provider.region, pace), clock), host)
    place = Composition(
        provider,
        clock,
        region_provider.region,
        clock_problem=lambda: trusted.problem,
        clock_epoch=lambda: trusted.epoch,
        monotonic_clock=host,
    )
    if runner := settings.pop("hook_runner", None):
        place = replace(place, services=replace(place.services, hooks=runner(clock)))
    place = replace(place, services=replace(place.services, **settings.pop("services", {})))
    if make_lease := settings.pop("make_lease", None):
        settings["lease"] = make_lease(host)
    with locked_directory(directory / "state", this_process("run"), replaced) as state:
        service = _service(place, state, (lines, notifier, counts), **settings)
        yield ServiceSetup(directory, host, provider, service, lines, notifier)


def _service(
    place: Composition,
    state: StateDirectory,
    observers: tuple[RecordedLog, CountingNotifier, PassObserver | None],
    **settings: Any,
) -> Service:
    lines, notifier, counts = observers
    lease = settings.pop("lease", None) or NoLease()
    settings.setdefault("resync_seconds", 60.0)
    settings.setdefault("actor", "test")
    return Service(
        place,
        lambda _: lease,
        state,
        ServiceSettings(audit=state.path / "audit.jsonl", **settings),
        log=lines,  # type: ignore[arg-type]  # same methods as PassLog
        notifier=notifier,
        counts=counts,
    )
