"""Builds the provider and the clock from the settings. Only this module imports providers by name."""

from __future__ import annotations

import hashlib
import os
import uuid
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, TypeVar

from controller.core.placement.offerings import offers_all
from controller.engine.observe.document_files import DocumentFiles
from controller.engine.pass_report import Verdict
from controller.engine.services import NO_SERVICES, Services
from controller.engine.system import event_loop
from controller.engine.system.clock import WallClock
from controller.engine.system.trusted_clock import TrustedClock
from providers.errors import OutcomeUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Iterator, Mapping
    from datetime import datetime
    from pathlib import Path

    from controller.engine.system.clock import Clock, DaemonClock, MonotonicClock
    from controller.spec.values import Fleet
    from providers.azure.http.pipeline import Endpoint
    from providers.azure.stored_sizes import StoredSizes
    from providers.base import Provider
    from providers.simulated.region import SimulatedRegion
    from providers.simulated.region_file import RegionFile
    from providers.simulated.world.scenario import Scenario

SIMULATED = "simulated"
AZURE = "azure"

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Settings:
    """The provider settings of a command.

    ``state`` is the file of the simulated region, None to keep it in memory. ``start`` and ``seed``
    are those of a new region; ``start`` None is the present. With ``speed`` the region's time runs
    on its own, this many seconds per second, for a daemon; without it, only waiting advances the
    time.

    ``arm_url`` is the address of an emulator, which accepts any token; None for the cloud named in
    ``environment``. ``arm_ca`` signed its certificate. ``environment`` has the usual variables of
    Azure tools. ``read_only`` refuses changes before they are sent. ``mutation_seconds`` is the
    time limit of a change under a lease, if there is one. ``state_directory`` may have the VM sizes of earlier commands,
    which are used only if they offer all sizes of ``fleets``; never without fleets. ``is_dry_run``: nothing acts on
    what is read, so many fleets may share a list of their scale sets.
    """

    provider: str = SIMULATED
    state: Path | None = None
    scenario: Path | None = None
    seed: int = 0
    start: datetime | None = None
    arm_url: str | None = None
    arm_ca: Path | None = None
    environment: Mapping[str, str] = field(default_factory=dict)
    read_only: bool = False
    speed: float | None = None
    mutation_seconds: float | None = None
    state_directory: Path | None = None
    fleets: tuple[Fleet, ...] = ()
    is_dry_run: bool = False


def _no_problem() -> None:
    return None


def _nothing() -> None:
    """Do nothing."""


def _same_epoch() -> int:
    return 0


@dataclass(frozen=True, slots=True)
class Composition:
    """A provider and its clock. ``region`` is that of a simulated provider, else None.

    ``close`` closes the provider's connections. ``clock_problem`` returns why the clock is not
    trusted, or None, and ``clock_epoch`` changes when a new time is accepted. ``monotonic_clock``
    is that of this machine; a simulated region may run faster. ``with_services`` adds the ``services``.
    """

    provider: Provider
    clock: DaemonClock
    region: SimulatedRegion | None = None
    close: Callable[[], Awaitable[None]] | None = None
    clock_problem: Callable[[], str | None] = _no_problem
    clock_epoch: Callable[[], int] = _same_epoch
    preload: Callable[[], None] = _nothing
    """Imports what the first operation on a VM needs, which would stop a running daemon for a third of a second."""
    monotonic_clock: MonotonicClock = field(default_factory=WallClock)
    services: Services = NO_SERVICES

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Run ``work`` in a new event loop, and close all connections before it ends."""
        return event_loop.run(self._closing(work))

    async def _closing(self, work: Coroutine[Any, Any, T]) -> T:
        try:
            return await work
        finally:
            if self.close is not None:
                await self.close()


class CompositionError(Exception):
    """The provider cannot be used. ``verdict`` determines the exit code."""

    def __init__(self, sentence: str, verdict: Verdict) -> None:
        super().__init__(sentence)
        self.verdict = verdict


@contextmanager
def compose(settings: Settings) -> Iterator[Composition]:
    """Provide what the settings describe while the block runs.

    A region's file is locked, and saved after each change and at the end. Raises
    ``CompositionError``.
    """
    if settings.provider == SIMULATED:
        with _simulated(settings) as composition:
            yield composition
        return
    if settings.provider == AZURE:
        yield _azure(settings)
        return
    sentence = f"there is no provider called {settings.provider!r}; choose {SIMULATED} or {AZURE}"
    raise CompositionError(sentence, Verdict.UNREACHABLE)


def _azure(settings: Settings) -> Composition:
    from providers.azure.http.pipeline import ConnectionOptions, import_sdk
    from providers.azure.http.rate_limits import MAX_WAIT_SECONDS, Rates
    from providers.azure.provider import AzureProvider

    clock, limit = TrustedClock(WallClock()), settings.mutation_seconds
    options = ConnectionOptions(
        # An emulator does not have Azure's rate limits.
        rates=Rates(clock, published_limits=settings.arm_url is None),
        clock=clock,
        read_only=settings.read_only,
        correlation=_run_id(clock),
        # Waiting for a rate limit may take only a part of the time limit of a change.
        max_wait=MAX_WAIT_SECONDS if limit is None else min(MAX_WAIT_SECONDS, limit / 4),
        early_sizes=True,
        lists_scale_sets=settings.read_only and settings.is_dry_run,
    )
    endpoint = _endpoint(settings)
    provider = AzureProvider(endpoint, options, stored_sizes=_stored_sizes(settings, endpoint))
    return Composition(
        provider,
        clock,
        close=provider.close,
        preload=_nothing if settings.read_only else import_sdk,
        clock_problem=lambda: clock.problem,
        clock_epoch=lambda: clock.epoch,
        services=Services(suggested_wait=options.suggested_wait.seconds),
    )


def _stored_sizes(settings: Settings, endpoint: Endpoint) -> StoredSizes | None:
    """Keep the VM sizes in the state directory. It is not created for them, and a command that only reads writes nothing."""
    from providers.azure.stored_sizes import StoredSizes

    directory, cloud = settings.state_directory, endpoint.url
    if directory is None:
        return None
    if settings.arm_ca is not None:
        # An emulator gets a new CA at each start, and may have another scenario then.
        with suppress(OSError):
            cloud += f" {hashlib.sha256(settings.arm_ca.read_bytes()).hexdigest()}"
    return StoredSizes(
        DocumentFiles(directory),
        cloud,
        lambda: not settings.read_only and os.access(directory, os.W_OK),
        lambda catalog: bool(settings.fleets) and offers_all(catalog, settings.fleets),
    )


def _run_id(clock: Clock) -> str:
    """Return an id for all requests of this process, for Azure's activity log."""
    identity = f"{clock.now.isoformat()} {os.getpid()}"
    return str(uuid.UUID(hashlib.sha256(identity.encode()).hexdigest()[:32]))


def _endpoint(settings: Settings) -> Endpoint:
    """Return the address and credentials of ARM. The credential is checked here and created for each connection."""
    from providers.azure.http.pipeline import Endpoint

    ca_file = None if settings.arm_ca is None else str(settings.arm_ca)
    if settings.arm_url is not None:
        return Endpoint(settings.arm_url.rstrip("/"), ca_file=ca_file)
    from providers.azure.http.identity import (
        IdentityError,
        cloud_of,
        credential_kind,
        credential_of,
    )

    environment = settings.environment
    try:
        cloud = cloud_of(environment)
        credential_kind(environment)
    except IdentityError as error:
        raise CompositionError(str(error), Verdict.UNREACHABLE) from error
    return Endpoint(
        cloud.arm_url,
        scopes=cloud.scopes,
        credential=lambda: credential_of(environment, cloud),
        ca_file=ca_file,
    )


@contextmanager
def _simulated(settings: Settings) -> Iterator[Composition]:
    from providers.simulated.provider import SimulatedProvider

    scenario = _read_scenario(settings.scenario)
    if settings.state is None:
        region = _new_region(settings, scenario)
        if settings.speed is not None:
            yield _running(region, settings.speed, None)
        else:
            yield Composition(SimulatedProvider(region), region.clock, region)
        return
    with _locked_file(settings.state) as file:
        region = _load(file, settings, scenario)
        before = (region.world.changes, region.clock.elapsed)
        save = _save_changes(file)
        try:
            if settings.speed is not None:
                yield _running(region, settings.speed, lambda: save(region))
            else:
                yield Composition(SimulatedProvider(region, save), region.clock, region)
        finally:
            if (region.world.changes, region.clock.elapsed) != before:
                _save(file, region)


def _running(region: SimulatedRegion, speed: float, save: Callable[[], None] | None) -> Composition:
    """Let the time of the region run from the present, unless the region is already ahead."""
    from providers.simulated.real_time_provider import RealTimeProvider, ScaledClock

    wall = WallClock()
    region.clock.advance_to(wall.now)
    pace = ScaledClock(region, lambda: wall.elapsed, sleep=wall.sleep, speed=speed)
    return Composition(RealTimeProvider(region, pace, save), pace, region)


def _new_region(settings: Settings, scenario: Scenario | None) -> SimulatedRegion:
    from providers.simulated.region import SimulatedRegion

    start = settings.start or WallClock().now.replace(microsecond=0)
    return SimulatedRegion.fresh(start, seed=settings.seed, scenario=scenario)


def _load(file: RegionFile, settings: Settings, scenario: Scenario | None) -> SimulatedRegion:
    from providers.simulated.region_file import RegionFileError

    try:
        region = file.load()
    except RegionFileError as error:
        raise CompositionError(str(error), Verdict.FAILED) from error
    if region is None:
        return _new_region(settings, scenario)
    if scenario is not None and region.scenario != scenario:
        sentence = (
            f"{file.path}: the region in this file was created with another scenario than {settings.scenario}; "
            "choose another file with --state, or remove this one to start again"
        )
        raise CompositionError(sentence, Verdict.FAILED)
    return region


@contextmanager
def _locked_file(path: Path) -> Iterator[RegionFile]:
    from providers.simulated.region_file import RegionFileError, open_region

    with ExitStack() as stack:
        try:
            file = stack.enter_context(open_region(path))
        except RegionFileError as error:
            # Another command has locked the file, which is temporary; other errors are not.
            busy = isinstance(error.__cause__, BlockingIOError)
            verdict = Verdict.THROTTLED if busy else Verdict.FAILED
            raise CompositionError(str(error), verdict) from error
        yield file


def _save_changes(file: RegionFile) -> Callable[[SimulatedRegion], None]:
    from providers.simulated.region_file import RegionFileError

    def save(region: SimulatedRegion) -> None:
        try:
            file.save(region)
        except RegionFileError as error:
            # The change is in memory, but not in the file.
            raise OutcomeUnknown("RegionFileNotSaved", str(error)) from error

    return save


def _save(file: RegionFile, region: SimulatedRegion) -> None:
    from providers.simulated.region_file import RegionFileError

    try:
        file.save(region)
    except RegionFileError as error:
        raise CompositionError(str(error), Verdict.FAILED) from error


def _read_scenario(path: Path | None) -> Scenario | None:

    if path is None:
        return None
    from providers.simulated.scenario_file import ScenarioError, read_scenario

    try:
        return read_scenario(path)
    except ScenarioError as error:
        raise CompositionError(str(error), Verdict.FAILED) from error
