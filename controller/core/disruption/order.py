"""The order in which VMs are replaced."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption.budget import fleet_budget
from controller.core.model.availability import Answer

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet

_STATE_RANK = {Answer.NO: 0, Answer.UNKNOWN: 2, Answer.YES: 3}
_UNREACHED_RANK = 1


def state_rank(context: PlanningContext, member: Member) -> int:
    """Rank a VM by whether it serves: the less the fleet would miss it, the lower."""
    rank = _STATE_RANK[context.health[member.name]]
    return min(rank, _UNREACHED_RANK) if member.name in context.unreached else rank


def has_several_places(fleet: Fleet) -> bool:
    """Whether several VMs are worked on at a time. They should share a domain, or they would wait for each other."""
    budget = fleet_budget(fleet)
    return (budget.missing if fleet.identity else budget.total) > 1


def in_order(
    context: PlanningContext,
    members: Iterable[Member],
    rank: Callable[[Member], tuple[int, ...]] = lambda _: (),
) -> Iterator[Member]:
    """Yield VMs by their rank, then by whether they serve, then by domain, the oldest first.

    If one VM is replaced at a time and none is missing meanwhile, the domains take turns instead.
    """
    left = context.domains(context.by_phase.active)
    groups: dict[tuple[int, ...], dict[str, list[Member]]] = {}
    for one in sorted(members, key=lambda one: one.name, reverse=True):
        group = groups.setdefault((*rank(one), state_rank(context, one)), {})
        group.setdefault(context.topology.domain_of(one), []).append(one)
    by_domain = context.fleet.update.max_surge.number == 0 or has_several_places(context.fleet)
    for _, domains in sorted(groups.items(), key=lambda group: group[0]):
        while domains:
            # In turns, the fullest domain comes first, so that the spread gets more even.
            name = min(
                domains,
                key=lambda name: (name,) if by_domain else (-left[name], domains[name][-1].name),
            )
            yield domains[name].pop()
            left[name] -= 1
            if not domains[name]:
                del domains[name]
