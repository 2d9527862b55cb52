"""What early warnings read from a cloud: the end of images, and reserved capacity."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import date

    from providers.base import Document, ScaleSetRef


@dataclass(frozen=True, slots=True)
class CapacityReservation:
    """Capacity for VMs of one size in a zone, or in the region (None). ``instances``: ARM ids in lower case of those that use it."""

    size: str
    zone: str | None
    capacity: int
    instances: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class ImageFacts:
    """Whether VMs can be created from an image; None if the cloud will not tell, as without the permission.

    From ``deprecated_on``, the marketplace refuses new VMs. ``end_of_life`` is a date that the owner of a gallery has announced.
    """

    exists: bool | None
    deprecated_on: date | None = None
    end_of_life: date | None = None


@runtime_checkable
class ExpiryReader(Protocol):
    """A provider that can read what early warnings need. Providers need not have these methods.

    They return None after a failure, because an error such as ``Throttled`` would stop all work on a fleet.
    """

    async def image_facts(self, ref: ScaleSetRef, image: Document) -> ImageFacts | None:
        """Read whether an ARM ``imageReference`` can be used in the scale set's region, and until when."""
        ...

    async def capacity_reservations(
        self, ref: ScaleSetRef, group: str
    ) -> Sequence[CapacityReservation] | None:
        """List the reservations of a capacity reservation group."""
        ...
