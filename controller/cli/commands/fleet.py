"""``evenkeel pause``, ``resume`` and ``approve``: each edits one value in the spec of a fleet."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.parsing import read_name
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from collections.abc import Callable

_PAUSE = """Pause a fleet: it is observed, but not scaled, repaired or updated.

Sets `suspend: true` in the spec file. In a git checkout, the change has to be
committed. To pause only a rollout, use `evenkeel rollout pause`.

\b
Examples:
  evenkeel pause web --reason "network outage"
  evenkeel pause web --dry-run
"""

_RESUME = """Resume a paused fleet.

Removes `suspend` from the spec file. In a git checkout, the change has to be
committed. --dry-run shows the changes that have waited.

\b
Examples:
  evenkeel resume web --dry-run
  evenkeel resume web --reason "the network is back"
"""

_APPROVE = """Approve a pending plan, such as a large deletion.

Adds TOKEN to the annotation evenkeel/approve in the spec file. In a git
checkout, the change has to be committed. Without TOKEN, the plan is shown and,
on a terminal, you are asked.

\b
Examples:
  evenkeel approve web
  evenkeel approve web 3f2a9c41b7d0 --reason "the sale is over"
"""

_fleet_argument = click.argument(
    "fleet", metavar="FLEET", callback=read_name, shell_complete=complete_fleets
)


def _edit_options(function: Callable[..., int]) -> Callable[..., int]:
    dry_run = click.option(
        "--dry-run",
        is_flag=True,
        envvar="EVENKEEL_DRY_RUN",
        help="Show the edit and the plan; change nothing.",
    )
    options = (dry_run, recording_options, specs_option, allow_group_option, source_options)
    for option in reversed((*options, printer_options(["text", "json", "yaml"]))):
        function = option(function)
    return function


def _read_token(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> str | None:
    token = given and given.strip().lower()
    if token is not None and not re.fullmatch(r"[0-9a-f]{12}", token):
        raise click.BadParameter(f"{given!r} is not a token, which has 12 hexadecimal digits")
    return token


def _pause_command(name: str, text: str) -> click.Command:
    @click.command(name, cls=StrictCommand, help=text, epilog=SHORT_EXIT_CODES)
    @_fleet_argument
    @_edit_options
    def command(fleet: str, **options: Any) -> int:
        from controller.cli.handlers.fleet import set_paused
        from controller.cli.handlers.scale_set_tags import CommandOptions

        return set_paused(CommandOptions(**options), fleet, paused=name == "pause")

    return command


@click.command("approve", cls=StrictCommand, help=_APPROVE, epilog=SHORT_EXIT_CODES)
@_fleet_argument
@click.argument("token", required=False, callback=_read_token)
@_edit_options
def _approve(fleet: str, token: str | None, **options: Any) -> int:
    from controller.cli.handlers.fleet import approve
    from controller.cli.handlers.scale_set_tags import CommandOptions

    return approve(CommandOptions(**options), fleet, token)


commands = {
    "pause": _pause_command("pause", _PAUSE),
    "resume": _pause_command("resume", _RESUME),
    "approve": _approve,
}
