"""Keeps the tags of substitutes true: a successor inherits ``evenkeel-substitute-for``, and a VM that stays for good loses its tag."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.cleanup.orphans import all_members_present
from controller.core.disruption.work import is_kept_drained
from controller.core.gate.kept_promises import earlier_sizes
from controller.core.gate.proposal import WORK
from controller.core.lifecycle import tag_copies
from controller.core.model.availability import Answer
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.core.model.steps import Create, Install, Operate, Tag
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.rollout.member_tags import MAX_PER_PASS, may_tag
from controller.core.scaling import misplaced_helpers
from controller.core.scaling.substitutes import find_doubles
from controller.core.zone_loss import lost

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def pass_on(context: PlanningContext, draft: PlanDraft) -> None:
    """Make the successors of substitutes substitutes too. Otherwise the scale-in after the outage would delete other VMs."""
    originals = _originals(context)
    for index, step in enumerate(draft.steps if originals else ()):
        if not (isinstance(step, Create) and step.reason in REPLACEMENTS):
            continue
        if original := originals.get(step.replaces or ""):
            draft.replace_step(index, replace(step, substitute_for=original))


def remove_tags(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each VM that was created for another one and has got a place of its own, unless a lost VM lacks a substitute.

    With its tag, a scale-in would delete it whatever the spread, and a cost limit would not count it. With
    ``evenkeel-substitute-for``, any later fault of the original VM would also be taken for the failure of its zone.
    """
    active = context.by_phase.active
    doubles = find_doubles(context, active)
    stale = dict.fromkeys(_originals(context), SUBSTITUTE_FOR)
    pools = context.pools
    for member in active:
        original = member.instance.tags.get(REPLACES)
        if not original or original in context.disruption_records:
            continue
        # In another pool than its original, a successor has a place of its own.
        is_apart = original in pools and pools[original].name != pools[member.name].name
        if is_apart or member.name in doubles:
            stale.setdefault(member.name, REPLACES)
    # The room that lost VMs leave is theirs, also if they are in another zone. So is that of VMs without their tags.
    if not stale or context.unclaimed or context.lost - lost.substitutes(context).keys():
        return
    # A list that lacks VMs shows room that the pool does not have.
    is_known = context.memory.all_known_below is not None
    if not (is_known or all_members_present(context.fleet, context.observed)):
        return
    gone = {one.name for one in draft.deleted}
    busy = gone | {
        step.instance for step in draft.steps if isinstance(step, Tag | Install | Operate)
    }
    busy |= context.unaffordable | _lost_with_substitutes(context)
    # After a move that a promise is owed, a substitute must go before the other VMs of its domain.
    busy.update(_in_domains_to_shrink(context, draft))
    # While other VMs come and go, the place that a helper has taken may yet get a better one.
    is_changing = draft.placed or context.by_phase.deleting or context.decisions.replacing
    if is_changing or context.surplus():
        gaps = {vm.name for vm in draft.deleted if _leaves_gap(context, vm)}
        busy.update(vm.name for vm in misplaced_helpers.find_misplaced(context, gaps))
    # Whether a VM fits under a cost limit is decided when the work on the first VM of its place is over.
    if context.observed.costs:
        busy |= {name for name, first in doubles.items() if first in context.disruption_records}
    # The next pass may want another count. But if a deletion failed, a cost limit would then allow both VMs.
    certain = () if context.observed.costs else draft.deleted
    # A lost VM is no part of the surplus, so its deletion does not make that smaller.
    counted = (one for one in certain if one.name not in context.lost)
    replaced = (one for one in counted if draft.admitted[one.name].kind & WORK)
    too_many = context.surplus() - Counter(context.pools[one.name].name for one in replaced)
    why = "it is no longer a substitute: its pool has room for it"
    steps = [
        Tag(one.name, {stale[one.name]: None}, Reason.SUBSTITUTE_KEPT, why)
        for one in active
        if one.name in stale and one.name not in busy
        if not too_many[context.pools[one.name].name] and may_tag(context, one)
        if not tag_copies.obstacle(context, one, {})
    ]
    draft.add_steps(steps[:MAX_PER_PASS])


def _leaves_gap(context: PlanningContext, deleted: Member) -> bool:
    """Whether a VM was out of service already, so that it went without a look at where its successor is."""
    return context.health.get(deleted.name) is not Answer.YES or is_kept_drained(context, deleted)


def _in_domains_to_shrink(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """Yield the VMs in the fullest domains of each pool, or of the voters, if their promise is owed a move."""
    gone = {vm.name for vm in draft.deleted}
    left = [vm for vm in context.by_phase.active if vm.name not in gone]
    for pool in earlier_sizes(context, draft.deleted, Counter()):
        group = [vm for vm in left if context.fleet.quorum or context.pools[vm.name].name == pool]
        counts = context.domains(group)
        most = max(counts.values(), default=0)
        yield from (vm.name for vm in group if counts[context.topology.domain_of(vm)] == most)


def _originals(context: PlanningContext) -> dict[str, str]:
    """Return the VM for which each substitute was created, by the name of the substitute, if that VM or an earlier substitute exists."""
    named = {one.name: one.instance.tags.get(SUBSTITUTE_FOR, "") for one in context.by_phase.active}
    if not any(named.values()):
        return {}
    later = {one.name for one in lost.substitutes(context).values()}
    return {new: old for new, old in named.items() if old in named or new in later}


def _lost_with_substitutes(context: PlanningContext) -> set[str]:
    """Return the lost VMs and those that stand in for them, by their tags or in fact."""
    tagged = (new for new, old in _originals(context).items() if old in context.lost)
    standing_in = (
        new.name for old, new in lost.substitutes(context).items() if old in context.lost
    )
    return {*context.lost, *tagged, *standing_in}
