"""Finds a change that Azure fails at every attempt, such as a creation that a policy denies.

A plan cannot show that: it has the step again, as if the fleet were making progress.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.model.unavailable_offerings import LONGEST_DELAY

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

_FORGOTTEN_AFTER = 2 * LONGEST_DELAY
"""A request that was not repeated for this long is no longer needed."""


@dataclass(frozen=True, slots=True)
class RequestResults:
    """What became of the requests of one pass. ``failed`` has the reason and the words of an error, by kind of request."""

    failed: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    accepted: frozenset[str] = frozenset()
    has_changed_vms: bool = False


@dataclass(frozen=True, slots=True)
class FailingRequest:
    """A kind of request that has failed at each attempt from ``first`` to ``last``, while no VM was changed.

    ``error`` is the latest one. ``reason`` is that of the first, because an alert begins to wait again when it changes.
    """

    kind: str
    reason: str
    error: str
    first: datetime
    last: datetime

    @property
    def is_overdue(self) -> bool:
        """Whether it has failed for so long that a person should look."""
        return self.last - self.first >= PROGRESS_DEADLINE


def failing_after(
    before: tuple[FailingRequest, ...], results: RequestResults, now: datetime
) -> tuple[FailingRequest, ...]:
    """Return the requests that keep failing after a pass, the oldest first."""
    succeeded = results.accepted.difference(results.failed)
    failing = {
        request.kind: request
        for request in (() if results.has_changed_vms else before)
        if request.kind not in succeeded and now - request.last <= _FORGOTTEN_AFTER
    }
    for kind, (reason, error) in results.failed.items():
        request = failing.get(kind) or FailingRequest(kind, reason, error, first=now, last=now)
        failing[kind] = replace(request, error=error, last=now)
    return tuple(failing.values())
