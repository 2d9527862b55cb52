"""Reads the disks, snapshots and NICs of slots. If that fails, so does the pass: a disk must not seem to be missing."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core.stateful import reads
from controller.engine.observe.retries import read_with_retries
from providers.slots import slot_control

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.core.stateful.names import Slot
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.spec.values import Fleet
    from providers.base import Provider
    from providers.slots import SlotResource


async def read_slots(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Add the resources of the slots without a VM to an observation. Raises ``ProviderError``."""
    slots = reads.vacant_slots(observation.fleet, observation.observed)
    return await _with_slots(context, observation, slots)


def needs_slots_to_vacate(
    _context: PassContext, observation: FleetObservation, planned: Plan
) -> bool:
    """Whether the plan replaces a running VM whose slot was not read."""
    return bool(reads.slots_to_vacate(observation.fleet, observation.observed, planned))


async def read_slots_to_vacate(
    context: PassContext, observation: FleetObservation, planned: Plan
) -> FleetObservation:
    """Add the resources of the slots whose VMs the plan replaces. Raises ``ProviderError``."""
    slots = reads.slots_to_vacate(observation.fleet, observation.observed, planned)
    return await _with_slots(context, observation, slots)


async def _with_slots(
    context: PassContext, observation: FleetObservation, slots: Sequence[Slot]
) -> FleetObservation:
    read = partial(_read, observation.fleet, context.provider, observation.observed, slots)
    return replace(observation, observed=await read_with_retries(read, context.clock))


async def _read(
    fleet: Fleet, provider: Provider, observed: Observed, slots: Sequence[Slot]
) -> Observed:
    if not slots:
        return observed
    control, prefixes = slot_control(provider), [f"{slot.prefix(fleet.ref)}-" for slot in slots]
    found: dict[str, SlotResource] = {}
    asked: set[str] = set()
    while True:
        wanted = reads.ids_to_read(fleet, observed, slots, tuple(found.values()))
        ids = [resource_id for resource_id in wanted if resource_id.lower() not in asked]
        if not ids:
            added = reads.by_slot(fleet, slots, tuple(found.values()))
            return replace(observed, slots={**observed.slots, **added})
        read = await control.slot_resources(fleet.ref, ids, () if asked else prefixes)
        found |= {resource.id.lower(): resource for resource in read}
        asked |= {*map(str.lower, ids), *found}
