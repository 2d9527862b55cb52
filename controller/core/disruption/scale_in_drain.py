"""With ``drain``, the VMs that a scale-in has chosen are drained before they are deleted.

They are marked outside the budget, and only after the approval that their deletion needs. The scale-in chooses again in each
pass and prefers them; those that it no longer needs are put back into service.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from controller.core.disruption import drain, marking, remaining_budget
from controller.core.disruption.candidate import Candidate
from controller.core.disruption.disruption_records import DisruptionRecord, key_of
from controller.core.disruption.hung import drain_start
from controller.core.disruption.outcome import Outcomes
from controller.core.disruption.spot_notices import about_to_be_evicted
from controller.core.disruption.work import is_committed
from controller.core.gate.steps import instead_of_deletion
from controller.core.model.availability import Answer
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Collection

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

_REASONS = frozenset({Reason.SCALE_IN, Reason.POOL_REMOVED})
_LEAST_HEALTHY_FIRST = (Answer.NO, Answer.UNKNOWN, Answer.YES)
_NO_ROOM = Blocked(Prevented.BUDGET, "only a few VMs are drained at a time")
_ONE_VOTER = Blocked(Prevented.QUORUM, "only one voter may change at a time")
_RETURNING = Blocked(Prevented.AVAILABILITY, "other VMs must get connections first")
_SWITCHING_OFF = Blocked(Prevented.IN_PROGRESS, "a person is switching it off")


def drain_first(context: PlanningContext, draft: PlanDraft) -> None:
    """Drain the VMs whose deletion is admitted. Only those that are drained are deleted in this pass."""
    if context.fleet.drain is None or is_scale_in_unapproved(context):
        return
    candidates = [
        Candidate(proposal.member, proposal.reason, proposal.why)
        for proposal in draft.admitted.values()
        if proposal.reason in _REASONS
    ]
    leaving = {member.name for member in draft.deleted}
    drainer = _Drainer(Outcomes(context, draft), _short_pools(context, leaving))
    ordered = sorted(candidates, key=lambda one: _order(context, one.member.name))
    kept = {one.member.name for one in ordered if not drainer.is_drained(one)}
    for name in kept:
        instead_of_deletion(draft, name, Action.DRAIN)
    draft.deleted = [one for one in draft.deleted if one.name not in kept]


def drain_for_quarantine(outcomes: Outcomes, members: Collection[Member]) -> None:
    """Carry out the requested drain of VMs whose pool is removed. No other rule acts on VMs without a pool."""
    context = outcomes.context
    for member in members:
        record = context.disruption_records.get(member.name)
        if record and record.reason is Reason.ASKED and record.action is Action.DRAIN:
            one = Candidate(member, Reason.ASKED, "its quarantine was requested", Action.DRAIN)
            if record.drained_at is None:
                record, state = record.draining(drain_start(context, member)), drain.BEGINNING
            else:
                record, state = drain.draining(context, one, record)
            outcomes.count_as_drained(one)
            outcomes.carry_out(one, state)
            outcomes.add(one, record, Stage.DRAINING if state.waits else Stage.RESTING, state.waits)


def _order(context: PlanningContext, name: str) -> tuple[int, bool]:
    """Put marked VMs first, but voters before them that are less likely to vote: the majority was checked without those."""
    health = _LEAST_HEALTHY_FIRST.index(context.health[name]) if context.fleet.quorum else 0
    return health, name not in context.disruption_records


def _short_pools(context: PlanningContext, leaving: Collection[str]) -> set[str | None]:
    """Return the pools, and None for the fleet, that can do without the chosen VMs only when others have their traffic back.

    A VM that is about to be evicted counts as drained already.
    """
    staying = [one.name for one in context.by_phase.active if one.name not in leaving]
    drained = {name for name, record in context.disruption_records.items() if record.has_no_traffic}
    drained |= about_to_be_evicted(context)
    serving: Counter[str | None] = Counter()
    returning: set[str | None] = set()
    for name in (one for one in staying if context.serving[one] is Answer.YES):
        where = (context.pools[name].name, None)
        if name in drained:
            returning.update(where)
        else:
            serving.update(where)
    wanted: dict[str | None, int] = {pool.name: pool.count for pool in context.fleet.pools}
    return {one for one in returning if serving[one] < wanted.get(one, context.fleet.count)}


class _Drainer:
    """Drains as many VMs as ``evenkeel-leaving`` has room for."""

    def __init__(self, outcomes: Outcomes, short: Collection[str | None]) -> None:
        context = outcomes.context
        new = (
            remaining_budget.full_length(context, one.member, one.action)
            for one in marking.select(context).new
        )
        self._outcomes = outcomes
        self._short = short
        self._characters = (
            remaining_budget.tag_room(context) - remaining_budget.used_length(context) - sum(new)
        )
        self._awaits_deletion = False
        self._is_turn_taken = context.fleet.quorum is not None and any(
            record is not None and is_committed(record)
            for record in outcomes.disruption_records.values()
        )

    def is_drained(self, one: Candidate) -> bool:
        """Take the next step of the drain of a VM, and return whether it may be deleted."""
        outcomes, context, member = self._outcomes, self._outcomes.context, one.member
        before = context.disruption_records.get(member.name)
        if not drain.is_needed(context, member):
            self._awaits_deletion = context.fleet.quorum is not None and context.fleet.count > 0
            return True
        has_turn = self._take_turn(before)
        if before and before.is_by_person and before.is_in_progress(member.instance, context.now):
            # It will need no drain. The record of one would forget who has switched it off, if the scale-in is withdrawn.
            outcomes.add(one, before, Stage.PENDING, _SWITCHING_OFF)
            return False
        obstacle = self._obstacle(one, before) if has_turn else _ONE_VOTER
        if obstacle:
            # Its recorded drain is why it was chosen. Without that, the scale-in would change back to the VM that is returning.
            if before is None or (obstacle is _RETURNING and before.drained_at):
                outcomes.add(one, before, Stage.PENDING, obstacle)
            else:
                self._keep_request(one, before, obstacle)
            return False
        record = before or DisruptionRecord(key_of(member), None)
        record, state = (
            record.for_scale_in(member.instance).draining(drain_start(context, member)),
            drain.BEGINNING,
        )
        if before and before.drained_at and before.reason is Reason.SCALE_IN:
            record, state = drain.draining(context, one, record)
        outcomes.carry_out(one, state)
        outcomes.add(one, record, Stage.DRAINING if state.waits else Stage.IN_PROGRESS, state.waits)
        return state.waits is None

    def _take_turn(self, before: DisruptionRecord | None) -> bool:
        """Whether it is the turn of a VM. The majority for a voter was checked without the earlier victims, also those that wait.

        One that needs no drain only keeps a drain from beginning: it is deleted first, or the gate counts it as a member.
        """
        has_begun = before is not None and before.drained_at is not None
        is_free = not self._is_turn_taken
        self._is_turn_taken = self._outcomes.context.fleet.quorum is not None
        return is_free and (has_begun or not self._awaits_deletion)

    def _keep_request(self, one: Candidate, record: DisruptionRecord, obstacle: Blocked) -> None:
        """Keep what a person has asked for while the VM waits, because the scale-in may yet choose another one."""
        works = marking.select(self._outcomes.context).active
        if record.reason is not Reason.ASKED or all(
            work.member.name != one.member.name for work in works
        ):
            return
        if obstacle is _ONE_VOTER and record.acted_at is None:
            self._outcomes.restore(one, record, Stage.PENDING, obstacle)
        else:
            self._outcomes.add(one, record, Stage.PENDING, obstacle)

    def _obstacle(self, one: Candidate, before: DisruptionRecord | None) -> Blocked | None:
        context = self._outcomes.context
        pool = context.pools.get(one.member.name)
        is_short = None in self._short or (pool is not None and pool.name in self._short)
        has_begun = (
            before is not None and before.drained_at is not None and not before.may_be_refused
        )
        # The time of a drain also runs while a backend pool refuses to take part.
        is_out = has_begun and drain.is_out_of_service(context, one.member)
        if is_short and not is_out and context.health[one.member.name] is not Answer.NO:
            return _RETURNING
        if unread := drain.unread_pool(context, one.member):
            return unread
        length = (
            0
            if before and before.has_no_traffic
            else remaining_budget.full_length(context, one.member, one.action)
        )
        if length > max(0, self._characters):
            return _NO_ROOM
        self._characters -= length
        return None
