"""A VM that should be replaced, restarted or changed, and what keeps that from happening."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from enum import IntEnum
from typing import TYPE_CHECKING

from controller.core.context.failed_requests import is_repeated
from controller.core.context.memory_updates import failure_of
from controller.core.context.planning_context import once_per_context
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.marks import Mark
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Blocked


class Effect(IntEnum):
    """What an obstacle does to the work on a VM, the weakest first."""

    NONE = 0
    DELAYS = 1
    """It does not begin. What has begun is completed."""
    HALTS = 2
    """It does not continue either, unless the VM is already out of service."""
    FORBIDS = 3
    """A drain is undone, too."""
    RESTS = 4
    """Nothing is left to do. The mark stays as a record, outside the budget."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A VM that should be replaced, restarted or changed.

    ``is_scheduled``: it can wait for a window, and for the end of an outage. ``needs_person``: its obstacle does not end
    otherwise. ``serves_again``: it rests, and its drain is undone. ``is_imminent``: Azure is about to evict it.
    """

    member: Member
    reason: Reason
    why: str
    action: Action = Action.REPLACE
    obstacle: Blocked | None = None
    effect: Effect = Effect.NONE
    is_scheduled: bool = False
    needs_person: bool = False
    serves_again: bool = False
    is_imminent: bool = False

    def hindered(
        self, obstacle: Blocked | None, effect: Effect, *, needs_person: bool = False
    ) -> Candidate:
        """Return the candidate with an obstacle, unless it has one that is at least as strong."""
        if obstacle is None or effect <= self.effect:
            return self
        return replace(self, obstacle=obstacle, effect=effect, needs_person=needs_person)

    def has_begun(self, mark: Mark | None) -> bool:
        """Whether a mark is for this work. A replacement continues if only its reason changes."""
        if mark is None or mark.waits or mark.action is not self.action:
            return False
        return mark.reason is self.reason or (
            self.action is Action.REPLACE and mark.reason in REPLACEMENTS
        )


@once_per_context
def present_marks(context: PlanningContext) -> Mapping[str, Mark]:
    """Return the marks by VM name, without the times of requests that this process knows were not carried out."""
    return {
        name: replace(mark, acted_at=None) if _is_repeated(context, name, mark) else mark
        for name, mark in context.marks.items()
    }


def _is_repeated(context: PlanningContext, name: str, mark: Mark) -> bool:
    failure = failure_of(context.memory, name, mark.action)
    if failure is None or mark.acted_at is None or mark.action is Action.UPDATE:
        return False
    if failure.is_doubtful:
        members = (one for one in context.observed.owned if one.name == name)
        if any(mark.is_in_progress(one.instance, context.now) for one in members):
            return False
    is_latest = failure.at > mark.acted_at - timedelta(minutes=1)
    return is_latest and is_repeated(mark.reason, failure)


def begun(context: PlanningContext, reason: Reason) -> list[tuple[Member, Mark]]:
    """Return the VMs that are marked for a reason, with their marks, including requests that wait."""
    marks = present_marks(context)
    if not any(mark.reason is reason for mark in marks.values()):
        return []
    found = ((one, marks.get(one.name)) for one in context.by_phase.active)
    return [(one, mark) for one, mark in found if mark and mark.reason is reason]
