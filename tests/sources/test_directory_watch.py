"""Notifications about changed directories."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path

import pytest

from controller.sources.watch import Watch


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
