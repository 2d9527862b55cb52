"""Keeps the content of spec files that have not changed, so that a rescan only compares their metadata."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

MIN_AGE_SECONDS = 4.0
"""A younger file is always read: a second write within one tick of the file system's clock leaves no trace."""

MAX_KEPT_SECONDS = 300.0
"""After this time all files are read again, because a network file system can report outdated metadata."""


class _Entry(NamedTuple):
    metadata: tuple[int, ...]
    content: bytes


class FileCache:
    """Contents by real path. ``now`` returns the time of day and ``elapsed`` a monotonic time, both in seconds."""

    def __init__(self, now: Callable[[], float], elapsed: Callable[[], float]) -> None:
        self._now, self._elapsed = now, elapsed
        self._entries: dict[str, _Entry] = {}
        self._cleared_at = elapsed()

    def expire(self) -> None:
        """Forget all files if they have been kept long enough."""
        if self._elapsed() - self._cleared_at >= MAX_KEPT_SECONDS:
            self._entries, self._cleared_at = {}, self._elapsed()

    def find(self, path: str) -> bytes | None:
        """Return the content of a file that has not changed since it was kept, or None. Raises ``OSError``."""
        entry = self._entries.get(path)
        if entry is None or entry.metadata != _metadata(os.stat(path)):  # noqa: PTH116 -- twice as fast
            return None
        return entry.content

    def keep(self, path: str, status: os.stat_result, content: bytes) -> None:
        """Keep the content of a file. ``status`` is from before it was read."""
        # Unlike the modification time, this one cannot be set by the program that writes a file.
        if self._now() - status.st_ctime >= MIN_AGE_SECONDS:
            self._entries[path] = _Entry(_metadata(status), content)


def _metadata(status: os.stat_result) -> tuple[int, ...]:
    return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
