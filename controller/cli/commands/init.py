"""``evenkeel init``: writes a first spec."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.definitions import printer_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.init import write_first_spec

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer

_HELP = """Write a first spec with comments, and the JSON Schema for editors.

On a terminal it asks for the name, the number of VMs and the location, unless
options give them. Otherwise it uses the defaults. The spec works at once in
the simulated region; for Azure it also needs a subnet and an SSH key.

DIRECTORY is specs/ by default. No file is overwritten.

\b
Examples:
  evenkeel init
  evenkeel init --name ledger --replicas 5 --location swedencentral
  evenkeel init --subnet "$SUBNET_ID" --ssh-key ~/.ssh/id_ed25519.pub
"""


@click.command("init", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("directory", default="specs")
@click.option("--name", metavar="FLEET", help="Name of the new fleet. Default: web")
@click.option("--replicas", metavar="NUMBER", help="Number of VMs. Default: 3")
@click.option("--location", metavar="NAME", help="Azure region. Default: westeurope")
@click.option(
    "--subnet", metavar="ID", help="ARM id of the subnet. The fleet gets its subscription."
)
@click.option(
    "--resource-group", metavar="NAME", help="Resource group of the VMs. Default: FLEET-rg"
)
@click.option("--ssh-key", metavar="FILE", help="File with the administrator's SSH public key.")
@printer_options()
def command(directory: str, *, printer: Printer, **options: Any) -> int:
    """Ask what the options do not say, and write the files."""
    return write_first_spec(directory, options, printer)
