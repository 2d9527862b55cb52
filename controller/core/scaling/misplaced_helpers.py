"""The additional VM of a restart does not take the place of a lost or replaced VM if that breaks ``maxSkew`` or a cap.

It serves on without counting, so the place gets a VM of its own. Then it is surplus, as it was before the loss.
"""

from __future__ import annotations

from collections import Counter
from functools import cache
from typing import TYPE_CHECKING

from controller.core.disruption.budget import budget_of
from controller.core.gate.promises import Promises, moved
from controller.core.model.tags import REPLACES
from controller.core.scaling import scaling
from controller.core.scaling.substitutes import TEMPORARY_FOR, find_doubles

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def standing_in(context: PlanningContext, counted: Sequence[Member]) -> tuple[str, ...]:
    """Return one misplaced helper, if a replaced VM has left a vacancy, or a VM can be created in a better domain now.

    Other additional VMs have the surge first.
    """
    awaited = context.decisions.awaited
    vacant = {pool for pool, _ in awaited.vacant} if awaited else set()
    helpers = [
        vm
        for vm in find_misplaced(context)
        # A vacancy outlasts a failed probe, a drain or a hold of the helper.
        if context.pools[vm.name].name in vacant
        or (vm.is_normal and context.blockers.may_delete(vm.name))
    ]
    if not helpers or context.decisions.replacing or context.surplus() or context.lost:
        return ()
    pool = context.pools[helpers[0].name]
    if len(context.members_of(pool, counted)) != pool.count:
        return ()
    if not budget_of(context.fleet, pool).surge:
        return ()
    changes = scaling.scale(context, [vm for vm in counted if vm is not helpers[0]])
    placed = (change.placed for change in changes if change.pool is pool and change.placed)
    domains = {choice.cell.domain for result in placed for choice in result.choices}
    origin = context.topology.domain_of(helpers[0])
    is_better = any(_is_better(context, pool.name, origin, domain) for domain in domains)
    is_awaited_elsewhere = pool.name in vacant and origin not in domains
    return (helpers[0].name,) if is_better or is_awaited_elsewhere else ()


def find_misplaced(context: PlanningContext, gone: Collection[str] = ()) -> list[Member]:
    """Return the VMs that were created for others which stay, and that would be better in another domain once some are ``gone``."""

    @cache
    def has_better(pool: str, origin: str) -> bool:
        return any(
            _is_better(context, pool, origin, other, gone) for other in context.topology.eligible
        )

    doubles = find_doubles(context, context.by_phase.active)
    return [
        vm
        for vm in (context.by_phase.active if doubles else ())
        if vm.name in doubles and doubles[vm.name] == vm.instance.tags.get(REPLACES)
        if vm.instance.created_at and context.now < vm.instance.created_at + TEMPORARY_FOR
        if has_better(context.pools[vm.name].name, context.topology.domain_of(vm))
    ]


def _is_better(
    context: PlanningContext, pool: str, origin: str, target: str, gone: Collection[str] = ()
) -> bool:
    """Whether this move of a VM would bring the spread nearer to ``maxSkew`` or a cap. Other promises have the moves of ``kept_promises``."""
    topology = context.topology
    promises = Promises(context.fleet, topology.eligible)
    if context.fleet.quorum or promises.survival(pool):
        return False
    active = (vm for vm in context.by_phase.active if vm.name not in gone)
    present = Counter((context.pools[vm.name].name, topology.domain_of(vm)) for vm in active)
    instead = moved(present, pool, origin, target)
    is_worse = promises.broken_by(present, instead, pool)
    return promises.broken_by(instead, present, pool) is not None and not is_worse
