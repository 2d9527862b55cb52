"""Collects and looks up all images of some fleets, also those that only their existing VMs have."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.early_warnings import images
from controller.core.model.existing_set import as_it_exists
from controller.engine.observe.early_warnings import look_up_image
from controller.engine.observe.lookups import Lookups
from providers.early_warnings import ImageFacts

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet
    from providers.base import Provider


@dataclass(frozen=True, slots=True)
class ListedImage:
    """An image that a fleet needs, and how many of its VMs were created from it."""

    name: str
    fleet: str
    purposes: tuple[images.Purpose, ...]
    instances: int
    facts: ImageFacts


async def read_inventory(
    fleets: Sequence[tuple[Fleet, Observed]], provider: Provider, known: Lookups | None
) -> tuple[list[ListedImage], list[str]]:
    """Return the images by name and fleet, and why some may be missing among them."""
    lookups = known or Lookups()
    found: list[ListedImage] = []
    for fleet, observed in fleets:
        ref = as_it_exists(fleet, observed.scale_set).ref
        existing = [
            one for member in observed.managed if (one := images.image_of_member(fleet, member))
        ]
        counts = Counter(images.image_name(one).lower() for one in existing)
        uses = [(one.image, one.purpose) for one in images.needed_images(fleet, observed)]
        uses += [(one, images.Purpose.EXISTING_VMS) for one in existing]
        named = [(images.image_name(image).lower(), image, purpose) for image, purpose in uses]
        for key, image in {key: image for key, image, _ in reversed(named)}.items():
            facts = await look_up_image(ref, image, provider, lookups, observed.observed_at)
            purposes = tuple(dict.fromkeys(purpose for other, _, purpose in named if other == key))
            name = images.image_name(image)
            found.append(
                ListedImage(name, fleet.title, purposes, counts[key], facts or ImageFacts(None))
            )
    gaps = [
        f"the earlier template of {fleet.title} is unknown; use the state directory or lease store of its daemon"
        for fleet, observed in fleets
        if images.lacks_earlier_template(fleet, observed)
    ]
    return sorted(found, key=lambda one: (one.name.lower(), one.fleet)), gaps
