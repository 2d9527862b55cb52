"""The gate for a command that stops, restarts or drains one VM at once, without waiting for a pass."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.work import is_only_recorded
from controller.core.gate import floor
from controller.core.gate.ledger import open_ledger
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model.availability import Answer
from controller.core.model.reasons import Reason
from controller.core.model.steps import Operate
from controller.spec.values import Action
from providers.base import Priority, ProvisioningState

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.gate.ledger import Ledger
    from controller.core.model.observed import Member
    from providers.base import Operation


def refusal(context: PlanningContext, member: Member, action: Action) -> str:
    """Return why an action should not be taken now, or an empty text. ``--force`` overrides it.

    One VM of each pool may be missing, or as many as ``maxUnavailable`` allows, but never the last one that serves.
    """
    if action is Action.DEALLOCATE and member.instance.priority is Priority.SPOT:
        return "a deallocated Spot VM looks evicted, so it would be replaced and deleted"
    if action is Action.START:
        return ""
    is_serving = _may_serve(context, member)
    if is_serving and member.name in context.pools:
        proposal = Proposal(member, Kind.DISRUPTION, Reason.ASKED, action=action)
        if too_few := _too_few(_of_others(context, member), proposal):
            return too_few
    # A VM that is drained, or whose pool was removed, may still vote.
    may_vote = (
        is_serving if action is Action.DRAIN else context.health.get(member.name) is not Answer.NO
    )
    return _majority_at_risk(context, member) if may_vote else ""


def operation(member: Member, action: Action, what: str, why: str, request: Operation) -> Operate:
    """Return the step of a command that ``refusal`` or ``--force`` has allowed."""
    return Operate(member.name, action, what, Reason.ASKED, why, request)


def _may_serve(context: PlanningContext, member: Member) -> bool:
    """A VM whose drain is only recorded still has its connections, and keeps them while the floor needs it."""
    record = context.disruption_records.get(member.name)
    has_traffic = record and is_only_recorded(context, member, record)
    return (context.health if has_traffic else context.serving).get(member.name) is not Answer.NO


def _of_others(context: PlanningContext, member: Member) -> Ledger:
    """Return the ledger of the other VMs that are left alone. One that is being restarted may still be shown as running."""
    records = context.disruption_records
    others = [
        other
        for other in context.by_phase.active
        if other.name != member.name
        and other.instance.provisioning_state is ProvisioningState.SUCCEEDED
        and not (other.name in records and records[other.name].has_no_traffic)
    ]
    return open_ledger(context, others)


def _too_few(others: Ledger, proposal: Proposal) -> str:
    pool = others.context.pools[proposal.member.name]
    # A VM that is not known to be available is no better than others that may serve.
    is_unknown = others.context.availability[proposal.member.name].is_unknown
    answer = Answer.UNKNOWN if is_unknown else Answer.YES
    left = others.counts.present.get((pool.name, answer), 0)
    if not left:
        return "no other VM would serve"
    if left >= floor.least(others, proposal, pool.name, Answer.YES):
        return ""
    allowed = floor.may_be_missing(others, proposal, pool.name)
    where = f" of pool {pool.name}" if pool.name else ""
    words = f"without it, {left} of {pool.count} VMs{where} would serve"
    return f"{words}; only {'one' if allowed == 1 else allowed} may be unavailable at a time"


def _majority_at_risk(context: PlanningContext, member: Member) -> str:
    voters = open_ledger(context, context.by_phase.active).voting_group
    names = {voter.name for voter in (*context.by_phase.active, *context.by_phase.outside)}
    if voters is None or member.name not in names:
        return ""
    objection = voters.other_change() or voters.shortage(member, stays=True)
    return objection.detail if objection else ""
