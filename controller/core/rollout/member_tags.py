"""With rollouts, running VMs get the tags of the spec. That disrupts nothing, so it has no steps."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context.memory_updates import RETRY_AFTER_REFUSAL, tags_digest
from controller.core.disruption.disruption_records import is_busy
from controller.core.model.reasons import Reason
from controller.core.model.steps import Install, Operate, Tag
from controller.core.protection import suspension
from controller.core.protection.locks import read_only_lock
from controller.spec.values import Process
from providers.base import ProvisioningState

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet

MAX_PER_PASS = 10
"""Azure takes up to ten seconds to accept each change."""


def differing_tags(fleet: Fleet, member: Member) -> dict[str, str]:
    """Return the tags of the spec that a VM lacks, or has with another value."""
    present = {name.lower(): value for name, value in member.instance.tags.items()}
    return {name: value for name, value in fleet.tags.items() if present.get(name.lower()) != value}


def update_tags(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each VM whose tags differ. A process does that once for each VM, so that it never fights with a policy."""
    fleet = context.fleet
    if not (fleet.update.rolling and fleet.tags) or suspension.active(
        fleet, Process.DRIFT, context.now
    ):
        return
    digest = tags_digest(fleet)
    excluded = {name for name, written, _ in context.memory.tagged if written == digest}
    refused = refusals(context)
    # Each attempt fails its pass, so one refusal postpones the others too.
    if refused and context.now < max(refused.values()) + RETRY_AFTER_REFUSAL:
        excluded.update(refused)
    excluded.update(one.name for one in (*draft.deleted, *context.adopting))
    excluded.update(
        step.instance for step in draft.steps if isinstance(step, Tag | Install | Operate)
    )
    steps = [
        Tag(
            one.name, wanted, Reason.DRIFTED, f"its tags differ from spec.tags: {', '.join(wanted)}"
        )
        for one in context.by_phase.active
        if one.name not in excluded
        and (wanted := differing_tags(fleet, one))
        and may_tag(context, one)
    ]
    turns = {name: turn for turn, name in enumerate(refused)}
    steps.sort(key=lambda step: turns.get(step.instance, -1))
    draft.add_steps(steps[:MAX_PER_PASS])


def refusals(context: PlanningContext) -> dict[str, datetime]:
    """Return when Azure has last refused the present tags of the spec for each VM, the oldest refusal first."""
    digest = tags_digest(context.fleet)
    return {name: moment for name, tried, moment in context.memory.untagged if tried == digest}


def may_tag(context: PlanningContext, member: Member) -> bool:
    """Whether the tags of a VM can be changed now."""
    found = member.instance
    if (
        member.adopted
        or is_busy(found)
        or found.provisioning_state is not ProvisioningState.SUCCEEDED
    ):
        return False
    return (
        read_only_lock(context.fleet.ref.instance_id(member.name), context.observed.locks) is None
    )
