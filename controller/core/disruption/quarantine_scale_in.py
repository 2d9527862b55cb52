"""A VM whose quarantine was requested is still a member, and drained, so a scale-in would choose it first."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import key_of
from controller.core.disruption.quarantine import is_in_use
from controller.core.disruption.quarantine_record import read_entries
from controller.core.model.reasons import Prevented
from controller.core.protection.deletion_blockers import DeletionBlocker

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

_SOON = timedelta(minutes=1)


@dataclass(frozen=True, slots=True)
class NotRequested:
    """Keeps the VMs that are on their way into quarantine."""

    context: PlanningContext

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is not chosen; None if it may be."""
        if key_of(member) not in read_entries(self.context.observed):
            return None
        words = "its quarantine was requested"
        return DeletionBlocker(Prevented.IN_PROGRESS, words, self.context.now + _SOON)

    def without(self, member: Member) -> NotRequested:
        """Return the same rule: it does not depend on other deletions."""
        del member
        return self


def scale_in_rule(context: PlanningContext) -> NotRequested | None:
    """Return the rule, if the scale set has a record of VMs in quarantine."""
    return NotRequested(context) if is_in_use(context) else None
