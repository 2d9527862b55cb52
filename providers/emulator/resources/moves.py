"""Moves resources to another resource group. Source: Microsoft's page "Move Azure resources to a new resource group".

A move is complete at once. It changes the ids of the resources and all references to them.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.errors import (
    ArmError,
    group_missing,
)
from providers.emulator.http.ids import check_group
from providers.emulator.http.messages import Reply
from providers.emulator.http.resource_rules import not_emulated
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import GROUP, resource
from providers.emulator.network.nics import declared_resources
from providers.emulator.resources.groups import check_not_deleting
from providers.simulated.world import attachments, locks
from providers.simulated.world.lifecycle import TRANSITIONS
from providers.simulated.world.locks import covers

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord

_GROUP_ID = re.compile(r"/subscriptions/([^/]+)/resourceGroups/([^/]+)", re.IGNORECASE)
# "Move operation support for resources" lists these as not movable.
_FIXED = (
    "galleries",
    "sshPublicKeys",
    "userAssignedIdentities",
    "natGateways",
    "applicationGateways",
)


@dataclass(frozen=True, slots=True)
class _Move:
    """The new ids of resources, by their present ids in lower case."""

    target: str
    ids: Mapping[str, str]

    def id(self, old: str) -> str:
        """The id of a resource, or of something inside it, after the move."""
        parts = old.split("/", 9)
        new = self.ids.get("/".join(parts[:9]).lower())
        return old if new is None else "/".join((new, *parts[9:]))

    def document(self, document: Mapping[str, object]) -> dict[str, object]:
        """A document with the new ids. Some documents use ids in lower case as names."""
        return {self._text(name): self._value(value) for name, value in document.items()}

    def _value(self, value: object) -> object:
        if isinstance(value, Mapping):
            return self.document(value)
        if isinstance(value, list):
            return [self._value(one) for one in value]
        return self._text(value) if isinstance(value, str) else value

    def _text(self, text: str) -> str:
        return self.id(text).lower() if text.islower() else self.id(text)


def validate(emulator: Emulator, request: Request) -> Reply:
    """Check a move (204)."""
    _checked(emulator, request)
    return Reply(204)


def move(emulator: Emulator, request: Request) -> Reply:
    """Move resources (204)."""
    wanted, world = _checked(emulator, request), emulator.world
    for vm in list(world.vms):
        _move_vm(emulator, vm, wanted)
    for key, orphan in list(world.orphans.items()):
        moved = replace(
            orphan, id=wanted.id(orphan.id), used_by=orphan.used_by and wanted.id(orphan.used_by)
        )
        if moved != orphan:
            del world.orphans[key]
            world.orphans[moved.id.lower()] = moved
    for key in [key for key, entry in world.documents.items() if "document" in entry]:
        _move_document(emulator, key, wanted)
    world.changes += 1
    return Reply(204)


def _move_vm(emulator: Emulator, vm: InstanceRecord, wanted: _Move) -> None:
    moved = replace(
        vm,
        document=wanted.document(vm.document),
        resources=tuple(replace(part, id=wanted.id(part.id)) for part in vm.resources),
        down_in=tuple(wanted.id(pool).lower() for pool in vm.down_in),
    )
    if vm.key in wanted.ids:
        _, _, subscription, _, group = wanted.target.split("/")
        moved = replace(moved, ref=replace(vm.ref, subscription=subscription, resource_group=group))
        emulator.world.vms.drop(vm)
    if moved != vm:
        emulator.world.store(moved)


def _move_document(emulator: Emulator, key: str, wanted: _Move) -> None:
    document = emulator.documents.get(key)
    if document is None:
        return
    moved = wanted.document(document)
    if wanted.id(key) != key:
        emulator.documents.delete(key)
        # Role assignments do not move with their resource.
        if "/providers/microsoft.authorization/" not in key:
            emulator.documents.put(wanted.id(key), moved)
    elif moved != document:
        entry = emulator.world.documents[key]
        emulator.world.documents[key] = {
            **entry,
            "document": wanted.document(mapping_in(entry, "document")),
        }


def _checked(emulator: Emulator, request: Request) -> _Move:
    source, body = check_group(emulator, request), request.document()
    target, listed = str(body.get("targetResourceGroup") or "").rstrip("/"), body.get("resources")
    if not _GROUP_ID.fullmatch(target) or not isinstance(listed, list) or not listed:
        text = "A move needs 'resources' and the id of a resource group in 'targetResourceGroup'."
        raise ArmError(400, "InvalidRequestContent", text, gateway=True)
    group = emulator.documents.get(target)
    if group is None:
        raise group_missing(target.rpartition("/")[2])
    if target.lower() == source.lower():
        text = "The source and target resource groups of a move must be different."
        raise ArmError(400, "SourceAndTargetResourceGroupsEqual", text, gateway=True)
    target = str(group["id"])
    check_not_deleting(emulator, source)
    check_not_deleting(emulator, target)
    found = [_movable(emulator, str(one), source) for one in listed]
    wanted = _Move(target, {one.lower(): f"{target}/{one.split('/', 5)[5]}" for one in found})
    for old, new in wanted.ids.items():
        locks.check_write(emulator.world.locks(), old)
        locks.check_write(emulator.world.locks(), new)
        if resource(emulator, new) is not None:
            raise _refused(
                "ResourceMoveFailed", f"The target resource group already contains '{new}'."
            )
        _check_vm(emulator, old, wanted)
    return wanted


def _movable(emulator: Emulator, resource_id: str, source: str) -> str:
    document = resource(emulator, resource_id) if covers(source, resource_id) else None
    if document is None:
        text = f"The move resources request contains resources that cannot be found in '{source}': '{resource_id}'."
        raise ArmError(404, "MoveResourcesNotFound", text, gateway=True)
    kind = str(document.get("type"))
    if str(document["id"]).count("/") != 8:
        raise _refused(
            "ResourceNotTopLevel", f"'{resource_id}' is not a top level resource. Move its parent."
        )
    if kind.endswith(_FIXED):
        raise _refused(
            "ResourceMoveNotSupported",
            f"Resource move is not supported for resource types '{kind}'.",
        )
    properties = mapping_in(document, "properties")
    if kind.endswith("virtualMachineScaleSets") or "virtualMachineScaleSet" in properties:
        raise not_emulated(f"moving scale sets and their VMs, such as '{resource_id}'")
    if properties.get("provisioningState") in {"Creating", "Updating", "Deleting"}:
        text = f"The move resources request contains resources for which an operation is pending: '{resource_id}'."
        raise _refused("MoveResourcesHavePendingOperations", text)
    return str(document["id"])


def _check_vm(emulator: Emulator, resource_id: str, wanted: _Move) -> None:
    """A VM and the NICs and addresses that it declares can only be moved together."""
    for vm in emulator.world.vms.with_id(attachments.ids_of, resource_id):
        own = {
            vm.id,
            *(part.id for part in vm.resources),
            *(str(one["id"]) for one in declared_resources(vm)),
        }
        own = {one for one in own if one == vm.id or _is_part(emulator, one)}
        missing = sorted(one for one in own if one.lower() not in wanted.ids)
        if missing and resource_id in map(str.lower, own):
            text = f"The move resources request does not contain all the dependent resources: {', '.join(missing)}."
            raise _refused("MissingMoveDependentResources", text)
        if vm.life.phase in TRANSITIONS:
            raise _refused(
                "MoveResourcesHavePendingOperations", f"An operation on '{vm.id}' is pending."
            )


def _is_part(emulator: Emulator, resource_id: str) -> bool:
    return (
        "/microsoft.network/" in resource_id.lower() and emulator.documents.get(resource_id) is None
    )


def _refused(code: str, text: str) -> ArmError:
    return ArmError(409, code, text, gateway=True)


ROUTES = (
    Route("POST", f"{GROUP}/moveResources", move),
    Route("POST", f"{GROUP}/validateMoveResources", validate),
)
