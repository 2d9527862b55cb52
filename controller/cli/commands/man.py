"""``evenkeel man``: prints the manual page."""

from __future__ import annotations

from importlib.metadata import version

import click

from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES, Exit
from controller.cli.output.printer import write
lazy from controller.cli.handlers.man import man_page

_HELP = """Print the manual page evenkeel(1), in the format of man.

It has all commands with their options, and the codes of errors in specs.

\b
Examples:
  evenkeel man | man -l -
  evenkeel man > ~/.local/share/man/man1/evenkeel.1
"""


@click.command("man", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.pass_context
def command(context: click.Context) -> int:
    """Generate the page from the commands."""
    write(man_page(context.find_root(), version("evenkeel")))
    return Exit.DONE
