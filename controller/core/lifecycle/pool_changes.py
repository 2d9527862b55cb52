"""What happens to VMs whose pool was introduced, renamed or removed by an edit.

VMs that now count towards another pool get its tag. VMs of a removed pool that fit no other one are kept until their
deletion is approved: a merge can remove a pool by mistake, and its VMs may hold data.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import key_of
from controller.core.disruption.order import state_rank
from controller.core.disruption.quarantine_record import read_entries
from controller.core.gate.gate import Gate
from controller.core.gate.ledger import ledger_for_removed_pools
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model.reasons import Reason
from controller.core.model.steps import Tag
from controller.core.model.tags import FORMER_POOL, POOL, TAG_LIMIT
from controller.core.protection.approvals import needed_approval
from controller.core.protection.locks import read_only_lock
from controller.core.rollout.members import has_size

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

MAX_TAGS_PER_PASS = 50


def tag_members(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each VM that stays and whose tags do not name its pool, or name a former one that exists again."""
    deleted = {member.name for member in (*draft.deleted, *context.adopting)}
    with_size: list[Tag] = []
    other_size: list[Tag] = []
    with_role = context.observed.with_role
    present = {pool.name for pool in context.fleet.pools}
    for member in (*context.by_phase.active, *context.by_phase.failed, *with_role):
        pool = context.pool_of(member)
        if pool is None or member.name in deleted:
            continue
        # The VMs of a new pool with an old name must not follow those of the old one when it is removed.
        found = member.instance.tags
        is_reused = FORMER_POOL in found and found[FORMER_POOL] in present
        is_moved = (member.pool or "") != pool.name
        if not (is_reused or is_moved):
            continue
        if read_only_lock(context.fleet.ref.instance_id(member.name), context.observed.locks):
            continue
        tags: dict[str, str | None] = {FORMER_POOL: None} if is_reused else {}
        why = "the name of its former pool is in use again"
        if is_moved:
            why = (
                f"it counts towards pool {pool.name} from now on"
                if pool.name
                else "the fleet has no pools any more"
            )
            tags[POOL] = pool.name or None
            # VMs that get their tag in a later pass must still find where this one has gone.
            if member.pool and len(found) < TAG_LIMIT:
                tags[FORMER_POOL] = member.pool
        steps = with_size if has_size(pool, member) else other_size
        steps.append(Tag(member.name, tags, Reason.POOL_CHANGED, why))
    # A VM of another size finds its pool only while that has no VMs of its own.
    draft.add_steps([*other_size, *with_size][:MAX_TAGS_PER_PASS])


def former_names(context: PlanningContext) -> dict[str, str]:
    """Return the former name of each pool whose VMs still have it.

    After a merge, it is the name that most of them have.
    A new VM carries that name too. Otherwise the pool would no longer be new, and VMs whose tags cannot be written would not fit it.
    """
    members = (*context.by_phase.active, *context.observed.with_role)
    moves = Counter(
        (pool.name, vm.pool)
        for vm in members
        if vm.owned and vm.pool and (pool := context.pool_of(vm)) and vm.pool != pool.name
    )
    return dict(move for move, _ in reversed(moves.most_common()))


def remove_members(
    context: PlanningContext,
    draft: PlanDraft,
    early: Callable[[], Collection[Member]],
) -> list[Member]:
    """Delete the VMs of removed pools if that is approved, and report them otherwise. Return those that go into quarantine instead.

    ``early`` returns those that go before the VMs of other pools serve, because these need their room.
    """
    outside = context.by_phase.outside
    if not outside:
        return []
    gate = Gate(draft, ledger_for_removed_pools(context))
    approval = needed_approval(context)
    may_be_early = approval is not None and approval.given and not context.fleet.quorum
    first = {member.name for member in early()} if may_be_early else set()
    requested = read_entries(context.observed)
    admitted: list[Proposal] = []
    for_quarantine: list[Member] = []
    marked = context.marked_for_scale_in

    def rank(vm: Member) -> tuple[bool, int, bool]:
        """The last ones are kept, and those should be the best. A begun drain goes on, or two VMs would take turns."""
        return vm.name not in first, state_rank(context, vm), vm.name not in marked

    newest_first = outside[::-1]
    for member in sorted(newest_first, key=rank):
        why = f"its pool {member.pool} is no longer in the spec"
        is_early = member.name in first
        proposal = Proposal(member, Kind.POOL_REMOVAL, Reason.POOL_REMOVED, why, early=is_early)
        if key_of(member) in requested and not gate.refusal(proposal):
            # It is not deleted, but stands in for no other VM any more.
            gate.ledger = gate.ledger.after(proposal)
            for_quarantine.append(member)
        elif gate.admit_or_report(proposal):
            admitted.append(proposal)
    gate.delete(sorted(admitted, key=lambda proposal: proposal.member.name))
    return for_quarantine
