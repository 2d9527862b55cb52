"""The document of a Flexible scale set, and the properties that the emulator stores for one.

Recorded: a scale set without a profile has no ``sku``, ``virtualMachineProfile`` and ``upgradePolicy``
(``test_vmss_simple_orchestration_mode`` [13]); one with a profile has them, and a capacity (``test_vm_list_filter``
[10]).
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from hashlib import blake2b
from typing import TYPE_CHECKING

from providers.base import ProvisioningState
from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.os_profiles import os_profile
from providers.emulator.compute.vm_bodies import is_omitted
from providers.emulator.compute.vm_disks import is_windows
from providers.emulator.http.messages import timestamp
from providers.emulator.resources.managed_identities import ids_of
from providers.simulated.world.documents import copy_document
from providers.simulated.world.lifecycle import Phase
from providers.sizes import size_facts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.simulated.world.records import ScaleSetRecord

KIND = "Microsoft.Compute/virtualMachineScaleSets"

_ETAGS_SINCE = "2023-09-01"
_NETWORK_API = "2020-11-01"

# Properties that come from the region's record or are set by this module.
_SEPARATE = frozenset(
    {
        "orchestrationMode",
        "singlePlacementGroup",
        "platformFaultDomainCount",
        "provisioningState",
        "uniqueId",
        "timeCreated",
        "constrainedMaximumCapacity",
        "virtualMachineProfile",
    }
)


@dataclass(frozen=True, slots=True)
class SetModel:
    """The properties of a scale set besides zones, fault domains and tags.

    ``profile`` is empty if clients create the VMs themselves. ``tagged``: a client has sent tags, even if none.
    """

    size: str = ""
    capacity: int = 0
    profile: Mapping[str, object] = field(default_factory=dict)
    properties: Mapping[str, object] = field(default_factory=dict)
    identity: Mapping[str, object] = field(default_factory=dict)
    plan: Mapping[str, object] = field(default_factory=dict)
    tagged: bool = False

    @property
    def is_mix(self) -> bool:
        """Whether ``skuProfile`` has the sizes."""
        return self.size.lower() == "mix"

    @property
    def mixed_sizes(self) -> list[str]:
        """The sizes in ``skuProfile``, by rank."""
        rows = mappings_in(mapping_in(self.properties, "skuProfile"), "vmSizes")
        ranked = sorted(rows, key=lambda row: str(row.get("rank", 0)).zfill(3))
        return [str(row.get("name")) for row in ranked]

    @property
    def vm_size(self) -> str:
        """The size of new VMs. Of a mix, it is always the first."""
        return next(iter(self.mixed_sizes), self.size) if self.is_mix else self.size

    def to_document(self) -> dict[str, object]:
        """The JSON document in which this is stored."""
        return {
            "size": self.size,
            "capacity": self.capacity,
            "profile": self.profile,
            "properties": self.properties,
            "identity": self.identity,
            "plan": self.plan,
            "tagged": self.tagged,
        }


def model_of(emulator: Emulator, record: ScaleSetRecord) -> SetModel:
    """The stored properties of a scale set; empty ones if it was not created through the emulator."""
    extra = emulator.documents.get(record.ref.id) or {}
    capacity = extra.get("capacity")
    return SetModel(
        size=str(extra.get("size", "")),
        capacity=capacity if isinstance(capacity, int) else 0,
        profile=mapping_in(extra, "profile"),
        properties=mapping_in(extra, "properties"),
        identity=mapping_in(extra, "identity"),
        plan=mapping_in(extra, "plan"),
        tagged=extra.get("tagged") is True,
    )


def current_model(emulator: Emulator, record: ScaleSetRecord) -> SetModel:
    """The stored properties with the present capacity, which VMs change when they are added, deleted or evicted."""
    model = model_of(emulator, record)
    if not model.profile:
        return model
    members = emulator.world.vms.members(record.ref)
    return replace(model, capacity=sum(one.life.phase is not Phase.DELETING for one in members))


def store_model(emulator: Emulator, record: ScaleSetRecord, model: SetModel) -> None:
    """Store the properties of a scale set."""
    emulator.documents.put(record.ref.id, model.to_document())


def properties_to_store(properties: Mapping[str, object]) -> dict[str, object]:
    """The properties of a body that are stored unchanged."""
    return {
        name: value
        for name, value in copy_document(properties).items()
        if name not in _SEPARATE and value is not None
    }


def set_document(emulator: Emulator, record: ScaleSetRecord, version: str) -> dict[str, object]:
    """The document of a scale set."""
    model = current_model(emulator, record)
    body: dict[str, object] = {
        "name": record.ref.name,
        "id": record.ref.id,
        "type": KIND,
        "location": record.ref.location,
    }
    if record.tags or model.tagged:
        body["tags"] = dict(record.tags)
    others = {"identity": _identity(emulator, record, model), "plan": model.plan}
    body |= {name: value for name, value in others.items() if value}
    if record.zones:
        body["zones"] = list(record.zones)
    if model.size:
        tier = {} if model.is_mix else {"tier": model.size.partition("_")[0]}
        body["sku"] = {"name": model.size, **tier, "capacity": model.capacity}
    if version[:10] >= _ETAGS_SINCE:
        body["etag"] = record.shown_etag
    body["properties"] = _properties(emulator, record, model)
    return body


def set_state(emulator: Emulator, record: ScaleSetRecord) -> str:
    """The state of a scale set, including changes of its properties."""
    if record.state is ProvisioningState.SUCCEEDED and emulator.operations.updating(record.key):
        return ProvisioningState.UPDATING.value
    return record.state.value


def _properties(emulator: Emulator, record: ScaleSetRecord, model: SetModel) -> dict[str, object]:
    created = timestamp(emulator.region.clock.at(record.created_at))
    properties: dict[str, object] = {
        "singlePlacementGroup": False,
        "orchestrationMode": "Flexible",
        **{name: one for name, one in model.properties.items() if not is_omitted(name, one)},
    }
    if not model.profile:
        properties.pop("upgradePolicy", None)
    else:
        properties.setdefault("upgradePolicy", {"mode": "Manual"})
        properties["virtualMachineProfile"] = shown_profile(model) | {"timeCreated": created}
    properties |= {
        "provisioningState": set_state(emulator, record),
        "uniqueId": unique_id(record),
        "platformFaultDomainCount": record.fault_domain_count,
        "constrainedMaximumCapacity": False,
    }
    if model.profile:
        properties["timeCreated"] = created
    return _for_uniform(properties, model) if record.is_uniform else properties


def _for_uniform(properties: dict[str, object], model: SetModel) -> dict[str, object]:
    """Remove what only Flexible scale sets show."""
    del properties["constrainedMaximumCapacity"]
    properties["platformFaultDomainCount"] = model.properties["platformFaultDomainCount"]
    profile = mapping_in(properties, "virtualMachineProfile")
    network = mapping_in(profile, "networkProfile")
    nics = mappings_in(network, "networkInterfaceConfigurations")
    parts = (
        network,
        mapping_in(mapping_in(profile, "storageProfile"), "osDisk"),
        *(mapping_in(nic, "properties") for nic in nics),
    )
    for part in (one for one in parts if isinstance(one, dict)):
        for name in ("networkApiVersion", "deleteOption", "auxiliaryMode", "auxiliarySku"):
            part.pop(name, None)
    return properties


def unique_id(record: ScaleSetRecord) -> str:
    """The unique id of a scale set. Another one with the same name has another id."""
    digits = blake2b(f"{record.key}@{record.created_at}".encode(), digest_size=16).hexdigest()
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))


def _identity(emulator: Emulator, record: ScaleSetRecord, model: SetModel) -> dict[str, object]:
    identity = dict(model.identity)
    if "SystemAssigned" in str(identity.get("type")):
        identity |= {"principalId": unique_id(record), "tenantId": emulator.settings.tenant}
    if assigned := mapping_in(identity, "userAssignedIdentities"):
        identity["userAssignedIdentities"] = {one: ids_of(one) for one in assigned}
    return identity


def shown_profile(model: SetModel) -> dict[str, object]:
    """The profile with Azure's defaults and without secrets."""
    profile = copy_document(model.profile)
    if "osProfile" in profile:
        os_profile_sent = mapping_in(profile, "osProfile")
        profile["osProfile"] = os_profile(os_profile_sent, windows=is_windows(model.profile))
    profile.pop("userData", None)
    for extension in mappings_in(mapping_in(profile, "extensionProfile"), "extensions"):
        if isinstance(settings := extension.get("properties"), dict):
            settings.pop("protectedSettings", None)
    storage = copy_document(mapping_in(profile, "storageProfile"))
    if storage:
        storage["osDisk"] = _os_disk(model, mapping_in(storage, "osDisk"))
        profile["storageProfile"] = storage
    network = mapping_in(profile, "networkProfile")
    if network:
        nics = mappings_in(network, "networkInterfaceConfigurations")
        profile["networkProfile"] = {
            "networkApiVersion": _NETWORK_API,
            **network,
            "networkInterfaceConfigurations": [
                _nic(nic, is_first=number == 0) for number, nic in enumerate(nics)
            ],
        }
    return profile


def _os_disk(model: SetModel, sent: Mapping[str, object]) -> dict[str, object]:
    windows = is_windows(model.profile)
    facts = size_facts(model.vm_size)
    premium = facts is not None and facts.premium_storage
    disk: dict[str, object] = {
        "osType": "Windows" if windows else "Linux",
        "createOption": "FromImage",
        "caching": "ReadWrite",
        "deleteOption": "Delete",
        "diskSizeGB": 127 if windows else 30,
        **sent,
    }
    managed = {
        name: value for name, value in mapping_in(sent, "managedDisk").items() if value is not None
    }
    kind = "Premium_LRS" if premium else "Standard_LRS"
    return disk | {"managedDisk": {"storageAccountType": kind, **managed}}


def _nic(nic: Mapping[str, object], *, is_first: bool) -> dict[str, object]:
    properties = {
        "primary": is_first,
        "disableTcpStateTracking": False,
        "enableIPForwarding": False,
        "auxiliaryMode": "None",
        "auxiliarySku": "None",
        "deleteOption": "Delete",
        **mapping_in(nic, "properties"),
    }
    # Recorded: the Azure CLI's templates contain the string "true"; Azure answers with a boolean.
    properties["primary"] = str(properties["primary"]).lower() == "true"
    return {**nic, "properties": properties}
