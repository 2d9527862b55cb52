"""``evenkeel apply`` and ``evenkeel diff``: put specs in use, or show what that would change."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from controller.cli.handlers.leases import LEASE_OPTIONS, LeaseOptions
from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.prices import prices_option
from controller.cli.options.recording import (
    STATE_DIRECTORY_OPTION,
    RecordingOptions,
    recording_options,
)
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES, CommandError, Exit
lazy from controller.cli.handlers.apply import ApplyRequest, apply, diff

if TYPE_CHECKING:
    from collections.abc import Callable

_APPLY = """Apply the specs in a file to their fleets.

Each spec replaces that of its fleet in --specs, or becomes a new file there;
no spec is removed. If a daemon manages the fleet, it makes the changes; in a
git checkout, after you commit. Otherwise this command starts them, like
`evenkeel reconcile`. Without a directory of specs, the file is used as it is.

\b
Examples:
  evenkeel apply -f web.yaml --dry-run
  evenkeel apply -f web.yaml --reason "new image"
  helm template chart | evenkeel apply -f - --specs /etc/evenkeel/specs
"""

_DIFF = """Show what `evenkeel apply` would change: in the spec files, and in the VMs.

Without -f, the specs in use are compared with the VMs. Nothing is changed.

\b
Examples:
  evenkeel diff -f web.yaml
  evenkeel diff
"""

_DIFF_EXIT_CODES = """\
Exit codes, as in kubectl diff:
  0    no differences
  1    differences
  64   invalid usage
  65   a spec is invalid, or a fleet cannot be compared
  69   the provider cannot be reached, or there is no credential
  75   throttled: try again later"""


def _files_option(*, required: bool) -> Callable[[Callable[..., int]], Callable[..., int]]:
    return click.option(
        "-f",
        "--filename",
        "files",
        multiple=True,
        required=required,
        metavar="PATH",
        help="File or directory with specs; -: standard input. Can be repeated.",
    )


def _in_use(paths: tuple[str, ...]) -> tuple[str, ...]:
    """Return the specs in use: none if there is no default directory."""
    source = click.get_current_context().get_parameter_source("paths")
    if "-" in paths:
        raise click.UsageError("--specs cannot be standard input; use -f -")
    return () if source is ParameterSource.DEFAULT and not Path(paths[0]).exists() else paths


@click.command("apply", cls=StrictCommand, help=_APPLY, epilog=SHORT_EXIT_CODES)
@_files_option(required=True)
@click.option(
    "--dry-run",
    is_flag=True,
    envvar="EVENKEEL_DRY_RUN",
    help="Show the edits and the plan; change nothing.",
)
@click.option(
    "--until-converged",
    is_flag=True,
    envvar="EVENKEEL_UNTIL_CONVERGED",
    help="Without a daemon: repeat until the fleets match their specs.",
)
@recording_options
@specs_option
@allow_group_option
@prices_option
@source_options
@LEASE_OPTIONS[0]
@LEASE_OPTIONS[1]
@printer_options(["text", "json", "yaml"])
def _apply(
    *,
    paths: tuple[str, ...],
    until_converged: bool,
    lease: str | None,
    lease_seconds: int,
    **options: Any,
) -> int:
    request = ApplyRequest(paths=_in_use(paths), **options)
    leasing = LeaseOptions(lease, lease_seconds, request.recording.state_directory)
    return apply(request, leasing, until_converged=until_converged)


@click.command("diff", cls=StrictCommand, help=_DIFF, epilog=f"\b\n{_DIFF_EXIT_CODES}")
@_files_option(required=False)
@STATE_DIRECTORY_OPTION
@specs_option
@allow_group_option
@prices_option
@source_options
@printer_options(["text", "json", "yaml"])
def _diff(
    *, files: tuple[str, ...], paths: tuple[str, ...], state_dir: Path, **options: Any
) -> int:
    request = ApplyRequest(
        files=files or paths,
        paths=_in_use(paths),
        recording=RecordingOptions("", None, state_dir),
        dry_run=True,
        **options,
    )
    try:
        return diff(request)
    except CommandError as error:
        error.code = Exit.NOT_COMPARED if error.code is Exit.ERROR else error.code
        raise


commands = {"apply": _apply, "diff": _diff}
