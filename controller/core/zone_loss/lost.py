"""Which VMs do not count because their zone has failed, with ``repair.zoneLoss: Grow``.

The planner creates other VMs for them as for any missing one. Each substitute has a tag with the name of its lost VM, so a new
process needs no memory. When that VM counts again, the scale-in deletes the substitute.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.pace import MAX_NOT_SERVING
from controller.core.model.availability import Answer
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.rollout import failures, outage

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def substitutes(context: PlanningContext) -> dict[str, Member]:
    """Return the substitutes by the names of the VMs for which they were created, if these still exist.

    The substitute of a substitute names the same VM as that one, and counts for both.
    """
    active = context.by_phase.active
    tagged = (one for one in active if one.instance.tags.get(SUBSTITUTE_FOR))
    found: dict[str, Member] = {}
    for one in sorted(tagged, key=lambda one: one.name):
        name = one.instance.tags[SUBSTITUTE_FOR]
        if (earlier := found.get(name)) and one.instance.tags.get(REPLACES) != earlier.name:
            found[earlier.name] = one
        found[name] = one
    return {one.name: found[one.name] for one in active if one.name in found} if found else {}


def original_of(context: PlanningContext, member: Member) -> str:
    """Return the name that a substitute for a VM gets in its tag. A chain of names would break when a VM in it is deleted."""
    name = member.instance.tags.get(SUBSTITUTE_FOR)
    return next((one.name for one in context.by_phase.active if one.name == name), member.name)


def find_lost(context: PlanningContext) -> frozenset[str]:
    """Return the VMs that do not count towards their pools."""
    covered = substitutes(context)
    found = [one for one in context.by_phase.active if _is_awaited(context, one, covered)]
    for down in failed_zones(context).values():
        if growth_begins(context, down) <= context.now:
            found += (
                one
                for one in down
                if one.name not in covered and not _original_serves(context, one)
            )
    return frozenset(
        one.name
        for one in found
        if context.pools[one.name].count and not context.fleet.scale_in.names(one.name)
    )


def _original_serves(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is the substitute of one that serves again, so that it needs none of its own."""
    original = member.instance.tags.get(SUBSTITUTE_FOR, "")
    return context.health.get(original) is Answer.YES


def _is_awaited(context: PlanningContext, member: Member, covered: Mapping[str, Member]) -> bool:
    """Whether the substitute of a VM is still needed. A zone must work for a grace period, because it may fail again."""
    if member.name not in covered:
        return False
    serves = context.health[member.name] is Answer.YES
    if member.instance.zone in context.fleet.placement.excluded:
        return not serves and context.serving[covered[member.name].name] is not Answer.YES
    end = trusted_at(context, member)
    is_failing = member.instance.zone in outage.failing_domains(context)
    return not serves or is_failing or (end is not None and context.now < end)


def trusted_at(context: PlanningContext, member: Member) -> datetime | None:
    """Return when the zone of a VM will have worked for the grace period; None if that is unknown."""
    seen = outage.last_seen(context, member, "")
    return seen + failures.grace_period(context.fleet) if seen else None


def failed_zones(context: PlanningContext) -> dict[str, Sequence[Member]]:
    """Return the VMs that are down in the suspect zone, and in failed zones that the spec has given up."""
    excluded = context.fleet.placement.excluded & outage.half_down(context)
    zones = {outage.suspect_domain(context), *excluded}
    return {zone: list(_down_in(context, zone)) for zone in sorted(filter(None, zones))}


def _down_in(context: PlanningContext, zone: str) -> Iterator[Member]:
    return (one for one in outage.down_members(context) if one.instance.zone == zone)


def growth_begins(context: PlanningContext, down: Sequence[Member]) -> datetime:
    """Return when half of the VMs of a zone will have been down for the grace period. If it has substitutes, that is over."""
    zone = down[0].instance.zone
    # Failed substitutes count too, so that a new process replaces them at once.
    named = {one.instance.tags.get(SUBSTITUTE_FOR) for one in context.by_phase.live}
    if any(one.name in named for one in down):
        return context.now
    every = sum(one.instance.zone == zone for one in context.by_phase.active)
    # For a command that makes one pass, the scale set has the times of only a few VMs.
    needed = min(max(2, -(-every // 2)), len(down), MAX_NOT_SERVING // 2)
    return sorted(map(context.since, down))[needed - 1] + failures.grace_period(context.fleet)
