"""Template of the VMs in a pool."""

from typing import Literal

from pydantic import Field

from controller.spec.model.base import (
    AnyValue,
    HostGroupId,
    ListOf,
    NonEmpty,
    ProximityGroupId,
    ReservationGroupId,
    SpecModel,
)
from controller.spec.model.guest import (
    BootDiagnostics,
    Extension,
    Health,
    Identity,
    Patching,
    Payload,
    Security,
    TerminateNotification,
)
from controller.spec.model.names import Naming, SshKey, UserName
from controller.spec.model.network import Network, Nic
from controller.spec.model.storage import DataDisk, Image, OsDisk, Plan


class Template(SpecModel):
    """Template of the VMs. Size, priority and placement are chosen for each VM."""

    missing: ListOf[NonEmpty] = ()
    """What new VMs need and this template lacks, such as `customData`. No VM is created or replaced until each of these fields is set, or its entry is removed."""
    os: Literal["Linux", "Windows"] = "Linux"
    """Operating system of the image."""
    image: Image
    """Image of the OS disk."""
    plan: Plan | None = None
    """Purchase plan of a paid marketplace image."""
    naming: Naming | None = None
    """Names of VMs and hosts. Absent: `<fleet>-<serial>`."""
    admin_username: UserName = "azureuser"
    """User name of the administrator."""
    ssh_public_keys: ListOf[SshKey] = ()
    """SSH public keys of the administrator (Linux only)."""
    os_disk: OsDisk = OsDisk()
    """The OS disk."""
    data_disks: ListOf[DataDisk] = ()
    """Data disks."""
    network: Network
    """The primary network interface."""
    nics: ListOf[Nic] = ()
    """Additional network interfaces."""
    identity: Identity = Identity()
    """Managed identities of the VMs."""
    extensions: ListOf[Extension] = ()
    """VM extensions, in installation order."""
    user_data: Payload | None = None
    """User data. The VM can read it at any time."""
    custom_data: Payload | None = None
    """Custom data for the first boot, such as a cloud-init document."""
    proximity_placement_group: ProximityGroupId | None = None
    """ARM id of a proximity placement group."""
    capacity_reservation_group: ReservationGroupId | None = None
    """ARM id of a capacity reservation group."""
    dedicated_host_group: HostGroupId | None = None
    """ARM id of a group of dedicated hosts. Requires `azure.allow: [DedicatedHosts]`."""
    patching: Patching | None = None
    """Patching of the guest OS."""
    health: Health | None = None
    """Application Health extension."""
    terminate_notification: TerminateNotification | None = None
    """Notification to a VM before it is deleted. Not supported for Spot."""
    boot_diagnostics: BootDiagnostics = BootDiagnostics()
    """Console log and screenshot of the boot."""
    security: Security | None = None
    """Trusted launch, confidential VMs, encryption at host."""
    license_type: NonEmpty | None = None
    """Azure Hybrid Benefit, such as `Windows_Server`, `RHEL_BYOS` or `SLES_BYOS`."""
    time_zone: NonEmpty | None = None
    """Time zone of the guest (Windows only)."""
    overlay: dict[str, AnyValue] = Field(default_factory=dict)
    """ARM `properties` to merge into those of the VM. Mappings are merged, other values are replaced."""
