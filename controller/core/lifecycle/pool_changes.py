"""What happens to VMs whose pool was introduced, renamed or removed by an edit.

VMs that now count towards another pool get its tag. VMs of a removed pool that fit no other one are kept until their
deletion is approved: a merge can remove a pool by mistake, and its VMs may hold data.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import key_of
from controller.core.disruption.quarantine_record import read_entries
from controller.core.model.availability import Answer, depends_on_unknown_power
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Delete, Operate, Tag, Victim
from controller.core.model.tags import POOL
from controller.core.protection.approvals import needed_approval
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.protection.locks import read_only_lock
from controller.core.protection.quorum import voting_group
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

MAX_TAGS_PER_PASS = 50


def tag_members(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each VM that stays and whose tag does not name its pool."""
    deleted = {member.name for member in (*draft.deleted, *context.adopting)}
    steps: list[Tag] = []
    for member in (*context.by_phase.active, *context.by_phase.failed):
        pool = context.pools[member.name].name
        if (member.pool or "") == pool or member.name in deleted:
            continue
        lock = read_only_lock(context.fleet.ref.instance_id(member.name), context.observed.locks)
        if lock is None:
            why = (
                f"it counts towards pool {pool} from now on"
                if pool
                else "the fleet has no pools any more"
            )
            steps.append(Tag(member.name, {POOL: pool or None}, Reason.POOL_CHANGED, why))
    draft.add_steps(steps[:MAX_TAGS_PER_PASS])


def remove_members(
    context: PlanningContext,
    draft: PlanDraft,
    early: Callable[[], Collection[Member]],
) -> list[Member]:
    """Delete the VMs of removed pools if that is approved, and report them otherwise. Return those that go into quarantine instead.

    As many serving VMs are kept as other pools lack: they may stand in for these. ``early`` returns those that are
    deleted nevertheless. In a quorum fleet they are voters like all others, so its majority is kept, too.
    """
    if not context.by_phase.outside:
        return []
    approval = needed_approval(context)
    is_approved = approval is not None and approval.removes_pool and approval.given
    lacking = _lacking(context)
    may_be_early = is_approved and lacking and not context.fleet.quorum
    first = {one.name for one in early()} if may_be_early else set()
    kept = _substitutes(context, lacking.total(), first)
    deleted = {one.name for one in draft.deleted}
    present = (*context.by_phase.active, *context.by_phase.outside)
    voters = voting_group(context, [one for one in present if one.name not in deleted])
    victims: list[Victim] = []
    requested, for_quarantine = read_entries(context.observed), []
    for member in context.by_phase.outside:
        blocker = context.blockers.by_name.get(member.name)
        why = f"its pool {member.pool} is no longer in the spec"
        if blocker:
            draft.blocked.append(
                Blocked(blocker.reason, blocker.detail, member.name, blocker.until)
            )
        elif not is_approved:
            draft.blocked.append(Blocked(Prevented.APPROVAL, f"{why}, so it is kept", member.name))
        elif member.name in kept:
            name = next(iter(lacking))
            others = f"all VMs of pool {name}" if name else "all VMs of the fleet"
            words = f"{why}, and its deletion is approved; it is kept until {others} serve"
            draft.blocked.append(Blocked(Prevented.AVAILABILITY, words, member.name))
        elif context.fleet.quorum and (needed := voters.blocker(member) or _restart(draft)):
            draft.blocked.append(Blocked(needed.reason, needed.detail, member.name))
        elif key_of(member) in requested:
            for_quarantine.append(member)
        else:
            voters = voters.without(member)
            victims.append(Victim(member.name, why))
            draft.deleted.append(member)
    if victims:
        draft.add_step(Delete(Reason.POOL_REMOVED, tuple(victims), inferred=False))
    return for_quarantine


def _substitutes(context: PlanningContext, needed: int, early: Collection[str]) -> set[str]:
    """Return the VMs of removed pools that are kept because ``needed`` others are missing.

    Those that certainly serve come first. One without a power state may be off, so it does not replace another.
    """
    may_serve = [
        one
        for answer in (Answer.YES, Answer.UNKNOWN)
        for one in context.by_phase.outside
        if context.serving[one.name] is answer
        and one.name not in early
        and context.blockers.may_delete(one.name)
    ]
    kept: set[str] = set()
    for member in may_serve:
        if needed > 0:
            kept.add(member.name)
            needed -= not depends_on_unknown_power(member.instance)
    return kept


def _restart(draft: PlanDraft) -> DeletionBlocker | None:
    """Return that this plan takes a voter out of service."""
    for step in draft.steps:
        if isinstance(step, Operate) and step.action not in {Action.UPDATE, Action.START}:
            words = f"{step.instance} is being changed, and only one voter may change at a time"
            return DeletionBlocker(Prevented.QUORUM, words)
    return None


def _lacking(context: PlanningContext) -> Counter[str]:
    """Count the serving VMs that pools of the spec lack, by pool name."""
    desired = Counter({pool.name: pool.count for pool in context.fleet.pools})
    return desired - Counter(
        context.pools[member.name].name
        for member in context.by_phase.active
        if context.serving[member.name] is Answer.YES
    )
