"""``evenkeel doctor``: checks that specs can work with this account and this config file."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.handlers.leases import LEASE_OPTIONS
from controller.cli.options.definitions import printer_options, source_options, specs_argument
from controller.cli.options.strict_command import StrictCommand
lazy from controller.cli.handlers.doctor import doctor

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """Check that the fleets in PATH can work: the credential, the
clock, resource providers and groups, the permissions that their features need,
networks, sizes, quota, images, the lease container, and the hooks, metrics and
receivers of the config file.

Nothing is changed, no hook is called and no notification is sent.

\b
Examples:
  evenkeel doctor specs/ --provider azure
  evenkeel doctor specs/ -o json
"""

_EXIT_CODES = "Exit codes: 0 success, 1 a check failed or could not be made, 64 usage."


@click.command("doctor", cls=StrictCommand, help=_HELP, epilog=_EXIT_CODES)
@specs_argument
@source_options
@LEASE_OPTIONS[0]
@printer_options(["text", "json", "yaml"])
def command(
    paths: tuple[str, ...], *, source: ProviderOptions, lease: str | None, printer: Printer
) -> int:
    """Make all checks and print them."""
    return doctor(paths, source, lease, printer)
