"""VM sizes and quotas of a location, from the Resource SKUs list and the usage report.

Sizes change rarely and their list is long, so it is cached for half an hour; the usage is read each time. Azure is
known to return incomplete lists with status 200, so a list with fewer than half of the previous sizes is not used.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from datetime import date
from typing import TYPE_CHECKING

import msgspec

from providers.azure.paging import read_list
from providers.azure.reading import COMPUTE_API, gather_limited
from providers.base import Catalog, Quota, SizeFacts
from providers.errors import ClockSkew, Forbidden, ProviderError, Transient
from providers.moved import forward
from providers.shielding import shield

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable, Mapping

    from providers.azure.http.pipeline import Connection
    from providers.azure.stored_sizes import StoredSizes

SKUS_API = "2021-07-01"
SIZES_KEPT_SECONDS = 30 * 60.0

MAX_SECONDS = 20.0
"""How long a pass waits for sizes, usage or the network. After that it continues without them."""

_FEWEST_FAULT_DOMAINS = 1
_FIRST_YEAR = 2000
type _Key = tuple[str, str]


class _Capability(msgspec.Struct, frozen=True):
    name: str
    value: str | None = None


class _LocationInfo(msgspec.Struct, frozen=True):
    zones: list[str] | None = None


class _RestrictionInfo(msgspec.Struct, frozen=True):
    zones: list[str] | None = None


class _Restriction(msgspec.Struct, frozen=True, rename="camel"):
    type: str = ""
    reason_code: str | None = None
    restriction_info: _RestrictionInfo | None = None


class _Sku(msgspec.Struct, frozen=True, rename="camel"):
    resource_type: str = ""
    name: str = ""
    family: str = ""
    location_info: list[_LocationInfo] | None = None
    capabilities: list[_Capability] | None = None
    restrictions: list[_Restriction] | None = None

    @property
    def facts(self) -> Mapping[str, str]:
        """Capabilities by name. All values are strings, including booleans."""
        return {each.name: each.value or "" for each in self.capabilities or ()}


class _SkuPage(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_Sku]
    next_link: str | None = None


class _UsageName(msgspec.Struct, frozen=True):
    value: str = ""


class _Usage(msgspec.Struct, frozen=True, rename="camel"):
    name: _UsageName
    limit: int = 0
    current_value: int = 0


class _UsagePage(msgspec.Struct, frozen=True, rename="camel"):
    value: list[_Usage]
    next_link: str | None = None


class SkuCatalog:
    """VM sizes and quota usage by subscription and location, as last read."""

    def __init__(self, stored: StoredSizes | None = None) -> None:
        self._stored = stored
        self._sizes: dict[_Key, tuple[float, Catalog]] = {}
        self._usage: dict[_Key, list[_Usage]] = {}
        self._combined: dict[_Key, tuple[Catalog, list[_Usage], Catalog]] = {}
        self._reading: dict[_Key, asyncio.Task[None]] = {}

    def start_reading(self, connection: Connection, subscription: str, location: str) -> None:
        """Start to read the sizes, unless they are known or being read. Azure takes seconds for this list."""
        key = (subscription, location)
        read_at, known = self._sizes.get(key, (0.0, None))
        is_due = known is None or connection.clock.elapsed - read_at > SIZES_KEPT_SECONDS
        running = self._reading.get(key)
        if is_due and (running is None or running.done()):
            self._reading[key] = asyncio.create_task(self._fetch_sizes(connection, key))
            # The task is not awaited if the pass fails before it needs the sizes.
            self._reading[key].add_done_callback(lambda done: done.cancelled() or done.exception())

    async def stop_reading(self) -> None:
        """Cancel the reads that have not ended."""
        reads, self._reading = self._reading.values(), {}
        for read in reads:
            read.cancel()
        await asyncio.gather(*(read for read in reads if not read.done()), return_exceptions=True)

    async def catalog(self, connection: Connection, subscription: str, location: str) -> Catalog:
        """VM sizes, with current usage of the quotas.

        Most decisions do not need them. So if they cannot be read, the last known ones are returned, and ``unread``
        says what is missing. Raises only ``ClockSkew``.
        """
        key = (subscription, location)
        reads = {"VM sizes": self._read_sizes, "quota usage": self._read_usage}

        async def read(name: str) -> str:
            return await _problem(name, reads[name](connection, key))

        unread = await gather_limited(read, tuple(reads))
        _, known = self._sizes.get(key, (0.0, Catalog(location, _FEWEST_FAULT_DOMAINS, {}, {})))
        return replace(self._with_usage(key, known), unread=tuple(one for one in unread if one))

    def _with_usage(self, key: _Key, known: Catalog) -> Catalog:
        """The observations of all fleets share what has not changed; otherwise each would keep 50 kB."""
        usage, last = self._usage.get(key, []), self._combined.get(key)
        if last is not None and last[0] is known and last[1] == usage:
            return last[2]
        fresh = with_usage(known, usage)
        if last is not None and fresh.sizes == last[2].sizes:
            fresh = replace(fresh, sizes=last[2].sizes)
        self._combined[key] = (known, usage, fresh)
        return fresh

    async def _read_sizes(self, connection: Connection, key: _Key) -> None:
        """Wait for the sizes. All fleets of a location share one request."""
        self.start_reading(connection, *key)
        if (read := self._reading.get(key)) and not read.done():
            await shield(read)

    async def _fetch_sizes(self, connection: Connection, key: _Key) -> None:
        now, (_, known) = connection.clock.elapsed, self._sizes.get(key, (0.0, None))
        stored, started = self._stored, connection.clock.now
        found = await stored.read(*key, started) if stored and known is None else None
        if found is not None and found[0] < SIZES_KEPT_SECONDS:
            self._sizes[key] = (now - found[0], found[1])
            return
        async with asyncio.timeout(MAX_SECONDS):
            fresh = catalog_of(key[1], await _skus(connection, *key))
        _refuse_shrunk(fresh, known)
        self._sizes[key] = (now, fresh)
        if stored is not None:
            await stored.write(key[0], fresh, started)

    async def _read_usage(self, connection: Connection, key: _Key) -> None:
        self._usage[key] = await _usage(connection, *key)


async def _problem(name: str, read: Awaitable[None]) -> str:
    """Await a read, and describe why it failed; empty if it succeeded."""
    try:
        async with asyncio.timeout(MAX_SECONDS):
            await read
    except ClockSkew:
        raise
    except Forbidden as error:
        return (
            f"the {name} could not be read; assign deploy/azure/subscription-role.json to the identity at the "
            f"subscription ({_in_one_line(error)})"
        )
    except (ProviderError, TimeoutError) as error:
        why = _in_one_line(error) or f"no answer within {MAX_SECONDS:.0f} s"
        return f"the {name} could not be read ({why})"
    return ""


def _in_one_line(error: Exception) -> str:
    return " ".join(str(error).split())


def catalog_of(location: str, skus: Iterable[_Sku]) -> Catalog:
    """VM sizes and the fault domain limit from the rows of the Resource SKUs list."""
    sizes: dict[str, SizeFacts] = {}
    fault_domains = _FEWEST_FAULT_DOMAINS
    for sku in skus:
        if sku.resource_type == "virtualMachines":
            sizes[sku.name] = _size(sku)
        elif sku.resource_type == "availabilitySets" and sku.name == "Aligned":
            fault_domains = int(_number(sku.facts.get("MaximumPlatformFaultDomainCount", "1")))
    return Catalog(location, fault_domains, sizes, {})


def with_usage(catalog: Catalog, usage: Iterable[_Usage]) -> Catalog:
    """The catalog with quotas. The families of sizes are spelled as in the usage report."""
    quotas = {
        line.name.value: Quota(line.name.value, line.limit, line.current_value) for line in usage
    }
    spelling = {name.lower(): name for name in quotas}
    respelled = {
        name: replace(facts, family=spelled)
        for name, facts in catalog.sizes.items()
        if (spelled := spelling.get(facts.family.lower(), facts.family)) != facts.family
    }
    return replace(catalog, sizes={**catalog.sizes, **respelled}, quotas=quotas)


async def _skus(connection: Connection, subscription: str, location: str) -> list[_Sku]:
    # Azure supports only a filter on the location.
    return await read_list(
        connection,
        f"/subscriptions/{subscription}/providers/Microsoft.Compute/skus",
        {"api-version": SKUS_API, "$filter": f"location eq '{location}'"},
        _SkuPage,
        region=location,
        name="the list of sizes",
    )


async def _usage(connection: Connection, subscription: str, location: str) -> list[_Usage]:
    return await read_list(
        connection,
        f"/subscriptions/{subscription}/providers/Microsoft.Compute/locations/{location}/usages",
        {"api-version": COMPUTE_API},
        _UsagePage,
        region=location,
        name="the usage report",
    )


def _refuse_shrunk(fresh: Catalog, previous: Catalog | None) -> None:
    before = len(previous.sizes) if previous else 0
    if not fresh.sizes or 2 * len(fresh.sizes) < before:
        raise Transient(
            "TornList",
            f"the list of sizes has {len(fresh.sizes)} entries, but had {before} before",
        )


def _size(sku: _Sku) -> SizeFacts:
    facts = sku.facts
    zones = {zone for place in sku.location_info or () for zone in place.zones or ()}
    barred = [each for each in sku.restrictions or () if each.type.lower() == "location"]
    restricted = {
        zone
        for each in sku.restrictions or ()
        if each.type.lower() == "zone" and each.restriction_info
        for zone in each.restriction_info.zones or ()
    }
    return SizeFacts(
        name=sku.name,
        family=sku.family,
        vcpus=int(_number(facts.get("vCPUs", "0"))),
        memory_gib=_number(facts.get("MemoryGB", "0")),
        zones=frozenset(zones),
        architecture=facts.get("CpuArchitectureType", "x64"),
        spot=_yes(facts, "LowPriorityCapable"),
        premium_storage=_yes(facts, "PremiumIO"),
        accelerated_networking=_yes(facts, "AcceleratedNetworkingEnabled"),
        memory_preserving=_yes(facts, "MemoryPreservingMaintenanceSupported"),
        restricted_zones=frozenset(restricted),
        unavailable=(barred[0].reason_code or "restricted") if barred else None,
        retires_on=_day(facts.get("RetirementDateUtc", "")),
    )


def _day(text: str) -> date | None:
    """Read a date such as ``11/15/2028``."""
    try:
        month, day, year = map(int, text.partition(" ")[0].split("/"))
        return date(year, month, day) if year >= _FIRST_YEAR else None
    except ValueError, OverflowError:
        return None


def _yes(facts: Mapping[str, str], name: str) -> bool:
    return facts.get(name, "").lower() == "true"


def _number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return 0.0


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
