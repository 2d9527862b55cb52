"""Passes on what libraries report through Python's logging.

Without this, Python prints it to stderr with a stack trace of many lines, between the log lines of the daemon.
"""

from __future__ import annotations

import logging
from contextlib import contextmanager
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    type Report = Callable[[str, str], None]

_LIBRARIES = ("aiohttp", "asyncio")


class _Reporter(logging.Handler):
    def __init__(self, report: Report) -> None:
        super().__init__(logging.WARNING)
        self._report = report

    def emit(self, record: logging.LogRecord) -> None:
        text = record.getMessage()
        error = record.exc_info[1] if record.exc_info else None
        self._report(record.name, f"{text}: {type(error).__name__}: {error}" if error else text)


@contextmanager
def reported_errors(report: Report) -> Iterator[None]:
    """Call ``report`` with the name of the library and its message during a ``with`` block."""
    handler = _Reporter(report)
    for name in _LIBRARIES:
        logging.getLogger(name).addHandler(handler)
    try:
        yield
    finally:
        for name in _LIBRARIES:
            logging.getLogger(name).removeHandler(handler)
