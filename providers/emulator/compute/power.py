"""Power operations, maintenance, patches and eviction of a VM."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from providers.base import InstallPatches, PowerOperation, Priority
from providers.emulator.compute.os_state import check_can_run
from providers.emulator.compute.vm_disks import is_windows
from providers.emulator.compute.vm_views import patch_summary
from providers.emulator.compute.vms import existing, start_operation, start_timed_operation
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import ArmError, required
from providers.emulator.http.messages import Reply
from providers.emulator.http.resource_rules import not_emulated
from providers.emulator.http.routes import Route
from providers.simulated.world import locks
from providers.simulated.world.events import can_be_evicted, evict
from providers.simulated.world.lifecycle import TRANSITIONS
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

# Assumed duration of a reapply, which changes nothing.
_REAPPLY_SECONDS = 20.0


def operate(emulator: Emulator, request: Request, *, operation: PowerOperation) -> Reply:
    """Start a power operation (202). If it changes nothing, it is complete at once."""
    record = existing(emulator, request)
    check_can_run(emulator, record, operation.value)
    if request.query.get("hibernate", "").lower() == "true":
        raise not_emulated("the hibernation of VMs")
    emulator.region.operate(record.ref, record.name, operation)
    record = existing(emulator, request)
    is_running = record.life.phase in TRANSITIONS
    started = (
        start_operation(emulator, record)
        if is_running
        else start_timed_operation(emulator, record, 0.0)
    )
    return accepted(emulator, request, started, status=202)


def install_patches(emulator: Emulator, request: Request) -> Reply:
    """Start to install updates of the guest (202)."""
    record = existing(emulator, request)
    if "rebootSetting" not in request.document():
        raise required("rebootSetting")
    patches = InstallPatches("Windows" if is_windows(record.document) else "Linux")
    emulator.region.operate(record.ref, record.name, patches)
    result = {
        **patch_summary(emulator, existing(emulator, request), "startDateTime"),
        "installationActivityId": emulator.request_guid(),
        "rebootStatus": "NotNeeded",
        "patches": [],
    }
    return accepted(emulator, request, start_operation(emulator, record, result=result), status=202)


def reapply(emulator: Emulator, request: Request) -> Reply:
    """Apply the properties of a VM again (202)."""
    record = existing(emulator, request)
    locks.check_write(emulator.world.locks(), record.id)
    started = start_timed_operation(emulator, record, _REAPPLY_SECONDS)
    return accepted(emulator, request, started, status=202)


def simulate_eviction(emulator: Emulator, request: Request) -> Reply:
    """Evict a Spot VM (204); 409 for other VMs."""
    record = existing(emulator, request)
    locks.check_write(emulator.world.locks(), record.id)
    if record.priority is not Priority.SPOT:
        raise ArmError(
            409,
            "OperationNotAllowed",
            "Operation 'simulateEviction' is allowed only for Spot Virtual Machines",
        )
    if can_be_evicted(record):
        evict(emulator.world, record, emulator.now)
    return Reply(204)


_VM = (
    "/subscriptions/{subscription}/resourceGroups/{group}/providers/Microsoft.Compute"
    "/virtualMachines/{name}"
)

# Recorded: deallocate counts as a deletion for rate limits, all other operations as an update.
ROUTES = (
    *(
        Route(
            "POST",
            f"{_VM}/{operation.value}",
            partial(operate, operation=operation),
            ("DeleteVM" if operation is PowerOperation.DEALLOCATE else "UpdateVM",),
            call=Call.OPERATE,
        )
        for operation in PowerOperation
    ),
    Route("POST", f"{_VM}/installPatches", install_patches, ("UpdateVM",), call=Call.OPERATE),
    Route("POST", f"{_VM}/reapply", reapply, ("UpdateVM",), call=Call.OPERATE),
    Route("POST", f"{_VM}/simulateEviction", simulate_eviction, ("DeleteVM",), call=Call.OPERATE),
)
