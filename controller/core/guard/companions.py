"""Checks the steps for rules and vaults. It shares no rules with the planner."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.companions import Associate, Dissociate, Protect

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.companions import CompanionChange


def violations(proposal: Proposal) -> Iterator[str]:
    """Each step concerns a VM of the fleet, and does what the spec asks for."""
    fleet, observed, plan = proposal.fleet, proposal.observed, proposal.plan
    for change in (step.change for step in plan.companions.steps):
        if fleet.suspended or not _is_allowed(fleet, observed, plan, change):
            yield f"the plan changes {change.resource} for {change.instance}, which the spec does not allow"


def _is_allowed(fleet: Fleet, observed: Observed, plan: Plan, change: CompanionChange) -> bool:
    member = next(
        (one for one in observed.members if one.name.lower() == change.instance.lower()), None
    )
    is_own = member is not None and member.owned and not member.adopted
    is_listed = change.resource.lower() in map(str.lower, fleet.data_collection_rules)
    if isinstance(change, Associate):
        return is_own and is_listed
    if isinstance(change, Dissociate):
        return is_own and not is_listed and change.name.startswith("evenkeel-")
    if isinstance(change, Protect):
        return is_own and change.policy == fleet.backup_policy
    is_deleted = fleet.absent and change.instance in (*plan.victims, *plan.deleting, *plan.stuck)
    return bool(fleet.backup_policy) and (member is None or (is_own and is_deleted))
