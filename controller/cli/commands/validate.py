"""``evenkeel validate``: reports all errors in spec files, without network or account."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES, Exit

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.cli.handlers.load_specs import Loaded
    from controller.cli.output.printer import Printer
    from controller.sources.allowed_groups import AllowedGroup
    from controller.spec.values import Fleet

FORMATS = ("text", "json", "github", "sarif")

_HELP = """Check spec files, or all spec files in directories.

All errors are reported in one run, each with its position and a suggestion.
Neither the network nor an Azure account is needed.

\b
Examples:
  evenkeel validate specs/
  evenkeel validate web.yaml --effective
  evenkeel validate web.yaml --format sarif > web.sarif
"""


@click.command("validate", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("paths", nargs=-1, required=True, metavar="PATH...")
@click.option(
    "--format",
    "form",
    type=click.Choice(FORMATS),
    default="text",
    envvar="EVENKEEL_FORMAT",
    help="Format of the errors on stdout.",
)
@click.option(
    "--effective",
    is_flag=True,
    envvar="EVENKEEL_EFFECTIVE",
    help="If there is no error, print each value of each fleet with the file and line that it comes from.",
)
@allow_group_option
@printer_options()
def command(
    paths: tuple[str, ...],
    *,
    form: str,
    effective: bool,
    allowed_groups: tuple[AllowedGroup, ...],
    printer: Printer,
) -> int:
    """Compile the files, and print errors on stdout and their number on stderr."""
    from controller.cli.handlers.load_specs import read_specs, warn_about_hooks
    from controller.cli.output.diagnostics import summary
    from controller.engine.system.clock import WallClock
    from controller.formats.views.phrases import counted

    specs = read_specs(paths, allowed_groups)
    text = _rendered(specs, form, printer)
    if effective and not specs.has_errors and form in {"text", "json"}:
        from controller.cli.handlers.effective_values import print_effective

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
    printer.message(f"evenkeel: checked {checked}: {summary(specs.diagnostics)}")
    return Exit.ERROR if specs.has_errors else Exit.DONE


def _notes(fleet: Fleet, now: datetime) -> Iterator[str]:
    """Yield what has ended or will end. These checks import much of the planner, so each runs only if it can apply."""
    from providers.sizes import bundled_sizes

    if fleet.holds:
        from controller.core.status.spec_name_notes import ended_protections

        for note in ended_protections(fleet, now).values():
            yield f"fleet {fleet.title}: {note}"
    if any(pool.autoscale for pool in fleet.pools):
        from controller.core.autoscale.schedules import past_dates

        for note in past_dates(fleet, now):
            yield f"fleet {fleet.title}: {note}"
    known = bundled_sizes()
    names = {one.name for pool in fleet.pools for one in pool.sizes}
    if any(known[name].retires_on for name in names & known.keys()):
        from controller.core.early_warnings.sizes import retiring_sizes

        for one in retiring_sizes(fleet, known, now.date()):
            yield f"warning: fleet {fleet.title}: {one.message}"


def _rendered(specs: Loaded, form: str, printer: Printer) -> str:
    from controller.cli.output import diagnostics

    found = specs.diagnostics
    if form == "json":
        return diagnostics.render_json(found)
    if form == "github":
        return diagnostics.render_github(found)
    if form == "sarif":
        from importlib.metadata import version

        return diagnostics.render_sarif(found, version=version("evenkeel"))
    text = diagnostics.render_text(found, color=printer.out.colour)
    # The summary is printed on stderr, also if there are no errors.
    return text.removesuffix(diagnostics.summary(found)).rstrip()
