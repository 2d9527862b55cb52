"""``evenkeel start``, ``stop``, ``deallocate``, ``restart``, ``redeploy``, ``reimage`` and ``drain``: one operation on one instance."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import click

from controller.cli.options.allowed_groups import allow_group_option
from controller.cli.options.definitions import printer_options, source_options, specs_option
from controller.cli.options.instances import check_only_option, instance_argument
from controller.cli.options.recording import recording_options
from controller.cli.options.strict_command import StrictCommand
from controller.cli.output.exit_codes import SHORT_EXIT_CODES
from controller.spec.choices import Action

if TYPE_CHECKING:
    from collections.abc import Callable

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.output.printer import Printer
    from controller.spec.used_groups import AllowedGroup

_FLOOR = """Without --force, it fails if too few other instances are available: one of a pool may be missing, or as many as
update.maxUnavailable allows, but never the last one or the majority of a quorum."""
_SENT = "The command returns when Azure has accepted the request."
_DISRUPTS = f"""{_SENT} If the spec has drain, it only records the request, and the daemon or
`evenkeel reconcile --until-converged` sends it after the drain.

{_FLOOR}"""
_STAYS_OFF = "It stays off until `evenkeel start`, also if the spec has repair."
_TEXTS = {
    "start": f"Start a stopped instance.\n\n{_SENT}",
    "stop": f"Stop an instance without releasing its host. Azure still charges for it. {_STAYS_OFF}\n\n{_DISRUPTS}",
    "deallocate": f"Stop a Regular instance and release its host. {_STAYS_OFF}\n\n{_DISRUPTS}",
    "restart": f"Restart an instance.\n\n{_DISRUPTS}",
    "redeploy": f"Move an instance to another host. Local disks and ephemeral OS disks are erased.\n\n{_DISRUPTS}",
    "reimage": f"Give an instance a new OS disk from its image. Locks and holds forbid it.\n\n{_DISRUPTS}",
    "drain": f"""Take an instance out of service until --cancel. It keeps running.

This command only records the request. The daemon, or `evenkeel reconcile --until-converged`, stops new connections from its load
balancers and calls the hooks in spec.drain.

{_FLOOR}""",
}
_EXAMPLE = """

\b
Example:
  evenkeel {name} web/web-000003{consent} --reason "ticket 4711"
"""


def _run(
    name: str,
    *,
    instance: tuple[str, str],
    recording: RecordingOptions,
    paths: tuple[str, ...],
    allowed_groups: tuple[AllowedGroup, ...],
    source: ProviderOptions,
    printer: Printer,
    **modes: bool,
) -> int:
    """Run the operation."""
    from controller.cli.handlers.power import PowerRequest, operate

    if modes.get("cancel") and modes.get("force"):
        raise click.UsageError("--cancel and --force cannot be combined")
    return operate(
        PowerRequest(
            action=Action[name.upper()],
            instance=instance,
            paths=paths,
            allowed_groups=allowed_groups,
            source=source,
            printer=printer,
            recording=recording,
            **modes,
        )
    )


def _own_options(name: str) -> list[Callable[[Any], Any]]:
    """Return the options that not all of these commands have, the last one first."""
    if name == "start":
        return []
    is_drain = name == "drain"
    flags = {
        "--cancel": "Put the instance back into service."
        if is_drain
        else "Withdraw a request that waits for its drain.",
        "--force": f"Proceed even if too few other instances are available{'' if is_drain else ', and without a drain'}.",
    }
    if name == "reimage":
        flags["--erase-os-disk"] = "Confirm that the OS disk is erased. Required."
    return [click.option(flag, is_flag=True, help=text) for flag, text in flags.items()]


def _command(name: str) -> click.Command:
    function = partial(_run, name)
    function.__doc__ = _run.__doc__  # a partial function has neither text nor name
    function.__name__ = name  # type: ignore[attr-defined]
    options: tuple[Callable[[Any], Any], ...] = (
        printer_options(["text", "json", "yaml"]),
        source_options,
        allow_group_option,
        specs_option,
        recording_options,
        *_own_options(name),
        check_only_option,
        instance_argument,
    )
    for option in options:
        function = option(function)
    text = _TEXTS[name] + _EXAMPLE.format(
        name=name, consent=" --erase-os-disk" * (name == "reimage")
    )
    return click.command(name, cls=StrictCommand, help=text, epilog=SHORT_EXIT_CODES)(function)


commands = {name: _command(name) for name in _TEXTS}
