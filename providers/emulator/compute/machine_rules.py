"""Rules for the properties of a VM, and for the VM profile of a scale set. The texts are those of "Error messages"."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers import limits
from providers.documents import mapping_in, mappings_in
from providers.emulator.compute.guest_rules import check_os_profile
from providers.emulator.compute.marketplace_rules import architecture_of, check_image
from providers.emulator.http.errors import ArmError, required
from providers.emulator.http.resource_rules import invalid, not_allowed
from providers.images import ImageKind
from providers.simulated.world.images import image_of
from providers.sizes import size_facts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import SizeFacts
    from providers.simulated.world.scenario import Scenario

_MAX_LUN = 63
# GiB of the OS disk in images, by the beginning of ``publisher:offer:sku``. Others are not checked.
_IMAGE_GIB = (
    (r"microsoftwindowsserver:windowsserver:(?!.*smalldisk)", 127),
    (r"canonical:|debian:|microsoftwindowsserver:", 30),
)


def check_new_machine(
    scenario: Scenario, size: str, document: Mapping[str, object], *, has_plan: bool, windows: bool
) -> None:
    """Raise ``ArmError`` if Azure would not create a VM with these properties."""
    check_image(scenario, document, has_plan=has_plan)
    image, profile = image_of(document), mapping_in(document, "osProfile")
    os_disk = mapping_in(mapping_in(document, "storageProfile"), "osDisk")
    if os_disk.get("createOption") == "Attach":
        if image is not None:
            text = "Cannot attach an existing OS disk if the VM is created from a platform or user image."
            raise invalid("osDisk", text)
        if profile:
            raise invalid("osProfile", "Parameter 'osProfile' is not allowed.")
    elif image is not None and profile:
        check_os_profile(profile, windows=windows)
    elif image is not None and image.kind is ImageKind.MARKETPLACE:
        # Only specialized images need no profile, and those are in galleries.
        raise required("osProfile")
    _check_os_disk_size(os_disk.get("diskSizeGB"), "" if image is None else image.name.lower())
    check_fits_size(size, document)


def check_architecture(size: str, architecture: str | None) -> None:
    """Raise ``ArmError`` if a size cannot run an image with this architecture. None is unknown."""
    facts = size_facts(size)
    if facts is not None and architecture and facts.architecture.lower() != architecture.lower():
        # From memory.
        raise ArmError(
            400,
            "BadRequest",
            f"Cannot create a VM of size '{facts.name}' because this VM size only supports a CPU Architecture of "
            f"'{facts.architecture}', but an image or disk with CPU Architecture '{architecture}' was given.",
        )


def _check_os_disk_size(gib: object, image: str) -> None:
    if not isinstance(gib, int):
        return
    if not 0 < gib <= limits.MAX_OS_DISK_GIB:
        raise invalid(
            "osDisk.diskSizeGB",
            f"The value '{gib}' of parameter 'osDisk.diskSizeGB' is out of range. It must be between '1' and "
            f"'{limits.MAX_OS_DISK_GIB}', inclusive.",
        )
    needed = next((one for pattern, one in _IMAGE_GIB if re.match(pattern, image)), 0)
    if gib < needed:
        text = f"Disk with size {gib}GB, which is smaller than the size {needed}GB of corresponding disk in Image, is not allowed."
        raise not_allowed(text, "osDisk.diskSizeGB")


def check_fits_size(size: str, document: Mapping[str, object]) -> None:
    """Raise ``ArmError`` if a VM of this size cannot have these disks and NICs."""
    storage = mapping_in(document, "storageProfile")
    disks = mappings_in(storage, "dataDisks")
    _check_luns(disks)
    facts = size_facts(size)
    if facts is None:
        return
    check_architecture(size, architecture_of(image_of(document)))
    _check_premium(facts, "osDisk", mapping_in(storage, "osDisk"))
    for disk in disks:
        _check_premium(facts, "dataDisk", disk)
    most = limits.size_limits(facts)
    if most is None:
        return
    if len(disks) > most.data_disks:
        text = f"The maximum number of data disks allowed to be attached to a VM of this size is {most.data_disks}."
        raise not_allowed(text, "dataDisks")
    network = mapping_in(document, "networkProfile")
    names = ("networkInterfaces", "networkInterfaceConfigurations")
    nics = sum(len(mappings_in(network, name)) for name in names)
    if nics > most.interfaces:
        # From memory.
        raise ArmError(
            400,
            "NetworkInterfaceCountExceeded",
            f"The number of network interfaces exceeds the maximum allowed for the virtual machine size "
            f"{facts.name}. The number of network interfaces is {nics} and the maximum allowed is {most.interfaces}.",
        )


def _check_luns(disks: list[Mapping[str, object]]) -> None:
    taken = set()
    for disk in disks:
        lun = disk.get("lun")
        if not isinstance(lun, int):
            raise required("dataDisk.lun")
        if not 0 <= lun <= _MAX_LUN:
            text = f"The value '{lun}' of parameter 'dataDisk.lun' must be between '0' and '{_MAX_LUN}', inclusive."
            raise invalid("dataDisk.lun", text)
        if lun in taken:
            raise invalid("dataDisk.lun", f"A disk at LUN {lun} already exists.")
        taken.add(lun)


def _check_premium(facts: SizeFacts, target: str, disk: Mapping[str, object]) -> None:
    kind = str(mapping_in(disk, "managedDisk").get("storageAccountType"))
    if kind.startswith(("Premium", "Ultra")) and not facts.premium_storage:
        # From memory.
        raise invalid(
            f"{target}.managedDisk.storageAccountType",
            f"Requested operation cannot be performed because the VM size {facts.name} does not support the storage "
            f"account type {kind} of disk '{disk.get('name') or target}'. Consider updating the VM to a size that "
            "supports Premium storage.",
        )
