"""Actions on the VMs of a scale set: power operations, reimage, upgrades and simulated evictions."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from providers.base import PowerOperation, Priority
from providers.documents import mapping_in
from providers.emulator.compute.os_state import check_can_run
from providers.emulator.http.async_answers import accepted
from providers.emulator.http.errors import (
    entity_missing,
    required,
)
from providers.emulator.http.messages import Reply, timestamp
from providers.emulator.http.operations import Operation
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_lookup import GROUP
from providers.emulator.http.stored_values import choice
from providers.emulator.scale_sets import uniform_vms, upgrades
from providers.emulator.scale_sets.capacity import active_members
from providers.emulator.scale_sets.set_bodies import KIND, model_of
from providers.emulator.scale_sets.sets import existing_set
from providers.simulated.old_sets import instance_id, vm_id
from providers.simulated.world import error_texts, locks
from providers.simulated.world.events import can_be_evicted, evict
from providers.simulated.world.lifecycle import AZURE_STATES, POWER_RULES, TRANSITIONS, UNCHANGED_IN
from providers.simulated.world.scenario import Call

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.simulated.world.records import InstanceRecord, ScaleSetRecord

_POLL_SECONDS = 30.0
_OPERATIONS = {one.value: one for one in PowerOperation} | {"reimageall": PowerOperation.REIMAGE}


def operate(emulator: Emulator, request: Request, *, operation: PowerOperation) -> Reply:
    """Start a power operation on one VM, on those in the body, or on all for which it makes sense (202)."""
    record = existing_set(emulator, request)
    vms, is_all = _targets(emulator, request, record)
    states = {*POWER_RULES[operation].within, *UNCHANGED_IN.get(operation, ())}
    # All are checked first, so that a refused request changes nothing.
    for vm in vms:
        check_can_run(emulator, vm, operation.value)
        if vm.life.phase in TRANSITIONS:
            raise error_texts.another_operation(operation.value, vm.name)
        if not is_all and vm.life.phase not in states:
            raise error_texts.not_in_state(
                operation.value, vm.name, AZURE_STATES[vm.life.phase][1].value
            )
    for vm in (one for one in vms if one.life.phase in states):
        emulator.region.operate(record.ref, vm.name, operation)
    return _accepted(emulator, request, record, vms)


def upgrade(emulator: Emulator, request: Request) -> Reply:
    """Give the VMs in the body the latest model (202)."""
    record = existing_set(emulator, request)
    if not request.document().get("instanceIds"):
        raise required("instanceIds")
    own = {vm.key for vm in upgrades.created_by(emulator, record)}
    vms = [vm for vm in _targets(emulator, request, record)[0] if vm.key in own]
    for vm in vms:
        upgrades.upgrade(emulator, record, vm)
    return _accepted(emulator, request, record, vms, upgrades.SECONDS)


def start_rolling(emulator: Emulator, request: Request) -> Reply:
    """Start a rolling upgrade to the latest image or extensions (202). Both apply the whole model here."""
    record = existing_set(emulator, request)
    locks.check_write(emulator.world.locks(), record.ref.id)
    vms = upgrades.upgrade_all(
        emulator, record, upgrades.created_by(emulator, record), is_rolling=True
    )
    return _accepted(emulator, request, record, vms, upgrades.SECONDS)


def latest_rolling(emulator: Emulator, request: Request) -> Reply:
    """Show the latest rolling upgrade; 404 if there was none."""
    record = existing_set(emulator, request)
    note = upgrades.note(emulator, record, "rolling")
    if not note:
        raise entity_missing()
    is_running = _is_rolling(emulator, record)
    started = timestamp(emulator.region.clock.at(float(str(note["start"]))))
    code = "RollingForward" if is_running else "Faulted" if note["failed"] else "Completed"
    policy = mapping_in(model_of(emulator, record).properties, "upgradePolicy")
    properties = {
        "policy": mapping_in(policy, "rollingUpgradePolicy"),
        "runningStatus": {
            "code": code,
            "startTime": started,
            "lastAction": "Start",
            "lastActionTime": started,
        },
        "progress": {
            "successfulInstanceCount": 0 if is_running else note["done"],
            "failedInstanceCount": note["failed"],
            "inProgressInstanceCount": note["done"] if is_running else 0,
            "pendingInstanceCount": 0,
        },
    }
    body = {
        "properties": properties,
        "type": f"{KIND}/rollingUpgrades",
        "location": record.ref.location,
    }
    return Reply(200, body, indented=True)


def cancel_rolling(emulator: Emulator, request: Request) -> Reply:
    """Cancel a rolling upgrade (202). As in Azure, its current batch continues; here that has all VMs."""
    record = existing_set(emulator, request)
    if not _is_rolling(emulator, record):
        # Recorded: test_vmss_rolling_upgrade.
        raise error_texts.not_allowed("There is no ongoing Rolling Upgrade to cancel.")
    return _accepted(emulator, request, record, [])


def os_upgrades(emulator: Emulator, request: Request) -> Reply:
    """List the automatic OS upgrades. None happens in the emulator."""
    existing_set(emulator, request)
    return Reply(200, {"value": []})


def set_service_state(emulator: Emulator, request: Request) -> Reply:
    """Suspend or resume automatic repairs (202). The instance view shows the state."""
    record, body = existing_set(emulator, request), request.document()
    locks.check_write(emulator.world.locks(), record.ref.id)
    choice(body, "serviceName", "AutomaticRepairs")
    suspends = choice(body, "action", "Suspend", "Resume") == "Suspend"
    upgrades.set_note(emulator, record, "repairs", {"suspended": suspends})
    return _accepted(emulator, request, record, [])


def simulate_eviction(emulator: Emulator, request: Request) -> Reply:
    """Evict a Spot VM (204); 409 for other VMs."""
    (vm,), _ = _targets(emulator, request, existing_set(emulator, request))
    if vm.priority is not Priority.SPOT:
        raise error_texts.not_allowed(
            "Operation 'simulateEviction' is allowed only for Spot Virtual Machines"
        )
    if can_be_evicted(vm):
        evict(emulator.world, vm, emulator.now)
    return Reply(204)


def _is_rolling(emulator: Emulator, record: ScaleSetRecord) -> bool:
    return float(str(upgrades.note(emulator, record, "rolling").get("end", 0))) > emulator.now


def _targets(
    emulator: Emulator, request: Request, record: ScaleSetRecord
) -> tuple[list[InstanceRecord], bool]:
    """The VMs of a request, and whether it is for the whole scale set. Raises an error if one is locked."""
    listed = request.document().get("instanceIds")
    ids = [str(one) for one in listed] if isinstance(listed, list) and listed else ["*"]
    is_all = "member" not in request.params and "*" in ids
    if is_all:
        vms = [
            vm for vm in active_members(emulator, record) if not upgrades.is_shielded(emulator, vm)
        ]
    elif "member" in request.params:
        vms = [uniform_vms.existing_vm(emulator, request)]
    else:
        vms = _named(emulator, record, ids)
    existing_locks = emulator.world.locks()
    for target in (record.ref.id, *(vm_id(vm) if record.is_uniform else vm.id for vm in vms)):
        locks.check_write(existing_locks, target)
    return vms, is_all


def _named(emulator: Emulator, record: ScaleSetRecord, ids: Sequence[str]) -> list[InstanceRecord]:
    if record.is_uniform:
        found = {instance_id(vm): vm for vm in uniform_vms.chosen(emulator, record, ids)}
    else:
        found = {vm.name.lower(): vm for vm in active_members(emulator, record)}
    for one in ids:
        if one.lower() not in found:
            raise uniform_vms.not_active(one)
    return [found[one] for one in dict.fromkeys(map(str.lower, ids))]


def _accepted(
    emulator: Emulator,
    request: Request,
    record: ScaleSetRecord,
    vms: Sequence[InstanceRecord],
    seconds: float = 0.0,
) -> Reply:
    """Start an operation that waits for those VMs that are busy or, if none is, for this many seconds."""
    now = (emulator.world.vms.get(vm.key) for vm in vms)
    busy = tuple(vm.key for vm in now if vm is not None and vm.life.phase in TRANSITIONS)
    started = Operation(
        name=emulator.new_guid(),
        subscription=record.ref.subscription,
        location=record.ref.location,
        target=record.ref.id,
        started=emulator.now,
        poll_seconds=_POLL_SECONDS,
        pending=busy,
        due=None if busy else emulator.now + seconds,
    )
    return accepted(emulator, request, emulator.operations.begin(started), status=202)


_SET = f"{GROUP}/providers/{KIND}/{{name}}"
_VM = f"{_SET}/virtualMachines/{{member}}"
_ACTIONS: Mapping[str, Callable[[Emulator, Request], Reply]] = {
    f"{_SET}/manualupgrade": upgrade,
    f"{_SET}/osRollingUpgrade": start_rolling,
    f"{_SET}/extensionRollingUpgrade": start_rolling,
    f"{_SET}/rollingUpgrades/cancel": cancel_rolling,
    f"{_SET}/setOrchestrationServiceState": set_service_state,
    f"{_VM}/simulateEviction": simulate_eviction,
    **{
        f"{target}/{name}": partial(operate, operation=operation)
        for name, operation in _OPERATIONS.items()
        for target in (_SET, _VM)
    },
}

ROUTES = (
    *(
        Route("POST", path, handler, ("VMScaleSetActions",), call=Call.OPERATE)
        for path, handler in _ACTIONS.items()
    ),
    Route("GET", f"{_SET}/rollingUpgrades/latest", latest_rolling, ("GetVMScaleSet",)),
    Route("GET", f"{_SET}/osUpgradeHistory", os_upgrades, ("GetVMScaleSet",)),
)
