"""No input stops the controller, and no internal error ends it."""

from __future__ import annotations

import traceback
from typing import TYPE_CHECKING

from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.engine.pass_report import PassReport

_TRACE_CHARACTERS = 1500
"""Length of the reported end of a traceback."""


def no_incident(report: PassReport) -> Iterator[str]:
    """I19: no pass fails with an internal error or hangs."""
    if report.incident is not None:
        yield report.incident.trace[-_TRACE_CHARACTERS:]


def no_part_breaks(event: str, facts: Mapping[str, object]) -> Iterator[str]:
    """I19: no part of a daemon fails with an internal error or hangs."""
    if event in {"mistake", "stuck"}:
        yield f"{event} {facts}"


def daemon_keeps_running(error: BaseException | None) -> Iterator[str]:
    """I19: a daemon runs until it is killed or stopped."""
    yield f"ended without being stopped: {_words(error)}"


def command_ends_cleanly(error: BaseException | None) -> Iterator[str]:
    """I19: a command ends successfully, or with an error of Azure or the lease, unless it is killed."""
    if error is not None and not isinstance(error, ProviderError):
        yield f"failed: {_words(error)}"


def _words(error: BaseException | None) -> str:
    if error is None:
        return "without an error"
    return "".join(traceback.format_exception(error))[-_TRACE_CHARACTERS:]
