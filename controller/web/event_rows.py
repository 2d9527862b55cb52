"""Events as daemons exchange them."""

from __future__ import annotations

from collections import defaultdict
from datetime import datetime  # noqa: TC003 -- the decoder reads the annotations
from typing import TYPE_CHECKING, NamedTuple, cast

from controller.core.model.events import Event
from controller.core.status.event_log import LoggedEvent
from controller.formats.redact import redact_text

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from controller.core.model.events import AnyReason
    from controller.engine.daemon.state_store import FleetState, StateSnapshot


class EventRow(NamedTuple):
    """An event of a fleet. Its reason is a text, because a newer daemon may know more of them."""

    subject: str
    reason: str
    message: str
    warning: bool
    first: datetime
    last: datetime
    times: int

    def logged(self, fleet: str) -> LoggedEvent:
        """Return it as an event of the fleet with this label."""
        reason = cast("AnyReason", self.reason)
        event = Event(fleet, self.subject, reason, self.message, self.warning, self.last)
        return LoggedEvent(event, self.first, self.last, self.times)


def event_reader(view: StateSnapshot) -> Callable[[FleetState], list[EventRow]]:
    """Return a function that gets the events of one fleet, without searching the log each time."""
    by_fleet: defaultdict[str, list[LoggedEvent]] = defaultdict(list)
    for one in view.log.events:
        by_fleet[one.event.fleet].append(one)
    return lambda state: [_row(one) for one in by_fleet[state.label]]


def _row(logged: LoggedEvent) -> EventRow:
    event = logged.event
    facts = event.subject, str(event.reason), redact_text(event.message), event.warning
    return EventRow(*facts, logged.first, logged.last, logged.count)


def with_rows(
    own: Iterable[LoggedEvent], rows: dict[str, list[EventRow]]
) -> tuple[LoggedEvent, ...]:
    """Return events in the order of a log. For the fleets in ``rows``, by label, those take the place of ``own``."""
    kept = (one for one in own if one.event.fleet not in rows)
    added = (row.logged(fleet) for fleet, several in rows.items() for row in several)
    return tuple(sorted((*kept, *added), key=lambda one: (one.last, one.event.subject)))
