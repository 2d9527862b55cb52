"""Copies to each VM what the scale set records about it, so that it outlasts the tags of the scale set.

Nothing depends on a copy while the scale set has its record, so one that cannot be written stops no other work.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context.memory_updates import refusal_of_tags
from controller.core.model import roles
from controller.core.model.phrases import some
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Operate, Tag
from controller.core.model.tags import NEEDS, ROLE, TAG_LIMIT
from controller.core.protection.locks import read_only_lock
from providers.base import ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

MAX_PER_PASS = 20
"""Azure takes up to ten seconds to accept each change."""

_WORDS = {ROLE: "its role", NEEDS: "the operations that it still needs"}


def update(
    context: PlanningContext, draft: PlanDraft, needs: Iterable[tuple[Member, str | None]]
) -> None:
    """Add a step for each VM whose role, or whose ``needs``, differ from its tags after this plan."""
    changes: dict[str, dict[str, str | None]] = {}
    for name, values in (
        (ROLE, roles.outdated_tags(context.observed, draft.records)),
        (NEEDS, needs),
    ):
        for member, value in values:
            changes.setdefault(member.name, {})[name] = value
    if not changes:
        return
    members = {member.name: member for member in context.observed.managed}
    deletes = (step for step in draft.steps if isinstance(step, Delete))
    deleted = {victim.instance for step in deletes for victim in step.victims}
    operated = operated_vms(draft)
    # An operation is requested only after its VM has lost the tag that asks for it. Any other copy can wait, and could fail.
    steps = [
        _step(name, {NEEDS: tags[NEEDS]})
        for name, tags in changes.items()
        if name in operated and NEEDS in tags and NEEDS in members[name].instance.tags
    ]
    unwritable: dict[str, list[str]] = {}
    for name, tags in changes.items():
        is_creating = members[name].instance.provisioning_state is ProvisioningState.CREATING
        if name in deleted or name in operated or is_creating:
            continue
        if why := obstacle(context, members[name], tags):
            unwritable.setdefault(why, []).append(name)
        elif len(steps) < MAX_PER_PASS:
            steps.append(_step(name, tags))
    draft.add_steps(steps)
    draft.notes += (
        f"only the tags of the scale set record the role or the pending operations of {some(names)}: {why}"
        for why, names in unwritable.items()
    )


def operated_vms(draft: PlanDraft) -> set[str]:
    """Return the VMs for which the plan requests an entry of ``spec.operations``."""
    requests = (step for step in draft.steps if isinstance(step, Operate))
    return {step.instance for step in requests if step.reason is Reason.OPERATION}


def obstacle(
    context: PlanningContext, member: Member, tags: Mapping[str, str | None]
) -> str | None:
    """Return why tags of a VM cannot be changed."""
    if read_only_lock(context.fleet.ref.instance_id(member.name), context.observed.locks):
        return "a ReadOnly lock forbids changing tags"
    added = {name for name, value in tags.items() if value is not None}
    if len(added | member.instance.tags.keys()) > TAG_LIMIT:
        return f"Azure allows only {TAG_LIMIT} tags on a VM"
    refusal = refusal_of_tags(context.memory, member.name)
    if refusal and context.now < refusal.until:
        return "Azure has refused to change tags"
    return None


def _step(name: str, tags: Mapping[str, str | None]) -> Tag:
    why = f"its own tags record {' and '.join(map(_WORDS.__getitem__, tags))}"
    return Tag(name, tags, Reason.RECORD_COPIED, why)
