"""What the probes of a load balancer or an application gateway say about the VMs in a backend pool.

Shapes: Network REST API 2024-03-01, ``LoadBalancerLoadBalancingRules_Health`` and ``ApplicationGateways_BackendHealth``.
Both are POST requests that change nothing, and whose result has to be polled.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Any

from providers.azure.companion_requests import (
    NETWORK_QUERY,
    bounded,
    checked,
    checked_name,
    read_properties,
    remember,
)
from providers.azure.fallbacks import Fallback
from providers.azure.views import decode
from providers.companions import BALANCER_POOLS, GATEWAY_POOLS, is_id_of, parent_of
from providers.documents import mapping_in, mappings_in
from providers.errors import FleetError, NotFound, OutcomeUnknown, SubscriptionError, Transient

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
    from datetime import datetime

    from providers.azure.http.pipeline import Connection
    from providers.azure.http.responses import Answer
    from providers.base import Instance, ScaleSetRef

_WAIT_SECONDS = 20
"""How long a call waits. A result that takes longer is fetched by a later one."""
_LONG_WAIT_SECONDS = 120
"""The same if there is no later call, or if the last one came too late to use the result."""
_MAX_PAUSE_SECONDS = 5
_USABLE_SECONDS = 180
"""A result that may have been ready for longer says too little about the present."""
_GIVE_UP_SECONDS = 900
_UP_WITHOUT_PROBE = frozenset({"up_probe_alldownisup", "up_admin"})
"""Reasons for which an address is Up whatever its probe says."""


@dataclass(slots=True)
class _Question:
    """One request for health.

    ``owners`` are the VMs at that time by the ids of their NICs: a slot's next VM must not get the result of the last.
    ``open_at`` is when it was last known to have no result.
    """

    owners: Mapping[str, str]
    asked_at: datetime
    open_at: datetime
    location: str
    result: Mapping[str, Any] | None = None

    def is_usable(self, now: datetime) -> bool:
        is_recent = (now - self.open_at).total_seconds() <= _USABLE_SECONDS
        return is_recent and (now - self.asked_at).total_seconds() <= _GIVE_UP_SECONDS


class BackendHealth:
    """Asks for the health of backend pools. Open questions and early results are kept until a call has all that it needs."""

    def __init__(self) -> None:
        self._questions: dict[str, dict[str, _Question]] = {}

    async def healthy(
        self, connection: Connection, ref: ScaleSetRef, pool: str, instances: Sequence[Instance]
    ) -> frozenset[str] | None:
        """Return the instances that pass all probes of a pool; None if it has none."""
        key, region = f"{ref.id} {pool}".lower(), ref.location
        owners = {resource.lower(): one.name for one in instances for resource in one.resources}
        async with bounded():
            paths = await _health_paths(connection, region, pool)
            known, now = self._questions.get(key, {}).items(), connection.clock.now
            questions = {path: one for path, one in known if path in paths and one.is_usable(now)}
            remember(self._questions, key, questions)

            async def ask(path: str) -> None:
                questions[path] = await _ask(connection, region, path, owners)

            await _for_all(ask, [path for path in paths if path not in questions])
        is_alone = connection.is_single_pass or not all(one.is_usable(now) for _, one in known)
        seconds = _LONG_WAIT_SECONDS if is_alone else _WAIT_SECONDS
        await _wait_for_results(connection, region, questions, seconds)
        self._questions.pop(key, None)
        passing = [
            _passing(probe, question.owners)
            for question in questions.values()
            for probe in _probes(question.result or {}, pool)
        ]
        return frozenset.intersection(*passing) if passing else None


async def _health_paths(connection: Connection, region: str, pool: str) -> list[str]:
    if is_id_of(GATEWAY_POOLS, pool):
        return [f"{parent_of(pool)}/backendhealth"]
    names = await _probed_rules(connection, region, checked(BALANCER_POOLS, pool))
    return [f"{parent_of(pool)}/loadBalancingRules/{checked_name(one)}/health" for one in names]


async def _wait_for_results(
    connection: Connection, region: str, questions: dict[str, _Question], seconds: int
) -> None:
    """Poll until all questions have a result. Raises ``Transient`` if that takes longer."""

    async def poll(path: str) -> None:
        question, now = questions[path], connection.clock.now
        try:
            answer = await connection.get(question.location, region=region)
            question.result = _result_in(answer)
        except (FleetError, SubscriptionError) as error:
            del questions[path]
            if isinstance(error, NotFound):
                # The result has expired, which says nothing about the load balancer.
                raise Transient(error.code, error.message) from error
            raise
        if question.result is None:
            question.open_at = now

    end, pause = connection.clock.elapsed + seconds, 0
    while waiting := [path for path, one in questions.items() if one.result is None]:
        if connection.clock.elapsed + pause > end:
            connection.fallbacks.note(Fallback.SLOW_BACKEND_HEALTH)
            raise Transient("Pending", "Azure has not reported the health yet")
        if pause:
            await connection.clock.sleep(pause)
        async with bounded():
            await _for_all(poll, waiting)
        pause = min(pause + 1, _MAX_PAUSE_SECONDS)


async def _for_all(call: Callable[[str], Awaitable[None]], paths: Sequence[str]) -> None:
    """Make the calls at the same time, each once. Waits for all before it raises the first error."""
    for result in await asyncio.gather(*map(call, paths), return_exceptions=True):
        if isinstance(result, BaseException):
            raise result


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


async def _ask(
    connection: Connection, region: str, path: str, owners: Mapping[str, str]
) -> _Question:
    now = connection.clock.now
    try:
        answer = await connection.change("POST", path, NETWORK_QUERY, region=region)
    except OutcomeUnknown as error:
        raise Transient(error.code, error.message) from error
    question = _Question(owners, now, now, answer.headers.get("location", ""), _result_in(answer))
    if question.result is None and not question.location:
        raise Transient("TornAnswer", "Azure's answer does not say where the health is reported")
    return question


def _result_in(answer: Answer) -> Mapping[str, Any] | None:
    return None if answer.status == HTTPStatus.ACCEPTED else decode(answer.body, dict[str, Any])


def _probes(document: Mapping[str, Any], pool: str) -> list[list[tuple[object, bool]]]:
    return _of_gateway(document, pool) if is_id_of(GATEWAY_POOLS, pool) else [_of_rule(document)]


def _of_rule(document: Mapping[str, Any]) -> list[tuple[object, bool]]:
    """Return the IP configuration of each address, and whether it is up."""
    if not document.keys() & {"up", "down", "loadBalancerBackendAddresses"}:
        raise Transient("TornAnswer", "Azure's answer about a rule's health has no addresses")
    return [
        (one.get("networkInterfaceIPConfigurationId"), _passes_probe(one))
        for one in mappings_in(document, "loadBalancerBackendAddresses")
    ]


def _passes_probe(address: Mapping[str, Any]) -> bool:
    is_up = str(address.get("state")).lower() == "up"
    return is_up and str(address.get("reason")).lower() not in _UP_WITHOUT_PROBE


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
