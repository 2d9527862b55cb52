"""Advances the work on each marked VM by one stage: wait for others to serve, drain, then delete, restart or update it.

A VM that is replaced does not count towards its pool, so the planner creates another one as if it was already deleted: in the
zone that suits the spread, and within the limits of the spec. Until then it serves.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption import actions, drain, marking
from controller.core.disruption.candidate import Effect
from controller.core.disruption.disruption_records import without_traffic
from controller.core.disruption.hung import drain_start
from controller.core.disruption.outcome import Outcomes
from controller.core.disruption.quarantine import keep_failed
from controller.core.disruption.remaining_budget import NO_LOCKS
from controller.core.disruption.work import awaits_drain, is_committed, is_under_way, successors
from controller.core.gate import floor, rules
from controller.core.gate.gate import Gate
from controller.core.gate.proposal import Kind, Proposal
from controller.core.gate.work import can_be_undrained, ledger_for_work, missing_early
from controller.core.model.availability import Answer
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import PLANNED_RESTARTS, Blocked, Prevented, Reason
from controller.core.protection import limits
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.stateful.names import slot_words
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.candidate import Candidate
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.disruption.work import Work
    from controller.core.model.observed import Member

_OTHER_PROCESS_CONTINUES = timedelta(minutes=15)
"""The time in which a process without leases is expected to make its next pass."""


def advance_work(context: PlanningContext, draft: PlanDraft) -> None:
    """Decide about each VM whose record was observed."""
    works = [
        work
        for work in (*marking.select(context).active, *marking.drains_before_requests(context))
        if work.member.name not in draft.admitted
        or outlives_deletion(context, draft, work.candidate)
    ]
    if not works:
        return
    works.sort(key=lambda work: _rank(context, work))
    advancer = _Advancer(Outcomes(context, draft), works)
    for work in works:
        if not is_under_way(context, work.member, work.record):
            advancer.count_new_notices()
        advancer.advance(work)
    advancer.gate.delete(advancer.deletions)


def _rank(context: PlanningContext, work: Work) -> tuple[bool, ...]:
    """VMs that are out of service, or about to be evicted, are counted before any other is taken out."""
    is_out = is_under_way(context, work.member, work.record)
    is_lost = work.candidate.is_imminent and not is_out
    record = work.record
    is_not_back = record.restoring and work.member.name in without_traffic(context.observed)
    is_recorded = is_committed(record) or (record.has_lasting_drain and record.is_provisional)
    return not is_out, not is_lost, not is_not_back, not is_recorded, not record.restoring


def outlives_deletion(context: PlanningContext, draft: PlanDraft, candidate: Candidate) -> bool:
    """Whether a VM is changed in place while its deletion waits for an approval. It may stay, so it is not left half changed."""
    admitted = draft.admitted.get(candidate.member.name)
    is_scaled_in = admitted is not None and admitted.reason is Reason.SCALE_IN
    return is_scaled_in and candidate.action is Action.UPDATE and is_scale_in_unapproved(context)


def _is_down_by_itself(context: PlanningContext, member: Member) -> bool:
    """Whether an operation may go on although this VM stays down. In a meltdown it would reach all VMs without any having survived it."""
    is_down = context.availability[member.name].is_unavailable
    return is_down and not limits.is_meltdown(context.fleet, context.by_phase)


def is_left_to_other_process(
    context: PlanningContext, record: DisruptionRecord, obstacle: Blocked
) -> bool:
    """Whether a process that has the earlier template may be at this drain. Undoing it each time would stop its rollback or reimage."""
    if obstacle.reason is not Prevented.TEMPLATE_UNKNOWN or record.drained_at is None:
        return False
    # A rollback needs the template for the successor, a reimage only after the drain.
    awaited = context.fleet.drain if record.action is Action.REIMAGE else None
    needed_at = record.drained_at + timedelta(minutes=awaited.timeout_minutes if awaited else 0)
    return context.now < needed_at + _OTHER_PROCESS_CONTINUES


class _Advancer:
    """Proposes one VM after the other to the gate, and takes the next step with those that it admits."""

    def __init__(self, outcomes: Outcomes, works: Sequence[Work]) -> None:
        context, draft = outcomes.context, outcomes.draft
        self._outcomes = outcomes
        self._context = context
        self._early = missing_early(context, draft)
        self.gate = Gate(draft, ledger_for_work(context, draft))
        self.deletions: list[Proposal] = []
        self._needed_back = self._first_needed_back(works)

    def _proposal(self, work: Work) -> Proposal:
        is_out = is_under_way(self._context, work.member, work.record)
        in_service = Kind.RECORDED if is_committed(work.record) else Kind.DISRUPTION
        kind = Kind.DRAINING if is_out else in_service
        return replace(work.candidate.proposal(kind), action=work.record.action, early=self._early)

    def _first_needed_back(self, works: Sequence[Work]) -> Blocked | None:
        """Return that the floor is reached only when a drained VM serves again. Until then no other healthy one is given up."""
        drained = [self._proposal(work) for work in works if can_be_undrained(self._context, work)]
        ledger = self.gate.ledger
        for proposal in drained if len(drained) > 1 else ():
            if rules.refusal(ledger, replace(proposal, kind=Kind.DRAINING)):
                words = f"{proposal.member.name} must serve again first"
                return Blocked(Prevented.AVAILABILITY, words)
            ledger = ledger.after(proposal)
        return None

    def count_new_notices(self) -> None:
        """Count the VMs as drained that this plan marks for a ``Preempt`` notice. Azure may evict them before the next pass."""
        for candidate in marking.select(self._context).new:
            if candidate.is_imminent and drain.is_needed(self._context, candidate.member):
                drained = replace(candidate.proposal(Kind.DECIDED), action=Action.DRAIN)
                self.gate.ledger = self.gate.ledger.after(drained)

    def advance(self, work: Work) -> None:
        """Take the next step for one VM, or record what it waits for."""
        one, record, outcomes = (
            work.candidate,
            replace(work.record, reason=work.candidate.reason),
            self._outcomes,
        )
        if one.is_for_zone and not work.record.is_command:
            record = replace(record, is_for_zone=True)
        if self._context.observed.locks is None:
            outcomes.add(
                one, record, Stage.DRAINING if record.drained_at else Stage.MARKED, NO_LOCKS
            )
        elif record.waits:
            self._drain_ahead(work)
        elif record.action is Action.UPDATE:
            self._update(replace(work, record=record))
        elif record.acted_at is not None:
            actions.after_request(outcomes, one, record)
        elif obstacle := self._obstacle(work):
            self._keep(work, record, obstacle)
        elif unread := drain.unread_pool(self._context, one.member):
            outcomes.add(one, record, Stage.DRAINING, unread)
        else:
            self._drain_and_act(replace(work, record=record))

    def _update(self, work: Work) -> None:
        """A change in place takes no VM out of service, but on a voter it would take the turn from a scale-in and undo its drain."""
        is_new = work.record.acted_at is None and not work.record.has_no_traffic
        if is_new and (turn := rules.scale_in_first(self.gate.ledger, self._proposal(work))):
            self._outcomes.add(work.candidate, work.record, Stage.MARKED, turn)
        else:
            actions.update(self._outcomes, work.candidate, work.record)

    def _keep(self, work: Work, record: DisruptionRecord, obstacle: Blocked) -> None:
        """Let a VM serve. One that is about to be evicted is drained nevertheless, unless no other would be left."""
        context, one = self._context, work.candidate
        if one.is_forbidden_request:
            self._outcomes.draft.blocked.append(obstacle)
        is_lost = one.is_imminent and one.effect is Effect.NONE
        is_drained = self._may_drain_ahead(work) or (
            is_lost and drain.is_needed(context, one.member) and not self._serves_to_the_end(work)
        )
        is_left = is_left_to_other_process(context, record, obstacle)
        if is_drained and not is_left:
            self._drain_only(one, record, obstacle)
            return
        if record.has_no_traffic:
            self._outcomes.count_as_drained(one, self.gate)
        if is_left:
            self._outcomes.add(one, record, Stage.DRAINING, obstacle)
        else:
            self._outcomes.restore(one, record, Stage.MARKED, obstacle)

    def _drain_ahead(self, work: Work) -> None:
        """Advance only the drain of a VM whose request waits for its turn."""
        if self._may_drain_ahead(work):
            self._drain_only(work.candidate, work.record, None)
        elif work.record.has_no_traffic:
            self._outcomes.count_as_drained(work.candidate, self.gate)

    def _may_drain_ahead(self, work: Work) -> bool:
        """Whether a person's drain goes on, although the request that followed it has to wait. A drain awaits no successor."""
        context, member, record = self._context, work.member, work.record
        if not awaits_drain(context, member, record):
            return record.stays_drained and drain.is_unfinished(context, work.candidate, record)
        alone = replace(self._proposal(work), reason=Reason.ASKED, action=Action.DRAIN)
        return not (self._needed_back or self.gate.refusal(alone))

    def _drain_only(
        self, one: Candidate, record: DisruptionRecord, obstacle: Blocked | None
    ) -> None:
        """Take the next step of a drain, after which the work waits for an obstacle."""
        self._outcomes.count_as_drained(one, self.gate)
        if record.drained_at is None:
            self._begin_drain(one, record)
        else:
            record, state = drain.draining(self._context, one, record)
            self._outcomes.carry_out(one, state)
            self._outcomes.add(one, record, Stage.DRAINING, state.waits or obstacle)

    def _begin_drain(self, one: Candidate, record: DisruptionRecord) -> None:
        begun = record.draining(drain_start(self._context, one.member))
        self._outcomes.add(one, begun, Stage.DRAINING, drain.BEGINNING.waits)

    def _serves_to_the_end(self, work: Work) -> bool:
        """Whether a VM is the last of its pool until its eviction. A notice undoes no drain that a request alone allows."""
        pool = self._context.pools[work.member.name].name
        unhurried = replace(self._proposal(work), reason=work.candidate.reason)
        is_needed = floor.least(self.gate.ledger, unhurried, pool, Answer.YES) > 0
        return self._is_last(work.member) and (is_needed or work.record.drained_at is None)

    def _is_last(self, member: Member) -> bool:
        """Whether no other VM of its pool serves. The ledger also counts drained ones, which may take long to come back."""
        context = self._context
        own = context.members_of(context.pools[member.name], context.by_phase.active)
        others = (vm for vm in own if vm.name != member.name)
        return not any(map(self._may_serve, others)) or floor.is_last(self.gate.ledger, member)

    def _may_serve(self, member: Member) -> bool:
        """A VM whose drain is only recorded has its connections until this pass takes them."""
        context, name = self._context, member.name
        record = context.disruption_records.get(name)
        if record and record.may_be_refused and record.drained_at:
            is_out = name in self.gate.ledger.admitted or is_under_way(context, member, record)
            return not is_out and context.health[name] is not Answer.NO
        return context.serving[name] is not Answer.NO

    def _obstacle(self, work: Work) -> Blocked | None:
        """Return why a VM has to serve, or to serve again; None if the gate has admitted it."""
        is_start = work.record.action is Action.START
        is_out = is_under_way(self._context, work.member, work.record)
        if work.candidate.must_halt(is_out=is_out and not is_start):
            return work.candidate.obstacle
        return None if is_start else self.gate.admit(self._proposal(work))

    def _drain_and_act(self, work: Work) -> None:
        context, one, record, outcomes = self._context, work.candidate, work.record, self._outcomes
        if one.reason in PLANNED_RESTARTS and not record.has_no_traffic:
            # Later it is not known any more: the drain alone may make the probe fail.
            record = replace(record, was_down=_is_down_by_itself(context, one.member))
        is_drained = record.action is Action.DRAIN or (
            record.action is not Action.START and drain.is_needed(context, one.member)
        )
        if is_drained and record.drained_at is None:
            self._begin_drain(one, record)
            return
        is_healthy = context.health[one.member.name] is Answer.YES
        needed_back = self._needed_back if is_drained and is_healthy else None
        cannot_wait = one.is_imminent and not self._is_last(one.member)
        if needed_back and not (cannot_wait or is_under_way(context, one.member, record)):
            outcomes.add(one, record, Stage.DRAINING, needed_back)
            return
        record, state = (
            drain.draining(context, one, record) if is_drained else (record, drain.DrainState())
        )
        outcomes.carry_out(one, state)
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
            or self._early
        ):
            return False
        return keep_failed(self._context, self._outcomes.draft, work.member)

    def _delete(self, work: Work) -> None:
        one, outcomes, name = work.candidate, self._outcomes, work.member.name
        successor = successors(self._context).get(name)
        why = one.why + (f"; {successor} replaces it" if successor else "")
        why += slot_words(self._context.fleet, one.member.instance)
        # The limits on inferred deletions count in the pass that deletes, however many passes the drain took.
        kind = Kind.INFERRED | Kind.SYMPTOM if one.reason is Reason.UNHEALTHY else Kind.DECIDED
        deletion = Proposal(one.member, kind, one.reason, why)
        if limit := self.gate.admit(deletion):
            outcomes.add(one, work.record, Stage.MARKED, limit)
        elif self._is_kept(work):
            outcomes.disruption_records[name] = None
            outcomes.draft.notes.append(f"{name} has failed, and is kept for analysis")
        else:
            self.deletions.append(deletion)
            outcomes.add(one, work.record, Stage.IN_PROGRESS)
