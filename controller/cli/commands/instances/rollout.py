"""``evenkeel rollout``: shows, pauses, continues or restarts the rollouts of a fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.parsing import read_name
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.terminal.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.terminal.printer import Printer
    from controller.sources.allowed_groups import AllowedGroup

_HELP = """Show or control the rollout that follows an edit of a fleet's template.

\b
Actions:
  status    show how many instances are up to date, and what the rollout waits for
  pause     start no further replacements
  resume    continue after a pause
  restart   replace all instances, also those that are up to date

To undo a rollout, undo the edit of the spec.

\b
Examples:
  evenkeel rollout status web
  evenkeel rollout pause web --reason "errors in the log"
"""


@click.command("rollout", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument("action", type=click.Choice(["status", "pause", "resume", "restart"]))
@click.argument("fleet", metavar="FLEET", callback=read_name, shell_complete=complete_fleets)
@click.option(
    "--dry-run", is_flag=True, envvar="EVENKEEL_DRY_RUN", help="Only check; change nothing."
)
@recording_options
@specs_option
@allow_group_option
@source_options
@printer_options(["text", "json", "yaml"])
def command(  # noqa: PLR0913 -- one for each option
    action: str,
    fleet: str,
    *,
    dry_run: bool,
    recording: RecordingOptions,
    paths: tuple[str, ...],
    allowed_groups: tuple[AllowedGroup, ...],
    source: ProviderOptions,
    printer: Printer,
) -> int:
    """Show the rollout, or record the request."""
    from controller.cli.change.change_rollout import RolloutRequest, change_rollout
    from controller.core.rollout.control import Command

    return change_rollout(
        RolloutRequest(
            fleet=fleet,
            action=None if action == "status" else Command(action),
            paths=paths,
            allowed_groups=allowed_groups,
            source=source,
            printer=printer,
            recording=recording,
            dry_run=dry_run,
        )
    )
