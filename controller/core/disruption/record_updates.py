"""Decides about the records on which no work continues, and returns all of them to ``evenkeel-leaving``."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import actions, drain, late_stops, marking, operations, times
from controller.core.disruption.candidate import Candidate, Effect, present_records
from controller.core.disruption.causes import find_candidates
from controller.core.disruption.closed_vms import read_closing
from controller.core.disruption.disruption_records import (
    DisruptionRecord,
    format_records,
    key_of,
    read_records,
)
from controller.core.disruption.outcome import Outcomes
from controller.core.disruption.pace import read_pace
from controller.core.disruption.reads import has_lost_tags
from controller.core.disruption.replacement import is_left_to_other_process, outlives_deletion
from controller.core.disruption.work import Work, awaits_drain, is_under_way
from controller.core.gate import rules
from controller.core.gate.proposal import Kind
from controller.core.gate.work import ledger_for_work
from controller.core.model import tag_values, tags
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import REPAIRS, Blocked, Prevented, Reason
from controller.core.protection.disruption_blockers import LASTING
from controller.core.rollout.failures import progress_deadline
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member


def update_records(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the new values of the tags with disruption records, operations and the pace to the plan."""
    outcomes = Outcomes(context, draft)
    newly_marked = _decide_about_candidates(outcomes)
    locks_are_unreadable = context.observed.locks is None
    if locks_are_unreadable:
        # That stops all work without undoing any, so the tags stay as they are.
        _report_unreadable_locks(draft)
        return
    _end_others(outcomes)
    actions.undo_refused_updates(outcomes)
    _excuse_surplus(draft)
    _write_tags(outcomes, newly_marked)


def _decide_about_candidates(outcomes: Outcomes) -> list[Candidate]:
    """Mark the new candidates, and note those that wait or rest. Return the new ones."""
    context = outcomes.context
    selection = marking.select(context)
    # A scale-in may delete a VM that was to be replaced or restarted.
    draft, candidates = outcomes.draft, find_candidates(context).values()
    staying = {one.member.name for one in candidates if outlives_deletion(context, draft, one)}
    decided = {*outcomes.disruption_records, *({vm.name for vm in draft.deleted} - staying)}
    new = [candidate for candidate in selection.new if candidate.member.name not in decided]
    for candidate in new:
        outcomes.add(candidate, _new_record(context, candidate), Stage.MARKED)
    for candidate, obstacle in selection.pending:
        if candidate.member.name not in decided:
            _wait(outcomes, candidate, obstacle)
    for work in selection.resting:
        if work.member.name not in decided:
            _rest(outcomes, work)
    return new


def _report_unreadable_locks(draft: PlanDraft) -> None:
    for disruption in draft.disruptions:
        if disruption.waits and disruption.waits.reason is Prevented.LOCKS_UNREADABLE:
            draft.blocked.append(replace(disruption.waits, instance=disruption.instance))


def keep_lost_records(context: PlanningContext, draft: PlanDraft) -> None:
    """Store what was made up for lost records of drains and operations. The next pass cannot, because this one writes the other tags."""
    if not has_lost_tags(context.observed):
        return
    text = format_records(read_records(context.observed))
    if text != tag_values.read(context.observed, tags.LEAVING):
        draft.disruption_tag = text
    reach = operations.new_tag_value(context, draft)
    if reach != tag_values.read(context.observed, tags.OPERATIONS):
        draft.records[tags.OPERATIONS] = reach


def _excuse_surplus(draft: PlanDraft) -> None:
    """While a VM returns to service by itself, a surplus VM is kept only until that one is back."""
    is_returning = any(
        disruption.stage is Stage.RESTORING and not disruption.needs_person
        for disruption in draft.disruptions
    )
    if is_returning:
        draft.blocked = [
            replace(blocked, optional=True) if blocked.reason is Prevented.AVAILABILITY else blocked
            for blocked in draft.blocked
        ]


def _write_tags(outcomes: Outcomes, newly_marked: Sequence[Candidate]) -> None:
    context, draft = outcomes.context, outcomes.draft
    records = late_stops.with_late_stops_undone(context, _all_records(outcomes))
    text = format_records(records)
    draft.disruption_tag = None if text == tag_values.read(context.observed, tags.LEAVING) else text
    other_tags = {
        tags.OPERATIONS: operations.new_tag_value(context, draft),
        tags.DISRUPTIONS: times.new_tag_value(context, newly_marked, records),
    }
    draft.records |= {
        name: text
        for name, text in other_tags.items()
        if text != tag_values.read(context.observed, name)
    }


def end_only(outcomes: Outcomes, members: Iterable[Member]) -> None:
    """Undo the drains of these VMs, and leave all other records as they are."""
    context = outcomes.context
    for member in members:
        record = context.disruption_records[member.name]
        one = Candidate(member, Reason.DRAIN_ENDED, "it no longer has to be drained", Action.DRAIN)
        if record.waits:
            outcomes.restore(one, record, Stage.RESTORING, None)
        else:
            _end(outcomes, one, record)
    changed = {
        context.disruption_records[name].key: record
        for name, record in outcomes.disruption_records.items()
    }
    left = (changed.get(one.key, one) for one in read_records(context.observed))
    records = late_stops.with_late_stops_undone(context, [record for record in left if record])
    pace, watched = read_pace(context.observed), late_stops.watched_after(context, records)
    closing = tuple(times.closing_after(context, records, read_closing(context.observed)))
    if (after := times.fitting(replace(pace, undrained=watched, closing=closing))) != pace:
        outcomes.draft.records[tags.DISRUPTIONS] = after.text
    text = format_records(records)
    outcomes.draft.disruption_tag = (
        None if text == tag_values.read(context.observed, tags.LEAVING) else text
    )


def _new_record(context: PlanningContext, one: Candidate) -> DisruptionRecord:
    """A drain continues for the same reason, as between the attempts of a repair. Any other is undone until it is needed."""
    before = present_records(context).get(one.member.name) or DisruptionRecord(
        key_of(one.member), None
    )
    if before.is_command and one.reason is Reason.EVICTION_NOTICE:
        return before.for_notice(one.member.instance)
    before = before if before.reason is one.reason else before.undrained()
    if one.is_for_zone:
        return before.for_lost_zone(one.member.instance, context.now)
    return DisruptionRecord(
        before.key,
        one.reason,
        action=one.action,
        stays_drained=before.stays_drained,
        restoring=before.restoring,
    ).with_drain_of(before)


def _wait(outcomes: Outcomes, one: Candidate, obstacle: Blocked) -> None:
    """Note why a VM waits. Its drain is undone, and its record is kept only if that cannot be found again."""
    context, name = outcomes.context, one.member.name
    record = present_records(context).get(name)
    if one.is_forbidden_request:
        outcomes.draft.blocked.append(obstacle)
    elif (
        obstacle.reason in LASTING
        and obstacle.instance
        and one.reason in {Reason.DRIFTED, Reason.UNHEALTHY, Reason.OPERATION}
    ):
        outcomes.draft.blocked.append(replace(obstacle, optional=True))
    if record and record.is_command and one.is_for_zone:
        record = record.for_lost_zone(one.member.instance, context.now)
    if record and record.reason is one.reason and one.reason in REPAIRS and record.acted_at:
        keep = outcomes.restore if record.restoring else outcomes.add
        keep(one, record, Stage.PENDING, obstacle)
    elif record and _may_go_on_elsewhere(outcomes, one, obstacle, record):
        outcomes.add(one, record, Stage.PENDING, obstacle)
    elif record and _is_remembered(one, record, obstacle):
        waiting = replace(record, waits=True)
        if record.waits and one.effect is Effect.NONE and _is_next(context, one, record):
            outcomes.add(one, waiting, Stage.PENDING, obstacle)
        else:
            outcomes.restore(one, waiting, Stage.PENDING, obstacle)
    elif record and (record.has_no_traffic or record.is_claimed_by_person):
        _end(outcomes, one, record)
    else:
        outcomes.add(one, None, Stage.PENDING, obstacle)


def _is_next(context: PlanningContext, one: Candidate, record: DisruptionRecord) -> bool:
    """Whether a waiting VM stays drained. Work before it that is not under way yet may need it to serve."""
    selection = marking.select(context)
    if selection.new or not (record.drained_at and is_under_way(context, one.member, record)):
        return False
    return all(is_under_way(context, work.member, work.record) for work in selection.active)


def _may_go_on_elsewhere(
    outcomes: Outcomes, one: Candidate, obstacle: Blocked, record: DisruptionRecord
) -> bool:
    """Whether a process that has the earlier template may be doing this work, and would have to begin again without the record."""
    context = outcomes.context
    if record.restoring or awaits_drain(context, one.member, record):
        return False
    if record.has_no_traffic and not record.stays_drained:
        is_left = one.has_begun(record) and is_left_to_other_process(context, record, obstacle)
        return is_left and _can_be_spared(outcomes, Work(one, record))
    is_in_place_elsewhere = record.action is Action.UPDATE and one.action is Action.REPLACE
    if is_in_place_elsewhere and one.reason is Reason.DRIFTED:
        return True
    return obstacle.reason is Prevented.TEMPLATE_UNKNOWN and one.has_begun(record)


def _can_be_spared(outcomes: Outcomes, work: Work) -> bool:
    """Whether the gate lets a VM stay drained. It is asked about a restart, which needs no template."""
    ledger = ledger_for_work(outcomes.context, outcomes.draft, work)
    restart = replace(work.candidate.proposal(Kind.DRAINING), action=Action.RESTART)
    return rules.refusal(ledger, restart) is None


def _is_remembered(one: Candidate, record: DisruptionRecord, obstacle: Blocked) -> bool:
    """Whether only the record says what to do: a person has asked for it, or a repair would begin with its first action again."""
    if record.reason is not one.reason:
        return one.is_imminent and record.is_command and record.acted_at is None
    return one.reason is Reason.ASKED or (
        one.reason in REPAIRS and obstacle.reason is Prevented.REFUSED
    )


def _rest(outcomes: Outcomes, work: Work) -> None:
    one, record = work.candidate, work.record
    if one.serves_again or record.restoring:
        outcomes.restore(one, record, Stage.RESTING, one.obstacle)
    elif record.action is Action.DRAIN:
        record, state = drain.draining(outcomes.context, one, record)
        outcomes.count_as_drained(one)
        outcomes.carry_out(one, state)
        outcomes.add(
            one,
            record,
            Stage.DRAINING if state.waits else Stage.RESTING,
            state.waits or one.obstacle,
        )
    else:
        outcomes.add(one, record, Stage.RESTING, one.obstacle)


def _end(outcomes: Outcomes, one: Candidate, record: DisruptionRecord) -> None:
    """Restore the traffic of a VM, and only then remove its record."""
    if record.stopped_at:
        # As after any stop, the drain is undone when the VM runs again.
        outcomes.disruption_records[one.member.name] = record.as_requested
        return
    ended = record.as_requested.undrained() if record.deferred else record.ended()
    if ended is None or ended.reason is not Reason.DRAIN_ENDED:
        outcomes.disruption_records[one.member.name] = ended
        return
    back = Candidate(one.member, Reason.DRAIN_ENDED, "it no longer has to be drained", Action.DRAIN)
    if not record.restoring:
        outcomes.add(back, ended, Stage.RESTORING)
    elif drain.restoring(outcomes.context, one.member).waits is None:
        outcomes.disruption_records[one.member.name] = None
    else:
        outcomes.restore(back, ended, Stage.RESTORING, None)


def _end_others(outcomes: Outcomes) -> None:
    """End the records whose reason no longer exists."""
    context = outcomes.context
    deleted = {one.name for one in outcomes.draft.deleted}
    for member in (
        (*context.by_phase.active, *context.by_phase.outside) if context.disruption_records else ()
    ):
        record = present_records(context).get(member.name)
        if record is None or member.name in outcomes.disruption_records or member.name in deleted:
            continue
        if record.reason is Reason.ASKED and member.name not in context.pools:
            _put_aside(outcomes, member, record)
        else:
            _end(outcomes, Candidate(member, Reason.DRAIN_ENDED, ""), record)


def _put_aside(outcomes: Outcomes, member: Member, record: DisruptionRecord) -> None:
    """Keep the request for a VM whose pool may only be lost in a merge. It serves meanwhile, unless a person has taken it out."""
    is_off = record.acted_at and member.instance.power_state is not PowerState.RUNNING
    is_taken_out = record.action is Action.DRAIN or (record.is_by_person and is_off)
    one = Candidate(member, Reason.ASKED, "its pool is no longer in the spec", record.action)
    context = outcomes.context
    is_busy = record.is_in_progress(member.instance, context.now)
    # An action that hangs is no progress, which would hide what keeps this VM.
    started = record.acted_at or context.now
    hangs = is_busy and context.now >= started + progress_deadline(context.fleet)
    if is_taken_out or record.has_lasting_drain or hangs or not record.has_no_traffic:
        outcomes.disruption_records[member.name] = record
    elif is_busy:
        outcomes.add(one, record, Stage.IN_PROGRESS, actions.waits_after(context, one, record))
    else:
        outcomes.restore(one, replace(record, waits=record.acted_at is None), Stage.PENDING, None)


def _of_other_vms(context: PlanningContext) -> dict[str, DisruptionRecord | None]:
    """Return the keys of all records, with those of newer versions and those that a VM without its tags needs when it gets them back."""
    records = read_records(context.observed)
    untagged = [one for one in context.observed.members if not one.owned] if records else []
    keys = {key for one in untagged for key in (key_of(one), one.name.lower())}
    keys -= {key_of(one) for one in context.observed.owned} if keys else set()

    def is_kept(record: DisruptionRecord) -> bool:
        is_needed = record.has_no_traffic or record.reason is Reason.ASKED
        return record.reason is None or (is_needed and record.key in keys)

    return {one.key: one if is_kept(one) else None for one in records}


def _all_records(outcomes: Outcomes) -> list[DisruptionRecord]:
    """Return the records in the order of ``evenkeel-leaving``, then the new ones.

    VMs that have failed or are being deleted keep what must not be lost if they come back.
    """
    context = outcomes.context
    found = _of_other_vms(context)
    deleted = {one.name for one in outcomes.draft.deleted}
    failed = {one.name for one in context.by_phase.failed}
    for name, record in present_records(context).items():
        is_kept = (
            record.has_no_traffic
            or name in deleted
            or (record.reason is Reason.ASKED and name in failed)
        )
        found[record.key] = record if is_kept else None
    keys = {
        one.name: key_of(one)
        for one in context.observed.owned
        if one.name in outcomes.disruption_records and one.name in context.disruption_records
    }
    for name, new in outcomes.disruption_records.items():
        if new is not None:
            found[new.key] = new
        elif name in keys:
            found[keys[name]] = None
    return [record for record in found.values() if record]
