"""``evenkeel top``: a live view of all fleets."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.durations import Seconds
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.parsing import read_names, read_selector
from controller.cli.options.server import server_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.fetch_items import ViewRequest
lazy from controller.cli.handlers.top import top

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer

_HELP = """Show all fleets live, those with problems first, until Ctrl-C.

Below the table are the causes and, with --server, the latest events. If the
daemon or the provider does not answer, the view says so and keeps trying. If
the output is not a terminal, a line is printed for each change.

\b
Examples:
  evenkeel top --server http://127.0.0.1:8080
  evenkeel top -l team=payments --provider azure
"""


@click.command("top", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument(
    "names", nargs=-1, metavar="[FLEET]...", callback=read_names, shell_complete=complete_fleets
)
@click.option(
    "--interval",
    type=Seconds(0.1, 3_600),
    metavar="SECONDS",
    help="Seconds between updates. Default: 2; with Azure: 15",
)
@click.option(
    "-l",
    "--selector",
    metavar="LABELS",
    callback=read_selector,
    help="Select fleets by label: team=payments,tier!=web,env in (a,b),!old",
)
@server_option
@specs_option
@source_options
@printer_options()
def command(*, interval: float | None, printer: Printer, **options: Any) -> int:
    """Show the fleets until the command is interrupted."""
    return top(ViewRequest("fleets", **options), printer, interval)
