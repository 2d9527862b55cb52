"""Prints the items of ``get``: as a table, names, JSON, YAML, TSV, or by a template or query."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.cli.options.output_format import COLUMNS, JSONPATH, Form
from controller.cli.output.columns import display_width, print_columns
from controller.formats.jsonpath import column_text
from controller.formats.redact import redact
from controller.formats.text import without_controls
from controller.formats.views.tables import listing, name_of, table, with_all_keys

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from controller.cli.handlers.fetch_items import ViewResult
    from controller.cli.options.query import Query
    from controller.cli.output.printer import Printer
    from controller.formats.jsonpath import Path
    from controller.formats.views.tables import Item
    from providers.base import Json

DOCUMENTS = ("json", "yaml", "tsv", JSONPATH)
"""Formats that print one document instead of rows."""


@dataclass(frozen=True, slots=True)
class PrintOptions:
    """How to print the items. ``sort_by`` None: in the order of the observation."""

    form: Form = field(default_factory=lambda: Form("text"))
    headers: bool = True
    sort_by: Path | None = None
    query: Query | None = None

    @property
    def is_table(self) -> bool:
        """Whether the output has one row for each item."""
        return self.query is None and self.form.word not in DOCUMENTS

    @property
    def can_stream(self) -> bool:
        """Whether columns can be printed before all items are known."""
        return self.is_table and self.sort_by is None and self.form.word != "name"


def print_items(kind: str, result: ViewResult, printing: PrintOptions, printer: Printer) -> None:
    """Print all items. An empty table is reported on stderr."""
    items = in_order(result.items, printing.sort_by)
    if printing.form.word == "tsv":
        items = [with_all_keys(kind, item) for item in items]
    if not printing.is_table:
        print_document(listing(items), printing, printer)
    elif items:
        printer.data("\n".join(lines_of(kind, items, result.now, printing, printer)))
    elif not result.missing:
        printer.message(_none_found(kind))


def print_document(document: Item, printing: PrintOptions, printer: Printer) -> None:
    """Print one document in a format other than a table."""
    # Before the query, because secrets are recognized by their keys, which a query can drop.
    clean = redact(document)
    value = clean if printing.query is None else printing.query.search(clean)
    if printing.form.template is not None:
        printer.data(printing.form.template.render(value))
    elif printing.form.word == "tsv":
        printer.data("\n".join(tsv_lines(value)))
    else:
        printer.value(value, printing.form.word)


def lines_of(
    kind: str, items: Sequence[Item], now: datetime, printing: PrintOptions, printer: Printer
) -> list[str]:
    """Return the lines of a table, with the header if requested."""
    form = printing.form
    if form.word == "name":
        return [f"{kind.removesuffix('s')}/{name_of(item)}" for item in items]
    lines = print_columns(
        _rows(kind, items, now, form),
        width=printer.out.table_width,
        fold=printer.out.live and kind == "events",
        invocation=printer.invocation if kind == "events" else None,
    )
    return lines if printing.headers else lines[1:]


def print_pages(
    kind: str, pages: Iterable[ViewResult], printing: PrintOptions, printer: Printer
) -> list[ViewResult]:
    """Print a table while its pages arrive, and return them without their items. As in kubectl, a later page can widen a column."""
    printed: list[ViewResult] = []
    header: tuple[str, ...] | None = None
    widths: list[int] = []
    for page in pages:
        printed.append(replace(page, items=()))
        if not page.items:
            continue
        rows = _rows(kind, page.items, page.now, printing.form)
        is_new = rows[0] != header
        header = rows[0]
        needed = [max(map(display_width, column)) for column in zip(*rows, strict=True)]
        widths = needed if is_new else list(map(max, needed, widths, strict=True))
        lines = print_columns(rows, width=printer.out.table_width, at_least=widths)
        printer.data("\n".join(lines if is_new and printing.headers else lines[1:]))
    if header is None and not any(page.missing for page in printed):
        printer.message(_none_found(kind))
    return printed


def _rows(kind: str, items: Sequence[Item], now: datetime, form: Form) -> list[tuple[str, ...]]:
    if form.word != COLUMNS:
        return table(kind, items, now, wide=form.word == "wide")
    rows = [tuple(column_text(path, item) for _, path in form.columns) for item in items]
    return [tuple(header for header, _ in form.columns), *rows]


def in_order(items: Sequence[Item], sort_by: Path | None) -> list[Item]:
    """Sort items by the first value at a path; items without a value come last."""
    if sort_by is None:
        return list(items)
    return sorted(items, key=lambda item: _rank(sort_by.find(item)))


def tsv_lines(value: Json) -> list[str]:
    """Return the lines that ``az -o tsv`` prints: one for each item, tabs between fields, no header."""
    if isinstance(value, dict) and isinstance(value.get("items"), list):
        value = value["items"]
    if isinstance(value, list):
        return [_tsv(one) for one in value]
    return [] if value is None else [_tsv(value)]


def _tsv(value: Json) -> str:
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list):
        return "\t".join(_scalar(one) for one in value)
    return _scalar(value)


def _scalar(value: Json) -> str:
    if value is None or isinstance(value, list | dict):
        return str(len(value)) if value else ""
    return without_controls(" ".join(str(value).split()))


def _rank(found: Sequence[Json]) -> tuple[int, float, str]:
    value = found[0] if found else None
    if value is None:
        return (2, 0.0, "")
    if isinstance(value, int | float):
        return (0, float(value), "")
    return (1, 0.0, str(value))


def _none_found(kind: str) -> str:
    return f"no {'VMs' if kind == 'instances' else kind} found"
