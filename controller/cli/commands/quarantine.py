"""``evenkeel quarantine``: keeps an instance for analysis, without traffic."""

from __future__ import annotations

from typing import Any

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.durations import read_duration
from controller.cli.options.instances import check_only_option, instance_argument
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

_HELP = """Take an instance out of service, keep it for analysis, and delete it later.

The instance is drained and keeps running. It no longer counts, so the daemon
creates another one. When the time of --for is over, it is deleted with its OS
disk, unless it has a hold or a lock. Repeat the command to change that time.

\b
Examples:
  evenkeel quarantine web/web-000003 --for 48h --reason "memory leak"
  evenkeel quarantine web/web-000003 --cancel
"""

_LONGEST_SECONDS = 90 * 86_400


@click.command("quarantine", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@instance_argument
@click.option(
    "--for",
    "seconds",
    metavar="DURATION",
    callback=read_duration,
    help="Delete the instance after this time, such as 48h or 7d; at most 90d.",
)
@check_only_option
@click.option("--cancel", is_flag=True, help="Put the instance back into service.")
@click.option(
    "--force", is_flag=True, help="Proceed even if too few other instances are available."
)
@click.option(
    "--delete-data-disks",
    is_flag=True,
    help="Proceed even if data disks are deleted with the instance.",
)
@recording_options
@specs_option
@allow_group_option
@source_options
@printer_options(["text", "json", "yaml"])
def command(**options: Any) -> int:
    """Record the quarantine, or end it."""
    from controller.cli.handlers.quarantine import QuarantineRequest, quarantine

    request = QuarantineRequest(**options)
    if bool(request.seconds) == request.cancel:
        raise click.UsageError("use either --for, such as --for 48h, or --cancel")
    if (request.seconds or 0) > _LONGEST_SECONDS:
        raise click.UsageError(
            "--for allows at most 90d; to keep it longer, add a hold with the command `hold`"
        )
    return quarantine(request)
