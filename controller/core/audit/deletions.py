"""Why was this VM deleted? ``find_deletion`` computes the answer from the audit trail, and all outputs show it.

A VM counts as deleted only after it was read by name and did not exist. A request alone, or a list without the VM, is
not enough.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Any

from controller.core.audit.mentions import asked_to_replace, replaced_by_creation
from controller.core.audit.records import ACCEPTED, MAX_LAG, REFUSED, SPEC_EDITS, text_in, time_in
from controller.core.model.availability import Phase
from controller.core.model.reasons import Reason
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from datetime import datetime

    from controller.core.audit.records import Entry, Excerpt

RECENT = timedelta(days=1)
"""How long a request to delete a VM that still exists is shown."""

_SAME_PASS = timedelta(minutes=2)
"""A request this soon after a VM was found deleted may be that of a process which did not know it yet."""


class Presence(StrEnum):
    """What the caller has observed of a VM."""

    NOT_OBSERVED = "NotObserved"
    LISTED = "Listed"
    NOT_LISTED = "NotListed"
    NOT_FOUND = "NotFound"
    """It was read by name, and does not exist."""


class DeletionState(StrEnum):
    """How far the deletion of a VM is known to have got."""

    DELETED = "Deleted"
    ACCEPTED = "Accepted"
    REFUSED = "Refused"
    UNANSWERED = "Unanswered"
    UNKNOWN = "Unknown"


class Cause(StrEnum):
    """Who deleted a VM, or tried to. Azure does not show whether it evicted a Spot VM or a person deleted it."""

    EVENKEEL = "Evenkeel"
    PROBABLY_EVENKEEL = "ProbablyEvenkeel"
    OUTSIDE = "Outside"
    PROBABLY_EVICTED = "ProbablyEvicted"
    OTHER_PROCESS = "PossiblyOtherProcess"
    UNKNOWN = "Unknown"


@dataclass(frozen=True, slots=True)
class Sighting:
    """What the caller has observed of a VM at ``at``. ``created_at`` tells a listed VM from an earlier one of its name."""

    presence: Presence = Presence.NOT_OBSERVED
    at: datetime | None = None
    created_at: datetime | None = None
    is_deleting: bool = False


NO_SIGHTING = Sighting()


@dataclass(frozen=True, slots=True)
class Deletion:
    """What is known about the deletion of one VM.

    Attributes:
        scale_set: ARM id in lower case.
        request: The request that deleted it, or else the latest one; None if Evenkeel has recorded none.
        reason: The reason of that request for this VM; ``why`` is its sentence.
        asked: The command with which a person requested its replacement.
        edited: The command, such as ``evenkeel scale``, that wrote the spec of the request.
        confirmed_at: When it was first found not to exist.
        last_seen_at: An earlier time at which Azure listed it.
        creation: The request that created it.
        replaced_by: The VMs that were created in its place.
        probably_replaced_by: If there are none, those whose creation has no recorded answer.
        failures: Its recorded failures, each with code, message, time and correlation id.
        recreated_at: When another VM got its name, after the scale set was deleted and created again.
        is_listed: Whether the caller's observation has it.
        is_simulated: Whether it was a VM of a simulated region.
        gaps: What could not be read of the trail.
    """

    instance: str
    fleet: str
    scale_set: str
    state: DeletionState
    cause: Cause
    request: Entry | None = None
    reason: str = ""
    why: str = ""
    asked: Entry | None = None
    edited: Entry | None = None
    confirmed_at: datetime | None = None
    last_seen_at: datetime | None = None
    creation: Entry | None = None
    replaced_by: tuple[str, ...] = ()
    probably_replaced_by: tuple[str, ...] = ()
    failures: tuple[Mapping[str, Any], ...] = ()
    recreated_at: datetime | None = None
    is_listed: bool = False
    is_simulated: bool = False
    gaps: tuple[str, ...] = ()

    @property
    def is_by_evenkeel(self) -> bool:
        """Whether ``request`` explains it."""
        return self.cause in {Cause.EVENKEEL, Cause.PROBABLY_EVENKEEL}


def find_deletion(
    excerpt: Excerpt, scale_set: str, name: str, sighting: Sighting = NO_SIGHTING
) -> Deletion | None:
    """Return what the trail says about the deletion of a VM; None if nothing suggests one.

    ``scale_set`` is the ARM id in lower case.
    """
    entries = [one for one in excerpt.entries if one.text("scaleSet") == scale_set]
    if not all(one.is_simulated or one.text("call") in SPEC_EDITS for one in entries):
        # A trial without `--provider azure` uses the names of real VMs.
        entries = [one for one in entries if not one.is_simulated]
    *earlier, life = _lives(entries, name)
    if sighting.presence is Presence.LISTED and _is_over(life, name, sighting):
        return None
    found = _deletion(life, scale_set, name, sighting, excerpt.gaps)
    if found is None and earlier and sighting.presence is Presence.NOT_OBSERVED:
        found = _deletion(earlier[-1], scale_set, name, sighting, excerpt.gaps)
        return found and replace(found, recreated_at=life[0].at)
    return found


def _lives(entries: Sequence[Entry], name: str) -> list[list[Entry]]:
    """Split records by the VMs that had this name: in a new scale set, or after a VM was restored or attached again."""
    lives: list[list[Entry]] = [[]]
    has_ended, gone_at = False, None
    for one in entries:
        is_created = has_ended and one.is_call("create", name) and one.outcome == ACCEPTED
        if is_created or (gone_at and _shows_vm_after(one, name, gone_at)):
            lives.append([])
            has_ended, gone_at = False, None
        lives[-1].append(one)
        gone_at = gone_at or (one.at if one.row("gone", name) else None)
        is_sent = one.is_call("delete", name) and one.outcome != REFUSED
        has_ended = has_ended or is_sent or gone_at is not None
    return lives


def _shows_vm_after(entry: Entry, name: str, gone_at: datetime) -> bool:
    """Whether a record shows a VM that existed after its name was found unused. After a crash, ``gone`` is repeated."""
    if seen := time_in(entry.row("gone", name), "lastSeenAt"):
        return seen > gone_at
    is_changed = entry.outcome != REFUSED and any(
        entry.is_call(call, name) for call in ("create", "delete", "operate")
    )
    is_later = entry.at is not None and entry.at - gone_at > _SAME_PASS
    return is_later and (is_changed or bool(entry.row("failures", name)))


def _is_over(life: Sequence[Entry], name: str, listed: Sighting) -> bool:
    """Whether the recorded deletions say nothing about a listed VM: it is a later one, or has outlived them."""
    ends = [one for one in life if one.is_call("delete", name) or one.row("gone", name)]
    last = ends[-1].at if ends else None
    if last is None or (listed.created_at is not None and last < listed.created_at):
        return True
    limit = MAX_LAG if ends[-1].row("gone", name) else RECENT
    return not listed.is_deleting and listed.at is not None and listed.at - last > limit


def _deletion(
    life: Sequence[Entry], scale_set: str, name: str, sighting: Sighting, gaps: tuple[str, ...]
) -> Deletion | None:
    requests = [one for one in life if one.is_call("delete", name)]
    end = next((one for one in life if one.row("gone", name)), None)
    creations = (one for one in life if one.is_call("create", name) and one.outcome == ACCEPTED)
    creation = next(creations, None)
    is_missing = sighting.presence in {Presence.NOT_LISTED, Presence.NOT_FOUND}
    source = end or next(reversed(requests), creation if is_missing else None)
    if source is None:
        return None
    gone = end.row("gone", name) if end else {}
    is_gone = end is not None or sighting.presence is Presence.NOT_FOUND
    effective = [one for one in requests if not _is_outlived(one, gone)]
    request = _decisive(effective, is_gone=is_gone)
    because = request.row("because", name) if request else {}
    priority = text_in(gone or (creation.part("request") if creation else {}), "priority")
    successors = _successors(life, name, {ACCEPTED})
    return Deletion(
        instance=text_in(gone or source.row("because", name), "target"),
        fleet=source.text("fleet"),
        scale_set=scale_set,
        state=DeletionState.DELETED if is_gone else _state(request),
        cause=_cause(request, gone, priority, gaps) if is_gone else _requester(request),
        request=request or _decisive(requests, is_gone=False),
        reason=text_in(because, "reason"),
        why=text_in(because, "why"),
        asked=_asked(life, name) if text_in(because, "reason") == Reason.ASKED else None,
        edited=_edited(life, request) if request else None,
        confirmed_at=end.at if end else sighting.at if is_gone else None,
        last_seen_at=time_in(gone, "lastSeenAt"),
        creation=creation,
        replaced_by=successors,
        probably_replaced_by=() if successors else _successors(life, name, {"", "unknown"}),
        failures=_failures(life, name),
        is_listed=sighting.presence is Presence.LISTED,
        is_simulated=source.is_simulated,
        gaps=gaps,
    )


def _is_outlived(request: Entry, gone: Mapping[str, Any]) -> bool:
    """Whether a VM was seen long after a request, and was not being deleted."""
    seen, at = time_in(gone, "lastSeenAt"), request.at
    return bool(seen and at and seen - at > MAX_LAG) and gone.get("state") != Phase.DELETING


def _decisive(requests: Sequence[Entry], *, is_gone: bool) -> Entry | None:
    """Return the request that explains most: for a deleted VM an accepted one, else one that may have arrived."""
    accepted = [one for one in requests if one.outcome == ACCEPTED]
    sent = [one for one in requests if one.outcome != REFUSED]
    return next(reversed((accepted or sent or requests) if is_gone else requests), None)


def _state(request: Entry | None) -> DeletionState:
    if request is None:
        return DeletionState.UNKNOWN
    known = {ACCEPTED: DeletionState.ACCEPTED, REFUSED: DeletionState.REFUSED}
    return known.get(request.outcome, DeletionState.UNANSWERED)


def _requester(request: Entry | None) -> Cause:
    return Cause.UNKNOWN if request is None else Cause.EVENKEEL


def _cause(
    request: Entry | None, gone: Mapping[str, Any], priority: str, gaps: Sequence[str]
) -> Cause:
    """Return who deleted a VM that no longer exists."""
    if gone.get("deletionFailed") and request is not None and request.outcome != REFUSED:
        # Azure accepted the request and then reported a failure, so something else may have ended the VM.
        return Cause.UNKNOWN
    if request is not None and request.outcome != REFUSED:
        return Cause.EVENKEEL if request.outcome == ACCEPTED else Cause.PROBABLY_EVENKEEL
    # The request can be in a part of the trail that was not read.
    if gone.get("requested") or (gaps and not gone):
        return Cause.UNKNOWN
    if gone.get("otherProcess"):
        return Cause.OTHER_PROCESS
    is_evictable = priority == Priority.SPOT and gone.get("evictionPolicy") != "Deallocate"
    return Cause.PROBABLY_EVICTED if is_evictable else Cause.OUTSIDE


def _asked(life: Sequence[Entry], name: str) -> Entry | None:
    """Return the latest ``evenkeel replace`` for a VM."""
    found = (one for one in reversed(life) if name.lower() in asked_to_replace(one))
    return next((one for one in found if one.outcome != REFUSED), None)


def _edited(life: Sequence[Entry], request: Entry) -> Entry | None:
    """Return the command that gave the spec its content. Later ones with the same digest have only added approvals."""
    found, after = None, request.body.get("editsAfter")
    # Ignore earlier commands: since then, the spec may have been changed and reverted by hand.
    first = after if isinstance(after, int) and after < request.seq else 0
    for one in reversed(life):
        if (
            first < one.seq < request.seq
            and one.text("call") in SPEC_EDITS
            and one.outcome == ACCEPTED
        ):
            if one.text("spec") != request.text("spec"):
                break
            found = one
    return found


def _successors(life: Sequence[Entry], name: str, outcomes: Collection[str]) -> tuple[str, ...]:
    found = (
        text_in(row, "target")
        for one in life
        if one.outcome in outcomes and name.lower() in replaced_by_creation(one)
        for row in one.rows("because")
    )
    return tuple(dict.fromkeys(found))


def _failures(life: Sequence[Entry], name: str) -> tuple[Mapping[str, Any], ...]:
    rows = (one.row("failures", name) for one in life)
    found = {(text_in(row, "code"), text_in(row, "at")): row for row in rows if row}
    return tuple(found.values())
