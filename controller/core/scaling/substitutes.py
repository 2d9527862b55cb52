"""If a pool has too many VMs only because substitutes were created, a scale-in deletes no other VM in their place.

That happens after a restart with a substitute, and if a replacement is withdrawn. The spec has not asked for fewer VMs, and the
others may have data, also those that are stopped or unhealthy.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.availability import Answer
from controller.core.model.reasons import Prevented
from controller.core.model.tags import REPLACES, SUBSTITUTE_FOR
from controller.core.protection.deletion_blockers import DeletionBlocker
from controller.core.protection.disruption_blockers import is_off_on_purpose

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool

TEMPORARY_FOR = timedelta(days=1)
"""An older VM may have had a place for long, and only kept its tag."""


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


def are_all_surplus(context: PlanningContext, active: Sequence[Member]) -> bool:
    """Whether substitutes are the whole surplus of each pool."""
    return all(
        len(members := context.members_of(pool, active)) - len(find_doubles(context, members))
        <= pool.count
        for pool in context.fleet.pools
    )


def is_shrinking(context: PlanningContext, pool: str) -> bool:
    """Whether a pool has too many VMs even without successors and substitutes."""
    members = [vm for vm in context.by_phase.active if context.pools[vm.name].name == pool]
    # A failed creation is deleted anyway, and may be a successor itself.
    failed = (vm for vm in context.by_phase.failed if context.pools[vm.name].name == pool)
    leaving = sum(context.counts(vm) for vm in failed)
    return context.surplus()[pool] - leaving > len(find_doubles(context, members))


def find_doubles(context: PlanningContext, members: Sequence[Member]) -> Mapping[str, str]:
    """Return the VMs that share their place with another one, each with the name of the one that stays.

    That is the original VM, else its successor, else its substitute. A substitute is preferred to VMs in a zone that the spec
    has given up. A successor is not: only the replacement deletes its VM, within its windows and its budget.
    """
    # Places belong to pools, and a VM may have joined another one than the VM that it was created for.
    by_place = {(context.pools[vm.name].name, vm.name): vm for vm in members}
    sharing: dict[tuple[str, str], list[Member]] = {}
    tagged = [
        vm for vm in members if SUBSTITUTE_FOR in vm.instance.tags or REPLACES in vm.instance.tags
    ]
    working_first = sorted(tagged, key=lambda vm: (context.health[vm.name] is Answer.NO, vm.name))
    for vm in sorted(working_first, key=lambda vm: SUBSTITUTE_FOR in vm.instance.tags):
        if name := vm.instance.tags.get(SUBSTITUTE_FOR) or vm.instance.tags.get(REPLACES):
            place = (context.pools[vm.name].name, name)
            sharing.setdefault(place, [by_place[place]] if place in by_place else []).append(vm)
    excluded = context.fleet.placement.excluded
    found: dict[str, str] = {}
    for group in sharing.values():
        has_substitute = any(SUBSTITUTE_FOR in vm.instance.tags for vm in group)
        given_up = excluded if has_substitute else frozenset()
        stays, *others = sorted(group, key=lambda vm: vm.instance.zone in given_up)
        found |= {vm.name: stays.name for vm in others}
    return found


def _kept(
    context: PlanningContext, pool: Pool, active: Sequence[Member]
) -> Iterator[tuple[str, DeletionBlocker]]:
    members = context.members_of(pool, active)
    surplus = len(members) - pool.count
    doubles = find_doubles(context, members) if surplus > 0 else {}
    if not 0 < surplus <= len(doubles):
        return
    first, stays = next(iter(doubles.items()))
    words = f"the surplus VM is {first}, whose place {stays} has; to delete this one instead, name it in scaleIn.remove"
    blocker = DeletionBlocker(Prevented.AVAILABILITY, words)
    # The surplus of a shrinking pool only seems to be its substitutes, while other work uses them.
    are_fewer_wanted = is_shrinking(context, pool.name)
    for member in members:
        is_excluded = member.instance.zone in context.fleet.placement.excluded
        # An adopted VM goes only by a replacement, if ``adoptionPolicy`` allows one.
        may_give_way = member.name in doubles or (member.owned and not member.adopted)
        is_given_up = is_excluded and may_give_way and member.name not in doubles.values()
        is_spared = is_off_on_purpose(context, member) and not are_fewer_wanted
        is_double = member.name in doubles and not is_spared
        if not (is_double or is_given_up or context.fleet.scale_in.names(member.name)):
            yield member.name, blocker
