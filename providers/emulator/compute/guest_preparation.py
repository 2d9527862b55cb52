"""Generalizes a VM and assesses its patches. Error texts: Microsoft's page "Common virtual machine error codes"."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.emulator.compute.os_state import mark_generalized
from providers.emulator.compute.run_commands import check_running
from providers.emulator.compute.vms import existing
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.messages import Reply, timestamp
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_handlers import start_operation
from providers.emulator.http.stored_lookup import GROUP
from providers.simulated.world import error_texts, locks
from providers.simulated.world.lifecycle import TRANSITIONS, Phase
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

# Assumed.
_ASSESSMENT_SECONDS = 60.0


def generalize(emulator: Emulator, request: Request) -> Reply:
    """Mark a stopped or deallocated VM as generalized."""
    vm = existing(emulator, request)
    locks.check_write(emulator.world.locks(), vm.id)
    if vm.life.phase in TRANSITIONS:
        raise error_texts.another_operation("generalize", vm.name)
    if vm.life.phase not in {Phase.STOPPED, Phase.DEALLOCATED}:
        raise error_texts.not_allowed(
            f"Operation 'generalize' is not allowed on VM '{vm.name}' since the VM is running. Please power off "
            "explicitly in case you shut down the VM from inside the guest operating system."
        )
    mark_generalized(emulator, vm.id)
    return Reply(200)


def capture(emulator: Emulator, request: Request) -> Reply:
    """Refuse to capture a VM, as Azure does for VMs with managed disks."""
    existing(emulator, request)
    raise error_texts.not_allowed(
        "The Capture action is only supported on a Virtual Machine with blob based disks. Please use the 'Image' "
        "resource APIs to create an Image from a managed Virtual Machine."
    )


def assess_patches(emulator: Emulator, request: Request) -> Reply:
    """Start to look for updates of the guest (202). It finds none."""
    vm = existing(emulator, request)
    locks.check_write(emulator.world.locks(), vm.id)
    check_running(vm)
    result = {
        "status": "Succeeded",
        "assessmentActivityId": emulator.new_guid(),
        "rebootPending": False,
        "criticalAndSecurityPatchCount": 0,
        "otherPatchCount": 0,
        "startDateTime": timestamp(emulator.region.clock.now),
        "availablePatches": [],
    }
    target = {"id": vm.id, "location": vm.ref.location}
    operation = start_operation(emulator, request, target, _ASSESSMENT_SECONDS, result)
    return accepted(emulator, request, operation, status=202)


_VM = f"{GROUP}/providers/Microsoft.Compute/virtualMachines/{{name}}"

ROUTES = (
    Route("POST", f"{_VM}/generalize", generalize, ("UpdateVM",), call=Call.OPERATE),
    Route("POST", f"{_VM}/capture", capture, ("UpdateVM",)),
    Route("POST", f"{_VM}/assessPatches", assess_patches, ("UpdateVM",), call=Call.OPERATE),
)
