"""A VM that should be replaced, restarted or changed, and what keeps that from happening."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from enum import IntEnum
from typing import TYPE_CHECKING

from controller.core.context.failed_requests import is_repeated
from controller.core.context.memory_updates import failure_of
from controller.core.context.planning_context import once_per_context
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.core.model.tag_values import next_minute
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Blocked


class Effect(IntEnum):
    """What an obstacle does to the work on a VM, the weakest first."""

    NONE = 0
    DELAYS = 1
    """It does not begin. What has begun is completed."""
    HALTS = 2
    """It does not continue either, unless the VM is already out of service: see ``Candidate.must_halt``."""
    FORBIDS = 3
    """A drain is undone, too."""
    RESTS = 4
    """Nothing is left to do. The record stays, outside the budget."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A VM that should be replaced, restarted or changed.

    ``is_scheduled``: it can wait for a window, and for the end of an outage. ``needs_person``: its obstacle does not end
    otherwise. ``serves_again``: it rests, and its drain is undone. ``is_imminent``: Azure is about to evict it.
    ``position``: its rank among the candidates of its reason, if these have an order of their own. ``is_for_zone``: the spec
    has given up its zone. ``is_in_grace``: its repair is not due yet.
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
    position: int = 0
    is_for_zone: bool = False
    is_in_grace: bool = False

    def hindered(
        self, obstacle: Blocked | None, effect: Effect, *, needs_person: bool = False
    ) -> Candidate:
        """Return the candidate with an obstacle, unless it has one that is at least as strong."""
        if obstacle is None or effect <= self.effect:
            return self
        return replace(self, obstacle=obstacle, effect=effect, needs_person=needs_person)

    def must_halt(self, *, is_out: bool) -> bool:
        """Whether the obstacle stops work that has begun. ``is_out``: the VM is out of service.

        A VM that repair has given up and may not delete comes back: its drain hooks would hide that it has recovered.
        """
        is_completed = is_out and not self.is_given_up
        return self.effect >= (Effect.FORBIDS if is_completed else Effect.HALTS)

    @property
    def is_given_up(self) -> bool:
        """Whether a repair has no attempt left but to replace the VM."""
        return self.reason is Reason.UNHEALTHY and self.action is Action.REPLACE

    @property
    def is_forbidden_request(self) -> bool:
        """Whether a person has asked for work that a protection of this VM forbids. The plan lists that as blocked."""
        is_on_vm = self.obstacle is not None and bool(self.obstacle.instance)
        return self.reason is Reason.ASKED and self.effect is Effect.FORBIDS and is_on_vm

    def proposal(self, kind: Kind) -> Proposal:
        """Return what the gate is asked. Work that a notice hurries has the limits of a notice, unless it is forbidden."""
        is_hurried = self.is_imminent and self.effect is not Effect.FORBIDS
        reason = Reason.EVICTION_NOTICE if is_hurried else self.reason
        return Proposal(self.member, kind, reason, self.why, self.action)

    def has_begun(self, record: DisruptionRecord | None) -> bool:
        """Whether a record is for this work. A replacement continues if only its reason changes, unless the VM may still recover."""
        if record is None or record.waits or record.action is not self.action:
            return False
        return record.reason is self.reason or (
            self.action is Action.REPLACE and record.reason in REPLACEMENTS and not self.is_in_grace
        )


@once_per_context
def present_records(context: PlanningContext) -> Mapping[str, DisruptionRecord]:
    """Return the records by VM name, without the times of requests that this process knows were not carried out."""
    return {
        name: replace(record, acted_at=None) if _is_repeated(context, name, record) else record
        for name, record in context.disruption_records.items()
    }


def _is_repeated(context: PlanningContext, name: str, record: DisruptionRecord) -> bool:
    failure = failure_of(context.memory, name, record.action)
    if failure is None or record.acted_at is None or record.action is Action.UPDATE:
        return False
    if failure.is_doubtful:
        members = (one for one in context.observed.owned if one.name == name)
        if any(record.is_in_progress(one.instance, context.now) for one in members):
            return False
    is_latest = failure.at > next_minute(record.acted_at) - timedelta(minutes=1)
    return is_latest and is_repeated(record.reason, failure)


def begun(context: PlanningContext, reason: Reason) -> list[tuple[Member, DisruptionRecord]]:
    """Return the VMs that are marked for a reason, with their records, including requests that wait."""
    records = present_records(context)
    if not any(record.reason is reason for record in records.values()):
        return []
    found = ((one, records.get(one.name)) for one in context.by_phase.active)
    return [(one, record) for one, record in found if record and record.reason is reason]
