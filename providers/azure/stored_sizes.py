"""The VM sizes of a location in a file, so that a command need not read the long list that another one has just read.

The file only saves time. If it cannot be read or written, is from another cloud or version, or would refuse a size, the
list is read.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from datetime import date  # noqa: TC003 -- msgspec looks for it when it decodes
from typing import TYPE_CHECKING
from urllib.parse import quote

import msgspec
from msgspec.structs import asdict

from providers.base import Catalog, SizeFacts
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from providers.leases import DocumentStore


class _Size(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The fields of ``SizeFacts``. None has a default, so a file with other fields is not used."""

    name: str
    family: str
    vcpus: int
    memory_gib: float
    zones: frozenset[str]
    architecture: str
    spot: bool
    premium_storage: bool
    accelerated_networking: bool
    memory_preserving: bool
    restricted_zones: frozenset[str]
    unavailable: str | None
    retires_on: date | None


class _File(msgspec.Struct, frozen=True):
    cloud: str
    read_at: float
    max_fault_domains: int
    sizes: list[_Size]


@dataclass(frozen=True, slots=True)
class StoredSizes:
    """Sizes by subscription and location. ``cloud`` identifies the server that they were read from.

    ``are_sufficient``: whether stored sizes allow all that is asked for. Azure may have lifted a restriction since.
    """

    store: DocumentStore
    cloud: str
    may_write: Callable[[], bool]
    are_sufficient: Callable[[Catalog], bool]

    async def read(
        self, subscription: str, location: str, now: datetime
    ) -> tuple[float, Catalog] | None:
        """Return the age of the stored sizes in seconds, and the sizes; None if there are no usable ones."""
        try:
            content = await self.store.read_document(_name(subscription, location))
            file = msgspec.json.decode(content or b"", type=_File)
        except ProviderError, msgspec.MsgspecError, ValueError, RecursionError:
            return None
        age = now.timestamp() - file.read_at
        if file.cloud != self.cloud or not file.sizes or age < 0:
            return None
        sizes = {one.name: SizeFacts(**asdict(one)) for one in file.sizes}
        catalog = Catalog(location, file.max_fault_domains, sizes, {})
        return (age, catalog) if self.are_sufficient(catalog) else None

    async def write(self, subscription: str, catalog: Catalog, now: datetime) -> None:
        """Store sizes that were just read."""
        if not self.may_write():
            return
        fields = _Size.__struct_fields__
        sizes = [_Size(*(getattr(one, name) for name in fields)) for one in catalog.sizes.values()]
        file = _File(self.cloud, now.timestamp(), catalog.max_fault_domains, sizes)
        name = _name(subscription, catalog.location)
        with suppress(ProviderError):
            await self.store.write_document(name, msgspec.json.encode(file))


def _name(subscription: str, location: str) -> str:
    return f"sizes/{quote(f'{subscription}-{location}'.lower(), safe='')}.json"
