"""Notify when a source may have changed. Without notifications, changes are seen at the next rescan.

Directories are watched individually and not recursively, so that watching the parents of links is
cheap. A watch stops working without an error when its directory is deleted and created again.
Therefore the inodes of the directories are compared at every event and every few seconds, and if
they differ, new watches are created. So they are if a watched directory is reported as deleted,
because its successor often has the same inode.
"""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING

from watchfiles import Change, awatch

from controller.sources.base import OnlyEntry
from controller.sources.threads import run_in_thread

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.sources.base import Watched

DEBOUNCE_MS, STEP_MS = 150, 30
"""Events are collected until there is none for one step, but not longer than the debounce time."""
CHECK_MS = 2_000
"""How often the watched directories are compared if there are no events."""
RETRY_SECONDS = 5.0
"""Delay before the next attempt after watching has failed."""
_UNREADABLE_NAME = "Unable to decode path"

type _Directories = dict[Path | OnlyEntry, tuple[int, int]]


class Watch:
    """Watches the directories that ``watched`` returns, and calls ``on_hint`` when one may have changed.

    ``problem`` says why watching does not work at the moment, or is empty.
    """

    def __init__(self, watched: Callable[[], Watched], on_hint: Callable[[], None]) -> None:
        self._watched = watched
        self._on_hint = on_hint
        self.problem = ""
        self.starts = 0

    async def run(self) -> None:
        """Watch until cancelled. Raises nothing."""
        while True:
            try:
                await self._watch(await run_in_thread(self._existing_directories))
            except ExceptionGroup as group:
                # watchfiles cannot pass on a changed name that is not UTF-8. The next watch begins with a hint.
                if _UNREADABLE_NAME not in str(group.exceptions[0]):
                    raise
                await asyncio.sleep(DEBOUNCE_MS / 1000)
            except (OSError, RuntimeError) as error:
                self.problem = (
                    f"changes are not noticed immediately, only at the next rescan ({error}). If a "
                    "limit is reached, increase fs.inotify.max_user_watches and "
                    "fs.inotify.max_user_instances"
                )
                await asyncio.sleep(RETRY_SECONDS)

    async def _watch(self, directories: _Directories) -> None:
        """Watch these directories until one of them is replaced or removed, or a new one appears."""
        if not directories:
            raise OSError("there is no directory to watch")
        self.starts += 1
        stop = asyncio.Event()
        # This runs when the watch has been created, so that no change is missed.
        asyncio.get_running_loop().call_soon(self._on_hint)
        try:
            async for changes in awatch(
                *map(_directory_of, directories),
                watch_filter=None,
                debounce=DEBOUNCE_MS,
                step=STEP_MS,
                stop_event=stop,
                rust_timeout=CHECK_MS,
                yield_on_timeout=True,
                recursive=False,
            ):
                self.problem = ""
                deleted = {Path(path) for change, path in changes if change is Change.deleted}
                differs = await run_in_thread(self._existing_directories) != directories
                differs = differs or _includes_watched(deleted, directories)
                if differs or any(_matters(Path(path), directories) for _, path in changes):
                    self._on_hint()
                if differs:
                    return
        finally:
            stop.set()

    def _existing_directories(self) -> _Directories:
        """Return the existing directories with their device and inode, sorted."""
        found: _Directories = {}
        for one in sorted(set(self._watched()), key=_directory_of):
            try:
                status = _directory_of(one).stat()
            except OSError:
                continue
            found[one] = (status.st_dev, status.st_ino)
        return found


def _directory_of(watched: Path | OnlyEntry) -> Path:
    return watched.path.parent if isinstance(watched, OnlyEntry) else watched


def _includes_watched(paths: set[Path], directories: _Directories) -> bool:
    return bool(paths) and any(_directory_of(one).absolute() in paths for one in directories)


def _matters(changed: Path, directories: _Directories) -> bool:
    entries = [one.path for one in directories if isinstance(one, OnlyEntry)]
    return changed in entries or all(changed.parent != one.parent for one in entries)
