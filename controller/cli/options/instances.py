"""Arguments and options that several commands for single VMs share."""

from __future__ import annotations

from functools import wraps
from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.definitions import provider_options_of
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.parsing import read_instances
from controller.cli.output.suggested_command import daemon_in_use
lazy from controller.cli.handlers.find_vm import with_fleets

if TYPE_CHECKING:
    from collections.abc import Callable


def instance_argument(function: Callable[..., int]) -> Callable[..., int]:
    """Add the argument ``[FLEET/]VM``; passed on as ``instance``, a pair of the fleet and the name."""

    @wraps(function)
    def collected(instance: tuple[tuple[str, str]], **values: Any) -> int:
        return function(instance=_with_fleets(instance)[0], **values)

    return click.argument(
        "instance",
        metavar="[FLEET/]VM",
        callback=lambda context, parameter, given: read_instances(context, parameter, (given,)),
        shell_complete=complete_fleets,
    )(collected)


def instances_argument(function: Callable[..., int]) -> Callable[..., int]:
    """Add the same argument for several VMs; passed on as ``instances``."""

    @wraps(function)
    def collected(instances: tuple[tuple[str, str], ...], **values: Any) -> int:
        return function(instances=_with_fleets(instances), **values)

    return click.argument(
        "instances",
        nargs=-1,
        required=True,
        metavar="[FLEET/]VM...",
        callback=read_instances,
        shell_complete=complete_fleets,
    )(collected)


def _with_fleets(vms: tuple[tuple[str, str], ...]) -> tuple[tuple[str, str], ...]:
    context = click.get_current_context()
    server = context.params["server"] if daemon_in_use(context) else None
    return with_fleets(vms, context.params["paths"], provider_options_of(context.params), server)


check_only_option = click.option(
    "--dry-run", is_flag=True, envvar="EVENKEEL_DRY_RUN", help="Show the plan; change nothing."
)
owner_option = click.option(
    "--owner", metavar="NAME", help="Person or team responsible. Default: your user name."
)
