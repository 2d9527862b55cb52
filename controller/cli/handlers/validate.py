"""The command ``validate``: reports all errors in spec files."""

from __future__ import annotations

import json
import posixpath
from collections.abc import Mapping
from importlib.metadata import version
from typing import TYPE_CHECKING, cast

from controller.cli.handlers.load_specs import Loaded, read_specs, warn_about_hooks
from controller.cli.output import diagnostics
from controller.cli.output.columns import print_columns
from controller.cli.output.exit_codes import Exit
from controller.core.autoscale.schedules import past_dates
from controller.core.early_warnings.sizes import retiring_sizes
from controller.core.status.spec_name_notes import ended_protections
from controller.engine.system.clock import WallClock
from controller.formats.redact import redact
from controller.formats.text import json_text, without_controls
from controller.formats.views.phrases import counted
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_files import read_sources
from controller.spec.defaults_file import InheritedSpan
from controller.spec.drafts import validate_file
from controller.spec.yaml.nodes import format_path, value_span
from providers.sizes import bundled_sizes

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.cli.output.printer import Printer
    from controller.spec.drafts import Draft
    from controller.spec.used_groups import AllowedGroup
    from controller.spec.values import Fleet
    from controller.spec.yaml.nodes import Node, Path
    from providers.base import Json


_HEADER = ("apiVersion", "kind")


def validate(
    paths: tuple[str, ...],
    *,
    form: str,
    effective: bool,
    allowed_groups: tuple[AllowedGroup, ...],
    printer: Printer,
) -> int:
    """Compile the files, and print errors on stdout and their number on stderr."""
    specs = read_specs(paths, allowed_groups)
    text = _rendered(specs, form, printer)
    if effective and not specs.has_errors and form in {"text", "json"}:
        if specs.diagnostics:
            printer.message(_rendered(specs, "text", printer))
        print_effective(paths, printer, as_json=form == "json")
    elif text:
        printer.data(text)
    for fleet in specs.fleets:
        for note in _notes(fleet, WallClock().now):
            printer.message(f"evenkeel: {note}")
    warn_about_hooks(specs.fleets, printer)
    checked = f"{counted(specs.files, 'file')}, {counted(len(specs.fleets), 'valid fleet')}"
    printer.message(f"evenkeel: checked {checked}: {diagnostics.summary(specs.diagnostics)}")
    return Exit.ERROR if specs.has_errors else Exit.DONE


def _notes(fleet: Fleet, now: datetime) -> Iterator[str]:
    """Yield what has ended or will end."""
    for note in (*ended_protections(fleet, now).values(), *past_dates(fleet, now)):
        yield f"fleet {fleet.title}: {note}"
    for finding in retiring_sizes(fleet, bundled_sizes(), now.date()):
        yield f"warning: fleet {fleet.title}: {finding.message}"


def _rendered(specs: Loaded, form: str, printer: Printer) -> str:
    found = specs.diagnostics
    if form == "json":
        return diagnostics.render_json(found)
    if form == "github":
        return diagnostics.render_github(found)
    if form == "sarif":
        return diagnostics.render_sarif(found, version=version("evenkeel"))
    text = diagnostics.render_text(found, color=printer.out.colour)
    # The summary is printed on stderr, also if there are no errors.
    return text.removesuffix(diagnostics.summary(found)).rstrip()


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
