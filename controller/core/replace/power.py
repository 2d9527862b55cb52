"""Whether a person may stop or restart a VM now: enough others must serve meanwhile."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.phase import Answer
from controller.core.safety.quorum import voting_group
from providers.base import PowerOperation, Priority, ProvisioningState

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def refusal(context: PlanningContext, member: Member, operation: PowerOperation) -> str:
    """Return why an operation should not be made now, or an empty text.

    One VM of each pool may be missing, and never the last one that serves.
    """
    is_spot = member.instance.priority is Priority.SPOT
    if operation is PowerOperation.DEALLOCATE and is_spot:
        return "a deallocated Spot VM looks evicted, so it would be replaced and deleted"
    is_needed = context.serving.get(member.name) is not Answer.NO and member.name in context.pools
    if operation is PowerOperation.START or not is_needed:
        return ""
    return _too_few(context, member) or _majority_at_risk(context, member)


def _too_few(context: PlanningContext, member: Member) -> str:
    pool = context.pools[member.name]
    others = [
        one
        for one in context.members_of(pool, context.by_phase.staying)
        if one.name != member.name and _serves(context, one)
    ]
    if not others:
        return "no other VM would serve"
    if len(others) < pool.replicas - 1:
        where = f" of pool {pool.name}" if pool.name else ""
        words = f"without it, {len(others)} of {pool.replicas} VMs{where} would serve"
        return f"{words}; only one may be unavailable at a time"
    return ""


def _serves(context: PlanningContext, member: Member) -> bool:
    """Whether a VM certainly serves. One that is being restarted may still be shown as running."""
    is_settled = member.instance.provisioning_state is ProvisioningState.SUCCEEDED
    return is_settled and context.serving[member.name] is Answer.YES


def _majority_at_risk(context: PlanningContext, member: Member) -> str:
    if context.fleet.quorum is None:
        return ""
    blocker = voting_group(context, context.by_phase.staying).blocker(member)
    return blocker.detail if blocker else ""
