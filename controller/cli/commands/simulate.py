"""``evenkeel simulate``: runs the controller for some hours in a simulated region, in virtual time."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.options.definitions import printer_options, specs_argument
from controller.cli.options.durations import Number
from controller.cli.options.prices import prices_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
lazy from controller.cli.simulate.run_load import LoadRequest, simulate_load
lazy from controller.cli.simulate.run_rollout import Edit, simulate_rollout
lazy from controller.cli.simulate.run_simulation import SimulateRequest, simulate
lazy from controller.cli.simulate.run_zone_loss import simulate_zone_loss

if TYPE_CHECKING:
    from controller.cli.output.printer import Printer

_MOST_HOURS = 24 * 366
_ROLLOUT_HOURS = 24 * 14
_QUIET_RESYNC_SECONDS = 3600.0
"""For a load without a scenario, where nothing but the controller changes the region."""
_RULES = ("hpa", "aws", "azure")

_HELP = """Simulate hours of operation, and report what happens to the fleets in PATH:
created, deleted and blocked VMs, when each fleet matches its spec, and the
number of requests.

The simulated region starts empty, exists only in memory, and uses virtual
time. The same seed gives the same result.

With --rollout, it shows the rollout of each fleet that has update in its spec:
its steps, its length, and the lowest number of serving VMs. All VMs are
replaced, unless --from or --base names the specs before an edit. Hooks are not
called; they count as done.

With --load, it replays a recorded load for each fleet that scales by metrics,
and shows the VM hours and the minutes in which its VMs were overloaded.

With --lose-zone, the zone fails for --hours and then comes back. It shows the
lowest number of serving VMs, and for how many minutes there were too few.

\b
Examples:
  evenkeel simulate specs/web.yaml
  evenkeel simulate specs/ --hours 24 --scenario specs/scenarios/lag.yaml
  evenkeel simulate specs/ --scenario outage.yaml --seed 7 -o json
  evenkeel simulate specs/ --rollout --failing
  evenkeel simulate specs/ --base HEAD
  evenkeel simulate shop.yaml --load load.csv --rules hpa,aws,azure
  evenkeel simulate specs/web.yaml --lose-zone 2
"""


def _rule_names(_context: click.Context, _option: click.Parameter, text: str) -> tuple[str, ...]:
    names = tuple(dict.fromkeys(text.lower().replace(",", " ").split()))
    for name in names:
        if name not in _RULES:
            raise click.BadParameter(f"there is no rule {name!r}; choose from {', '.join(_RULES)}")
    return names


def _is_default(option: str) -> bool:
    source = click.get_current_context().get_parameter_source(option)
    return source is click.core.ParameterSource.DEFAULT


def _check_combination(*, load: bool, rollout: bool) -> None:
    source = click.get_current_context().get_parameter_source("hours")
    if (load or rollout) and not _is_default("lose_zone"):
        raise click.UsageError("--lose-zone cannot be combined with --load or a rollout")
    if load and rollout:
        raise click.UsageError("--load cannot be combined with a rollout")
    if load and source is click.core.ParameterSource.COMMANDLINE:
        raise click.UsageError("--hours cannot be combined with --load: the whole file is replayed")
    if not (load or (_is_default("rules") and _is_default("startup"))):
        raise click.UsageError("--rules and --startup need --load")


@click.command("simulate", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@specs_argument
@click.option(
    "--scenario",
    envvar="EVENKEEL_SCENARIO",
    metavar="FILE",
    help="File with faults and limits for the simulated region.",
)
@click.option(
    "--hours",
    type=Number(0, _MOST_HOURS, min_open=True),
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
    type=Number(1),
    default=60.0,
    envvar="EVENKEEL_RESYNC",
    metavar="SECONDS",
    help="Interval at which idle fleets are observed. Default: 60; for --load without a scenario, 3600",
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
@click.option(
    "--load",
    metavar="FILE",
    help="CSV file with a column time, and for each metric of the spec its total for the fleet.",
)
@click.option(
    "--rules",
    default="",
    callback=_rule_names,
    metavar="NAMES",
    help="With --load, also replay the rules of other products: hpa, aws, azure.",
)
@click.option(
    "--startup",
    type=Number(0, 20),
    metavar="MINUTES",
    help="With --load, the time until a new VM is healthy. Default: about 1",
)
@click.option(
    "--lose-zone",
    type=click.Choice(["1", "2", "3"]),
    metavar="ZONE",
    help="Simulate the failure of zone 1, 2 or 3.",
)
@prices_option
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
    load: str | None,
    rules: tuple[str, ...],
    startup: float | None,
    lose_zone: str | None,
    printer: Printer,
) -> int:
    """Run the simulation."""
    if earlier and base:
        raise click.UsageError("--from and --base cannot be combined")
    rollout = bool(rollout or earlier or base or failing)
    _check_combination(load=load is not None, rollout=rollout)
    is_quiet = load is not None and scenario is None and _is_default("resync")
    request = SimulateRequest(
        paths=paths,
        printer=printer,
        scenario=None if scenario is None else Path(scenario),
        hours=_ROLLOUT_HOURS if rollout and _is_default("hours") else hours,
        seed=seed,
        resync_seconds=_QUIET_RESYNC_SECONDS if is_quiet else resync,
    )
    if lose_zone is not None:
        return simulate_zone_loss(request, lose_zone)
    if load is not None:
        return simulate_load(request, LoadRequest(Path(load), rules, startup))
    return simulate_rollout(request, Edit(earlier, base, failing)) if rollout else simulate(request)
