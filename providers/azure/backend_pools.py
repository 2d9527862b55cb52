"""The admin state of VMs in a load balancer's backend pool: ``Down`` stops new connections, ``None`` follows the probe.

Shapes: Network REST API 2023-11-01. A pool is read as part of its load balancer, which also shows the rules and their
probes. It is written on its own, with everything that was read and only if its etag is unchanged.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from providers.azure.fallbacks import is_unsupported
from providers.azure.http.errors import error_of
from providers.azure.network import IMPLIED, NETWORK_API
from providers.azure.views import decode
from providers.base import balancer_of
from providers.documents import mapping_in, mappings_in
from providers.errors import NotFound, Rejected, Transient, need_etag, pool_without_probe

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.azure.http.pipeline import Connection
    from providers.base import Instance, TrafficChange

_QUERY = {"api-version": NETWORK_API}
_ADDRESSES = "loadBalancerBackendAddresses"
_REFUSED = (
    "Azure refuses to set admin states in this backend pool; drain with a hook that makes the VM fail "
    "its health probe, or remove `drain` from the spec."
)


@dataclass(frozen=True, slots=True)
class _Pool:
    """A pool and the properties of the load-balancing rules that use it."""

    document: Mapping[str, Any]
    rules: Sequence[Mapping[str, Any]]

    @property
    def addresses(self) -> list[Mapping[str, Any]]:
        # A pool without rules only provides outbound access or NAT: there is no traffic to stop.
        properties = mapping_in(self.document, "properties")
        return mappings_in(properties, _ADDRESSES) if self.rules else []


async def traffic(
    connection: Connection, region: str, pool: str, instances: Sequence[Instance]
) -> dict[str, bool]:
    """For each instance in the pool, whether one of its addresses is not Down."""
    owners = {resource.lower(): one.name for one in instances for resource in one.resources}
    found: dict[str, bool] = {}
    for address in (await _read(connection, region, pool)).addresses:
        name = owners.get(_nic_of(address))
        if name is not None:
            found[name] = found.get(name, False) or not _is_down(address)
    return found


async def change_traffic(connection: Connection, region: str, change: TrafficChange) -> None:
    """Set admin states; nothing is written if they are already set. Raises ``Conflict`` if the pool changes meanwhile."""
    pool = await _read(connection, region, change.pool)
    down = {nic.lower(): False for nics in change.restore.values() for nic in nics}
    down |= {nic.lower(): True for nics in change.stop.values() for nic in nics}
    before = pool.addresses
    after = [_with_state(address, is_down=down.get(_nic_of(address))) for address in before]
    changed = [new for old, new in zip(before, after, strict=True) if new is not old]
    if not changed:
        return
    if any(map(_is_down, changed)) and not all(rule.get("probe") for rule in pool.rules):
        raise pool_without_probe(change.pool)
    etag = need_etag(pool.document.get("etag"), change.pool)
    properties = {**mapping_in(pool.document, "properties"), _ADDRESSES: after}
    body = {"name": pool.document.get("name"), "properties": properties}
    try:
        await connection.change("PUT", change.pool, _QUERY, region=region, body=body, etag=etag)
    except Rejected as error:
        if not is_unsupported(error):
            raise
        raise Rejected(error.code, f"{_REFUSED} Azure says: {error.message}") from error


async def _read(connection: Connection, region: str, pool: str) -> _Pool:
    answer = await connection.get_any(balancer_of(pool), _QUERY, region=region)
    if answer.headers.get(IMPLIED):
        return _Pool({}, ())
    if not answer.is_success:
        raise error_of(answer, mutation=False, now=connection.clock.now)
    properties = mapping_in(decode(answer.body, dict[str, Any]), "properties")
    if not properties:
        raise Transient("TornAnswer", f"Azure's answer has no properties for {balancer_of(pool)}")
    rules = [mapping_in(one, "properties") for one in mappings_in(properties, "loadBalancingRules")]
    for document in mappings_in(properties, "backendAddressPools"):
        if _id_of(document) == pool.lower():
            return _Pool(document, [rule for rule in rules if pool.lower() in _pools_of(rule)])
    raise NotFound("NotFound", f"the load balancer has no backend pool {pool}")


def _pools_of(rule: Mapping[str, Any]) -> set[str]:
    pools = [mapping_in(rule, "backendAddressPool"), *mappings_in(rule, "backendAddressPools")]
    return {_id_of(one) for one in pools}


def _id_of(reference: Mapping[str, Any]) -> str:
    return str(reference.get("id") or "").lower()


def _nic_of(address: Mapping[str, Any]) -> str:
    """The id of an address's NIC in lower case; empty if it was added as an IP address."""
    configuration = mapping_in(mapping_in(address, "properties"), "networkInterfaceIPConfiguration")
    return _id_of(configuration).partition("/ipconfigurations/")[0]


def _is_down(address: Mapping[str, Any]) -> bool:
    return str(mapping_in(address, "properties").get("adminState")).lower() == "down"


def _with_state(address: Mapping[str, Any], *, is_down: bool | None) -> Mapping[str, Any]:
    if is_down is None or is_down == _is_down(address):
        return address
    state = "Down" if is_down else "None"
    return {**address, "properties": {**mapping_in(address, "properties"), "adminState": state}}
