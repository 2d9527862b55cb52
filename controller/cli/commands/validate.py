"""``evenkeel validate``: reports all errors in spec files, without network or account."""

from __future__ import annotations

from typing import Any

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, specs_argument
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.validate import validate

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
@specs_argument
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
def command(paths: tuple[str, ...], **options: Any) -> int:
    """Check the files."""
    return validate(paths, **options)
