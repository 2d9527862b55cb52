"""Images and their versions. Every image and version exists, unless the scenario deletes it or publishes it later."""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING

from providers.documents import mapping_in
from providers.images import ImageKind, parse_image
from providers.simulated.world import error_texts

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.images import Image
    from providers.simulated.world.scenario import ImageChange, Scenario

_FIRST_GALLERY_VERSION = "1.0.0"


def image_of(document: Mapping[str, object]) -> Image | None:
    """The image in the ARM properties of a VM; None if they name none."""
    return parse_image(mapping_in(mapping_in(document, "storageProfile"), "imageReference"))


def first_version(image: Image) -> str:
    """The version that an image has from the start. It is invented, but always the same for the same image."""
    if image.kind is not ImageKind.MARKETPLACE:
        return _FIRST_GALLERY_VERSION
    seed = image.name.lower()
    day = int(blake2b(seed.encode(), digest_size=2).hexdigest(), 16) % 28 + 1
    sku = image.name.rpartition(":")[2]
    found = [part for part in sku.replace("_", "-").split("-") if part[:2].isdigit()]
    major = found[0].rstrip("lts").strip(".") if found else "1.0"
    return f"{major}.202610{day:02d}0"


def versions(scenario: Scenario, image: Image, at: float) -> list[str]:
    """The versions that ``latest`` chooses from, in the order in which they were published."""
    found = [first_version(image)]
    for change in _changes(scenario, image):
        if change.at <= at:
            found = [one for one in found if change.version not in {None, one}]
            if not change.delete and change.version is not None:
                found.append(change.version)
    return found


def exists(scenario: Scenario, image: Image, at: float) -> bool:
    """Whether VMs can be created from an image."""
    if image.version is None:
        return bool(versions(scenario, image, at))
    changes = [one for one in _changes(scenario, image) if one.version in {None, image.version}]
    past = [one for one in changes if one.at <= at]
    if past:
        return not past[-1].delete
    return not changes or changes[0].delete


def resolve(
    scenario: Scenario, document: Mapping[str, object], location: str, at: float
) -> str | None:
    """The exact version for a new VM; None if its image has no versions. Raises ``NotFound``."""
    image = image_of(document)
    if image is None:
        return None
    if not exists(scenario, image, at):
        raise error_texts.image_missing(image, location)
    if image.kind is ImageKind.MANAGED:
        return None
    return image.version or versions(scenario, image, at)[-1]


def _changes(scenario: Scenario, image: Image) -> list[ImageChange]:
    name = image.name.lower()
    found = [one for one in scenario.images if one.image is None or one.image.lower() == name]
    return sorted(found, key=lambda change: change.at)
