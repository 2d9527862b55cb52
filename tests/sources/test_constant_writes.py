"""Sources that change continuously while they are watched: every accepted set of specs is consistent."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path
from random import Random
from typing import Protocol

import pytest

from controller.core.acceptance.acceptance import AcceptedSpecs
from controller.engine.setup.sources import open_source
from controller.engine.system.clock import WallClock
from controller.sources.base import SpecSource
from controller.sources.plain_source import PlainSource
from tests.core.acceptance.source_readings import SpecHistory, content, fleet_named
from tests.sources.source_writers import (
    DirectoryWriter,
    GitWriter,
    LinkWriter,
    check_revisions,
    check_state,
    fleets_of,
)
from tests.sources.spec_recorder import (
    SpecRecorder,
    active_replicas,
    freeze_reasons,
    watching_specs,
)

ROUNDS = int(os.environ.get("EVENKEEL_TORTURE", "15"))
"""``make writer`` sets this to 300."""
SEED = int(os.environ.get("EVENKEEL_SEED", "20261125"))


class Approvals:
    """Approves every request."""

    def __init__(self) -> None:
        self.tokens: frozenset[str] = frozenset()

    def __call__(self) -> frozenset[str]:
        return self.tokens

    def add_requested(self, accepted: AcceptedSpecs) -> bool:
        """Add the requested tokens. Return whether there are new ones."""
        asked = {one.freeze.token for one in accepted.specs if one.freeze is not None}
        fresh = {token for token in asked if token is not None} - self.tokens
        self.tokens |= fresh
        return bool(fresh)


class Writer(Protocol):
    """Changes a source."""

    def change(self) -> str:
        """Make one change, and return its name."""
        ...

    def number(self) -> int:
        """Return the current state of the source."""
        ...


async def write_and_watch(source: SpecSource, writer: Writer, rounds: int) -> dict[str, int]:
    """Change a source while it is watched. Return how many changes and accepted states there were."""
    counts: dict[str, int] = {}
    approvals = Approvals()
    async with watching_specs([source], approvals=approvals, rescan_seconds=1.0) as (
        watcher,
        recorder,
    ):
        await recorder.until(lambda now: bool(active_replicas(now)))

        async def approve() -> None:
            while True:
                if approvals.add_requested(watcher.accepted):
                    watcher.rescan()
                await recorder.changed()

        approving = asyncio.ensure_future(approve())
        for _round in range(rounds):
            what = await asyncio.to_thread(writer.change)
            counts[what] = counts.get(what, 0) + 1
        await wait_until_settled(recorder, writer.number())
        approving.cancel()
    numbers = [number for one in recorder.accepted if (number := check_state(one)) is not None]
    counts["accepted"], counts["states"] = len(recorder.accepted), len(set(numbers))
    counts["revisions"] = check_revisions(recorder.accepted)
    return counts


async def wait_until_settled(recorder: SpecRecorder, number: int) -> None:
    """Wait until the last state has been accepted completely, and only removed fleets are frozen."""
    await recorder.until(
        lambda now: (
            check_state(now) == number and set(freeze_reasons(now).values()) <= {"SpecVanished"}
        )
    )


def test_inconsistent_sets_are_detected() -> None:
    """The check for consistent sets, which the other tests use, detects inconsistent ones."""
    whole, part = fleets_of(3), fleets_of(4)
    history = SpecHistory()
    assert check_state(history.read(content(*(fleet_named(name, 3) for name in whole)))) == 3
    for fleets in ([*whole[:-1]], [*part], [*whole, "more"]):
        mixed = SpecHistory().read(content(*(fleet_named(name, 3) for name in fleets)))
        with pytest.raises(AssertionError, match="state 3 with the fleets"):
            check_state(mixed)
    two = SpecHistory().read(
        content(*(fleet_named(name, 3) for name in whole[1:]), fleet_named(whole[0], 4))
    )
    with pytest.raises(AssertionError, match="fleets from several states"):
        check_state(two)


@pytest.mark.slow
def test_git_reads_are_consistent(tmp_path: Path) -> None:
    """After commits, resets, checkouts and forced pushes, each accepted set is from a single commit."""
    writer = GitWriter(tmp_path, Random(SEED))
    source = open_source(str(writer.specs), WallClock())
    counts = asyncio.run(write_and_watch(source, writer, ROUNDS))
    print(SEED, counts)
    assert counts["states"] > ROUNDS // 10


@pytest.mark.slow
def test_link_reads_are_consistent(tmp_path: Path) -> None:
    """When a link is replaced and old directories are deleted, each accepted set is from a single directory."""
    clock = WallClock()
    writer = LinkWriter(tmp_path, Random(SEED), clock.wait)
    source = open_source(str(writer.specs), clock)
    counts = asyncio.run(write_and_watch(source, writer, ROUNDS))
    print(SEED, counts)
    assert counts["states"] > ROUNDS // 10


@pytest.mark.slow
def test_directory_reads_are_consistent(tmp_path: Path) -> None:
    """After interrupted copies, saves by editors and deletions, each accepted set is from a single state."""
    clock = WallClock()
    writer = DirectoryWriter(tmp_path, Random(SEED), clock.wait)
    source = PlainSource(str(writer.specs), clock, settle_seconds=1.0)
    counts = asyncio.run(write_and_watch(source, writer, ROUNDS))
    print(SEED, counts)
    assert counts["states"] > ROUNDS // 10
