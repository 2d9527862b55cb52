"""Audit trails as text and as JSON."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from controller.cli.output.exit_codes import CommandError
from controller.core.audit.completions import Completion, action_of, completions
from controller.core.audit.records import Entry
from controller.engine.audit.trail_reader import verify_trail
from controller.formats.redact import redact
from controller.formats.views.deletion_facts import failure_words
from controller.formats.views.phrases import counted

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    from controller.cli.output.screen import Screen
    from controller.engine.audit.hash_chain import Anchor
    from controller.engine.audit.trail_reader import Change, TrailVerification
    from providers.base import Json

MAX_BREAKS = 20
"""More breaks are only counted."""


def examined(
    path: Path, *, heads: Sequence[Anchor] = (), archived: bool = False
) -> TrailVerification:
    """Verify a trail. Raises ``CommandError`` if it cannot be read."""
    try:
        return verify_trail(path, heads=heads, archived=archived)
    except OSError as error:
        reason = error.strerror or "unknown reason"
        hint = (
            "give the path that was set with --audit; older files are found in the same directory"
        )
        raise CommandError(f"{path} cannot be read: {reason}", hint=hint) from error


def examination_text(found: TrailVerification, screen: Screen) -> str:
    """Return the result, then each problem on a line."""
    lines = [f"{one.place}: {one.sentence}" for one in found.breaks[:MAX_BREAKS]]
    if len(found.breaks) > MAX_BREAKS:
        lines.append(f"and {len(found.breaks) - MAX_BREAKS} more")
    lines += found.notes
    return "\n".join([_result(found), *(screen.wrap(one, "    ", first="  ") for one in lines)])


def examination_document(found: TrailVerification) -> dict[str, Json]:
    """Return the result of verifying a trail as JSON."""
    return {
        "formatVersion": "1.0",
        "whole": found.intact,
        "files": list(found.files),
        "records": found.records,
        "first": found.first,
        "head": str(found.last),
        "changes": len(found.changes),
        "unanswered": found.without_result,
        "breaks": [{"place": one.place, "message": one.sentence} for one in found.breaks],
        "remarks": list(found.notes),
    }


def matches(change: Change, fleet: str | None, instance: str | None) -> bool:
    """Whether a change concerns a fleet and a VM; None matches any."""
    named = fleet is None or change.intent.get("fleet") == fleet
    return named and (instance is None or instance in change.intent.get("targets", ()))


def completions_in(found: TrailVerification) -> dict[int, list[Completion]]:
    """Return how the work of the changes in a trail has ended, by their numbers."""
    entries = [Entry(one.seq, one.intent, {"outcome": one.outcome}) for one in found.changes]
    entries += [Entry(one.seq, one.body) for one in found.observations]
    return completions(sorted(entries, key=lambda one: one.seq))


def change_document(change: Change, ended: Sequence[Completion] = ()) -> dict[str, Any]:
    """Return the recorded change with its result as JSON."""
    result: dict[str, Json] = {
        "outcome": change.outcome,
        "code": change.code or None,
        "message": change.message or None,
        "completed": [
            {"target": one.target, "succeeded": one.succeeded, "message": one.words}
            for one in ended
        ],
    }
    action = action_of(Entry(change.seq, change.intent))
    shown = redact({"seq": change.seq, **change.intent, "action": action, "result": result})
    return dict(shown) if isinstance(shown, dict) else {}


def change_lines(
    changes: Sequence[Change],
    screen: Screen,
    ended: Mapping[int, Sequence[Completion]] | None = None,
) -> Iterator[str]:
    """Return lines such as ``41  2026-11-21T12:00:00Z  web  create web-000007  accepted``, with reasons below them."""
    for one in changes:
        intent = one.intent
        target = ", ".join(intent.get("targets", ())) or "scale set"
        action = f"{action_of(Entry(one.seq, intent))} {target}"
        outcome = _outcome(one, (ended or {}).get(one.seq, ()))
        head = f"{one.seq}  {intent.get('at')}  {intent.get('fleet')}  {action}  {outcome}"
        yield screen.wrap(head, "    ", first="")
        for because in intent.get("because", ()):
            yield screen.wrap(f"{because['reason']}: {because['why']}", "      ", first="    ")
        origin = [f"plan {str(intent['plan'])[:19]}"] if intent.get("plan") else []
        origin.append(f"by {intent.get('actor')}")
        origin += [f"revision {intent['revision']}"] if intent.get("revision") else []
        yield screen.wrap(", ".join(origin), "      ", first="    ")
        yield from (screen.wrap(text, "      ", first="    ") for text in _references(one))
        if isinstance(approval := intent.get("approval"), dict):
            by = f" by {approval['by']}" if approval.get("by") else ""
            text = f"approval from {approval.get('from')}{by}: {approval.get('why')}"
            yield screen.wrap(text, "      ", first="    ")


def _outcome(change: Change, ended: Sequence[Completion]) -> str:
    """Return how the work has ended for each target, or else Azure's answer to the request."""
    answer = (change.outcome or "no result recorded") + f" ({change.code})" * bool(change.code)
    by_target = dict.fromkeys(change.intent.get("targets", ()), answer)
    by_target |= {one.target: one.words for one in ended}
    if len(different := set(by_target.values())) <= 1:
        return next(iter(different), answer)
    return "; ".join(f"{target} {words}" for target, words in by_target.items())


def _references(change: Change) -> Iterator[str]:
    """Return Azure's message, and where to find more about a change."""
    entry = Entry(change.seq, change.intent)
    if change.message:
        yield f"{change.code}: {change.message}"
    if entry.correlation_id:
        yield f"correlation id {entry.correlation_id}"
    if evidence := entry.part("evidence"):
        missing = f"was not kept: {evidence.get('error')}"
        yield f"evidence {evidence.get('file') or missing}"


def recorded_failures(
    found: TrailVerification, fleet: str | None, instance: str | None
) -> list[dict[str, Json]]:
    """Return the failures that passes have observed, of a fleet and a VM; None matches any."""
    entries = (Entry(one.seq, one.body) for one in found.observations)
    return [
        {"seq": one.seq, "fleet": one.text("fleet"), **row}
        for one in entries
        for row in one.rows("failures")
        if fleet in {None, one.text("fleet")} and instance in (None, row.get("target"))
    ]


def failure_lines(failures: Sequence[Mapping[str, Json]], screen: Screen) -> Iterator[str]:
    """Return a line for each failure, with Azure's code and message, the time and the correlation id."""
    for one in failures:
        text = f"{one['seq']}  {one['fleet']}  {one.get('target')} failed: {failure_words(one)}"
        yield screen.wrap(text, "    ", first="")


def _result(found: TrailVerification) -> str:
    files = counted(len(found.files), "file")
    records = counted(found.records, "record")
    changes = counted(len(found.changes), "change")
    if not found.intact:
        problems = counted(len(found.breaks), "problem")
        return f"MODIFIED OR DAMAGED: {problems} in {records} of {files}"
    without_result = f", {found.without_result} without a result" if found.without_result else ""
    return f"intact: {records} in {files}, {changes}{without_result}\nhead {found.last}"
