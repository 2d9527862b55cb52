"""The properties of a VM that a template can set, for comparing an instance with its template.

Only these fields are decoded. VMs with the same template differ only in ids and names, so their documents are cached
and shared. Fields that Azure fills in do no harm, because only fields that the template sets are compared.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING

import msgspec

from providers.images import parse_image

if TYPE_CHECKING:
    from providers.base import Document, Json

    _ManagedSettings = tuple[str | None, "Reference | None", "DiskSecurity | None"]
    _DiskSettings = tuple[
        int | None,
        str | None,
        str | None,
        str | None,
        int | None,
        "DiffDisk | None",
        _ManagedSettings | None,
    ]

_NULL = b"null"
_ABSENT = msgspec.Raw(_NULL)
"""A missing part. Parts that are equal for most VMs are decoded only when needed."""


class Reference(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """A reference to another resource."""

    id: str | None = None


class InterfaceProperties(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``properties`` of a NIC in a VM's network profile."""

    delete_option: str = ""


class Interface(msgspec.Struct, frozen=True, gc=False):
    """A NIC in a VM's network profile."""

    id: str | None = None
    properties: InterfaceProperties | None = None


class Network(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``networkProfile``."""

    network_interfaces: list[Interface] | None = None


class Hardware(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """``hardwareProfile``."""

    vm_size: str = ""


class _Part(msgspec.Struct, frozen=True, gc=False, rename="camel", omit_defaults=True):
    """A part of a VM's properties. Equal parts are equal values, so that documents can be shared."""


class Image(_Part, frozen=True, gc=False):
    """``imageReference``. ``version`` is the requested one; Azure shows the actual one as ``exactVersion``."""

    id: str | None = None
    publisher: str | None = None
    offer: str | None = None
    sku: str | None = None
    version: str | None = None
    shared_gallery_image_id: str | None = None
    community_gallery_image_id: str | None = None


class DiskSecurity(_Part, frozen=True, gc=False):
    """``managedDisk.securityProfile``."""

    security_encryption_type: str | None = None


class ManagedDisk(_Part, frozen=True, gc=False):
    """``managedDisk``. ``id`` differs for each VM."""

    id: str | None = None
    storage_account_type: str | None = None
    disk_encryption_set: Reference | None = None
    security_profile: DiskSecurity | None = None


class DiffDisk(_Part, frozen=True, gc=False):
    """``diffDiskSettings`` of an ephemeral OS disk."""

    option: str | None = None
    placement: str | None = None


class Disk(_Part, frozen=True, gc=False):
    """An OS disk or data disk. Only data disks have a ``lun``."""

    lun: int | None = None
    create_option: str | None = None
    caching: str | None = None
    delete_option: str | None = None
    disk_size_gb: int | None = msgspec.field(default=None, name="diskSizeGB")
    diff_disk_settings: DiffDisk | None = None
    managed_disk: ManagedDisk | None = None


class Storage(_Part, frozen=True, gc=False):
    """``storageProfile``."""

    image_reference: msgspec.Raw = _ABSENT
    os_disk: Disk | None = None
    data_disks: tuple[Disk, ...] | None = None


class PlatformPatching(_Part, frozen=True, gc=False):
    """``patchSettings.automaticByPlatformSettings``."""

    reboot_setting: str | None = None
    bypass_platform_safety_checks_on_user_schedule: bool | None = None


class Patching(_Part, frozen=True, gc=False):
    """``patchSettings``."""

    patch_mode: str | None = None
    assessment_mode: str | None = None
    enable_hotpatching: bool | None = None
    automatic_by_platform_settings: PlatformPatching | None = None


class Linux(_Part, frozen=True, gc=False):
    """``linuxConfiguration``, without SSH keys: Azure never changes them, and they are long."""

    disable_password_authentication: bool | None = None
    patch_settings: msgspec.Raw = _ABSENT


class Windows(_Part, frozen=True, gc=False):
    """``windowsConfiguration``."""

    enable_automatic_updates: bool | None = None
    time_zone: str | None = None
    patch_settings: msgspec.Raw = _ABSENT


class OsProfile(_Part, frozen=True, gc=False):
    """``osProfile``. The computer name differs for each VM, so it is not part of the shared document."""

    admin_username: str | None = None
    linux_configuration: Linux | None = None
    windows_configuration: Windows | None = None
    computer_name: str | None = None


class Uefi(_Part, frozen=True, gc=False):
    """``uefiSettings``."""

    secure_boot_enabled: bool | None = None
    v_tpm_enabled: bool | None = msgspec.field(default=None, name="vTpmEnabled")


class Security(_Part, frozen=True, gc=False):
    """``securityProfile``."""

    security_type: str | None = None
    encryption_at_host: bool | None = None
    uefi_settings: Uefi | None = None


class BootDiagnostics(_Part, frozen=True, gc=False):
    """``bootDiagnostics``."""

    enabled: bool | None = None
    storage_uri: str | None = None


class Diagnostics(_Part, frozen=True, gc=False):
    """``diagnosticsProfile``."""

    boot_diagnostics: BootDiagnostics | None = None


class TerminateNotification(_Part, frozen=True, gc=False):
    """``terminateNotificationProfile``."""

    enable: bool | None = None
    not_before_timeout: str | None = None


class Events(_Part, frozen=True, gc=False):
    """``scheduledEventsProfile``."""

    terminate_notification_profile: TerminateNotification | None = None


class Reservation(_Part, frozen=True, gc=False):
    """``capacityReservation``."""

    capacity_reservation_group: Reference | None = None


class Model(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """The properties of a VM that a template can set."""

    storage_profile: Storage | None = None
    os_profile: OsProfile | None = None
    security_profile: msgspec.Raw = _ABSENT
    diagnostics_profile: msgspec.Raw = _ABSENT
    scheduled_events_profile: msgspec.Raw = _ABSENT
    license_type: str | None = None
    capacity_reservation: msgspec.Raw = _ABSENT
    proximity_placement_group: msgspec.Raw = _ABSENT


def document_and_image_version(model: Model) -> tuple[Document, str | None]:
    """The ARM ``properties`` of a VM that a template can set, and the exact version of its image.

    The document is shared: do not change it. The version is ``exactVersion``, or else the one that was requested.
    """
    storage, system = model.storage_profile or _NO_STORAGE, model.os_profile or _NO_SYSTEM
    linux = system.linux_configuration or _NO_LINUX
    windows = system.windows_configuration or _NO_WINDOWS
    raw_parts = (
        storage.image_reference,
        linux.patch_settings,
        windows.patch_settings,
        model.security_profile,
        model.diagnostics_profile,
        model.scheduled_events_profile,
        model.capacity_reservation,
        model.proximity_placement_group,
    )
    return _document_and_image_version(
        _SEPARATOR.join(raw_parts),
        (
            system.admin_username,
            linux.disable_password_authentication,
            windows.enable_automatic_updates,
            windows.time_zone,
            model.license_type,
        ),
        None if storage.os_disk is None else _settings(storage.os_disk),
        tuple(map(_settings, storage.data_disks)) if storage.data_disks else (),
    )


def _image_version(raw: bytes) -> str | None:
    try:
        reference = msgspec.json.decode(raw, type=dict[str, str | None])
    except msgspec.MsgspecError:
        return None
    image = parse_image(reference)
    return reference.get("exactVersion") or (None if image is None else image.version)


_NO_STORAGE, _NO_SYSTEM, _NO_LINUX, _NO_WINDOWS = Storage(), OsProfile(), Linux(), Windows()
_SEPARATOR = b"\0"
"""A separator that JSON cannot contain."""
_SHAPES: tuple[type[msgspec.Struct], ...] = (
    Image,
    Patching,
    Patching,
    Security,
    Diagnostics,
    Events,
    Reservation,
    Reference,
)


def _settings(disk: Disk) -> _DiskSettings:
    """The fields of a disk without its id, which differs for each VM. Tuples are built and compared faster than a ``Disk``."""
    managed = disk.managed_disk
    return (
        disk.lun,
        disk.create_option,
        disk.caching,
        disk.delete_option,
        disk.disk_size_gb,
        disk.diff_disk_settings,
        None
        if managed is None
        else (managed.storage_account_type, managed.disk_encryption_set, managed.security_profile),
    )


def _disk(settings: _DiskSettings) -> Json:
    managed = None if settings[6] is None else ManagedDisk(None, *settings[6])
    disk: Json = msgspec.to_builtins(Disk(*settings[:6], managed))
    return disk


@lru_cache(maxsize=256)
def _document_and_image_version(
    raw_parts: bytes,
    plain: tuple[str | bool | None, ...],
    os_disk: _DiskSettings | None,
    data_disks: tuple[_DiskSettings, ...],
) -> tuple[Document, str | None]:
    raw = raw_parts.split(_SEPARATOR)
    parts = [_part(one, shape) for one, shape in zip(raw, _SHAPES, strict=True)]
    image, for_linux, for_windows, security, diagnostics, events, reservation, proximity = parts
    admin, no_password, updates, time_zone, license_type = plain
    storage = _present(
        imageReference=image,
        osDisk=None if os_disk is None else _disk(os_disk),
        dataDisks=[_disk(one) for one in data_disks],
    )
    linux = _present(disablePasswordAuthentication=no_password, patchSettings=for_linux)
    windows = _present(
        enableAutomaticUpdates=updates, timeZone=time_zone, patchSettings=for_windows
    )
    document = _present(
        storageProfile=storage,
        osProfile=_present(
            adminUsername=admin, linuxConfiguration=linux, windowsConfiguration=windows
        ),
        licenseType=license_type,
        securityProfile=security,
        diagnosticsProfile=diagnostics,
        scheduledEventsProfile=events,
        capacityReservation=reservation,
        proximityPlacementGroup=proximity,
    )
    return document, _image_version(raw[0])


def _part(raw: bytes, shape: type[msgspec.Struct]) -> Json:
    """Decode a part. Only the fields of ``shape`` that are set are returned.

    A part with an unexpected shape is left out, so that it never counts as a difference from the template.
    """
    if raw == _NULL:
        return None
    try:
        part: Json = msgspec.to_builtins(msgspec.json.decode(raw, type=shape))
    except msgspec.MsgspecError:
        return None
    return part


def _present(**parts: Json) -> dict[str, Json]:
    return {name: part for name, part in parts.items() if part not in (None, [], {})}
