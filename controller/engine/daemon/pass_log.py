"""Log lines: one for each pass, with the same keys in the same order.

Specs, tags, documents and tokens are never logged.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import TYPE_CHECKING, Literal, TextIO, cast

import structlog

from controller.formats.redact import redact
from controller.formats.text import whole_seconds

if TYPE_CHECKING:
    from datetime import datetime

    from structlog.typing import EventDict, Processor

    from controller.core.model.events import Event
    from controller.engine.pass_report import PassReport

LogFormat = Literal["console", "json"]


class _LossyStream:
    """Drops what cannot be written: a closed terminal, an ended log reader or a full disk must not stop the work."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def write(self, text: str) -> None:
        with suppress(OSError, ValueError):  # ValueError: the stream is closed
            self._stream.write(text)

    def flush(self) -> None:
        with suppress(OSError, ValueError):
            self._stream.flush()


class PassLog:
    """Writes log lines to a stream. ``details`` adds a line for each action and the stack traces of incidents.

    No method raises an error of the stream.
    """

    def __init__(
        self, log_format: LogFormat, *, details: bool = False, stream: TextIO | None = None
    ) -> None:
        processors: list[Processor] = [
            structlog.processors.add_log_level,
            _redact,
            _renderer(log_format),
        ]
        self._details = details
        self._logger = structlog.wrap_logger(
            structlog.PrintLogger(cast("TextIO", _LossyStream(stream or sys.stderr))),
            processors=processors,
            wrapper_class=structlog.BoundLogger,
            cache_logger_on_first_use=False,
        )

    def line(self, event: str, at: datetime, *, warning: bool = False, **facts: object) -> None:
        """Write a line that is not about a pass, for example about a start, an accepted spec or a lease."""
        bound = self._logger.bind(time=whole_seconds(at))
        (bound.warning if warning else bound.info)(event, **facts)

    def write_event(self, one: Event, at: datetime) -> None:
        """Write the line of an event of a rollout, or of the work on a VM."""
        about = {"reason": str(one.reason), "object": one.subject, "message": one.message}
        self.line("lifecycle", at, warning=one.warning, fleet=one.fleet, **about)

    def write(self, report: PassReport) -> None:
        """Write the line of one pass."""
        bound = self._logger.bind(time=whole_seconds(report.ended_at))
        bound.info("pass", **canonical(report))
        if self._details:
            for outcome in report.outcomes:
                bound.debug(
                    "action",
                    fleet=report.fleet,
                    verb=str(outcome.verb),
                    instance=outcome.instance,
                    accepted=outcome.accepted,
                    sentence=outcome.sentence,
                )
        if report.incident is not None:
            trace = {"trace": report.incident.trace} if self._details else {}
            bound.error("incident", fleet=report.fleet, id=report.incident.id, **trace)


def canonical(report: PassReport) -> dict[str, object]:
    """Return the keys of a pass's line. ``creates`` and ``deletes`` count accepted actions only."""
    plan = report.plan
    accepted = [str(outcome.verb) for outcome in report.outcomes if outcome.accepted]
    return {
        "fleet": report.fleet,
        "pass": report.number,
        "desired": plan.desired if plan else None,
        "observed": plan.observed if plan else None,
        "creates": accepted.count("create"),
        "deletes": accepted.count("delete"),
        "blocked": len(plan.blocked) if plan else None,
        "notes": [*(plan.notes if plan else ()), *report.error_messages],
        "look_again_seconds": report.next_pass_seconds,
        "outcome": str(report.verdict),
    }


def _redact(_logger: object, _method: str, line: EventDict) -> EventDict:
    """Remove secrets from all values. Messages of the platform may contain some."""
    return {key: redact(value) for key, value in line.items()}


def _renderer(log_format: LogFormat) -> Processor:
    if log_format == "json":
        return structlog.processors.JSONRenderer(ensure_ascii=False)
    return structlog.dev.ConsoleRenderer(colors=False, sort_keys=False, pad_event_to=0)
