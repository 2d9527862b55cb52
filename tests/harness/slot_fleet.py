"""A running fleet with ``identity`` whose data disks have files.

After each request it checks the true state of the region: no slot has two VMs, and no VM has a disk without its slot's files.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from controller.core.model import tags
from providers.documents import mapping_in
from providers.middleware import Middleware
from providers.simulated import slot_resources
from providers.simulated.provider import SimulatedProvider
from providers.simulated.world import attachments
from providers.simulated.world.resources import is_disk, is_nic
from providers.slots import ResourceType
from tests.harness.running_fleet import OLD, RunningFleet, quick, template

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.middleware import Change
    from providers.simulated.world.records import InstanceRecord


def with_disks(image: str = OLD, *, luns: tuple[int, ...] = (0,), **disk: Any) -> dict[str, Any]:
    """A template with data disks. Keywords are their fields."""
    fields = {"sizeGiB": 32, "storageAccountType": "Premium_LRS", **disk}
    return template(image, dataDisks=[{"lun": lun, **fields} for lun in luns])


def disks_of(record: InstanceRecord) -> list[str]:
    """The ids of the disks that a VM has attached."""
    return [one for one, _ in attachments.attached_to(record.document) if is_disk(one)]


@dataclass(eq=False)
class _SlotsChecked(Middleware):
    running: SlotFleet

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        del change
        result = await call_next()
        self.running.check()
        return result


class SlotFleet(RunningFleet):
    """Three slots with a data disk each, after a file was written to each disk. ``files`` are those that must not be lost."""

    def __init__(self, hooks: Any = None, connect: Any = SimulatedProvider, **spec: Any) -> None:
        self.files: dict[str, dict[str, str]] = {}
        spec = {"template": with_disks(), "identity": {}, "update": quick(0), **spec}
        super().__init__(hooks, lambda region: _SlotsChecked(connect(region), self), **spec)
        self.missing = 1
        self.write("first")

    def write(self, name: str) -> None:
        """Let each VM write a file to its first disk."""
        for slot, record in self.slots.items():
            for disk in disks_of(record)[:1]:
                slot_resources.write_file(self.region.world, disk, name, f"{name} of {slot}")
                self.files.setdefault(slot, {})[name] = f"{name} of {slot}"

    def check(self) -> None:
        """Check all VMs that exist, in whichever state."""
        world = self.region.world
        records = [one for one in world.vms.members(self.fleet.ref) if tags.SLOT in one.tags]
        assert max(Counter(one.tags[tags.SLOT] for one in records).values(), default=0) <= 1
        for record in records:
            for disk in disks_of(record)[:1]:
                wanted = self.files.get(record.tags[tags.SLOT], {})
                assert slot_resources.files_on(world, disk) == wanted, f"{record.name} has {disk}"

    @property
    def slots(self) -> dict[str, InstanceRecord]:
        """The VM of each slot."""
        return {one.tags[tags.SLOT]: one for one in self.vms.values() if tags.SLOT in one.tags}

    def address(self, record: InstanceRecord) -> str | None:
        """The private address of a VM, if it has the NIC of a slot. The emulator stores addresses by the id of the NIC."""
        nics = [one for one, _ in attachments.attached_to(record.document) if is_nic(one)]
        return (slot_resources.address_of(self.region.world, nics[0]) or nics[0]) if nics else None

    @property
    def identities(self) -> dict[str, tuple[object, ...]]:
        """The zone, disks, address and host name of each slot that has a VM."""
        return {
            slot: (one.zone, disks_of(one), self.address(one), host_name(one))
            for slot, one in self.slots.items()
        }

    def resources(self, kind: ResourceType = ResourceType.DISK) -> list[str]:
        """The names of the resources of a type that exist on their own."""
        keys = (key for key in self.region.world.documents if kind.includes(key))
        return sorted(key.rpartition("/")[2] for key in keys)

    def disk_id(self, name: str) -> str:
        """The ARM id of a disk."""
        return ResourceType.DISK.id_of(self.fleet.ref, name)

    @property
    def blocked(self) -> str:
        """Why changes of the last plan are blocked, and what the work on VMs waits for."""
        found = (*self.plan.blocked, *(one.waits for one in self.plan.disruptions))
        return "\n".join(one.detail for one in found if one)


def host_name(record: InstanceRecord) -> str:
    """The host name of a VM."""
    return str(mapping_in(record.document, "osProfile")["computerName"])
