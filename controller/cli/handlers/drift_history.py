"""``audit drift``: how many VMs have differed from their templates over time."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.output.columns import print_columns
from controller.cli.output.screen import legible
from controller.core.acceptance.labels import forms_of
from controller.core.audit.records import Entry
from controller.formats.views.phrases import NONE

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.cli.output.screen import Screen
    from controller.engine.audit.hash_chain import Record
    from providers.base import Json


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
