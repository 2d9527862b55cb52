"""The lock of an audit trail. It is held only while records are written, so that several processes can share a trail."""

from __future__ import annotations

import os
from contextlib import contextmanager
from typing import TYPE_CHECKING

from controller.engine.audit.trail_files import companion_file
from providers.private_files import lock_file, open_lock

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

LOCK_TIMEOUT_SECONDS = 10.0
"""Records are written in milliseconds, so a longer wait means that the other process is stopped or of version 0.1."""


@contextmanager
def locked(path: Path, timeout_seconds: float) -> Iterator[None]:
    """Lock a trail while the block runs. Raises ``BlockingIOError`` if another process does not release it in time."""
    path.parent.mkdir(parents=True, exist_ok=True)
    descriptor = open_lock(companion_file(path, "lock"))
    try:
        lock_file(descriptor, wait_seconds=timeout_seconds)
        yield
    finally:
        os.close(descriptor)
