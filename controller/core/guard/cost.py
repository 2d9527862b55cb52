"""What the guard allows a fleet that a cost limit keeps below its replicas."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.cost.record import parse_record
from controller.core.guard.disruption import restarted_names
from controller.core.model import tag_values
from controller.core.model.availability import Answer, Phase, classify, serves
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.tags import COST, REPLACES, SUBSTITUTE_FOR

if TYPE_CHECKING:
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet


def wanted(fleet: Fleet, observed: Observed, plan: Plan) -> int:
    """Return the replicas of the fleet, or the VMs that it was allowed if a limit blocks more."""
    if fleet.quorum or not _is_limited(plan):
        return fleet.count
    recorded = parse_record(tag_values.read(observed, COST)).elements()
    allowed = Counter(one.pool for one in recorded)
    victims = set(plan.victims)
    others = [one for one in observed.owned if one.name not in victims and _serves(one, observed)]
    serving = Counter(one.pool or "" for one in others)
    # A pool that has become smaller keeps its VMs until another one may grow.
    restarted = restarted_names(plan)
    staying = Counter(one.pool or "" for one in others if one.name not in restarted)
    most = Counter({pool.name: max(pool.count, staying[pool.name]) for pool in fleet.pools})
    return min(fleet.count, (most & (allowed or serving)).total())


def surplus(fleet: Fleet, observed: Observed) -> Counter[str]:
    """Return by how many VMs each pool may exceed its replicas: a second VM in one place fills no vacancy."""
    found: Counter[str] = Counter()
    if not (observed.costs and observed.costs.limits):
        return found
    now = observed.observed_at
    vms = {vm.name: vm for vm in observed.owned if classify(vm.instance, now) is not Phase.DELETING}
    places = set(vms)
    for vm in vms.values():
        named = _places_of(vm) - {vm.name}
        pool = fleet.pools[0].name if len(fleet.pools) == 1 else vm.pool or ""
        # ``zone_loss.surplus`` counts these.
        is_counted = fleet.grows_after_zone_loss and vm.instance.tags.get(SUBSTITUTE_FOR) in vms
        found[pool] += bool(named & places) and not is_counted
        places |= named
    return found


def taken_for_the_limit(fleet: Fleet, observed: Observed, plan: Plan) -> list[str]:
    """Return the VMs that a scale-in takes from a pool without too many, although no other VM has their place."""
    if not _is_limited(plan):
        return []
    taken = given_up_places(fleet, observed, plan)
    return [vm.name for vm in taken if not _may_be_surplus(fleet, observed, vm)]


def given_up_places(fleet: Fleet, observed: Observed, plan: Plan) -> list[Member]:
    """Return the victims of a scale-in that only a lower count explains.

    Of two VMs in one place, one goes without any edit. So does one that the spec names, or whose zone it excludes, in its stead.
    """
    steps = (step for step in plan.deletes if step.reason is Reason.SCALE_IN)
    victims = {victim.instance for step in steps for victim in step.victims}
    staying = (vm for vm in observed.owned if vm.name not in victims)
    filled = {name for vm in staying for name in _places_of(vm)}
    return [
        vm
        for vm in observed.owned
        if vm.name in victims and not (_places_of(vm) & filled or fleet.scale_in.names(vm.name))
        if vm.instance.zone not in fleet.placement.excluded
    ]


def _places_of(member: Member) -> set[str]:
    """Return the names of a VM and of those in whose place it was created."""
    named = map(member.instance.tags.get, (REPLACES, SUBSTITUTE_FOR))
    return {member.name, *filter(None, named)}


def _may_be_surplus(fleet: Fleet, observed: Observed, member: Member) -> bool:
    """VMs that are adopted, or whose pool is not in the spec, may belong to any pool."""
    counts, own = {pool.name: pool.count for pool in fleet.pools}, member.pool or ""
    others = counts.keys() - {own}
    most = sum((vm.pool or "") not in others for vm in observed.members)
    return most > counts.get(own, 0)


def _is_limited(plan: Plan) -> bool:
    return any(one.reason is Prevented.COST_LIMIT for one in plan.blocked)


def _serves(member: Member, observed: Observed) -> bool:
    return serves(member.instance, observed.observed_at) is Answer.YES
