"""A new VM that fails where an old one is also down says little about its template, so the next one is created elsewhere."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.model.availability import Answer
from controller.core.placement.offerings import PoolOfferings
from controller.core.placement.vacated import read_vacated
from controller.core.rollout import outage
from controller.spec.values import WhenUnsatisfiable

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool


def doubtful_domains(context: PlanningContext, pool: Pool) -> frozenset[str]:
    """Return the domains in which old VMs are down; none if no other domain can take a VM of the pool."""
    where, down = context.fleet.placement, _with_old_vms_down(context)
    is_capped = where.max_per_domain is not None or where.max_percent_per_domain is not None
    is_confined = is_capped or where.when_unsatisfiable is WhenUnsatisfiable.BLOCK
    if not down or is_confined or context.fleet.identity:
        return frozenset()
    offers = PoolOfferings(pool, context.observed.catalog, context.memory)
    others = (context.topology.place_of(name) for name in set(context.topology.eligible) - down)
    return down if any(offers.refusal_in(place) is None for place in others) else frozenset()


def tried_domains(context: PlanningContext, pool: Pool) -> frozenset[str]:
    """Return the doubtful domains in which a VM that was down has made room for a new one."""
    stored = read_vacated(context.observed).down
    return stored and stored & doubtful_domains(context, pool)


@once_per_context
def _with_old_vms_down(context: PlanningContext) -> frozenset[str]:
    present = frozenset(context.domains(outage.old_vms_down(context)))
    return present | still_down(context, read_vacated(context.observed).down)


def still_down(context: PlanningContext, domains: frozenset[str]) -> frozenset[str]:
    """Return those of some domains in which an old VM is down, or no VM serves."""
    if not domains:
        return domains
    serving = (vm for vm in context.by_phase.active if context.health[vm.name] is Answer.YES)
    working = context.domains(serving).keys() - context.domains(outage.old_vms_down(context))
    return domains - working
