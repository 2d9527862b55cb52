"""Planned maintenance that the owner of a VM may start early. The offer ends when the VM has moved to another host."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.simulated.world.lifecycle import NEW_HOST, Phase

if TYPE_CHECKING:
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.scenario import Maintenance, Scenario

_MOVING = frozenset({Phase.REDEPLOYING, Phase.MAINTAINING})


def offer(record: InstanceRecord, scenario: Scenario, now: float) -> Maintenance | None:
    """The maintenance that is offered for a VM, or None."""
    if not scenario.maintenance:
        return None
    complete = record.operations[:-1] if record.life.phase in _MOVING else record.operations
    moves = [one.at for one in complete if one.operation in NEW_HOST]
    for one in scenario.maintenance:
        is_open = one.at <= now < one.at + one.duration
        if is_open and _is_for(one, record) and all(at < one.at for at in moves):
            return one
    return None


def _is_for(maintenance: Maintenance, record: InstanceRecord) -> bool:
    if maintenance.zone not in {None, record.zone}:
        return False
    if maintenance.instance is None:
        # Azure places new VMs on hosts that are already updated.
        return record.created_at <= maintenance.at
    return maintenance.instance.casefold() == record.name.casefold()
