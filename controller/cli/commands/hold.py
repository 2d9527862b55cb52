"""``evenkeel hold`` and ``release``: keep an instance from being deleted or changed, or end that."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import Any

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.durations import read_duration
from controller.cli.options.instances import check_only_option, instance_argument, owner_option
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES

_HELP = """Keep an instance as it is: Evenkeel does not delete, replace, repair or update it.

The hold is the tag evenkeel-hold of the instance, with an owner, an end and the
text of --reason. Without --until or --for, it lasts until `evenkeel release`.

\b
Examples:
  evenkeel hold web/web-000003 --for 2d --reason "disk is evidence"
  evenkeel hold web/web-000003 --owner ana --until 2030-12-24
  evenkeel hold web/web-000003 --cancel
"""

_RELEASE = """Remove the hold of an instance, like `evenkeel hold --cancel`.

Holds in the spec or on the scale set are not changed.

\b
Examples:
  evenkeel release web/web-000003 --reason "the disk is copied"
  evenkeel release web/web-000003 --force
"""

_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_LAST_YEAR = 9000


def _read_end(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> datetime | None:
    """Return the time of ``--until``, as in ``evenkeel-hold``: a date is included, and a time without a zone is UTC."""
    if given is None:
        return None
    text = given.strip()
    try:
        end = datetime.fromisoformat(text) if _DATE.match(text) else None
    except ValueError:
        end = None
    if end is None or not 1 < end.year <= _LAST_YEAR:
        raise click.BadParameter(
            f"{given!r} is not a date or time, such as 2030-12-24 or 2030-12-24T18:00+01:00"
        )
    end = end.astimezone(UTC) if end.tzinfo else end.replace(tzinfo=UTC)
    return end + timedelta(days=1) if _DATE.fullmatch(text) else end


@click.command("hold", cls=StrictCommand, help=_HELP, epilog=SHORT_EXIT_CODES)
@instance_argument
@check_only_option
@owner_option
@click.option(
    "--until",
    metavar="TIME",
    callback=_read_end,
    help="End: a date, which is included, or a time. UTC unless it has an offset.",
)
@click.option(
    "--for",
    "seconds",
    metavar="DURATION",
    callback=read_duration,
    help="End after this time, such as 30m, 12h or 7d.",
)
@click.option("--cancel", is_flag=True, help="Remove the hold.")
@click.option("--force", is_flag=True, help="Replace or remove the hold of another owner.")
@recording_options
@specs_option
@allow_group_option
@source_options
@printer_options(["text", "json", "yaml"])
def command(**options: Any) -> int:
    """Set or remove the hold."""
    from controller.cli.handlers.hold import HoldRequest, hold_instance

    request = HoldRequest(**options)
    if sum(map(bool, (request.until, request.seconds, request.cancel))) > 1:
        raise click.UsageError("use only one of --until, --for and --cancel")
    return hold_instance(request)


@click.command("release", cls=StrictCommand, help=_RELEASE, epilog=SHORT_EXIT_CODES)
@instance_argument
@check_only_option
@owner_option
@click.option("--force", is_flag=True, help="Remove the hold of another owner.")
@recording_options
@specs_option
@allow_group_option
@source_options
@printer_options(["text", "json", "yaml"])
def _release(**options: Any) -> int:
    from controller.cli.handlers.hold import HoldRequest, hold_instance

    return hold_instance(HoldRequest(**options, cancel=True, program="release"))


commands = {"hold": command, "release": _release}
