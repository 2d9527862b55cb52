"""What a process remembers for repairs and rollouts, because Azure does not show it. After a restart, these times start again."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import hook_answers
from controller.core.disruption.closed_vms import find_closed
from controller.core.disruption.disruption_records import (
    is_busy,
    key_of,
    parse_records,
    records_by_name,
)
from controller.core.disruption.pace import read_pace
from controller.core.model import interventions, tag_values, young_spot
from controller.core.model.availability import AvailabilitySource, Phase, classify, is_off
from controller.core.model.hooks import HookPhase
from controller.core.model.observed import FailedRequest
from controller.core.model.serials import LATE_REQUEST, number_of
from controller.core.model.snapshots import set_up_vms
from controller.core.model.tags import LEAVING
from controller.core.placement import proven_surge
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping
    from datetime import datetime

    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.hooks import HookCall
    from controller.core.model.observed import Memory, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

RETRY_AFTER_REFUSAL = timedelta(hours=1)
"""An operation that Azure refused is not requested again before this time: each attempt may need a drain and another VM."""


def retry_delay(action: Action) -> timedelta:
    """Return how long a refused request is not repeated. A VM may be waiting for its connections, so that is tried sooner."""
    return timedelta(minutes=5) if action is Action.DRAIN else RETRY_AFTER_REFUSAL


def after_observation(memory: Memory, observed: Observed, now: datetime) -> Memory:
    """Remember since when each managed VM has been in a phase other than Running, and forget what concerns VMs that no longer exist."""
    records = records_by_name(observed) if memory.hook_answers else {}
    hooked = hooks_act_since(observed) if memory.not_serving_since else {}
    awaiting = _awaiting_cancel(memory, observed, now) if memory.not_serving_since else set()
    known = {
        (name, phase): since
        for name, phase, since in memory.not_serving_since
        if not (phase is Phase.UNHEALTHY and (name in awaiting or since > hooked.get(name, since)))
    }
    closed = find_closed(observed, now)
    phases = (
        (vm.name, classify(vm.instance, now)) for vm in observed.abnormal if vm.name not in closed
    )
    down = {name: phase for name, phase in phases if phase is not Phase.RUNNING}
    silent = hook_answers.silent_in_drain(observed) if hooked else ()
    still_down = {name: Phase.UNHEALTHY for name in silent if (name, Phase.UNHEALTHY) in known}
    found = sorted((still_down | down).items())
    names = {one.name for one in observed.owned} if memory.tagged or memory.untagged else set()
    # Cancel is not sent while a VM is off, so the time of its hooks begins again.
    off = {one.name for one in observed.abnormal if is_off(one.instance, now)} if records else ()
    answers = (
        one
        for one in memory.hook_answers
        if not (one.call.phase is HookPhase.CANCEL and one.call.member in off)
    )
    return replace(
        proven_surge.remember(memory, observed, now),
        pause=interventions.pause_to_keep(observed),
        set_up=set_up_vms(observed),
        is_first_pass=memory.is_first_pass is None,
        not_serving_since=tuple((*key, min(now, known.get(key, now))) for key in found),
        requested_at=_requested_at(memory, observed, now),
        marked_at=_marked_at(memory, observed, now),
        failed_requests=tuple(
            one
            for one in memory.failed_requests
            if abs(now - one.at) < RETRY_AFTER_REFUSAL and not _was_made(one, observed)
        ),
        tagged=tuple(one for one in memory.tagged if one[0] in names),
        untagged=tuple(one for one in memory.untagged if one[0] in names),
        hook_answers=tuple(one for one in answers if _is_relevant(one.call, records)),
    )


def _requested_at(
    memory: Memory, observed: Observed, now: datetime
) -> tuple[tuple[str, datetime], ...]:
    """Return when Evenkeel last restarted or changed each managed VM: from its record, or from memory once that has ended."""
    records = records_by_name(observed).items()
    times = dict(memory.requested_at)
    times |= {name: record.acted_at for name, record in records if record.acted_at}
    members = observed.owned if times else ()
    return tuple((vm.name, min(now, times[vm.name])) for vm in members if vm.name in times)


def _marked_at(
    memory: Memory, observed: Observed, now: datetime
) -> tuple[tuple[str, datetime | None], ...]:
    """Return when each mark for a change in place appeared. One that the first pass finds gets no time: its process may be gone."""
    known, moment = dict(memory.marked_at), None if memory.is_first_pass is None else now
    records = records_by_name(observed).items()
    marked = (name for name, record in records if record.action is Action.UPDATE)
    return tuple((name, known.get(name, moment)) for name in marked)


def after_handover(memory: Memory, now: datetime) -> Memory:
    """Forget for how long things have been as they are, because another process may have seen them change.

    The next pass takes these times from the scale set and records them there, like the first one of a process.
    """
    if companions := memory.companions:
        # A VM that has failed a probe stays suspect until a read shows otherwise.
        down_since = dict.fromkeys(companions.down_since, now)
        companions = replace(companions, down_since=down_since, up_at={}, unread_since={})
    return replace(
        memory,
        is_first_pass=None,
        not_serving_since=(),
        unconfirmed_since=(),
        seen_starting=frozenset(),
        hook_answers=(),
        lasting_wait=None,
        companions=companions,
    )


def hooks_act_since(observed: Observed) -> dict[str, datetime]:
    """Return since when a drain hook may make the probe of a VM fail, by name. The grace period of such a failure begins after the drain."""
    records = records_by_name(observed)
    if not records:
        return {}
    pace = read_pace(observed)
    unaffected = {vm.name for vm in observed.owned if number_of(vm) in pace.served_closed}
    return {
        name: record.hooks_act_from
        for name, record in records.items()
        if record.hooks_act_from and not record.acted_at
        if record.action is Action.DRAIN or (pace.drain_hooks and name not in unaffected)
    }


def _awaiting_cancel(memory: Memory, observed: Observed, now: datetime) -> set[str]:
    """Return the VMs whose probe says nothing yet, because drain hooks have not been undone."""
    records = records_by_name(observed)
    if not (records and read_pace(observed).drain_hooks):
        return set()
    asked = {one.call.member for one in memory.hook_answers if one.call.phase is HookPhase.CANCEL}
    # The end of a drain is recorded one pass before its hooks are called.
    unsent = {name for name, record in records.items() if record.is_reopening} - asked
    return unsent | {
        one.name
        for one in observed.abnormal
        if one.name in records and records[one.name].is_back_but_drained(one.instance, now)
    }


def before_cancel(memory: Memory, maybe_drained: Collection[str], now: datetime) -> Memory:
    """Start the grace period again for VMs whose hooks get ``Cancel`` after their work or a loss of tags. These may have made the probe fail."""
    times = (
        (name, phase, now if phase is Phase.UNHEALTHY and name in maybe_drained else since)
        for name, phase, since in memory.not_serving_since
    )
    return replace(memory, not_serving_since=tuple(times))


def _was_made(failure: FailedRequest, observed: Observed) -> bool:
    """Whether another process has recorded the request since, or the VM shows that one has sent it."""
    record = records_by_name(observed).get(failure.subject)
    is_recorded = record is not None and record.is_requested and record.action is failure.action
    if is_recorded and read_pace(observed).sender != failure.sender:
        return True
    return failure.is_doubtful and any(
        one.name == failure.subject and is_busy(one.instance) for one in observed.owned
    )


def _is_relevant(call: HookCall, records: Mapping[str, DisruptionRecord]) -> bool:
    """Whether an answer is about a gate, a vote, an old or deleted VM, or about the drain that a VM is in now, or about its undoing."""
    if call.phase in {HookPhase.ADMIT, HookPhase.GONE} or call.member_id:
        return True
    record = records.get(call.member)
    if record is None:
        return call.phase is HookPhase.GATE
    return record.restoring if call.phase is HookPhase.CANCEL else record.has_no_traffic


def after_plan(memory: Memory, plan: Plan, now: datetime) -> Memory:
    """Remember the guards and the lasting wait that a plan has found, the young Spot VMs that it deletes, and since when VMs are unconfirmed."""
    if memory.young_spot:
        deleted = (victim.instance for step in plan.deletes for victim in step.victims)
        memory = young_spot.after_deletions(memory, deleted)
    memory = hook_answers.without_absent_voters(memory, plan.hook_calls)
    outages = dict(memory.outages) | dict.fromkeys(plan.outages, now)
    return replace(
        memory,
        overshoot_frozen=plan.overshoot_frozen,
        lasting_wait=plan.lasting_wait,
        excused_until=plan.excused_until or memory.excused_until,
        unconfirmed_since=tuple(
            (name, found.since)
            for name, found in plan.not_available.items()
            if found.is_unconfirmed and found.since
        ),
        seen_starting=frozenset(
            name
            for name, found in plan.not_available.items()
            if found.is_unconfirmed
            if name in memory.seen_starting
            or (found.is_starting and found.source is AvailabilitySource.AZURE)
        ),
        outages=tuple((where, min(now, moment)) for where, moment in outages.items()),
    )


def without_displaced_marks(
    memory: Memory, observed: Observed, stored: Mapping[str, str]
) -> Memory:
    """Forget the marks that the ``stored`` tags no longer have. If one comes back, another process is at work."""
    if not memory.marked_at:
        return memory
    records = parse_records(tag_values.joined(stored, LEAVING))
    keys = {record.key for record in records if record.action is Action.UPDATE}
    marked = {vm.name for vm in observed.owned if key_of(vm) in keys}
    return replace(memory, marked_at=tuple(one for one in memory.marked_at if one[0] in marked))


def after_request(memory: Memory, subject: str, failure: FailedRequest | None) -> Memory:
    """Remember whether the latest request for a VM or backend pool was certainly not carried out."""
    others = tuple(one for one in memory.failed_requests if one.subject != subject)
    return replace(memory, failed_requests=(*others, failure) if failure else others)


def failure_of(memory: Memory, subject: str, action: Action) -> FailedRequest | None:
    """Return the latest request for a VM or backend pool, if it was not carried out."""
    found = (
        one for one in memory.failed_requests if (one.subject, one.action) == (subject, action)
    )
    return next(found, None)


def after_refused_tags(memory: Memory, name: str, now: datetime) -> Memory:
    """Remember that Azure has refused to change the tags of a VM, without forgetting its other requests."""
    subject, until = f"{name}/tags", now + RETRY_AFTER_REFUSAL
    refusal = FailedRequest(subject, Action.UPDATE, now, until, is_refusal=True)
    return after_request(memory, subject, refusal)


def refusal_of_tags(memory: Memory, name: str) -> FailedRequest | None:
    """Return the latest refusal to change the tags of a VM."""
    return failure_of(memory, f"{name}/tags", Action.UPDATE)


def after_lock(memory: Memory, name: str, refusal: str, now: datetime) -> Memory:
    """Remember why Azure has refused to change the lock of a VM; without a ``refusal``, that it has not."""
    subject, until = f"{name.lower()}/lock", now + RETRY_AFTER_REFUSAL
    failure = FailedRequest(subject, Action.UPDATE, now, until, refusal, is_refusal=True)
    return after_request(memory, subject, failure if refusal else None)


def refusal_of_lock(memory: Memory, name: str) -> FailedRequest | None:
    """Return the latest refusal to change the lock of a VM."""
    return failure_of(memory, f"{name.lower()}/lock", Action.UPDATE)


def after_unconfirmed_traffic(
    memory: Memory, name: str, now: datetime, *, until: datetime
) -> Memory:
    """Remember that a request may leave a VM without connections: one to stop them had no answer, or one to allow them failed."""
    subject = f"{name}/traffic"
    return after_request(memory, subject, FailedRequest(subject, Action.DRAIN, now, until))


def unconfirmed_traffic(memory: Memory, name: str) -> FailedRequest | None:
    """Return the latest request that may leave a VM without connections. It can take effect up to ``until``."""
    return failure_of(memory, f"{name}/traffic", Action.DRAIN)


def after_unanswered_update(memory: Memory, name: str, now: datetime) -> Memory:
    """Remember that a change of the user data or of an extension of a VM had no answer."""
    subject = f"{name}/update"
    unanswered = FailedRequest(subject, Action.UPDATE, now, now + LATE_REQUEST)
    return after_request(memory, subject, unanswered)


def unanswered_update(memory: Memory, name: str) -> FailedRequest | None:
    """Return the latest change of a VM in place that had no answer. It can take effect up to ``until``."""
    return failure_of(memory, f"{name}/update", Action.UPDATE)


def tags_digest(fleet: Fleet) -> str:
    """Identify the tags of a spec."""
    return hashlib.sha256(repr(sorted(fleet.tags.items())).encode()).hexdigest()[:8]


def after_tagging(
    memory: Memory, fleet: Fleet, name: str, now: datetime, *, is_refused: bool = False
) -> Memory:
    """Remember that a VM was given the tags of the spec, or that Azure has refused them."""
    entry = (name, tags_digest(fleet), now)
    tagged = tuple(one for one in memory.tagged if one[0] != name)
    untagged = tuple(one for one in memory.untagged if one[0] != name)
    if is_refused:
        return replace(memory, tagged=tagged, untagged=(*untagged, entry))
    return replace(memory, tagged=(*tagged, entry), untagged=untagged)
