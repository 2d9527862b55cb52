"""Notifications about changed directories."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from controller.sources.base import Watched
from controller.sources.plain_source import PlainSource
from controller.sources.watch import Watch
from tests.sources.source_setup import ScriptedClock, spec, write


@pytest.mark.slow
def test_watch_notifies_of_changes(tmp_path: Path) -> None:
    """There is a notification when the watch starts, for earlier changes, and then for every change."""

    async def scenario() -> None:
        hinted = asyncio.Event()
        watch = Watch(lambda: (tmp_path, tmp_path / "absent"), hinted.set)
        watching = asyncio.ensure_future(watch.run())
        for name in ("first", "second"):
            await asyncio.wait_for(hinted.wait(), 20)
            hinted.clear()
            (tmp_path / name).touch()
        await asyncio.wait_for(hinted.wait(), 20)
        assert (watch.problem, watch.starts) == ("", 1)
        watching.cancel()

    asyncio.run(scenario())


@pytest.mark.slow
def test_names_in_latin_1(tmp_path: Path) -> None:
    """A changed file whose name is not UTF-8 is noticed, and does not end the watch."""

    async def scenario() -> None:
        hinted = asyncio.Event()
        watch = Watch(lambda: (tmp_path,), hinted.set)
        watching = asyncio.ensure_future(watch.run())
        for name in (b"b\xfcro", b"stra\xdfe"):
            await asyncio.wait_for(hinted.wait(), 20)
            hinted.clear()
            (tmp_path / os.fsdecode(name)).touch()
        await asyncio.wait_for(hinted.wait(), 20)
        assert (watch.problem, watching.done()) == ("", False)
        watching.cancel()

    asyncio.run(scenario())


@pytest.mark.slow
@pytest.mark.parametrize("moved", ["app", "app/specs"])
def test_log_beside_specs_starts_no_reading(tmp_path: Path, moved: str) -> None:
    """A log beside the specs causes no notification, but a move of the specs or of their parent does."""
    specs = write(tmp_path / "app" / "specs" / "a.yaml", spec("a", 1)).parent
    source = PlainSource(str(specs), ScriptedClock())

    async def scenario() -> None:
        loop, hints, checks = asyncio.get_running_loop(), asyncio.Queue[int](), asyncio.Queue[int]()

        def watched() -> Watched:
            loop.call_soon_threadsafe(checks.put_nowait, 1)
            return source.watched()

        watching = asyncio.ensure_future(Watch(watched, lambda: hints.put_nowait(1)).run())
        await hints.get()
        await checks.get()
        # The directories are compared after each event, so the second comparison ends the handling of the first.
        for _ in range(2):
            write(specs.parent / "daemon.log", "pass\n")
            await checks.get()
        assert hints.empty()
        (tmp_path / moved).rename(tmp_path / "app" / "old" if "/" in moved else tmp_path / "old")
        await hints.get()
        watching.cancel()

    asyncio.run(asyncio.wait_for(scenario(), 20))


def create_again(directory: Path) -> None:
    """Delete a directory and create it again. On ext4 it gets the same inode."""
    shutil.rmtree(directory)
    write(directory / "a.yaml", spec("a", 1))


def move_and_return(directory: Path) -> None:
    """Rename a directory, and undo that."""
    directory.rename(directory.with_name("old")).rename(directory)


@pytest.mark.slow
@pytest.mark.parametrize("replace", [create_again, move_and_return])
@pytest.mark.parametrize("folder", ["specs", "specs/team"])
def test_edit_in_replaced_directory_is_noticed(
    tmp_path: Path, folder: str, replace: Callable[[Path], None]
) -> None:
    """After a directory was replaced by one with the same inode, an edit in it causes a notification."""
    path = write(tmp_path / folder / "a.yaml", spec("a", 1))
    source = PlainSource(str(tmp_path / "specs"), ScriptedClock())

    async def scenario() -> None:
        hinted = asyncio.Event()
        watching = asyncio.ensure_future(Watch(source.watched, hinted.set).run())
        # A new watch begins with a notification, which could be taken for that of the first edit.
        for step in (partial(replace, path.parent), *[path.touch] * 3):
            await hinted.wait()
            hinted.clear()
            step()
        await hinted.wait()
        watching.cancel()

    asyncio.run(asyncio.wait_for(scenario(), 20))
