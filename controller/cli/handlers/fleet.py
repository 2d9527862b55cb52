"""Carries out an action without a daemon: as an edit of the spec, or in Azure."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.cli.handlers.edit_spec import edit_errors, edit_spec, plans_text
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.local_actions import act_in_azure, write_or_plan
from controller.cli.handlers.preview import preview, read_pause
from controller.cli.output.action_text import is_agreed
from controller.cli.output.exit_codes import CommandError
from controller.cli.output.suggested_command import suggested_command
from controller.core.model.interventions import PAUSED
from controller.core.protection.approval_tokens import is_token_of
from controller.engine.actions.spec_changes import spec_change
from controller.engine.actions.table import ActionName

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.handlers.local_actions import CommandOptions
    from controller.cli.handlers.preview import Preview
    from controller.engine.actions.requests import ActionRequest
    from controller.spec.values import Fleet


def act(options: CommandOptions, requests: Sequence[ActionRequest]) -> int:
    """Run an action for the fleets that the requests name, and return the exit code. Raises ``CommandError``."""
    specs = options.load_specs(*(one.key for one in requests))
    asked: dict[str, tuple[Fleet, ActionRequest]] = {}
    for request in requests:
        fleet = select_one(specs, request.key)
        earlier = asked[fleet.ref.id][1].instances if fleet.ref.id in asked else ()
        asked[fleet.ref.id] = fleet, replace(request, instances=(*earlier, *request.instances))
    fleet, request = next(iter(asked.values()))
    if not request.is_about_spec:
        return act_in_azure(options, list(asked.values()))
    if request.action is ActionName.APPROVE:
        request = replace(request, approval=_token(options, fleet, request.approval))
    if _is_overruled(options, request, fleet):
        if request.action is ActionName.PAUSE or not fleet.suspended:
            return act_in_azure(options, [(fleet, request)])
        write_or_plan(options, [(replace(fleet, suspended=False), request)])
    with edit_errors():
        change = spec_change(request, fleet)
    return edit_spec(options, fleet, change)


def _is_overruled(options: CommandOptions, request: ActionRequest, fleet: Fleet) -> bool:
    """Whether a pause or a resumption in a tag would make the spec ineffective. An edit that pauses does not wait for Azure."""
    is_resume = request.action is ActionName.RESUME
    if not (is_resume or (request.action is ActionName.PAUSE and fleet.suspended)):
        return False
    pause = read_pause(options, fleet)
    return pause is not None and (pause.what == PAUSED) == is_resume


def _token(options: CommandOptions, fleet: Fleet, token: str) -> str:
    """Return the token to approve."""
    planned = preview(options, [fleet])
    needed = next((plan.approval for plan in planned.result.plans), None)
    waiting = needed.token if needed and not needed.given else None
    if not token:
        return _confirmed(options, fleet, planned, waiting)
    # Only the daemon sees some causes, such as a takeover, so a plan without one proves nothing.
    if not is_token_of(fleet, token) or waiting not in {None, token}:
        raise CommandError(
            f"the token {token} does not match the pending approval of fleet {fleet.title}",
            hint="it belongs to another fleet, or the spec has changed since. A token for a git revision "
            "goes into the file approvals in the daemon's state directory. To see the plan:",
            command=suggested_command("approve", fleet.title, options=["--dry-run"]),
        )
    return token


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
        if is_agreed("Approve this plan?", printer):
            return waiting
    raise CommandError(
        "nothing was approved",
        hint="to approve this plan, name its token:",
        command=suggested_command("approve", fleet.title, waiting),
    )
