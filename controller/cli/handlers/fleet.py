"""The commands ``pause``, ``resume`` and ``approve``."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.edit_spec import edit_errors, edit_spec, plans_text
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.preview import preview
from controller.cli.output.exit_codes import CommandError
from controller.cli.output.suggested_command import suggested_command
from controller.core.protection.approval_tokens import is_token_of
from controller.engine.actions.spec_changes import approving, pausing, resuming
from controller.engine.system.users import person_of

if TYPE_CHECKING:
    from controller.cli.handlers.preview import Preview
    from controller.cli.handlers.scale_set_tags import CommandOptions
    from controller.spec.values import Fleet


def set_paused(options: CommandOptions, name: str, *, paused: bool) -> int:
    """Run ``pause`` or ``resume``, and return the exit code. Raises ``CommandError``."""
    fleet = select_one(options.load_specs(name), name)
    with edit_errors():
        person, reason = person_of(os.environ), options.recording.reason
        change = pausing(fleet, person, reason) if paused else resuming(fleet)
    return edit_spec(options, fleet, change)


def approve(options: CommandOptions, name: str, token: str | None) -> int:
    """Run ``approve``, and return the exit code. Raises ``CommandError``."""
    fleet = select_one(options.load_specs(name), name)
    planned = preview(options, [fleet])
    needed = next((plan.approval for plan in planned.result.plans), None)
    waiting = needed.token if needed and not needed.given else None
    if token is None:
        token = _confirmed(options, fleet, planned, waiting)
    # Only the daemon sees some causes, such as a takeover, so a plan without one proves nothing.
    elif not is_token_of(fleet, token) or waiting not in {None, token}:
        raise CommandError(
            f"the token {token} does not match the pending approval of fleet {fleet.title}",
            hint="it belongs to another fleet, or the spec has changed since. A token for a git revision "
            "goes into the file approvals in the daemon's state directory. To see the plan:",
            command=suggested_command("approve", fleet.title, options=["--dry-run"]),
        )
    return edit_spec(options, fleet, approving(fleet, token))


def _confirmed(options: CommandOptions, fleet: Fleet, planned: Preview, waiting: str | None) -> str:
    """Return the token of the waiting plan after a person has seen it. A script has to name what it approves."""
    if fleet.title in planned.result.errors:
        raise CommandError(
            f"{fleet.title}: {planned.result.errors[fleet.title]}; nothing was approved",
            code=planned.code,
        )
    if waiting is None:
        raise CommandError(
            f"no plan of fleet {fleet.title} waits for approval",
            hint="if the daemon asks for one, add the token that it shows",
        )
    if options.dry_run:
        return waiting
    printer = options.printer
    if printer.output == "text":
        printer.data(plans_text(planned, printer))
        is_terminal = printer.out.live and sys.stdin is not None and sys.stdin.isatty()
        if is_terminal and click.confirm("Approve this plan?", err=True):
            return waiting
    raise CommandError(
        "nothing was approved",
        hint="to approve this plan, name its token:",
        command=suggested_command("approve", fleet.title, waiting),
    )
