"""``validate --effective``: each value of each fleet, and the file and line that it comes from."""

from __future__ import annotations

import json
import posixpath
from collections.abc import Mapping
from typing import TYPE_CHECKING, cast

from controller.cli.output.columns import print_columns
from controller.formats.redact import redact
from controller.formats.text import json_text, without_controls
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_files import read_sources
from controller.spec.defaults_file import InheritedSpan
from controller.spec.drafts import validate_file
from controller.spec.yaml.nodes import format_path, value_span

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.cli.output.printer import Printer
    from controller.spec.drafts import Draft
    from controller.spec.yaml.nodes import Node, Path
    from providers.base import Json

_HEADER = ("apiVersion", "kind")


def print_effective(paths: Sequence[str], printer: Printer, *, as_json: bool) -> None:
    """Print the values of the valid specs at these paths, without secrets."""
    files = read_sources(paths).files
    drafts = [one for file in files for one in validate_file(file, read_referenced_file)[0]]
    fleets = [(one.name, list(_values(one))) for one in drafts if not one.broken]
    if as_json:
        keys = ("field", "value", "origin")
        listed: list[Json] = [
            {"name": name, "values": [dict(zip(keys, row, strict=True)) for row in rows]}
            for name, rows in fleets
        ]
        printer.data(json_text({"formatVersion": "1.0", "fleets": listed}).rstrip())
        return
    tables = []
    for name, rows in fleets:
        table: list[tuple[str, ...]] = [("FIELD", "FROM", "VALUE")]
        table += [
            tuple(map(without_controls, (key, place, _text(one)))) for key, one, place in rows
        ]
        tables.append("\n".join([f"Fleet {name}", *print_columns(table)]))
    printer.data("\n\n".join(tables))


def _values(draft: Draft) -> Iterator[tuple[str, Json, str]]:
    root = draft.merged or draft.root
    document = redact({key: one for key, one in draft.document.items() if key not in _HEADER})
    for path, value in _leaves(document, ()):
        span = value_span(cast("Node", root), path)
        file = draft.file
        if isinstance(span, InheritedSpan):
            file = posixpath.normpath(posixpath.join(posixpath.dirname(file), span.file))
        yield format_path(path), value, f"{file}:{span.line}"


def _leaves(value: Json, path: Path) -> Iterator[tuple[Path, Json]]:
    if isinstance(value, Mapping) and value:
        for key, inner in value.items():
            yield from _leaves(inner, (*path, key))
    elif isinstance(value, list) and any(isinstance(one, Mapping) for one in value):
        for at, inner in enumerate(value):
            yield from _leaves(inner, (*path, at))
    else:
        yield path, value


def _text(value: Json) -> str:
    is_plain = isinstance(value, str) and value.isprintable() and value != ""
    return str(value) if is_plain else json.dumps(value, ensure_ascii=False)
