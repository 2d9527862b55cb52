"""Which VMs keep data on their host. Moving a VM to another host (redeploying it) erases that data."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.sizes import parse_size

if TYPE_CHECKING:
    from collections.abc import Iterable

    from providers.base import Document

_FIRST_WITHOUT_DISK = {"B": 2, "D": 4, "DC": 3, "E": 4, "EC": 4, "F": 4, "FX": 1}
"""By family, the version from which only sizes with ``d`` in their name have a local disk."""


def keeps_data_on_host(document: Document, size_names: Iterable[str]) -> bool:
    """Whether VMs with this template document and one of these sizes may have an ephemeral OS disk or a local disk."""
    storage = document.get("storageProfile")
    os_disk = storage.get("osDisk") if isinstance(storage, dict) else None
    is_ephemeral = isinstance(os_disk, dict) and "diffDiskSettings" in os_disk
    return is_ephemeral or any(map(has_local_disk, size_names))


def has_local_disk(size_name: str) -> bool:
    """Whether a VM size has a temporary disk or local NVMe disks. Sizes of other families are assumed to have one."""
    size = parse_size(size_name)
    if size is None or size.family not in _FIRST_WITHOUT_DISK:
        return True
    is_amd_v4 = size.family in {"D", "E"} and size.version == 4 and "a" in size.features
    return "d" in size.features or is_amd_v4 or size.version < _FIRST_WITHOUT_DISK[size.family]
