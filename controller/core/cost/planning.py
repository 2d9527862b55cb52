"""Applies the cost limits in a plan: to new VMs, to starts of warm VMs, and to replacements by more expensive VMs."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from itertools import islice
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.cost import borrowed, estimate
from controller.core.cost.allowance import Allowance
from controller.core.cost.record import PoolVm, by_pool, format_record, in_pool, parse_record
from controller.core.cost.terms import Terms, new_vm
from controller.core.model import tag_values, tags
from controller.core.model.cost_limits import CostFacts
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Create
from controller.core.placement import spot_mix
from controller.core.protection.approvals import is_scale_in_unapproved, needed_approval
from controller.core.rollout import versions
from controller.core.scaling.substitutes import find_doubles
from controller.core.stateful.names import has_surplus_slot, has_wanted_slot, slot_of
from controller.core.warm_pool import record as warm_pool
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.spec.values import Pool


@dataclass(frozen=True, slots=True)
class _Fleet:
    """The managed VMs, as the limits count them.

    Attributes:
        terms: Prices and limits.
        actual: The kind of each VM, by name.
        counted: The same, but with the kind of its successor if that is more expensive and allowed.
        recorded: The VMs that were allowed before.
        warm: The warm VMs that run and may become members. They keep their part of the limits.
        refused: The VMs whose successors are not allowed, with the reason.
        uncovered: The VMs without their tags for which the limits have no room.
    """

    terms: Terms
    actual: Mapping[str, PoolVm]
    counted: Mapping[str, PoolVm]
    recorded: Counter[PoolVm]
    warm: set[str]
    refused: Mapping[str, Blocked]
    uncovered: Counter[PoolVm]


def allowance(context: PlanningContext, members: Iterable[Member]) -> Allowance:
    """Return what is allowed besides these VMs, which count towards their pools."""
    return _allowance(context, _fleet(context), members)


def count_recorded(context: PlanningContext) -> int:
    """Count the VMs and vacancies that earlier plans have allowed."""
    return _fleet(context).recorded.total()


def replacement_obstacle(context: PlanningContext, member: Member) -> Blocked | None:
    """Return why the limits keep a replacement from ending. That must be known before, because a VM may be deleted first."""
    return _fleet(context).refused.get(member.name) or shortage(context)


def rivals_for_part(context: PlanningContext, member: Member, target: Pool) -> list[Member]:
    """Return the VMs without their tags that would take the part of the limits which the deletion of ``member`` frees.

    There are none if its successor fits anyway. ``target`` is its pool, with the sizes that this successor would get.
    A VM that still names a pool takes a part only there.
    """
    if not (context.unclaimed and context.observed.costs):
        return []
    fleet = _fleet(context)
    freed = fleet.actual[member.name]
    successor = fleet.terms.successor(target, freed)
    if not fleet.terms.excess(fleet.recorded - Counter([freed]) + Counter([successor])):
        return []
    kinds = ((vm, fleet.actual[vm.name]) for vm in context.unclaimed)
    return [
        vm
        for vm, kind in kinds
        if fleet.uncovered[kind] and (kind == freed if vm.pool else kind.vm == freed.vm)
    ]


def rollout_obstacle(context: PlanningContext, pool: Pool) -> Blocked | None:
    """Return that the limits have no room for the more expensive successors of some VMs of a pool."""
    refused = _fleet(context).refused.items()
    return next((why for name, why in refused if context.pools[name].name == pool.name), None)


def successor_obstacle(context: PlanningContext, member: Member) -> Blocked | None:
    """Return why a broken VM would get no successor: the spec has only more expensive sizes, and one such VM does not fit."""
    fleet, pool = _fleet(context), context.pools[member.name]
    if member.name not in fleet.refused:
        return None
    old, allowed = fleet.actual[member.name], allowance(context, context.by_phase.active).allowed
    after = allowed - Counter([old]) + Counter([fleet.terms.successor(pool, old)])
    excess = fleet.terms.excess(after)
    return Blocked(Prevented.COST_LIMIT, f"with its successor, {excess}") if excess else None


@once_per_context
def shortage(context: PlanningContext) -> Blocked | None:
    """Return that missing VMs do not fit although they are still wanted: voters, or those in place of another pool.

    No old VM could then be deleted, and a surge would stay for good.
    """
    found = allowance(context, context.by_phase.active)
    terms, after = found.terms, found.kept + _refilled(context, found)
    for pool in context.fleet.pools:
        present = Counter(one.vm.priority for one in _of_pool(after, pool.name).elements())
        missing = spot_mix.split_by_priority(pool, present, max(0, pool.count - present.total()))
        for priority, count in missing.items():
            kinds = (new_vm(pool, size.name, priority) for size in pool.sizes)
            after += Counter({min(kinds, key=terms.by_price): count})
    # A substitute may take the place of a missing VM, which does not make that one allowed.
    is_more = (
        terms.costs_more(found.allowed, after) or after.total() > _fleet(context).recorded.total()
    )
    excess = terms.excess(after) if is_more else ""
    words = f"the fleet is below its replicas, and with all of them {excess}"
    return Blocked(Prevented.COST_LIMIT, words) if excess else None


def _refilled(context: PlanningContext, found: Allowance) -> Counter[PoolVm]:
    """Return the vacancies, with the kind of VM that will fill one if that is more expensive."""
    terms, pools = found.terms, {pool.name: pool for pool in context.fleet.pools}
    filled: Counter[PoolVm] = Counter()
    for old, count in found.vacant.items():
        filled[max(old, terms.successor(pools[old.pool], old), key=terms.by_price)] += count
    return filled


def allowance_after(context: PlanningContext, draft: PlanDraft) -> Allowance:
    """Return the VMs and vacancies after the creations of a plan."""
    # A VM that is being adopted may yet join another pool or none, and would leave a vacancy that was never allowed.
    counted = [vm for vm in _counted(context, draft) if vm.owned]
    doubles = find_doubles(context, [vm for vm in counted if vm not in draft.started])
    found = allowance(context, _with_own_place(context, counted, doubles))
    fleet = _fleet(context)
    staying = {vm.name for vm in context.by_phase.active} - {vm.name for vm in draft.deleted}
    for step in draft.steps:
        # A VM that a scale-in moves has the place of one that is about to be deleted.
        if isinstance(step, Create) and step.reason is not Reason.SCALE_IN:
            pool = versions.pool_for(context.fleet, context.observed, step)
            part = new_vm(pool, step.size, step.priority)
            if (original := step.substitute_for or step.replaces) in staying:
                part = max(part, fleet.counted[original], key=fleet.terms.by_price)
            found = found.with_vm(part)
    return found


def _with_own_place(
    context: PlanningContext, members: Sequence[Member], doubles: Mapping[str, str]
) -> list[Member]:
    """Return the VMs to record. The second VM in a place must fit like a new one, and the first must not be marked.

    Once recorded, it would count as allowed, and could stay in the vacancy of a cheaper one.
    """
    placed = [vm for vm in members if vm.name not in doubles]
    unmarked = {name for name, first in doubles.items() if first not in context.disruption_records}
    for member in (vm for vm in members if vm.name in unmarked and not context.over_limit):
        pool, found = context.pools[member.name], member.instance
        if allowance(context, placed).refusal(pool, found.size, found.priority) is None:
            placed.append(member)
    return placed


def _counted(context: PlanningContext, draft: PlanDraft) -> list[Member]:
    apart = {*context.decisions.replacing, *context.lost}
    return [*(one for one in context.by_phase.active if one.name not in apart), *draft.started]


def is_in_use(context: PlanningContext) -> bool:
    """Whether the fleet has cost limits, or still has the record of earlier ones."""
    scale_set = context.observed.scale_set
    return bool(context.observed.costs or (scale_set and tags.COST in scale_set.tags))


def update_record(context: PlanningContext, draft: PlanDraft) -> None:
    """Record on the scale set which VMs the limits have allowed."""
    text = new_record(context, draft)
    if text != tag_values.read(context.observed, tags.COST):
        draft.records[tags.COST] = text


def new_record(context: PlanningContext, draft: PlanDraft) -> str:
    """Return the value of ``evenkeel-cost`` after a plan."""
    fleet = _fleet(context)
    if not fleet.terms.facts.limits:
        return ""
    allowed = allowance_after(context, draft).allowed
    unused = borrowed.unused(context, fleet.terms, fleet.recorded, allowed)
    undecided = borrowed.undecided(context, fleet.terms, fleet.actual)
    # Once recorded, a creation that fails would count as a lost VM, and be repeated above the limits.
    for part in undecided.elements():
        grows = fleet.terms.costs_more(fleet.recorded, allowed)
        if grows and fleet.terms.excess(allowed):
            allowed -= Counter([part])
            unused |= undecided
    return format_record(allowed, unused)


@once_per_context
def _fleet(context: PlanningContext) -> _Fleet:
    observed, live = context.observed, context.by_phase.live
    actual = {}
    for one in (*observed.managed, *live, *context.unclaimed):
        pool = context.pool_of(one)
        name = pool.name if pool else one.pool or ""
        actual[one.name] = in_pool(name, estimate.existing_vm(one, pool))
    billed = estimate.billed(context.fleet, observed) if observed.with_role else {}
    apart = Counter(actual[one.name] for one in observed.quarantined if one.name in billed)
    terms = Terms(context, observed.costs or CostFacts(None), apart)
    warm = billed.keys() & warm_pool.may_join(observed)
    recorded = parse_record(tag_values.read(observed, tags.COST))
    if not recorded:
        # A VM that only stands in for another was never allowed a place of its own, even if its creation has failed.
        doubles = find_doubles(context, (*context.by_phase.active, *context.by_phase.failed))
        recorded = Counter(actual[vm.name] for vm in live if vm.owned and vm.name not in doubles)
    recorded, uncovered = _with_untagged(context, terms, actual, recorded)
    terms = replace(terms, apart=apart + uncovered)
    recorded -= borrowed.taken_back(context, terms, recorded, actual)
    recorded = recorded + _just_adopted(context, terms, actual, recorded)
    recorded = recorded + _wanted_again(context, terms, actual, recorded)
    return _with_successors(context, _Fleet(terms, actual, actual, recorded, warm, {}, uncovered))


def _with_untagged(
    context: PlanningContext, terms: Terms, actual: Mapping[str, PoolVm], recorded: Counter[PoolVm]
) -> tuple[Counter[PoolVm], Counter[PoolVm]]:
    """Give each VM without its tags a part of the record. Return the new record, and the VMs that got none.

    Such a VM takes, in this order: a part of its pool and kind that no other VM uses; such a part that it may have left in another
    pool, because that has shrunk or the VM names no pool; a new part, if the limits allow one. Like members, it counts while it is off.
    """
    untagged = Counter(actual[vm.name] for vm in context.unclaimed)
    if not untagged:
        return recorded, untagged
    others = (*context.by_phase.active, *context.by_phase.outside)
    spare = recorded - Counter(actual[vm.name] for vm in others if vm.name not in _doubles(context))
    untagged, spare = untagged - spare, spare - untagged
    wanted = Counter({pool.name: pool.count for pool in context.fleet.pools})
    from_any_pool = {actual[vm.name] for vm in context.unclaimed if not vm.pool}
    uncovered: Counter[PoolVm] = Counter()
    for part in untagged.elements():
        # The pool of such a VM is a guess that changes with the spec. A part that stayed behind would pay for another VM.
        origins = by_pool(recorded) if part in from_any_pool else by_pool(recorded) - wanted
        left_behind = (one for one in sorted(spare) if one.vm == part.vm and one.pool in origins)
        former = Counter(islice(left_behind, 1))
        with_it = recorded - former + Counter([part])
        # Without a part nothing shows that it was allowed, so it gets one only within the limits.
        if former or not terms.excess(with_it):
            recorded, spare = with_it, spare - former
        else:
            uncovered[part] += 1
    return recorded, uncovered


def _just_adopted(
    context: PlanningContext, terms: Terms, actual: Mapping[str, PoolVm], recorded: Counter[PoolVm]
) -> Counter[PoolVm]:
    """Return the adopted VMs that the record still lacks. They would take the part of a VM that is being replaced."""
    owned = [vm for vm in context.by_phase.active if vm.owned]
    adopted = Counter(actual[vm.name] for vm in owned if vm.adopted)
    if not adopted:
        return adopted
    doubles = find_doubles(context, owned)
    places = min(context.fleet.count, len(owned) - len(doubles))
    # The part of one that is on record already would be a vacancy of its pool.
    unrecorded = Counter(actual[vm.name] for vm in owned if vm.name not in doubles) - recorded
    return _first(terms, adopted & unrecorded, places - recorded.total())


def _wanted_again(
    context: PlanningContext, terms: Terms, actual: Mapping[str, PoolVm], recorded: Counter[PoolVm]
) -> Counter[PoolVm]:
    """Return the VMs that a withdrawn scale-in has taken off the record. They too would take the part of a VM that is being replaced.

    A successor that lacks its tag looks the same. So they must be marked for the scale-in, or be more than the replacements.
    """
    replacements = sum(one.asks_for_successor for one in context.disruption_records.values())
    if not replacements:
        return Counter()
    single = [vm for vm in context.by_phase.active if vm.owned and vm.name not in _doubles(context)]
    present = by_pool(Counter(actual[vm.name] for vm in single))
    wanted = Counter({pool.name: pool.count for pool in context.fleet.pools})
    vacancies = (by_pool(recorded) & wanted) - present
    beyond = len(single) + vacancies.total() - recorded.total()
    marked = [vm for vm in single if vm.name in context.marked_for_scale_in]
    given_up = single if beyond > len(marked) + replacements else marked
    unrecorded = Counter(actual[vm.name] for vm in single) - recorded
    unrecorded &= Counter(actual[vm.name] for vm in given_up)
    found: Counter[PoolVm] = Counter()
    for pool in context.fleet.pools:
        room = pool.count - by_pool(recorded)[pool.name]
        found += _first(terms, _of_pool(unrecorded, pool.name), room)
    return _first(terms, found, beyond)


def _with_successors(context: PlanningContext, now: _Fleet) -> _Fleet:
    """Allow more expensive successors for all VMs or for none, so that no rollout stops halfway."""
    terms, active = now.terms, context.by_phase.active
    pools = {pool.name: pool for pool in context.fleet.pools}
    kinds = {now.actual[one.name] for one in active} if terms.facts.limits else set()
    following = {old: terms.successor(pools[old.pool], old) for old in kinds}
    dearer = {
        one.name: following[old]
        for one in active
        if not _loses_slot(context, one)
        if (old := now.actual[one.name]) in following and following[old] != old
        if terms.costs_more(Counter([old]), Counter([following[old]]))
    }
    if not dearer:
        return now
    then = replace(now, counted={**now.actual, **dearer})
    found = _allowance(context, then, active)
    after = found.kept + _refilled(context, found) + found.released
    excess = terms.excess(after) if terms.costs_more(now.recorded, after) else ""
    if not excess:
        # Without rollouts these VMs may stay for good, so nothing is reserved for their successors.
        return then if context.fleet.update.rolling else now
    refusal = Blocked(Prevented.COST_LIMIT, f"with all VMs replaced, {excess}")
    return replace(now, refused=dict.fromkeys(dearer, refusal))


def _allowance(context: PlanningContext, fleet: _Fleet, members: Iterable[Member]) -> Allowance:
    terms, counted = fleet.terms, list(members)
    names = [one.name for one in counted]
    parts = _parts(context, fleet, names)
    warm = Counter(fleet.actual[name] for name in fleet.warm.difference(names))
    recorded = fleet.recorded - warm
    kept, vacant = _within_pools(context, fleet, counted, recorded)
    kept |= _undeletable(context, fleet, parts)
    # A VM of a lost zone is kept, and so is its part, also if its pool wants no substitute for it.
    # The same holds for a VM that is replaced or restarted while only lower demand has shrunk its pool: demand may return.
    # A VM that was created for it has that part already.
    doubled = set(map(_doubles(context).get, names))
    in_shrunk_pools = (
        name
        for name in context.decisions.replacing.keys() - doubled
        if places_of(context.pools[name]) > context.pools[name].count
    )
    apart = Counter(
        fleet.actual[name].pool for name in {*context.lost, *in_shrunk_pools}.difference(names)
    )
    # A VM without its tags cannot be deleted. It has the vacancy that it has left, or keeps its part if the pool has shrunk.
    apart += Counter(context.pools[vm.name].name for vm in context.unclaimed) - by_pool(vacant)
    for name, number in apart.items():
        before, taken = _of_pool(recorded, name), _of_pool(kept + vacant, name)
        kept += _first(terms, before - taken, min(number, before.total() - taken.total()))
    # If a name was requested for two pools, the one that did not get the VM has not lost one.
    unrecorded = _count_unrecorded(context, fleet, counted, kept)
    vacancies = max(recorded.total() - kept.total(), vacant.total() - unrecorded)
    vacant = _first(terms, vacant, vacancies)
    room = min(context.fleet.count, recorded.total()) - kept.total() - vacant.total()
    released = _first(terms, recorded - kept - vacant, room)
    vms = (fleet.actual[name].vm for name in names)
    used = Counter(one.size for one in vms if one.priority is Priority.REGULAR)
    cheaper = Counter(fleet.counted[name] for name in names) - Counter(parts.values())
    paid = Counter(terms.facts.paid) - used
    found = Allowance(terms, kept + warm, vacant, released, paid, cheaper)
    # No new VM may fill the vacancy of a VM that has only lost its tags. That of a surplus slot has left none.
    untagged = (vm for vm in context.unclaimed if not has_surplus_slot(context.fleet, vm.instance))
    for one in (*_leaving_slots(context, names), *untagged):
        found = found.holding(fleet.actual[one.name])
    return found


def _within_pools(
    context: PlanningContext, fleet: _Fleet, counted: Sequence[Member], recorded: Counter[PoolVm]
) -> tuple[Counter[PoolVm], Counter[PoolVm]]:
    """Return the parts of the VMs that stay in their pools, and those of the VMs that the pools have lost."""
    # The VM of a surplus slot fills no other.
    in_place = Counter(
        fleet.counted[one.name].pool
        for one in counted
        if not has_surplus_slot(context.fleet, one.instance)
    )
    terms, parts = fleet.terms, _parts(context, fleet, [vm.name for vm in counted])
    present = Counter(parts.values())
    without_slot = [vm.name for vm in counted if _loses_slot(context, vm)]
    leaving = Counter(parts[name] for name in without_slot)
    held = Counter(parts[name] for name in without_slot if _is_held(context, name))
    creating = Counter(
        context.pools[vm.name].name
        for vm in context.by_phase.creating
        if not _loses_slot(context, vm)
    )
    kept: Counter[PoolVm] = Counter()
    vacant: Counter[PoolVm] = Counter()
    for pool in context.fleet.pools:
        own, before = _of_pool(present - leaving, pool.name), _of_pool(recorded, pool.name)
        # Of too many VMs, those are expected to stay that were allowed last.
        chosen = _first(terms, own & before, places_of(pool))
        chosen += _first(terms, own - before, pool.count - chosen.total())
        stuck = _of_pool(held, pool.name)
        # A VM that is held after it gave up its part gets a new one, unless the old one can still be taken back.
        if stuck and borrowed.read(context):
            stuck = _first(terms, stuck, before.total() - chosen.total())
        free = before.total() - chosen.total() - stuck.total()
        empty = pool.count + pool.over_limit - min(chosen.total(), in_place[pool.name])
        lost = _first(terms, before - own - stuck, min(empty, free))
        # The VM of a removed slot serves until the empty ones have theirs. A creation may still fail.
        filled = chosen.total() + stuck.total() - creating[pool.name]
        awaited = min(places_of(pool) - filled, free - lost.total())
        kept += chosen + stuck + _first(terms, _of_pool(leaving - held, pool.name), awaited)
        vacant += lost
    return kept, vacant


def _count_unrecorded(
    context: PlanningContext, fleet: _Fleet, members: Iterable[Member], kept: Counter[PoolVm]
) -> int:
    """Count the VMs that were just added to a pool although the record has no part for them there."""
    added = Counter(
        fleet.counted[vm.name].pool
        for vm in members
        if context.open_serials.is_open(vm.name) and tags.REPLACES not in vm.instance.tags
    )
    beyond = by_pool(kept) - by_pool(fleet.recorded)
    return (added & beyond).total()


def _parts(context: PlanningContext, fleet: _Fleet, names: Sequence[str]) -> dict[str, PoolVm]:
    """Return the part of the limits that each VM takes. One that stands in for a more expensive VM frees nothing: that may stay."""
    parts = {name: fleet.counted[name] for name in names}
    for name, original in _doubles(context).items():
        if name in parts and original not in parts:
            parts[name] = max(parts[name], fleet.counted[original], key=fleet.terms.by_price)
    return parts


@once_per_context
def _doubles(context: PlanningContext) -> Mapping[str, str]:
    return find_doubles(context, context.by_phase.active)


def places_of(pool: Pool) -> int:
    """Return how many VMs of a pool keep their part of the limits while they exist.

    Demand may return before a surplus VM is gone, so only an edit gives the part of an existing VM to another pool.
    """
    return max(pool.count, pool.wanted.left)


def _loses_slot(context: PlanningContext, member: Member) -> bool:
    """Whether an edit removes the slot of a VM. Other VMs do not stay in its place, nor does it in theirs."""
    slot = slot_of(context.fleet.ref, member.instance) if context.fleet.identity else None
    return slot is not None and slot.number > places_of(context.pools[member.name])


def _is_held(context: PlanningContext, name: str) -> bool:
    """Whether a freeze, an approval or a lock keeps a VM from a scale-in."""
    is_stopped = context.fleet.is_frozen or is_scale_in_unapproved(context)
    return is_stopped or not context.blockers.may_delete(name)


def _undeletable(
    context: PlanningContext, fleet: _Fleet, parts: Mapping[str, PoolVm]
) -> Counter[PoolVm]:
    """Return the VMs that keep their part even if an edit removes them, because an approval or the end of a lock or freeze may never come."""
    needed, may_delete = needed_approval(context), context.blockers.may_delete
    is_unapproved = context.fleet.is_frozen or (needed is not None and not needed.given)
    staying = Counter(part for name, part in parts.items() if _is_held(context, name))
    found = staying & fleet.recorded
    outside = (vm for vm in context.by_phase.outside if is_unapproved or not may_delete(vm.name))
    # Without its pool, only the record says whether a VM needs a Windows licence.
    for pool, number in Counter(vm.pool or "" for vm in outside).items():
        found |= _first(fleet.terms, _of_pool(fleet.recorded, pool), number)
    return found


def _leaving_slots(context: PlanningContext, counted: Iterable[str]) -> list[Member]:
    """Return the VMs that do not count, but still occupy a slot that will get a new one."""
    fleet, names = context.fleet, set(counted)
    others = (vm for vm in context.observed.owned if fleet.identity and vm.name not in names)
    return [vm for vm in others if has_wanted_slot(fleet, vm.instance)]


def _of_pool(vms: Counter[PoolVm], pool: str) -> Counter[PoolVm]:
    return Counter({one: count for one, count in vms.items() if one.pool == pool})


def _first(terms: Terms, vms: Counter[PoolVm], number: int) -> Counter[PoolVm]:
    """Return up to ``number`` VMs, the most expensive first."""
    found: Counter[PoolVm] = Counter()
    for one in sorted(vms, key=terms.by_price, reverse=True):
        found[one] = max(0, min(vms[one], number - found.total()))
    return +found
