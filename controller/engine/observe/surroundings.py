"""Reads the backend pools and images that drains and rollouts depend on. A failure is part of the observation."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.disruption import reads
from controller.core.model.observed import BackendPool
from providers.errors import Forbidden, NotFound, ProviderError, Rejected
from providers.images import ImageReader
from providers.traffic import TrafficControl

if TYPE_CHECKING:
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet
    from providers.base import Document, Provider


async def read_backend_pools(fleet: Fleet, provider: Provider, observed: Observed) -> Observed:
    """Add to an observation to which VMs the load balancers send connections, if any VM is or may be drained."""
    ids = reads.backend_pools_to_read(fleet, observed)
    pools = {one.lower(): await _backend_pool(fleet, provider, observed, one) for one in ids}
    return replace(observed, backend_pools=pools) if pools else observed


async def _backend_pool(
    fleet: Fleet, provider: Provider, observed: Observed, pool: str
) -> BackendPool:
    if not isinstance(provider, TrafficControl):
        return BackendPool({}, "the provider has no load balancers", is_lasting=True)
    try:
        enabled = await provider.traffic(fleet.ref, pool, [one.instance for one in observed.owned])
    except NotFound:
        return BackendPool({})
    except ProviderError as error:
        return BackendPool({}, str(error), is_lasting=isinstance(error, Forbidden | Rejected))
    return BackendPool(enabled)


async def check_images(
    fleet: Fleet, provider: Provider, observed: Observed, memory: Memory
) -> tuple[Observed, Memory]:
    """Add the images that no longer exist to an observation."""
    wanted = reads.images_to_check(fleet, observed) if fleet.update.rolling else {}
    if not wanted:
        return observed, memory
    now, interval = observed.observed_at, reads.image_check_interval(observed, memory)
    known = {key: (exists, at) for key, exists, at in memory.images if abs(now - at) < interval}
    for key, image in wanted.items():
        if key not in known:
            known[key] = (await _exists(fleet, provider, image), now)
    missing = frozenset(key for key in wanted if known[key][0] is False)
    images = tuple((key, exists, at) for key, (exists, at) in known.items())
    return replace(observed, missing_images=missing), replace(memory, images=images)


async def _exists(fleet: Fleet, provider: Provider, image: Document) -> bool | None:
    try:
        return (
            await provider.image_exists(fleet.ref, image)
            if isinstance(provider, ImageReader)
            else None
        )
    except ProviderError:
        return None
