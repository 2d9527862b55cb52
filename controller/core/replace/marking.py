"""Gives the places in the budget to candidates. Work on a VM begins when an observation has shown its mark."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.candidates.candidate import Effect, present_marks
from controller.core.candidates.order import STATE_RANK, in_order
from controller.core.candidates.table import URGENCY, find_candidates
from controller.core.context.planning_context import once_per_context
from controller.core.model import tags
from controller.core.model.phase import Answer
from controller.core.model.reasons import REPLACEMENTS, Blocked, Prevented, Reason
from controller.core.records import values
from controller.core.records.marks import format_marks, key_of, read_marks
from controller.core.records.pace import read_pace
from controller.core.safety.budget import budget_of, fleet_budget, restarts_with_substitute
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.candidates.candidate import Candidate
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.records.marks import Mark
    from controller.spec.values import Pool

DRAIN_STUCK_AFTER = timedelta(hours=24)
"""A drain that is overdue for this long no longer uses the budget."""

_OUTSIDE_BUDGET = frozenset({Action.DRAIN, Action.START})
_OTHER_TAGS = 16
"""How many tags of its own Evenkeel may have on a scale set, besides lists with several parts."""
_FULL = Blocked(Prevented.BUDGET, "only a few VMs are changed at a time")
_STARTING = Blocked(Prevented.BUDGET, "new VMs must start first")
_SURPLUS_FIRST = Blocked(Prevented.BUDGET, "a surplus VM is deleted first, to keep the spread")
_NO_ROOM = Blocked(Prevented.BUDGET, f"the tag {tags.LEAVING} has no room for another VM")
_NO_LOCKS = Blocked(Prevented.LOCKS_UNREADABLE, "the locks could not be read")


@dataclass(frozen=True, slots=True)
class Work:
    """A candidate whose mark was observed."""

    candidate: Candidate
    mark: Mark

    @property
    def member(self) -> Member:
        """The VM."""
        return self.candidate.member


@dataclass(slots=True)
class Selection:
    """The candidates of one pass.

    Attributes:
        active: Work that continues, in the order in which VMs may be taken out of service.
        new: Candidates that are marked in this pass.
        pending: Candidates that wait, each with the reason.
        resting: Marks that only record something.
    """

    active: list[Work] = field(default_factory=list)
    new: list[Candidate] = field(default_factory=list)
    pending: list[tuple[Candidate, Blocked]] = field(default_factory=list)
    resting: list[Work] = field(default_factory=list)


def is_committed(mark: Mark) -> bool:
    """Whether a VM was taken out of service or is being changed, so that the work keeps its place."""
    return mark.acted_at is not None or (mark.drained_at is not None and not mark.stays_drained)


def is_overdue(context: PlanningContext, mark: Mark) -> bool:
    """Whether a drain has not ended a day after its deadline."""
    drain = context.fleet.drain
    if drain is None or mark.drained_at is None or mark.acted_at or mark.stays_drained:
        return False
    return (
        context.now
        >= mark.drained_at + timedelta(minutes=drain.timeout_minutes) + DRAIN_STUCK_AFTER
    )


@once_per_context
def select(context: PlanningContext) -> Selection:
    """Decide which work continues, which begins, and which waits."""
    candidates, marks = find_candidates(context), present_marks(context)
    found = Selection()
    if not candidates:
        return found
    in_line: list[Member] = []
    for name, one in candidates.items():
        has_begun = one.has_begun(marks.get(name))
        if one.effect is Effect.RESTS and name in marks:
            found.resting.append(Work(one, marks[name]))
        elif one.obstacle and (one.effect >= Effect.FORBIDS or not has_begun):
            found.pending.append((one, one.obstacle))
        else:
            in_line.append(one.member)
    places = _Places(context)
    for member in in_order(context, in_line, lambda one: _rank(context, candidates[one.name])):
        one, mark = candidates[member.name], marks.get(member.name)
        work = Work(one, mark) if mark and one.has_begun(mark) else None
        obstacle = places.take(one, work)
        if (
            obstacle
            and work
            and _has_substitutes(context, context.pools[member.name])
            and places.take_substitute(one)
        ):
            # It keeps its mark, or a scale-in would delete it or its substitute now.
            found.active.append(Work(one.hindered(obstacle, Effect.HALTS), work.mark))
        elif obstacle:
            found.pending.append((one, obstacle))
        elif work:
            found.active.append(work)
        else:
            found.new.append(one)
    return found


def _has_substitutes(context: PlanningContext, pool: Pool) -> bool:
    """Whether a VM of a pool was created for another that still exists. Otherwise a surplus is that of a scale-in."""

    def find() -> bool:
        members = context.members_of(pool, context.by_phase.staying)
        return any(found.instance.tags.get(tags.REPLACES) in context.pools for found in members)

    return context.cached((_has_substitutes, pool.name), find)


def _is_marked(context: PlanningContext, pool: Pool) -> bool:
    return any(
        context.pools.get(name) is pool and needs_substitute(context, mark.reason, mark.action)
        for name, mark in context.marks.items()
        if not mark.waits
    )


def _rank(context: PlanningContext, one: Candidate) -> tuple[int, ...]:
    """A VM in a worse state, or a person's request, takes the place of one that is not yet out of service."""
    mark = present_marks(context).get(one.member.name)
    has_begun = one.has_begun(mark)
    # The next attempt of a repair continues the previous one.
    continues = mark is not None and is_committed(mark) and (has_begun or mark.reason is one.reason)
    return (
        not (continues and has_begun),
        STATE_RANK[context.health[one.member.name]],
        not continues,
        one.reason is not Reason.ASKED,
        one.effect is Effect.HALTS,
        not has_begun,
        not (mark and mark.restoring),
        URGENCY[one.reason],
    )


def tag_room(context: PlanningContext) -> int:
    """Return how many characters the marks may have. The entries at the ends of its parts leave some unused."""
    found = context.observed.scale_set.tags if context.observed.scale_set else {}
    own = {
        name.lower()
        for name in (*found, *context.fleet.tags)
        if not name.lower().startswith("evenkeel-")
    }
    rollout = len(values.split(values.read(context.observed, tags.ROLLOUT)))
    parts = max(1, min(values.MAX_PARTS, tags.TAG_LIMIT - len(own) - _OTHER_TAGS - rollout))
    return parts * tags.VALUE_LIMIT - (parts - 1) * 80


def full_length(context: PlanningContext, member: Member, action: Action) -> int:
    """Return how many characters the mark of a VM can get, with the space after it."""
    is_drained = context.fleet.drain is not None or action is Action.DRAIN
    return len(key_of(member)) + 3 + 7 * is_drained + 10 * (action is not Action.REPLACE)


def used_length(context: PlanningContext) -> int:
    """Return how many characters the present marks can get."""
    members = {one.name: one for one in context.observed.owned}
    unknown = format_marks(mark for mark in read_marks(context.observed) if mark.reason is None)
    return len(unknown) + sum(
        len(mark.text) + 1 if mark.waits else full_length(context, members[name], mark.action)
        for name, mark in context.marks.items()
    )


class _Places:
    """The places that are left in the budget, in the tag, and in this hour."""

    def __init__(self, context: PlanningContext) -> None:
        fleet = context.fleet
        self._context = context
        self._left: Counter[str | None] = Counter(
            {one.name: budget_of(fleet, one).total for one in fleet.pools}
        )
        self._left[None] = fleet_budget(fleet).total
        self._starting = Counter(context.pools[one.name].name for one in context.by_phase.creating)
        self._surplus = context.surplus()
        self._substitutes = Counter(
            {
                one.name: self._surplus[one.name]
                for one in fleet.pools
                if self._surplus[one.name]
                and _has_substitutes(context, one)
                and _is_marked(context, one)
            }
        )
        self._characters = tag_room(context) - used_length(context)
        self._pace = read_pace(context.observed)

    def take(self, one: Candidate, work: Work | None) -> Blocked | None:
        """Give a place to a candidate, or return why it gets none."""
        pool = self._context.pools[one.member.name].name
        is_free = one.action in _OUTSIDE_BUDGET and one.reason is Reason.ASKED
        if work and is_overdue(self._context, work.mark):
            self._surplus[pool] -= 1
            return None
        obstacle = (
            None
            if is_free or (work and is_committed(work.mark))
            else self._in_budget(one, pool, work)
        )
        if obstacle is None and work is None:
            obstacle = self._begin(one, pool)
        if obstacle is None and not is_free:
            self._left.subtract((pool, None))
            if work:
                self.take_substitute(one)
        return obstacle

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
        if one.effect is Effect.HALTS:
            return one.obstacle
        is_full = min(self._left[pool], self._left[None]) <= 0
        return _FULL if is_full or self._lacks_surge(one, pool) else None

    def _lacks_surge(self, one: Candidate, pool: str) -> bool:
        """Whether other pools have all additional VMs. Their work must keep its place, or neither would ever end."""
        if self._substitutes[pool] or not needs_substitute(self._context, one.reason, one.action):
            return False
        budget = fleet_budget(self._context.fleet)
        return not budget.missing and self._substitutes.total() >= budget.surge

    def _begin(self, one: Candidate, pool: str) -> Blocked | None:
        context = self._context
        if context.observed.locks is None:
            return _NO_LOCKS
        # No availability floor protects VMs that do not serve, so the budget counts their successors until these have started.
        is_unprotected = (
            one.reason is Reason.DRIFTED and context.health[one.member.name] is not Answer.YES
        )
        if is_unprotected and self._left[pool] <= self._starting[pool]:
            return _STARTING
        if self._surplus[pool] > 0 and _leaves_gap(context, one):
            return _SURPLUS_FIRST
        before = context.marks.get(one.member.name)
        length = full_length(context, one.member, one.action) - (
            len(before.text) + 1 if before else 0
        )
        # The parts of the tag have some room to spare, so that one VM can always begin.
        if length > self._characters and self._left[None] < fleet_budget(context.fleet).total:
            return _NO_ROOM
        if limited := self._per_hour(one):
            return limited
        self._characters -= length
        return None

    def _per_hour(self, one: Candidate) -> Blocked | None:
        limit, now = self._context.fleet.update.per_hour, self._context.now
        if limit is None or not one.is_scheduled:
            return None
        if self._pace.count >= limit:
            words = f"update.perHour allows {limit} an hour"
            return Blocked(Prevented.PER_HOUR, words, until=self._pace.next_free(now))
        self._pace = self._pace.with_marks(1, now)
        return None


def _leaves_gap(context: PlanningContext, one: Candidate) -> bool:
    """Whether a surplus VM would take the place of this one, although it is in a fuller domain."""
    member, pool = one.member, context.pools[one.member.name]
    if not one.is_scheduled or one.action is not Action.REPLACE:
        return False
    counts, fullest = context.cached((_leaves_gap, pool.name), lambda: _with_surplus(context, pool))
    return context.health[member.name] is Answer.YES and (
        counts[context.topology.domain_of(member)] < fullest
    )


def _with_surplus(context: PlanningContext, pool: Pool) -> tuple[Mapping[str, int], int]:
    """Count the VMs of a pool by domain, and in the fullest one from which a scale-in can delete one; 0 if it cannot."""
    members = context.members_of(pool, context.by_phase.staying)
    counts = Counter(context.topology.domain_of(one) for one in members)
    if sum(context.health[one.name] is Answer.YES for one in members) <= pool.replicas:
        return counts, 0
    deletable = (one for one in members if context.blockers.may_delete(one.name))
    return counts, max((counts[context.topology.domain_of(one)] for one in deletable), default=0)


def needs_substitute(context: PlanningContext, reason: Reason | None, action: Action) -> bool:
    """Whether another VM is created before a VM is taken out of service.

    A restart needs none if the VM does not serve anyway, or a person has asked for it.
    """
    if action is Action.REPLACE:
        return reason in REPLACEMENTS
    is_planned = reason in {Reason.OPERATION, Reason.MAINTENANCE}
    return is_planned and restarts_with_substitute(context.fleet)


def substituted(context: PlanningContext) -> dict[str, Reason]:
    """Return the VMs that do not count towards their pools, with the reason: as many as may exist in addition.

    If a pool has too many VMs, these are also the ones that a scale-in would otherwise delete in addition.
    """
    selection, fleet = select(context), context.fleet
    if not (selection.active or selection.new):
        return {}
    surplus = Counter(context.pools[one.name].name for one in context.by_phase.staying)
    surplus -= Counter({pool.name: pool.replicas for pool in fleet.pools})
    room: Counter[str | None] = Counter(
        {one.name: budget_of(fleet, one).surge for one in fleet.pools}
    )
    room[None] = fleet_budget(fleet).surge
    works = [
        one
        for one in selection.active
        if needs_substitute(context, one.candidate.reason, one.mark.action)
    ]
    found: dict[str, Reason] = {}
    others: list[Work] = []
    for work in works:
        pool, is_extra = context.pools[work.member.name].name, is_overdue(context, work.mark)
        if surplus[pool] > 0 or is_extra:
            found[work.member.name] = work.candidate.reason
            surplus[pool] -= 1
            room.subtract(() if is_extra else (pool, None))
        elif work.candidate.effect < Effect.HALTS and work.mark.acted_at is None:
            others.append(work)
    for work in others:
        pool = context.pools[work.member.name].name
        if min(room[pool], room[None]) > 0:
            found[work.member.name] = work.candidate.reason
            room.subtract((pool, None))
    return found | _taking_over(context, surplus)


def _taking_over(context: PlanningContext, surplus: Counter[str]) -> dict[str, Reason]:
    """Return newly marked VMs that get the substitutes of VMs whose marks end, so that no scale-in deletes these in between."""
    selection = select(context)
    active = {one.member.name for one in selection.active}
    ending = Counter(
        context.pools[name].name
        for name, mark in context.marks.items()
        if name not in active and name in context.pools and not mark.waits
        if needs_substitute(context, mark.reason, mark.action) or mark.reason is Reason.DRAIN_ENDED
    )
    left = ending & surplus
    found: dict[str, Reason] = {}
    for one in selection.new:
        pool = context.pools[one.member.name].name
        if left[pool] > 0 and needs_substitute(context, one.reason, one.action):
            found[one.member.name] = one.reason
            left[pool] -= 1
    return found
