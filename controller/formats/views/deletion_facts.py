"""The answer to "why was this VM deleted?" as labelled lines, as an event and as JSON."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from controller.core.audit.deletions import Cause, DeletionState
from controller.core.audit.records import ACCEPTED, REFUSED, text_in, time_in
from controller.core.model.events import Event, EventReason
from controller.core.model.reasons import Reason
from controller.formats.text import time_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.audit.deletions import Deletion
    from controller.core.audit.records import Entry
    from providers.base import Json

UNKNOWN = "unknown"

_SUMMARIES = {
    Cause.EVENKEEL: "deleted by Evenkeel",
    Cause.PROBABLY_EVENKEEL: "deleted, probably by Evenkeel",
    Cause.OUTSIDE: "deleted outside Evenkeel",
    Cause.PROBABLY_EVICTED: "deleted outside Evenkeel; Azure probably evicted this Spot VM",
    Cause.OTHER_PROCESS: "deleted, possibly by an Evenkeel process with another audit trail",
    Cause.UNKNOWN: "deleted; by whom is unknown",
}
_NOT_CONFIRMED = {
    DeletionState.ACCEPTED: "Azure accepted its deletion; completion is not confirmed",
    DeletionState.REFUSED: "not deleted: the request was refused",
    DeletionState.UNANSWERED: "whether it was deleted is unknown: no answer to the request is recorded",
    DeletionState.UNKNOWN: "not in the list of VMs; whether it was deleted is unknown",
}
_NO_REQUEST = "the audit trail has no request that deleted it"
_WHY = {
    Cause.OUTSIDE: f"{UNKNOWN}: {_NO_REQUEST}. It was deleted or detached by a person, another program, or an Evenkeel process with another audit trail",
    Cause.OTHER_PROCESS: f"{UNKNOWN}: {_NO_REQUEST}, and the fleet seems to have been reconciled elsewhere meanwhile. Search the audit trails of the other processes",
    Cause.PROBABLY_EVICTED: f"{_NO_REQUEST}, and Azure deletes Spot VMs when it evicts them. A deletion by a person looks the same",
}
_FEWER = frozenset({Reason.SCALE_IN, Reason.POOL_REMOVED, Reason.TOMBSTONE})
_COMMIT, _FIRST_GROUP = re.compile(r"(git:[0-9a-f]{12})[0-9a-f]+"), r"\1"
_IN_EVENTS = (
    "when",
    "why",
    "count",
    "requested by",
    "edited by",
    "edit",
    "revision",
    "process",
    "plan",
    "replaced by",
)


def summary(found: Deletion) -> str:
    """Say what happened to the VM, in a few words."""
    if found.state is DeletionState.DELETED:
        return _SUMMARIES[found.cause]
    if found.state is DeletionState.ACCEPTED and found.is_listed:
        return "Azure accepted its deletion, but still lists it"
    if found.state is DeletionState.UNANSWERED and found.is_listed:
        return "no answer to the request to delete it is recorded, and Azure still lists it"
    return _NOT_CONFIRMED[found.state]


def facts(found: Deletion) -> list[tuple[str, str]]:
    """Return the answer as labels with values. What should be known and is not has the value ``unknown``."""
    request = found.request
    lines = [("when", _when(found)), ("why", _why(found))]
    if request is not None and found.is_by_evenkeel:
        lines.append(("count", "; ".join(_counts(found))))
        lines += [("requested by", _command(found.asked)), ("edited by", _command(found.edited))]
        lines += _origin(request, is_edited=found.edited is not None)
    if request is not None and (request.outcome != ACCEPTED or not found.is_by_evenkeel):
        lines.append(("request", f"{_at(request.at)}, {_answer(request)}"))
    lines.append(("replaced by", _replacement(found)))
    lines += [("failure", failure_words(one)) for one in found.failures]
    if found.creation is not None:
        lines.append(("created", f"{_at(found.creation.at)}, {_offering(found.creation)}"))
    lines.append(("note", "; ".join(_notes(found))))
    if found.cause is not Cause.EVENKEEL or found.state is DeletionState.UNANSWERED:
        lines.append(("activity log", f"`{activity_log_command(found)}`"))
    lines += [("incomplete", one) for one in found.gaps]
    return [(label, value) for label, value in lines if value]


def deletion_event(found: Deletion, fleet: str) -> Event:
    """Return the event of a deleted VM. ``fleet`` is the label of its fleet."""
    reason = EventReason.REPLACED if found.replaced_by else EventReason.DELETED
    # For other VMs, the summary says all that is known of the reason.
    labels = _IN_EVENTS if found.is_by_evenkeel else ("when", "replaced by")
    details = (
        f"{label}: {_COMMIT.sub(_FIRST_GROUP, value)}"
        for label, value in facts(found)
        if label in labels
    )
    return Event(
        fleet,
        found.instance,
        reason if found.is_by_evenkeel else EventReason.DISAPPEARED,
        ". ".join((summary(found), *(one[0].upper() + one[1:] for one in details))),
        warning=not found.is_by_evenkeel,
        at=found.confirmed_at,
    )


def deletions_document(found: Sequence[Deletion]) -> dict[str, Json]:
    """Return the document of ``explain`` for a VM that is not in its fleet."""
    return {
        "fleet": found[0].fleet,
        "instance": None,
        "mayBeDeleted": False,
        "rule": None,
        "step": None,
        **deletions_entry(found),
    }


def deletions_entry(found: Sequence[Deletion]) -> dict[str, Json]:
    """Return the key ``deletions`` of a document: one for each scale set with such a VM."""
    return {"deletions": [deletion_entry(one) for one in found]}


def deletion_entry(found: Deletion) -> dict[str, Json]:
    """Return the answer as JSON. ``request``, ``requestedBy``, ``editedBy`` and ``creation`` are records of the trail."""
    return {
        "instance": found.instance,
        "fleet": found.fleet,
        "scaleSet": found.scale_set,
        "state": str(found.state),
        "cause": str(found.cause),
        "summary": summary(found),
        "reason": found.reason if found.is_by_evenkeel else None,
        "why": found.why if found.is_by_evenkeel else _why(found),
        "counts": list(_counts(found)),
        "confirmedAt": _time(found.confirmed_at),
        "lastSeenAt": _time(found.last_seen_at),
        "request": _request_entry(found.request),
        "requestedBy": _request_entry(found.asked),
        "editedBy": _request_entry(found.edited),
        "creation": _request_entry(found.creation),
        "replacedBy": list(found.replaced_by),
        "probablyReplacedBy": list(found.probably_replaced_by),
        "failures": [dict(one) for one in found.failures],
        "recreatedAt": _time(found.recreated_at),
        "simulated": found.is_simulated,
        "gaps": list(found.gaps),
    }


def activity_log_command(found: Deletion) -> str:
    """Return the command that shows Azure's records of the VM. Azure keeps them for 90 days."""
    group = found.scale_set.partition("/providers/")[0]
    vm = f"{group}/providers/Microsoft.Compute/virtualMachines/{found.instance}"
    quoted = vm if re.fullmatch(r"[\w./-]+", vm) else "'" + vm.replace("'", "") + "'"
    return f"az monitor activity-log list --offset 89d --resource-id {quoted}"


def failure_words(failure: Mapping[str, Any]) -> str:
    """Return a recorded failure: Azure's code and message, the time, and the correlation id."""
    at, correlation = time_in(failure, "at"), text_in(failure, "correlationId")
    more = [_at(at)] if at else []
    more += [f"correlation id {correlation}"] if correlation else []
    words = f"{text_in(failure, 'code')}: {' '.join(text_in(failure, 'message').split())}"
    return f"{words} ({', '.join(more)})" if more else words


def edit_words(edit: Mapping[str, Any]) -> str:
    """Say who has last changed a spec file, or why that is unknown."""
    file = text_in(edit, "file")
    if not edit.get("author"):
        why = text_in(edit, "unknown") or "it was not recorded"
        newest = (
            f"; the revision is by {edit['revisionAuthor']}" if edit.get("revisionAuthor") else ""
        )
        return f"{f'{file}, ' if file else ''}author {UNKNOWN}: {why}{newest}"
    commit = f"commit {text_in(edit, 'commit')[:12]} of {_at(time_in(edit, 'at'))}"
    return f'{file}, last changed by {edit["author"]} in {commit}: "{text_in(edit, "subject")}"'


def _counts(found: Deletion) -> Iterator[str]:
    if found.request and found.is_by_evenkeel and found.reason == Reason.SCALE_IN:
        yield from (text_in(row, "why") for row in found.request.rows("counts"))


def _notes(found: Deletion) -> Iterator[str]:
    if found.recreated_at is not None:
        yield f"another VM got this name at {_at(found.recreated_at)}"
    if found.is_simulated:
        yield "this was a simulated VM"


def _when(found: Deletion) -> str:
    confirmed = found.confirmed_at
    if found.request is not None and found.is_by_evenkeel:
        end = f", confirmed {_at(confirmed)}" if confirmed else ""
        return f"requested {_at(found.request.at)}{end}"
    if confirmed is None:
        return UNKNOWN
    seen = f"; last seen {_at(found.last_seen_at)}" if found.last_seen_at else ""
    return f"before {_at(confirmed)}{seen}"


def _why(found: Deletion) -> str:
    if found.is_by_evenkeel:
        return f"{found.reason}: {found.why}"
    if found.cause in _WHY:
        return _WHY[found.cause]
    if found.reason and found.request is not None and found.request.outcome != REFUSED:
        return f"{UNKNOWN}: Azure reported that the deletion by Evenkeel failed ({found.reason}: {found.why})"
    if found.state is DeletionState.DELETED:
        return f"{UNKNOWN}: the request may be in a part of the audit trail that is missing"
    return f"{UNKNOWN}: the audit trail records no deletion, and Azure's list can be incomplete"


def _command(record: Entry | None) -> str:
    if record is None:
        return ""
    why = "; ".join(text_in(one, "why") for one in record.rows("because"))
    return f"{record.text('actor')}, {_at(record.at)}: {why}"


def _origin(request: Entry, *, is_edited: bool) -> Iterator[tuple[str, str]]:
    if request.part("edit").get("author") or not is_edited:
        yield "edit", edit_words(request.part("edit"))
    spec = request.text("spec").rpartition(":")[2][:12]
    yield "revision", f"{request.text('revision') or UNKNOWN}{f', spec {spec}' if spec else ''}"
    pid = f", pid {request.text('pid')}" if request.text("pid") else ""
    yield "process", f"{request.text('actor') or UNKNOWN}{pid}"
    plan = request.text("plan")[:19] or UNKNOWN
    yield "plan", f"{plan}, pass {request.text('pass')}, audit record {request.seq}"
    if approval := request.part("approval"):
        by = f" by {approval['by']}" if approval.get("by") else ""
        yield "approval", f"from {approval.get('from')}{by}: {approval.get('why')}"
    yield "correlation id", request.correlation_id
    yield "evidence", text_in(request.part("evidence"), "file")


def _answer(request: Entry) -> str:
    error = ": ".join(filter(None, (text_in(request.result, key) for key in ("code", "message"))))
    words = {ACCEPTED: "accepted", REFUSED: "refused", "": "no result recorded"}
    return words.get(request.outcome, "no answer") + (f": {error}" if error else "")


def _replacement(found: Deletion) -> str:
    if found.replaced_by:
        return ", ".join(found.replaced_by)
    if found.probably_replaced_by:
        return f"probably {', '.join(found.probably_replaced_by)}; no answer to its creation is recorded"
    if found.state not in {DeletionState.DELETED, DeletionState.ACCEPTED}:
        return ""
    is_wanted = found.is_by_evenkeel and found.reason in _FEWER
    return "none; fewer VMs were wanted" if is_wanted else "none is recorded"


def _offering(creation: Entry) -> str:
    request = creation.part("request")
    zone = f" in zone {request['zone']}" if request.get("zone") else ""
    return f"{text_in(request, 'priority')} {text_in(request, 'size')}{zone}"


def _request_entry(request: Entry | None) -> Json:
    if request is None:
        return None
    keys = ("at", "actor", "pid", "revision", "spec", "edit", "plan", "pass", "approval")
    return {
        "seq": request.seq,
        **{key: request.body.get(key) for key in (*keys, "evidence")},
        **{key: request.result.get(key) for key in ("outcome", "code", "message")},
        "correlationId": request.correlation_id or None,
    }


def _at(moment: datetime | None) -> str:
    return UNKNOWN if moment is None else f"{moment:%Y-%m-%d %H:%M:%S} UTC"


def _time(moment: datetime | None) -> str | None:
    return None if moment is None else time_text(moment)
