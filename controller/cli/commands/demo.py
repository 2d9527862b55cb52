"""``evenkeel demo``: a demonstration with three simulated fleets."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import Exit
lazy from controller.cli.simulate.run_demo import run_demo

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer

_HELP = """Run a demonstration: three fleets are planned and created. One of them is
scaled in although one of its VMs is locked, and then gets a new template in a
rollout. The region is simulated in memory, so no Azure account, network or file
is needed. The output is always the same.

\b
Example:
  evenkeel demo
"""

_EPILOG = "Exit codes: 0 success, 1 the fleets did not converge (a bug)."


@click.command("demo", cls=StrictCommand, help=_HELP, epilog=_EPILOG)
@printer_options()
def command(printer: Printer) -> int:
    """Run the demo."""
    return Exit.DONE if run_demo(printer) else Exit.ERROR
