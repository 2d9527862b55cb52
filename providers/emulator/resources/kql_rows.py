"""The tables ``Resources`` and ``ResourceContainers``.

A subscription may have 100,000 VMs. So the document of a VM, or of its disks and NICs, is built only if a query needs
more than its id and, of a VM, its most important properties.
"""

from __future__ import annotations

from functools import cache, lru_cache, reduce
from typing import TYPE_CHECKING, Any

from providers.base import ProvisioningState
from providers.documents import mapping_in
from providers.emulator.compute.disks import disk_document
from providers.emulator.compute.vm_bodies import vm_document
from providers.emulator.http.emulator import GROUP
from providers.emulator.http.messages import timestamp
from providers.emulator.network.views import view
from providers.emulator.resources.kql_columns import Column, part_of
from providers.emulator.scale_sets.set_bodies import set_document
from providers.simulated.world import attachments, instances
from providers.simulated.world.resources import addresses_of, is_disk

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import InstanceRecord

_VM = "microsoft.compute/virtualmachines"
_PARTS = (
    "microsoft.compute/disks",
    "microsoft.network/networkinterfaces",
    "microsoft.network/publicipaddresses",
)
_TEXTS = (
    "id",
    "name",
    "type",
    "tenantId",
    "kind",
    "location",
    "resourceGroup",
    "subscriptionId",
    "managedBy",
)
_OBJECTS = ("sku", "plan", "properties", "tags", "identity", "zones", "extendedLocation")


class Row:
    """The row of a resource. Without a document, that of a disk or network resource is built when it is needed."""

    __slots__ = ("_document", "emulator", "id", "kind", "location")

    def __init__(
        self,
        emulator: Emulator,
        resource_id: str,
        kind: str,
        document: Mapping[str, object] | None = None,
        location: str = "",
    ) -> None:
        self.emulator, self.id, self.kind, self._document = emulator, resource_id, kind, document
        self.location = location

    def document(self) -> Mapping[str, object]:
        """The resource as a GET shows it."""
        if self._document is None:
            self._document = self._built()
        return self._document

    def _built(self) -> Mapping[str, object]:
        if is_disk(self.id):
            return disk_document(self.emulator, self.id) or {}
        found = self.emulator.network.get(self.id)
        return {} if found is None else view(self.emulator, found)


class VmRow(Row):
    """The row of a VM."""

    __slots__ = ("record",)

    def __init__(self, emulator: Emulator, record: InstanceRecord) -> None:
        # Its id is not stored, because it takes time to build.
        self.emulator, self.record, self.kind, self._document = emulator, record, _VM, None

    def _built(self) -> Mapping[str, object]:
        document = vm_document(self.emulator, self.record, "")
        # Resource Graph has the power state of a VM in ``extended``.
        power = _power(self)
        state = {"code": f"PowerState/{power}", "displayStatus": f"VM {power}", "level": "Info"}
        extended = {"instanceView": {"powerState": state}}
        return document | {
            "properties": {**mapping_in(document, "properties"), "extended": extended}
        }


def resources(
    emulator: Emulator, subscription: str, is_wanted: Callable[[str], bool]
) -> Iterator[Row]:
    """The resources of a subscription. Those of a type that is not wanted can be left out."""
    own, world, is_wanted = subscription.lower(), emulator.world, cache(is_wanted)
    prefix, wants_parts = f"/subscriptions/{own}/", any(map(is_wanted, _PARTS))
    listed = emulator.region.listed() if wants_parts or is_wanted(_VM) else ()
    vms = [record for record in listed if record.ref.subscription.lower() == own]
    yield from (VmRow(emulator, record) for record in (vms if is_wanted(_VM) else ()))
    for record in world.sets.values():
        if record.key.startswith(prefix) and is_wanted(f"{_VM[:-1]}scalesets"):
            yield Row(
                emulator, record.ref.id, f"{_VM[:-1]}scalesets", set_document(emulator, record, "")
            )
    parts = _parts(emulator, vms, prefix) if wants_parts else {}
    ids = {key: one.id for key, one in world.orphans.items() if key.startswith(prefix)}
    for key in [key for key in world.documents if key.startswith(prefix) and is_wanted(_kind(key))]:
        document = emulator.documents.get(key) or {}
        if _kind(key) in _PARTS and "type" in document:
            ids[key] = str(document["id"])
        elif document.get("type", GROUP) != GROUP and "location" in document:
            yield Row(emulator, str(document["id"]), _kind(key), view(emulator, document))
    yield from parts.values()
    yield from (Row(emulator, one, _kind(key)) for key, one in ids.items() if key not in parts)


def containers(
    emulator: Emulator, subscription: str, _is_wanted: Callable[[str], bool]
) -> Iterator[Row]:
    """A subscription and its resource groups."""
    scope, kind = f"/subscriptions/{subscription}", "microsoft.resources/subscriptions"
    yield Row(
        emulator, scope, kind, {"name": "Evenkeel emulator", "properties": {"state": "Enabled"}}
    )
    for group in emulator.documents.inside(scope, GROUP):
        yield Row(emulator, str(group["id"]), f"{kind}/resourcegroups", group)


def _parts(emulator: Emulator, vms: list[InstanceRecord], prefix: str) -> dict[str, Row]:
    """The disks, NICs and public IP addresses that were created with VMs, by their ids in lower case."""
    disk, nic, address = _PARTS
    found = {}
    for record in vms:
        for part in record.resources:
            key = part.id.lower()
            kind = disk if disk in key else nic
            found[key] = Row(emulator, part.id, kind, location=record.ref.location)
    # The index finds the few VMs with an address faster than their documents do.
    for key, record in emulator.world.vms.scan(attachments.ids_of, prefix, ""):
        for _, one, _ in addresses_of(record) if address in key else ():
            found[one.lower()] = Row(emulator, one, address, location=record.ref.location)
    return found


def _kind(key: str) -> str:
    namespace, *rest = key.rpartition("/providers/")[2].split("/")
    return "/".join([namespace, *rest[::2]])


def _power(row: VmRow) -> str:
    region = row.emulator.region
    return instances.states(row.record, region.clock, region.scenario)[1].value


def _provisioning(row: VmRow) -> str:
    region = row.emulator.region
    state = instances.states(row.record, region.clock, region.scenario)[0]
    if state is ProvisioningState.SUCCEEDED and row.emulator.operations.updating(row.record.key):
        return ProvisioningState.UPDATING.value
    return state.value


_timestamp = lru_cache(maxsize=4096)(timestamp)

_OF_VM: dict[str, Callable[[VmRow], object]] = {
    "id": lambda row: row.record.id,
    "name": lambda row: row.record.name,
    "location": lambda row: row.record.ref.location,
    "resourceGroup": lambda row: row.record.ref.resource_group.lower(),
    "subscriptionId": lambda row: row.record.ref.subscription,
    "tags": lambda row: dict(row.record.tags) or None,
    "zones": lambda row: None if row.record.zone is None else [row.record.zone],
    "properties.hardwareProfile.vmSize": lambda row: row.record.size,
    "properties.virtualMachineScaleSet.id": lambda row: (
        row.record.ref.id if row.record.ref.name else None
    ),
    "properties.provisioningState": _provisioning,
    "properties.extended.instanceView.powerState.code": lambda row: f"PowerState/{_power(row)}",
    "properties.extended.instanceView.powerState.displayStatus": lambda row: f"VM {_power(row)}",
    "properties.timeCreated": lambda row: _timestamp(
        row.emulator.region.clock.at(row.record.created_at)
    ),
}
"""What is known of a VM without its document."""

_OF_ANY: dict[str, Callable[[Row], object]] = {
    "id": lambda row: row.id,
    "name": lambda row: row.id.rpartition("/")[2] if row.kind in _PARTS else row.document()["name"],
    "type": lambda row: row.kind,
    "location": lambda row: row.location or row.document().get("location", ""),
    "tenantId": lambda row: row.emulator.settings.tenant,
    "resourceGroup": lambda row: "".join(row.id.split("/", 5)[4:5]).lower(),
    "subscriptionId": lambda row: row.id.split("/", 3)[2],
}


def _column(*path: str | int) -> Column:
    dotted, first = ".".join(map(str, path)), str(path[0])
    default = "" if len(path) == 1 and first in _TEXTS else None

    def from_document(row: Row) -> object:
        found = reduce(part_of, path[1:], row.document().get(first))
        return default if found is None else found

    of_any, of_vm = _OF_ANY.get(dotted, from_document), _OF_VM.get(dotted)

    def read(row: Any) -> object:
        return of_vm(row) if of_vm and type(row) is VmRow else of_any(row)

    child = (lambda key: _column(*path, key)) if first in _OBJECTS and of_vm is None else None
    return Column(read if of_vm else of_any, dotted.replace(".", "_"), child, frozenset({first}))


COLUMNS = {name: _column(name) for name in (*_TEXTS, *_OBJECTS)}
