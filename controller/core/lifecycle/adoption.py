"""Adopt VMs that were created outside Evenkeel. Only their tags are changed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.cleanup.orphans import all_members_present
from controller.core.context.planning_context import once_per_context
from controller.core.model import roles
from controller.core.model.reasons import Reason
from controller.core.model.serials import member_name, serial_of
from controller.core.model.snapshots import is_copy
from controller.core.model.steps import Tag
from controller.core.model.tags import FLEET, SERIAL, SURPLUS, adoption_tags
from controller.core.protection.locks import read_only_lock
from controller.core.scaling.substitutes import find_doubles

if TYPE_CHECKING:
    from collections import Counter

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def adopt(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each VM to adopt."""
    if not context.adopting:
        return
    too_many = context.surplus()
    draft.add_steps(
        Tag(
            instance=member.name,
            tags=_tags(context, member, too_many),
            reason=Reason.ADOPT,
            why="named in spec.adopt; this fleet manages it from now on",
        )
        for member in context.adopting
    )


def remove_surplus_tags(context: PlanningContext, draft: PlanDraft) -> None:
    """Add a step for each VM that was adopted into a full pool, once the pool no longer has too many VMs."""
    tagged = [one for one in context.by_phase.active if one.owned and SURPLUS in one.instance.tags]
    if not tagged:
        return
    # A list that lacks VMs shows room that the pool does not have.
    is_known = context.memory.all_known_below is not None
    if not (is_known or all_members_present(context.fleet, context.observed)):
        return
    too_many, ref = context.surplus(), context.fleet.ref
    why = "spec.replicas has room for it now"
    draft.add_steps(
        Tag(member.name, {SURPLUS: None}, Reason.ADOPT, why)
        for member in tagged
        if not too_many[context.pools[member.name].name]
        and member not in draft.deleted
        and read_only_lock(ref.instance_id(member.name), context.observed.locks) is None
    )


@once_per_context
def surplus(context: PlanningContext) -> int:
    """Return how many VMs are too many only because the spec adopts others without raising ``replicas``.

    While the names are in ``spec.adopt``, nothing shows whether a person meant to replace VMs by the adopted ones. VMs
    that were adopted into a full pool have a tag, so that undoing the edit does not look like a scale-in.
    """
    if context.fleet.absent:
        return 0
    total = 0
    for pool in context.fleet.pools:
        members = context.members_of(pool, context.by_phase.live)
        if len(members) <= pool.count:
            continue
        # Evicted members take no place, but the scale-in of a pool to 0 deletes them, too.
        if pool.count:
            members = tuple(one for one in members if context.counts(one) or not one.owned)
        adopted = sum(is_added(context, one) for one in members)
        # The successor of a VM that stays after all is surplus without any adoption.
        doubled = len(find_doubles(context, members)) if adopted else 0
        total += max(0, min(adopted, len(members) - doubled - pool.count))
    return total


def is_added(context: PlanningContext, member: Member) -> bool:
    """Whether a VM counts towards ``surplus``."""
    return member.name.lower() in _named(context) or SURPLUS in member.instance.tags


@once_per_context
def _named(context: PlanningContext) -> frozenset[str]:
    return frozenset(name.lower() for name in context.fleet.adopt)


def is_created_with_role(context: PlanningContext, member: Member) -> bool:
    """Whether the scale set lists a VM as warm, kept or in quarantine, which shows that the fleet has created it."""
    own_name = member_name(context.fleet.vm_prefix, serial_of(member.name) or 0)
    return member.name.lower() == own_name.lower() and roles.is_listed(context.observed, member)


def _tags(
    context: PlanningContext, member: Member, too_many: Counter[str]
) -> dict[str, str | None]:
    """The tags of an adopted VM. One that this fleet created, and whose scale set was moved, is a member as before."""
    fleet, pool, own = context.fleet, context.pools[member.name], member.instance.tags
    if is_created_with_role(context, member):
        return adoption_tags(fleet, pool, None) | {SERIAL: str(serial_of(member.name))}
    is_of_fleet = own.get(FLEET, fleet.name) == fleet.name
    was_created = SERIAL in own and is_of_fleet and not is_copy(member.instance)
    found = adoption_tags(fleet, pool, None if was_created else member.name)
    return found | {SURPLUS: "true"} if too_many[pool.name] else found
