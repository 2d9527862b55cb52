"""What a person asks a daemon to do, and what that would lead to."""

from __future__ import annotations

import hashlib
import json
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.formats.views.plan_rows import later_rows, rows_of

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.engine.pass_report import PassReport
    from controller.formats.views.plan_rows import PlanView
    from controller.sources.spec_edit import SpecEdit
    from controller.spec.values import Fleet
    from providers.base import ScaleSet


class ActionName(StrEnum):
    """The actions, called like their commands."""

    SCALE = "scale"
    HOLD = "hold"
    RELEASE = "release"
    APPROVE = "approve"
    PAUSE = "pause"
    RESUME = "resume"

    @property
    def is_for_instance(self) -> bool:
        """Whether it applies to one VM."""
        return self in {ActionName.HOLD, ActionName.RELEASE}


class ActionError(Exception):
    """An action is not possible, and nothing was changed. The message says why and what to do."""


@dataclass(frozen=True, slots=True)
class Person:
    """Who asks for an action. ``proof`` says how that is known, such as ``token``."""

    name: str
    proof: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionRequest:
    """An action on the fleet with the key ``key``. ``until`` is the end of a hold or of an overridden count."""

    action: ActionName
    key: str
    person: Person
    reason: str = ""
    instance: str = ""
    pool: str = ""
    replicas: int = 0
    until: datetime | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposal:
    """An action with its effect: an ``edit`` of the spec, or ``tags`` of the VM, or the ``scale_set`` with new tags.

    ``what`` is its sentence in the audit trail. ``view`` is the plan after it; None if the fleet is paused by it.
    ``by_hand`` says why the daemon cannot write the edit, and what to do; empty if it can. ``report`` is the observation.
    """

    request: ActionRequest
    fleet: Fleet
    what: str
    view: PlanView | None = None
    edit: SpecEdit | None = None
    by_hand: str = ""
    tags: Mapping[str, str | None] = field(default_factory=dict)
    scale_set: ScaleSet | None = None
    warnings: tuple[str, ...] = ()
    report: PassReport | None = None

    @property
    def digest(self) -> str:
        """A value that changes with what a person has confirmed, but not with times or states of VMs that stay."""
        view = self.view
        rows = (*rows_of(view), *later_rows(view)) if view else ()
        approval = view.plan.approval if view else None
        facts = [
            self.fleet.spec_digest,
            self.what,
            self.warnings,
            self.edit.diff if self.edit else "",
            sorted((row.symbol, *row.columns) for row in rows),
            sorted((one.reason, one.instance or "") for one in view.plan.blocked) if view else (),
            (approval.token, approval.given) if approval else (),
        ]
        return hashlib.sha256(json.dumps(facts).encode()).hexdigest()


class PlanChangedError(Exception):
    """An action now leads to something else than was confirmed, and nothing was changed."""

    def __init__(self, proposal: Proposal) -> None:
        super().__init__("the plan has changed")
        self.proposal = proposal
