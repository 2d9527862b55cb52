"""Arguments and options that several commands for single instances share."""

from __future__ import annotations

import click

from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.parsing import read_instances

instance_argument = click.argument(
    "instance",
    metavar="FLEET/INSTANCE",
    callback=lambda context, parameter, given: read_instances(context, parameter, (given,))[0],
    shell_complete=complete_fleets,
)
check_only_option = click.option(
    "--dry-run", is_flag=True, envvar="EVENKEEL_DRY_RUN", help="Only check; change nothing."
)
owner_option = click.option(
    "--owner", metavar="NAME", help="Person or team responsible. Default: your user name."
)
