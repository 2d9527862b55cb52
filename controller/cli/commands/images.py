"""``evenkeel images``: lists the images that fleets need, and that must not be deleted."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, source_options, specs_argument
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.handlers.images import list_images

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer

_HELP = """List the images that the fleets in PATH need: for new VMs, for a rollback, or
because VMs were created from them. Nothing is changed.

The exit code is 0 only if the list is complete. Check it before you delete
images that are not listed.

\b
Examples:
  evenkeel images specs/
  evenkeel images specs/ -o json
"""


@click.command("images", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@specs_argument
@source_options
@printer_options(["text", "json", "yaml"])
def command(paths: tuple[str, ...], *, source: ProviderOptions, printer: Printer) -> int:
    """Observe once and print the images."""
    return list_images(paths, source, printer)
