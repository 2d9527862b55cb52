"""Reads the ports at which inbound NAT rules reach the VMs of a fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.lifecycle.backend_health import backend_pools_of
from providers.companions import BALANCER_POOLS, is_id_of
from providers.errors import NotFound
from providers.middleware import Middleware

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.base import Provider
    from providers.companions import NatPort


async def read_ports(
    fleet: Fleet, provider: Provider, observed: Observed
) -> dict[str, list[NatPort]]:
    """Return the ports of each VM that has any, with one read for each backend pool. Raises ``ProviderError``."""
    ids = {one.lower(): one for pool in fleet.pools for one in backend_pools_of(pool.template)}
    instances = [one.instance for one in observed.members]
    found: dict[str, list[NatPort]] = {}
    for pool in (one for one in ids.values() if instances and is_id_of(BALANCER_POOLS, one)):
        try:
            ports = await Middleware(provider).nat_ports(fleet.ref, pool, instances)
        except NotFound:
            continue
        for name, own in ports.items():
            found.setdefault(name, []).extend(own)
    return found
