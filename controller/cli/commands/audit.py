"""``evenkeel audit``: shows and verifies audit trails."""

from __future__ import annotations

import re
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.definitions import printer_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.options.trail_options import trail_options
from controller.cli.output.standard_output import CommandGroup
lazy from controller.cli.handlers import audit

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.cli.output.printer import Printer

_HELP = """Show or verify the audit trail, in which reconcile and run record all changes.
Without FILE, it is that of --audit, or else of the daemon in --state-dir.

\b
Examples:
  evenkeel audit verify
  evenkeel audit show .evenkeel/audit.jsonl --fleet web
"""

_VERIFY = """Verify that no record in FILE was changed, deleted, inserted or reordered.
Older files of the same trail are found beside it.

FILE.head contains the hash of the last record, so that a truncated trail is
detected. Anyone who can also write that file can hide this. Use --head with a
hash from elsewhere, such as an evidence bundle or a log, to detect it.

\b
Examples:
  evenkeel audit verify audit.jsonl
  evenkeel audit verify audit.jsonl --head 41:9f86d081884c7d65...
"""

_SHOW = """List all recorded changes: time, user, change, reason and result. With
--instance, also why that VM was deleted, if it was.

\b
Examples:
  evenkeel audit show audit.jsonl
  evenkeel audit show audit.jsonl --fleet web --instance web-000003 -o json
"""

_DRIFT = """List how many VMs have differed from their template over time, by field.

\b
Examples:
  evenkeel audit drift audit.jsonl --fleet web
"""

_CODES = "Exit codes: 0 intact, 1 modified, damaged or not readable, 64 usage."


def _file_argument(function: Callable[..., int]) -> Callable[..., int]:
    """Add the argument FILE, whose default is the trail that the other commands use."""

    @wraps(function)
    def collected(file: Path | None, trail: Path | None, **values: Any) -> int:
        if not (file or trail):
            raise click.UsageError(
                "no audit trail was found; name it as FILE, with --audit or with --state-dir"
            )
        return function(file=file or trail, **values)

    argument = click.argument("file", type=click.Path(path_type=Path), required=False)
    return argument(trail_options(collected))


@click.group("audit", cls=CommandGroup, help=_HELP, no_args_is_help=True)
def command() -> None:
    """Group the commands for audit trails."""


def _anchors(
    _context: click.Context, _parameter: click.Parameter, given: tuple[str, ...]
) -> tuple[tuple[int, str], ...]:
    for head in given:
        if not re.fullmatch(r"[1-9][0-9]{0,17}:[0-9a-f]{64}", head):
            raise click.BadParameter(f"{head!r} is not NUMBER:HASH with 64 hexadecimal digits")
    return tuple((int(head.partition(":")[0]), head.partition(":")[2]) for head in given)


@command.command("verify", cls=StrictCommand, help=_VERIFY, epilog=_CODES)
@_file_argument
@click.option(
    "--head",
    "heads",
    multiple=True,
    envvar="EVENKEEL_HEAD",
    metavar="N:HASH",
    callback=_anchors,
    help="Number and hash of a record, from a bundle or log; can be repeated.",
)
@click.option(
    "--archived",
    is_flag=True,
    envvar="EVENKEEL_ARCHIVED",
    help="Older files of the trail were moved away; start with the first that exists.",
)
@printer_options(["text", "json", "yaml"])
def verify(
    file: Path, *, heads: tuple[tuple[int, str], ...], archived: bool, printer: Printer
) -> int:
    """Verify a trail and print the result."""
    return audit.verify(file, heads, printer, archived=archived)


@command.command("show", cls=StrictCommand, help=_SHOW, epilog=_CODES)
@_file_argument
@click.option(
    "--fleet", envvar="EVENKEEL_FLEET", metavar="NAME", help="Only changes of this fleet."
)
@click.option(
    "--instance", envvar="EVENKEEL_INSTANCE", metavar="NAME", help="Only changes of this VM."
)
@printer_options(["text", "json", "yaml"])
def show_trail(file: Path, *, fleet: str | None, instance: str | None, printer: Printer) -> int:
    """List changes. Problems of the trail are reported on stderr."""
    return audit.show(file, fleet, instance, printer)


@command.command("drift", cls=StrictCommand, help=_DRIFT, epilog=_CODES)
@_file_argument
@click.option("--fleet", envvar="EVENKEEL_FLEET", metavar="NAME", help="Only drift of this fleet.")
@printer_options(["text", "json", "yaml"])
def show_drift(file: Path, *, fleet: str | None, printer: Printer) -> int:
    """List the recorded drift counts. Problems of the trail are reported on stderr."""
    return audit.show_drift(file, fleet, printer)
