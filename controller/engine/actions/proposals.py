"""What an action of a daemon would lead to, as a person sees it before confirming."""

from __future__ import annotations

import hashlib
import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.engine.actions.requests import ActionError, ActionRequest, Person
from controller.engine.actions.table import ACTIONS, ActionName
from controller.formats.views.plan_rows import later_rows, rows_of

if TYPE_CHECKING:
    from controller.engine.actions.writer import Decided
    from controller.formats.views.plan_rows import PlanView
    from controller.sources.spec_edit import SpecEdit
    from controller.spec.values import Fleet

__all__ = [
    "ActionError",
    "ActionName",
    "ActionRequest",
    "Confirmed",
    "Person",
    "PlanChangedError",
    "Proposal",
]


@dataclass(frozen=True, slots=True)
class Confirmed:
    """What a person has seen: a digest of the action and its spec, and the rows of its plan."""

    digest: str
    rows: frozenset[tuple[str, ...]]

    def covers(self, other: Confirmed) -> bool:
        """Whether another plan does nothing that this one does not show. Work that was done meanwhile may be missing."""
        return self.digest == other.digest and other.rows <= self.rows


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposal:
    """An action with its effect: an ``edit`` of the spec, a line in the file of approvals, what was ``decided``, or several.

    ``what`` is its sentence in the audit trail. ``view`` is the plan after it; None if the fleet is paused by it.
    ``by_hand`` says why the daemon cannot write the edit, and what to do; empty if it can.
    """

    request: ActionRequest
    fleet: Fleet
    what: str
    headline: str
    view: PlanView | None = None
    edit: SpecEdit | None = None
    by_hand: str = ""
    uses_approvals_file: bool = False
    decided: Decided | None = None
    warnings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def is_needed(self) -> bool:
        """Whether it changes anything."""
        writes_tags = self.decided is not None and self.decided.is_needed
        return self.edit is not None or self.uses_approvals_file or writes_tags

    @property
    def confirmed(self) -> Confirmed:
        """What a confirmation stands for. It does not change with times, or with states of VMs that stay."""
        view = None if ACTIONS[self.request.action].only_stops else self.view
        rows = (*rows_of(view), *later_rows(view)) if view else ()
        approval = view.plan.approval if view else None
        facts = [
            self.fleet.spec_digest,
            self.what,
            self.warnings,
            self.decided.change.basis if self.decided else (),
            self.edit.diff if self.edit else "",
            (approval.token, approval.given) if approval else (),
        ]
        digest = hashlib.sha256(json.dumps(facts).encode()).hexdigest()
        return Confirmed(digest, frozenset((row.symbol, *row.columns) for row in rows))


class PlanChangedError(Exception):
    """An action now leads to something else than was confirmed, and nothing was changed."""

    def __init__(self, proposal: Proposal) -> None:
        super().__init__("the plan has changed")
        self.proposal = proposal
