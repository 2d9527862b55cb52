"""Ends substitutes in a pool that a cost limit keeps below its replicas.

A VM and its substitute count once, so both may exceed the limit for a while. Usually a scale-in deletes one of them in the end.
A pool below its replicas has no scale-in, and the fleet would stay above its limit.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_decisions
from controller.core.cost.planning import allowance
from controller.core.gate.gate import Gate
from controller.core.gate.ledger import Ledger, ledger_for_scale_in
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model.availability import Answer
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.protection.disruption_blockers import is_off_on_purpose

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


@once_per_decisions
def find(context: PlanningContext) -> Mapping[str, Member]:
    """Return the VMs that the limits do not allow to stay, by name, each with the VM that stays in its place."""
    apart = {*context.decisions.replacing, *context.lost}
    counted = {one.name: one for one in context.by_phase.active if one.name not in apart}
    pairs = dict(_pairs(context, counted))
    found: dict[str, Member] = {}
    if not pairs:
        return found
    others = [one for one in counted.values() if one.name not in pairs]
    allowed = allowance(context, others)
    for pool in context.fleet.pools:
        room, refused = pool.count - len(context.members_of(pool, others)), {}
        for one in context.members_of(pool, map(counted.__getitem__, pairs)):
            kind = pool, one.instance.size, one.instance.priority
            # If it was allowed, it stays also with a size that a person has given it.
            has_place = allowed.vacancies(pool)[one.instance.priority] > 0
            if room > 0 and (has_place or allowed.refusal(*kind) is None):
                allowed, room = allowed.after(*kind), room - 1
            else:
                refused[one.name] = pairs[one.name]
        # Without room they are surplus, and the scale-in deletes them.
        found |= refused if room > 0 else {}
    return found


def _pairs(context: PlanningContext, counted: Mapping[str, Member]) -> Iterator[tuple[str, Member]]:
    """Yield the name of each VM that shares its place with another one, with the one that stays.

    That is the original VM, else its successor, else its substitute; but none in a zone that the spec has given up.
    """
    sharing: dict[str, list[Member]] = {}
    for one in sorted(counted.values(), key=lambda one: SUBSTITUTE_FOR in one.instance.tags):
        if name := one.instance.tags.get(SUBSTITUTE_FOR) or one.instance.tags.get(REPLACES):
            sharing.setdefault(name, [counted[name]] if name in counted else []).append(one)
    excluded = context.fleet.placement.excluded
    for members in sharing.values():
        stays, *others = sorted(members, key=lambda one: one.instance.zone in excluded)
        yield from ((one.name, stays) for one in others)


def applies(context: PlanningContext) -> bool:
    """Whether a fleet can have such VMs: it has cost limits, and no slots, whose VMs get no substitutes."""
    return context.observed.costs is not None and not context.fleet.identity


def delete(context: PlanningContext, draft: PlanDraft) -> None:
    """Delete the VMs above the limit, as a scale-in would."""
    found = find(context)
    draft.above_limit = tuple(found)
    if not found:
        return
    gate, undecided = Gate(draft, _ledger(context, found)), dict(_undecided(context, found))
    proposals: list[Proposal] = []
    for member in (vm for vm in context.by_phase.active if vm.name in found):
        stays = found[member.name]
        if why := undecided.get(member.name) or _needed(context, member, stays, found):
            draft.blocked.append(Blocked(why.reason, why.detail, member.name, why.until))
        else:
            words = f"{stays.name} serves in its place, and the cost limit has no room for both"
            proposals.append(Proposal(member, Kind.SCALE_IN, Reason.SCALE_IN, words))
    gate.admit_and_delete(proposals)


def _undecided(
    context: PlanningContext, leaving: Mapping[str, Member]
) -> Iterator[tuple[str, DeletionBlocker]]:
    """Yield the VMs that may fit: a price or another fleet is unknown. They are kept, but not recorded as allowed."""
    apart, active = (
        {*context.decisions.replacing, *context.lost, *leaving},
        context.by_phase.active,
    )
    others = [one for one in active if one.name not in apart]
    allowed = allowance(context, others)
    for pool in context.fleet.pools:
        room = pool.count - len(context.members_of(pool, others))
        for one in context.members_of(pool, (one for one in active if one.name in leaving)):
            after = allowed.after(pool, one.instance.size, one.instance.priority)
            unknown = after.terms.excess(after.allowed)
            if room > 0 and unknown and not after.terms.surely_exceeds(after.allowed):
                allowed, room = after, room - 1
                words = f"it is kept beside {leaving[one.name].name}, because {unknown}"
                yield one.name, DeletionBlocker(Prevented.COST_LIMIT, words)


def _ledger(context: PlanningContext, leaving: Mapping[str, Member]) -> Ledger:
    """Return a ledger that wants that as many VMs of a pool serve as the limits allow."""
    present = [one for one in context.by_phase.active if one.name not in context.lost]
    apart = {*context.decisions.replacing, *leaving}
    allowed = allowance(context, (one for one in present if one.name not in apart))
    desired: dict[str | None, int] = {
        one.name: allowed.count(one.name) for one in context.fleet.pools
    }
    return replace(ledger_for_scale_in(context, present), wanted={None: 0, **desired})


def _needed(
    context: PlanningContext, member: Member, stays: Member, leaving: Mapping[str, Member]
) -> DeletionBlocker | None:
    if context.fleet.quorum:
        return DeletionBlocker(Prevented.QUORUM, "no voter is deleted below the replicas")
    if is_off_on_purpose(context, member):
        words = "it is above the cost limit, but a person has stopped or drained it"
    elif context.serving[stays.name] is not Answer.YES or stays.name in leaving:
        words = f"it is above the cost limit, but is kept until {stays.name} serves in its place"
    else:
        return None
    return DeletionBlocker(Prevented.AVAILABILITY, words)
