"""Whether an edit of the spec needs an approval, and when that is used up.

The edit is approved, not the victims of one pass, so the answer follows from the facts alone, before any step.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import has_open_edit, read_counts
from controller.core.context.planning_context import once_per_context
from controller.core.lifecycle import adoption
from controller.core.model.tags import APPROVED
from controller.core.protection import large_removal
from controller.core.protection.approval_tokens import (
    Cause,
    UsedApprovals,
    approval_for,
    format_used,
    parse,
    read_approvals,
    token_in_direction,
)
from controller.core.protection.limits import (
    APPROVAL_COUNT,
    APPROVAL_SHARE_PERCENT,
    is_large_deletion,
)
from controller.core.protection.requested_removal import (
    evicted_of_emptied_pools,
    judged_removal,
    requested_removal,
    size_before,
    unused_successors,
)
from controller.spec.values import Direction
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.steps import Approval, Plan
    from controller.spec.values import Fleet


@once_per_context
def needed_approval(context: PlanningContext) -> Approval | None:
    """Return the approval that the VMs which the spec removes need, given or not; None if they need none."""
    removed, members = judged_removal(context), size_before(context)
    fleet, now, used = context.fleet, context.now, read_used(context)
    # Only what an edit removes is a part of the deletions in other fleets.
    by_edit = max(0, removed - unused_successors(context)) if removed else 0
    evicted = len(evicted_of_emptied_pools(context)) if by_edit and not fleet.absent else 0
    outside = 0 if fleet.absent or fleet.suspended else len(context.by_phase.outside)
    must_wait = large_removal.must_wait(
        fleet, context.observed, by_edit, used, now, evicted=evicted
    )
    was_large = by_edit > 0 and large_removal.waits_with_removed_pool(fleet, context.observed, used)
    needed = approval(
        fleet,
        removed,
        members,
        used,
        now,
        cause=Cause.AUTOSCALE if has_open_edit(fleet, context.observed) else Cause.REQUESTED,
        adopted=adoption.surplus(context),
        outside=outside,
        in_large_removal=must_wait,
    )
    if not was_large or (needed and needed.holds_scale_in):
        return needed
    # The token stays the same without the VMs of the pool, because a person may be about to give it.
    reason = needed.why if needed else "the edit was large with the pool that it removes"
    why = f"{removed + outside} of {members} VMs would be deleted: {reason}"
    return replace(approval_for(fleet, Cause.POOL_REMOVED, why, used, now), removes_pool=True)


def is_scale_in_unapproved(context: PlanningContext) -> bool:
    """Whether surplus VMs, or those of a fleet that is to be deleted, wait for an approval."""
    needed = needed_approval(context)
    return needed is not None and needed.holds_scale_in and not needed.given


def is_put_to_use(context: PlanningContext, plan: Plan) -> bool:
    """Whether a plan acts on an edit without deleting a VM: it lets the count fall, or switches old VMs off."""
    is_migrating = plan.migration is not None and plan.migration.is_moving
    is_lower_count = has_open_edit(context.fleet, context.observed)
    return requested_removal(context) > 0 and (is_migrating or is_lower_count)


def read_used(context: PlanningContext) -> UsedApprovals:
    """Return the approvals of the scale set. Adopting VMs ends the one in use, which was given without them."""
    used = read_approvals(context.fleet, context.observed)
    return replace(used, since=None) if context.adopting else used


def _what_limits(fleet: Fleet, members: int) -> str:
    """Name the number that leaves no room for this many VMs."""
    if fleet.replicas >= members and any(pool.wanted.override is not None for pool in fleet.pools):
        return "the override"
    return "minReplicas" if any(pool.autoscale for pool in fleet.pools) else "spec.replicas"


def approval(  # noqa: PLR0913 -- optional parameters are keywords
    fleet: Fleet,
    removed: int,
    members: int,
    used: UsedApprovals,
    now: datetime,
    *,
    cause: Cause = Cause.REQUESTED,
    adopted: int = 0,
    outside: int = 0,
    in_large_removal: bool = False,
) -> Approval | None:
    """The approval that deleting ``removed`` of ``members`` VMs on request needs; None if it needs none.

    ``adopted`` of them are only surplus because ``spec.adopt`` adds VMs. Those always need one, and so do deletions that
    are part of a large removal over several fleets or several edits, and the VMs ``outside`` all pools, whose pool is no
    longer in the spec. The approval of the latter is asked for when no other one is needed. It also holds the
    ``removed`` VMs if the edit is large with both.
    """
    words = f"{removed} of {members} VMs would be deleted"
    if removed and adopted:
        field = _what_limits(fleet, members)
        why = f"{words}, {adopted} of them because spec.adopt adds VMs; set {field} to {members} to keep all"
        is_large = in_large_removal or is_large_deletion(removed + outside, members)
        needed = approval_for(fleet, Cause.ADOPTION, why, used, now)
        return replace(needed, in_large_removal=is_large)
    large = f"more than {APPROVAL_SHARE_PERCENT} % and more than {APPROVAL_COUNT}"
    if is_large_deletion(removed, members):
        return approval_for(fleet, cause, f"{words}, which is {large}", used, now)
    if removed and in_large_removal:
        # The total would change, and the message with it, whenever another fleet is approved.
        why = f"{words}; with the other VMs that go or have gone in all fleets it is {large}"
        needed = approval_for(fleet, cause, why, used, now)
        return replace(needed, in_large_removal=True)
    if outside:
        vms = "VM is" if outside == 1 else "VMs are"
        why = (
            f"{outside} {vms} in a pool that is no longer in the spec; "
            "restore the pool, or approve the deletion"
        )
        is_large = removed > 0 and is_large_deletion(removed + outside, members)
        if is_large:
            why = f"{removed + outside} of {members} VMs would be deleted, which is {large}: {why}"
        needed = approval_for(fleet, Cause.POOL_REMOVED, why, used, now)
        return replace(needed, removes_pool=True, holds_scale_in=is_large)
    return None


def is_unfinished(context: PlanningContext, used: UsedApprovals) -> bool:
    """Whether the deletion under the approval in use is still wanted and has VMs left, even if none can be deleted now."""
    fleet, in_use = context.fleet, used.in_use(context.now)
    if not in_use:
        return False
    is_paused = fleet.migration is not None and fleet.migration.direction is Direction.PAUSED
    before_pause = (
        token_in_direction(
            fleet, used.number_for(fleet, Cause.REQUESTED) - 1, Cause.REQUESTED, direction
        )
        for direction in (Direction.FORWARD, Direction.BACK)
    )
    if is_paused and not fleet.absent and in_use in before_pause:
        return True
    is_wanted = approval_for(fleet, Cause.REQUESTED, "", used, context.now).token == in_use
    if fleet.absent:
        return is_wanted and bool(context.by_phase.live)
    return is_wanted and (bool(context.surplus()) or _shrinks_with_adopted_vm(context))


def _shrinks_with_adopted_vm(context: PlanningContext) -> bool:
    """Whether a pool is between two steps back from an override, the next of which would need this approval again.

    With ``autoscale``, nothing tells these steps from falling demand, which has no end.
    """
    entries = read_counts(context.fleet, context.observed)
    return any(
        adoption.is_added(context, vm)
        for pool in context.fleet.pools
        if pool.autoscale is None and pool.name in entries
        if entries[pool.name].state.override is None and pool.count > pool.replicas
        for vm in context.members_of(pool, context.by_phase.live)
    )


def new_tag_value(
    needed: Approval | None,
    tags: Mapping[str, str],
    now: datetime,
    *,
    complete: bool,
    unfinished: bool = False,
    adopts: bool = False,
) -> str:
    """Return the new value of the tag ``evenkeel-approved``; empty if it stays as it is.

    ``complete``: no VM is to be deleted or being deleted. Then the approval in use ends, unless it is still needed or its
    deletion is ``unfinished``, and a new one is not used up yet. It also ends if the plan ``adopts`` VMs.
    """
    used = parse(tags.get(APPROVED))
    is_given = needed is not None and needed.given
    is_used_now = is_given and not complete
    if (complete and not is_given) or (adopts and not is_used_now):
        return format_used(replace(used, since=None)) if used.since and not unfinished else ""
    if complete or needed is None or not is_given or needed.token == used.in_use(now):
        return ""
    return format_used(UsedApprovals(used.count + 1, (needed.token, *used.tokens), now))


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
