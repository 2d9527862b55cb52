"""How many more VMs can be disrupted: by the budget, by the room in ``evenkeel-leaving``, and in this hour."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.disruption.budget import budget_of, fleet_budget
from controller.core.disruption.candidate import Effect
from controller.core.disruption.causes import find_candidates
from controller.core.disruption.disruption_records import format_records, key_of, read_records
from controller.core.disruption.drain import must_be_idle
from controller.core.disruption.pace import read_pace
from controller.core.disruption.promised_places import goes_without_stand_in
from controller.core.disruption.work import (
    Work,
    has_substitutes,
    is_committed,
    is_kept_drained,
    is_overdue,
    is_under_way,
    needs_substitute,
)
from controller.core.gate.ledger import open_ledger
from controller.core.model import tag_values, tags
from controller.core.model.availability import Answer
from controller.core.model.reasons import REPAIRS, Blocked, Prevented, Reason
from controller.core.rollout.members import is_half_changed
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.model.observed import Member
    from controller.spec.values import Pool

_OUTSIDE_BUDGET = frozenset({Action.DRAIN, Action.START})
_DEFERRED = len(" ?r")
_STOPPED_AT = len("+hu2x1")
_FOR_ZONE = len(" *")
_OTHER_TAGS = 16
"""How many tags of its own Evenkeel may have on a scale set, besides lists with several parts."""
_OTHER_LISTS = (
    tags.ROLLOUT,
    tags.REPLICAS,
    tags.WARM,
    tags.WAVE,
    tags.IMAGES,
    tags.QUARANTINE,
    tags.COST,
    tags.SUCCESSORS,
    tags.NAMING,
    tags.GONE,
    tags.VACATED,
)
_FULL = Blocked(Prevented.BUDGET, "only a few VMs are changed at a time")
_STARTING = Blocked(Prevented.BUDGET, "new VMs must start first")
_SURPLUS_FIRST = Blocked(Prevented.BUDGET, "a surplus VM is deleted first, to keep the spread")
_NO_ROOM = Blocked(Prevented.BUDGET, f"the tag {tags.LEAVING} has no room for another VM")
NO_SURGE = Blocked(Prevented.BUDGET, "other pools have all additional VMs that are allowed")
NO_LOCKS = Blocked(Prevented.LOCKS_UNREADABLE, "the locks could not be read")


def _is_marked(context: PlanningContext, pool: Pool) -> bool:
    return any(
        context.pools.get(name) is pool and needs_substitute(context, record.reason, record.action)
        for name, record in context.records_in_force.items()
        if not record.waits
    )


def _is_missed_by_majority(context: PlanningContext, member: Member) -> bool:
    """Whether a voter stays in doubt, and the group cannot spare a marked VM without it."""
    if not (context.fleet.quorum and context.availability[member.name].is_overdue(context.now)):
        return False
    active, records = context.by_phase.active, context.disruption_records
    voters = open_ledger(context, active).voting_group
    if voters is None or any(context.availability[vm.name].is_starting for vm in active):
        return False
    is_drained = context.fleet.drain is not None
    return any(
        voters.shortage(vm, stays=is_drained or record.action is not Action.REPLACE)
        for vm in active
        if vm.name != member.name and (record := records.get(vm.name)) and not record.waits
    )


def _is_surge_idle(context: PlanningContext, substitutes: Counter[str]) -> bool:
    """Whether a meltdown or a suspension halts all marked work in the pools with ``substitutes``."""
    halts = {
        candidate.obstacle.reason
        if candidate.obstacle and candidate.effect is Effect.HALTS
        else None
        for name, candidate in find_candidates(context).items()
        if substitutes[context.pools[name].name] and candidate.effect <= Effect.HALTS
        if candidate.has_begun(context.disruption_records.get(name))
    }
    return bool(halts) and halts <= {Prevented.MELTDOWN, Prevented.SUSPENDED}


def _waits_for_job(context: PlanningContext, work: Work) -> bool:
    """Whether a VM is closed for new work, and keeps its place until it is idle."""
    is_closed = is_committed(work.record) and work.record.acted_at is None
    return is_closed and must_be_idle(context, work.candidate, work.record)


def _deferred_requests(context: PlanningContext) -> Counter[str | None]:
    """Count the requests whose VMs a scale-in drains, by pool and for the fleet (None). They keep their places in the budget.

    Work that took one could make the scale-in give the VM back, lose the place to its request, and get it again, for ever.
    """
    return Counter(
        key
        for name, record in context.records_in_force.items()
        if record.deferred and record.reason is Reason.SCALE_IN and not record.stopped_at
        if name in context.pools and not is_overdue(context, record)
        for key in (context.pools[name].name, None)
    )


def tag_room(context: PlanningContext) -> int:
    """Return how many characters the records may have. The entries at the ends of its parts leave some unused."""
    found = context.observed.scale_set.tags if context.observed.scale_set else {}
    own = {
        name.lower()
        for name in (*found, *context.fleet.tags)
        if not name.lower().startswith("evenkeel-")
    }
    lists = sum(
        len(tag_values.split(tag_values.read(context.observed, name))) for name in _OTHER_LISTS
    )
    parts = max(1, min(tag_values.MAX_PARTS, tags.TAG_LIMIT - len(own) - _OTHER_TAGS - lists))
    return parts * tags.VALUE_LIMIT - (parts - 1) * 80


def full_length(context: PlanningContext, member: Member, action: Action) -> int:
    """Return how many characters the record of a VM can get, with the space after it."""
    drain = context.fleet.drain
    for_drain = 10 if drain and drain.hooks else 7 * (drain is not None or action is Action.DRAIN)
    return len(key_of(member)) + 3 + for_drain + 10 * (action is not Action.REPLACE)


def used_length(context: PlanningContext) -> int:
    """Return how many characters the present records can get."""
    members = {one.name: one for one in context.observed.owned}
    unknown = format_records(
        record for record in read_records(context.observed) if record.reason is None
    )
    return len(unknown) + sum(
        len(record.text) + 1
        if record.waits
        else full_length(context, members[name], record.action)
        + _DEFERRED * bool(record.deferred)
        + _STOPPED_AT * bool(record.stopped_at)
        + _FOR_ZONE * record.is_for_zone
        for name, record in context.disruption_records.items()
    )


class RemainingBudget:
    """What is left of the disruption budget, of the room in ``evenkeel-leaving``, and of the limit for this hour."""

    def __init__(self, context: PlanningContext) -> None:
        fleet = context.fleet
        self._context = context
        self._left: Counter[str | None] = Counter(
            {one.name: budget_of(fleet, one).total for one in fleet.pools}
        )
        self._of_fleet = fleet_budget(fleet)
        self._left[None] = self._of_fleet.total
        # VMs that are down have as many places of their own, so that they never wait for work that waits for them.
        self._left_for_down = self._left.copy()
        self._closed: Counter[str | None] = Counter()
        self._deferred = _deferred_requests(context)
        self._starting = Counter(context.pools[one.name].name for one in context.by_phase.creating)
        self._surplus = context.surplus()
        self._substitutes = Counter(
            {
                one.name: self._surplus[one.name]
                for one in fleet.pools
                if self._surplus[one.name]
                and has_substitutes(context, one)
                and _is_marked(context, one)
            }
        )
        self._characters = tag_room(context) - used_length(context)
        self._pace = read_pace(context.observed)

    def take(self, one: Candidate, work: Work | None) -> Blocked | None:
        """Give a place to a candidate, or return why it gets none."""
        pool = self._context.pools[one.member.name].name
        is_free = one.action in _OUTSIDE_BUDGET and one.reason is Reason.ASKED
        if work and is_overdue(self._context, work.record):
            self._surplus[pool] -= 1
            self._substitutes[pool] = max(0, self._substitutes[pool] - 1)
            return None
        obstacle = None if is_free or self._is_under_way(work) else self._in_budget(one, pool, work)
        if obstacle is None and work is None:
            obstacle = self._begin(one, pool)
        if obstacle is None and not is_free:
            self._places(one, work).subtract((pool, None))
            if self._takes_surge(one, pool):
                # The other work loses its record. Its additional VM stays, and stands in for this one.
                self._surplus.subtract(self._substitutes)
                self._substitutes.clear()
            if self._may_have_served(one, work) and self._is_down(one):
                # It may be down because of the work on it, so it uses a place of each kind.
                self._left_for_down.subtract((pool, None))
            if work and not goes_without_stand_in(self._context, one.member, one.reason):
                self.take_substitute(one)
            if work and _waits_for_job(self._context, work):
                self._closed.update((pool, None))
        return obstacle

    def _is_under_way(self, work: Work | None) -> bool:
        return work is not None and is_under_way(self._context, work.member, work.record)

    def _may_have_served(self, one: Candidate, work: Work | None) -> bool:
        """Whether a VM was taken out of service for another reason than a repair. A change in place can outlast its record."""
        is_resumed = one.action is Action.UPDATE and is_half_changed(one.member)
        return (is_resumed or self._is_under_way(work)) and one.reason not in REPAIRS

    def _is_down(self, one: Candidate) -> bool:
        is_broken = self._context.health[one.member.name] is Answer.NO or one.reason in REPAIRS
        return is_broken or is_kept_drained(self._context, one.member)

    def _places(self, one: Candidate, work: Work | None) -> Counter[str | None]:
        was_down = self._is_down(one) and not self._may_have_served(one, work)
        return self._left_for_down if was_down else self._left

    def take_substitute(self, one: Candidate) -> bool:
        """Count a surplus VM of the pool as the substitute of a marked one, and return whether there is one."""
        pool = self._context.pools[one.member.name].name
        has_one = self._surplus[pool] > 0 and needs_substitute(
            self._context, one.reason, one.action
        )
        self._surplus[pool] -= has_one
        return has_one

    def _in_budget(self, one: Candidate, pool: str, work: Work | None) -> Blocked | None:
        if work and self._context.observed.locks is None:
            return None
        if one.is_imminent and self._closed[None]:
            # A job can take hours, and an eviction does not wait. The surge and the floor still apply.
            left = self._left + self._closed
            return None if left[pool] and left[None] else _FULL
        places = self._places(one, work)
        if self._lacks_surge(one, pool) and not self._takes_surge(one, pool):
            return NO_SURGE
        return _FULL if min(places[pool], places[None]) <= 0 else None

    def _lacks_surge(self, one: Candidate, pool: str) -> bool:
        """Whether other pools have all additional VMs. Their work must keep its place, or neither would ever end."""
        if self._substitutes[pool] or not needs_substitute(self._context, one.reason, one.action):
            return False
        is_used_up = self._substitutes.total() >= self._of_fleet.surge
        return is_used_up and not (self._of_fleet.missing or self._is_down(one))

    def _takes_surge(self, one: Candidate, pool: str) -> bool:
        """Whether the work that has the additional VM gives way, because it waits for this VM's vote, or is halted while this VM is broken."""
        if not self._lacks_surge(one, pool):
            return False
        context = self._context
        if _is_missed_by_majority(context, one.member):
            return True
        return one.member in context.by_phase.unhealthy and _is_surge_idle(
            context, self._substitutes
        )

    def _begin(self, one: Candidate, pool: str) -> Blocked | None:
        context = self._context
        if context.observed.locks is None:
            return NO_LOCKS
        if taken := self._why_spoken_for(one, pool):
            return taken
        if self._surplus[pool] > 0 and (unfit := _unfit_surplus(context, one)):
            return unfit
        before = context.disruption_records.get(one.member.name)
        length = full_length(context, one.member, one.action) - (
            len(before.text) + 1 if before else 0
        )
        # The parts of ``evenkeel-leaving`` have some room to spare, so that one VM can always begin.
        if length > self._characters and self._left[None] < self._of_fleet.total:
            return _NO_ROOM
        if limited := self._per_hour(one):
            return limited
        self._characters -= length
        return None

    def _why_spoken_for(self, one: Candidate, pool: str) -> Blocked | None:
        """Return that the free places are kept for VMs that are starting, or for deferred requests."""
        places = self._places(one, None)
        # No availability floor protects VMs that do not serve, so the budget counts their successors until these have started.
        may_be_down = self._context.health[one.member.name] is not Answer.YES
        if one.reason is Reason.DRIFTED and may_be_down and places[pool] <= self._starting[pool]:
            return _STARTING
        is_reserved = any(0 < places[key] <= self._deferred[key] for key in (pool, None))
        return _FULL if one.is_scheduled and is_reserved else None

    def _per_hour(self, one: Candidate) -> Blocked | None:
        limit, now = self._context.fleet.update.per_hour, self._context.now
        if limit is None or not one.is_scheduled:
            return None
        if self._pace.count >= limit:
            words = f"update.perHour allows {limit} an hour"
            return Blocked(Prevented.PER_HOUR, words, until=self._pace.next_free(now))
        self._pace = self._pace.with_marked(1, now)
        return None


def _unfit_surplus(context: PlanningContext, one: Candidate) -> Blocked | None:
    """Return that a surplus VM would take the place of one that works, and be worse there. It never takes a slot."""
    member, pool = one.member, context.pools[one.member.name]
    works = context.health[member.name] is Answer.YES
    if context.fleet.identity or one.action is not Action.REPLACE or not works:
        return None
    counts, fullest = context.cached(
        (_with_surplus, pool.name), lambda facts: _with_surplus(facts, pool)
    )
    is_scarce = counts[context.topology.domain_of(member)] < fullest
    return _SURPLUS_FIRST if one.is_scheduled and is_scarce else None


def _with_surplus(context: PlanningContext, pool: Pool) -> tuple[Mapping[str, int], int]:
    """Count the VMs of a pool by domain, and in the fullest one from which a scale-in can delete one; 0 if it cannot."""
    members = context.members_of(pool, context.by_phase.active)
    counts = Counter(context.topology.domain_of(one) for one in members)
    if sum(context.health[one.name] is Answer.YES for one in members) <= pool.count:
        return counts, 0
    deletable = (one for one in members if context.blockers.may_delete(one.name))
    return counts, max((counts[context.topology.domain_of(one)] for one in deletable), default=0)
