"""Work must make progress: replacements that do not help stop for a while, whatever their reason is.

A replacement has failed if its successor never became available, or soon needs replacing for the same reason. After three
failures in a row, no VM of that pool is replaced for that reason for two hours, and for twice as long after each further one.

Successors are recognized by their serial numbers, because a VM that is created after the deletion of another does not name it.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.candidate import Effect, begun
from controller.core.disruption.pace import read_pace
from controller.core.disruption.streaks import MAX_FAILURES, Streak
from controller.core.model.availability import Phase
from controller.core.model.reasons import REPLACEMENTS, Blocked, Prevented, Reason
from controller.core.model.serials import serial_of
from controller.core.model.tags import REPLACES
from controller.core.rollout import advance, failures, outage, second_try
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.model.observed import Member
    from controller.spec.values import Pool

PROVEN_AFTER = timedelta(hours=6)
"""A successor that was good for this long has helped, whatever happens to it later. No VM expires so soon."""
_HOPELESS_DEADLINES = 3
"""A successor that is only slow does help, and a failure is never taken back. So it gets this many progress deadlines."""


@dataclass(frozen=True, slots=True)
class _Work:
    """The replacements of one pool for one reason. ``needed`` names the VMs that need one now, ``given_up`` for any reason."""

    pool: Pool
    reason: Reason
    needed: frozenset[str]
    given_up: frozenset[str]


def with_waits(context: PlanningContext, candidates: Sequence[Candidate]) -> Sequence[Candidate]:
    """Return the candidates of all reasons, with the waits after replacements that have failed."""
    waits = {
        key: streak
        for key, streak in _judged(context, candidates).items()
        if streak.is_waiting(context.now)
    }
    if not waits:
        return candidates
    succeeded = {member.instance.tags.get(REPLACES) for member in context.by_phase.active}

    def held(candidate: Candidate) -> Candidate:
        # A replacement whose successor exists is completed, so that no additional VM is left running.
        is_open = _is_counted(candidate) and candidate.member.name not in succeeded
        streak = waits.get(_keys(context)[_group_of(context, candidate)]) if is_open else None
        return _waiting(candidate, streak) if streak else candidate

    return [held(candidate) for candidate in candidates]


def streaks_after(
    context: PlanningContext, candidates: Sequence[Candidate], marked: Iterable[Candidate]
) -> tuple[Streak, ...]:
    """Return what to record after a plan has marked these VMs, the longest streak first."""
    streaks = dict(_judged(context, candidates))
    serials = context.open_serials
    first = min(serials.missing, default=serials.serials.next)
    groups = Counter(_group_of(context, candidate) for candidate in filter(_is_counted, marked))
    for (name, reason), number in groups.items():
        key = _keys(context)[name, reason]
        before = streaks.get(key) or Streak(key, first, 0, 0, context.now)
        earlier = min(before.unjudged, _possible_successors(context, name, reason, before.first))
        start = before.first if earlier else first
        streaks[key] = Streak(key, start, earlier + number, before.failures, context.now)
    return tuple(sorted(streaks.values(), key=lambda streak: (-streak.failures, streak.key)))


def _is_counted(candidate: Candidate) -> bool:
    """Whether a VM needs a replacement that can wait. A person's request and an eviction cannot."""
    is_replacement = candidate.action is Action.REPLACE and candidate.reason in REPLACEMENTS
    may_recover = candidate.obstacle and candidate.obstacle.reason is Prevented.GRACE_PERIOD
    is_urgent = candidate.reason is Reason.ASKED or candidate.is_imminent
    return is_replacement and not (may_recover or is_urgent)


def _waiting(candidate: Candidate, streak: Streak) -> Candidate:
    """Return a candidate with the wait, unless it has an obstacle that halts it for longer."""
    other, until = candidate.obstacle, streak.continues_at
    ends_earlier = other is not None and other.until is not None and other.until < until
    is_only_behind = other is not None and other.reason is Prevented.COOLDOWN
    if candidate.effect >= Effect.HALTS and not (ends_earlier or is_only_behind):
        return candidate
    words = (
        f"{MAX_FAILURES} or more replacements in a row have not helped: the new VMs never became "
        f"available, or are {candidate.reason} too; an edit of the spec ends the wait"
    )
    obstacle = Blocked(Prevented.NO_PROGRESS, words, until=until)
    effect = max(candidate.effect, Effect.HALTS)
    return replace(candidate, obstacle=obstacle, effect=effect, needs_person=True)


def _group_of(context: PlanningContext, candidate: Candidate) -> tuple[str, Reason]:
    return context.pools[candidate.member.name].name, candidate.reason


def _pool_named(context: PlanningContext, name: str) -> Pool:
    return next(pool for pool in context.fleet.pools if pool.name == name)


def _possible_successors(context: PlanningContext, name: str, reason: Reason, first: int) -> int:
    """Count the successors that exist or will follow. A replacement that was withdrawn or refused has none."""
    pool = _pool_named(context, name)
    missing = max(0, pool.count - len(context.members_of(pool, context.by_phase.active)))
    return len(_new_members(context, pool, first)) + len(_marked(context, pool, reason)) + missing


def streak_key(context: PlanningContext, pool: Pool, reason: Reason) -> str:
    """Return the key of a pool and a reason. An edit changes it, and so do a rollback, a pause and a restart of a rollout.

    So does the next step: successors that had to get the earlier template say nothing about those that get the new one.
    """
    rollout = advance.advance(context).get(pool.name)
    aim = f"{rollout.first} {rollout.step} {rollout.pause}" if rollout else ""
    text = f"{context.fleet.spec_digest} {pool.name} {reason} {aim}"
    return hashlib.sha256(text.encode()).hexdigest()[:4]


@once_per_context
def _keys(context: PlanningContext) -> Mapping[tuple[str, Reason], str]:
    return {
        (pool.name, reason): streak_key(context, pool, reason)
        for pool in context.fleet.pools
        for reason in REPLACEMENTS
    }


def _judged(context: PlanningContext, candidates: Sequence[Candidate]) -> dict[str, Streak]:
    """Return the recorded streaks that still matter, with the failures that this observation shows."""
    recorded = {streak.key: streak for streak in read_pace(context.observed).streaks}
    found = {}
    for (pool, reason), key in _keys(context).items() if recorded else ():
        if streak := recorded.get(key):
            own = [
                candidate
                for candidate in candidates
                if _group_of(context, candidate) == (pool, reason)
            ]
            if own or context.now < streak.continues_at + PROVEN_AFTER:
                needed = frozenset(candidate.member.name for candidate in filter(_is_counted, own))
                given_up = frozenset(
                    candidate.member.name for candidate in filter(_is_counted, candidates)
                )
                work = _Work(_pool_named(context, pool), reason, needed, given_up)
                found[key] = _with_failures(context, streak, work)
    return found


def _with_failures(context: PlanningContext, streak: Streak, work: _Work) -> Streak:
    """Count the successors that have failed, each once. One that has not ends the row before it."""
    new = _new_members(context, work.pool, streak.first) if streak.unjudged else {}
    failed = [serial for serial, member in new.items() if _has_failed(context, member, work)]
    others = new.keys() - failed
    # More VMs than replacements may be new, such as those of a scale-out with the last proven template.
    failed_successors = min(len(failed), streak.unjudged - len(others))
    if failed_successors <= 0:
        return streak
    last = max(failed)
    good = [serial for serial in others if serial < last and _is_good(context, new[serial])]
    in_row = min(failed_successors, sum(serial > max(good, default=0) for serial in failed))
    before = 0 if good else streak.failures
    count = min(before + in_row, max(MAX_FAILURES, before + 1))
    left = streak.unjudged - failed_successors - sum(serial < last for serial in others)
    # A VM that still waits for a successor gets another one.
    left = max(
        left,
        len(_marked(context, work.pool, work.reason) - {member.name for member in new.values()}),
    )
    return Streak(streak.key, last + 1, left if count < MAX_FAILURES else 0, count, context.now)


def _new_members(context: PlanningContext, pool: Pool, first: int) -> dict[int, Member]:
    members = context.members_of(pool, (*context.by_phase.active, *context.by_phase.failed))
    numbered = ((serial_of(member.name) or 0, member) for member in members if not member.adopted)
    return {serial: member for serial, member in numbered if serial >= first}


def _marked(context: PlanningContext, pool: Pool, reason: Reason) -> set[str]:
    marked = (member for member, _ in begun(context, reason))
    return {member.name for member in context.members_of(pool, marked)}


def _is_good(context: PlanningContext, member: Member) -> bool:
    return context.availability[member.name].is_available


def _has_failed(context: PlanningContext, member: Member, work: _Work) -> bool:
    """Whether a new VM soon needs replacing for the same reason, or has never become available."""
    created, since = member.instance.created_at or context.now, context.since(member)
    if member.name in work.needed:
        return since < created + PROVEN_AFTER
    phase = context.availability[member.name].phase
    if phase in {Phase.FAILED_CREATE, Phase.HUNG}:
        # A lack of capacity has waits of its own, and no VM was lost by it.
        return not failures.lacked_capacity(member)
    if _is_good(context, member) or phase in {Phase.CREATING, Phase.EVICTED}:
        return False
    deadline = failures.progress_deadline(context.fleet)
    is_late = since < created + deadline <= context.now
    is_hopeless = (
        member.name in work.given_up or created + _HOPELESS_DEADLINES * deadline <= context.now
    )
    return is_late and is_hopeless and not _has_other_cause(context, member, work)


def _has_other_cause(context: PlanningContext, member: Member, work: _Work) -> bool:
    """Whether a VM is not available because of a person, a restart or an outage."""
    # An old VM that was down still shows the outage of its domain after it has made room for this one.
    failing = outage.failing_domains(context) | second_try.tried_domains(context, work.pool)
    is_in_failing_zone = context.topology.domain_of(member) in failing
    is_in_outage = is_in_failing_zone or outage.affects_old_vms(context, work.pool)
    is_awaited = context.now < (failures.awaited_until(context, member) or context.now)
    return is_in_outage or is_awaited or failures.is_excused(context, member)
