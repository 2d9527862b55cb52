"""Converts a VM to the ``template`` of a spec, with remarks on what a template cannot say."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.importing.commented_yaml import quoted
from controller.importing.inventory import at, entries, mapping, number, present, text, unless
from controller.importing.secrets import is_secret
from controller.importing.vm_extensions import extension_fields
from controller.importing.vm_network import network_fields

if TYPE_CHECKING:
    from controller.importing.inventory import Fields, Inventory, Resource
    from controller.importing.vm_extensions import Remarks

_IMAGE_IDS = ("id", "sharedGalleryImageId", "communityGalleryImageId")
_HANDLED = frozenset(
    """additionalcapabilities applicationprofile availabilityset billingprofile capacityreservation diagnosticsprofile evictionpolicy
    extensionprofile extensionstimebudget hardwareprofile hostgroup instanceview licensetype networkprofile osprofile
    platformfaultdomain priority provisioningstate proximityplacementgroup scheduledeventsprofile securityprofile
    storageprofile timecreated userdata virtualmachinescaleset vmid""".split()  # noqa: SIM905 -- four lines instead of 24
)
"""Properties of a VM that are converted, or that only report its state. All others get a remark."""

_NO_FIELD = {
    "osProfile.secrets": "certificates from a key vault are not imported",
    "osProfile.windowsConfiguration.winRM": "WinRM listeners are not imported",
    "osProfile.windowsConfiguration.additionalUnattendContent": "unattend content is not imported",
    "storageProfile.osDisk.encryptionSettings": "Azure Disk Encryption is not imported",
    "storageProfile.osDisk.vhd": "the OS disk is unmanaged; new VMs get a managed one",
    "scheduledEventsProfile.osImageNotificationProfile": "OS image notifications are not imported",
}


@dataclass(frozen=True, slots=True)
class VmTemplate:
    """A VM in the terms of a spec. ``remarks`` are pairs of a field of the template and a sentence."""

    vm: Resource
    fields: Fields
    remarks: tuple[tuple[str, str], ...]

    @property
    def name(self) -> str:
        """The name of the VM."""
        return text(self.vm, "name")

    @property
    def size(self) -> str:
        """The size of the VM; empty if it is not known."""
        return text(self.vm, "properties.hardwareProfile.vmSize")

    @property
    def is_spot(self) -> bool:
        """Whether Azure may evict the VM."""
        return text(self.vm, "properties.priority").lower() in {"spot", "low"}

    @property
    def is_complete(self) -> bool:
        """Whether new VMs can be created like this one."""
        return "image" in self.fields and "subnet" in self.fields.get("network", {})


def template_of(vm: Resource, inventory: Inventory) -> VmTemplate:
    """Convert a VM. Fields that have the default of a spec are left out."""
    remarks: Remarks = []
    model = _with_delete_options(vm)
    fields = present(
        os="Windows" if _is_windows(model) else None,
        image=_image(model, remarks),
        plan=present(
            **{name: text(vm, f"plan.{name}") for name in ("name", "product", "publisher")}
        ),
        **_login(model, remarks),
        osDisk=_os_disk(mapping(model, "storageProfile.osDisk"), inventory),
        dataDisks=_data_disks(model, inventory, remarks),
        **network_fields(vm, inventory, remarks),
        identity=_identity(vm, remarks),
        **extension_fields(vm, inventory.secrets, remarks),
        proximityPlacementGroup=text(model, "proximityPlacementGroup.id"),
        capacityReservationGroup=text(model, "capacityReservation.capacityReservationGroup.id"),
        dedicatedHostGroup=text(model, "hostGroup.id"),
        patching=_patching(model),
        terminateNotification=_terminate_notification(model),
        bootDiagnostics=_boot_diagnostics(model),
        security=_security(model),
        licenseType=unless(text(model, "licenseType"), "None"),
        timeZone=text(model, "osProfile.windowsConfiguration.timeZone"),
        overlay=_overlay(model, inventory, remarks),
    )
    _remark_on_the_rest(model, remarks)
    return VmTemplate(vm, fields, tuple(dict.fromkeys(remarks)))


def profile_as_vm(scale_set: Resource) -> Resource | None:
    """Return the VM that Azure would create for a scale set; None if it has no VM profile."""
    profile = mapping(scale_set, "properties.virtualMachineProfile")
    if not profile:
        return None
    shared = ("proximityPlacementGroup", "hostGroup", "additionalCapabilities")
    inherited = present(**{name: at(scale_set, f"properties.{name}") for name in shared})
    size = unless(text(scale_set, "sku.name"), "Mix")
    return {
        "plan": at(scale_set, "plan"),
        "identity": at(scale_set, "identity"),
        "resources": entries(profile, "extensionProfile.extensions")
        + entries(scale_set, "resources"),
        "properties": {**inherited, **profile, "hardwareProfile": {"vmSize": size}},
    }


def _with_delete_options(vm: Resource) -> Resource:
    """Return the properties of a VM. Unless a file says otherwise, disks stay; those of a VM profile do not."""
    model = mapping(vm, "properties")
    storage = mapping(model, "storageProfile")

    def complete(disk: Resource) -> Resource:
        is_kept = text(vm, "name") and not at(disk, "diffDiskSettings")
        return {
            **disk,
            "deleteOption": at(disk, "deleteOption") or ("Detach" if is_kept else "Delete"),
        }

    disks = [complete(one) for one in entries(storage, "dataDisks") if isinstance(one, dict)]
    return {
        **model,
        "storageProfile": {
            **storage,
            "osDisk": complete(mapping(storage, "osDisk")),
            "dataDisks": disks,
        },
    }


def _is_windows(model: Resource) -> bool:
    kind = text(model, "storageProfile.osDisk.osType").lower()
    if kind:
        return kind == "windows"
    # Templates often leave the type to the image.
    image = (text(model, f"storageProfile.imageReference.{one}") for one in ("publisher", "offer"))
    is_configured = at(model, "osProfile.windowsConfiguration") is not None
    return is_configured or any("windows" in one.lower() for one in image)


def _image(model: Resource, remarks: Remarks) -> Fields:
    image = mapping(model, "storageProfile.imageReference")
    by_id = present(**{name: text(image, name) for name in _IMAGE_IDS})
    named = present(**{name: text(image, name) for name in ("publisher", "offer", "sku")})
    if by_id:
        return by_id
    if len(named) < 3:
        remarks.append(("image", "the image is unknown, for example because a disk was attached"))
        return {}
    version, exact = text(image, "version"), text(image, "exactVersion")
    if exact and version.lower() == "latest":
        remarks.append(("image", f"version {quoted(exact)} is in use; new VMs get the latest one"))
    return named | present(version=version)


def _login(model: Resource, remarks: Remarks) -> Fields:
    linux = mapping(model, "osProfile.linuxConfiguration")
    if _is_windows(model):
        words = "the password cannot be read; each new VM gets a random one that is not stored"
        remarks.append(("adminUsername", words))
    elif at(model, "osProfile") and not at(linux, "disablePasswordAuthentication"):
        words = "login by password is enabled; new VMs accept only SSH keys"
        remarks.append(("sshPublicKeys", words))
    keys = (text(one, "keyData").strip() for one in entries(linux, "ssh.publicKeys"))
    return present(
        adminUsername=text(model, "osProfile.adminUsername"),
        sshPublicKeys=list(dict.fromkeys(filter(None, keys))),
    )


def _disk(disk: Resource, inventory: Inventory, caching: str) -> Fields:
    # Azure shows neither type nor size in a deallocated VM.
    stored = inventory.find(at(disk, "managedDisk"))
    return present(
        storageAccountType=text(disk, "managedDisk.storageAccountType") or text(stored, "sku.name"),
        sizeGiB=number(disk, "diskSizeGB") or number(stored, "properties.diskSizeGB"),
        caching=unless(text(disk, "caching"), caching),
        diskEncryptionSetId=text(disk, "managedDisk.diskEncryptionSet.id"),
        deleteOption=unless(text(disk, "deleteOption"), "Delete"),
        writeAccelerator=at(disk, "writeAcceleratorEnabled") or None,
    )


def _os_disk(disk: Resource, inventory: Inventory) -> Fields:
    fields = _disk(disk, inventory, "ReadWrite")
    if at(disk, "diffDiskSettings"):
        fields["ephemeral"] = present(placement=text(disk, "diffDiskSettings.placement"))
    return fields


def _data_disks(model: Resource, inventory: Inventory, remarks: Remarks) -> list[Fields]:
    found = []
    disks = entries(model, "storageProfile.dataDisks")
    for disk in sorted(disks, key=lambda one: number(one, "lun") or 0):
        lun, option = number(disk, "lun"), text(disk, "createOption").lower()
        source = text(disk, "sourceResource.id") if option == "copy" else ""
        creation = "Copy" if source else "FromImage" if option == "fromimage" else None
        if creation is None and option != "empty":
            words = f"LUN {lun} is an existing disk that was attached; new VMs get an empty one"
            remarks.append(("dataDisks", words))
        if at(disk, "diskIOPSReadWrite") or at(disk, "diskMBpsReadWrite"):
            remarks.append(("dataDisks", f"the IOPS and throughput of LUN {lun} are not imported"))
        fields = _disk(disk, inventory, "None")
        found.append(present(lun=lun, **fields, createOption=creation, sourceResourceId=source))
    return found


def _identity(vm: Resource, remarks: Remarks) -> Fields:
    if "systemassigned" in text(vm, "identity.type").lower():
        words = "a system-assigned identity is in use; new VMs get none, so give its roles to a user-assigned one"
        remarks.append(("identity", words))
    return present(userAssigned=sorted(mapping(vm, "identity.userAssignedIdentities")))


def _patching(model: Resource) -> Fields:
    is_windows = _is_windows(model)
    guest = mapping(model, f"osProfile.{'windows' if is_windows else 'linux'}Configuration")
    settings = mapping(guest, "patchSettings")
    is_off = at(guest, "enableAutomaticUpdates") is False
    mode = text(settings, "patchMode") or ("Manual" if is_off else "")
    fields = present(
        mode=unless(mode, "AutomaticByOS" if is_windows else "ImageDefault"),
        assessment=unless(text(settings, "assessmentMode"), "ImageDefault"),
    )
    if mode != "AutomaticByPlatform":
        return fields
    bypass = "bypassPlatformSafetyChecksOnUserSchedule"
    return fields | present(
        reboot=text(settings, "automaticByPlatformSettings.rebootSetting"),
        hotpatching=at(settings, "enableHotpatching") or None,
        **{bypass: at(settings, f"automaticByPlatformSettings.{bypass}") or None},
    )


def _terminate_notification(model: Resource) -> Fields:
    profile = mapping(model, "scheduledEventsProfile.terminateNotificationProfile")
    if not at(profile, "enable"):
        return {}
    timeout = text(profile, "notBeforeTimeout") or "PT5M"
    minutes = re.fullmatch(r"PT([0-9]{1,2})M", timeout)
    # Another form is left to the validation, which reports it.
    return {"timeoutMinutes": int(minutes[1]) if minutes else timeout}


def _boot_diagnostics(model: Resource) -> Fields:
    found = mapping(model, "diagnosticsProfile.bootDiagnostics")
    return (
        present(storageUri=text(found, "storageUri"))
        if at(found, "enabled")
        else {"enabled": False}
    )


def _security(model: Resource) -> Fields:
    profile = mapping(model, "securityProfile")
    encryption = "storageProfile.osDisk.managedDisk.securityProfile.securityEncryptionType"
    return present(
        type=text(profile, "securityType"),
        secureBoot=at(profile, "uefiSettings.secureBootEnabled"),
        vTpm=at(profile, "uefiSettings.vTpmEnabled"),
        diskEncryption=text(model, encryption),
        encryptionAtHost=at(profile, "encryptionAtHost") or None,
    )


def _overlay(model: Resource, inventory: Inventory, remarks: Remarks) -> Fields:
    """Return the properties that new VMs need, and for which a spec has no field."""
    controller = unless(text(model, "storageProfile.diskControllerType"), "SCSI")
    hibernation = at(model, "additionalCapabilities.hibernationEnabled") or None
    applications = entries(model, "applicationProfile.galleryApplications")
    if is_secret("", applications, inventory.secrets):
        applications = []
        words = "the VM applications are left out, because one seems to have a secret, such as a signed URL"
        remarks.append(("overlay", words))
    return present(
        storageProfile=present(diskControllerType=controller),
        hardwareProfile=present(
            vmSizeProperties=mapping(model, "hardwareProfile.vmSizeProperties")
        ),
        additionalCapabilities=present(hibernationEnabled=hibernation),
        applicationProfile=present(galleryApplications=applications),
        extensionsTimeBudget=unless(text(model, "extensionsTimeBudget"), "PT1H30M"),
    )


def _remark_on_the_rest(model: Resource, remarks: Remarks) -> None:
    if at(model, "userData"):
        words = "user data is set and was not copied, because it may contain secrets; name its file in `userData`"
        remarks.append(("userData", words))
    remarks += [("overlay", words) for path, words in _NO_FIELD.items() if at(model, path)]
    remarks += [
        ("overlay", f"the property {quoted(name)} is not imported")
        for name, value in model.items()
        if name.lower() not in _HANDLED and value not in (None, "", [], {})
    ]
