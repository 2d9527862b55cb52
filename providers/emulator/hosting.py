"""Loads or creates the region of an emulator, and saves it when it changes."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from providers.simulated.region import SimulatedRegion
from providers.simulated.region_file import RegionFileError, open_region

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime
    from pathlib import Path

    from providers.simulated.world.scenario import Scenario


@dataclass(frozen=True, slots=True)
class RegionOptions:
    """Where an emulator's region comes from.

    Attributes:
        start: Time at which the clock of a new region starts.
        state: Region file; None keeps the region only in memory.
        strict: Only resources that were created or listed exist. This can also be enabled for an existing region.
    """

    start: datetime
    state: Path | None = None
    scenario: Scenario | None = None
    seed: int = 0
    strict: bool = False


@dataclass(frozen=True, slots=True)
class LoadedRegion:
    """A region and the function that saves it; None if it is only in memory."""

    region: SimulatedRegion
    save: Callable[[], None] | None


@contextmanager
def loaded_region(options: RegionOptions) -> Iterator[LoadedRegion]:
    """Load or create a region, and save it at the end of the block.

    Raises ``RegionFileError`` if the file is in use or cannot be read, or if its region has another scenario.
    """
    if options.state is None:
        yield LoadedRegion(_strict(_fresh(options), options), None)
        return
    with open_region(options.state) as file:
        region = file.load()
        if region is None:
            region = _fresh(options)
        elif options.scenario is not None and not _same(region.scenario, options.scenario):
            raise RegionFileError(
                "the region in this file was created with another scenario",
                options.state,
                "use another file with --state, or remove this one to start with a new region",
            )
        save = partial(file.save, _strict(region, options))
        try:
            yield LoadedRegion(region, save)
        finally:
            save()


def _fresh(options: RegionOptions) -> SimulatedRegion:
    return SimulatedRegion.fresh(options.start, seed=options.seed, scenario=options.scenario)


def _strict(region: SimulatedRegion, options: RegionOptions) -> SimulatedRegion:
    if options.strict:
        region.use(replace(region.scenario, strict=True))
    return region


def _same(one: Scenario, other: Scenario) -> bool:
    return replace(one, strict=other.strict) == other
