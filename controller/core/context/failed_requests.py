"""Takes back the record of a request that certainly was not carried out, so that it is made again."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.memory_updates import failure_of, unconfirmed_traffic
from controller.core.disruption import disruption_records, operations_record
from controller.core.disruption.disruption_records import DisruptionRecord
from controller.core.model import tag_values
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.model.tags import LEAVING, OPERATIONS
from controller.spec.values import Action

if TYPE_CHECKING:
    from controller.core.model.observed import FailedRequest, Memory, Observed
    from controller.core.model.steps import Plan

_RETRIED = frozenset({Reason.OPERATION, Reason.MAINTENANCE, Reason.ASKED})
"""Reasons whose requests are repeated after a refusal. For a repair it is a failed attempt, unless a permission is missing."""


def is_repeated(reason: Reason | None, failure: FailedRequest | None) -> bool:
    """Whether a request that has failed in this way is made again."""
    if failure is None or failure.action is Action.UPDATE:
        return False
    return reason in _RETRIED or failure.is_forbidden or not failure.is_refusal


def without_failed(plan: Plan, observed: Observed, memory: Memory) -> Plan:
    """Return the plan with records in which the operations that have just failed are still to be requested."""
    failed = [
        one
        for one in plan.operations
        if is_repeated(one.reason, failure_of(memory, one.instance, one.action))
    ]
    if not failed:
        return plan
    names = {one.instance for one in failed}
    keys = {disruption_records.key_of(one) for one in observed.owned if one.name in names}
    leaving = disruption_records.format_records(
        replace(one, acted_at=None) if one.key in keys else one for one in _written(plan, observed)
    )
    records = dict(plan.records)
    if OPERATIONS in records:
        serials = [serial_of(one.instance) or 0 for one in failed if one.reason is Reason.OPERATION]
        records[OPERATIONS] = _with_vms(records[OPERATIONS], observed, serials)
    return replace(plan, leaving=leaving, records=tuple(records.items()))


def with_inherited_drains(plan: Plan, observed: Observed, memory: Memory) -> Plan:
    """Return the plan with a record that undoes the drain of each new VM whose NIC could not be given its connections back."""
    inherited = [
        DisruptionRecord(str(serial_of(step.instance)), Reason.DRAIN_ENDED, restoring=True)
        for step in plan.creates
        if unconfirmed_traffic(memory, step.instance)
    ]
    if not inherited:
        return plan
    leaving = disruption_records.format_records((*_written(plan, observed), *inherited))
    return replace(plan, leaving=leaving)


def _written(plan: Plan, observed: Observed) -> tuple[DisruptionRecord, ...]:
    text = tag_values.read(observed, LEAVING) if plan.leaving is None else plan.leaving
    return disruption_records.parse_records(text)


def _with_vms(value: str, observed: Observed, serials: list[int]) -> str:
    after = operations_record.parse_operations(value)
    for key, before in operations_record.read_operations(observed).items():
        for serial in serials:
            if key in after and before.is_needed(serial) and not after[key].is_needed(serial):
                after[key] = after[key].again(serial)
    return operations_record.format_operations(after)
