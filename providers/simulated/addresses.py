"""The private addresses of simulated VMs. The NIC of a slot stores its own; the others follow from the names."""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING

from providers.simulated.slot_resources import address_of
from providers.simulated.world import attachments
from providers.simulated.world.resources import is_nic

if TYPE_CHECKING:
    from providers.simulated.world.records import InstanceRecord
    from providers.simulated.world.world import World


def names_by_address(world: World, group_id: str) -> dict[str, str]:
    """Return the names of the VMs in a resource group, by their addresses."""
    return {
        _address(world, record): record.name
        for record in world.vms
        if record.ref.resource_group_id.lower() == group_id.lower()
    }


def _address(world: World, record: InstanceRecord) -> str:
    nics = (part for part, _ in attachments.attached_to(record.document) if is_nic(part))
    if stored := next(filter(None, (address_of(world, nic) for nic in nics)), None):
        return stored
    prefix, _, serial = record.name.rpartition("-")
    number = int(serial) if serial.isdecimal() else zlib.crc32(serial.encode())
    return f"10.{1 + zlib.crc32(prefix.encode()) % 250}.{number // 250 % 256}.{4 + number % 250}"
