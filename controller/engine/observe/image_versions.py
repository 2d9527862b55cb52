"""Reads which versions the images have that fleets follow."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.rollout import versions
from providers.errors import ProviderError
from providers.images import ImageVersionReader

if TYPE_CHECKING:
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.spec.values import Fleet
    from providers.base import Document, Provider

VALID_FOR = timedelta(hours=1)
RETRY_AFTER = timedelta(minutes=5)


async def read_image_versions(
    context: PassContext, observation: FleetObservation
) -> FleetObservation:
    """Add the versions of the followed images to an observation. All fleets of the process share what was read."""
    fleet, observed, shared = (
        observation.fleet,
        observation.observed,
        context.services.image_versions,
    )
    known, now = {} if shared is None else shared, observed.observed_at
    found: dict[str, tuple[str, ...]] = {}
    for pool in fleet.pools:
        if not versions.is_floating(pool.template):
            continue
        image = versions.image_of(pool.template)
        key = versions.image_key(image)
        where = (fleet.ref.subscription.lower(), fleet.ref.location.lower(), key)
        listed, at = known.get(where, (None, None))
        if at is None or abs(now - at) >= (RETRY_AFTER if listed is None else VALID_FOR):
            listed = await _read(fleet, context.provider, image)
            known[where] = (listed, now)
        if listed is not None:
            found[key] = listed
    return replace(observation, observed=replace(observed, image_versions=found))


async def _read(fleet: Fleet, provider: Provider, image: Document) -> tuple[str, ...] | None:
    if not isinstance(provider, ImageVersionReader):
        return None
    try:
        found = await provider.image_versions(fleet.ref, image)
    except ProviderError:
        return None
    # An image without versions would make the fleet forget their ages.
    return tuple(found) if found else None
