"""The document of a VM as Compute shows it: what the client sent, with defaults.

Sources: recorded bodies (``Test_Compute_VM_20220301``, ``test_vm_list_filter``,
``test_vmss_simple_orchestration_mode``). For NICs that are declared inside a VM: the official example
``VirtualMachine_Create_WithNetworkInterfaceConfiguration``, which shows only their ids.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import blake2b
from typing import TYPE_CHECKING

from providers.base import Priority, ProvisioningState
from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.os_profiles import os_profile
from providers.emulator.compute.vm_disks import is_windows, storage_profile
from providers.emulator.http.messages import timestamp
from providers.simulated.world import instances
from providers.simulated.world.documents import copy_document
from providers.simulated.world.extensions import present as extensions_of
from providers.simulated.world.extensions import state_of
from providers.simulated.world.resources import is_nic

if TYPE_CHECKING:
    from providers.base import Instance
    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import ExtensionRecord, InstanceRecord

KIND = "Microsoft.Compute/virtualMachines"
EXTENSION_KIND = f"{KIND}/extensions"

# Since this version, the documents of VMs and scale sets contain an etag.
_ETAGS_SINCE = "2024-07-01"


def etag_of(record: InstanceRecord) -> str:
    """The VM's etag in Azure's format: a quoted number, 1 in the answer to its creation."""
    return f'"{max(1, record.etag - 1)}"'


def vm_document(
    emulator: Emulator, record: InstanceRecord, version: str, *, user_data: bool = False
) -> dict[str, object]:
    """The document of a VM, without its instance view."""
    instance = instances.shown(record, emulator.region.clock, emulator.region.scenario)
    extra = emulator.documents.get(record.id) or {}
    properties = _properties(emulator, record, instance, extra)
    # Azure shows user data only with ``$expand=userData``.
    if user_data and "userData" in record.document:
        properties["userData"] = record.document["userData"]
    body: dict[str, object] = {
        "name": record.name,
        "id": record.id,
        "type": KIND,
        "location": record.ref.location,
    }
    # Recorded: a VM that never had tags has no ``tags`` property.
    if record.tags or "tagged" in extra:
        body["tags"] = dict(record.tags)
    if "plan" in record.document:
        body["plan"] = record.document["plan"]
    identity = _identity(emulator, record, extra)
    if identity:
        body["identity"] = identity
    if record.zone is not None:
        body["zones"] = [record.zone]
    body["properties"] = properties
    if version[:10] >= _ETAGS_SINCE:
        body["etag"] = etag_of(record)
    extensions = extension_documents(emulator, record)
    if extensions:
        body["resources"] = extensions
    return body


def extension_documents(emulator: Emulator, record: InstanceRecord) -> list[dict[str, object]]:
    """The documents of a VM's extensions, oldest first."""
    now = emulator.now
    return [extension_document(record, one, now) for one in extensions_of(record, now)]


def extension_document(
    record: InstanceRecord, extension: ExtensionRecord, now: float
) -> dict[str, object]:
    """The document of an extension. Recorded: ``settings`` is empty if the client sent none."""
    body: dict[str, object] = {
        "name": extension.name,
        "id": f"{record.id}/extensions/{extension.name}",
        "type": EXTENSION_KIND,
        "location": record.ref.location,
        "properties": {
            "autoUpgradeMinorVersion": False,
            "settings": {},
            **extension.properties,
            "provisioningState": state_of(extension, now).value,
        },
    }
    if extension.tags is not None:
        body["tags"] = dict(extension.tags)
    return body


def provisioning_state(emulator: Emulator, record: InstanceRecord, instance: Instance) -> str:
    """The VM's state, including changes of its properties, which the simulated region does not know."""
    state = instance.provisioning_state
    if state is ProvisioningState.SUCCEEDED and emulator.operations.updating(record.key):
        return ProvisioningState.UPDATING.value
    return state.value


def _properties(
    emulator: Emulator,
    record: InstanceRecord,
    instance: Instance,
    extra: Mapping[str, object],
) -> dict[str, object]:
    document = record.document
    properties: dict[str, object] = {
        "hardwareProfile": {
            **mapping_in(document, "hardwareProfile"),
            "vmSize": record.size,
        },
        "provisioningState": provisioning_state(emulator, record, instance),
        "vmId": record.unique_id,
    }
    if record.ref.name:
        properties["virtualMachineScaleSet"] = {"id": record.ref.id}
    # Recorded: VMs that the scale set creates itself show no fault domain.
    if record.fault_domain is not None:
        properties["platformFaultDomain"] = record.fault_domain
    properties |= {
        name: value
        for name, value in document.items()
        if name not in _REWRITTEN and not is_omitted(name, value)
    }
    properties["storageProfile"] = storage_profile(record)
    if "osProfile" in document:
        os_profile_sent = {"computerName": record.name, **mapping_in(document, "osProfile")}
        properties["osProfile"] = os_profile(os_profile_sent, windows=is_windows(document))
    properties["networkProfile"] = _network_profile(record)
    if record.priority is Priority.SPOT or "priority" in extra:
        properties["priority"] = record.priority.value
    if record.eviction_policy is not None:
        properties["evictionPolicy"] = record.eviction_policy
    properties["timeCreated"] = timestamp(emulator.region.clock.at(record.created_at))
    return properties


# Properties that are converted, shown elsewhere, or shown only on request.
_REWRITTEN = frozenset(
    {"storageProfile", "osProfile", "networkProfile", "plan", "extensions", "userData", "tags"}
)


def is_omitted(name: str, value: object) -> bool:
    """Whether Azure does not return a property. Recorded: additional capabilities, if all of them are false."""
    return (
        name == "additionalCapabilities" and isinstance(value, Mapping) and not any(value.values())
    )


def _network_profile(record: InstanceRecord) -> dict[str, object]:
    profile = mapping_in(record.document, "networkProfile")
    references = mappings_in(profile, "networkInterfaces")
    if references:
        return {"networkInterfaces": [_with_primary(nic, len(references)) for nic in references]}
    nics = [part for part in record.resources if is_nic(part.id)]
    if not mappings_in(profile, "networkInterfaceConfigurations"):
        nics = []
    return {
        "networkInterfaces": [
            {
                "id": part.id,
                "properties": {
                    "primary": number == 0,
                    "deleteOption": "Detach" if part.kept else "Delete",
                },
            }
            for number, part in enumerate(nics)
        ]
    }


def _with_primary(nic: Mapping[str, object], count: int) -> dict[str, object]:
    """``az vm nic add`` needs ``primary``. The only NIC is the primary one, and of several, one was sent as that."""
    sent = mapping_in(nic, "properties")
    return copy_document(
        {**nic, "properties": {**sent, "primary": count == 1 or bool(sent.get("primary"))}}
    )


def _identity(
    emulator: Emulator, record: InstanceRecord, extra: Mapping[str, object]
) -> dict[str, object]:
    kind = str(mapping_in(extra, "identity").get("type", ""))
    if not kind and record.identity_ids:
        kind = "UserAssigned"
    if not kind or kind == "None":
        return {}
    identity: dict[str, object] = {"type": kind}
    if "SystemAssigned" in kind:
        identity["principalId"] = record.unique_id
        identity["tenantId"] = emulator.settings.tenant
    if record.identity_ids:
        ids = [
            blake2b(identity_id.lower().encode(), digest_size=16).hexdigest()
            for identity_id in record.identity_ids
        ]
        identity["userAssignedIdentities"] = {
            identity_id: {"principalId": _guid(digits), "clientId": _guid(digits[::-1])}
            for identity_id, digits in zip(record.identity_ids, ids, strict=True)
        }
    return identity


def _guid(digits: str) -> str:
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))
