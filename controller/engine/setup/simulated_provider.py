"""Builds the provider for a simulated region, in memory or in a file, from the settings."""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from controller.engine.pass_report import Verdict
from controller.engine.setup.compose import Composition, CompositionError
from controller.engine.system.clock import WallClock
from providers.errors import OutcomeUnknown
from providers.simulated.provider import SimulatedProvider
from providers.simulated.real_time_provider import RealTimeProvider, ScaledClock
from providers.simulated.region import SimulatedRegion
from providers.simulated.region_file import RegionFileError, open_region
from providers.simulated.scenario_file import ScenarioError, read_scenario

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from controller.engine.setup.compose import Settings
    from providers.simulated.region_file import RegionFile
    from providers.simulated.world.scenario import Scenario


@contextmanager
def open_simulated(settings: Settings) -> Iterator[Composition]:
    """Provide the region while the block runs. Raises ``CompositionError``."""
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
    wall = WallClock()
    region.clock.advance_to(wall.now)
    pace = ScaledClock(region, lambda: wall.elapsed, sleep=wall.sleep, speed=speed)
    return Composition(RealTimeProvider(region, pace, save), pace, region)


def _new_region(settings: Settings, scenario: Scenario | None) -> SimulatedRegion:
    start = settings.start or WallClock().now.replace(microsecond=0)
    return SimulatedRegion.fresh(start, seed=settings.seed, scenario=scenario)


def _load(file: RegionFile, settings: Settings, scenario: Scenario | None) -> SimulatedRegion:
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
    def save(region: SimulatedRegion) -> None:
        try:
            file.save(region)
        except RegionFileError as error:
            # The change is in memory, but not in the file.
            raise OutcomeUnknown("RegionFileNotSaved", str(error)) from error

    return save


def _save(file: RegionFile, region: SimulatedRegion) -> None:
    try:
        file.save(region)
    except RegionFileError as error:
        raise CompositionError(str(error), Verdict.FAILED) from error


def _read_scenario(path: Path | None) -> Scenario | None:
    if path is None:
        return None
    try:
        return read_scenario(path)
    except ScenarioError as error:
        raise CompositionError(str(error), Verdict.FAILED) from error
