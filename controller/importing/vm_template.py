"""Converts a VM or a VM profile to the ``template`` of a spec, with remarks on all that a template cannot say."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.importing.inventory import at, entries, mapping, present, put, text, unless
from controller.importing.left_over import remarks_on
from controller.importing.secrets import is_secret
from controller.importing.source import Source
from controller.importing.vm_extensions import extension_fields
from controller.importing.vm_guest import guest_fields
from controller.importing.vm_network import network_fields
from controller.importing.vm_storage import data_disks, image_fields, os_disk

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.source import Remark
    from providers.arm_templates.values import Unknown

_PROFILE = "properties.virtualMachineProfile"
BESIDE_THE_PROFILE = ("proximityPlacementGroup", "hostGroup", "additionalCapabilities")
"""The properties of a VM that a scale set has outside its VM profile."""
OF_THE_PROFILE = (
    *(_PROFILE, "sku.name", "plan", "identity", "resources"),
    *(f"properties.{name}" for name in BESIDE_THE_PROFILE),
)
"""The parts of a scale set from which Azure creates its VMs."""

_FLAGS_IN_OVERLAY = {
    "additionalCapabilities.hibernationEnabled": False,
    "additionalCapabilities.ultraSSDEnabled": False,
    "osProfile.allowExtensionOperations": True,
    "osProfile.linuxConfiguration.provisionVMAgent": True,
    "osProfile.windowsConfiguration.provisionVMAgent": True,
}
_IN_OVERLAY = {
    "storageProfile.diskControllerType": "SCSI",
    "applicationProfile.galleryApplications": None,
    "extensionsTimeBudget": "PT1H30M",
}
"""Properties that new VMs need and for which a spec has no field, with their defaults."""
_PLAN = ("name", "product", "publisher", "promotionCode")


@dataclass(frozen=True, slots=True)
class SpotTerms:
    """What Azure does with a Spot VM, with the names of ARM."""

    eviction_policy: str
    max_price: float


@dataclass(frozen=True, slots=True)
class VmTemplate:
    """A VM in the terms of a spec. ``size`` is empty if it is not known; ``unknown`` has the values that it needs."""

    vm: Resource
    fields: Fields
    size: str
    spot: SpotTerms | None
    remarks: tuple[Remark, ...]
    unknown: Mapping[str, Unknown]

    @property
    def name(self) -> str:
        """The name of the VM; empty for a VM profile."""
        return text(self.vm, "name")

    @property
    def is_complete(self) -> bool:
        """Whether new VMs can be created like this one."""
        return "image" in self.fields and "subnet" in self.fields.get("network", {})


def template_of(vm: Resource, inventory: Inventory) -> VmTemplate:
    """Convert a VM. Fields that have the default of a spec are left out."""
    head = Source.of(vm).resource()
    # The fleet as a whole accounts for these.
    head.skip("tags", "zones")
    model = head["properties"]
    return _convert(vm, head, model, model.text("hardwareProfile.vmSize"), inventory)


def template_of_profile(inventory: Inventory) -> VmTemplate | None:
    """Convert the VM profile of the scale set; None if it has none."""
    parts: Fields = {}
    for path in OF_THE_PROFILE:
        put(parts, path, Source.of(inventory.scale_set)[path].value)
    head = Source.of(parts)
    if not head[_PROFILE]:
        return None
    size = unless(head.text("sku.name"), "Mix") or ""
    return _convert({}, head, head[_PROFILE], size, inventory)


def profile_as_vm(scale_set: Resource) -> Resource | None:
    """Return the VM that Azure would create for a scale set; None if it has no VM profile."""
    profile = mapping(scale_set, _PROFILE)
    extensions = entries(profile, "extensionProfile.extensions") + entries(scale_set, "resources")
    return {"properties": profile, "resources": extensions} if profile else None


def _convert(
    vm: Resource, head: Source, model: Source, size: str, inventory: Inventory
) -> VmTemplate:
    """``model`` has the properties of the VM. A scale set has some of them beside its profile."""
    shared, storage = head["properties"], model["storageProfile"]
    extensions = [*model.entries("extensionProfile.extensions"), *head.entries("resources")]
    guest = guest_fields(model, extensions)
    disks = data_disks(storage, vm, inventory)
    fields = present(
        os=guest.pop("os", None),
        image=image_fields(storage),
        plan=present(**{name: head.text(f"plan.{name}") for name in _PLAN}),
        **guest,
        osDisk=os_disk(storage["osDisk"], vm, inventory),
        dataDisks=disks,
        **network_fields(model["networkProfile"], vm, inventory),
        identity=_identity(head["identity"]),
        **extension_fields(extensions, text(vm, "id"), inventory.secrets),
        proximityPlacementGroup=shared.text("proximityPlacementGroup.id"),
        capacityReservationGroup=model.text("capacityReservation.capacityReservationGroup.id"),
        dedicatedHostGroup=shared.text("hostGroup.id"),
        terminateNotification=_terminate_notification(model),
        bootDiagnostics=_boot_diagnostics(model["diagnosticsProfile.bootDiagnostics"]),
        security=_security(model),
        licenseType=unless(model.text("licenseType"), "None"),
        overlay=_overlay(model, shared, disks, inventory),
    )
    spot = _spot(model)
    remarks = tuple(remarks_on(head, "overlay"))
    return VmTemplate(vm, fields, size, spot, remarks, head.account.unknown)


def _spot(model: Source) -> SpotTerms | None:
    policy, price = model.text("evictionPolicy"), model.decimal("billingProfile.maxPrice")
    if model.choice("priority", "Regular", "Spot", "Low") not in {"Spot", "Low"}:
        return None
    return SpotTerms(policy or "Deallocate", price or -1)


def _identity(identity: Source) -> Fields:
    if "systemassigned" in identity.text("type").lower():
        words = "a system-assigned identity is in use; new VMs get none, so give its roles to a user-assigned one"
        identity["type"].report("identity", words, "identity.userAssigned")
    assigned = identity.whole("userAssignedIdentities")
    return present(userAssigned=sorted(assigned) if isinstance(assigned, dict) else None)


def _terminate_notification(model: Source) -> Fields:
    profile = model["scheduledEventsProfile.terminateNotificationProfile"]
    if not profile.flag("enable"):
        return {}
    timeout = profile.text("notBeforeTimeout") or "PT5M"
    minutes = re.fullmatch(r"PT([0-9]{1,2})M", timeout)
    # Another form is left to the validation, which reports it.
    return {"timeoutMinutes": int(minutes[1]) if minutes else timeout}


def _boot_diagnostics(found: Source) -> Fields:
    if found.flag("enabled"):
        return present(storageUri=found.text("storageUri"))
    return {"enabled": False}


def _security(model: Source) -> Fields:
    profile = model["securityProfile"]
    encryption = "storageProfile.osDisk.managedDisk.securityProfile.securityEncryptionType"
    return present(
        type=profile.text("securityType"),
        secureBoot=profile.flag("uefiSettings.secureBootEnabled"),
        vTpm=profile.flag("uefiSettings.vTpmEnabled"),
        diskEncryption=model.text(encryption),
        encryptionAtHost=profile.flag("encryptionAtHost") or None,
    )


def _overlay(model: Source, shared: Source, disks: list[Fields], inventory: Inventory) -> Fields:
    overlay: Fields = {}
    has_ultra_disk = any(at(disk, "storageAccountType") == "UltraSSD_LRS" for disk in disks)
    defaults = _FLAGS_IN_OVERLAY | {"additionalCapabilities.ultraSSDEnabled": has_ultra_disk}
    for path, default in defaults.items():
        owner = shared if path.startswith(BESIDE_THE_PROFILE) else model
        put(overlay, path, unless(owner.flag(path), default))
    for path, usual in _IN_OVERLAY.items():
        # A VM profile has the time budget beside its extensions.
        part = model[path] or model[f"extensionProfile.{path}"]
        if is_secret((), part.value, inventory.secrets):
            words = "a value is left out, because it seems to have a secret, such as a signed URL"
            part.report("overlay", words, f"overlay.{path}")
        else:
            put(overlay, path, unless(part.whole(), usual))
    if certificates := model["osProfile.secrets"]:
        words = (
            "certificates from a key vault are not imported; the Key Vault extension can fetch them"
        )
        certificates.report("extensions", words, "certificates")
    return overlay
