"""Another team's tools, which add extensions, security groups and tags to the resources of a fleet."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.simulated.world import attachments
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import ExtensionRecord, Problem
from providers.simulated.world.resources import is_nic

if TYPE_CHECKING:
    from collections.abc import Iterator

    from providers.base import ScaleSetRef
    from providers.simulated.world.records import InstanceRecord
    from tests.harness.simulation.world import World

EXTENSION = "scanner"
TAGS = {"scanned-by": "security"}
_PROPERTIES = {"publisher": "Example.Security", "type": "Scanner", "typeHandlerVersion": "1.0"}
_SECURITY_GROUP = "networkSecurityGroup"


class Neighbour:
    """Remembers what it has added."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._vms: set[str] = set()
        self._nics: set[str] = set()
        self._sets: set[tuple[str, float]] = set()

    def add_things(self, ref: ScaleSetRef) -> None:
        """Tag the scale set, and give all VMs a tag and an extension, which may fail, and the NICs of slots a security group."""
        world, region = self._world, self._world.region.world
        world.events.store_set_tags(ref, {**world.checker.tags_of(ref), **TAGS})
        self._sets.add((ref.name, region.sets[ref.id.lower()].created_at))
        has_failed = world.rng.random() < 0.5
        problem = Problem("VMExtensionProvisioningError", "No licence.", world.now)
        for vm in world.checker.moment(ref).vms.values():
            if vm.unique_id not in self._vms and vm.life.due is None:
                self._vms.add(vm.unique_id)
                # No agent has ever run in a VM whose creation has failed.
                fails = has_failed or vm.life.phase is Phase.CREATE_FAILED
                scanner = ExtensionRecord(
                    EXTENSION, _PROPERTIES, world.now, problem=problem if fails else None
                )
                extensions, tags = (*vm.extensions, scanner), {**vm.tags, **TAGS}
                region.store(replace(vm, extensions=extensions, tags=tags, etag=vm.etag + 1))
                self._secure_nics(vm)

    def _secure_nics(self, vm: InstanceRecord) -> None:
        region = self._world.region.world
        group = f"{vm.ref.resource_group_id}/providers/Microsoft.Network/networkSecurityGroups/all"
        for nic, _ in attachments.attached_to(vm.document):
            if is_nic(nic) and (document := attachments.stored(region, nic)):
                properties = {**mapping_in(document, "properties"), _SECURITY_GROUP: {"id": group}}
                attachments.store(region, nic, {**document, "properties": properties})
                self._nics.add(nic)

    def losses(self) -> Iterator[str]:
        """I44: what others have added to a scale set, a VM or a NIC stays."""
        region, checker = self._world.region.world, self._world.checker
        for scale_set in region.sets.values():
            was_tagged = (scale_set.ref.name, scale_set.created_at) in self._sets
            if was_tagged and not TAGS.items() <= scale_set.tags.items():
                yield f"the scale set {scale_set.ref.name} has lost the tag of the neighbour"
        for vm in region.vms:
            if vm.unique_id in self._vms and vm.name.lower() not in checker.without_extensions:
                has_extension = any(found.name == EXTENSION for found in vm.extensions)
                if not (has_extension and TAGS.items() <= vm.tags.items()):
                    yield f"{vm.name} has lost the extension or the tag of the neighbour"
        for nic in sorted(self._nics):
            document = attachments.stored(region, nic)
            if document and _SECURITY_GROUP not in mapping_in(document, "properties"):
                yield f"{nic} has lost its security group"
