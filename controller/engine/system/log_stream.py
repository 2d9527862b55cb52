"""A stream for the daemon's log that does not wait for a slow or stopped reader, such as ``less`` or a paused terminal."""

from __future__ import annotations

import os
import select
import threading
from collections import deque
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, TextIO, cast

if TYPE_CHECKING:
    from collections.abc import Iterator

MAX_BACKLOG_BYTES = 16 * 1024 * 1024
"""Lines are kept for the reader up to this size. Later ones are lost."""

LINE_SECONDS = 0.02
"""How long the daemon waits for a line to be written, unless the reader is behind. So a crash rarely loses one."""

CLOSE_SECONDS = 2.0
"""How long the reader has for the remaining lines at the end."""


@contextmanager
def without_blocking(stream: TextIO) -> Iterator[TextIO]:
    """Provide a stream to the same file that keeps the lines until the reader takes them."""
    log = None
    with suppress(AttributeError, OSError, ValueError):  # it is closed, or no file
        log = _LogStream(stream.fileno(), stream.encoding)
    try:
        yield stream if log is None else cast("TextIO", log)
    finally:
        if log is not None:
            log.close()


class _LogStream:
    """Writes in a thread, because a terminal can block although it reports free space.

    The file is not made non-blocking, because other processes share that setting.
    """

    def __init__(self, descriptor: int, encoding: str) -> None:
        self._descriptor = descriptor
        self._encoding = encoding
        self._line = ""
        self._backlog: deque[bytes] = deque()
        self._bytes = 0
        self._is_closed = False
        self._changed = threading.Condition()
        self._writer = threading.Thread(target=self._write_backlog, name="log", daemon=True)
        self._writer.start()

    def write(self, text: str) -> None:
        """Add text to the present line."""
        self._line += text

    def flush(self) -> None:
        """Hand the present line to the thread."""
        line, self._line = self._line.encode(self._encoding, "backslashreplace"), ""
        with self._changed:
            if self._bytes >= MAX_BACKLOG_BYTES:
                return
            self._backlog.append(line)
            self._bytes += len(line)
            self._changed.notify_all()
            if len(self._backlog) == 1:
                self._changed.wait_for(lambda: not self._backlog, LINE_SECONDS)

    def close(self) -> None:
        """Wait a moment for the remaining lines. The file stays open."""
        with self._changed:
            self._is_closed = True
            self._changed.notify_all()
        self._writer.join(CLOSE_SECONDS)

    def _write_backlog(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._backlog or self._is_closed)
                if not self._backlog:
                    return
                line = self._backlog[0]
            with suppress(OSError):  # the reader has ended, or the disk is full
                self._write_line(line)
            with self._changed:
                self._bytes -= len(self._backlog.popleft())
                self._changed.notify_all()

    def _write_line(self, line: bytes) -> None:
        while line:
            try:
                line = line[os.write(self._descriptor, line) :]
            except BlockingIOError:  # another process has made the file non-blocking
                select.select([], [self._descriptor], [])
