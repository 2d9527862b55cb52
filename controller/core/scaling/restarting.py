"""A scale-in waits for a VM that is starting, or that Evenkeel is restarting or has drained for other work.

For those minutes the floor keeps all others, so this VM would be deleted whatever its zone.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.gate.kept_promises import find_helpers
from controller.core.lifecycle.availability import is_ordinary_start
from controller.core.model.availability import Answer
from controller.core.model.reasons import Prevented, Reason
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.rollout.failures import progress_deadline
from controller.core.rollout.members import is_outdated
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


@dataclass(frozen=True, slots=True)
class _Surplus:
    """The ``size`` of a pool's surplus, and by domain its VMs and those of them that may be deleted."""

    size: int
    counts: Counter[str]
    choices: Counter[str]

    def spares(self, domain: str, going: int) -> bool:
        """Whether fuller domains have so many VMs to give that the scale-in takes fewer than ``going`` from this one."""
        # The last of them has its turn when no other domain has more than this.
        level = self.counts[domain] - going + 1
        above = Counter({one: count - level for one, count in self.counts.items()})
        return self.size <= (above & self.choices).total()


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
        """Whether the scale-in does not need all drained VMs of its domain."""
        context, pool = self.context, self.context.pools[member.name]
        helpers = find_helpers(context, context.by_phase.active) - {member.name}
        own = context.members_of(
            pool, (vm for vm in context.by_phase.active if vm.name not in helpers)
        )
        surplus, domain = _surplus(context, pool, own), context.topology.domain_of(member)
        if all(surplus.counts[one] <= surplus.counts[domain] for one in surplus.choices):
            return False
        marked = ((vm, context.disruption_records.get(vm.name)) for vm in own)
        drained = context.domains(vm for vm, record in marked if record and record.has_no_traffic)
        return surplus.spares(domain, drained[domain])

    def without(self, member: Member) -> NotRestarting:
        """Return the same rule: it does not depend on other deletions."""
        del member
        return self


@dataclass(frozen=True, slots=True)
class NotStarting:
    """Keeps the starting VMs that an even spread needs. ``deleted`` counts the victims so far, by pool name and domain."""

    context: PlanningContext
    awaited: Mapping[str, _Surplus]
    deleted: Counter[tuple[str, str]] = field(default_factory=Counter)

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is kept; None if it may be deleted."""
        if member.name not in self.awaited:
            return None
        pool, domain = self._place(member)
        if not self.awaited[member.name].spares(domain, self.deleted[pool, domain] + 1):
            return None
        return DeletionBlocker(Prevented.IN_PROGRESS, "the scale-in chooses when it has started")

    def without(self, member: Member) -> NotStarting:
        """Return the rule after the deletion of a VM."""
        return replace(self, deleted=self.deleted + Counter([self._place(member)]))

    def _place(self, member: Member) -> tuple[str, str]:
        return self.context.pools[member.name].name, self.context.topology.domain_of(member)


def scale_in_rule(context: PlanningContext) -> NotRestarting | None:
    """Return the rule for marked VMs, if there are any. Slots name the VMs that go."""
    is_needed = context.disruption_records and context.fleet.identity is None
    return NotRestarting(context) if is_needed else None


def rule_for_starting(context: PlanningContext) -> NotStarting | None:
    """Return the rule for starting VMs, if a pool with a surplus has any that are worth the wait."""
    if context.fleet.identity or not context.surplus():
        return None
    apart = find_helpers(context, context.by_phase.active) | context.decisions.replacing.keys()
    lasting = [vm for vm in context.by_phase.active if vm.name not in apart]
    awaited: dict[str, _Surplus] = {}
    for pool in context.fleet.pools:
        own = context.members_of(pool, lasting)
        if (surplus := _surplus(context, pool, own)).size > 0:
            awaited |= {vm.name: surplus for vm in own if _is_worth_the_wait(context, pool, vm)}
    return NotStarting(context, awaited) if awaited else None


def _is_worth_the_wait(context: PlanningContext, pool: Pool, member: Member) -> bool:
    """Whether a VM is starting, and nothing but that speaks for its deletion."""
    return (
        is_ordinary_start(context, member)
        and member.name not in context.disruption_records
        and not context.fleet.scale_in.names(member.name)
        and context.topology.domain_of(member) in context.topology.eligible
        and not is_outdated(context.as_wanted(pool), member)
    )


def _surplus(context: PlanningContext, pool: Pool, own: Sequence[Member]) -> _Surplus:
    size = sum(vm.name not in context.lost for vm in own) - pool.count
    choices = context.domains(vm for vm in own if context.blockers.may_delete(vm.name))
    return _Surplus(size, context.domains(own), choices)
