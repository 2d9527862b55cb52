"""Keeps the tag ``evenkeel-substitute-for`` true: a successor inherits it, and a substitute that stays for good loses it."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.cleanup.orphans import all_members_present
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.core.model.steps import Create, Install, Operate, Tag
from controller.core.model.tags import SUBSTITUTE_FOR
from controller.core.rollout.member_tags import MAX_PER_PASS, may_tag
from controller.core.zone_loss import lost

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext


def pass_on(context: PlanningContext, draft: PlanDraft) -> None:
    """Make the successors of substitutes substitutes too. Otherwise the scale-in after the outage would delete other VMs."""
    originals = _originals(context)
    for index, step in enumerate(draft.steps if originals else ()):
        if not (isinstance(step, Create) and step.reason in REPLACEMENTS):
            continue
        if original := originals.get(step.replaces or ""):
            draft.replace_step(index, replace(step, substitute_for=original))


def remove_tags(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each substitute that its pool has room for, once all VMs count again.

    With ``evenkeel-substitute-for``, any later fault of the original VM would be taken for the failure of its zone, and the
    substitute would be deleted after it.
    """
    back = set(_originals(context))
    # The room that lost VMs leave is theirs, also if they are in another zone.
    if not back or context.lost:
        return
    # A list that lacks VMs shows room that the pool does not have.
    is_known = context.memory.all_known_below is not None
    if not (is_known or all_members_present(context.fleet, context.observed)):
        return
    back -= {one.name for one in draft.deleted}
    back -= {step.instance for step in draft.steps if isinstance(step, Tag | Install | Operate)}
    too_many = context.surplus()
    why = "it is no longer a substitute: its pool has room for it"
    steps = [
        Tag(one.name, {SUBSTITUTE_FOR: None}, Reason.SUBSTITUTE_KEPT, why)
        for one in context.by_phase.active
        if one.name in back and not too_many[context.pools[one.name].name] and may_tag(context, one)
    ]
    draft.add_steps(steps[:MAX_PER_PASS])


def _originals(context: PlanningContext) -> dict[str, str]:
    """Return the VM for which each substitute was created, by the name of the substitute, if that VM or an earlier substitute exists."""
    named = {one.name: one.instance.tags.get(SUBSTITUTE_FOR, "") for one in context.by_phase.active}
    later = {one.name for one in lost.substitutes(context).values()}
    return {new: old for new, old in named.items() if old in named or new in later}
