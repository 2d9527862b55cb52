"""Subnets and load balancers that new instances will use, read before anything is created.

Shapes: Network REST API 2023-11-01. Azure reserves five addresses in each subnet and includes them in its usage
report. Whatever cannot be read, because of a missing permission or an error, is left out: a fleet can be managed
without it.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from providers.azure.catalog import MAX_SECONDS
from providers.azure.http.errors import error_of
from providers.azure.reading import gather_limited
from providers.azure.views import decode
from providers.azure.vm_model import Reference
from providers.base import BalancerFacts, NetworkFacts, SubnetFacts, balancer_of
from providers.catalog import NatRule, group_of
from providers.errors import NotFound, ProviderError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from providers.azure.http.pipeline import Connection
    from providers.base import NetworkQuestion

NETWORK_API = "2023-11-01"
FACTS_KEPT_SECONDS = 60.0
"""Short, so that a corrected network is noticed quickly; passes of one run follow within seconds."""

IMPLIED = "x-evenkeel-implied"
"""The emulator sends this header with a 404 if the resource would be created as soon as a request refers to it."""

_SUBNET = "/subnets/"


class _SubnetProperties(msgspec.Struct, frozen=True, rename="camel"):
    nat_gateway: Reference | None = None
    route_table: Reference | None = None


class _Subnet(msgspec.Struct, frozen=True):
    properties: _SubnetProperties


class _Usage(msgspec.Struct, frozen=True, rename="camel"):
    id: str = ""
    current_value: float = 0
    limit: float = 0


class _UsagePage(msgspec.Struct, frozen=True):
    value: list[_Usage]


class _Sku(msgspec.Struct, frozen=True):
    # Azure: a load balancer without a sku is Basic.
    name: str = "Basic"


class _RuleProperties(msgspec.Struct, frozen=True, rename="camel"):
    disable_outbound_snat: bool = False


class _Rule(msgspec.Struct, frozen=True):
    properties: _RuleProperties = _RuleProperties()


class _NatProperties(msgspec.Struct, frozen=True, rename="camel"):
    backend_address_pool: Reference | None = None
    frontend_port_range_start: int | None = None
    frontend_port_range_end: int | None = None


class _NatRule(msgspec.Struct, frozen=True):
    name: str = ""
    properties: _NatProperties = _NatProperties()


class _PoolProperties(msgspec.Struct, frozen=True):
    configurations: list[Reference] | None = msgspec.field(
        name="backendIPConfigurations", default=None
    )


class _Pool(msgspec.Struct, frozen=True):
    id: str | None = None
    properties: _PoolProperties = _PoolProperties()


class _BalancerProperties(msgspec.Struct, frozen=True, rename="camel"):
    backend_address_pools: list[_Pool] | None = None
    inbound_nat_rules: list[_NatRule] | None = None
    outbound_rules: list[Reference] | None = None
    load_balancing_rules: list[_Rule] | None = None


class _Balancer(msgspec.Struct, frozen=True):
    properties: _BalancerProperties
    sku: _Sku = _Sku()


class _NoGroup:
    """The resource does not exist, and neither does its resource group."""


_NO_GROUP = _NoGroup()
_Facts = SubnetFacts | BalancerFacts | _NoGroup | None


class NetworkCache:
    """A cache of subnets and load balancers for one minute. Free addresses are read each time."""

    def __init__(self) -> None:
        self._cache: dict[str, tuple[float, _Facts]] = {}

    async def facts(
        self, connection: Connection, region: str, question: NetworkQuestion
    ) -> NetworkFacts:
        """Read subnets and load balancers. What cannot be read is left out; no error is raised."""
        try:
            async with asyncio.timeout(MAX_SECONDS):
                return await self._read(connection, region, question)
        except TimeoutError:
            return NetworkFacts()

    async def _read(
        self, connection: Connection, region: str, question: NetworkQuestion
    ) -> NetworkFacts:
        reader = _NetworkReader(connection, region)
        subnets = _distinct(question.subnets)
        balancers = _distinct(balancer_of(pool) for pool in question.pools)
        shown = dict(
            zip(
                [*subnets, *balancers],
                await asyncio.gather(
                    *(self._known(connection, one, reader.subnet) for one in subnets.values()),
                    *(self._known(connection, one, reader.balancer) for one in balancers.values()),
                ),
                strict=True,
            )
        )
        free = await reader.free(one for key, one in subnets.items() if _may_exist(shown[key]))
        found = {key: facts for key, facts in shown.items() if not isinstance(facts, _Unreadable)}
        return NetworkFacts(
            subnets={
                key: SubnetFacts(facts.nat_gateway, facts.route_table, free.get(key))
                for key, facts in found.items()
                if isinstance(facts, SubnetFacts)
            },
            balancers={
                key: _with_pools(facts, question.pools)
                for key, facts in found.items()
                if isinstance(facts, BalancerFacts)
            },
            missing=frozenset(key for key, facts in found.items() if facts is None)
            | {one for key in found if found[key] is _NO_GROUP for one in (key, group_of(key))},
        )

    async def _known(
        self, connection: Connection, resource: str, read: Callable[[str], Awaitable[_Facts]]
    ) -> _Facts | _Unreadable:
        """The cached state of a resource, or else the current one. None: it does not exist."""
        now, key = connection.clock.elapsed, resource.lower()
        read_at, facts = self._cache.get(key, (None, None))
        if read_at is not None and now - read_at <= FACTS_KEPT_SECONDS:
            return facts
        try:
            fresh = await read(resource)
        except NotFound:
            return _NO_GROUP
        except ProviderError:
            return _Unreadable()
        # Like free addresses, free ports change with each VM.
        if not (isinstance(fresh, BalancerFacts) and any(one.pool for one in fresh.nat_rules)):
            self._cache[key] = (now, fresh)
        return fresh


class _Unreadable:
    """The resource could not be read."""


class _NetworkReader:
    """Reads network resources over one connection."""

    def __init__(self, connection: Connection, region: str) -> None:
        self._connection = connection
        self._region = region

    async def subnet(self, resource: str) -> SubnetFacts | None:
        found = await self._at(resource, _Subnet)
        if found is None:
            return None
        if isinstance(found, _Implied):
            return _IMPLIED_SUBNET
        properties = found.properties
        return SubnetFacts(properties.nat_gateway is not None, properties.route_table is not None)

    async def balancer(self, resource: str) -> BalancerFacts | None:
        found = await self._at(resource, _Balancer)
        if found is None:
            return None
        if isinstance(found, _Implied):
            return BalancerFacts(standard=True, outbound=False, pools=frozenset({_ALL}))
        properties = found.properties
        # Azure: a load balancing rule also provides outbound connectivity, unless that is disabled.
        by_rule = any(
            not rule.properties.disable_outbound_snat
            for rule in properties.load_balancing_rules or ()
        )
        return BalancerFacts(
            standard=found.sku.name.lower() != "basic",
            outbound=by_rule or bool(properties.outbound_rules),
            pools=frozenset(
                (pool.id or "").lower() for pool in properties.backend_address_pools or ()
            ),
            nat_rules=tuple(
                _nat_rule(one, properties) for one in properties.inbound_nat_rules or ()
            ),
            shows_all_rules=True,
        )

    async def free(self, subnets: Iterable[str]) -> dict[str, int]:
        """Free addresses by subnet, from the usage of the networks."""
        networks = _distinct(subnet[: subnet.lower().rfind(_SUBNET)] for subnet in subnets)
        pages = await gather_limited(self._usages, tuple(networks.values()))
        return {
            usage.id.lower(): max(0, int(usage.limit - usage.current_value))
            for page in pages
            for usage in page
        }

    async def _usages(self, network: str) -> list[_Usage]:
        try:
            found = await self._at(f"{network}/usages", _UsagePage)
        except ProviderError:
            return []
        return found.value if isinstance(found, _UsagePage) else []

    async def _at[T](self, resource: str, shape: type[T]) -> T | _Implied | None:
        """Read a resource; None if its resource group lacks it. Raises ``ProviderError``."""
        answer = await self._connection.get_any(
            resource, {"api-version": NETWORK_API}, region=self._region
        )
        if answer.is_success:
            return decode(answer.body, shape)
        error = error_of(answer, mutation=False, now=self._connection.clock.now)
        if answer.headers.get(IMPLIED):
            return _Implied()
        if not isinstance(error, NotFound) or error.code == "ResourceGroupNotFound":
            raise error
        return None


def _nat_rule(rule: _NatRule, balancer: _BalancerProperties) -> NatRule:
    pool = (rule.properties.backend_address_pool or Reference()).id or ""
    first, last = rule.properties.frontend_port_range_start, rule.properties.frontend_port_range_end
    if not (pool and first and last):
        return NatRule(rule.name)
    pools = (
        one
        for one in balancer.backend_address_pools or ()
        if (one.id or "").lower() == pool.lower()
    )
    used = sum(len(one.properties.configurations or ()) for one in pools)
    return NatRule(rule.name, pool.lower(), last - first + 1, used)


class _Implied:
    """Does not exist, but the emulator will create it as soon as a request refers to it."""


_ALL = "*"
_IMPLIED_SUBNET = SubnetFacts(nat_gateway=True)


def _may_exist(subnet: _Facts | _Unreadable) -> bool:
    return subnet not in (None, _NO_GROUP) and subnet is not _IMPLIED_SUBNET


def _with_pools(facts: BalancerFacts, pools: Iterable[str]) -> BalancerFacts:
    """A load balancer that the emulator will create has all requested pools."""
    if _ALL not in facts.pools:
        return facts
    return replace(facts, pools=frozenset(pool.lower() for pool in pools))


def _distinct(ids: Iterable[str]) -> dict[str, str]:
    """The ids without duplicates, by lower case."""
    return {one.lower(): one for one in sorted(ids)}
