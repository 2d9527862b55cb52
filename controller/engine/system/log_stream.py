"""A stream for the daemon's log that does not wait for a reader that has stopped, such as ``less`` or a paused terminal."""

from __future__ import annotations

import os
import select
from typing import TextIO, cast

MAX_BACKLOG_BYTES = 16 * 1024 * 1024
"""Lines are kept for a stopped reader up to this size. Later ones are lost."""

WAIT_SECONDS = 1.0
"""A reader that takes nothing for this long counts as stopped."""


def without_blocking(stream: TextIO, wait_seconds: float = WAIT_SECONDS) -> TextIO:
    """Return a stream to the same file that keeps what its reader does not take, and writes it before the next line."""
    try:
        return cast("TextIO", _LogStream(stream.fileno(), stream.encoding, wait_seconds))
    except (AttributeError, OSError, ValueError):  # it is closed, or no file
        return stream


class _LogStream:
    """Writes only as much as fits. The file is not made non-blocking, because other processes share that setting."""

    def __init__(self, descriptor: int, encoding: str, wait_seconds: float) -> None:
        self._descriptor = descriptor
        self._encoding = encoding
        self._wait_milliseconds = 1000 * wait_seconds
        self._line = ""
        self._backlog = bytearray()
        self._writable = select.poll()
        self._writable.register(descriptor, select.POLLOUT)

    def write(self, text: str) -> None:
        """Add text to the present line."""
        self._line += text

    def flush(self) -> None:
        """Write earlier lines and the present one. Raises ``OSError``; they are lost then."""
        line, self._line = self._line, ""
        is_stopped = bool(self._backlog) and not self._writable.poll(0)
        if not is_stopped or len(self._backlog) < MAX_BACKLOG_BYTES:
            self._backlog += line.encode(self._encoding, "backslashreplace")
        if is_stopped:
            return
        try:
            while self._backlog and self._writable.poll(self._wait_milliseconds):
                del self._backlog[: os.write(self._descriptor, self._backlog[: select.PIPE_BUF])]
        except OSError:
            self._backlog.clear()
            raise
