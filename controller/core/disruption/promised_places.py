"""A voluntary replacement makes no promise of the spec worse than it is, judged by the fleet once the successor runs.

A VM whose successor has no right place is kept. Placement learns which VMs wait for a successor, also those that were deleted first.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.budget import budget_of, fleet_budget
from controller.core.disruption.hung import may_be_due_to_hook
from controller.core.disruption.spot_notices import about_to_be_evicted
from controller.core.disruption.work import is_kept_drained
from controller.core.gate import kept_promises
from controller.core.gate.promises import Promises, moved
from controller.core.model import tag_values, tags, unavailable_offerings
from controller.core.model.availability import Answer, Phase, is_degraded_since_creation
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.serials import number_of
from controller.core.model.topology import for_scale_in
from controller.core.placement.offerings import PoolOfferings
from controller.core.placement.spot_mix import split_by_priority
from controller.core.placement.successor_places import Awaited, refusal
from controller.core.placement.vacated import read_vacated
from controller.core.protection.disruption_blockers import LASTING, is_off_on_purpose
from controller.core.rollout import advance, failures, members, outage, second_try
from controller.core.scaling.misplaced_helpers import find_misplaced
from controller.core.scaling.substitutes import find_doubles, is_shrinking
from controller.core.stateful.names import has_surplus_slot
from providers.base import Health, Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import Decisions, PlanningContext
    from controller.core.gate.promises import Counts
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Pool

_VOLUNTARY = frozenset(
    {Reason.ASKED, Reason.DRIFTED, Reason.EXPIRED, Reason.MISPLACED, Reason.SPOT_RETURN}
)


def is_bound(context: PlanningContext, member: Member, reason: Reason) -> bool:
    """Whether the successor of a VM must keep the promises.

    A VM that does not work, is about to be evicted, or whose domain fails, is as good as missing.
    """
    is_given_up = member.instance.zone in context.fleet.lost_zones
    is_broken = kept_promises.is_broken(context, member) and not may_be_due_to_hook(context, member)
    if reason not in _VOLUNTARY or is_given_up or is_broken or _has_better_helper(context, member):
        return False
    pool, domain = _place(context, member)
    is_lost = member.name in context.lost or member.name in about_to_be_evicted(context)
    if is_lost or domain in outage.failing_domains(context) or _serves_for_vacancy(context, member):
        return False
    return not _yields_to_second_try(context, pool, domain)


def _has_better_helper(context: PlanningContext, member: Member) -> bool:
    """Whether the creation of a VM has failed, and another serves for it. For the spread alone, both would be kept without end."""
    # ``context.health`` is unknown for each degraded VM, whatever its probe says.
    reports = member.instance.health is Health.HEALTHY
    if reports or not is_degraded_since_creation(member.instance, context.now):
        return False
    # A VM that has a place of its own by now may still have the tag.
    surplus = (*_helpers(context), *_successors(context).values())
    own = (vm for vm in surplus if vm.instance.tags.get(tags.REPLACES) == member.name)
    is_served = any(context.serving[vm.name] is Answer.YES for vm in own)
    return is_served and not kept_promises.has_promise(context.fleet)


def _serves_for_vacancy(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is a helper without a place of its own. Its successor belongs in the vacancy."""
    pool = context.pools[member.name].name
    has_vacancy = any(name == pool for name, _ in _vacancies(context))
    return has_vacancy and member in find_misplaced(context)


def _yields_to_second_try(context: PlanningContext, pool: str, origin: str) -> bool:
    """Whether a successor cannot return to ``origin`` while a template is tried elsewhere. No other domain may keep the promises."""
    if origin in _tried_elsewhere(context).get(pool, ()):
        return True
    return origin not in context.topology.eligible and bool(_avoided_domains(context).get(pool))


def obstacle(context: PlanningContext, member: Member, reason: Reason) -> Blocked | None:
    """Return why a VM is not replaced: its successor is, or would be, where it weakens a promise."""
    if not is_bound(context, member, reason) or _has_taken_no_place(context, member):
        return None
    pool, origin = _place(context, member)
    if member.name in _successors(context):
        return _weakened_by_successors(context).get(member.name)
    if context.health[member.name] is not Answer.YES or is_kept_drained(context, member):
        found = _weakened_by_helper(context, member) or _without_surge(context, member, reason)
        # No scale-in will come first: the floor keeps the VMs that serve while this one may not.
        if found or _surplus(context, context.pools[member.name]):
            return found or _lacks_move(context, member)
    if _has_protected_helper(context, member) and not _weakened_by_helper(context, member):
        return None
    found = _named_first(context, member) or context.cached(
        (obstacle, pool, origin, member.instance.priority),
        lambda facts: _waits_for_helpers(facts, member) or _without_place(facts, member),
    )
    is_marked = member.name in kept_promises.being_replaced(context)
    return found if found or is_marked else _weakened_by_helper(context, member)


def _has_taken_no_place(context: PlanningContext, member: Member) -> bool:
    """Whether a VM in doubt was created for one that still serves in its place, and is marked or waits for its turn in a rollout."""
    original = member.instance.tags.get(tags.REPLACES, "")
    if context.health.get(original) is not Answer.YES or context.health[member.name] is Answer.YES:
        return False
    if original in kept_promises.being_replaced(context):
        return True
    # A protected VM gets no turn.
    is_outdated = any(vm.name == original for vm in advance.all_outdated(context))
    return is_outdated and context.blockers.may_delete(original)


def _without_surge(context: PlanningContext, member: Member, reason: Reason) -> Blocked | None:
    """Return that a VM in doubt needs a successor of its own, and those of others have the surge. A mark would end their work."""
    pool = context.pools[member.name]
    successors = _successors(context).values()
    if member in successors:
        # It would wait for the surge that it has itself. Its original stays in its place.
        return None
    is_used_up = (
        len(context.members_of(pool, successors)) >= budget_of(context.fleet, pool).surge
        or len(successors) >= fleet_budget(context.fleet).surge
    )
    # For ``maxSkew`` alone, it does not wait for work that may never end.
    waits = is_used_up and (
        kept_promises.has_promise(context.fleet) or _can_free_surge(context, pool)
    )
    return _borrowed_place(context, member, reason) if waits else None


def _can_free_surge(context: PlanningContext, pool: Pool) -> bool:
    """Whether the successors are up to date and serve or start, and at most half of a pool is unknown. Otherwise no step could end."""
    successors = (context.availability[vm.name] for vm in _successors(context).values())
    own = context.members_of(pool, context.by_phase.active)
    unknown = sum(context.availability[vm.name].is_unknown for vm in own)
    work = all(state.is_available or state.is_starting for state in successors)
    return work and 2 * unknown <= pool.count and not _has_outdated_successor(context, pool)


def _has_outdated_successor(context: PlanningContext, pool: Pool) -> bool:
    """Whether a successor is itself to be replaced by the rollout. It shows nothing about the template of the next VM."""
    own = context.members_of(pool, _successors(context).values())
    return any(vm in advance.all_outdated(context) for vm in own)


def waits_for_serving_surge(context: PlanningContext, member: Member, reason: Reason) -> bool:
    """Whether a VM in doubt waits for the surge, and a successor in its pool serves. That shows that the template works."""
    own = context.members_of(context.pools[member.name], _successors(context).values())
    works = any(context.health[vm.name] is Answer.YES for vm in own)
    return works and _without_surge(context, member, reason) is not None


def _has_protected_helper(context: PlanningContext, member: Member) -> bool:
    """Whether no scale-in will come, because the surplus VM is protected. A mark makes it the successor of this one again."""
    own = (vm for vm in _helpers(context) if vm.instance.tags.get(tags.REPLACES) == member.name)
    blockers = filter(None, (context.blockers.by_name.get(vm.name) for vm in own))
    is_protected = any(blocker.reason in LASTING for blocker in blockers)
    return is_protected and not is_shrinking(context, context.pools[member.name].name)


@once_per_context
def _weakened_by_successors(context: PlanningContext) -> Mapping[str, Blocked]:
    """Return that the successor of a VM would weaken a promise, by the name of that VM.

    A VM that is kept counts in its own place for the next ones. Otherwise two of which only one may go would keep each other.
    """
    counts, found = _lasting(context), dict[str, Blocked]()
    for member in reversed(context.by_phase.active):
        if successor := _successors(context).get(member.name):
            (pool, origin), target = _place(context, member), context.topology.domain_of(successor)
            before = moved(counts, pool, target, origin)
            if promise := _promises(context).broken_by_move(before, pool, origin, target):
                home = _promises(context).homes(before, pool, origin)[0]
                found[member.name] = refusal(context.topology, home, promise, None)
                reason = context.disruption_records[member.name].reason
                if reason and is_bound(context, member, reason):
                    counts = before
    return found


def obstacle_to_deletion(
    context: PlanningContext, member: Member, reason: Reason
) -> Blocked | None:
    """Return the ``obstacle``, or that a promise needs a VM in the place of this one, and none has started there yet.

    In a pool with surplus VMs the floor does not wait for that VM, and no other is created if it fails.
    """
    found, pool = obstacle(context, member, reason), context.pools[member.name]
    # A misplaced successor counts for the floor as a surplus VM does.
    has_surplus = _surplus(context, pool) or (
        member.name in _successors(context)
        and any(context.pools[name] is pool for name in _weakened_by_successors(context))
    )
    if found or not (has_surplus and is_bound(context, member, reason)):
        return found
    successor = _successors(context).get(member.name)
    may_be_refused = successor is None or successor in context.by_phase.creating
    if may_be_refused and _is_drained_in_base(context, member):
        words = "another Regular VM must exist first, to keep baseRegular"
        return Blocked(Prevented.AVAILABILITY, words)
    if successor:
        return _waits_for_successor(context, member, successor)
    return _needed_in_place(context, member)


def _lacks_move(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that a VM needs a move, for which helpers have used up the surge. A mark would keep them from being deleted.

    Its own substitute is no obstacle: once the VM is marked, that one is no helper any more, and the move can begin.
    """
    pool = context.pools[member.name]
    own = context.members_of(pool, context.by_phase.active)
    helpers, stays = kept_promises.find_helpers(context, own), find_doubles(context, own)
    others = [name for name in helpers if stays[name] != member.name]
    can_move = kept_promises.surge_for_moves(context, pool, others) > 0
    return None if can_move else _needed_in_place(context, member)


def _needed_in_place(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that the other VMs of a pool with surplus ones cannot keep a promise without this one."""
    # A helper is a surplus VM that was created for one which stays. No promise counts on it.
    if member.name in kept_promises.find_helpers(context, context.by_phase.active):
        return None
    pool = context.pools[member.name]
    leaving = context.decisions.replacing.keys() & kept_promises.being_replaced(context)
    kept = _waiting_for(context, member) | _judged_later(context, member, leaving)
    unsure = {member.name, *leaving} - kept
    unsure.update(name for name in context.availability if _is_worse(context, name, member))
    if promise := kept_promises.needing_moves(
        context, pool, without=unsure, replaced={member.name}
    ):
        doubt = "" if context.health[member.name] is Answer.YES else "it may work, so "
        words = f"{doubt}another VM must serve in its place first, to keep {promise}"
        return Blocked(Prevented.AVAILABILITY, words)
    return None


def _waiting_for(context: PlanningContext, successor: Member) -> set[str]:
    """Return the VM that stays in its place until this successor serves, if there is one."""
    originals = (
        vm for vm in context.by_phase.active if _successors(context).get(vm.name) is successor
    )
    return {vm.name for vm in originals if _waits_for_successor(context, vm, successor)}


def _judged_later(context: PlanningContext, member: Member, leaving: Collection[str]) -> set[str]:
    """Return the marked VMs with higher names that count as staying. If two counted each other as gone, neither could go.

    That is safe because each of these counts this VM as gone, and is deleted only if the promises hold without both.
    """
    return {
        vm.name
        for vm in context.members_of(context.pools[member.name], context.by_phase.active)
        if vm.name > member.name and vm.name in leaving and vm.name not in _successors(context)
        if context.health[vm.name] is Answer.YES
        if is_bound(context, vm, context.decisions.replacing[vm.name])
    }


def _is_worse(context: PlanningContext, name: str, than: Member) -> bool:
    """Whether a VM cannot take the place of one that may work: it is starting or down, or only it has a failed operation."""
    state, other = context.availability[name], context.availability[than.name]
    has_failed = state.phase is Phase.DEGRADED and other.phase is not Phase.DEGRADED
    return state.is_starting or state.is_unavailable or has_failed


def _waits_for_successor(
    context: PlanningContext, member: Member, successor: Member
) -> Blocked | None:
    """Return that a successor which a promise needs is worse than the VM, or only may serve although the VM does."""
    is_less_certain = (
        context.health[member.name] is Answer.YES
        and context.health[successor.name] is not Answer.YES
    )
    if not (is_less_certain or _is_worse(context, successor.name, member)):
        return None
    pool, active = context.pools[member.name], context.by_phase.active
    # A helper keeps no promise: the scale-in deletes it, whatever the spread.
    helpers = kept_promises.find_helpers(context, active) - {*context.lost, *_successors(context)}
    counts = _standing(context) - _count(context, (vm for vm in active if vm.name in helpers))
    without = counts - Counter([_place(context, successor)])
    promise = _promises(context).broken_by(counts, without, pool.name)
    words = f"{successor.name} must serve first, to keep {promise}"
    return Blocked(Prevented.AVAILABILITY, words) if promise else None


def is_capped_everywhere(context: PlanningContext, member: Member) -> bool:
    """Whether the cap on VMs leaves no domain for the successor that a VM lacks, not even its own."""
    cap = context.fleet.placement.cap(context.fleet.count)
    if cap is None or member.name in _successors(context):
        return False
    if context.health[member.name] is not Answer.YES and _surplus(
        context, context.pools[member.name]
    ):
        return False  # A surplus VM takes its place.
    others = _promises(context).by_domain(_staying(context) - _count(context, [member]), None)
    return all(others[domain] >= cap for domain in context.topology.eligible)


def _surplus(context: PlanningContext, pool: Pool) -> int:
    """Count the VMs that would take the places of others instead of successors."""
    return max(0, _total(_standing(context), pool) - pool.count)


def obstacle_to_going_first(
    context: PlanningContext, member: Member, reason: Reason, *, without_room: Collection[str]
) -> Blocked | None:
    """Return why a VM waits for its own successor, although ``maxUnavailable`` would let it go before.

    ``without_room``: the pools whose creations a quota or another limit blocks.
    """
    has_room = context.pools[member.name].name not in without_room
    found = _borrowed_place(context, member, reason)
    return found or (_scarce_place(context, member, reason) if has_room else None)


def _scarce_place(context: PlanningContext, member: Member, reason: Reason) -> Blocked | None:
    """Return that a promise ties a healthy VM to a domain which has just refused a size. The surge can try the others without a loss."""
    fleet, topology, pool = context.fleet, context.topology, context.pools[member.name]
    origin, successor = topology.domain_of(member), _successors(context).get(member.name)
    place = topology.place_of(origin)
    if not unavailable_offerings.is_scarce(context.memory, context.observed, place):
        return None
    has_surge = not fleet.identity and budget_of(fleet, pool).surge > 0
    # A successor that does not serve yet may be refused or fail, and the next finds no room. Without one, a surplus VM stands in.
    has_stand_in = (
        context.health[successor.name] is Answer.YES if successor else _surplus(context, pool)
    )
    is_healthy = context.health[member.name] is Answer.YES
    if has_stand_in or not (has_surge and is_healthy and is_bound(context, member, reason)):
        return None
    # Other VMs that are being created there may be refused too, so they keep no promise.
    others = (vm for vm in context.by_phase.creating if vm not in (member, successor))
    unsure = [vm for vm in others if topology.domain_of(vm) == origin]
    counts = _lasting(context) - _count(context, unsure)
    broken = [
        _promises(context).broken_by_move(counts, pool.name, origin, target)
        for target in topology.eligible
        if target != origin
    ]
    if not (broken and all(broken)):
        return None
    words = f"it is kept until it has a successor: {broken[0]} needs that in {topology.name(origin)}, which lacks capacity"
    return Blocked(Prevented.AVAILABILITY, words)


def _borrowed_place(context: PlanningContext, member: Member, reason: Reason) -> Blocked | None:
    """Return that this VM has to wait for a successor of its own. That may find no capacity or fail, and another VM stays then."""
    promise = not _goes_before(context, member) and _weakened_by_stand_in(context, member, reason)
    words = f"it is kept until it has a successor: another VM in its place would weaken {promise}"
    return Blocked(Prevented.AVAILABILITY, words) if promise else None


def goes_without_stand_in(context: PlanningContext, member: Member, reason: Reason) -> bool:
    """Whether a VM goes before it has a successor, and leaves those of other VMs to them, because none could take its place."""
    return _goes_before(context, member) and bool(_weakened_by_stand_in(context, member, reason))


def _weakened_by_stand_in(context: PlanningContext, member: Member, reason: Reason) -> str | None:
    """Return the promise that a VM which has a successor would weaken by staying in the place of this one, which has none."""
    successors, pool = _successors(context), context.pools[member.name]
    if not successors or member.name in successors or not is_bound(context, member, reason):
        return None
    if _surplus(context, pool):
        return None
    others = context.members_of(
        pool, (vm for vm in context.by_phase.active if vm.name in successors)
    )
    # A VM whose successor is misplaced keeps its own place, so that successor is the one that is left over.
    kept = [vm for vm in others if vm.name in _weakened_by_successors(context)]
    misplaced = [successors[vm.name] for vm in kept]
    left_over = [*misplaced, *(vm for vm in others if vm not in kept)]
    counts = _lasting(context) + _count(context, kept) - _count(context, misplaced)
    origin = context.topology.domain_of(member)
    broken = (
        _promises(context).broken_by_move(counts, pool.name, origin, domain)
        for domain in context.domains(left_over)
    )
    return next(filter(None, broken), None)


def _goes_before(context: PlanningContext, member: Member) -> bool:
    """Whether a drained VM or one in doubt needs no successor first. The VMs that have the surge may be kept until it is gone."""
    is_in_doubt = context.health[member.name] is not Answer.YES
    may_be_missing = budget_of(context.fleet, context.pools[member.name]).missing > 0
    return is_kept_drained(context, member) or (is_in_doubt and may_be_missing)


def _waits_for_helpers(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that a surplus VM would take the place of this one instead of a successor, and that none is in a right domain."""
    pool, origin = _place(context, member)
    helpers = [vm for vm in _helpers(context) if _place(context, vm)[0] == pool]
    broken = [
        _promises(context).broken_by_move(_lasting(context), pool, origin, domain)
        for domain in context.domains(vm for vm in helpers if vm.is_normal)
    ]
    if not (broken and all(broken)):
        return None
    words = f"the additional VM {helpers[0].name} must be gone first: in its place, it would weaken {broken[0]}"
    return Blocked(Prevented.BUDGET, words)


def _weakened_by_helper(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that a VM's own helper is in a wrong place. A mark would make that its successor, which would end the mark."""
    pool, origin = _place(context, member)
    # While other VMs have successors, a mark could take the surplus from one of these.
    others = context.by_phase.active if _has_successors(context, pool) else _helpers(context)
    own = (vm for vm in others if vm.instance.tags.get(tags.REPLACES) == member.name)
    helper = next((vm for vm in own if _place(context, vm)[0] == pool), None)
    if helper is None:
        return None
    target = context.topology.domain_of(helper)
    promise = _promises(context).broken_by_move(_lasting(context), pool, origin, target)
    doubt = "" if context.health[member.name] is Answer.YES else "it may work, and "
    words = f"{doubt}{helper.name} would weaken {promise} in its place"
    return Blocked(Prevented.AVAILABILITY, words) if promise else None


def _has_successors(context: PlanningContext, pool: str) -> bool:
    return any(_place(context, vm)[0] == pool for vm in _successors(context).values())


def _without_place(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that only domains in which a successor would weaken a promise can take one."""
    topology, counts = context.topology, _lasting(context)
    pool, origin = context.pools[member.name], topology.domain_of(member)
    if _surplus(context, pool):
        return _scale_in_first(context, member)
    offers = _offers(context, pool)
    if origin in topology.eligible and not offers.refusal_in(topology.place_of(origin)):
        return None
    # A slot returns to its own domain.
    is_tied = context.fleet.identity is not None and origin in _promises(context).domains
    broken = [
        _promises(context).broken_by_move(counts, pool.name, origin, target)
        or ("the place of its slot" if is_tied else None)
        for target in topology.eligible
        if not offers.refusal_in(topology.place_of(target))
    ]
    if not (broken and broken[0] and all(broken)):
        return None
    home = _promises(context).homes(counts, pool.name, origin)[0]
    return refusal(topology, home, broken[0], offers.refusal_in(topology.place_of(home)))


def _scale_in_first(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that a scale-in chooses the surplus VMs. Replacements would get no successors, and take VMs that a domain needs."""
    pool = context.pools[member.name]
    # Only a helper of its own pool can stay in the place of a VM.
    own_helpers = context.members_of(pool, _helpers(context))
    counts = _lasting(context) + _count(context, own_helpers)
    together = min(_surplus(context, pool), budget_of(context.fleet, pool).total)
    without = counts - Counter({_place(context, member): together})
    promise = kept_promises.needing_moves(context, pool, without={member.name})
    # Both are asked: without the victims the pool may lack VMs, and those count as being created where they help.
    if not promise and (victims := context.marked_for_scale_in):
        promise = kept_promises.needing_moves(context, pool, without={member.name, *victims})
    promise = promise or _promises(context).broken_by(counts, without, pool.name)
    if not promise and _is_needed_for_base(context, member):
        promise = "baseRegular"
    return (
        Blocked(Prevented.BUDGET, f"a scale-in comes first, to keep {promise}") if promise else None
    )


def _named_first(context: PlanningContext, member: Member) -> Blocked | None:
    """Return that a scale-in is to delete a VM of ``scaleIn.remove``. It would stay in the place of this one."""
    named = _named_victims(context).get(context.pools[member.name].name)
    if not named or member.name in named:
        return None
    # The floor keeps the named VM while this one does not serve, and waiting ends no drain that a person has asked for.
    if is_kept_drained(context, member):
        return None
    return Blocked(Prevented.BUDGET, f"a scale-in comes first, to delete {named[0]}")


@once_per_context
def _named_victims(context: PlanningContext) -> Mapping[str, Sequence[str]]:
    """Return the VMs of ``scaleIn.remove`` that may be deleted, by the name of each pool that has too many."""
    scale_in = context.fleet.scale_in
    named = [vm for vm in context.by_phase.active if scale_in.names(vm.name)]
    free = [vm for vm in named if context.blockers.may_delete(vm.name)]
    return {
        pool.name: [vm.name for vm in context.members_of(pool, free)]
        for pool in context.fleet.pools
        if free and is_shrinking(context, pool.name)
    }


def _is_needed_for_base(context: PlanningContext, member: Member) -> bool:
    is_regular = member.instance.priority is Priority.REGULAR
    return is_regular and _shrinks_to_base(context, context.pools[member.name])


def _is_drained_in_base(context: PlanningContext, member: Member) -> bool:
    """Whether a VM needs a successor of its own in spite of a surplus: the floor keeps the Spot VM that would take its place."""
    return is_kept_drained(context, member) and _is_needed_for_base(context, member)


def _shrinks_to_base(context: PlanningContext, pool: Pool) -> bool:
    """Whether a pool has too many VMs even without substitutes, and its scale-in leaves no Regular VM beyond ``baseRegular``."""
    if pool.spot is None:
        return False
    members = context.members_of(pool, context.by_phase.active)
    doubles = find_doubles(context, members)
    leaving = {*doubles, *context.marked_for_scale_in}
    regular = sum(
        vm.instance.priority is Priority.REGULAR for vm in members if vm.name not in leaving
    )
    has_too_many = len(members) - len(doubles) > pool.count
    return has_too_many and regular <= min(pool.spot.base_regular, pool.count)


def _offers(context: PlanningContext, pool: Pool) -> PoolOfferings:
    progress = advance.advance(context).get(pool.name)
    if version := progress and members.wanted_version(context, pool, progress):
        pool = replace(pool, template=version.template, sizes=version.sizes)
    return PoolOfferings(pool, context.observed.catalog, context.memory)


def with_replacing(
    context: PlanningContext,
    decisions: Decisions,
    replacing: Mapping[str, Reason],
    placed_again: Collection[Member] = (),
) -> Decisions:
    """Return the decisions with the VMs that are being replaced, and with what follows for the places of new VMs.

    Successors that are ``placed_again`` count as not created yet.
    """
    awaited, avoided = _awaited(context, replacing, placed_again), _avoided_domains(context)
    in_base = tuple(
        vm
        for vm in (context.by_phase.active if replacing else ())
        if vm.name in replacing and vm.name in kept_promises.being_replaced(context)
        if vm.name not in _successors(context) and _is_drained_in_base(context, vm)
    )
    return replace(
        decisions, replacing=replacing, awaited=awaited, avoided=avoided, in_base=in_base
    )


def _awaited(
    context: PlanningContext, replacing: Mapping[str, Reason], placed_again: Collection[Member]
) -> Awaited | None:
    """Return the successors that are still to be created, if these VMs are being replaced; None if there are none."""
    successors = _successors(context) if replacing else {}
    waiting = [
        member
        for member in (context.by_phase.active if replacing else ())
        if member.name in replacing
        if member.name not in successors or successors[member.name] in placed_again
        if is_bound(context, member, replacing[member.name])
    ]
    vacant = _open_vacancies(context)
    origins = _count(context, waiting) + vacant
    if not origins:
        return None
    # A VM whose successor is placed again counts in its own place, and that successor nowhere.
    originals = [member for member in waiting if member.name in successors]
    unplaced = _count(context, (successors[member.name] for member in originals))
    # A VM that has lost its tags is still in its place, which may look vacant.
    untagged = _count(context, context.unclaimed_in_pools) - _vacancies(context)
    counts = _lasting(context) + untagged + _count(context, originals) - unplaced
    unproven = [
        (*_place(context, member), context.topology.domain_of(successor))
        for member in context.by_phase.active
        if (successor := successors.get(member.name)) and successor not in placed_again
        if context.health[member.name] is Answer.YES
        if context.health[successor.name] is not Answer.YES
    ]
    return Awaited(_promises(context), counts, origins, vacant, unproven, untagged)


def _open_vacancies(context: PlanningContext) -> Counts:
    """Count the vacancies whose successors must return to their domain.

    One need not if its domain is avoided for the second try of a template that has not worked yet: it would have no place at all.
    """
    avoided = {
        pool.name: _avoided_domains(context)[pool.name]
        for pool, progress in advance.running(context)
        if not _template_works(context, pool, progress)
    }
    places = _vacancies(context).elements()
    return Counter((pool, domain) for pool, domain in places if domain not in avoided.get(pool, ()))


@once_per_context
def _avoided_domains(context: PlanningContext) -> Mapping[str, frozenset[str]]:
    """Return the domains in which each pool gets no VM, because its new template is to be tried in another one."""
    found: dict[str, frozenset[str]] = {}
    for pool, progress in advance.running(context):
        doubtful = _tried_elsewhere(context).get(pool.name, frozenset())
        if doubtful and _template_works(context, pool, progress):
            # Only the successor of a VM that has just failed goes elsewhere.
            new = members.updated(context, pool, progress)
            due = failures.failing(context, pool, progress)
            failed = (vm for vm in new if vm.name in due and due[vm.name] <= context.now)
            doubtful = doubtful.intersection(context.domains(failed))
        found[pool.name] = doubtful
    return found


def _template_works(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether a VM is healthy with the template that a pool rolls out."""
    return any(members.is_healthy(context, vm) for vm in members.updated(context, pool, progress))


@once_per_context
def _tried_elsewhere(context: PlanningContext) -> Mapping[str, frozenset[str]]:
    return {
        pool.name: second_try.doubtful_domains(context, pool)
        for pool, progress in advance.running(context)
        if progress.failed
    }


def record_deletions(context: PlanningContext, draft: PlanDraft) -> None:
    """Store what the successors of deleted VMs depend on, for as long as they do, and report the moves that wait."""
    stored = read_vacated(context.observed)
    unsure = _pools_with_unproven_vms(context) if stored.had else set()
    # A deletion without an answer may still arrive, even if its VM is to stay by now.
    unanswered = dict(context.memory.unanswered_deletes)
    at_risk = _count(context, (vm for vm in context.by_phase.active if vm.name in unanswered))
    needed = {
        *_vacancies(context),
        *(key for key in stored.had if key[0] in unsure or key in at_risk),
    }
    had = Counter({key: stored.had[key] for key in needed})
    reasons = {member.name: draft.admitted[member.name].reason for member in draft.deleted}
    for member in draft.deleted:
        if is_bound(context, member, reasons[member.name]):
            had |= _before_deletion(context, member)
    sizes = kept_promises.earlier_sizes(context, draft.deleted, had)
    text = replace(stored, had=had, sizes=sizes, signs=_signs_of_outages(context, reasons)).text
    if text != tag_values.read(context.observed, tags.VACATED):
        draft.records[tags.VACATED] = text
    draft.blocked += _refused_moves(context, draft)


def _signs_of_outages(context: PlanningContext, deleted: Mapping[str, Reason]) -> dict[str, str]:
    """Return by domain the number of an old VM that was down when it was replaced, for as long as a rollout may need that."""
    if not any(failures.is_watched(context, *rollout) for rollout in advance.running(context)):
        return {}
    stored = read_vacated(context.observed)
    signs = dict(stored.signs)
    for member in outage.old_vms_down(context):
        domain = context.topology.domain_of(member)
        # A scale-in may only deallocate its VM, which would count twice when it runs again.
        if deleted.get(member.name) not in {None, Reason.SCALE_IN} and domain not in stored.down:
            signs[domain] = str(number_of(member))
    return {domain: signs[domain] for domain in second_try.still_down(context, frozenset(signs))}


def _pools_with_unproven_vms(context: PlanningContext) -> set[str]:
    """Return the pools with a new VM that does not work yet. It may still fail, and leave its place empty again."""
    return {
        context.pools[vm.name].name
        for vm in context.by_phase.active
        if context.health[vm.name] is not Answer.YES and not is_off_on_purpose(context, vm)
        if members.may_have_broken_template(vm, context.now)
    }


def _refused_moves(context: PlanningContext, draft: PlanDraft) -> Iterator[Blocked]:
    """Yield what the moves wait for that a scale-in owes. No kept VM shows that."""
    if context.by_phase.creating or any(placed.choices for _, placed in draft.placed):
        return
    for pool in context.fleet.pools:
        if survival := kept_promises.owed_promise(context, pool):
            counts = _promises(context).by_domain(_staying(context), survival.pool)
            emptiest = min(counts, key=lambda name: counts[name])
            place, priority = context.topology.place_of(emptiest), _next_priority(context, pool)
            if cause := _offers(context, pool).refusal_in(place, priority):
                yield refusal(context.topology, emptiest, survival.name, cause)


def _next_priority(context: PlanningContext, pool: Pool) -> Priority:
    vms = context.members_of(pool, context.by_phase.active)
    to_add = split_by_priority(pool, Counter(vm.instance.priority for vm in vms), 1)
    return max(to_add, key=lambda priority: to_add[priority])


def _before_deletion(context: PlanningContext, member: Member) -> Counts:
    """Count the VMs that a pool had in the domain of this one; nothing if another VM has taken its place for good."""
    place, counts = _place(context, member), _standing(context)
    pool, successor = context.pools[member.name], _successors(context).get(member.name)
    if successor is None:
        stand_ins = _surplus(context, pool)
        if _waits_for_helpers(context, member):
            stand_ins -= _count_misplaced(context, pool, {member.name})
        return Counter({} if stand_ins > 0 else {place: counts[place]})
    is_elsewhere = _place(context, successor) != place
    is_certain = context.health[successor.name] is Answer.YES
    return Counter({} if is_certain else {place: counts[place] + is_elsewhere})


@once_per_context
def _promises(context: PlanningContext) -> Promises:
    # A zone that does not offer the new size still counts while it has VMs.
    topology = for_scale_in(context.fleet, context.topology, context.by_phase.active)
    return Promises(context.fleet, topology.eligible)


@once_per_context
def _standing(context: PlanningContext) -> Counts:
    """Count the fleet as it is promised now. A VM that is being replaced counts until it has a successor, even if it is deleted."""
    return _staying(context) + _vacancies(context)


@once_per_context
def _lasting(context: PlanningContext) -> Counts:
    """Count the fleet without its helpers. The scale-in deletes these, whatever the spread."""
    return _standing(context) - _count(context, _helpers(context))


@once_per_context
def _helpers(context: PlanningContext) -> Sequence[Member]:
    """Return the surplus VMs that were created for another one which is not being replaced, or has a later successor."""
    successors = _successors(context)
    gone = {*context.lost, *successors}
    vms = [vm for vm in context.by_phase.active if vm.name not in gone]
    originals = {vm.name for vm in vms} - kept_promises.being_replaced(context)

    def is_helper(vm: Member) -> bool:
        original = vm.instance.tags.get(tags.REPLACES, "")
        return original in originals or successors.get(original, vm) is not vm

    found: list[Member] = []
    for pool in context.fleet.pools:
        own = context.members_of(pool, reversed(vms))
        found += [vm for vm in own if is_helper(vm)][: _surplus(context, pool)]
    return found


@once_per_context
def _staying(context: PlanningContext) -> Counts:
    """Count the VMs that have a place. Those of surplus slots have none, whatever the spread."""
    return _count(
        context,
        (
            member
            for member in context.by_phase.active
            if member.name not in context.lost and member.name not in _successors(context)
            if not has_surplus_slot(context.fleet, member.instance)
        ),
    )


@once_per_context
def _vacancies(context: PlanningContext) -> Counts:
    """Count the VMs that were deleted first and have no successor yet."""
    had, found = read_vacated(context.observed).had, Counter[tuple[str, str]]()
    for pool in context.fleet.pools if had else ():
        staying = _staying(context)
        places = sorted((had - staying).elements(), key=lambda place: (staying[place], place))
        lacking = max(0, pool.count - _total(staying, pool) + _count_misplaced(context, pool))
        found.update([place for place in places if place[0] == pool.name][:lacking])
    return found


def _count_misplaced(context: PlanningContext, pool: Pool, gone: Collection[str] = ()) -> int:
    """Count the helpers of a pool that fill no vacancy, because they would break ``maxSkew`` there."""
    own = context.members_of(pool, find_misplaced(context, gone))
    return sum(vm not in _successors(context).values() for vm in own)


@once_per_context
def _successors(context: PlanningContext) -> Mapping[str, Member]:
    """Return the successors by the names of the VMs that they are replacing."""
    replaced = kept_promises.being_replaced(context)
    if not replaced:
        return {}
    found: dict[str, Member] = {}
    # Beyond the surplus, a tag is from an earlier replacement that was not completed. A vacancy hides a surplus VM.
    surplus = context.surplus()
    surplus.update(pool for pool, _ in _maybe_vacant(context, replaced).elements())
    # A drained VM keeps its successor when another one is marked. Otherwise that mark would undo the drain, again and again.
    drained = {name for name, record in context.disruption_records.items() if record.has_no_traffic}
    newest_first = reversed(context.by_phase.active)
    for member in sorted(
        newest_first, key=lambda vm: vm.instance.tags.get(tags.REPLACES) not in drained
    ):
        old, pool = member.instance.tags.get(tags.REPLACES, ""), context.pools[member.name]
        is_successor = old in replaced and context.pools.get(old) is pool and old not in found
        if is_successor and surplus[pool.name] > 0:
            found[old] = member
            surplus[pool.name] -= 1
    return found


def _maybe_vacant(context: PlanningContext, replaced: Collection[str]) -> Counts:
    """Count the recorded places that may still be empty. A ``replaced`` VM fills none, nor does a successor in its domain."""
    had = read_vacated(context.observed).had
    vms = context.by_phase.active if had else ()
    places = {vm.name: _place(context, vm) for vm in vms if vm.name in replaced}
    settled = (
        vm
        for vm in vms
        if vm.name not in replaced and vm.name not in context.lost
        if places.get(vm.instance.tags.get(tags.REPLACES, "")) != _place(context, vm)
    )
    return had - _count(context, settled)


def succeeded_by_others(context: PlanningContext, names: Collection[str]) -> set[str]:
    """Return the VMs that are being replaced and have a successor which is not one of these."""
    return {old for old, new in _successors(context).items() if new.name not in names}


def _place(context: PlanningContext, member: Member) -> tuple[str, str]:
    return context.pools[member.name].name, context.topology.domain_of(member)


def _count(context: PlanningContext, vms: Iterable[Member]) -> Counts:
    return Counter(_place(context, member) for member in vms)


def _total(counts: Counts, pool: Pool) -> int:
    return sum(number for (name, _), number in counts.items() if name == pool.name)
