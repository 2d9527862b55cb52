"""Images and disks of a template."""

from typing import Annotated, Literal

from pydantic import Field

from controller.spec.model.base import (
    BackupPolicyName,
    BackupVaultId,
    DiskSourceId,
    EncryptionSetId,
    GalleryImageId,
    ImageId,
    NonEmpty,
    SpecModel,
)

StorageType = Literal[
    "Standard_LRS",
    "StandardSSD_LRS",
    "StandardSSD_ZRS",
    "Premium_LRS",
    "Premium_ZRS",
    "PremiumV2_LRS",
    "UltraSSD_LRS",
]
Caching = Literal["None", "ReadOnly", "ReadWrite"]
DeleteOption = Literal["Delete", "Detach"]
GiB = Annotated[int, Field(ge=1, le=65_536)]


class Image(SpecModel):
    """Image of the OS disk: a marketplace image, an ARM id, or an image from a shared or community gallery."""

    publisher: NonEmpty | None = None
    """Publisher of a marketplace image."""
    offer: NonEmpty | None = None
    """Offer of a marketplace image."""
    sku: NonEmpty | None = None
    """SKU of a marketplace image."""
    version: NonEmpty | None = None
    """Version of a marketplace image. Absent: `latest`."""
    id: ImageId | None = None
    """ARM id of an image in a compute gallery, or of a managed image (which allows at most 600 VMs)."""
    shared_gallery_image_id: GalleryImageId | None = None
    """Id of an image in a gallery that is shared with the subscription or tenant."""
    community_gallery_image_id: GalleryImageId | None = None
    """Id of an image in a community gallery."""


class Plan(SpecModel):
    """Purchase plan of a paid marketplace image."""

    name: NonEmpty
    """Name of the plan."""
    product: NonEmpty
    """Product of the plan, which is the offer of the image."""
    publisher: NonEmpty
    """Publisher of the plan."""
    promotion_code: NonEmpty | None = None
    """Promotion code."""


class EphemeralDisk(SpecModel):
    """An OS disk on the local storage of the host. It is fast and free, and its data is not persistent."""

    placement: Literal["CacheDisk", "ResourceDisk", "NvmeDisk"] | None = None
    """Storage on the host. Absent: Azure chooses."""


class OsDisk(SpecModel):
    """The OS disk. It is always a managed disk."""

    storage_account_type: StorageType | None = None
    """Type of the managed disk. Absent: Azure's default for the size."""
    size_gib: GiB | None = Field(default=None, alias="sizeGiB")
    """Size in GiB. Absent: the size of the image."""
    caching: Caching = "ReadWrite"
    """Host caching."""
    disk_encryption_set_id: EncryptionSetId | None = None
    """ARM id of a disk encryption set, for customer-managed keys."""
    delete_option: DeleteOption = "Delete"
    """`Delete`: the disk is deleted with its VM. `Detach`: it is kept."""
    write_accelerator: bool = False
    """Write Accelerator, for premium disks of M sizes. Requires `azure.allow: [WriteAccelerator]`."""
    ephemeral: EphemeralDisk | None = None
    """If set, the OS disk is ephemeral."""


class DataDisk(SpecModel):
    """A data disk. It is always a managed disk."""

    lun: Annotated[int, Field(ge=0, le=63)]
    """Logical unit number, unique in the template."""
    size_gib: GiB | None = Field(default=None, alias="sizeGiB")
    """Size in GiB. Required for empty disks."""
    storage_account_type: StorageType | None = None
    """Type of the managed disk. Absent: Azure's default for the size."""
    caching: Caching = "None"
    """Host caching."""
    create_option: Literal["Empty", "FromImage", "Copy"] = "Empty"
    """Source of the disk. `Copy` requires `sourceResourceId`."""
    source_resource_id: DiskSourceId | None = None
    """ARM id of the managed disk or snapshot to copy."""
    disk_encryption_set_id: EncryptionSetId | None = None
    """ARM id of a disk encryption set, for customer-managed keys."""
    delete_option: DeleteOption = "Delete"
    """`Delete`: the disk is deleted with its VM. `Detach`: it is kept."""
    write_accelerator: bool = False
    """Write Accelerator, for premium disks of M sizes. Requires `azure.allow: [WriteAccelerator]`."""


class Backup(SpecModel):
    """Backups of each VM with Azure Backup. Those of a deleted VM are stopped, and never deleted."""

    vault: BackupVaultId
    """ARM id of a Recovery Services vault in the subscription and region of the fleet. Another vault applies only to new VMs."""
    policy: BackupPolicyName
    """Name of a backup policy in the vault. A policy with a shorter retention makes Azure delete older recovery points."""
