"""Adapters that keep the signatures of version 0.2.0. New code passes an ``ActionRequest`` to ``fleet.act``.

Only ``moved.tsv`` refers to this module. The entry functions print the result, return the exit code, and raise ``CommandError``.
"""

from __future__ import annotations

import os
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.cli.handlers.edit_spec import edit_errors
from controller.cli.handlers.fleet import act
from controller.cli.handlers.local_actions import CommandOptions
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.model.tag_values import next_minute, with_value
from controller.engine.actions.quarantine import new_tags
from controller.engine.actions.requests import (
    ActionError,
    ActionRequest,
    Person,
    read_request,
    usage_problem,
)
from controller.engine.actions.table import ActionName
from controller.engine.system.users import person_of
from controller.formats.text import time_text
from controller.formats.views.tables import listing
from controller.web.action_pages import form_parameters

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.core.rollout.control import Command
    from controller.formats.views.tables import Item
    from controller.spec.values import Action


@dataclass(frozen=True, slots=True, kw_only=True)
class PowerRequest(CommandOptions):
    """The options of a command for one VM. ``instance`` is a pair of a fleet and a VM."""

    action: Action
    instance: tuple[str, str]
    force: bool = False
    cancel: bool = False
    erase_os_disk: bool = False

    @property
    def verb(self) -> str:
        """The name of the command."""
        return self.action.lower()


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldRequest(CommandOptions):
    """The options of ``hold``, or with ``cancel`` of the ``program`` ``release``."""

    instance: tuple[str, str]
    owner: str | None = None
    until: datetime | None = None
    seconds: float | None = None
    cancel: bool = False
    force: bool = False
    program: str = "hold"


@dataclass(frozen=True, slots=True, kw_only=True)
class QuarantineRequest(CommandOptions):
    """The options of ``quarantine``."""

    instance: tuple[str, str]
    seconds: float | None = None
    cancel: bool = False
    force: bool = False
    delete_data_disks: bool = False

    def until(self, now: datetime) -> datetime:
        """Return when the VM is deleted."""
        return next_minute(now + timedelta(seconds=self.seconds or 0))


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplacementRequest(CommandOptions):
    """The options of ``replace``."""

    instances: tuple[tuple[str, str], ...]
    cancel: bool = False
    delete_data_disks: bool = False

    @property
    def why(self) -> str:
        """The request in words, with its reason."""
        what = "withdraws the request to replace" if self.cancel else "requests to replace"
        return self.recording.sentence(f"{what} {', '.join(name for _, name in self.instances)}")


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutRequest(CommandOptions):
    """The options of ``rollout``."""

    fleet: str
    action: Command
    pool: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ScaleRequest(CommandOptions):
    """The options of ``scale``. Exactly one of ``replicas``, ``minimum`` and ``cancel`` is set."""

    fleet: str
    replicas: int | None = None
    minimum: int | None = None
    seconds: float | None = None
    cancel: bool = False
    pool: str | None = None
    owner: str | None = None
    yes: bool = False


def operate(request: PowerRequest) -> int:
    """Run ``start``, ``stop``, ``deallocate``, ``restart``, ``redeploy``, ``reimage`` or ``drain``."""
    asked = _asked(request, ActionName(request.verb), *request.instance)
    return act(request, [_with_fields(asked, request, "force", "cancel", "erase_os_disk")])


def hold_instance(request: HoldRequest) -> int:
    """Run ``hold`` or ``release``."""
    is_release = request.cancel and request.program != "hold"
    action = ActionName.RELEASE if is_release else ActionName.HOLD
    asked = _asked(request, action, *request.instance, owner=request.owner)
    asked = replace(asked, cancel=request.cancel and not is_release)
    return act(request, [_with_fields(asked, request, "until", "seconds", "force")])


def quarantine(request: QuarantineRequest) -> int:
    """Run ``quarantine``."""
    return act(request, [_quarantining(request)])


def quarantine_tags(request: QuarantineRequest, context: PlanningContext) -> dict[str, str]:
    """Return the tags that ``quarantine`` writes. Raises ``CommandError``."""
    with edit_errors():
        return new_tags(_quarantining(request), context)


def request_replacement(request: ReplacementRequest) -> int:
    """Run ``replace``."""
    asked = _asked(request, ActionName.REPLACE, "")
    asked = _with_fields(asked, request, "cancel", "delete_data_disks")
    return act(request, [replace(asked, key=key, instances=(vm,)) for key, vm in request.instances])


def change_rollout(request: RolloutRequest) -> int:
    """Run ``rollout pause``, ``resume``, ``undo``, ``restart`` or ``promote``."""
    asked = _asked(request, ActionName(f"rollout-{request.action}"), request.fleet)
    return act(request, [replace(asked, pool=request.pool)])


def scale_fleet(request: ScaleRequest) -> int:
    """Run ``scale``."""
    owner = (request.owner or "").strip()
    asked = _asked(request, ActionName.SCALE, request.fleet, owner=owner)
    asked = _with_fields(asked, request, "replicas", "minimum", "seconds", "cancel", "pool")
    # Without this check, a request without a number would scale the fleet to zero.
    if problem := usage_problem(asked):
        raise CommandError(problem, code=Exit.USAGE)
    return act(request, [replace(asked, is_confirmed=request.yes)])


def set_paused(options: CommandOptions, name: str, *, paused: bool) -> int:
    """Run ``pause`` or ``resume``."""
    return act(options, [_asked(options, ActionName.PAUSE if paused else ActionName.RESUME, name)])


def approve(options: CommandOptions, name: str, token: str | None) -> int:
    """Run ``approve``."""
    return act(options, [replace(_asked(options, ActionName.APPROVE, name), approval=token or "")])


def request_of(
    action: ActionName, key: str, person: Person, form: Mapping[str, str]
) -> ActionRequest:
    """Return what a form asks for. Raises ``ActionError``."""
    return read_request(action, key, person, form_parameters(action, form))


def with_tags(observed: Observed, values: Mapping[str, str]) -> Observed:
    """Return an observation as it would be after the scale set has got these values. Raises ``ActionError``."""
    if observed.scale_set is None:
        raise ActionError("the scale set does not exist yet")
    tags = dict(observed.scale_set.tags)
    for name, text in values.items():
        tags = with_value(tags, name, text)
    return replace(observed, scale_set=replace(observed.scale_set, tags=tags), decided_counts=None)


def list_document(items: Iterable[Item], now: datetime) -> Item:
    """Return a list of the JSON API at the daemon's time."""
    return {**listing(items), "at": time_text(now)}


def _asked(
    options: CommandOptions, action: ActionName, key: str, vm: str = "", owner: str | None = None
) -> ActionRequest:
    person, reason = (
        Person((owner or person_of(os.environ)).strip(), "user"),
        options.recording.reason,
    )
    return ActionRequest(action=action, key=key, instance=vm, person=person, reason=reason)


def _with_fields(asked: ActionRequest, old: CommandOptions, *names: str) -> ActionRequest:
    values: dict[str, Any] = {name: getattr(old, name) for name in names}
    return replace(asked, **values)


def _quarantining(request: QuarantineRequest) -> ActionRequest:
    asked = _asked(request, ActionName.QUARANTINE, *request.instance)
    return _with_fields(asked, request, "seconds", "cancel", "force", "delete_data_disks")
