"""``evenkeel describe``: shows the details of one fleet or VM."""

from __future__ import annotations

from typing import Any

import click

from controller.cli.options.definitions import (
    form_option,
    printer_options,
    source_options,
    specs_option,
)
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.output_format import FormType
from controller.cli.options.parsing import read_query, read_subject
from controller.cli.options.prices import prices_option
from controller.cli.options.server import server_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.options.trail_options import trail_options
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.describe import describe

_HELP = """Show the details of a fleet: spec, status, conditions, SLA, blocked and
planned changes, VMs and events. For a VM, the same as explain.

\b
Examples:
  evenkeel describe web
  evenkeel describe web/web-000003
  evenkeel describe web --server http://127.0.0.1:8080
  evenkeel describe web -o jsonpath='{.status.summary}'
"""


@click.command("describe", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument(
    "name", metavar="FLEET | [FLEET/]VM", callback=read_subject, shell_complete=complete_fleets
)
@click.option(
    "--query",
    metavar="JMESPATH",
    callback=read_query,
    help="JMESPath query on the output of -o json, as in az.",
)
@server_option
@specs_option
@prices_option
@source_options
@trail_options
@form_option(FormType(("text", "json", "yaml")))
@printer_options()
def command(name: str, **options: Any) -> int:
    """Observe one fleet and print its details."""
    return describe(name, **options)
