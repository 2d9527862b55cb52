"""Parts of the cost limits that a pool gets while surplus VMs of another one still exist.

An edit can want those VMs again. Parts that no VM has used by then are growth, not lost VMs, and must fit anew.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.cost.record import by_pool, parse_borrowed
from controller.core.model import tag_values, tags
from controller.core.model.availability import Phase, classify
from controller.core.scaling.substitutes import find_doubles

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.cost.record import PoolVm


def unused(
    context: PlanningContext, recorded: Counter[PoolVm], allowed: Counter[PoolVm]
) -> Counter[str]:
    """Count the borrowed parts among the ``allowed`` ones for which no creation has succeeded yet, by pool name."""
    parts, present = by_pool(allowed), _present(context)
    borrowed = _read(context) + (parts - by_pool(recorded))
    if not (present - parts or context.by_phase.outside):
        return Counter()
    creating = Counter(
        context.pools[vm.name].name
        for vm in context.by_phase.active
        if classify(vm.instance, context.now) is Phase.CREATING
    )
    return borrowed & (parts - (present - creating))


def taken_back(context: PlanningContext, recorded: Counter[PoolVm]) -> Counter[str]:
    """Count the borrowed parts that each pool loses, because a VM that had given up its part stays."""
    if not (borrowed := _read(context)):
        return borrowed
    parts, present = by_pool(recorded), _present(context)
    wanted = Counter({pool.name: pool.wanted.desired for pool in context.fleet.pools})
    wanted_again = (present & wanted) - parts
    return borrowed & (parts - present) if wanted_again else Counter()


def _read(context: PlanningContext) -> Counter[str]:
    return parse_borrowed(tag_values.read(context.observed, tags.COST))


def _present(context: PlanningContext) -> Counter[str]:
    """Count the VMs of each pool. A VM and its successor count once."""
    active = context.by_phase.active
    doubles = find_doubles(context, active)
    return Counter(context.pools[vm.name].name for vm in active if vm.name not in doubles)
