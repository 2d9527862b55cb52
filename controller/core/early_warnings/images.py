"""Which images a fleet needs and for what, and which of them are gone or will be."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.early_warnings.findings import (
    IMAGE_MISSING,
    RETIRING,
    Finding,
    by_date,
    unknown,
)
from controller.core.model.phrases import of_pool
from controller.core.model.tags import created_from
from controller.core.rollout import versions
from controller.core.rollout.progress import State, key_of_pool, read_progress
from providers.documents import mapping_in
from providers.images import ImageKind, parse_image

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import date

    from controller.core.model.observed import Member, Observed
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool
    from providers.base import Document
    from providers.early_warnings import ImageFacts

NOTICE = timedelta(days=90)


class Purpose(StrEnum):
    """What an image is needed for."""

    NEW_VMS = "NewVMs"
    ROLLBACK = "Rollback"
    EXISTING_VMS = "ExistingVMs"


@dataclass(frozen=True, slots=True)
class ImageUse:
    """An ARM ``imageReference`` that a pool needs.

    ``has_fallback``: without it, new VMs get the latest version. ``is_replaced``: only undoing a finished rollout needs it,
    so deleting it is no reason for a warning.
    """

    image: Document
    pool: str
    purpose: Purpose
    has_fallback: bool = False
    is_replaced: bool = False


def image_name(reference: Document) -> str:
    """Return the URN of a marketplace image or the id of another one, with its version."""
    image = parse_image(reference)
    if image is None or image.kind is ImageKind.MANAGED:
        return image.name if image else ""
    separator = ":" if image.kind is ImageKind.MARKETPLACE else "/versions/"
    return f"{image.name}{separator}{image.version or 'latest'}"


def needed_images(fleet: Fleet, observed: Observed) -> list[ImageUse]:
    """Return the images from which VMs may be created."""
    pools = () if fleet.absent else fleet.pools
    return [one for pool in pools for one in _needed(fleet, observed, pool) if one.image]


def _needed(fleet: Fleet, observed: Observed, pool: Pool) -> Iterator[ImageUse]:
    yield ImageUse(versions.image_of(pool.template), pool.name, Purpose.NEW_VMS)
    progress = _progress(fleet, observed, pool)
    if progress is None:
        return
    is_current = versions.has_digest(versions.version_of(pool), progress.target)
    if is_current and progress.image and versions.is_floating(pool.template):
        image = versions.image_of(pool.template, progress.image)
        yield ImageUse(image, pool.name, Purpose.NEW_VMS, has_fallback=True)
    digest, version = _earlier(pool, progress)
    if digest and (earlier := versions.find_version(observed.versions, digest)):
        image = versions.image_of(earlier.template, version)
        is_over = is_current and progress.state is State.DONE
        yield ImageUse(image, pool.name, Purpose.ROLLBACK, is_replaced=is_over)


def _progress(fleet: Fleet, observed: Observed, pool: Pool) -> Progress | None:
    return read_progress(observed).get(key_of_pool(pool.name)) if fleet.update.rolling else None


def _earlier(pool: Pool, progress: Progress) -> tuple[str, str]:
    """Return the digest and the image version that a pool can return to; empty if there are none."""
    is_edited = not versions.has_digest(versions.version_of(pool), progress.target)
    if is_edited and progress.state in {State.IDLE, State.DONE}:
        return progress.target, progress.image
    return (progress.good, progress.good_image) if progress.has_earlier else ("", "")


def lacks_earlier_template(fleet: Fleet, observed: Observed) -> bool:
    """Whether a pool can return to a template that this process does not know, and so to an unknown image."""
    recorded = ((pool, _progress(fleet, observed, pool)) for pool in fleet.pools)
    digests = (_earlier(pool, progress)[0] for pool, progress in recorded if progress)
    return not fleet.absent and any(
        one and versions.find_version(observed.versions, one) is None for one in digests
    )


def image_of_member(fleet: Fleet, member: Member) -> Document:
    """Return the image that a VM was created from, with its exact version if that is known; empty if it has none."""
    storage = mapping_in(member.instance.document or {}, "storageProfile")
    reference = mapping_in(storage, "imageReference")
    if not reference:
        own = (
            one.template for one in fleet.pools if created_from(one.template, member.fingerprint)
        )
        template = member.template or next(own, None)
        reference = versions.image_of(template) if template else {}
    image, version = parse_image(reference), member.instance.image_version
    if image is None or image.kind is ImageKind.MANAGED or not version:
        return reference if image else {}
    if image.kind is ImageKind.MARKETPLACE:
        return {
            **{key: reference[key] for key in ("publisher", "offer", "sku")},
            "version": version,
        }
    keys = ("id", "sharedGalleryImageId", "communityGalleryImageId")
    return {next(key for key in keys if reference.get(key)): f"{image.name}/versions/{version}"}


def image_findings(use: ImageUse, facts: ImageFacts | None, today: date) -> Iterator[Finding]:
    """Warn of an image that is gone or will be. ``facts`` is None if the lookup has failed."""
    name = f"image {image_name(use.image)}"
    if facts is None:
        yield from (unknown(RETIRING, name), unknown(IMAGE_MISSING, name))
    elif facts.exists is False:
        words = f"{name} is deleted, deprecated or not in this region; {_effect(use)}"
        yield Finding(IMAGE_MISSING, IMAGE_MISSING, of_pool(use.pool, words))
    elif facts.deprecated_on and facts.deprecated_on - today <= NOTICE:
        when = by_date(facts.deprecated_on, today, "will be deprecated", "was deprecated")
        words = f"{name} {when}; from then on {_effect(use)}"
        yield Finding(RETIRING, "ImageRetiring", of_pool(use.pool, words))
    elif facts.end_of_life and facts.end_of_life - today <= NOTICE:
        when = by_date(
            facts.end_of_life, today, "reaches its end of life", "reached its end of life"
        )
        words = f"{name} {when}; its owner may delete it, and then {_effect(use)}"
        yield Finding(RETIRING, "ImageRetiring", of_pool(use.pool, words))


def _effect(use: ImageUse) -> str:
    if use.purpose is Purpose.ROLLBACK:
        return "no VM can be created from the earlier template"
    if use.has_fallback:
        return "new VMs get the latest version, which was not tried"
    return "no VM can be created until the template names another image"
