"""The bodies of notifications. Text from specs and from Azure is never read as markup or as a mention."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from controller.core.model.suggestions import COMMAND, Invocation, suggest
from controller.core.status.alerts import Kind
from controller.core.status.notifications import State
from controller.engine.notifications.receiver import Format
from controller.formats.redact import redact_text
from controller.formats.text import whole_seconds, without_controls

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.status.notifications import Notification
    from providers.base import Document, Json

MAX_MESSAGE = 700
"""Characters of one message. PagerDuty allows 1,024 in a summary, and Teams 28 KB in a card."""
_LISTED = 10
"""Alerts that a chat message lists. The others are counted."""
_IN_ONE_DOCUMENT = 100


class _Wording(NamedTuple):
    """The end of the title while an alert lasts and when it is resolved, and its severity in PagerDuty."""

    firing: str
    resolved: str
    severity: str = "error"


_WORDINGS = {
    Kind.APPROVAL_NEEDED: _Wording("needs an approval", "no longer needs an approval", "warning"),
    Kind.ROLLED_BACK: _Wording("was rolled back", "is no longer rolled back"),
    Kind.STALLED: _Wording("is stalled", "is no longer stalled"),
    Kind.RETIRING: _Wording(
        "uses something that Azure retires", "no longer uses something that Azure retires", "info"
    ),
    Kind.NEEDS_ATTENTION: _Wording("needs attention", "no longer needs attention"),
    Kind.NOT_OBSERVED: _Wording("is not observed", "is observed again"),
    Kind.NOT_HELD: _Wording("is managed by no daemon", "is managed again"),
    Kind.INSTANCES_MISSING: _Wording("is short of VMs", "is no longer short of VMs"),
    Kind.DAEMON_IMPAIRED: _Wording("needs attention", "no longer needs attention", "warning"),
}


@dataclass(frozen=True, slots=True)
class Sender:
    """What all bodies of a process have in common. ``token`` is PagerDuty's routing key."""

    simulated: bool = False
    token: str = ""
    invocation: Invocation = field(default_factory=Invocation)


def batches(form: Format, due: Sequence[Notification]) -> list[Sequence[Notification]]:
    """Split notifications into requests. A chat gets one message, however many fleets fail at once."""
    size = {Format.PAGER_DUTY: 1, Format.JSON: _IN_ONE_DOCUMENT}.get(form, max(1, len(due)))
    return [due[at : at + size] for at in range(0, len(due), size)]


def body_of(form: Format, batch: Sequence[Notification], sender: Sender) -> Document:
    """Return the body of the request for one batch."""
    if form is Format.PAGER_DUTY:
        return _pager_duty(batch[0], sender)
    if form is Format.JSON:
        listed: list[Json] = [_entry(one, sender) for one in batch]
        return {"formatVersion": "1.0", "simulated": sender.simulated, "notifications": listed}
    parts = [(_title(one, sender), _message(one, sender)) for one in batch[:_LISTED]]
    if len(batch) > _LISTED:
        listing = sender.invocation.complete(suggest("get fleets"))
        parts.append((f"{len(batch) - _LISTED} more; {listing} lists all fleets", ""))
    return _slack(parts) if form is Format.SLACK else _teams(parts)


def _title(one: Notification, sender: Sender) -> str:
    record = one.record
    wording = _WORDINGS[record.kind]
    words = wording.resolved if one.state is State.RESOLVED else wording.firing
    subject = "Evenkeel on" if record.kind is Kind.DAEMON_IMPAIRED else "Fleet"
    prefix = "" if one.state is State.FIRING else f"{one.state}: "
    return f"{'[simulated] ' if sender.simulated else ''}{prefix}{subject} {record.fleet} {words}"


def _message(one: Notification, sender: Sender) -> str:
    text = without_controls(redact_text(sender.invocation.complete(one.message)))
    if len(text) <= MAX_MESSAGE:
        return text
    # What to do, and the token of an approval, are at the end.
    end, start = MAX_MESSAGE // 2, len(text) - MAX_MESSAGE // 2 + 5
    # A part of a command could do something else than the whole.
    for found in COMMAND.finditer(text):
        end = found.start() if found.start() < end < found.end() else end
        start = found.end() if found.start() < start < found.end() else start
    return f"{text[:end]} ... {text[start:]}"


def _id(one: Notification, sender: Sender) -> str:
    """Return the same text in every daemon, so that one can resolve what another has sent."""
    text = f"{one.record.key} {one.record.kind} {sender.simulated}"
    return f"evenkeel-{hashlib.sha256(text.encode()).hexdigest()[:32]}"


def _entry(one: Notification, sender: Sender) -> Document:
    record = one.record
    return {
        "id": _id(one, sender),
        "event": record.kind.value,
        "state": one.state.value,
        "fleet": record.fleet,
        "scaleSetId": record.key,
        "title": _title(one, sender),
        "message": _message(one, sender),
        "firstSentAt": whole_seconds(record.first_at),
    }


def _pager_duty(one: Notification, sender: Sender) -> Document:
    """Return an event of the Events API v2."""
    event = {"routing_key": sender.token, "dedup_key": _id(one, sender)}
    if one.state is State.RESOLVED:
        return {**event, "event_action": "resolve"}
    payload: Document = {
        "summary": f"{_title(one, sender)}: {_message(one, sender)}",
        "source": one.record.key,
        "severity": _WORDINGS[one.record.kind].severity,
        "component": one.record.fleet,
        "class": one.record.kind.value,
    }
    return {**event, "event_action": "trigger", "client": "Evenkeel", "payload": payload}


def _slack(parts: Sequence[tuple[str, str]]) -> Document:
    """Return a message for an incoming webhook. ``text`` is what a phone shows."""
    blocks: list[Json] = [
        {
            "type": "section",
            "text": {"type": "plain_text", "text": "\n".join(filter(None, part)), "emoji": False},
        }
        for part in parts
    ]
    title = parts[0][0].replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return {"text": title, "blocks": blocks}


def _teams(parts: Sequence[tuple[str, str]]) -> Document:
    """Return an Adaptive Card for a workflow's webhook. Unlike a TextBlock, a TextRun has no Markdown."""
    blocks: list[Json] = [
        {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": text, "weight": weight}]}
        for part in parts
        for text, weight in zip(part, ("Bolder", "Default"), strict=True)
        if text
    ]
    card: Document = {"type": "AdaptiveCard", "version": "1.2", "body": blocks}
    attachment: Document = {
        "contentType": "application/vnd.microsoft.card.adaptive",
        "content": card,
    }
    return {"type": "message", "attachments": [attachment]}
