"""Azure's fixed limits that a spec can violate, with their sources.

Sources, where no other one is given: "SDK" is the reference of the Compute REST API in azure-mgmt-compute 39;
"sizes" are the pages of Azure's VM size series and the Resource SKUs API (``MaxDataDiskCount``,
``MaxNetworkInterfaces``, ``MaxResourceVolumeMB``, ``CachedDiskBytes``).
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING

from providers.sizes import parse_size

if TYPE_CHECKING:
    from providers.base import SizeFacts
    from providers.sizes import SizeName


def _names(text: str) -> frozenset[str]:
    return frozenset(text.split())


MAX_CACHED_DISK_GIB = 4_095
"""Host caching does not support disks of 4 TiB and more ("Premium storage: design for high performance")."""
MAX_OS_DISK_GIB = 4_095
"""Largest OS disk ("Introduction to managed disks")."""
MAX_DATA_DISK_GIB = 32_767
"""Largest data disk, except for Ultra disks and Premium SSD v2 ("Managed disk types")."""

MAX_CUSTOM_DATA_BYTES = 65_535
"""Largest custom data before encoding in base64 (SDK, ``OSProfile.custom_data``). User data has the same limit."""

MAX_WINDOWS_USER_NAME = 20
"""Longest name of a Windows administrator (SDK, ``OSProfile.admin_username``). Linux allows 64 characters."""
RESERVED_USER_NAMES = _names(
    "1 123 a actuser adm admin admin1 admin2 administrator aspnet backup console david guest john owner root server "
    "sql support support_388945a0 sys test test1 test2 test3 user user1 user2 user3 user4 user5"
)
"""Names that Azure does not allow for the administrator, in lower case (SDK, ``OSProfile.admin_username``)."""

MAX_WINDOWS_COMPUTER_NAME = 15
"""Longest computer name on Windows (SDK, ``OSProfile.computer_name``). Linux allows 64 characters, like the names of VMs."""

MIN_RSA_BITS = 2_048
"""Shortest RSA key. Azure supports RSA and Ed25519 keys only ("Create and manage SSH keys for Linux VMs")."""

MAX_VMS = 1_000
MAX_VMS_MANAGED_IMAGE = 600
"""VMs in a scale set, and with a managed image ("Azure subscription limits")."""
MAX_TAGS, MAX_TAG_NAME, MAX_TAG_VALUE = 50, 512, 256
"""Tags of a resource, and characters in their names and values ("Use tags to organize resources")."""
RESERVED_TAG_PREFIXES = ("azure", "microsoft", "windows")
NOT_IN_TAG_NAMES = r"<>%&\?/"
"""Beginnings of tag names that Azure keeps for itself, and characters that it does not allow in them (same page)."""


@dataclass(frozen=True, slots=True)
class SizeLimits:
    """What a VM size can have (sizes). The three last ones are the room for an ephemeral OS disk in GiB."""

    data_disks: int
    interfaces: int
    cache_gib: int
    temporary_gib: int
    nvme_gib: int


@lru_cache(maxsize=1024)
def size_limits(facts: SizeFacts) -> SizeLimits | None:
    """Return the limits of a VM size; None if they are not known."""
    size = parse_size(facts.name)
    if size is None or size.series not in "ABDEF":
        return None
    cache, temporary, nvme = _local_storage(facts.name, facts.vcpus)
    return SizeLimits(
        _data_disks(size, facts.vcpus), _interfaces(size, facts.vcpus), cache, temporary, nvme
    )


def _data_disks(size: SizeName, vcpus: int) -> int:
    if (size.family in {"D", "DS"} and size.version == 2) or (
        size.family == "F" and size.version == 1
    ):
        return min(4 * vcpus, 64)
    if size.version >= 6 and not size.features.startswith("a"):
        return {2: 8, 4: 12, 8: 24, 16: 48, 20: 48}.get(vcpus, 64)
    if size.family == "B" and vcpus == 12:
        return 16
    return min(2 * vcpus, 32)


def _interfaces(size: SizeName, vcpus: int) -> int:
    """Return the number of interfaces. Where sizes with the same vCPUs differ, it is the larger one."""
    if vcpus <= 2:
        return 3 if size.family == "B" and size.version == 1 and vcpus == 2 else 2
    if vcpus <= 4:
        return (
            4 if size.version == 1 or (size.family in {"A", "D", "DS"} and size.version == 2) else 2
        )
    if size.version <= 2 and size.family in {"A", "D", "DS", "F"} and "s" not in size.features:
        return 8
    return 4 if vcpus <= 8 and size.family not in {"DS", "F"} else 8


_ROOM = (
    (r"[DE]\d+s_v3", (25, 16, 0)),
    (r"[DE]\d+a_v4", (0, 25, 0)),
    (r"[DE]\d+as_v4", (25, 16, 0)),
    (r"[DE]\d+\w*d\w*_v[45]", (25, 37.5, 0)),
    (r"[DEF]\d+\w*d\w*_v6", (0, 0, 55)),
    (r"DS\d+_v2", (43, 14, 0)),
    (r"F\d+s(_v2)?", (22, 8, 0)),
    (r"B\d+l?m?s", (30, 8, 0)),
)
"""GiB per vCPU in the cache, on the temporary disk and on NVMe disks, of the sizes that support ephemeral OS disks.

Where the sizes of a series differ, it is the largest ratio.
"""


def _local_storage(name: str, vcpus: int) -> tuple[int, int, int]:
    size = name.partition("_")[2]
    ratios = next((one for pattern, one in _ROOM if re.fullmatch(pattern, size)), (0, 0, 0))
    cache, temporary, nvme = (int(ratio * vcpus) for ratio in ratios)
    return cache, temporary, nvme


def refilled(tokens: float, seconds: float, *, capacity: float, per_second: float) -> float:
    """Return the number of tokens after this time. A negative time adds nothing."""
    return min(capacity, tokens + max(0.0, seconds) * per_second)


def seconds_until(needed: float, tokens: float, *, per_second: float) -> float:
    """Return the time until a bucket with ``tokens`` has the ``needed`` number."""
    return max(0.0, needed - tokens) / per_second
