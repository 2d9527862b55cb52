"""A drain hook may close a VM by making its health probe fail. That says nothing about the VM, so it is judged as before its drain.

Otherwise the floor would not keep it when it is needed again, and a few drains would look like an outage. It may also have died, so
it proves no template, has no certain vote, and stands in for no other VM. ``evenkeel-disruptions`` lists the VMs that this can apply to.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import records_by_name, without_traffic
from controller.core.disruption.pace import read_pace
from controller.core.model.availability import Phase, classify
from controller.core.model.serials import number_of
from providers.base import Health

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member, Observed

_REOPENING_TIME = timedelta(minutes=10)


def as_before_drains(observed: Observed, now: datetime) -> Observed:
    """Return the observation with the closed VMs as healthy."""
    closed = find_closed(observed, now)
    if not closed:
        return observed
    members = tuple(
        replace(vm, instance=replace(vm.instance, health=Health.HEALTHY), is_closed=True)
        if vm.name in closed
        else vm
        for vm in observed.members
    )
    return replace(observed, members=members)


def find_closed(observed: Observed, now: datetime) -> set[str]:
    """Return the unhealthy VMs whose probe may fail only because of a drain hook."""
    unhealthy = [vm for vm in observed.abnormal if classify(vm.instance, now) is Phase.UNHEALTHY]
    listed = read_closing(observed) if unhealthy else {}
    records = records_by_name(observed) if listed else {}
    return {
        vm.name
        for vm in unhealthy
        if number_of(vm) in listed and can_close(records.get(vm.name))
        if now < reopens_by(observed, vm, now)
    }


def may_be_closed(observed: Observed, member: Member, now: datetime) -> bool:
    """Whether a VM fails a probe that a drain hook may make fail, even if it is judged by that probe."""
    is_unhealthy = classify(member.instance, now) is Phase.UNHEALTHY
    return is_unhealthy and number_of(member) in read_closing(observed)


def read_closing(observed: Observed) -> dict[int, datetime | None]:
    """Return the VMs whose probe a hook may make fail, by serial number, with when ``Cancel`` was done."""
    # ``maybe_drained`` is empty unless the tags are lost. Then only the backend pools show which VMs were drained.
    drained = observed.maybe_drained and observed.maybe_drained & without_traffic(observed)
    unlisted = (number_of(vm) for vm in observed.owned if vm.name in drained)
    return dict.fromkeys(unlisted) | dict(read_pace(observed).closing)


def can_close(record: DisruptionRecord | None) -> bool:
    """Whether a record has a drain that may be undone, or is being undone. After a restart, and for a person, the probe is what counts."""
    return bool(
        record and record.has_no_traffic and not (record.acted_at or record.is_drain_wanted)
    )


def reopens_by(observed: Observed, member: Member, now: datetime) -> datetime:
    """Return when a closed VM has to pass its probe again. That time does not run before ``Cancel`` is done."""
    cancelled_at = dict(read_pace(observed).closing).get(number_of(member))
    return (cancelled_at or now) + _REOPENING_TIME
