"""If a pool has too many VMs only because substitutes were created, a scale-in deletes no other VM in their place.

That happens after a restart with a substitute, and if a replacement is withdrawn. The spec has not asked for fewer VMs, and the
others may have data, also those that are stopped or unhealthy.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.reasons import Prevented
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.protection.disruption_blockers import is_off_on_purpose

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


@dataclass(frozen=True, slots=True)
class KeptBesideSubstitutes:
    """Keeps VMs, each with its reason."""

    kept: Mapping[str, DeletionBlocker]

    def blocker(self, member: Member) -> DeletionBlocker | None:
        """Why a VM is kept; None if it may be deleted."""
        return self.kept.get(member.name)

    def without(self, member: Member) -> KeptBesideSubstitutes:
        """Return the same rule: it does not depend on other deletions."""
        del member
        return self


def guards(context: PlanningContext, active: Sequence[Member]) -> tuple[KeptBesideSubstitutes, ...]:
    """Return the rule for a scale-in of these VMs, if it keeps any."""
    kept = {name: why for pool in context.fleet.pools for name, why in _kept(context, pool, active)}
    return (KeptBesideSubstitutes(kept),) if kept else ()


def _kept(
    context: PlanningContext, pool: Pool, active: Sequence[Member]
) -> Iterator[tuple[str, DeletionBlocker]]:
    members = context.members_of(pool, active)
    names = {one.name for one in members}
    # The VMs of a zone that was given up are deleted in favour of their substitutes.
    excluded = context.fleet.placement.excluded
    wanted = {one.name for one in members if one.instance.zone not in excluded}
    # If a VM is being replaced or gone, its successor has its place.
    successors = (one.instance.tags for one in members if SUBSTITUTE_FOR not in one.instance.tags)
    wanted |= {tags[REPLACES] for tags in successors if REPLACES in tags} - names
    later = set(_later_substitutes(members, wanted))
    substitutes = [
        one.name
        for one in members
        if one.instance.tags.get(REPLACES) in names
        or one.instance.tags.get(SUBSTITUTE_FOR) in wanted
        or one.name in later
    ]
    if not 0 < len(members) - pool.count <= len(substitutes):
        return
    words = f"the surplus VM is {substitutes[0]}, a substitute; to delete this one instead, name it in scaleIn.remove"
    blocker = DeletionBlocker(Prevented.AVAILABILITY, words)
    named = {name.lower() for name in context.fleet.scale_in.remove}
    for one in members:
        is_free = one.name in substitutes and not is_off_on_purpose(context, one)
        if not is_free and one.name.lower() not in named:
            yield one.name, blocker


def _later_substitutes(members: Sequence[Member], wanted: Collection[str]) -> Iterator[str]:
    """Yield the substitutes for a VM that has an earlier one, which stays."""
    covered: set[str] = set()
    for one in sorted(members, key=lambda one: one.name):
        original = one.instance.tags.get(SUBSTITUTE_FOR)
        if original in covered:
            yield one.name
        elif original and one.name in wanted:
            covered.add(original)
