"""What an ARM ``imageReference`` names, and how a provider looks up images."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.base import Document, ScaleSetRef


_LATEST = "latest"
_VERSIONED = re.compile(r"(.*/images/[^/]+)/versions/([^/]+)", re.IGNORECASE)


class ImageKind(Enum):
    """Where an image comes from. Only a managed image has no versions."""

    MARKETPLACE = auto()
    GALLERY = auto()
    SHARED_GALLERY = auto()
    COMMUNITY_GALLERY = auto()
    MANAGED = auto()


@dataclass(frozen=True, slots=True)
class Image:
    """An image. ``name`` is ``publisher:offer:sku`` or its id without a version; ``version`` None means the latest."""

    kind: ImageKind
    name: str
    version: str | None = None


_ID_FIELDS = {
    "id": ImageKind.GALLERY,
    "sharedGalleryImageId": ImageKind.SHARED_GALLERY,
    "communityGalleryImageId": ImageKind.COMMUNITY_GALLERY,
}


def parse_image(reference: Mapping[str, object]) -> Image | None:
    """The image of an ``imageReference``; None if it names none."""
    for key, kind in _ID_FIELDS.items():
        if reference.get(key):
            return _by_id(kind, str(reference[key]).rstrip("/"))
    parts = [str(reference.get(key) or "") for key in ("publisher", "offer", "sku")]
    if not all(parts):
        return None
    version = _exact(str(reference.get("version") or _LATEST))
    return Image(ImageKind.MARKETPLACE, ":".join(parts), version)


def _by_id(kind: ImageKind, image_id: str) -> Image:
    if kind is ImageKind.GALLERY and "/galleries/" not in image_id.lower():
        return Image(ImageKind.MANAGED, image_id)
    found = _VERSIONED.fullmatch(image_id)
    return Image(kind, image_id) if found is None else Image(kind, found[1], _exact(found[2]))


def _exact(version: str) -> str | None:
    return None if version.lower() == _LATEST else version


@runtime_checkable
class ImageReader(Protocol):
    """A provider that can look up images. Providers need not have this method."""

    async def image_exists(self, ref: ScaleSetRef, image: Document) -> bool | None:
        """Whether instances can be created from an ARM ``imageReference``; None if that cannot be read."""
        ...


@runtime_checkable
class ImageVersionReader(Protocol):
    """A provider that can list the versions of images. Providers need not have this method."""

    async def image_versions(self, ref: ScaleSetRef, image: Document) -> Sequence[str] | None:
        """Return all versions that ``latest`` chooses from in the scale set's region; None if that cannot be read."""
        ...
