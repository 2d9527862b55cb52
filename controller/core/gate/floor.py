"""The floor: how many VMs must stay available when one is taken out of service.

Each wanted VM that is not available counts against ``maxUnavailable``, whatever the cause. A VM with an available successor
needs none of that budget. It waits only while another VM is on its way back, and never for one that will not come back.
"""

from __future__ import annotations

from functools import partial, reduce
from typing import TYPE_CHECKING

from controller.core.disruption.budget import budget_of, fleet_budget
from controller.core.disruption.work import needs_substitute, substitutes_in
from controller.core.gate.counts import ServingCounts
from controller.core.gate.proposal import WORK, Kind
from controller.core.model.availability import Answer, depends_on_unknown_power
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.stateful.names import has_surplus_slot
from controller.spec.values import Action

if TYPE_CHECKING:
    from controller.core.gate.ledger import Ledger
    from controller.core.gate.proposal import Proposal
    from controller.core.model.observed import Member

_SUCCESSOR_FIRST = frozenset({Reason.MISPLACED, Reason.SPOT_RETURN, Reason.EVICTION_NOTICE})
"""Reasons that never use ``maxUnavailable``: the VM works, and only a successor improves anything."""


def shortage(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """Return that too few other VMs are available, in the pool or in the fleet."""
    counts = reduce(ServingCounts.without, _in_surplus_slots(ledger, proposal), ledger.counts)
    return counts.shortage(proposal.member, partial(least, ledger, proposal))


def _in_surplus_slots(ledger: Ledger, proposal: Proposal) -> list[Member]:
    """Return the VMs that do not count when a wanted slot is emptied. They lack its data, and are about to go."""
    fleet = ledger.context.fleet
    empties_slot = fleet.identity and proposal.deletes and proposal.kind & WORK
    if not empties_slot or has_surplus_slot(fleet, proposal.member.instance):
        return []
    counted = (vm for vm in ledger.context.by_phase.active if vm.name not in ledger.admitted)
    return [vm for vm in counted if has_surplus_slot(fleet, vm.instance)]


def least(ledger: Ledger, proposal: Proposal, pool: str | None, answer: Answer) -> int:
    """Return how many VMs of a pool, or of the fleet (None), must be left that serve (YES) or may serve (UNKNOWN)."""
    wanted = ledger.wanted[pool]
    if proposal.kind is Kind.SCALE_IN:
        # New VMs of one pool may need the room of another pool's surplus.
        return max(1, wanted - proposal.early) if pool is None and proposal.early else wanted
    allowed = may_be_missing(ledger, proposal, pool)
    if not needs_substitute(ledger.context, proposal.reason, proposal.action):
        # The last VM stays in service, unless none is wanted. An edit that awaits its approval may be a mistake.
        is_emptied = not wanted and not is_scale_in_unapproved(ledger.context)
        return 0 if is_emptied else max(1, wanted - allowed)
    early = 0 if proposal.reason in _SUCCESSOR_FIRST else proposal.early
    # The last one that serves goes first only if the spec allows that all are missing.
    last = 0 if allowed >= _as_in_spec(ledger, pool) else min(1, wanted)
    return max(last, wanted - max(allowed, _excused(ledger, proposal.member, early, pool, answer)))


def may_be_missing(ledger: Ledger, proposal: Proposal, pool: str | None) -> int:
    """Return how many VMs of a pool, or of the fleet (None), may be unavailable during the work of a proposal."""
    context = ledger.context
    if proposal.reason in _SUCCESSOR_FIRST:
        return 0
    if pool is None and proposal.action is Action.DRAIN:
        return context.fleet.count  # Like the command, a person's drain counts each pool alone.
    own = context.pools[proposal.member.name]
    allowed = (
        fleet_budget(context.fleet) if pool is None else budget_of(context.fleet, own)
    ).missing
    return (
        allowed if needs_substitute(context, proposal.reason, proposal.action) else max(1, allowed)
    )


def _as_in_spec(ledger: Ledger, pool: str | None) -> int:
    """Count the VMs that are wanted before a cost limit applies."""
    pools = ledger.context.fleet.pools
    return sum(each.wanted.desired for each in pools if pool in {None, each.name})


def _excused(ledger: Ledger, member: Member, early: int, pool: str | None, answer: Answer) -> int:
    """Count the wanted VMs that go early or are missing for good. Otherwise one of them would stop every replacement."""
    found = early + ledger.lasting[pool, Answer.NO]
    if answer is Answer.YES:
        found += ledger.lasting[pool, Answer.UNKNOWN]
    own = ledger.context.pools[member.name]
    # Without a substitute, the VM may be the surplus that stands in for the VMs of the other pools.
    lacking = ledger.uncreated.total() - ledger.uncreated[own.name]
    if pool is not None or not lacking or not _keeps_substitute(ledger, member, answer):
        return found

    def of_own_pool(pool: str | None, answer: Answer) -> int:
        return 0 if pool is None else _unexcused(ledger, member, early, pool, answer)

    # What other pools lack counts against ``maxUnavailable``, so it is excused only for a VM that uses none of that.
    return found if ledger.counts.shortage(member, of_own_pool) else found + lacking


def _keeps_substitute(ledger: Ledger, member: Member, answer: Answer) -> bool:
    """Whether another VM of its pool is a substitute that serves (YES) or may serve (UNKNOWN), and that the plan does not delete."""
    pool = ledger.context.pools[member.name]
    staying = set(substitutes_in(ledger.context, pool)) - ledger.leaving - {member.name}
    return any(ledger.counts.serving.get(name) in {Answer.YES, answer} for name in staying)


def _unexcused(ledger: Ledger, member: Member, early: int, pool: str | None, answer: Answer) -> int:
    return ledger.wanted[pool] - _excused(ledger, member, early, pool, answer)


def is_missed(ledger: Ledger, member: Member) -> bool:
    """Whether fewer VMs than wanted serve without a VM, apart from those that are missing for good."""
    return ledger.counts.shortage(member, partial(_unexcused, ledger, member, 0)) is not None


def is_last(ledger: Ledger, member: Member) -> bool:
    """Whether no other VM of its pool serves."""
    return ledger.counts.shortage(member, lambda pool, _: min(1, ledger.wanted[pool])) is not None


def stands_in(ledger: Ledger, proposal: Proposal) -> Blocked | None:
    """Return that a VM of a removed pool is kept, because the other pools lack VMs that it may stand in for."""
    context, member = ledger.context, proposal.member
    is_interrupted = member.name in ledger.counts.unseen
    answer = (context.health if is_interrupted else context.serving)[member.name]
    lacking = {
        pool.name: missing
        for pool in context.fleet.pools
        if (missing := pool.count - ledger.counts.available(pool.name)) > 0
    }
    # One without a power state may be off, and a locked one may be there for another purpose.
    others = sum(
        context.serving[other.name] in {Answer.YES, answer}
        for other in context.by_phase.outside
        if other is not member and other.name not in ledger.admitted
        if context.blockers.may_delete(other.name) and not depends_on_unknown_power(other.instance)
    )
    if answer is Answer.NO or proposal.early or others >= sum(lacking.values()):
        return None
    pool = next(iter(lacking))
    awaited = f"all VMs of pool {pool}" if pool else "all VMs of the fleet"
    words = f"{proposal.why}, and its deletion is approved; it is kept until {awaited} serve"
    return Blocked(Prevented.AVAILABILITY, words)
