"""The guard's rules about the spread: a plan does not give up the quorum, ``spare: Zone`` or ``maxSkew`` by choice.

They judge only fleets in which all VMs work. In any other, the spread may have to give way.
"""

from __future__ import annotations

import re
from collections import Counter
from fractions import Fraction
from math import ceil
from typing import TYPE_CHECKING

from controller.core.guard import disruption
from controller.core.model import tag_values
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Reason
from controller.core.model.tags import PLACE, REPLACES, SUBSTITUTE_FOR, VACATED
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

    from controller.core.guard.proposal import Proposal
    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet, Pool

_BY_CHOICE = frozenset(
    {Reason.ASKED, Reason.DRIFTED, Reason.EXPIRED, Reason.MISPLACED, Reason.SPOT_RETURN}
)


def check(proposal: Proposal) -> Iterator[str]:
    """Describe each promise that the deletions of a plan weaken."""
    members = proposal.for_members
    fleet, observed, plan = members.fleet, members.observed, members.plan
    if not plan.deletes or fleet.identity or observed.scale_set is None:
        return
    vms, pools = observed.owned, {pool.name for pool in fleet.pools}
    is_calm = all(vm.is_normal and (vm.pool or "") in pools for vm in vms)
    has_vacancy = any(">" not in entry for entry in tag_values.read(observed, VACATED).split())
    if not is_calm or has_vacancy:
        return
    if not any(SUBSTITUTE_FOR in vm.instance.tags for vm in vms):
        yield from _replacements(fleet, vms, plan, observed)
        # A cost limit goes before the promises, and a VM that is being replaced keeps none.
        if not (observed.costs or disruption.allowed_surplus(fleet, observed).total()):
            yield from _scale_in(fleet, vms, plan)


def _marked(observed: Observed) -> set[str]:
    """Return the VMs whose replacement has begun. A record with the reason ``c`` only undoes a drain."""
    records = disruption.read_records(observed).items()
    begun = ((name, text) for name, text in records if text[0].islower() and text[0] != "c")
    return {name for name, text in begun if text[1:2] != "/"}


def _replacements(
    fleet: Fleet, vms: Sequence[Member], plan: Plan, observed: Observed
) -> Iterator[str]:
    """No VM is deleted for a successor in another domain, if the fleet is then further from a promise."""
    names, marked = {vm.name for vm in vms}, _marked(observed)
    successors = {name: vm for vm in vms if (name := vm.instance.tags.get(REPLACES, "")) in names}
    staying = [vm for vm in vms if vm.name not in successors]
    is_complete = all(len(_of_pool(staying, pool)) == pool.count for pool in fleet.pools)
    if not is_complete or any(
        old not in marked or vm.name in marked for old, vm in successors.items()
    ):
        return
    # A VM whose replacement the plan postpones may stay instead of its successor.
    postponed = {work.instance for work in plan.disruptions if work.stage is Stage.PENDING}
    kept = {
        successors[vm.name].name: vm for vm in vms if vm.name in postponed and vm.name in successors
    }
    outcomes = (staying, [kept.get(vm.name, vm) for vm in staying])
    lost_anyway = {vm.name for vm in vms if disruption.is_preempted(observed, vm)}
    deleted = _victims(plan, _BY_CHOICE) - lost_anyway
    for old in (vm for vm in vms if vm.name in deleted and vm.name in successors):
        new = successors[old.name]
        pool = next(pool for pool in fleet.pools if old in _of_pool(vms, pool))
        if _domain(fleet, old) in _domains(fleet) and all(
            _is_worse(fleet, pool, [old if vm is new else vm for vm in after], after)
            for after in outcomes
        ):
            yield f"{old.name} would be replaced by {new.name}, whose place weakens the spread that the spec promises"


def _is_worse(fleet: Fleet, pool: Pool, before: Sequence[Member], after: Sequence[Member]) -> bool:
    for group in (None, pool):
        then, now = (_spread(fleet, _of_pool(vms, group)) for vms in (after, before))
        # Whether an empty domain counts depends on the sizes that it offers.
        scopes = (_domains(fleet), (then + now).keys())
        allowed = fleet.placement.max_skew
        if all(
            _skew(fleet, then, scope) > max(allowed, _skew(fleet, now, scope)) for scope in scopes
        ):
            return True
        if _survivors(then) < min(_survivors(now), _needed(fleet, group)):
            return True
    return False


def _scale_in(fleet: Fleet, vms: Sequence[Member], plan: Plan) -> Iterator[str]:
    """If enough VMs would survive the loss of a domain before a scale-in, enough do afterwards."""
    deleted = _victims(plan, {Reason.SCALE_IN})
    # Of VMs that share a place, the scale-in takes the later one, wherever it is.
    places = Counter(
        name for vm in vms for name in (vm.name, vm.instance.tags.get(REPLACES)) if name
    )
    if not deleted or max(places.values(), default=0) > 1:
        return
    for group in (None, *fleet.pools):
        present = [vm for vm in _of_pool(vms, group) if not fleet.scale_in.names(vm.name)]
        before, needed = _spread(fleet, present), _needed(fleet, group)
        left = _survivors(_spread(fleet, (vm for vm in present if vm.name not in deleted)))
        count = (group or fleet).count
        is_possible = needed <= count - ceil(count / max(1, len(before)))
        if is_possible and left < needed <= _survivors(before):
            yield f"after the scale-in, the loss of one zone would leave {left} VMs; {needed} are needed"


def may_exceed_count(fleet: Fleet, observed: Observed, plan: Plan, pool: Pool) -> bool:
    """Whether the new VMs of a pool are needed before its scale-in can go on."""
    return is_move(fleet, observed, plan, pool) or _is_for_base(observed, plan, pool)


def _is_for_base(observed: Observed, plan: Plan, pool: Pool) -> bool:
    """Whether a pool gets only one VM: the first successor of a marked Regular one, without which it is below ``baseRegular``."""
    creates = [step for step in plan.creates if step.pool == pool.name]
    if pool.spot is None or [step.priority for step in creates] != [Priority.REGULAR]:
        return False
    replaced = creates[0].replaces
    vms = [vm for vm in _of_pool(observed.owned, pool) if vm.is_normal or vm.name == replaced]
    succeeded = {vm.instance.tags.get(REPLACES) for vm in vms}
    regular = {vm.name for vm in vms if vm.instance.priority is Priority.REGULAR}
    marked = regular & _marked(observed)
    return replaced in marked - succeeded and len(regular - marked) < pool.spot.base_regular


def is_move(fleet: Fleet, observed: Observed, plan: Plan, pool: Pool) -> bool:
    """Whether a pool gets VMs only in domains that have too few for the promise of its count, so that it may exceed the count."""
    group, vms = None if fleet.quorum else pool, observed.owned
    needed = _needed(fleet, group)
    sharing = fleet.pools if fleet.quorum else [pool]
    wanted = sum(min(len(_of_pool(vms, other)), other.count) for other in sharing)
    # A scale-in whose surplus went before its move has stored the earlier size.
    sizes = re.findall(r"(\S*)>([0-9]+)", tag_values.read(observed, VACATED))
    has_shrunk = any(
        int(size) > (group or fleet).count
        for name, size in sizes
        if fleet.quorum or name == pool.name
    )
    if not needed or not (has_shrunk or len(_of_pool(vms, group)) > wanted):
        return False
    # The VMs of other pools in a domain may be those that leave.
    kept = (vm for vm in _of_pool(vms, pool) if vm.is_normal and not fleet.scale_in.names(vm.name))
    marked = _marked(observed)
    # A VM that was created for one which stays is deleted wherever it is.
    staying = {vm.name for vm in vms} - marked
    placed = (
        vm for vm in kept if vm.name in staying and vm.instance.tags.get(REPLACES) not in staying
    )
    creates = [step for step in plan.creates if step.pool == pool.name]
    if (
        pool.spot
        and pool.spot.base_regular
        and all(step.priority is Priority.REGULAR for step in creates)
    ):
        # The Spot VMs of a domain may have to go for ``baseRegular``.
        placed = (vm for vm in placed if vm.instance.priority is Priority.REGULAR)
    present = _spread(fleet, placed)
    new = Counter(step.zone or str(step.fault_domain) for step in creates)
    return all(present[name] + new[name] <= (group or fleet).count - needed for name in new)


def _needed(fleet: Fleet, pool: Pool | None) -> int:
    """Return how many VMs of a pool, or of the fleet (None), must survive the loss of a domain."""
    if pool is None:
        return fleet.count // 2 + 1 if fleet.quorum else 0
    return pool.count - pool.spare_in_force if pool.spare_in_force else 0


def _victims(plan: Plan, reasons: Collection[Reason]) -> set[str]:
    steps = (step for step in plan.deletes if step.reason in reasons)
    return {victim.instance for step in steps for victim in step.victims}


def _of_pool(vms: Sequence[Member], pool: Pool | None) -> Sequence[Member]:
    return [vm for vm in vms if pool is None or (vm.pool or "") == pool.name]


def _domains(fleet: Fleet) -> set[str]:
    where = fleet.placement
    fault_domains = map(str, range(where.fault_domains if where.fault_domains > 1 else 0))
    return set(where.zones or fault_domains) - where.excluded


def _domain(fleet: Fleet, vm: Member) -> str:
    found = vm.instance
    if fleet.placement.zones:
        return str(found.zone)
    return str(found.tags.get(PLACE) if found.fault_domain is None else found.fault_domain)


def _spread(fleet: Fleet, vms: Iterable[Member]) -> Counter[str]:
    allowed = _domains(fleet)
    return Counter(name for vm in vms if (name := _domain(fleet, vm)) in allowed)


def _survivors(counts: Counter[str]) -> int:
    return counts.total() - max(counts.values(), default=0)


def _skew(fleet: Fleet, counts: Counter[str], domains: Iterable[str]) -> int:
    shares = [Fraction(counts[name], fleet.placement.weights.get(name, 1)) for name in domains]
    return ceil(max(shares, default=0) - min(shares, default=0))
