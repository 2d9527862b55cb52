"""The NICs and public IP addresses of a scale set's VMs, which Microsoft.Network lists below the scale set."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import (
    ArmError,
)
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import GROUP, resource
from providers.emulator.network.nics import attached
from providers.emulator.scale_sets.set_bodies import KIND
from providers.emulator.scale_sets.sets import existing_set
from providers.emulator.scale_sets.uniform_vms import existing_vm
from providers.simulated.old_sets import vm_id

if TYPE_CHECKING:
    from collections.abc import Iterator

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request


def nics(emulator: Emulator, request: Request) -> Reply:
    """List the NICs of a scale set or of one of its VMs."""
    return Reply(200, {"value": list(_nics(emulator, request))})


def nic(emulator: Emulator, request: Request) -> Reply:
    """Show a NIC of a VM, by its own name or by that of its configuration in the profile."""
    wanted, vm = request.params["nic"].lower(), existing_vm(emulator, request)
    for one in _nics(emulator, request):
        if str(one["name"]).lower() in {wanted, f"{vm.name.lower()}-{wanted}"}:
            return Reply(200, one, indented=True)
    raise ArmError(404, "NotFound", f"Resource {request.path} not found.")


def addresses(emulator: Emulator, request: Request) -> Reply:
    """List the public IP addresses of a scale set's VMs."""
    ids = (
        mapping_in(mapping_in(entry, "properties"), "publicIPAddress").get("id")
        for one in _nics(emulator, request)
        for entry in mappings_in(mapping_in(one, "properties"), "ipConfigurations")
    )
    return Reply(
        200, {"value": [found for one in ids if one and (found := resource(emulator, one))]}
    )


def _nics(emulator: Emulator, request: Request) -> Iterator[dict[str, object]]:
    record = existing_set(emulator, request)
    is_one = "member" in request.params
    for vm in (
        [existing_vm(emulator, request)] if is_one else emulator.world.vms.members(record.ref)
    ):
        owner = {"virtualMachine": {"id": vm_id(vm) if record.is_uniform else vm.id}}
        for nic_id, _ in attached(vm):
            if found := resource(emulator, nic_id):
                yield {**found, "properties": {**mapping_in(found, "properties"), **owner}}


_SET = f"{GROUP}/providers/{KIND}/{{name}}"
_OF_VM = f"{_SET}/virtualMachines/{{member}}/networkInterfaces"

ROUTES = (
    Route("GET", f"{_SET}/networkInterfaces", nics),
    Route("GET", _OF_VM, nics),
    Route("GET", f"{_OF_VM}/{{nic}}", nic),
    Route("GET", f"{_SET}/publicipaddresses", addresses),
)
