"""The table of ``rollout history``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from controller.cli.output.columns import print_columns
from controller.cli.output.screen import legible
from controller.core.model.suggestions import suggest

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.cli.output.printer import Printer

_HEAD = ("POOL", "TEMPLATE", "STATE", "VMS", "FIRST VM", "IMAGE", "SIZES")


def print_history(document: Mapping[str, Any], printer: Printer) -> None:
    """Print the document, or its templates with the one that an undo returns to."""
    if printer.output != "text":
        printer.document(document)
        return
    templates, fleet = document["templates"], document["fleet"]
    first = 0 if any(one["pool"] for one in templates) else 1
    rows = [row[first:] for row in (_HEAD, *map(_row, templates))]
    notes = [
        f"{suggest('rollout undo', fleet)} returns to {one['template']}."
        for one in templates
        if one["undoTarget"]
    ]
    if document["error"]:
        notes.append(f"The earlier templates cannot be read: {document['error']}")
    lines = print_columns(rows, width=printer.out.table_width)
    printer.data("\n".join((*lines, *(printer.out.wrap(legible(one)) for one in notes))))


def _row(entry: Mapping[str, Any]) -> tuple[str, ...]:
    return (
        entry["pool"] or "-",
        f"{entry['template']}{' (spec)' * entry['inSpec']}",
        entry["state"],
        str(entry["vms"]),
        entry["firstVmAt"] or "-",
        entry["image"] or "not stored",
        ",".join(entry["sizes"]) or "-",
    )
