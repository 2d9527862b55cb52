"""What the probes of a load balancer or an application gateway say about the VMs in a backend pool.

Shapes: Network REST API 2024-03-01, ``LoadBalancerLoadBalancingRules_Health`` and ``ApplicationGateways_BackendHealth``.
Both are POST requests that change nothing, and whose result has to be polled.
"""

from __future__ import annotations

from http import HTTPStatus
from typing import TYPE_CHECKING, Any

from providers.azure.companion_requests import (
    NETWORK_QUERY,
    checked,
    checked_name,
    read_properties,
    remember,
)
from providers.azure.views import decode
from providers.companions import BALANCER_POOLS, GATEWAY_POOLS, is_id_of, parent_of
from providers.documents import mapping_in, mappings_in
from providers.errors import NotFound, OutcomeUnknown, Transient

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence
    from datetime import datetime

    from providers.azure.http.pipeline import Connection
    from providers.azure.http.responses import Answer
    from providers.base import Instance

_PAUSES = (0, 1, 2, 3, 4, 5, 5)
"""Seconds before each poll. A result that takes longer is fetched by a later call."""
_USABLE_SECONDS = 180
"""The result of an older request says too little about the present."""


class BackendHealth:
    """Asks for the health of backend pools."""

    def __init__(self) -> None:
        self._pending: dict[str, tuple[datetime, str]] = {}

    async def healthy(
        self, connection: Connection, region: str, pool: str, instances: Sequence[Instance]
    ) -> frozenset[str] | None:
        """Return the instances that pass all probes of a pool; None if it has none."""
        owners = {resource.lower(): one.name for one in instances for resource in one.resources}
        if is_id_of(GATEWAY_POOLS, pool):
            document = await self._result(connection, region, f"{parent_of(pool)}/backendhealth")
            probes = _of_gateway(document, pool)
        else:
            names = await _probed_rules(connection, region, checked(BALANCER_POOLS, pool))
            paths = [
                f"{parent_of(pool)}/loadBalancingRules/{checked_name(one)}/health" for one in names
            ]
            probes = [_of_rule(await self._result(connection, region, path)) for path in paths]
        passing = [_passing(one, owners) for one in probes]
        return frozenset.intersection(*passing) if passing else None

    async def _result(self, connection: Connection, region: str, path: str) -> Mapping[str, Any]:
        now = connection.clock.now
        asked_at, location = self._pending.pop(path, (now, ""))
        if not location or (now - asked_at).total_seconds() > _USABLE_SECONDS:
            answer = await _ask(connection, region, path)
            if answer.status != HTTPStatus.ACCEPTED:
                return decode(answer.body, dict[str, Any])
            asked_at, location = now, answer.headers.get("location", "")
        for pause in _PAUSES if location else ():
            if pause:
                await connection.clock.sleep(pause)
            answer = await _poll(connection, region, location)
            if answer.status != HTTPStatus.ACCEPTED:
                return decode(answer.body, dict[str, Any])
        remember(self._pending, path, (asked_at, location))
        raise Transient("Pending", "Azure has not reported the health yet")


async def _probed_rules(connection: Connection, region: str, pool: str) -> list[str]:
    """Return the name of one load-balancing rule for each probe of a pool."""
    balancer, by_probe = await read_properties(connection, region, parent_of(pool)), {}
    for rule in mappings_in(balancer, "loadBalancingRules"):
        inner = mapping_in(rule, "properties")
        targets = (
            mapping_in(inner, "backendAddressPool"),
            *mappings_in(inner, "backendAddressPools"),
        )
        probe = mapping_in(inner, "probe").get("id")
        if probe and any(str(one.get("id")).lower() == pool.lower() for one in targets):
            by_probe[str(probe).lower()] = str(rule.get("name"))
    return list(by_probe.values())


async def _ask(connection: Connection, region: str, path: str) -> Answer:
    try:
        return await connection.change("POST", path, NETWORK_QUERY, region=region)
    except OutcomeUnknown as error:
        raise Transient(error.code, error.message) from error


async def _poll(connection: Connection, region: str, location: str) -> Answer:
    try:
        return await connection.get(location, region=region)
    except NotFound as error:
        # The result has expired, which says nothing about the load balancer.
        raise Transient(error.code, error.message) from error


def _of_rule(document: Mapping[str, Any]) -> list[tuple[object, bool]]:
    """Return the IP configuration of each address, and whether it is up."""
    if not document.keys() & {"up", "down", "loadBalancerBackendAddresses"}:
        raise Transient("TornAnswer", "Azure's answer about a rule's health has no addresses")
    return [
        (one.get("networkInterfaceIPConfigurationId"), str(one.get("state")).lower() == "up")
        for one in mappings_in(document, "loadBalancerBackendAddresses")
    ]


def _of_gateway(document: Mapping[str, Any], pool: str) -> list[list[tuple[object, bool]]]:
    """Return the same for each of the backend settings that a pool is used with."""
    if "backendAddressPools" not in document:
        raise Transient("TornAnswer", "Azure's answer about a gateway's health has no pools")
    return [
        [
            (one.get("ipConfiguration"), str(one.get("health")).lower() in {"up", "healthy"})
            for one in mappings_in(settings, "servers")
        ]
        for entry in mappings_in(document, "backendAddressPools")
        if str(mapping_in(entry, "backendAddressPool").get("id")).lower() == pool.lower()
        for settings in mappings_in(entry, "backendHttpSettingsCollection")
    ]


def _passing(addresses: Iterable[tuple[object, bool]], owners: Mapping[str, str]) -> frozenset[str]:
    """Return the VMs whose addresses are all up."""
    found: dict[str, bool] = {}
    for configuration, is_up in addresses:
        # Versions of the API have the id either as a text or in an object.
        text = configuration.get("id") if isinstance(configuration, dict) else configuration
        if name := owners.get(str(text).lower().partition("/ipconfigurations/")[0]):
            found[name] = found.get(name, True) and is_up
    return frozenset(name for name, is_up in found.items() if is_up)
