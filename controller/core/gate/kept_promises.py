"""A scale-in keeps the quorum and the ``spare: Zone`` of the new count, and first moves VMs to emptier domains if it must.

A move is a creation beyond the count. The scale-in then deletes one VM more. The voters of all pools are one group, so
the move may be in another pool than the surplus. A VM that is broken or already gone cannot wait for its move, which then follows.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from functools import reduce
from typing import TYPE_CHECKING

from controller.core.disruption.budget import budget_of, fleet_budget
from controller.core.disruption.streaks import SECOND_TRY
from controller.core.gate.promises import Promises, moved
from controller.core.model.availability import Answer
from controller.core.model.reasons import PLANNED_RESTARTS, Blocked, Prevented
from controller.core.model.tags import REPLACES
from controller.core.model.topology import for_scale_in
from controller.core.placement.vacated import read_vacated
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.rollout import outage
from controller.core.rollout.failures import grace_period
from controller.core.scaling.substitutes import find_doubles
from providers.base import Priority

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.gate.promises import Counts, Survival
    from controller.core.model.observed import Member
    from controller.spec.values import Fleet, Pool

_ON_TRIAL = 2 * SECOND_TRY
"""For this long beyond the grace periods of repair, a new VM holds its place although it does not work."""


def is_broken(context: PlanningContext, member: Member) -> bool:
    """Whether Azure itself shows that a VM does not work, so that its place promises nothing."""
    return context.health[member.name] is Answer.NO and not member.is_normal


@dataclass(frozen=True, slots=True)
class KeptPromises:
    """The VMs that are left, while a scale-in chooses which ones it deletes.

    ``places`` has the pool and domain of the VMs that may stay; ``present`` counts them, ``working`` those that are known to
    work, and ``regular`` those that are no Spot VMs. Helpers and VMs in ``scaleIn.remove`` will not stay,
    and count only among all that are ``left``.
    """

    context: PlanningContext
    promises: Promises
    places: Mapping[str, tuple[str, str]]
    present: Counts
    working: Counts
    regular: Counts
    left: Counter[str | None]

    def blocker(self, member: Member) -> Blocked | None:
        """Why a VM is kept for a promise; None if it may be deleted."""
        survival = self.promises.survival(_pool_name(self.context, member))
        if survival is None or self._is_spare(member, survival):
            return None
        return Blocked(Prevented.PROMISE, self.words(survival))

    def _is_spare(self, member: Member, survival: Survival) -> bool:
        if member.name not in self.places and is_broken(self.context, member):
            return True
        promises, after = self.promises, self.without(member)
        if after.lacking(survival) > self.lacking(survival):
            return False
        # Until the promise is kept, one surplus VM stays: without it nothing would be moved any more.
        goes_on = after.left[survival.pool] + self._uncreated(survival) > survival.count
        for then, now in ((after.present, self.present), (after.working, self.working)):
            least = promises.survivors(now, survival) if goes_on else survival.needed
            if promises.survivors(then, survival) < min(least, survival.needed):
                return False
        return True

    def lacking(self, survival: Survival) -> int:
        """Count the moves that a promise needs. VMs that a pool is still to get can be created where they help."""
        lacking = self.promises.lacking(self.present, survival, self.regular)
        return max(0, lacking - self._uncreated(survival))

    def _uncreated(self, survival: Survival) -> int:
        pools = self.promises.pools(survival)
        return sum(max(0, pool.count - self.left[pool.name]) for pool in pools)

    def room(self, survival: Survival, pool: Pool, *, must_be_regular: bool) -> dict[str, int]:
        """Count the moves that new VMs of a pool would make in each domain: Regular ones, or those of any priority."""

        def lacking_with(new: Counts) -> int:
            regular = self.regular + new if must_be_regular else self.regular
            # Below ``baseRegular``, each new Regular VM raises the number that must stay, which would hide that it helps.
            found = self.promises.lacking(
                self.present + new, survival, regular, whole_base=must_be_regular
            )
            return max(0, found - self._uncreated(survival))

        lacking = lacking_with(Counter()) if self.lacking(survival) else 0
        return {
            name: max(0, lacking - lacking_with(Counter({(pool.name, name): survival.most})))
            for name in self.promises.domains
        }

    def without(self, member: Member) -> KeptPromises:
        """Return the rule after the deletion of a VM."""
        pool = _pool_name(self.context, member)
        domain = self.places[member.name][1] if member.name in self.places else None
        works = self.context.health[member.name] is Answer.YES
        return replace(
            self,
            present=moved(self.present, pool, domain, None),
            working=moved(self.working, pool, domain if works else None, None),
            regular=moved(self.regular, pool, domain if _is_regular(member) else None, None),
            left=self.left - Counter((pool, None)),
        )

    def words(self, survival: Survival) -> str:
        """Say what the scale-in waits for, and what ends the wait."""
        topology, working = self.context.topology, self.promises.by_domain(self.working, None)
        emptiest = topology.name(min(working, key=lambda name: working[name]))
        return (
            f"{survival.name} needs {survival.needed} VMs after the loss of any {topology.noun}, so VMs in other "
            f"{topology.noun}s must serve or be deleted first; to give {emptiest} up, add it to spec.placement.exclude"
        )


def for_scale_in_of(
    context: PlanningContext, active: Sequence[Member], replaced: Collection[str] = ()
) -> KeptPromises | None:
    """Return the rule for a scale-in of these VMs; None if the spec promises nothing, or names the VMs by their slots.

    Helpers that take the places of the ``replaced`` VMs stay.
    """
    fleet = context.fleet
    if not has_promise(fleet):
        return None
    # A domain that has failed is the loss that the promise was made for.
    failing = outage.failing_domains(context)
    domains = [
        name
        for name in for_scale_in(fleet, context.topology, active).eligible
        if name not in failing
    ]
    helpers = find_helpers(context, [vm for vm in active if vm.name not in replaced])
    working = [member.name for member in active if context.health[member.name] is Answer.YES]
    newest = max(working, default="")
    places = {
        member.name: (_pool_name(context, member), context.topology.domain_of(member))
        for member in active
        if not context.fleet.scale_in.names(member.name) and member.name not in helpers
        if not is_broken(context, member) or (member.name > newest and _is_young(context, member))
    }
    return KeptPromises(
        context,
        Promises(fleet, domains),
        places,
        present=Counter(places.values()),
        working=Counter(places[name] for name in working if name in places),
        regular=Counter(places[vm.name] for vm in active if vm.name in places and _is_regular(vm)),
        left=Counter(name for vm in active for name in (_pool_name(context, vm), None)),
    )


def find_helpers(context: PlanningContext, vms: Sequence[Member]) -> set[str]:
    """Return the surplus VMs that were created for one which stays. The scale-in deletes them whatever their domains."""
    leaving, found = being_replaced(context), set[str]()
    for pool in context.fleet.pools:
        members = context.members_of(pool, vms)
        surplus = len(members) - pool.count
        doubles = find_doubles(context, members) if surplus > 0 else {}
        staying = {
            vm.name
            for vm in (members if doubles else ())
            if not (
                vm.name in leaving
                or context.fleet.scale_in.names(vm.name)
                or is_broken(context, vm)
            )
        }
        found.update([name for name, stays in doubles.items() if stays in staying][:surplus])
    return found


def has_promise(fleet: Fleet) -> bool:
    """Whether a quorum or ``spare: Zone`` depends on where VMs are. Slots keep their places anyway."""
    is_asked = fleet.quorum or any(pool.spare_in_force for pool in fleet.pools)
    return bool(is_asked) and not fleet.identity


def _pool_name(context: PlanningContext, member: Member) -> str:
    """A voter may be in a pool that the spec no longer has."""
    pool = context.pools.get(member.name)
    return pool.name if pool else member.pool or ""


def _is_regular(member: Member) -> bool:
    return member.instance.priority is Priority.REGULAR


def _is_young(context: PlanningContext, member: Member) -> bool:
    """Whether a VM is still left to repair, which counts the vain attempts."""
    created, repair = member.instance.created_at, context.fleet.repair
    attempts = len(repair.actions) if repair else 0
    trial = _ON_TRIAL + attempts * grace_period(context.fleet)
    return created is None or context.now - created < trial


@dataclass(frozen=True, slots=True)
class Moves:
    """The ``units`` that a pool gets now for a scale-in, and the ``room`` for them in each domain."""

    pool: Pool
    units: int
    room: Mapping[str, int]
    must_be_regular: bool


def moves(
    context: PlanningContext, active: Sequence[Member], shrinking: Pool, created: int
) -> Iterator[Moves]:
    """Yield the moves of each pool whose new VMs would let a scale-in go on.

    There are none while other VMs change, and at most as many as helpers and the VMs ``created`` by this plan leave of the surge.
    """
    by_phase, marked = context.by_phase, being_replaced(context)
    # A VM keeps its place until its replacement is recorded.
    returning = context.decisions.replacing.keys() - marked
    rule = for_scale_in_of(
        context, (*active, *(vm for vm in by_phase.active if vm.name in returning))
    )
    survival = rule.promises.survival(shrinking.name) if rule else None
    is_replacing = context.decisions.replacing and not awaits_move(context, active, shrinking)
    is_changing = by_phase.creating or by_phase.deleting or is_replacing
    if not (rule and survival) or is_changing or context.lost or is_scale_in_unapproved(context):
        return
    group = rule.promises.pools(survival)
    # The successor of another VM comes first, also in the pass in which that VM loses its turn.
    own = [vm for pool in group for vm in context.members_of(pool, by_phase.active)]
    successors = {vm.name for vm in own if vm.instance.tags.get(REPLACES) in marked}
    if successors - marked:
        return
    # One that is marked itself may be waiting for the move, but still uses the surge.
    helpers = find_helpers(context, own) | successors
    for pool in sorted(group, key=lambda pool: pool is not shrinking):
        room = rule.room(survival, pool, must_be_regular=False)
        must_be_regular = pool.spot is not None and not any(room.values())
        if must_be_regular:
            room = rule.room(survival, pool, must_be_regular=True)
        surge = surge_for_moves(context, pool, helpers, created)
        if surge and any(room.values()) and rule.left[pool.name] >= pool.count:
            yield Moves(pool, min(rule.lacking(survival), surge), room, must_be_regular)


def surge_for_moves(
    context: PlanningContext, pool: Pool, helpers: Collection[str], created: int = 0
) -> int:
    """Return how many moves fit beside the ``helpers``. Without any, one move is allowed even if ``maxSurge`` is 0."""
    own = max(1, budget_of(context.fleet, pool).surge)
    if not helpers:
        return own
    in_others = sum(
        _used_surge(context, other) for other in context.fleet.pools if other is not pool
    )
    shared = fleet_budget(context.fleet).surge - in_others - created
    return max(0, min(own, shared) - len(helpers))


def _used_surge(context: PlanningContext, pool: Pool) -> int:
    """Count the surplus VMs of a pool that were created for work on others. Those of a mere scale-in use no surge."""
    own, replaced = context.members_of(pool, context.by_phase.active), being_replaced(context)
    has_work = find_doubles(context, own) or any(vm.name in replaced for vm in own)
    most = budget_of(context.fleet, pool).surge if has_work else 0
    return min(context.surplus()[pool.name], most)


def being_restarted(context: PlanningContext) -> list[Member]:
    """Return the VMs that have a substitute only for a restart. They do not count towards their pools, but keep their places."""
    replacing = context.decisions.replacing
    active = context.by_phase.active if replacing else ()
    return [vm for vm in active if replacing.get(vm.name) in PLANNED_RESTARTS]


def after_restarts(
    context: PlanningContext, pool: Pool, counted: Sequence[Member]
) -> Sequence[Member]:
    """Return the ``counted`` VMs with those of a pool that are being restarted in place of their substitutes, which do not stay."""
    restarted = context.members_of(pool, being_restarted(context))
    if not restarted:
        return counted
    doubles = find_doubles(context, [*context.members_of(pool, counted), *restarted])
    returning = dict(zip(doubles, restarted, strict=False))
    return [returning.get(vm.name, vm) for vm in counted]


def being_replaced(context: PlanningContext) -> set[str]:
    """Return the VMs that the scale set has marked for a replacement."""
    return {name for name, record in context.records_in_force.items() if record.asks_for_successor}


def needing_moves(
    context: PlanningContext,
    pool: Pool,
    *,
    without: Collection[str],
    replaced: Collection[str] = (),
) -> str | None:
    """Return the promise for a pool that only moves can keep once some VMs are gone; None if there is none."""
    active = context.by_phase.active
    rule = for_scale_in_of(context, active, replaced)
    survival = rule.promises.survival(pool.name) if rule else None
    if not (rule and survival):
        return None
    after = reduce(KeptPromises.without, (vm for vm in active if vm.name in without), rule)
    return survival.name if after.lacking(survival) else None


def awaits_move(context: PlanningContext, active: Sequence[Member], pool: Pool) -> bool:
    """Whether a marked or deleted VM needs a successor that only a move can create, because its pool has enough VMs without it."""
    awaited = context.decisions.awaited
    is_awaited = awaited is not None and bool(awaited.origins_of(pool.name))
    is_needed = is_awaited or owed_promise(context, pool) is not None
    return is_needed and len(context.members_of(pool, active)) >= pool.count


def owed_promise(context: PlanningContext, pool: Pool) -> Survival | None:
    """Return the promise that a scale-in has yet to keep, although it has no surplus VM that waits for the move."""
    earlier = _stored_sizes(context)[pool.name]
    wanted = context.fleet.count if context.fleet.quorum else pool.count
    return _without_places(context, context.by_phase.active, pool) if earlier > wanted else None


def _stored_sizes(context: PlanningContext) -> Counter[str]:
    """Return the earlier size of each pool. With ``quorum``, the first pool stands for all, whichever was the first then."""
    sizes = read_vacated(context.observed).sizes
    if not (sizes and context.fleet.quorum):
        return sizes
    return Counter({context.fleet.pools[0].name: max(sizes.values())})


def _without_places(context: PlanningContext, vms: Sequence[Member], pool: Pool) -> Survival | None:
    """Return the promise that needs a move even if all these VMs work. Those that do not are left to the repair."""
    rule = for_scale_in_of(context, vms)
    survival = rule.promises.survival(pool.name) if rule else None
    if not (rule and survival):
        return None
    present = Counter((_pool_name(context, vm), context.topology.domain_of(vm)) for vm in vms)
    regular = Counter(
        (_pool_name(context, vm), context.topology.domain_of(vm)) for vm in vms if _is_regular(vm)
    )
    return survival if replace(rule, present=present, regular=regular).lacking(survival) else None


def earlier_sizes(
    context: PlanningContext, deleted: Sequence[Member], vacated: Counts
) -> Counter[str]:
    """Return the sizes to store after the deletions of a plan, so that a lower count can still get its moves.

    A vacancy needs them because the count may fall before it is filled, or a successor may stay beside its VM and use up
    the count. So may the substitute of another VM, when one is deleted, lost or quarantined.
    """
    fleet, by_phase = context.fleet, context.by_phase
    stored, found = _stored_sizes(context), Counter[str]()
    if not has_promise(fleet):
        return found
    if not (stored or deleted or vacated or find_doubles(context, by_phase.active)):
        return found
    outside, gone = by_phase.outside if fleet.quorum else (), {vm.name for vm in deleted}
    for pool in fleet.pools[:1] if fleet.quorum else fleet.pools:
        group = fleet.pools if fleet.quorum else [pool]
        own = [vm for part in group for vm in context.members_of(part, by_phase.active)]
        left = [vm for vm in (*own, *outside) if vm.name not in gone]
        wanted = sum(part.count for part in group)
        # A substitute is no surplus: without it, a fleet is what it was before.
        doubles = len(find_doubles(context, own))
        before = len(own) + len(outside) - doubles
        after = len(left) - len(find_doubles(context, [vm for vm in own if vm.name not in gone]))
        lacks_places = _without_places(context, left, pool) is not None
        has_vacancy = any(name == part.name for name, _ in vacated for part in group)
        substitute_fills_gap = after < wanted <= len(left)
        if has_vacancy or (lacks_places and substitute_fills_gap):
            found[pool.name] = wanted + doubles
        if lacks_places and after <= wanted < before and not is_scale_in_unapproved(context):
            found[pool.name] = before
        # The VM of a move may still fail.
        is_unfinished = stored[pool.name] > wanted and (lacks_places or len(left) != wanted)
        if is_unfinished:
            found[pool.name] = stored[pool.name]
    return +found
