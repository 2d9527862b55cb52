"""``evenkeel config``: shows the settings of all commands."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.standard_output import CommandGroup
lazy from controller.cli.handlers import config

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer

_HELP = """Show the settings that commands use when run without options.

\b
Examples:
  evenkeel config view
  evenkeel --config evenkeel.yaml config view --origins
"""

_VIEW = """Print the settings of all commands, without secrets.

An option on the command line overrides its EVENKEEL_* variable, which overrides
the config file, which overrides the default. The config file is set by --config
or EVENKEEL_CONFIG; its default is /etc/evenkeel/config.yaml. Its keys are the
long options in camelCase, for all commands or below the name of a command.

\b
Examples:
  evenkeel config view --origins
  evenkeel config view -o json
"""

_TEST = """Send a test alert to a receiver of the config file, and resolve it.

\b
Examples:
  evenkeel --config evenkeel.yaml config test-notification team
"""


@click.group("config", cls=CommandGroup, help=_HELP, no_args_is_help=True)
def command() -> None:
    """Group the commands for settings."""


@command.command(
    "view",
    cls=StrictCommand,
    help=_VIEW,
    epilog="Exit codes: 0 success, 64 the config file is invalid.",
)
@click.option(
    "--origins", is_flag=True, envvar="EVENKEEL_ORIGINS", help="Show where each value comes from."
)
@printer_options(["text", "json", "yaml"])
@click.pass_context
def view(context: click.Context, *, origins: bool, printer: Printer) -> int:
    """Print the settings."""
    return config.view(context, printer, origins=origins)


@command.command(
    "test-notification",
    cls=StrictCommand,
    help=_TEST,
    epilog="Exit codes: 0 the receiver accepted both, 1 it did not, 64 there is no such receiver.",
)
@click.argument("receiver")
@printer_options()
def test_notification(receiver: str, printer: Printer) -> int:
    """Send a test alert."""
    return config.send_test_alert(receiver, printer)
