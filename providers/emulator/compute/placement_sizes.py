"""The sizes that an existing VM, or the VMs of an availability set, can have: all that their location offers."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from providers.emulator.compute import availability_sets, catalog, vms
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import GROUP

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Reply, Request


def of_vm(emulator: Emulator, request: Request) -> Reply:
    """List the sizes to which a VM can be resized."""
    return _in(emulator, request, vms.existing(emulator, request).ref.location)


def of_availability_set(emulator: Emulator, request: Request) -> Reply:
    """List the sizes for new VMs in an availability set."""
    return _in(emulator, request, str(availability_sets.existing(emulator, request)["location"]))


def _in(emulator: Emulator, request: Request, location: str) -> Reply:
    return catalog.sizes(emulator, replace(request, params={"location": location}))


_COMPUTE = f"{GROUP}/providers/Microsoft.Compute"

ROUTES = (
    Route("GET", f"{_COMPUTE}/virtualMachines/{{name}}/vmSizes", of_vm, ("LowCostGet",)),
    Route("GET", f"{_COMPUTE}/availabilitySets/{{name}}/vmSizes", of_availability_set),
)
