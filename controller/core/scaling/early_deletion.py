"""Deletes a few VMs before others serve in their place, if these need the room.

If one pool replaces another, its VMs are kept until the new ones serve. With a quota, a subnet or a cap that has no room
for both, nothing would ever happen. Then some old VMs are deleted early: one in twenty of the desired VMs, at least one,
and never the last one that serves. The number applies to the fleet as a whole: more follow when new VMs serve.

This helps only if the new VMs can use the room. So VMs are tried by size and priority, which decide about the quota, and then
by pool and domain, which decide about subnets and caps.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.core.migration.record import read_record
from controller.core.model.availability import Answer, depends_on_unknown_power
from controller.core.model.reasons import Prevented
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.scaling.catalog_changes import catalog_after
from controller.spec.values import Direction

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Blocked
    from controller.spec.values import Pool

ONE_IN = 20
_NO_ROOM = frozenset(
    {
        Prevented.QUOTA,
        Prevented.SUBNET_FULL,
        Prevented.NO_NAT_PORT,
        Prevented.DOMAIN_CAP,
        Prevented.SET_LIMIT,
    }
)


def may_be_missing(
    context: PlanningContext, active: Sequence[Member], blocked: Sequence[Blocked]
) -> int:
    """Return how many serving VMs the fleet may lack while others are replaced; 0 if there is room for both."""
    if all(one.reason is not Prevented.AVAILABILITY for one in blocked) or not lacks_room(blocked):
        return 0
    return missing_early(context, active)


def lacks_room(blocked: Sequence[Blocked]) -> bool:
    """Whether creations wait for a quota, an address or a cap."""
    return any(one.reason in _NO_ROOM for one in blocked)


def missing_early(context: PlanningContext, active: Sequence[Member]) -> int:
    """Return how many serving VMs the fleet may lack if there is no room for both old and new ones."""
    if _waits_for_old_set(context):
        return 0
    # A failed creation gets a successor.
    coming = {member.name for member in (*context.by_phase.creating, *context.by_phase.failed)}
    present = Counter(context.pools[one.name].name for one in active)
    working = Counter(
        context.pools[one.name].name
        for one in active
        if context.serving[one.name] is not Answer.NO or one.name in coming
    )
    # VMs that stay off do not serve either, and nothing replaces them. Those of a pool that still lacks VMs do not
    # count: if the new VMs do not work, the old ones must stay. Nor do those that are too many anyway.
    off = sum(
        max(0, pool.count - working[pool.name])
        for pool in context.fleet.pools
        if present[pool.name] >= pool.count
    )
    few = max(1, context.fleet.count // ONE_IN)
    # If many are off, these may be the new ones, with a template that does not work. Then the old ones must stay, too. And
    # if others serve in place of those that are off, the fleet lacks none yet.
    every = (*active, *context.by_phase.outside)
    serving = sum(context.serving[one.name] is not Answer.NO for one in every)
    return min(off, few, max(0, context.fleet.count - serving)) + few


def _waits_for_old_set(context: PlanningContext) -> bool:
    """Whether a migration goes back. Its old VMs need no room, and the others stay until those serve."""
    migration = context.fleet.migration
    if migration is None or migration.direction is not Direction.BACK:
        return False
    record = read_record(context.observed, migration)
    return not (record and record.is_undone)


def spared(
    context: PlanningContext, active: Sequence[Member], group: Sequence[Member]
) -> list[Member]:
    """Return the VMs of a group of removed pools that the fleet can lack now, by both counts of ``Availability``."""
    every = (*active, *context.by_phase.outside)
    answers = [
        context.serving[one.name] for one in every if not depends_on_unknown_power(one.instance)
    ]
    sure, running = answers.count(Answer.YES), len(answers) - answers.count(Answer.NO)
    least = max(1, context.fleet.count - missing_early(context, active))
    found: list[Member] = []
    for member in group:
        is_sure = context.serving[member.name] is Answer.YES
        is_needed = running <= least or (is_sure and sure <= least)
        if not is_needed and not depends_on_unknown_power(member.instance):
            found.append(member)
            running, sure = running - 1, sure - is_sure
    return found


@dataclass(frozen=True, slots=True)
class OnlyThese:
    """Keeps all VMs but those whose room may help."""

    names: frozenset[str]

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is kept; None if it may be deleted."""
        words = "new VMs cannot use its room; it is kept until enough others serve"
        is_useful = member.name in self.names
        return None if is_useful else DeletionBlocker(Prevented.AVAILABILITY, words)

    def without(self, member: Member) -> OnlyThese:
        """Return the same rule: it does not depend on other deletions."""
        del member
        return self


def by_room(context: PlanningContext, members: Sequence[Member]) -> Iterator[Sequence[Member]]:
    """Yield groups of VMs that use the same kind of room, the largest groups first, and in the end all VMs."""
    groups: dict[tuple[str, ...], list[Member]] = {}
    for with_place in (False, True):
        for one in members:
            quota = (one.instance.size.lower(), one.instance.priority)
            place = (one.pool or "", context.topology.domain_of(one)) if with_place else ()
            groups.setdefault((*quota, *place), []).append(one)
    by_names = {tuple(one.name for one in group): group for group in groups.values()}
    yield from by_names.values()
    if len(by_names) > 1:
        yield members


def without(context: PlanningContext, members: Sequence[Member]) -> PlanningContext:
    """Return the context as it will be when some VMs are deleted, with the quota and addresses that they use."""
    names = {member.name for member in members}
    observed = context.observed
    catalog = observed.catalog
    if catalog is not None:
        deleted = [(member, _as_built(context, member)) for member in members]
        catalog = catalog_after(catalog, deleted=deleted)
    left = tuple(member for member in observed.members if member.name not in names)
    return replace(context, observed=replace(observed, members=left, catalog=catalog))


def _as_built(context: PlanningContext, member: Member) -> Pool:
    """Return the pool of a VM with the template that it has: it frees no address of a subnet that only the spec names."""
    pools = context.fleet.pools
    # The template of a removed pool is unknown.
    named = next((pool for pool in pools if pool.name == member.pool), pools[0])
    pool = context.pools.get(member.name, named)
    is_as_spec = member.template is None or member.template is pool.template
    return pool if is_as_spec else replace(pool, template=member.template or pool.template)
