"""Finds a change that Azure fails at every attempt, such as a creation that a policy denies, or accepts to no effect.

A single plan cannot show that: it has the step again, as if the fleet were making progress.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_notes import PROGRESS_DEADLINE
from controller.core.model.reasons import Prevented
from controller.core.status.lasting_waits import next_attempts

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.model.steps import Plan

NEW_VMS = "a new VM"
"""The subject of all creations, because each attempt can have another name."""

SCALE_SET = "the scale set"

_PAUSES = frozenset({Prevented.REFUSED, Prevented.DRAIN_STUCK, Prevented.STUCK})
"""What a VM waits for between two attempts."""

_NO_EFFECT = "Azure accepts the request ({}), but does not carry it out, or another tool undoes it"


@dataclass(frozen=True, slots=True)
class RequestResults:
    """What became of the requests of one pass, by their subjects: a VM, a backend pool, ``NEW_VMS`` or ``SCALE_SET``.

    ``failed`` has the reason and the words of each error. The subjects in ``undecided`` are between two attempts; it is None
    if the pass has not got far enough to tell. ``accepted`` has the words of each accepted request that the fleet needs, and
    ``changes_of_vms`` those of all that change a VM.
    """

    failed: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    undecided: frozenset[str] | None = None
    accepted: tuple[str, ...] = ()
    changes_of_vms: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class FailingRequest:
    """The requests for a subject have failed at each attempt from ``first`` to ``last``, while no VM was changed.

    ``error`` is the latest one. ``reason`` is that of the first, because an alert begins to wait again when it changes.
    """

    subject: str
    reason: str
    error: str
    first: datetime
    last: datetime

    @property
    def is_overdue(self) -> bool:
        """Whether they have failed for so long that a person should look."""
        return self.last - self.first >= PROGRESS_DEADLINE


def between_attempts(plan: Plan) -> frozenset[str]:
    """Return the subjects that wait for another attempt, or for the result of one."""
    waits = [(blocked.instance, blocked) for blocked in plan.obstacles]
    waits += [(work.instance, work.waits) for work in plan.disruptions if work.waits]
    paused = {name for name, wait in waits if name and wait.reason in _PAUSES}
    is_trying = plan.creates or plan.creating or plan.deleting or any(next_attempts(plan))
    # A replacement is recorded one pass before its successor is requested.
    awaits_vm = is_trying or bool(plan.leaving)
    return frozenset((*paused, *plan.deleting, *([NEW_VMS] if awaits_vm else [])))


def failing_after(
    before: tuple[FailingRequest, ...], results: RequestResults, now: datetime
) -> tuple[FailingRequest, ...]:
    """Return the requests that keep failing after a pass, the oldest first.

    An accepted request is its own subject. It is listed until a pass does not have to send it again.
    """
    in_doubt = {
        words: (Prevented.STUCK.value, _NO_EFFECT.format(words)) for words in results.accepted
    }
    attempts = {**results.failed, **in_doubt}
    has_changed_vms = results.changes_of_vms.difference(request.subject for request in before)
    with_error = {_verb_and_name(words) for _, words in results.failed.values()}
    failing = {
        request.subject: request
        for request in (() if has_changed_vms else before)
        if results.undecided is None
        or request.subject in results.undecided
        or request.subject in attempts
        or _verb_and_name(request.subject) in with_error
    }
    for subject, (reason, error) in attempts.items():
        request = failing.get(subject) or FailingRequest(subject, reason, error, now, now)
        failing[subject] = replace(request, error=error, last=now)
    return tuple(failing.values())


def _verb_and_name(words: str) -> str:
    """Return the part of the words for a request that does not depend on its answer."""
    return words.partition(": ")[0]
