"""Puts drained VMs into quarantine, and deletes them when their time is over.

A VM in quarantine is no member, so the planner creates another one as for any missing VM.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import key_of
from controller.core.disruption.quarantine_record import MAX_VMS, Entry, read_entries, tag_value
from controller.core.gate.gate import Gate
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model import roles, tag_values
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.tags import QUARANTINE
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

_LIST_LAG = timedelta(minutes=10)
_LATE_START = timedelta(hours=1)


def keep_failed(context: PlanningContext, draft: PlanDraft, member: Member) -> bool:
    """Put a failed and drained VM into quarantine instead of deleting it, and return whether that was done.

    If too many are kept then, the time of the earliest ends.
    """
    wanted = context.fleet.repair.keep_failed if context.fleet.repair else None
    entries = read_entries(context.observed, draft.records)
    is_running = member.instance.power_state is PowerState.RUNNING
    # A VM that is off was not drained, and would serve if somebody started it.
    if wanted is None or member.adopted or not is_running or len(entries) >= MAX_VMS:
        return False
    until = tag_values.next_minute(context.now) + timedelta(hours=wanted.hours)
    entries[key_of(member)] = Entry(key_of(member), until, has_failed=True)
    kept = [one for one in entries.values() if one.has_failed and one.until > context.now]
    for one in kept[: -wanted.members]:
        entries[one.key] = replace(one, until=context.now)
    draft.records[QUARANTINE] = tag_value(context.observed, entries.values())
    return True


def is_in_use(context: PlanningContext) -> bool:
    """Whether the scale set or a VM has a record of a quarantine."""
    return bool(roles.read_list(context.observed, QUARANTINE))


def advance(context: PlanningContext, draft: PlanDraft) -> None:
    """Take the next step with each VM of the record."""
    observed = context.observed
    members = {key_of(one): one for one in observed.members if not one.adopted}
    stored = read_entries(observed)
    inside = {one.name for one in observed.quarantined}
    kept: list[Entry] = []
    due: list[Member] = []
    for entry in read_entries(observed, draft.records).values():
        member = members.get(entry.key)
        if member is None:
            # A list may lack a VM for a moment, and it must not come back as a member.
            kept += [entry] * (not entry.is_draining and context.now < entry.until + _LIST_LAG)
        elif entry.is_draining:
            kept += filter(None, [_after_drain(context, draft, entry, member)])
        elif member.name in draft.giving_way and entry.until > context.now:
            draft.notes.append(f"the quarantine of {member.name} ends: a new VM needs its room")
            kept.append(replace(entry, until=context.now))
        else:
            kept.append(entry)
            # A time that this plan shortens counts only when the scale set shows it.
            is_in_force = member.name in inside and entry == stored[entry.key]
            if is_in_force and entry.until <= context.now:
                due.append(member)
            elif is_in_force:
                draft.notes.append(_note(entry, member))
    Gate.for_clean_up(context, draft).admit_and_delete(
        (Proposal(vm, Kind.CLEAN_UP, Reason.QUARANTINE, "its quarantine has ended") for vm in due),
        optional=True,
    )
    text = tag_value(observed, kept)
    draft.records.pop(QUARANTINE, None)
    if text != tag_values.read(observed, QUARANTINE):
        draft.records[QUARANTINE] = text


def _after_drain(
    context: PlanningContext, draft: PlanDraft, entry: Entry, member: Member
) -> Entry | None:
    """The quarantine begins when the VM gets no new connections and its hooks are done. Another request for it ends it."""
    record = context.disruption_records.get(member.name)
    if record is None or record.reason is not Reason.ASKED or record.action is not Action.DRAIN:
        return None
    work = next((one for one in draft.disruptions if one.instance == member.name), None)
    has_hooks = bool(context.fleet.drain and context.fleet.drain.hooks)
    # Existing connections can end during the quarantine.
    only_waits = work and work.waits and work.waits.until and not has_hooks
    is_drained = work and (
        work.stage is Stage.RESTING or (work.stage is Stage.DRAINING and only_waits)
    )
    has_begun = record.drained_at is not None and not record.is_provisional
    if not (work and has_begun and is_drained):
        return entry
    # A drain at rest would be reported as waiting for a person.
    goes_on = Blocked(Prevented.DRAINING, "its quarantine begins", member.name)
    draft.disruptions[draft.disruptions.index(work)] = replace(
        work, stage=Stage.DRAINING, waits=goes_on
    )
    draft.notes.append(f"{member.name} is drained, and its quarantine begins")
    # If no pass was made until its end, there is still time to extend it.
    until = entry.until if entry.until > context.now else context.now + _LATE_START
    return replace(entry, is_draining=False, until=until)


def _note(entry: Entry, member: Member) -> str:
    why = " because it has failed" * entry.has_failed
    end = f"{entry.until.astimezone(UTC):%Y-%m-%d %H:%M} UTC"
    return f"{member.name} is in quarantine{why}, and is deleted at {end}"
