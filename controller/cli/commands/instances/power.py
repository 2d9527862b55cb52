"""``evenkeel start``, ``stop``, ``deallocate``, ``restart`` and ``redeploy``: one operation on one instance."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.fleet_names import complete_fleets
from controller.cli.options.parsing import read_instances
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.terminal.exit_codes import SHORT_EXIT_CODES

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.terminal.printer import Printer
    from controller.sources.allowed_groups import AllowedGroup

_OPERATIONS = {
    "start": ("start", "Start a stopped instance."),
    "stop": (
        "powerOff",
        "Stop an instance without releasing its host. Azure still charges for it.",
    ),
    "deallocate": ("deallocate", "Stop a Regular instance and release its host."),
    "restart": ("restart", "Restart an instance."),
    "redeploy": ("redeploy", "Move an instance to another host. Local disks are erased."),
}
_LIMITS = """ Without --force, it fails if another instance of the pool is unavailable, or if this is the last
available one. Evenkeel does not start stopped instances automatically."""
_MORE = """

The command returns when Azure has accepted the request.{limits}

\b
Example:
  evenkeel {name} web/web-000003 --reason "kernel update"
"""


def _run(
    name: str,
    *,
    instance: tuple[tuple[str, str], ...],
    recording: RecordingOptions,
    paths: tuple[str, ...],
    allowed_groups: tuple[AllowedGroup, ...],
    source: ProviderOptions,
    printer: Printer,
    **modes: bool,
) -> int:
    """Run the operation."""
    from controller.cli.change.power_operation import PowerRequest, operate
    from providers.base import PowerOperation

    return operate(
        PowerRequest(
            operation=PowerOperation(_OPERATIONS[name][0]),
            instance=instance[0],
            paths=paths,
            allowed_groups=allowed_groups,
            source=source,
            printer=printer,
            recording=recording,
            **modes,
        )
    )


def _command(name: str) -> click.Command:
    function = partial(_run, name)
    function.__doc__ = _run.__doc__  # a partial function has neither text nor name
    function.__name__ = name  # type: ignore[attr-defined]
    for option in (
        printer_options(["text", "json", "yaml"]),
        source_options,
        allow_group_option,
        specs_option,
        recording_options,
        click.option(
            "--force", is_flag=True, help="Proceed even if too few other instances are available."
        ),
        click.option(
            "--dry-run", is_flag=True, envvar="EVENKEEL_DRY_RUN", help="Only check; change nothing."
        ),
        click.argument(
            "instance",
            nargs=1,
            metavar="FLEET/INSTANCE",
            callback=lambda context, parameter, given: read_instances(context, parameter, (given,)),
            shell_complete=complete_fleets,
        ),
    ):
        function = option(function)  # type: ignore[assignment]
    text = _OPERATIONS[name][1] + _MORE.format(name=name, limits="" if name == "start" else _LIMITS)
    return click.command(name, cls=StrictCommand, help=text, epilog=SHORT_EXIT_CODES)(function)


commands = {name: _command(name) for name in _OPERATIONS}
