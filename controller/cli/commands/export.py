"""``evenkeel export``: lists the resources of fleets for other tools."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.export import export_fleets

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """List the Azure resources of fleets, to hand them over to another tool.

These are the scale set and the managed VMs with their extensions, network
interfaces, public addresses and disks. Nothing is changed.

\b
Examples:
  evenkeel export web --provider azure > imports.tf
  evenkeel export web --provider azure --format terraform-config > web.tf
  evenkeel export --provider azure --format ids
"""


@click.command("export", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("names", nargs=-1, metavar="[FLEET]...", shell_complete=complete_fleets)
@click.option(
    "--format",
    "form",
    type=click.Choice(["terraform", "terraform-config", "ids"]),
    default="terraform",
    help="terraform: import blocks; terraform-config: also resource blocks; ids: one ARM id on each line. Default: terraform",
)
@specs_option
@source_options
@printer_options()
def command(
    names: tuple[str, ...],
    *,
    form: str,
    paths: tuple[str, ...],
    source: ProviderOptions,
    printer: Printer,
) -> int:
    """Read the fleets and print their resources."""
    return export_fleets(names, form, paths, source, printer)
