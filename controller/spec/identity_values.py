"""What belongs to the slots of a fleet."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Identity:
    """What a slot keeps while its VMs come and go.

    ``copies_disks``: disks in ``lost_zones`` are copied to another zone. ``start_empty`` are the slots, as ``2`` or ``data/2``,
    that may get empty disks in place of missing or lost ones.
    """

    keeps_disks: bool = True
    keeps_address: bool = True
    keeps_host_name: bool = True
    copies_disks: bool = False
    lost_zones: frozenset[str] = frozenset()
    start_empty: frozenset[str] = frozenset()

    def leaves(self, slot: str, zone: str | None) -> bool:
        """Whether a slot whose disks are in this zone gets others in another zone."""
        return zone in self.lost_zones and (self.copies_disks or slot in self.start_empty)
