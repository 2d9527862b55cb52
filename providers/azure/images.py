"""Whether, and how long, VMs can be created from an image: of the marketplace, of a gallery of any kind, or a managed image."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import replace
from datetime import date
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

import msgspec

from providers.azure.http.errors import error_of
from providers.azure.network import IMPLIED
from providers.azure.paging import read_list
from providers.azure.reading import COMPUTE_API
from providers.azure.views import decode
from providers.documents import mapping_in, mappings_in
from providers.early_warnings import ImageFacts
from providers.errors import Forbidden, NotFound, ProviderError
from providers.images import ImageKind, parse_image

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from providers.azure.http.pipeline import Connection
    from providers.azure.http.responses import Answer
    from providers.base import Document, ScaleSetRef
    from providers.images import Image

GALLERY_API = "2023-07-03"

_PUBLIC_ID = re.compile(r"/(?:shared|community)galleries/([^/]+)/images/([^/]+)", re.IGNORECASE)
_COLLECTIONS = {
    ImageKind.SHARED_GALLERY: "sharedGalleries",
    ImageKind.COMMUNITY_GALLERY: "communityGalleries",
}
_UNKNOWN_PATH = frozenset({"InvalidResourceType", "InvalidResourceNamespace"})
"""Codes of a 404 that is about the request, not about the image."""


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[dict[str, Any]]
    next_link: str | None = None


async def image_exists(
    connection: Connection, ref: ScaleSetRef, reference: Document
) -> bool | None:
    """Whether an ``imageReference`` can be used in the scale set's region; None if that cannot be read."""
    image = parse_image(reference)
    path = None if image is None else _path(ref, image)
    if image is None or path is None:
        return None
    try:
        return await _exists(connection, ref.location, image, path)
    except NotFound as error:
        return None if error.code in _UNKNOWN_PATH else False
    except ProviderError:
        return None


async def image_facts(
    connection: Connection, ref: ScaleSetRef, reference: Document
) -> ImageFacts | None:
    """Read whether an image exists, and its announced dates; None after a failure that may pass."""
    image = parse_image(reference)
    path = None if image is None else _path(ref, image)
    if image is None or path is None:
        return ImageFacts(None)
    try:
        if image.kind is ImageKind.MARKETPLACE and image.version is None:
            return await _latest_facts(connection, ref.location, image, path)
        return await _facts(connection, ref.location, image, path)
    except NotFound as error:
        return ImageFacts(None if error.code in _UNKNOWN_PATH else False)
    except Forbidden:
        return ImageFacts(None)
    except ProviderError:
        return None


async def _latest_facts(connection: Connection, region: str, image: Image, path: str) -> ImageFacts:
    """If the newest version in the marketplace is to be deprecated, the whole plan is."""
    query = {"api-version": COMPUTE_API, "$expand": "properties/imageDeprecationStatus"}
    answer = await connection.get(f"{path}/versions", query, region=region)
    rows = decode(answer.body, list[dict[str, Any]])
    listed = {str(row["name"]): row for row in rows if row.get("name") and _is_usable(row, region)}
    if not listed:
        return ImageFacts(exists=False)
    newest = max(listed, key=lambda name: [int(part) for part in re.findall(r"\d{1,18}", name)])
    if status := mapping_in(mapping_in(listed[newest], "properties"), "imageDeprecationStatus"):
        return ImageFacts(
            exists=True, deprecated_on=_earliest([status], "scheduledDeprecationTime")
        )
    try:
        found = await _facts(connection, region, replace(image, version=newest), path)
    except NotFound:
        return ImageFacts(exists=True)
    # A publisher may withdraw only that version.
    return found if found.exists or len(listed) == 1 else ImageFacts(exists=True)


async def _facts(connection: Connection, region: str, image: Image, path: str) -> ImageFacts:
    is_gallery = image.kind not in {ImageKind.MARKETPLACE, ImageKind.MANAGED}
    query = {"api-version": GALLERY_API if is_gallery else COMPUTE_API}
    paths = [path] if image.kind is not ImageKind.MARKETPLACE else []
    paths += [f"{path}/versions/{quote(image.version, safe='')}"] if image.version else []
    documents = []
    for one in paths:
        answer = await _read(connection, one, query, region)
        documents.append({} if answer is None else decode(answer.body, dict[str, Any]))
    exists = all(_is_usable(one, region) for one in documents)
    if exists and is_gallery and image.version is None and documents[0]:
        exists = await _has_latest(connection, region, image, path)
    parts = [mapping_in(one, "properties") for one in documents]
    parts += [mapping_in(one, "publishingProfile") for one in parts]
    status = [mapping_in(one, "imageDeprecationStatus") for one in parts]
    return ImageFacts(
        exists, _earliest(status, "scheduledDeprecationTime"), _earliest(parts, "endOfLifeDate")
    )


def _earliest(parts: Iterable[Mapping[str, object]], key: str) -> date | None:
    days = []
    for one in parts:
        with suppress(ValueError):
            days.append(date.fromisoformat(str(one.get(key))[:10]))
    return min(days, default=None)


async def image_versions(
    connection: Connection, ref: ScaleSetRef, reference: Document
) -> list[str] | None:
    """List the versions that ``latest`` chooses from; None if the image has no versions. Raises ``ProviderError``."""
    image, region = parse_image(reference), ref.location
    path = None if image is None else _path(ref, image)
    if image is None or path is None or image.kind is ImageKind.MANAGED:
        return None
    if image.kind is ImageKind.MARKETPLACE:
        answer = await connection.get(
            f"{path}/versions", {"api-version": COMPUTE_API}, region=region
        )
        rows = decode(answer.body, list[dict[str, Any]])
    else:
        query, name = {"api-version": GALLERY_API}, f"the versions of {image.name}"
        rows = [
            *await read_list(connection, f"{path}/versions", query, _Page, region=region, name=name)
        ]
    return [
        str(row["name"])
        for row in rows
        if row.get("name") and _is_usable(row, region) and not _is_excluded_from_latest(row, region)
        # A version that is still being replicated, or has failed, cannot be used.
        if mapping_in(row, "properties").get("provisioningState") not in {"Creating", "Failed"}
    ]


async def _exists(connection: Connection, region: str, image: Image, path: str) -> bool:
    is_gallery = image.kind not in {ImageKind.MARKETPLACE, ImageKind.MANAGED}
    query = {"api-version": GALLERY_API if is_gallery else COMPUTE_API}
    if image.kind is ImageKind.MANAGED or image.version is not None:
        version = "" if image.version is None else f"/versions/{quote(image.version, safe='')}"
        answer = await _read(connection, f"{path}{version}", query, region)
        return answer is None or _is_usable(decode(answer.body, dict[str, Any]), region)
    if not is_gallery:
        answer = await connection.get(f"{path}/versions", {**query, "$top": "1"}, region=region)
        return bool(decode(answer.body, list[dict[str, Any]]))
    # A missing list could also be an incomplete one, so the image itself is read first.
    if await _read(connection, path, query, region) is None:
        return True
    return await _has_latest(connection, region, image, path)


async def _has_latest(connection: Connection, region: str, image: Image, path: str) -> bool:
    query, name = {"api-version": GALLERY_API}, f"the versions of {image.name}"
    rows = await read_list(connection, f"{path}/versions", query, _Page, region=region, name=name)
    return any(
        _is_usable(row, region) and not _is_excluded_from_latest(row, region) for row in rows
    )


async def _read(
    connection: Connection, path: str, query: Mapping[str, str], region: str
) -> Answer | None:
    """Read an image; None if an emulator says that it exists as soon as a VM refers to it."""
    answer = await connection.get_any(path, query, region=region)
    if answer.is_success:
        return answer
    if answer.headers.get(IMPLIED):
        return None
    raise error_of(answer, mutation=False, now=connection.clock.now)


def _path(ref: ScaleSetRef, image: Image) -> str | None:
    """The path of an image without its version; None if its name has no valid form."""
    base = f"/subscriptions/{ref.subscription}/providers/Microsoft.Compute/locations/{ref.location}"
    if image.kind is ImageKind.MARKETPLACE:
        publisher, offer, sku = (quote(part, safe="") for part in image.name.split(":", 2))
        return f"{base}/publishers/{publisher}/artifacttypes/vmimage/offers/{offer}/skus/{sku}"
    if image.kind not in _COLLECTIONS:
        return quote(image.name) if image.name.lower().startswith("/subscriptions/") else None
    found = _PUBLIC_ID.fullmatch(image.name)
    if found is None:
        return None
    return f"{base}/{_COLLECTIONS[image.kind]}/{quote(found[1])}/images/{quote(found[2])}"


def _is_usable(version: Mapping[str, Any], region: str) -> bool:
    properties = mapping_in(version, "properties")
    targets = mappings_in(mapping_in(properties, "publishingProfile"), "targetRegions")
    return (
        properties.get("provisioningState") != "Deleting"
        and mapping_in(properties, "imageDeprecationStatus").get("imageState") != "Deprecated"
        and (not targets or any(_is_region(one, region) for one in targets))
    )


def _is_excluded_from_latest(version: Mapping[str, Any], region: str) -> bool:
    """Whether its publisher has excluded a version everywhere, or in this region."""
    properties = mapping_in(version, "properties")
    profile = mapping_in(properties, "publishingProfile") or properties
    here = (one for one in mappings_in(profile, "targetRegions") if _is_region(one, region))
    return any(one.get("excludeFromLatest") for one in (profile, *here))


def _is_region(target: Mapping[str, Any], region: str) -> bool:
    # Galleries show the display names of regions, such as "West Europe".
    return str(target.get("name")).replace(" ", "").lower() == region.replace(" ", "").lower()
