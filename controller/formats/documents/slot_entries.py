"""The resources of slots in an observation document."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from pydantic import AwareDatetime, Field

from controller.formats.documents.reading import Shape
from controller.formats.text import time_text
from providers.slots import ResourceState, SlotResource

if TYPE_CHECKING:
    from providers.base import Json


class SlotResourceShape(Shape):
    """A disk, snapshot or NIC of a slot."""

    id: Annotated[str, Field(min_length=1)]
    state: ResourceState
    tags: dict[str, str] = Field(default_factory=dict)
    zone: str | None = None
    used_by: str | None = None
    size_gib: Annotated[int, Field(ge=0)] = 0
    sku: str = ""
    created_at: AwareDatetime | None = None
    last_used_at: AwareDatetime | None = None

    def value(self) -> SlotResource:
        """Return the controller's value."""
        return SlotResource(**dict(self))


def slot_resource_entry(found: SlotResource) -> dict[str, Json]:
    """Return a resource, without what is unknown."""
    entry: dict[str, Json] = {
        "id": found.id,
        "state": str(found.state),
        "tags": dict(found.tags),
        "zone": found.zone,
        "usedBy": found.used_by,
        "sizeGib": found.size_gib,
        "sku": found.sku,
        "createdAt": time_text(found.created_at) if found.created_at else None,
        "lastUsedAt": time_text(found.last_used_at) if found.last_used_at else None,
    }
    return {key: value for key, value in entry.items() if value}
