"""Events as the status page shows them: one short line each, with the whole message and a link behind it."""

from __future__ import annotations

import re
import textwrap
import zlib
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import quote

from controller.formats.redact import redact_text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from controller.core.status.event_log import LoggedEvent
    from controller.engine.daemon.state_store import FleetState, StateSnapshot

MAX_EVENTS = 50
MAX_LETTERS = 60
_END_OF_CLAUSE = re.compile(r"[.;]\s")


@dataclass(frozen=True, slots=True)
class EventLine:
    """An event. ``path`` leads from the start page to its fleet or VM; empty if the fleet is gone."""

    logged: LoggedEvent
    path: str

    @property
    def short(self) -> str:
        """The first clause of the message."""
        # A secret that is cut would no longer be recognized.
        clause = _END_OF_CLAUSE.split(redact_text(self.logged.event.message), maxsplit=1)[0]
        return textwrap.shorten(clause, MAX_LETTERS, placeholder=" …")

    @property
    def id(self) -> str:
        """Stays the same when the page is loaded again, so that opened details stay open."""
        event = self.logged.event
        facts = (event.fleet, event.subject, str(event.reason), self.logged.first.isoformat())
        return f"event-{zlib.crc32(ascii((*facts, redact_text(event.message))).encode()):08x}"


def event_lines(
    view: StateSnapshot, events: Iterable[LoggedEvent], limit: int = MAX_EVENTS
) -> list[EventLine]:
    """Return the newest events, the newest first."""
    newest = sorted(events, key=lambda one: one.last, reverse=True)[:limit]
    states = {state.label: state for state in view.fleets}
    return [EventLine(one, _path(states.get(one.event.fleet), one)) for one in newest]


def _path(state: FleetState | None, logged: LoggedEvent) -> str:
    event = logged.event
    if state is None:
        return ""
    names = [state.label, *([] if event.subject in {state.label, state.name} else [event.subject])]
    return "/".join(["fleets", *(quote(name, safe="", errors="replace") for name in names)])
