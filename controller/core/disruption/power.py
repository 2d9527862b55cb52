"""The disruption records of the commands that stop, restart or drain a VM at once."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_records
from controller.core.gate.commands import refusal
from controller.core.model import tag_values
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.disruption.disruption_records import DisruptionRecord
    from controller.core.model.observed import Member

_STOPPED = frozenset({PowerState.STOPPING, PowerState.STOPPED})


def records_before_request(
    context: PlanningContext, member: Member, action: Action
) -> tuple[DisruptionRecord, ...]:
    """Return the records to write before a command sends its request itself, or drains a VM without waiting for its turn.

    With the record, a daemon counts the VM as out of service, and leaves it alone afterwards if it was stopped or drained.
    """
    key, moment = disruption_records.key_of(member), tag_values.next_minute(context.now)
    found = disruption_records.request(
        disruption_records.read_records(context.observed), [member], action
    )

    def started(record: DisruptionRecord) -> DisruptionRecord:
        if action is Action.DRAIN:
            # Only ``--force`` gets here despite a refusal.
            begun = record.draining(context.now)
            is_forced = begun.is_forced or bool(refusal(context, member, action))
            return replace(begun, waits=False, is_forced=is_forced)
        return replace(record, waits=False, acted_at=moment)

    return tuple(started(record) if record.key == key else record for record in found)


def stopped_among(members: Iterable[Member]) -> list[Member]:
    """Return the VMs that are stopped or stopping, but not deallocated."""
    return [one for one in members if one.instance.power_state in _STOPPED]


def with_stops(
    found: Sequence[DisruptionRecord], stopped: Sequence[Member], now: datetime
) -> tuple[DisruptionRecord, ...]:
    """Record VMs as stopped by a person: a withdrawn request may have overwritten that."""
    keys = {disruption_records.key_of(one) for one in stopped}
    return tuple(
        replace(record, waits=False, acted_at=tag_values.next_minute(now))
        if record.key in keys
        else record
        for record in disruption_records.request(found, stopped, Action.STOP)
    )


def overwritten_stop(
    member: Member, record: DisruptionRecord, now: datetime
) -> DisruptionRecord | None:
    """Return the stop that an unsent request for a stopped VM may have overwritten. A drain overwrites none."""
    is_unsent = record.is_command and record.acted_at is None and record.action is not Action.DRAIN
    if not (is_unsent and stopped_among([member])):
        return None
    return with_stops([record], [member], now)[0]
