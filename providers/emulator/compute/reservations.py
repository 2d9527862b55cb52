"""Capacity reservations and their groups (Compute REST API 2024-07-01). They show their VMs, but reserve nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.emulator.http.stored_handlers import routes_of
from providers.emulator.http.stored_kinds import Kind

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.stored_kinds import Change
    from providers.simulated.world.records import InstanceRecord

USERS = "virtualMachinesAssociated"
_GROUPS = "Microsoft.Compute/capacityReservationGroups"


def _as_sent(_emulator: Emulator, change: Change) -> Mapping[str, object]:
    return change.properties


def _group_ids(vm: InstanceRecord) -> list[str]:
    group = mapping_in(mapping_in(vm.document, "capacityReservation"), "capacityReservationGroup")
    return [str(group["id"])] if group.get("id") else []


def _users(
    emulator: Emulator, _request: Request, reservation: Mapping[str, object]
) -> Mapping[str, object]:
    group = str(reservation["id"]).rsplit("/", 2)[0].lower()
    size = str(mapping_in(reservation, "sku").get("name")).lower()
    vms = [
        {"id": vm.id}
        for vm in emulator.world.vms.with_id(_group_ids, group)
        if vm.size.lower() == size and (reservation.get("zones") or [None]) == [vm.zone]
    ]
    return {USERS: vms}


ROUTES = (
    *routes_of(Kind(_GROUPS, _as_sent, fields=("zones",))),
    *routes_of(Kind(f"{_GROUPS}/capacityReservations", _as_sent, _users, fields=("sku", "zones"))),
)
