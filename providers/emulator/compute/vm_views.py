"""The instance view of a VM, and the rows of lists with ``statusOnly``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import Health, PowerState, ProvisioningState
from providers.documents import mapping_in
from providers.emulator.compute import availability_sets
from providers.emulator.compute.os_state import is_generalized
from providers.emulator.compute.vm_bodies import KIND, provisioning_state
from providers.emulator.compute.vm_disks import disk_names, is_windows
from providers.emulator.http.messages import timestamp
from providers.simulated.world import extensions, instances, maintenance
from providers.simulated.world.instances import last_patches

if TYPE_CHECKING:
    from providers.base import Instance
    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import ExtensionRecord, InstanceRecord

_PROVISIONING = {
    "Creating": "Creating",
    "Updating": "Updating",
    "Succeeded": "Provisioning succeeded",
    "Failed": "Provisioning failed",
    "Deleting": "Deleting",
}
# The texts are those of the Application Health extension's documentation.
_HEALTH = {
    Health.HEALTHY: ("healthy", "Info", "The VM is reported as healthy."),
    Health.UNHEALTHY: ("unhealthy", "Error", "The VM is reported as unhealthy."),
    Health.INITIALIZING: ("initializing", "Info", "The VM is initializing."),
}


def instance_view(emulator: Emulator, record: InstanceRecord) -> dict[str, object]:
    """The instance view of a VM, as recorded for a running one. Parts that do not exist yet are left out."""
    instance = instances.shown(record, emulator.region.clock, emulator.region.scenario)
    now = timestamp(emulator.region.clock.now)
    view = availability_sets.domains_of(emulator, record)
    if record.fault_domain is not None:
        view["platformFaultDomain"] = record.fault_domain
    if instance.power_state is PowerState.RUNNING:
        view |= _guest(record, now)
    view["disks"] = [{"name": name, "statuses": [_succeeded(now)]} for name in disk_names(record)]
    view["hyperVGeneration"] = "V2"
    installed = [extension_view(emulator, one) for one in extensions.present(record, emulator.now)]
    if installed:
        view["extensions"] = installed
    if instance.health in _HEALTH:
        code, level, text = _HEALTH[instance.health]
        status = {"code": f"HealthState/{code}", "level": level, "displayStatus": text, "time": now}
        view["vmHealth"] = {"status": status}
    view |= _maintenance(emulator, record) | _patches(emulator, record, instance)
    if mapping_in(mapping_in(record.document, "diagnosticsProfile"), "bootDiagnostics").get(
        "enabled"
    ):
        view["bootDiagnostics"] = {}
    view["statuses"] = statuses(emulator, record, instance)
    return view


def _maintenance(emulator: Emulator, record: InstanceRecord) -> dict[str, object]:
    offer, clock = (
        maintenance.offer(record, emulator.region.scenario, emulator.now),
        emulator.region.clock,
    )
    if offer is None:
        return {}
    status = {
        "isCustomerInitiatedMaintenanceAllowed": True,
        "preMaintenanceWindowStartTime": timestamp(clock.at(offer.at)),
        "preMaintenanceWindowEndTime": timestamp(clock.at(offer.at + offer.duration)),
        "lastOperationResultCode": "None",
    }
    return {"maintenanceRedeployStatus": status}


def _patches(emulator: Emulator, record: InstanceRecord, instance: Instance) -> dict[str, object]:
    summary = patch_summary(emulator, record, "startTime")
    if instance.is_patching:
        summary = {"status": "InProgress", "startTime": summary["startTime"]}
    return {"patchStatus": {"lastPatchInstallationSummary": summary}} if summary else {}


def patch_summary(emulator: Emulator, record: InstanceRecord, start: str) -> dict[str, object]:
    """How the last installation of patches ends; empty if there was none. ``start`` is the key of its time."""
    result = last_patches(record, emulator.region.clock, emulator.world.scenario)
    if result is None or result.started_at is None:
        return {}
    return {
        "status": result.status,
        start: timestamp(result.started_at),
        "maintenanceWindowExceeded": False,
        "excludedPatchCount": result.excluded,
        "notSelectedPatchCount": result.not_selected,
        "pendingPatchCount": result.pending,
        "installedPatchCount": result.installed,
        "failedPatchCount": result.failed,
    }


def statuses(
    emulator: Emulator, record: InstanceRecord, instance: Instance
) -> list[dict[str, object]]:
    """The provisioning state, with the error if it failed, and the power state if there is one."""
    state = provisioning_state(emulator, record, instance)
    first: dict[str, object] = {
        "code": f"ProvisioningState/{state.lower()}",
        "level": "Info",
        "displayStatus": _PROVISIONING.get(state, state),
    }
    if instance.failure is not None and state == "Failed":
        first["code"] = f"ProvisioningState/failed/{instance.failure.code}"
        first |= {"level": "Error", "message": instance.failure.message}
    moment = instance.failure.at if instance.failure is not None else None
    first["time"] = timestamp(moment or instance.created_at or emulator.region.clock.now)
    if instance.power_state is PowerState.UNKNOWN:
        return [first]
    power = instance.power_state.value
    generalized: dict[str, object] = {
        "code": "OSState/generalized",
        "level": "Info",
        "displayStatus": "VM generalized",
    }
    is_off = instance.power_state in {PowerState.STOPPED, PowerState.DEALLOCATED}
    return [
        first,
        *([generalized] if is_off and is_generalized(emulator, record.id) else []),
        {"code": f"PowerState/{power}", "level": "Info", "displayStatus": f"VM {power}"},
    ]


def status_row(emulator: Emulator, record: InstanceRecord) -> dict[str, object]:
    """A row of a list with ``statusOnly=true``: only states and the fault domain."""
    instance = instances.shown(record, emulator.region.clock, emulator.region.scenario)
    view: dict[str, object] = {"statuses": statuses(emulator, record, instance)}
    if record.fault_domain is not None:
        view["platformFaultDomain"] = record.fault_domain
    return {
        "name": record.name,
        "id": record.id,
        "type": KIND,
        "location": record.ref.location,
        "properties": {
            "provisioningState": provisioning_state(emulator, record, instance),
            "vmId": record.unique_id,
            "instanceView": view,
        },
    }


def extension_view(emulator: Emulator, extension: ExtensionRecord) -> dict[str, object]:
    """The guest agent's report on an extension. Recorded: only the name until there is a report."""
    state = extensions.state_of(extension, emulator.now)
    reports = {
        ProvisioningState.SUCCEEDED: ("succeeded", "Info", "Enable succeeded."),
        # The number after the state is the exit code of the extension's handler.
        ProvisioningState.FAILED: (
            "failed/1",
            "Error",
            extension.problem.message if extension.problem else "",
        ),
    }
    if state not in reports:
        return {"name": extension.name}
    code, level, message = reports[state]
    properties = extension.properties
    status: dict[str, object] = {
        "code": f"ProvisioningState/{code}",
        "level": level,
        "displayStatus": _PROVISIONING[state.value],
        "message": message,
    }
    if state is ProvisioningState.FAILED:
        status["time"] = timestamp(emulator.region.clock.at(extension.due))
    return {
        "name": extension.name,
        "type": f"{properties.get('publisher', '')}.{properties.get('type', '')}",
        "typeHandlerVersion": str(properties.get("typeHandlerVersion", "")),
        "statuses": [status],
    }


def _guest(record: InstanceRecord, now: str) -> dict[str, object]:
    windows = is_windows(record.document)
    profile = mapping_in(record.document, "osProfile")
    ready = {
        "code": "ProvisioningState/succeeded",
        "level": "Info",
        "displayStatus": "Ready",
        "message": "Guest Agent is running",
        "time": now,
    }
    return {
        "computerName": str(profile.get("computerName", record.name)),
        "osName": "Windows Server 2022 Datacenter" if windows else "ubuntu",
        "osVersion": "10.0.20348.1" if windows else "24.04",
        "vmAgent": {
            "vmAgentVersion": "2.7.41491.1" if windows else "2.11.1.4",
            "statuses": [ready],
            "extensionHandlers": [],
        },
    }


def _succeeded(now: str) -> dict[str, object]:
    return {
        "code": "ProvisioningState/succeeded",
        "level": "Info",
        "displayStatus": "Provisioning succeeded",
        "time": now,
    }
