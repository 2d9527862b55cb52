"""The command ``validate``: reports all errors in spec files."""

from __future__ import annotations

from importlib.metadata import version
from typing import TYPE_CHECKING

from controller.cli.handlers.effective_values import print_effective
from controller.cli.handlers.load_specs import Loaded, read_specs, warn_about_hooks
from controller.cli.output import diagnostics
from controller.cli.output.exit_codes import Exit
from controller.core.autoscale.schedules import past_dates
from controller.core.early_warnings.sizes import retiring_sizes
from controller.core.status.spec_name_notes import ended_protections
from controller.engine.system.clock import WallClock
from controller.formats.views.phrases import counted
from providers.sizes import bundled_sizes

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.cli.output.printer import Printer
    from controller.sources.allowed_groups import AllowedGroup
    from controller.spec.values import Fleet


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
