"""The commands ``audit verify``, ``show`` and ``drift``. Each returns 1 if the trail is not intact."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.audit_text import (
    change_document,
    change_lines,
    completions_in,
    examination_document,
    examination_text,
    examined,
    failure_lines,
    matches,
    recorded_failures,
)
from controller.cli.output.columns import print_columns
from controller.cli.output.history_text import deletions_text
from controller.cli.output.screen import legible
from controller.core.acceptance.labels import forms_of
from controller.core.audit.records import Entry
from controller.engine.audit.deletion_lookup import look_up
from controller.engine.audit.hash_chain import Anchor
from controller.formats.views.deletion_facts import deletions_entry
from controller.formats.views.phrases import NONE

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from pathlib import Path

    from controller.cli.output.printer import Printer
    from controller.cli.output.screen import Screen
    from controller.engine.audit.hash_chain import Record
    from providers.base import Json


def verify(
    file: Path, heads: Sequence[tuple[int, str]], printer: Printer, *, archived: bool
) -> int:
    """Verify a trail and print the result. ``heads`` are numbers and hashes of records."""
    anchors = tuple(Anchor(number, digest) for number, digest in heads)
    found = examined(file, heads=anchors, archived=archived)
    if printer.output == "text":
        printer.data(examination_text(found, printer.out))
    else:
        printer.document(examination_document(found))
    return 0 if found.intact else 1


def show(file: Path, fleet: str | None, instance: str | None, printer: Printer) -> int:
    """List changes. Problems of the trail are reported on stderr."""
    found = examined(file, archived=True)
    for gap in found.breaks:
        printer.message(f"evenkeel: {gap.place}: {gap.sentence}")
    changes = [change for change in found.changes if matches(change, fleet, instance)]
    ended = completions_in(found)
    failures = recorded_failures(found, fleet, instance)
    deletions = look_up(file, fleet, instance) if instance else ()
    if printer.output == "text":
        lines = "\n".join(change_lines(changes, printer.out, ended)) or "no changes recorded"
        lines = "\n".join([lines, *failure_lines(failures, printer.out)])
        printer.data(f"{lines}\n\n{deletions_text(deletions, printer.out)}" if deletions else lines)
    else:
        listed = [change_document(change, ended.get(change.seq, ())) for change in changes]
        more = deletions_entry(deletions) if instance else {}
        printer.document({"formatVersion": "1.0", "changes": listed, "failures": failures, **more})
    return 0 if found.intact else 1


def show_drift(file: Path, fleet: str | None, printer: Printer) -> int:
    """List the recorded drift counts. Problems of the trail are reported on stderr."""
    found = examined(file, archived=True)
    for gap in found.breaks:
        printer.message(f"evenkeel: {gap.place}: {gap.sentence}")
    entries = drift_entries(found.observations, fleet)
    if printer.output == "text":
        printer.data(drift_text(entries, printer.out))
    else:
        printer.document(drift_document(entries))
    return 0 if found.intact else 1


def drift_entries(observations: Iterable[Record], fleet: str | None) -> list[Entry]:
    """Return the records in which the drift of a fleet has changed; of all fleets if it is None."""
    entries = (Entry(one.seq, one.body) for one in observations)
    return [
        one
        for one in entries
        if one.part("drift") and fleet in {None, *forms_of(one.text("fleet"), one.text("scaleSet"))}
    ]


def drift_document(entries: Sequence[Entry]) -> dict[str, Json]:
    """Return the counts as JSON."""
    keys = ("at", "fleet", "scaleSet", "revision")
    rows: list[Json] = [
        {"seq": one.seq, **{key: one.text(key) for key in keys}, **one.part("drift")}
        for one in entries
    ]
    return {"formatVersion": "1.0", "drift": rows}


def drift_text(entries: Sequence[Entry], screen: Screen) -> str:
    """Return a table with a row for each change of the counts."""
    if not entries:
        return "no drift recorded"
    rows = [("TIME", "FLEET", "DRIFTED", "FIELDS")]
    for one in entries:
        drift = Entry(one.seq, one.part("drift"))
        fields = ", ".join(
            f"{row.get('path')}={row.get('instances')}" for row in drift.rows("fields")
        )
        at = f"{one.at:%Y-%m-%dT%H:%M:%SZ}" if one.at else ""
        fleet, count = legible(one.text("fleet")), legible(drift.text("instances"))
        rows.append((at, fleet, count, legible(fields) or NONE))
    return "\n".join(print_columns(rows, width=screen.table_width, fold=True))
