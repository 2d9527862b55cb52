"""``evenkeel scale``: change the number of VMs of a fleet, for a while or in its spec."""

from __future__ import annotations

from typing import Any

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.durations import read_duration
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.instances import check_only_option, owner_option
from controller.cli.options.parsing import read_name
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

_HELP = """Change the number of instances of a fleet, for a while or in its spec.

With --for, an override is stored in a tag of the scale set. It has priority
over replicas, metrics and schedules. When it ends, at most a quarter of the
instances is deleted in 15 minutes. The daemon, or `evenkeel reconcile`, does
the work.

Without --for, replicas is changed in the spec file.

\b
Examples:
  evenkeel scale web --replicas 12 --for 2h --reason "load test"
  evenkeel scale web --min 12 --for 1d
  evenkeel scale web --cancel
  evenkeel scale web --replicas 9 --dry-run
"""

_COUNT = click.IntRange(0, 1000)
_MAX_DAYS = 90


@click.command("scale", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("fleet", metavar="FLEET", callback=read_name, shell_complete=complete_fleets)
@click.option("--replicas", type=_COUNT, metavar="N", help="Number of instances.")
@click.option(
    "--min",
    "minimum",
    type=_COUNT,
    metavar="N",
    help="Lowest number of instances; metrics and schedules may ask for more.",
)
@click.option(
    "--for",
    "seconds",
    metavar="DURATION",
    callback=read_duration,
    help="End after this time, such as 30m, 12h or 7d.",
)
@click.option("--cancel", is_flag=True, help="End the override.")
@click.option("--pool", metavar="NAME", help="The pool, if the fleet has several.")
@owner_option
@click.option("--yes", is_flag=True, help="Confirm an override that deletes many instances.")
@check_only_option
@recording_options
@specs_option
@allow_group_option
@source_options
@printer_options(["text", "json", "yaml"])
def command(**options: Any) -> int:
    """Set or cancel the override, or edit the spec."""
    from controller.cli.handlers.scale import ScaleRequest, scale_fleet

    request = ScaleRequest(**options)
    given = (request.replicas is not None, request.minimum is not None, request.cancel)
    is_edit = request.seconds is None and not request.cancel
    objections = (
        (sum(given) != 1, "use one of --replicas, --min and --cancel"),
        (request.cancel and request.seconds, "--cancel ends the override now; leave out --for"),
        (
            is_edit and request.minimum is not None,
            "--min needs --for; for a lasting minimum, edit autoscale.minReplicas",
        ),
        (
            is_edit and (request.yes or request.owner),
            "--yes and --owner are for overrides and need --for; an edit is approved with the command `approve`",
        ),
        (
            (request.seconds or 0) > _MAX_DAYS * 86400,
            f"--for is at most {_MAX_DAYS}d; for a longer time, edit the spec",
        ),
    )
    if objection := next((words for applies, words in objections if applies), None):
        raise click.UsageError(objection)
    return scale_fleet(request)
