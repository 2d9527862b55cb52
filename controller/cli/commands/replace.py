"""``evenkeel replace``: requests that instances are replaced."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.instances import instances_argument
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.output.printer import Printer
    from controller.spec.used_groups import AllowedGroup

_HELP = """Replace instances of fleets, such as one with a hardware fault.

This command only records the request in a tag of the scale set. The daemon, or
`evenkeel reconcile --until-converged`, creates a new instance first, and
deletes the old one with its OS disk when enough others serve. spec.update sets
how many are replaced at a time; the default is one in ten. Locks, holds and
suspensions apply.

\b
Examples:
  evenkeel replace web/web-000003 --dry-run
  evenkeel replace web/web-000003 web/web-000007 --reason "slow disks"
  evenkeel replace web/web-000007 --cancel
"""


@click.command("replace", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@instances_argument
@click.option(
    "--dry-run", is_flag=True, envvar="EVENKEEL_DRY_RUN", help="Show the plan; change nothing."
)
@click.option(
    "--delete-data-disks",
    is_flag=True,
    help="Also replace instances whose data disks are deleted with them.",
)
@click.option("--cancel", is_flag=True, help="Keep the instances: withdraw earlier requests.")
@recording_options
@specs_option
@allow_group_option
@source_options
@printer_options(["text", "json", "yaml"])
def command(
    instances: tuple[tuple[str, str], ...],
    *,
    recording: RecordingOptions,
    paths: tuple[str, ...],
    allowed_groups: tuple[AllowedGroup, ...],
    source: ProviderOptions,
    printer: Printer,
    **modes: bool,
) -> int:
    """Record the request."""
    from controller.cli.handlers.replace import ReplacementRequest, request_replacement

    return request_replacement(
        ReplacementRequest(
            instances=instances,
            paths=paths,
            allowed_groups=allowed_groups,
            source=source,
            printer=printer,
            recording=recording,
            **modes,
        )
    )
