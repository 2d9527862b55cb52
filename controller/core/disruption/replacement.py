"""Advances the work on each marked VM by one stage: wait for others to serve, drain, then delete, restart or update it.

A VM that is replaced does not count towards its pool, so the planner creates another one as if it was already deleted: in the
zone that suits the spread, and within the limits of the spec. Until then it serves.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import actions, drain, marking, successor
from controller.core.disruption.budget import budget_of
from controller.core.disruption.candidate import Effect
from controller.core.disruption.floor import Floor
from controller.core.disruption.quarantine import keep_failed
from controller.core.disruption.work import is_committed, is_overdue
from controller.core.model.availability import Answer
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Delete, Victim
from controller.core.model.tags import REPLACES
from controller.core.protection import limits
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.rollout import advance, members, steps
from controller.core.stateful.names import slot_words
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.disruption.outcome import Outcomes
    from controller.core.disruption.work import Work
    from controller.core.model.observed import Member

_NO_SUCCESSOR = Blocked(
    Prevented.AVAILABILITY, "it is kept because no VM can be created in its place yet"
)
_NOT_APPROVED = Blocked(
    Prevented.APPROVAL, "it is kept because the deletion of surplus VMs is not approved"
)
_NO_LOCKS = Blocked(Prevented.LOCKS_UNREADABLE, "the locks could not be read")
_LAST_OLD = "it is the last VM with the earlier template, and is kept until the new ones have passed the last step"


def advance_work(outcomes: Outcomes, active: Sequence[Member]) -> None:
    """Decide about each VM whose record was observed."""
    context, draft = outcomes.context, outcomes.draft
    deleted = {one.name for one in draft.deleted}
    works = [one for one in marking.select(context).active if one.member.name not in deleted]
    if not works:
        return
    present = [one for one in active if one.name not in deleted]
    unapproved = _unapproved(context, works, present)
    # VMs that are out of service are counted before any other is taken out.
    works.sort(key=lambda one: (not is_committed(one.record), not one.record.restoring))
    needed_back = _needed_back(outcomes, works, present)
    leaving = _leaving_voter(context, draft)
    advancer = _Advancer(outcomes, present, unapproved, needed_back, leaving)
    for work in works:
        advancer.advance(work)
    for reason, victims in advancer.victims.items():
        draft.add_step(Delete(reason, tuple(victims), inferred=reason is Reason.UNHEALTHY))


def _needed_back(
    outcomes: Outcomes, works: Sequence[Work], present: Sequence[Member]
) -> Blocked | None:
    """Return that the floor is reached only when a drained VM serves again. Until then no other healthy one is given up."""
    drained = [
        one
        for one in works
        if one.record.has_no_traffic and not (one.record.acted_at or one.record.stays_drained)
    ]
    if len(drained) <= 1:
        return None
    floor = Floor(outcomes.context, outcomes.draft, present)
    for work in drained:
        if floor.shortage(work):
            return Blocked(Prevented.AVAILABILITY, f"{work.member.name} must serve again first")
        floor.take(work)
    return None


def _leaving_voter(context: PlanningContext, draft: PlanDraft) -> Blocked | None:
    """Return that a scale-in drains or deletes a voter in this pass, so that no work on another one begins."""
    if context.fleet.quorum is None:
        return None
    steps = (
        one for one in draft.steps if isinstance(one, Delete) and one.reason is Reason.SCALE_IN
    )
    names = [victim.instance for step in steps for victim in step.victims]
    records = filter(None, map(context.disruption_records.get, names))
    if not names or any(is_overdue(context, record) for record in records):
        return None
    if is_scale_in_unapproved(context):
        return None
    words = f"a scale-in deletes {names[0]} first; only one voter may change at a time"
    return Blocked(Prevented.QUORUM, words)


class _Advancer:
    """Decides about one VM after the other, and counts those that are taken out of service."""

    def __init__(
        self,
        outcomes: Outcomes,
        present: Sequence[Member],
        unapproved: frozenset[str],
        needed_back: Blocked | None,
        leaving_voter: Blocked | None,
    ) -> None:
        context, draft = outcomes.context, outcomes.draft
        self._outcomes = outcomes
        self._context = context
        self._unapproved = unapproved
        self._needed_back = needed_back
        self._leaving_voter = leaving_voter
        self._floor = Floor(context, draft, present)
        self._left = Counter(context.pools[one.name].name for one in present)
        self._left.update({pool.name: len(placed.choices) for pool, placed in draft.placed})
        self._inferred_left = _inferred_left(context, draft)
        self._leaving = {one.name for one in draft.deleted}
        self.victims: dict[Reason, list[Victim]] = {}

    def advance(self, work: Work) -> None:
        """Take the next step for one VM, or record what it waits for."""
        one, record, outcomes = (
            work.candidate,
            replace(work.record, reason=work.candidate.reason),
            self._outcomes,
        )
        if self._context.observed.locks is None:
            outcomes.add(
                one, record, Stage.DRAINING if record.drained_at else Stage.MARKED, _NO_LOCKS
            )
        elif record.action is Action.UPDATE:
            actions.update(outcomes, one, record)
        elif record.acted_at is not None:
            actions.after_request(outcomes, one, record)
        elif obstacle := self._obstacle(work):
            self._keep(work, record, obstacle)
        else:
            self._take(work)
            self._drain_and_act(replace(work, record=record))

    def _keep(self, work: Work, record: DisruptionRecord, obstacle: Blocked) -> None:
        """Let a VM serve. One that is about to be evicted is drained nevertheless, unless no other would be left."""
        context, one = self._context, work.candidate
        is_lost = one.is_imminent and one.effect is Effect.NONE
        is_drained = (
            is_lost and drain.is_needed(context, one.member) and self._floor.has_other(one.member)
        )
        if is_drained or record.has_no_traffic:
            self._floor.take(work, begins=False)
        if not is_drained:
            self._outcomes.restore(one, record, Stage.MARKED, obstacle)
        elif record.drained_at is None:
            self._outcomes.add(
                one, record.draining(context.now), Stage.DRAINING, drain.BEGINNING.waits
            )
        else:
            record, state = drain.draining(context, one, record)
            self._outcomes.carry_out(state)
            self._outcomes.add(one, record, Stage.DRAINING, state.waits or obstacle)

    def _obstacle(self, work: Work) -> Blocked | None:
        """Return why a VM has to serve, or to serve again."""
        one, record = work.candidate, work.record
        if record.action is Action.START:
            return one.obstacle if one.effect is Effect.HALTS else None
        if is_committed(record):
            return self._floor.shortage(work) or self._no_successor(work)
        if one.effect is Effect.HALTS:
            return one.obstacle
        for_deletion = (
            self._deletion_obstacle if record.action is Action.REPLACE else lambda _: None
        )
        found = self._floor.shortage(work) or for_deletion(work) or self._floor.other_work(work)
        found = found or self._no_successor(work)
        may_vote = self._context.health[one.member.name] is not Answer.NO
        return found or (self._leaving_voter if may_vote else None)

    def _no_successor(self, work: Work) -> Blocked | None:
        return successor.obstacle(self._context, work.candidate, self._leaving)

    def _deletion_obstacle(self, work: Work) -> Blocked | None:
        context, member = self._context, work.member
        pool = context.pools[member.name]
        least = self._floor.desired[pool.name] - budget_of(context.fleet, pool).missing
        # A slot gets its next VM only after this deletion.
        needs_successor = not (self._floor.early or context.fleet.identity)
        if needs_successor and self._left[pool.name] <= least:
            return _NO_SUCCESSOR
        if member.name in self._unapproved:
            return _NOT_APPROVED
        return self._last_old_vm(work) if work.candidate.reason is Reason.DRIFTED else None

    def _last_old_vm(self, work: Work) -> Blocked | None:
        """If there is room for it, one VM with the earlier template serves until the new one is proven."""
        context, member = self._context, work.member
        pool = context.pools[member.name]
        progress = advance.advance(context).get(pool.name)
        if progress is None or steps.present_step(context.fleet, progress) is None:
            return None
        if context.health[member.name] is not Answer.YES or self._left[pool.name] <= pool.count:
            return None
        skipped = steps.skipped(context, pool, progress)
        others = (
            one.name for one in members.outdated(context, pool, progress) if one is not member
        )
        if (
            any(name not in self._leaving and name not in skipped for name in others)
            or not pool.count
        ):
            return None
        return Blocked(
            Prevented.ROLLOUT_STEP, _LAST_OLD, until=steps.baked_at(context.fleet, progress)
        )

    def _take(self, work: Work) -> None:
        if work.record.action is not Action.START:
            self._floor.take(work, begins=not is_overdue(self._context, work.record))
        if work.record.action is Action.REPLACE:
            self._left[self._context.pools[work.member.name].name] -= 1
            self._leaving.add(work.member.name)

    def _drain_and_act(self, work: Work) -> None:
        context, one, record, outcomes = self._context, work.candidate, work.record, self._outcomes
        is_drained = record.action is Action.DRAIN or (
            record.action is not Action.START and drain.is_needed(context, one.member)
        )
        if is_drained and record.drained_at is None:
            outcomes.add(one, record.draining(context.now), Stage.DRAINING, drain.BEGINNING.waits)
            return
        is_healthy = context.health[one.member.name] is Answer.YES
        needed_back = self._needed_back if is_drained and is_healthy else None
        if needed_back and record.is_provisional:
            outcomes.add(one, record, Stage.DRAINING, needed_back)
            return
        record, state = (
            drain.draining(context, one, record) if is_drained else (record, drain.DrainState())
        )
        outcomes.carry_out(state)
        if waits := state.waits or needed_back:
            outcomes.add(one, record, Stage.DRAINING, waits)
        elif record.action is Action.REPLACE:
            self._delete(replace(work, record=record))
        else:
            actions.operate(outcomes, one, record)

    def _is_kept(self, work: Work) -> bool:
        """Put a failed VM into quarantine if the spec wants that, and its successor does not need its quota or address."""
        repair, has_failed = (
            self._context.fleet.repair,
            work.candidate.reason in {Reason.UNHEALTHY, Reason.FAILED},
        )
        if (
            not (has_failed and repair and repair.keep_failed and work.record.drained_at)
            or self._floor.early
        ):
            return False
        return keep_failed(self._context, self._outcomes.draft, work.member)

    def _delete(self, work: Work) -> None:
        one, outcomes = work.candidate, self._outcomes
        if one.reason is Reason.UNHEALTHY:
            if self._inferred_left <= 0:
                limit = Blocked(
                    Prevented.MAX_DELETE, limits.max_delete_words(self._context.fleet.limits)
                )
                outcomes.add(one, work.record, Stage.MARKED, limit)
                return
            self._inferred_left -= 1
        if self._is_kept(work):
            outcomes.disruption_records[one.member.name] = None
            outcomes.draft.notes.append(f"{one.member.name} has failed, and is kept for analysis")
            return
        new_vm = outcomes.successors.get(one.member.name)
        why = one.why + (f"; {new_vm} replaces it" if new_vm else "")
        why += slot_words(self._context.fleet, one.member.instance)
        self.victims.setdefault(one.reason, []).append(Victim(one.member.name, why))
        outcomes.draft.deleted.append(one.member)
        outcomes.add(one, work.record, Stage.IN_PROGRESS)


def _inferred_left(context: PlanningContext, draft: PlanDraft) -> int:
    """Return how many more VMs this plan may delete because of their state."""
    guards = context.fleet.limits
    if limits.overridden(guards, "maxDelete", context.now):
        return len(context.by_phase.active)
    deletes = (step for step in draft.steps if isinstance(step, Delete) and step.inferred)
    return limits.inferred_cap(guards, context.size) - sum(len(one.victims) for one in deletes)


def _unapproved(
    context: PlanningContext, works: Sequence[Work], present: Sequence[Member]
) -> frozenset[str]:
    """Return the VMs that nothing replaces, if their deletion waits for an approval."""
    if not is_scale_in_unapproved(context):
        return frozenset()
    replaced = [one.member for one in works if one.record.action is Action.REPLACE]
    return _without_substitute(context, replaced, present)


def _without_substitute(
    context: PlanningContext, marked: Sequence[Member], present: Sequence[Member]
) -> frozenset[str]:
    """Return the marked VMs whose deletion makes their pool smaller, as that of other surplus VMs does."""
    leaving = {one.name for one in marked} | set(context.decisions.replacing)
    unfilled = Counter({pool.name: pool.count for pool in context.fleet.pools})
    unfilled.subtract(context.pools[one.name].name for one in present if one.name not in leaving)
    succeeded = {one.instance.tags.get(REPLACES) for one in present}
    found: list[str] = []
    for member in marked:
        if member.name not in succeeded:
            pool = context.pools[member.name].name
            if unfilled[pool] <= 0:
                found.append(member.name)
            unfilled[pool] -= 1
    return frozenset(found)
