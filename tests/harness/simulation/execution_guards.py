"""Guards that block a change during a pass, each with a part of its message."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

from controller.core.scaling import creation_room
from controller.engine.execute import creation, deletion, scale_set_writes
from providers.errors import LeaseLost, NotRecorded, OutcomeUnknown

if TYPE_CHECKING:
    from controller.engine.execute.outcome import Outcome

WORDS: Mapping[str, str] = {
    "waits for deletions": creation_room.WAITS_FOR_DELETION,
    "serial not reserved": creation._NOT_RESERVED,
    "Azure fails": creation._PLATFORM_FAILS,
    "previous request rejected": "a previous request was refused",
    "size just rejected": "was just refused",
    "batch deletion running": deletion._BATCH_IN_PROGRESS,
    "serial pending": deletion._PENDING_SERIAL,
    "stale list: deleted": "the VM list still shows",
    "stale list: deleting": "which the VM list does not show yet",
    "kept at final check": " is kept: ",
    "scale set waits for batch deletion": scale_set_writes._BATCH_IN_PROGRESS,
    "scale set changed meanwhile": scale_set_writes._CHANGED_MEANWHILE,
}
CODES: Mapping[str, type] = {
    "LeaseNotHeld": LeaseLost,
    "Withheld": LeaseLost,
    "AuditUnavailable": NotRecorded,
    "TooSlowForTheLease": OutcomeUnknown,
}
"""Errors that are raised instead of sending a request."""


def guards_of(outcome: Outcome) -> Iterator[str]:
    """Yield the names of the guards that have blocked an action."""
    if outcome.accepted:
        return
    if outcome.error is not None and outcome.error.code in CODES:
        yield outcome.error.code
    yield from (name for name, words in WORDS.items() if words in outcome.sentence)
