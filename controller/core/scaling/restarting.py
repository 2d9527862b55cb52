"""A scale-in waits for a VM that Evenkeel is restarting, or has drained for other work.

For those minutes the floor keeps all others, so this VM would be deleted whatever its zone.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.gate.kept_promises import find_helpers
from controller.core.model.availability import Answer
from controller.core.model.reasons import Prevented, Reason
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.rollout.failures import progress_deadline
from controller.spec.values import Action

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


@dataclass(frozen=True, slots=True)
class NotRestarting:
    """Keeps the VMs that will serve again in a moment, unless the spec leaves no choice."""

    context: PlanningContext

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is kept; None if it may be deleted."""
        context, name = self.context, member.name
        record = context.disruption_records.get(name)
        is_named = context.fleet.scale_in.names(name)
        if record is None or is_named or context.pools[name].count == 0:
            return None
        # A VM that is changed in place goes on serving.
        if context.health[name] is Answer.NO or record.action is Action.UPDATE:
            return None
        # A drained VM is the cheapest to delete, unless the spread needs it.
        if record.has_no_traffic and (record.stays_drained or not self._is_scarce(member)):
            return None
        until = record.acted_at and record.acted_at + progress_deadline(context.fleet)
        if until and context.now < until and record.is_in_progress(member.instance, context.now):
            words = f"the scale-in chooses when its {record.action} has ended"
            return DeletionBlocker(Prevented.IN_PROGRESS, words, until)
        is_for_work = record.acted_at or not (
            record.reason is Reason.SCALE_IN or record.is_by_person
        )
        is_returning = record.restoring or (record.drained_at and is_for_work)
        if is_returning and context.health[name] is Answer.YES:
            words = "the scale-in chooses when it has its traffic again"
            return DeletionBlocker(Prevented.IN_PROGRESS, words)
        return None

    def _is_scarce(self, member: Member) -> bool:
        """Whether fuller domains have so many VMs to give that the scale-in does not need all drained ones of its domain."""
        context, pool = self.context, self.context.pools[member.name]
        helpers = find_helpers(context, context.by_phase.active) - {member.name}
        lasting = (vm for vm in context.by_phase.active if vm.name not in helpers)
        own = context.members_of(pool, lasting)
        counts, domain = context.domains(own), context.topology.domain_of(member)
        choices = context.domains(vm for vm in own if context.blockers.may_delete(vm.name))
        if all(counts[one] <= counts[domain] for one in choices):
            return False
        marked = ((vm, context.disruption_records.get(vm.name)) for vm in own)
        drained = context.domains(vm for vm, record in marked if record and record.has_no_traffic)
        # The last drained VM of the domain has its turn when no other domain has more than this.
        level = counts[domain] - drained[domain] + 1
        elsewhere = sum(min(choices[one], max(0, counts[one] - level)) for one in choices)
        return sum(vm.name not in context.lost for vm in own) - pool.count <= elsewhere

    def without(self, member: Member) -> NotRestarting:
        """Return the same rule: it does not depend on other deletions."""
        del member
        return self


def scale_in_rule(context: PlanningContext) -> NotRestarting | None:
    """Return the rule, if any VM is marked. Slots name the VMs that go."""
    is_needed = context.disruption_records and context.fleet.identity is None
    return NotRestarting(context) if is_needed else None
