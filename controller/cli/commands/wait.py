"""``evenkeel wait``: waits until fleets meet a condition."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.durations import Seconds
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.parsing import read_goal, read_names, read_selector
from controller.cli.options.server import server_option
from controller.cli.options.strict_command import StrictCommand
lazy from controller.cli.handlers.fetch_items import ViewRequest
lazy from controller.cli.handlers.wait import wait_for_fleets

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.wait_conditions import Goal
    from controller.cli.output.printer import Printer
    from controller.core.acceptance.selector import Selector

DEFAULT_SECONDS = 600.0
"""Ten minutes: longer than the creation of most VMs."""

_HELP = """Wait until fleets meet a condition; without FLEET, all fleets.

This command changes nothing: a daemon or reconcile has to do the work. If a
fleet is stalled and needs manual action, or its rollout is rolled back, the
command fails at once. A rollout is ready after its last bake time, so set a
--timeout that is long enough. A daemon that does not answer yet is tried
again until then.

\b
Values of --for:
  condition=TYPE           the condition is true, such as condition=Ready
  condition=TYPE=false     the condition is false
  jsonpath={PATH}=VALUE    a value of the fleet in get fleets -o json
  create                   the scale set exists
  delete                   the scale set does not exist

\b
Examples:
  evenkeel wait web --for=condition=Ready --timeout 900
  evenkeel wait web --for=jsonpath='{.ready}'=6 --server http://127.0.0.1:8080
  evenkeel wait -l team=payments --for=condition=Throttled=false
  evenkeel wait web --for=delete --timeout 3600
"""

_EXIT_CODES = """\
Exit codes:
  0    all fleets meet the condition
  1    a fleet is stalled or unknown, or the timeout has passed
  64   invalid usage
  69   the provider or daemon cannot be reached, or there is no credential
  75   throttled, or another process uses the state file: try again later"""


@click.command("wait", cls=StrictCommand, help=_HELP, epilog=f"\b\n{_EXIT_CODES}")
@click.argument(
    "names", nargs=-1, metavar="[FLEET]...", callback=read_names, shell_complete=complete_fleets
)
@click.option(
    "--for",
    "goal",
    default="condition=Ready",
    metavar="GOAL",
    callback=read_goal,
    help="Condition to wait for. Default: condition=Ready",
)
@click.option(
    "--timeout",
    type=Seconds(0),
    default=DEFAULT_SECONDS,
    metavar="SECONDS",
    help=f"Give up after this time; 0: check once. Default: {DEFAULT_SECONDS:.0f}",
)
@click.option(
    "-l",
    "--selector",
    "selector",
    metavar="LABELS",
    callback=read_selector,
    help="Select fleets by label, as in get.",
)
@server_option
@specs_option
@source_options
@printer_options()
def command(  # noqa: PLR0913 -- one for each option
    names: tuple[str, ...],
    *,
    goal: Goal,
    timeout: float,
    selector: Selector,
    server: str | None,
    paths: tuple[str, ...],
    source: ProviderOptions,
    printer: Printer,
) -> int:
    """Wait for the condition."""
    request = ViewRequest("fleets", names, paths, source, server, selector)
    return wait_for_fleets(request, goal, timeout, printer)
