"""The command ``simulate``: makes passes for some hours in a new simulated region and reports the result."""

from __future__ import annotations

import os
import random
from collections import Counter
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from controller.cli.config.loaded_fleets import configured_costs
from controller.cli.handlers.load_specs import load_specs, select_fleets
from controller.cli.handlers.observe_fleets import print_errors
from controller.cli.handlers.open_provider import composed
from controller.cli.options.prices import configured_prices
from controller.cli.output.exit_codes import Exit
from controller.cli.output.screen import shorten
from controller.cli.simulate.simulation_text import document, text_lines
from controller.engine.daemon.simulation import simulate_passes
from controller.engine.middleware.call_counts import MeteringMiddleware
from controller.engine.services import NoSamples
from controller.engine.setup.compose import SIMULATED, Settings
from controller.engine.setup.services import simulation_services

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from controller.cli.output.printer import Printer
    from controller.engine.daemon.simulation import FleetHistory
    from controller.engine.services import Services
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet

START = datetime(2026, 1, 5, 9, 0, tzinfo=UTC)
"""The fixed start of each simulation, so that the same seed gives the same result."""

SECONDS_PER_HOUR = 3600


@dataclass(frozen=True, slots=True)
class SimulateRequest:
    """The options of ``simulate``."""

    paths: tuple[str, ...]
    printer: Printer
    scenario: Path | None = None
    hours: float = 1.0
    seed: int = 0
    resync_seconds: float = 60.0


class CallCounter:
    """Counts the requests to the provider by call and outcome."""

    def __init__(self) -> None:
        self.counts: Counter[tuple[str, str]] = Counter()

    def called(self, call: str, outcome: str, seconds: float) -> None:
        """Count a finished call."""
        del seconds
        self.counts[call, outcome] += 1


@dataclass(frozen=True, slots=True)
class SimulationResult:
    """The history of each fleet, and the number of requests."""

    start: datetime
    hours: float
    seed: int
    histories: tuple[FleetHistory, ...]
    calls: Counter[tuple[str, str]]


def settings_of(request: SimulateRequest) -> Settings:
    """Say which region is simulated, and return its settings."""
    scenario = f", scenario {shorten(str(request.scenario))}" if request.scenario else ""
    request.printer.message(f"evenkeel: simulated region in memory{scenario}, seed {request.seed}")
    return Settings(
        provider=SIMULATED,
        scenario=request.scenario,
        environment=os.environ,
        seed=request.seed,
        start=START,
    )


def services_of(composition: Composition) -> Services:
    """Return the services of a simulation, with the prices, budgets and paid sizes of the command."""
    services = simulation_services(composition.clock)
    return replace(services, prices=configured_prices(), costs=configured_costs())


def _for_schedules(fleets: Sequence[Fleet], printer: Printer) -> NoSamples | None:
    """Return the source with which passes follow schedules, unless counts also depend on metrics, which nothing reads here."""
    rules = [pool.autoscale for fleet in fleets for pool in fleet.pools if pool.autoscale]
    if not any(one.schedules or one.off_hours for one in rules):
        return None
    if any(one.metrics for one in rules):
        words = "schedules are not followed, because a fleet scales by metrics; use --load"
        printer.message(f"evenkeel: warning: {words}")
        return None
    printer.message(f"evenkeel: schedules are followed from {START:%A %Y-%m-%d %H:%M} UTC")
    return NoSamples()


def simulate(request: SimulateRequest) -> int:
    """Run the simulation, print the result, and return the exit code."""
    printer, settings = request.printer, settings_of(request)
    specs = load_specs(request.paths, printer)
    fleets = select_fleets(specs, ())
    calls = CallCounter()
    with composed(settings) as composition:
        histories = composition.run(
            simulate_passes(
                fleets,
                MeteringMiddleware(composition.provider, composition.clock, calls),
                composition.clock,
                random.Random(request.seed),  # noqa: S311 -- jitter, not secrets
                seconds=request.hours * SECONDS_PER_HOUR,
                resync_seconds=request.resync_seconds,
                services=replace(services_of(composition), samples=_for_schedules(fleets, printer)),
            )
        )
    result = SimulationResult(START, request.hours, request.seed, histories, calls.counts)
    print_errors([one.last_report for one in histories if one.last_report], printer)
    if printer.output == "text":
        printer.data("\n".join(text_lines(result, printer.out)))
    else:
        printer.document(document(result))
    converged = all(one.converged_since is not None for one in histories)
    return Exit.DONE if converged and not specs.has_errors else Exit.ERROR
