"""``evenkeel simulate``: runs the controller for some hours in a simulated region, in virtual time."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.terminal.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from controller.cli.terminal.printer import Printer

_MOST_HOURS = 24 * 366
_ROLLOUT_HOURS = 24 * 14

_HELP = """Simulate hours of operation, and report what happens to the fleets in PATH:
created, deleted and blocked VMs, when each fleet matches its spec, and the
number of requests.

The simulated region starts empty, exists only in memory, and uses virtual
time. The same seed gives the same result.

With --rollout, it shows the rollout of each fleet that has update in its spec:
its steps, its length, and the lowest number of serving VMs. All VMs are
replaced, unless --from or --base names the specs before an edit. Hooks are not
called; they count as done.

\b
Examples:
  evenkeel simulate specs/web.yaml
  evenkeel simulate specs/ --hours 24 --scenario specs/scenarios/lag.yaml
  evenkeel simulate specs/ --scenario outage.yaml --seed 7 -o json
  evenkeel simulate specs/ --rollout --failing
  evenkeel simulate specs/ --base HEAD
"""


@click.command("simulate", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("paths", nargs=-1, required=True, metavar="PATH...")
@click.option(
    "--scenario",
    envvar="EVENKEEL_SCENARIO",
    metavar="FILE",
    help="File with faults and limits for the simulated region.",
)
@click.option(
    "--hours",
    type=click.FloatRange(0, _MOST_HOURS, min_open=True),
    default=1.0,
    envvar="EVENKEEL_HOURS",
    help="Hours to simulate. Default: 1; for a rollout, until it ends, at most two weeks.",
)
@click.option(
    "--seed",
    type=int,
    default=0,
    envvar="EVENKEEL_SEED",
    help="Seed for random delays and faults. Default: 0",
)
@click.option(
    "--resync",
    type=click.FloatRange(1),
    default=60.0,
    envvar="EVENKEEL_RESYNC",
    metavar="SECONDS",
    help="Interval at which idle fleets are observed. Default: 60",
)
@click.option(
    "--rollout", is_flag=True, help="Simulate a rollout. --from, --base and --failing imply it."
)
@click.option(
    "--from",
    "earlier",
    multiple=True,
    metavar="PATH",
    help="File or directory with the specs before the edit.",
)
@click.option(
    "--base", metavar="COMMIT", help="Git commit that has the specs before the edit, such as HEAD."
)
@click.option(
    "--failing", is_flag=True, help="Let every VM with the new template fail, to see the rollback."
)
@printer_options(["text", "json", "yaml"])
def command(  # noqa: PLR0913 -- one for each option
    paths: tuple[str, ...],
    *,
    scenario: str | None,
    hours: float,
    seed: int,
    resync: float,
    rollout: bool,
    earlier: tuple[str, ...],
    base: str | None,
    failing: bool,
    printer: Printer,
) -> int:
    """Run the simulation."""
    from controller.cli.simulation.run_rollout import Edit, simulate_rollout
    from controller.cli.simulation.run_simulation import SimulateRequest, simulate

    if earlier and base:
        raise click.UsageError("--from and --base cannot be combined")
    rollout = bool(rollout or earlier or base or failing)
    is_default = (
        click.get_current_context().get_parameter_source("hours")
        is click.core.ParameterSource.DEFAULT
    )
    request = SimulateRequest(
        paths=paths,
        printer=printer,
        scenario=None if scenario is None else Path(scenario),
        hours=_ROLLOUT_HOURS if rollout and is_default else hours,
        seed=seed,
        resync_seconds=resync,
    )
    return simulate_rollout(request, Edit(earlier, base, failing)) if rollout else simulate(request)
