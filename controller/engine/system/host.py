"""Services of the host that a simulation replaces: blocking calls, file notifications, disk space, git."""

from __future__ import annotations

import asyncio
import os
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from controller.engine.audit.spec_edits import last_edit
from controller.sources.threads import run_in_thread
lazy from controller.sources.watch import Watch  # only the daemon needs watchfiles

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from controller.sources.base import Watched
    from controller.sources.threads import ThreadRunner
    from providers.base import Document


class FileWatcher(Protocol):
    """Reports when the files of a source may have changed."""

    @property
    def problem(self) -> str:
        """Why changes are not noticed at the moment; empty if they are."""
        ...

    async def run(self) -> None:
        """Watch until cancelled. Raises nothing."""
        ...


def free_bytes(directory: Path) -> int:
    """Return how many bytes can still be written to a directory. Raises ``OSError``."""
    stats = os.statvfs(directory)
    return stats.f_bavail * stats.f_frsize


def _watch(watched: Callable[[], Watched], on_hint: Callable[[], None]) -> FileWatcher:
    return Watch(watched, on_hint)


@dataclass(frozen=True, slots=True)
class Host:
    """``run_in_thread`` runs calls that may hang forever; the process can end without them.

    ``run_until_done`` runs calls that must finish before the process ends. ``watch`` creates a
    watcher for the paths that its first argument returns, which calls the second after a change.
    ``last_edit`` asks git who has changed a spec.
    """

    run_in_thread: ThreadRunner = run_in_thread
    run_until_done: ThreadRunner = asyncio.to_thread
    watch: Callable[[Callable[[], Watched], Callable[[], None]], FileWatcher] = _watch
    free_bytes: Callable[[Path], int] = free_bytes
    last_edit: Callable[[str, str, str], Document] = last_edit


HOST = Host()
"""This machine."""
