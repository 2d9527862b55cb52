"""Microsoft.Compute/proximityPlacementGroups. Recorded: ``test_vmss_simple_orchestration_mode``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.compute.availability_sets import KIND as AVAILABILITY_SET
from providers.emulator.http.stored_handlers import routes_of
from providers.emulator.http.stored_kinds import Kind
from providers.emulator.http.stored_values import choice
from providers.emulator.scale_sets.set_bodies import model_of
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.stored_kinds import Change
    from providers.simulated.world.records import InstanceRecord

_TYPE = "proximityPlacementGroupType"
_MEMBERS = ("virtualMachines", "virtualMachineScaleSets", "availabilitySets")


def _group(_emulator: Emulator, change: Change) -> Mapping[str, object]:
    sent = {name: value for name, value in change.properties.items() if name not in _MEMBERS}
    return {**sent, _TYPE: choice(sent, _TYPE, "Standard", "Ultra", default="Standard")}


def _group_ids(vm: InstanceRecord) -> list[str]:
    group_id = mapping_in(vm.document, "proximityPlacementGroup").get("id")
    return [str(group_id)] if group_id else []


def _members(emulator: Emulator, group: Mapping[str, object]) -> dict[str, list[dict[str, str]]]:
    key, world = str(group["id"]).lower(), emulator.world
    availability_sets = emulator.documents.inside("", AVAILABILITY_SET)
    candidates: tuple[Iterable[tuple[str, Mapping[str, object]]], ...] = (
        ((one.id, one.document) for one in world.vms.with_id(_group_ids, key)),
        ((one.ref.id, model_of(emulator, one).properties) for one in world.sets.values()),
        ((str(one["id"]), mapping_in(one, "properties")) for one in availability_sets),
    )
    return {
        name: [
            {"id": member}
            for member, properties in found
            if str(mapping_in(properties, "proximityPlacementGroup").get("id")).lower() == key
        ]
        for name, found in zip(_MEMBERS, candidates, strict=True)
    }


def _shown(
    emulator: Emulator, request: Request, group: Mapping[str, object]
) -> Mapping[str, object]:
    # Recorded: the answer to a PUT has no lists of members.
    return _members(emulator, group) if request.method == "GET" else {}


def _check_empty(emulator: Emulator, group: Mapping[str, object]) -> None:
    if any(_members(emulator, group).values()):
        raise error_texts.not_allowed(
            f"Proximity Placement Group '{group['name']}' cannot be deleted because it contains Virtual Machines, "
            "Virtual Machine Scale Sets or Availability Sets."
        )


GROUPS = Kind(
    "Microsoft.Compute/proximityPlacementGroups", _group, _shown, _check_empty, fields=("zones",)
)

ROUTES = routes_of(GROUPS)
