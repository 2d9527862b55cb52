"""A drain hook may close a VM by making its health probe fail. That says nothing about the VM, so it is judged as before its drain.

Otherwise the floor would not keep it when it is needed again, and a few drains would look like an outage.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import records_by_name
from controller.core.disruption.pace import read_pace
from controller.core.model.availability import Phase, classify
from controller.core.model.hooks import HookPhase
from controller.core.model.reasons import REPAIRS, Reason
from controller.core.model.serials import number_of
from controller.spec.values import Action
from providers.base import Health

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.observed import Member, Memory, Observed

REOPENING_TIME = timedelta(minutes=10)
"""How long a VM may go on failing its probe after ``Cancel``."""
_OF_BROKEN_VMS = frozenset({*REPAIRS, Reason.FAILED})


def as_before_drains(observed: Observed, memory: Memory, now: datetime) -> Observed:
    """Return the observation with the closed VMs as healthy."""
    closed = find_closed(observed, memory, now)
    if not closed:
        return observed
    members = tuple(
        replace(vm, instance=replace(vm.instance, health=Health.HEALTHY), is_closed=True)
        if vm.name in closed
        else vm
        for vm in observed.members
    )
    return replace(observed, members=members)


def find_closed(observed: Observed, memory: Memory, now: datetime) -> set[str]:
    """Return the VMs that are unhealthy only since drain hooks may have acted, and whose drain is not undone yet."""
    unhealthy = [vm for vm in observed.abnormal if classify(vm.instance, now) is Phase.UNHEALTHY]
    if not (unhealthy and read_pace(observed).drain_hooks):
        return set()
    return {vm.name for vm in unhealthy if _is_closed(observed, memory, vm, now)}


def _is_closed(observed: Observed, memory: Memory, member: Member, now: datetime) -> bool:
    record = records_by_name(observed).get(member.name)
    if record is None or record.acted_at or record.reason in _OF_BROKEN_VMS:
        return False
    down_since = _down_since(observed, memory, member, now)
    if record.restoring:
        return down_since is None and now < reopens_by(observed, memory, member, now)
    hooked = hooks_act_since(observed).get(member.name)
    return hooked is not None and (down_since or now) > hooked


def _down_since(
    observed: Observed, memory: Memory, member: Member, now: datetime
) -> datetime | None:
    """Return since when a VM is known to be unhealthy. No such time is kept for a closed one."""
    key = (member.name, Phase.UNHEALTHY)
    remembered = (since for name, phase, since in memory.not_serving_since if (name, phase) == key)
    stored = read_pace(observed).down_since(member, now)
    return min(filter(None, (*remembered, stored)), default=None)


def reopens_by(observed: Observed, memory: Memory, member: Member, now: datetime) -> datetime:
    """Return when a VM whose drain is being undone has to pass its probe again."""
    answered = (
        answer.done_since or answer.not_done_since or answer.at
        for answer in memory.hook_answers
        if answer.call.member == member.name and answer.call.phase is HookPhase.CANCEL
    )
    stored = dict(read_pace(observed).cancelling).get(number_of(member))
    return (stored or max(answered, default=now)) + REOPENING_TIME


def hooks_act_since(observed: Observed) -> dict[str, datetime]:
    """Return since when a drain hook may make the probe of a VM fail, by name. The grace period of such a failure begins after the drain."""
    records = records_by_name(observed)
    if not records:
        return {}
    pace = read_pace(observed)
    unaffected = {vm.name for vm in observed.owned if number_of(vm) in pace.served_closed}
    # The recorded start is up to a minute too late.
    return {
        name: record.first_drained_at - timedelta(minutes=1)
        for name, record in records.items()
        if record.first_drained_at and not record.acted_at
        if record.action is Action.DRAIN or (pace.drain_hooks and name not in unaffected)
    }
