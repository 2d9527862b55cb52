"""All resources of Microsoft.Network, and the references between them.

Resources that clients created are stored as documents. NICs and public IP addresses that VMs declare are derived
from the VMs. References between stored documents are indexed again when they are needed after a change.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.network.nics import (
    assign_addresses,
    declared_resources,
    external_references,
    remove_deleted,
)
from providers.emulator.network.references import create_missing
from providers.emulator.network.types import NAMESPACE, kind_of
from providers.simulated.world import attachments
from providers.simulated.world.documents import references
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import InstanceRecord
from providers.simulated.world.resources import addresses_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import ScaleSetRecord

_MARK = f"/providers/{NAMESPACE.lower()}/"


class Network:
    """The resources of Microsoft.Network and the references between them."""

    def __init__(self, emulator: Emulator) -> None:
        self._emulator = emulator
        self._links: tuple[int, Mapping[str, list[str]]] = (-1, {})

    def get(self, resource_id: str) -> dict[str, object] | None:
        """A resource with its current state; None if it does not exist."""
        document = self._emulator.documents.get(resource_id)
        if document is not None:
            return document if "type" in document else None
        return self._declared(resource_id)

    def inside(self, scope: str, resource_type: str | None = None) -> list[dict[str, object]]:
        """Resources with this id or inside it, of one type or all (None)."""
        wanted = None if resource_type is None else resource_type.lower()
        found = {
            str(document["id"]).lower(): document
            for document in self._emulator.documents.inside(scope, resource_type)
            if _MARK in str(document["id"]).lower()
        }
        prefix = f"{scope.lower().rstrip('/')}/"
        owners = self._emulator.world.vms.with_prefix(attachments.ids_of, [prefix])
        for document in (one for record in owners for one in declared_resources(record)):
            key = str(document["id"]).lower()
            fits = wanted is None or str(document["type"]).lower() == wanted
            if fits and key.startswith(prefix):
                found.setdefault(key, document)
        return list(found.values())

    def users_of(self, resource_id: str) -> list[str]:
        """Ids of the existing resources that refer to a resource."""
        changes, links = self._links
        if changes != self._emulator.world.changes:
            links = self._stored_links()
            self._links = (self._emulator.world.changes, links)
        users = links.get(resource_id.lower(), ())
        stored = [user for user in users if self.get(_resource_of(user)) is not None]
        return [*stored, *self._declared_users(resource_id.lower())]

    def owner_of(self, nic_id: str) -> str | None:
        """Id of the VM that a NIC belongs to, even while the VM is being deleted."""
        owner = attachments.user_of(self._emulator.world, nic_id)
        return None if owner is None else owner.id

    def handle_transition(self, key: str, record: InstanceRecord | ScaleSetRecord | None) -> None:
        """Create what a new VM refers to, and delete what belonged to a deleted one."""
        if record is None:
            for deleted in reversed(self._emulator.world.recently_deleted):
                if deleted.record.key == key:
                    remove_deleted(self._emulator, deleted.record)
                    return
        elif isinstance(record, InstanceRecord) and record.life.phase is Phase.CREATING:
            if not self._emulator.region.scenario.strict:
                create_missing(self._emulator, external_references(record), record.ref.location)
            assign_addresses(self._emulator, record)

    def _declared(self, resource_id: str) -> dict[str, object] | None:
        # The resource's name is the VM's name, a hyphen and a suffix. Both parts can contain hyphens.
        key = resource_id.lower()
        scope, _, rest = key.partition(_MARK)
        name = rest.rpartition("/")[2]
        for at in (at for at, letter in enumerate(name) if letter == "-"):
            vm_key = f"{scope}/providers/microsoft.compute/virtualmachines/{name[:at]}"
            record = self._emulator.world.vms.get(vm_key)
            for document in declared_resources(record) if record is not None else ():
                if str(document["id"]).lower() == key:
                    return document
        return None

    def _declared_users(self, key: str) -> Iterator[str]:
        world = self._emulator.world
        for record in world.vms.with_id(_referenced_by, key):
            for document in declared_resources(record):
                if "type" not in attachments.stored(world, str(document["id"])):
                    yield from (user for target, user in _links(document) if target.lower() == key)

    def _stored_links(self) -> Mapping[str, list[str]]:
        links: defaultdict[str, list[str]] = defaultdict(list)
        documents = self._emulator.world.documents
        for key in sorted(key for key in documents if _MARK in key):
            document = mapping_in(documents[key], "document")
            for target, user in _links(document) if "type" in document else ():
                links[target.lower()].append(user)
        return links


def _referenced_by(record: InstanceRecord) -> Iterator[str]:
    """The ids that the NICs and public IP addresses of a VM may refer to."""
    yield from references(mapping_in(record.document, "networkProfile"))
    yield from (address for _, address, _ in addresses_of(record))


def _resource_of(user: str) -> str:
    return "/".join(user.split("/")[:9])


def _links(document: Mapping[str, object]) -> Iterator[tuple[str, str]]:
    # References belong to the child that contains them: an address is used by an IP configuration, not by its NIC.
    resource_id = str(document["id"])
    kind = kind_of(str(document["type"]))
    properties = mapping_in(document, "properties")
    children = [child.name for child in kind.children] if kind is not None else []
    for name in children:
        for entry in mappings_in(properties, name):
            user = f"{resource_id}/{name}/{entry.get('name')}"
            yield from ((target, user) for target in _others(entry, resource_id))
    rest = {name: value for name, value in properties.items() if name not in children}
    yield from ((target, resource_id) for target in _others(rest, resource_id))


def _others(value: object, resource_id: str) -> Iterator[str]:
    inside = f"{resource_id.lower()}/"
    return (target for target in references(value) if not target.lower().startswith(inside))
