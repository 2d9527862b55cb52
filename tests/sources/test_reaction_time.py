"""Time from a change to its acceptance, with 200 fleets."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median

import pytest

from controller.core.desired.acceptance import AcceptedSpecs
from controller.engine.setup.sources import open_source
from controller.engine.system.clock import WallClock
from tests.sources.source_setup import Repository, replace_link, spec, write
from tests.sources.spec_recorder import active_replicas, watching_specs

FLEETS, EDITS = 200, 5


def write_state(directory: Path, replicas: int) -> Path:
    """Write the specs of all fleets, the first one with the given replicas."""
    for number in range(FLEETS):
        name = f"fleet{number:03}"
        write(directory / f"{name}.yaml", spec(name, replicas if number == 0 else 1))
    return directory


def first_has(replicas: int, now: AcceptedSpecs) -> bool:
    """Whether the first fleet has been accepted with the given replicas."""
    return active_replicas(now)["fleet000"] == replicas


async def reaction_times(path: Path, edit: Callable[[int], object]) -> list[float]:
    """Return the seconds from each edit to its acceptance, without rescans."""
    clock = WallClock()
    seconds: list[float] = []
    source = open_source(str(path), clock)
    async with watching_specs([source], rescan_seconds=3_600.0) as (_watcher, recorder):
        await recorder.until(lambda now: len(active_replicas(now)) == FLEETS)
        for replicas in range(2, 2 + EDITS):
            await asyncio.to_thread(edit, replicas)
            edited = clock.elapsed
            await recorder.until(partial(first_has, replicas))
            seconds.append(clock.elapsed - edited)
    print(path.name, [round(one, 2) for one in seconds])
    return seconds


@pytest.mark.slow
def test_commit_is_seen_within_a_second(tmp_path: Path) -> None:
    """A commit is accepted within a second."""
    repository = Repository(tmp_path / "git")
    write_state(repository.path / "specs", 1)
    repository.commit()

    def edit(replicas: int) -> None:
        repository.commit(fleet000=replicas)

    assert median(asyncio.run(reaction_times(repository.path / "specs", edit))) < 1.0


@pytest.mark.slow
def test_link_target_is_seen_within_a_second(tmp_path: Path) -> None:
    """A new link target is accepted within a second."""
    write_state(tmp_path / "1", 1)
    replace_link(tmp_path / "current", "1")

    def edit(replicas: int) -> None:
        write_state(tmp_path / str(replicas), replicas)
        replace_link(tmp_path / "current", str(replicas))

    assert median(asyncio.run(reaction_times(tmp_path / "current", edit))) < 1.0


@pytest.mark.slow(seconds=8, waits=True)
def test_edit_is_seen_within_four_seconds(tmp_path: Path) -> None:
    """An edit in a plain directory is accepted within four seconds, including the settle time."""
    specs = write_state(tmp_path / "plain", 1)

    def edit(replicas: int) -> None:
        write(specs / "fleet000.yaml", spec("fleet000", replicas))

    assert 2.0 <= median(asyncio.run(reaction_times(specs, edit))) < 4.0
