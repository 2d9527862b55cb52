"""Rebalancing: VMs are replaced to make the spread even, to leave excluded zones, and to return from Regular to Spot.

A VM is marked only if the planner would create the right one in its place, and loses its record if that is no longer so.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from itertools import islice
from typing import TYPE_CHECKING

from controller.core.context.plan_draft import PlanDraft
from controller.core.context.planning_context import once_per_context
from controller.core.disruption import promised_places
from controller.core.disruption.budget import budget_of
from controller.core.disruption.candidate import Candidate, Effect, begun
from controller.core.disruption.order import in_order
from controller.core.disruption.outdated import after_rollout
from controller.core.disruption.pace import read_pace
from controller.core.lifecycle import failed_instances
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import REPLACES
from controller.core.placement import spot_mix, spread
from controller.core.placement.spread import Layout
from controller.core.protection import disruption_blockers
from controller.core.rollout import members, sources
from controller.core.scaling import scaling
from controller.spec.values import Action
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.placement.spread import Cell
    from controller.spec.values import Pool

REASONS = (Reason.MISPLACED, Reason.SPOT_RETURN)
_SPOT_WHY = "it is a Regular VM, and the Spot mix wants a Spot VM in its place"
_CHANGING = Blocked(Prevented.COOLDOWN, "other changes of the fleet come first")


def find_misplaced(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the VMs that are moved to another zone or fault domain."""
    return (one for one in _candidates(context) if one.reason is Reason.MISPLACED)


def find_spot_returns(context: PlanningContext) -> Iterator[Candidate]:
    """Yield the Regular VMs that are replaced by Spot VMs."""
    return (one for one in _candidates(context) if one.reason is Reason.SPOT_RETURN)


def is_refused(context: PlanningContext) -> bool:
    """Whether a VM loses its record because the one in its place cannot be created."""
    found = {one.member.name for one in _candidates(context)}
    marked = (one for reason in REASONS for one, _ in begun(context, reason))
    return context.fleet.rebalance is not None and any(one.name not in found for one in marked)


def is_no_better(context: PlanningContext, pool: Pool, successor: Member) -> bool:
    """Whether a pool replaces VMs only to rebalance, and an existing VM would be no better than any of them."""
    replacing, cell = context.decisions.replacing, spread.cell_of(context.topology, successor)
    marked = [vm for vm in members.active(context, pool) if vm.name in replacing]
    return bool(marked) and all(
        replacing[vm.name] in REASONS and not _suits(context, vm, replacing[vm.name], cell)
        for vm in marked
    )


@once_per_context
def _candidates(context: PlanningContext) -> Sequence[Candidate]:
    if context.fleet.rebalance is None:
        return ()
    marked = [
        (member, reason)
        for reason in REASONS
        for member, _ in begun(context, reason)
        if not member.is_exempt(context.fleet)
    ]
    if marked:
        return list(_continued(context, marked))
    # One pool at a time, because the spread of each depends on the others.
    found: list[Candidate] = []
    for pool in context.fleet.pools:
        found += _new(context, pool)
        if any(one.effect is Effect.NONE for one in found):
            break
    return found


def _continued(
    context: PlanningContext, marked: Sequence[tuple[Member, Reason]]
) -> Iterator[Candidate]:
    every = [one for one, _ in marked]
    pool = context.pools[every[0].name]
    lacking = pool.count - len(members.active(context, pool)) + len(every)
    # Without a surplus, the tag ``evenkeel-replaces`` of a VM is from an earlier replacement that was not completed.
    successors = context.by_phase.active if lacking < len(every) else ()
    succeeded = {one.instance.tags.get(REPLACES) for one in successors}
    cells = _trial(context, pool, every) if lacking > 0 else []
    earlier: list[Member] = []
    refused = {one.instance.tags.get(REPLACES) for one in context.by_phase.failed} - succeeded
    for member, reason in (one for one in marked if one[0].name not in refused):
        if lacking > 0 and member.name not in succeeded:
            cell = next((one for one in cells if _suits(context, member, reason, one)), None)
            if cell is None:
                continue
            cells.remove(cell)
        elif not _is_surplus(context, member, reason, earlier):
            continue
        earlier.append(member)
        yield _candidate(context, member, reason)


def _is_surplus(
    context: PlanningContext, member: Member, reason: Reason, earlier: Sequence[Member]
) -> bool:
    """Whether it is still better to delete a marked VM than its substitute, after the ``earlier`` ones. The spec may have changed."""
    pool = context.pools[member.name]
    present = [one for one in members.active(context, pool) if one not in earlier]
    if reason is Reason.SPOT_RETURN:
        is_wanted = context.fleet.rebalance is not None and context.fleet.rebalance.return_to_spot
        return is_wanted and _regular_excess(pool, present) > 0
    substitute = next(
        (one for one in present if one.instance.tags.get(REPLACES) == member.name), None
    )
    if substitute is None or _is_outside(context, member):
        return True
    if _is_outside(context, substitute):
        return False
    own, every = context.domains(present), _spreads(context, pool)[1] - context.domains(earlier)
    old, new = context.domains([member]), context.domains([substitute])
    return _evens_out(context, (own - new, every - new), old, new)


def _new(context: PlanningContext, pool: Pool) -> Sequence[Candidate]:
    """Return the VMs of a pool to replace next, or why they wait."""
    movable = [one for one in members.active(context, pool) if not one.is_exempt(context.fleet)]
    outside = [one for one in movable if _is_outside(context, one)]
    waiting: list[Candidate] = []
    for reason, chosen, is_urgent in (
        (Reason.MISPLACED, _free(context, outside), True),
        (Reason.MISPLACED, _too_many(context, pool, movable), False),
        (Reason.SPOT_RETURN, _regular_surplus(context, pool, movable), False),
    ):
        first = list(islice(chosen, budget_of(context.fleet, pool).surge))
        if not first:
            continue
        obstacle = _cooldown(context, is_urgent=is_urgent)
        helpful = [] if obstacle else _helpful(context, pool, first, reason)
        if helpful:
            return [_candidate(context, one, reason) for one in helpful]
        obstacle = obstacle or Blocked(
            Prevented.NO_CAPACITY, "no better VM can be created in its place now"
        )
        waiting += (
            _candidate(context, one, reason).hindered(obstacle, Effect.HALTS) for one in first
        )
    return waiting


def _candidate(context: PlanningContext, member: Member, reason: Reason) -> Candidate:
    place = context.topology.name(context.topology.domain_of(member))
    why = f"{place} has too many VMs"
    if reason is Reason.SPOT_RETURN:
        why = _SPOT_WHY
    elif _is_outside(context, member):
        why = f"the spec no longer allows {place}"
    return after_rollout(context, Candidate(member, reason, why, is_scheduled=True))


def _is_outside(context: PlanningContext, member: Member) -> bool:
    where, zone = context.fleet.placement, member.instance.zone
    is_removed = bool(where.zones and zone and zone not in where.zones)
    return is_removed or context.topology.domain_of(member) in where.excluded


def _free(context: PlanningContext, found: Sequence[Member]) -> Iterator[Member]:
    """Yield those of some VMs that may be replaced, in order. A suspension of deletions only delays that, and for all alike."""
    for member in in_order(context, found):
        protection = disruption_blockers.protection(context, member, Action.REPLACE)
        is_protected = protection is not None and protection.reason is not Prevented.SUSPENDED
        if not (is_protected or disruption_blockers.switched_off(context, member)):
            yield member


def _layout(context: PlanningContext) -> Layout:
    return Layout({}, context.topology.eligible, context.fleet.placement.weights)


def _spreads(context: PlanningContext, pool: Pool) -> tuple[Counter[str], Counter[str]]:
    """Count the VMs of a pool, and those of the fleet, by domain."""
    return context.domains(members.active(context, pool)), context.domains(context.by_phase.active)


def _skew(context: PlanningContext, counts: Counter[str]) -> int:
    return spread.skew(counts, _layout(context))


def _too_many(context: PlanningContext, pool: Pool, movable: Sequence[Member]) -> Iterator[Member]:
    """Yield VMs of the fullest domains, as long as the skew of the pool or of the fleet is above ``maxSkew``."""
    own, every = _spreads(context, pool)
    limit, layout = context.fleet.placement.max_skew, _layout(context)
    if max(_skew(context, own), _skew(context, every)) <= limit:
        return
    left = [
        one for one in _free(context, movable) if context.topology.domain_of(one) in layout.eligible
    ]

    def load(domain: str) -> tuple[int, int]:
        return own[domain] * layout.load_per_vm(domain), every[domain] * layout.load_per_vm(domain)

    while left and max(_skew(context, own), _skew(context, every)) > limit:
        member = max(left, key=lambda one: load(context.topology.domain_of(one)))
        source, target = context.topology.domain_of(member), min(layout.eligible, key=load)
        old, new = Counter([source]), Counter([target])
        if not _evens_out(context, (own, every), old, new):
            return
        own, every = own + new - old, every + new - old
        left.remove(member)
        yield member


def _evens_out(
    context: PlanningContext, spreads: Sequence[Counter[str]], old: Counter[str], new: Counter[str]
) -> bool:
    """Whether moving VMs from the ``old`` domains to the ``new`` ones makes the pool more even, or else the fleet."""
    layout = _layout(context)

    def unevenness(counts: Counter[str]) -> int:
        return sum(counts[name] ** 2 * layout.load_per_vm(name) for name in layout.eligible)

    before = [unevenness(counts) for counts in spreads]
    return [unevenness(counts + new - old) for counts in spreads] < before


def _regular_surplus(
    context: PlanningContext, pool: Pool, movable: Sequence[Member]
) -> Iterator[Member]:
    if pool.spot is None or not (
        context.fleet.rebalance and context.fleet.rebalance.return_to_spot
    ):
        return iter(())
    surplus = _regular_excess(pool, members.active(context, pool))
    regular = [one for one in movable if one.instance.priority is Priority.REGULAR]
    return islice(_free(context, regular), surplus) if surplus > 0 else iter(())


def _cooldown(context: PlanningContext, *, is_urgent: bool) -> Blocked | None:
    """Return why the fleet is not calm enough. VMs leave an excluded zone without waiting for the cooldown."""
    by_phase, fleet = context.by_phase, context.fleet
    is_complete = all(len(members.active(context, one)) == one.count for one in fleet.pools)
    if by_phase.creating or by_phase.deleting or not is_complete or fleet.rebalance is None:
        return _CHANGING
    # Scale-outs and evictions leave a new VM without this tag.
    new = (one for one in by_phase.active if REPLACES not in one.instance.tags and not is_urgent)
    changes = [read_pace(context.observed).refused_at, *(one.instance.created_at for one in new)]
    last = max(filter(None, changes), default=None)
    until = (
        min(last, context.now) + timedelta(minutes=fleet.rebalance.cooldown_minutes)
        if last
        else None
    )
    if until is None or until <= context.now:
        return None
    return Blocked(
        Prevented.COOLDOWN,
        "the fleet has changed, or lacked capacity, a short while ago",
        until=until,
    )


def _helpful(
    context: PlanningContext, pool: Pool, chosen: Sequence[Member], reason: Reason
) -> Sequence[Member]:
    """Return all chosen VMs, or the first, if the VMs that would be created in their place are better; otherwise none."""
    attempts = (chosen, chosen[:1]) if len(chosen) > 1 else (chosen,)
    return next((one for one in attempts if _is_better(context, pool, one, reason)), ())


def _is_better(
    context: PlanningContext, pool: Pool, chosen: Sequence[Member], reason: Reason
) -> bool:
    cells = _trial(context, pool, chosen)
    if len(cells) != len(chosen):
        return False
    if reason is Reason.SPOT_RETURN:
        return all(cell.priority is Priority.SPOT for cell in cells)
    regular = sum(one.instance.priority is Priority.REGULAR for one in chosen)
    lacking = max(0, -_regular_excess(pool, members.active(context, pool)))
    if sum(cell.priority is Priority.REGULAR for cell in cells) > regular + lacking:
        return False
    if all(_is_outside(context, one) for one in chosen):
        return True
    old, new = context.domains(chosen), Counter(cell.domain for cell in cells)
    spreads = _spreads(context, pool)
    is_elsewhere = not old & new
    is_no_worse = all(_skew(context, one + new - old) <= _skew(context, one) for one in spreads)
    return is_elsewhere and is_no_worse and _evens_out(context, spreads, old, new)


def _regular_excess(pool: Pool, vms: Sequence[Member]) -> int:
    """Return how many more of these VMs are Regular than the Spot mix wants; negative if fewer are."""
    regular = sum(vm.instance.priority is Priority.REGULAR for vm in vms)
    return regular - spot_mix.targets(pool.spot, pool.count)[Priority.REGULAR]


def _suits(context: PlanningContext, member: Member, reason: Reason, cell: Cell) -> bool:
    """Whether a marked VM would be deleted once a VM runs in this cell."""
    if reason is Reason.SPOT_RETURN:
        return cell.priority is Priority.SPOT and _is_surplus(context, member, reason, ())
    if _is_outside(context, member):
        return True
    spreads = _spreads(context, context.pools[member.name])
    return _evens_out(context, spreads, context.domains([member]), Counter([cell.domain]))


def _trial(context: PlanningContext, pool: Pool, chosen: Sequence[Member]) -> list[Cell]:
    """Return where the planner would create VMs of a pool if these did not count."""
    names = {one.name for one in chosen}
    # Failed creations that cannot be deleted may stop all creations.
    draft = PlanDraft()
    failed_instances.plan_removal(context, draft)
    decisions = replace(draft.decisions, sources=sources.find_sources(context, names))
    replacing = dict.fromkeys(names, Reason.MISPLACED)
    trial = context.with_decisions(promised_places.with_replacing(context, decisions, replacing))
    changes = scaling.scale(trial, [member for member in draft.active if member.name not in names])
    placed = (change.placed for change in changes if change.pool is pool and change.placed)
    return [choice.cell for one in placed for choice in one.choices]
