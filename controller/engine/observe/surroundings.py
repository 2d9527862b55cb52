"""Reads the backend pools and images that drains and rollouts depend on. A failure is part of the observation."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context import hook_answers, memory_updates
from controller.core.disruption import reads
from controller.core.model.observed import BackendPool
from providers.errors import Forbidden, NotFound, ProviderError, Rejected
from providers.images import ImageReader
from providers.moved import forward
from providers.traffic import TrafficControl

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.spec.values import Fleet
    from providers.base import Document, Provider


async def read_backend_pools(
    context: PassContext, observation: FleetObservation
) -> FleetObservation:
    """Add to an observation to which VMs the load balancers send connections, if any VM is or may be drained."""
    fleet, observed = observation.fleet, observation.observed
    ids = reads.backend_pools_to_read(fleet, observed)
    pools = {
        pool.lower(): await _read_backend_pool(fleet, context.provider, observed, pool)
        for pool in ids
    }
    maybe_drained = reads.maybe_drained(fleet, observed)
    closed = {*maybe_drained, *hook_answers.reopening(fleet, observed, observation.memory)}
    if not (pools or closed):
        return observation
    return replace(
        observation,
        observed=replace(observed, backend_pools=pools, maybe_drained=maybe_drained),
        memory=memory_updates.before_cancel(observation.memory, closed, observed.observed_at),
    )


async def _read_backend_pool(
    fleet: Fleet, provider: Provider, observed: Observed, pool: str
) -> BackendPool:
    if not isinstance(provider, TrafficControl):
        return BackendPool({}, "the provider has no load balancers", is_lasting=True)
    vms = [member.instance for member in reads.backends_to_read(fleet, observed)]
    try:
        enabled = await provider.traffic(fleet.ref, pool, vms)
    except NotFound:
        return BackendPool({})
    except ProviderError as error:
        is_lasting = isinstance(error, Forbidden | Rejected)
        # Once the tags are written again, nothing would tell the lost drains from those of people.
        if reads.has_lost_tags(observed) and not is_lasting:
            raise
        return BackendPool({}, str(error), is_lasting)
    return BackendPool(enabled)


async def read_images(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Add the images that no longer exist to an observation."""
    fleet, observed, memory = observation.fleet, observation.observed, observation.memory
    wanted = reads.images_to_check(fleet, observed)
    if not wanted:
        return observation
    now, interval = observed.observed_at, reads.image_check_interval(observed, memory)
    known = {key: (exists, at) for key, exists, at in memory.images if abs(now - at) < interval}
    for key, image in wanted.items():
        if key not in known:
            known[key] = (await _read_image(fleet, context.provider, image), now)
    missing = frozenset(key for key in wanted if known[key][0] is False)
    images = tuple((key, exists, at) for key, (exists, at) in known.items())
    return replace(
        observation,
        observed=replace(observed, missing_images=missing),
        memory=replace(memory, images=images),
    )


async def _read_image(fleet: Fleet, provider: Provider, image: Document) -> bool | None:
    try:
        return (
            await provider.image_exists(fleet.ref, image)
            if isinstance(provider, ImageReader)
            else None
        )
    except ProviderError:
        return None


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
