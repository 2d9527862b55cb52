"""Builds the command of an action from its row in ``ACTIONS``. It acts by itself, or with ``--server`` through a daemon."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import (
    is_on_command_line,
    printer_options,
    source_options,
    specs_option,
)
from controller.cli.options.durations import read_duration, read_end
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.instances import (
    check_only_option,
    instance_argument,
    instances_argument,
    owner_option,
)
from controller.cli.options.parsing import read_name
from controller.cli.options.recording import recording_options
from controller.cli.options.server import acting_server_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
from controller.engine.actions.requests import ActionRequest, Person, usage_problem
from controller.engine.actions.table import (
    ACTIONS,
    INSTANCE,
    INSTANCES,
    MAX_COUNT,
    ActionName,
    Kind,
)
from controller.engine.system.users import person_of
lazy from controller.cli.handlers import remote_actions
lazy from controller.cli.handlers.fleet import act
lazy from controller.cli.handlers.local_actions import CommandOptions

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from controller.engine.actions.table import Parameter

    Decorator = Callable[[Callable[..., int]], Callable[..., int]]

_SETTINGS: dict[Kind, dict[str, Any]] = {
    Kind.FLAG: {"is_flag": True},
    Kind.COUNT: {"type": click.IntRange(0, MAX_COUNT), "metavar": "N"},
    Kind.DURATION: {"callback": read_duration, "metavar": "DURATION"},
    Kind.TIME: {"callback": read_end, "metavar": "TIME"},
    Kind.TEXT: {"metavar": "NAME"},
}
_WITH_OWNER = frozenset({ActionName.SCALE, ActionName.HOLD, ActionName.RELEASE})

fleet_argument = click.argument(
    "fleet", metavar="FLEET", callback=read_name, shell_complete=complete_fleets
)


def action_command(action: ActionName, details: str) -> click.Command:
    """Return the command of an action. ``details`` follow its summary in the help."""

    def command(**values: Any) -> int:
        return run_action(action, values)

    first = [] if action.is_for_instance else [fleet_argument]
    text = f"{ACTIONS[action].summary}\n\n{details}"
    build = click.command(action.value, cls=StrictCommand, help=text, epilog=SHORT_EXIT_CODES)
    return build(with_options(command, action, first))


def with_options(
    function: Callable[..., int], action: ActionName, first: Sequence[Decorator]
) -> Callable[..., int]:
    """Add the arguments in ``first``, the parameters of an action, and the options of all actions."""
    yes = click.option(
        "--yes",
        is_flag=True,
        help="With --server: carry out the plan without asking."
        + " Also confirms an override that deletes many VMs." * (action is ActionName.SCALE),
    )
    decorators: list[Decorator] = [
        # First, because the fleet of a VM may have to be looked up at the daemon.
        acting_server_option,
        *first,
        *map(_option, ACTIONS[action].parameters),
        *([owner_option] if action in _WITH_OWNER else []),
        check_only_option,
        yes,
        recording_options,
        specs_option,
        allow_group_option,
        source_options,
        printer_options(["text", "json", "yaml"]),
    ]
    for decorator in reversed(decorators):
        function = decorator(function)
    return function


def _option(parameter: Parameter) -> Decorator:
    if parameter in {INSTANCE, INSTANCES}:
        return instance_argument if parameter is INSTANCE else instances_argument
    if parameter.is_argument:
        return click.argument("token", required=False)
    settings = _SETTINGS[parameter.kind]
    return click.option(parameter.option, parameter.field, help=parameter.help, **settings)


def run_action(action: ActionName, values: dict[str, Any]) -> int:
    """Run an action with the values of its options, and return the exit code."""
    requests = _requests(action, values)
    yes, remote = values["yes"], {name: values[name] for name in ("token_file", "insecure_http")}
    if values["server"] is None:
        if requests[0].edits_replicas and (yes or values["owner"]):
            raise click.UsageError(
                "--yes and --owner are for overrides and need --for; an edit is approved with the command `approve`"
            )
        names = ("paths", "source", "printer", "recording", "allowed_groups", "dry_run")
        return act(CommandOptions(**{name: values[name] for name in names}), requests)
    if option := next(filter(is_on_command_line, ("owner", "audit")), None):
        raise click.UsageError(
            f"--server cannot be combined with --{option}: the daemon records the action with your name"
        )
    if len({one.key for one in requests}) > 1:
        raise click.UsageError("with --server, name the VMs of one fleet")
    options = remote_actions.RemoteOptions(
        url=values["server"],
        printer=values["printer"],
        dry_run=values["dry_run"],
        yes=yes,
        **remote,
    )
    instances = tuple(name for one in requests for name in one.instances)
    return remote_actions.act_at_daemon(options, replace(requests[0], instances=instances))


def _requests(action: ActionName, values: dict[str, Any]) -> list[ActionRequest]:
    """Return the request with the name of its fleet; for ``replace``, one for each VM."""
    fields = [one.field for one in ACTIONS[action].parameters if not one.is_argument]
    owner = (values.get("owner") or person_of(os.environ)).strip()
    # A hold refuses a blank owner.
    owner = owner or person_of(os.environ) * (action is ActionName.SCALE)
    request = ActionRequest(
        action=action,
        key=values.get("fleet", ""),
        person=Person(owner, "user"),
        reason=values["recording"].reason,
        approval=(values.get("token") or "").strip().lower() or values.get("token") or "",
        is_confirmed=values["yes"],
        **{name: values[name] for name in fields},
    )
    if problem := usage_problem(request):
        raise click.UsageError(problem)
    if "instance" in values:
        return [replace(request, key=values["instance"][0], instance=values["instance"][1])]
    named = values.get("instances", ())
    return [replace(request, key=fleet, instances=(vm,)) for fleet, vm in named] or [request]
