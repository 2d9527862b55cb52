"""Reads the disks, snapshots and NICs of slots without a VM. If that fails, so does the pass: a disk must not seem to be missing."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.stateful import reads
from providers.slots import slot_control

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.base import Provider
    from providers.slots import SlotResource


async def read_slots(fleet: Fleet, provider: Provider, observed: Observed) -> Observed:
    """Add the resources of the slots without a VM to an observation. Raises ``ProviderError``."""
    slots = reads.vacant_slots(fleet, observed)
    if not slots:
        return observed
    control, prefixes = slot_control(provider), [f"{one.prefix(fleet.ref)}-" for one in slots]
    found: dict[str, SlotResource] = {}
    asked: set[str] = set()
    while True:
        wanted = reads.ids_to_read(fleet, observed, slots, tuple(found.values()))
        ids = [one for one in wanted if one.lower() not in asked]
        if not ids:
            return replace(observed, slots=reads.by_slot(fleet, slots, tuple(found.values())))
        read = await control.slot_resources(fleet.ref, ids, () if asked else prefixes)
        found |= {one.id.lower(): one for one in read}
        asked |= {*map(str.lower, ids), *found}
