"""Reads which versions the images have that fleets follow."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.rollout import versions
from providers.errors import ProviderError
from providers.images import ImageVersionReader

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.engine.services import KnownVersions
    from controller.spec.values import Fleet
    from providers.base import Document, Provider

VALID_FOR = timedelta(hours=1)
RETRY_AFTER = timedelta(minutes=5)


async def read_image_versions(
    fleet: Fleet, provider: Provider, observed: Observed, known: KnownVersions | None
) -> Observed:
    """Add the versions of the followed images to an observation. ``known`` is shared by all fleets of the process."""
    known, now = {} if known is None else known, observed.observed_at
    found: dict[str, tuple[str, ...]] = {}
    for pool in (one for one in fleet.pools if versions.is_floating(one.template)):
        image = versions.image_of(pool.template)
        key = versions.image_key(image)
        where = (fleet.ref.subscription.lower(), fleet.ref.location.lower(), key)
        listed, at = known.get(where, (None, None))
        if at is None or abs(now - at) >= (RETRY_AFTER if listed is None else VALID_FOR):
            listed = await _read(fleet, provider, image)
            known[where] = (listed, now)
        if listed is not None:
            found[key] = listed
    return replace(observed, image_versions=found)


async def _read(fleet: Fleet, provider: Provider, image: Document) -> tuple[str, ...] | None:
    if not isinstance(provider, ImageVersionReader):
        return None
    try:
        found = await provider.image_versions(fleet.ref, image)
    except ProviderError:
        return None
    # An image without versions would make the fleet forget their ages.
    return tuple(found) if found else None
