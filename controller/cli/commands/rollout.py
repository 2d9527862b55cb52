"""``evenkeel rollout``: shows and controls the rollouts of a fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import (
    is_on_command_line,
    printer_options,
    source_options,
    specs_option,
)
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.instances import check_only_option
from controller.cli.options.parsing import read_name
from controller.cli.options.prices import prices_option
from controller.cli.options.recording import recording_options
from controller.cli.options.server import server_option
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
from controller.core.rollout.control import Command

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.output.printer import Printer
    from controller.spec.used_groups import AllowedGroup

_HELP = """Show or control the rollout that follows an edit of a fleet's template.

\b
Actions:
  status    show the progress, and the VMs that are replaced or restarted
  pause     start no further replacements
  resume    continue after a pause
  undo      return to the earlier template, until the template is edited again
  restart   replace all instances; after a rollback, try the template again
  promote   end the present step without its bake time and gate

All actions except status only change a tag of the scale set. The daemon, or
`evenkeel reconcile --until-converged`, does the work.

\b
Examples:
  evenkeel rollout status web
  evenkeel rollout status web --server http://127.0.0.1:8080
  evenkeel rollout pause web --reason "errors in the log"
  evenkeel rollout undo web --dry-run
"""


@click.command("rollout", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@click.argument(
    "action", type=click.Choice(["status", "pause", "resume", "undo", "restart", "promote"])
)
@click.argument("fleet", metavar="FLEET", callback=read_name, shell_complete=complete_fleets)
@check_only_option
@click.option("--pool", metavar="NAME", help="Change only the rollout of this pool.")
@server_option
@recording_options
@specs_option
@allow_group_option
@prices_option
@source_options
@printer_options(["text", "json", "yaml"])
def command(  # noqa: PLR0913 -- one for each option
    action: str,
    fleet: str,
    *,
    dry_run: bool,
    pool: str | None,
    server: str | None,
    recording: RecordingOptions,
    paths: tuple[str, ...],
    allowed_groups: tuple[AllowedGroup, ...],
    source: ProviderOptions,
    printer: Printer,
) -> int:
    """Show the rollout, or record the request."""
    if action == "status" and pool:
        raise click.UsageError("status shows all pools; leave out --pool")
    if action == "status" and server:
        from controller.cli.handlers.daemon_describe import rollout_at

        return rollout_at(server, fleet, printer)
    if is_on_command_line("server"):
        raise click.UsageError(f"--server is only for status; {action} needs the provider")
    from controller.cli.handlers.load_specs import load_specs, select_one
    from controller.cli.handlers.rollout import RolloutRequest, change_rollout
    from controller.cli.handlers.rollout_status import show_rollout

    if action == "status":
        printer.message(f"evenkeel: {source.sentence}")
        return show_rollout(
            select_one(load_specs(paths, printer, allowed_groups, names=(fleet,)), fleet),
            source,
            printer,
        )
    return change_rollout(
        RolloutRequest(
            fleet=fleet,
            action=Command(action),
            paths=paths,
            allowed_groups=allowed_groups,
            source=source,
            printer=printer,
            recording=recording,
            dry_run=dry_run,
            pool=pool,
        )
    )
