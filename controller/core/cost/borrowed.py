"""Parts of the cost limits that a pool gets while surplus VMs of another one still exist.

A part is the allowance for one VM: ``recorded`` are those before a plan, ``allowed`` those after it.
An edit can want the surplus VMs again. Parts that no VM has used by then are growth, not lost VMs, and must fit anew.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.cost.record import by_pool, parse_borrowed, parse_record
from controller.core.model import tag_values, tags
from controller.core.model.availability import Phase, classify
from controller.core.scaling.substitutes import find_doubles

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.cost.record import PoolVm
    from controller.core.cost.terms import Terms
    from controller.core.model.observed import Member


def unused(
    context: PlanningContext, terms: Terms, recorded: Counter[PoolVm], allowed: Counter[PoolVm]
) -> Counter[PoolVm]:
    """Return the borrowed parts among the ``allowed`` ones for which no creation has succeeded yet."""
    parts, members = by_pool(allowed), _members(context)
    present = Counter(context.pools[vm.name].name for vm in members)
    has_surplus_vms = present - parts or context.by_phase.outside
    if not has_surplus_vms:
        return Counter()
    creating = Counter(
        context.pools[vm.name].name for vm in members if _is_being_created(context, vm)
    )
    before = read(context)
    gained = by_pool(before) + (parts - by_pool(recorded))
    unfilled = parts - (present - creating)
    # Another attempt can give a part another size.
    kinds = (before + (allowed - recorded)) & allowed
    return _up_to(terms, kinds, gained & unfilled)


def taken_back(
    context: PlanningContext, terms: Terms, recorded: Counter[PoolVm], actual: Mapping[str, PoolVm]
) -> Counter[PoolVm]:
    """Return the unused borrowed parts that pay for VMs which are wanted again. ``actual`` has the kind of each VM."""
    if not read(context):
        return Counter()
    return _taken_back(context, terms, recorded, actual, _members(context))


def undecided(
    context: PlanningContext, terms: Terms, actual: Mapping[str, PoolVm]
) -> Counter[PoolVm]:
    """Return the borrowed parts that a pool keeps only if the creations succeed that are under way."""
    if not (borrowed := read(context)):
        return Counter()
    # As it is stored, with the parts that this plan takes back.
    recorded = parse_record(tag_values.read(context.observed, tags.COST))
    members = _members(context)
    created = [vm for vm in members if not _is_being_created(context, vm)]
    present = Counter(actual[vm.name] for vm in members)
    creating = present - Counter(actual[vm.name] for vm in created)
    # An earlier plan has found these undecided, and recorded them only as borrowed.
    left_out = borrowed & creating & (present - recorded)
    after_failure = _taken_back(context, terms, recorded, actual, created)
    return left_out + (after_failure - taken_back(context, terms, recorded, actual))


def _taken_back(
    context: PlanningContext,
    terms: Terms,
    recorded: Counter[PoolVm],
    actual: Mapping[str, PoolVm],
    members: Iterable[Member],
) -> Counter[PoolVm]:
    borrowed, present = read(context), Counter(actual[vm.name] for vm in members)
    parts, in_pools = by_pool(recorded), by_pool(present)
    wanted = Counter({pool.name: pool.wanted.desired for pool in context.fleet.pools})
    surplus = _up_to(terms, present - recorded, in_pools - parts)
    vacant = _up_to(terms, (recorded - present) & borrowed, parts - in_pools)
    outside = Counter(actual[vm.name] for vm in context.by_phase.outside)
    without_move = (recorded | outside) + surplus - vacant
    taken: Counter[PoolVm] = Counter()
    for part in vacant.elements():
        after = _up_to(terms, recorded + surplus - taken, wanted)
        # Half of a move to cheaper VMs costs more than all of it, and is still no growth.
        grows = after.total() > recorded.total() or terms.costs_more(without_move, after)
        if grows and terms.costs_more(recorded, after):
            taken[part] += 1
    return taken


def _up_to(terms: Terms, vms: Counter[PoolVm], numbers: Counter[str]) -> Counter[PoolVm]:
    """Return at most these numbers of VMs of each pool, the most expensive first."""
    found: Counter[PoolVm] = Counter()
    for kind in sorted(vms, key=terms.by_price, reverse=True):
        found[kind] = min(vms[kind], numbers[kind.pool] - by_pool(found)[kind.pool])
    return +found


def read(context: PlanningContext) -> Counter[PoolVm]:
    """Return the parts that the scale set records as borrowed and unused."""
    return parse_borrowed(tag_values.read(context.observed, tags.COST))


def _members(context: PlanningContext) -> list[Member]:
    """Return the VMs that count. A VM and its successor count once."""
    doubles = find_doubles(context, context.by_phase.active)
    return [vm for vm in context.by_phase.active if vm.name not in doubles]


def _is_being_created(context: PlanningContext, member: Member) -> bool:
    return classify(member.instance, context.now) is Phase.CREATING
