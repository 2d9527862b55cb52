"""``evenkeel observe``: prints the state of fleets, from which ``reconcile --observed`` can plan later."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, source_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """Print the state of the fleets in PATH as the provider reports it: VMs, locks,
serial numbers, sizes and quotas. Nothing is changed.

\b
Examples:
  evenkeel observe specs/
  evenkeel observe specs/ -o json > state.json
  evenkeel reconcile specs/ --dry-run --observed state.json
"""


@click.command("observe", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("paths", nargs=-1, required=True, metavar="PATH...")
@source_options
@printer_options(["text", "json", "yaml"])
def command(paths: tuple[str, ...], *, source: ProviderOptions, printer: Printer) -> int:
    """Observe once and print the result."""
    from controller.cli.handlers.observe_fleets import observe_fleets
    from controller.cli.output.columns import print_columns
    from controller.cli.output.get_tables import table
    from controller.cli.output.list_items import items_of

    gathered = observe_fleets(paths, source, printer)
    if printer.output != "text":
        from controller.formats.documents.observation import observation_document

        specs = [fleet_view.observed_fleet.fleet for fleet_view in gathered.fleet_views]
        observed = {s.plan.fleet: s.observed_fleet.observed for s in gathered.fleet_views}
        conditions = {
            fleet_view.plan.fleet: fleet_view.conditions for fleet_view in gathered.fleet_views
        }
        printer.document(
            observation_document(gathered.now, observed, specs=specs, conditions=conditions)
        )
        return gathered.code
    items = items_of("instances", gathered.fleet_views)
    if items:
        rows = table("instances", items, gathered.now)
        printer.data("\n".join(print_columns(rows, width=printer.out.table_width)))
    else:
        printer.message("no instances found")
    return gathered.code
