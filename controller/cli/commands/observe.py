"""``evenkeel observe``: prints the state of fleets, from which ``reconcile --observed`` can plan later."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, source_options, specs_argument
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.observe import observe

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
@specs_argument
@source_options
@printer_options(["text", "json", "yaml"])
def command(paths: tuple[str, ...], *, source: ProviderOptions, printer: Printer) -> int:
    """Observe once and print the result."""
    return observe(paths, source, printer)
