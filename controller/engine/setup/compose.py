"""Builds the provider and the clock from the settings."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from controller.engine.pass_report import Verdict
from controller.engine.services import NO_SERVICES, Services
from controller.engine.system import event_loop
from controller.engine.system.clock import WallClock
lazy from controller.engine.setup.azure_provider import open_azure  # only the chosen provider
lazy from controller.engine.setup.simulated_provider import open_simulated

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Iterator, Mapping
    from datetime import datetime
    from pathlib import Path

    from controller.engine.system.clock import DaemonClock, MonotonicClock
    from controller.spec.values import Fleet
    from providers.base import Provider
    from providers.plain_requests import Exchange
    from providers.simulated.region import SimulatedRegion

SIMULATED = "simulated"
AZURE = "azure"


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
    what is read, so many fleets may share a list of their scale sets. ``is_single_pass``: the command makes or shows one pass,
    which waits for slow results. ``on_exchange`` gets each request to ARM with its answer.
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
    is_single_pass: bool = False
    on_exchange: Callable[[Exchange], None] | None = None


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
    """Imports what the first change needs, which would stop a running daemon for a third of a second."""
    monotonic_clock: MonotonicClock = field(default_factory=WallClock)
    services: Services = NO_SERVICES

    def run[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Run ``work`` in a new event loop, and close all connections before it ends."""
        return event_loop.run(self._closing(work))

    async def _closing[T](self, work: Coroutine[Any, Any, T]) -> T:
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
        with open_simulated(settings) as composition:
            yield composition
        return
    if settings.provider == AZURE:
        yield open_azure(settings)
        return
    sentence = f"there is no provider called {settings.provider!r}; choose {SIMULATED} or {AZURE}"
    raise CompositionError(sentence, Verdict.UNREACHABLE)
