"""Images of galleries and managed images, for reading only. The scenario determines which exist."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from providers.catalog import Image, ImageKind
from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.simulated.world import images

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_GROUP = "/subscriptions/{subscription}/resourceGroups/{group}/providers/Microsoft.Compute"
_LOCATION = "/subscriptions/{subscription}/providers/Microsoft.Compute/locations/{location}"
_IMAGE = "{gallery}/images/{image}"

# For each kind, the path of an image and its id in an ``imageReference``.
_FORMS = {
    ImageKind.GALLERY: (f"{_GROUP}/galleries/{_IMAGE}",) * 2,
    ImageKind.SHARED_GALLERY: (
        f"{_LOCATION}/sharedGalleries/{_IMAGE}",
        f"/SharedGalleries/{_IMAGE}",
    ),
    ImageKind.COMMUNITY_GALLERY: (
        f"{_LOCATION}/communityGalleries/{_IMAGE}",
        f"/CommunityGalleries/{_IMAGE}",
    ),
    ImageKind.MANAGED: (f"{_GROUP}/images/{{image}}",) * 2,
}


def get(kind: ImageKind, emulator: Emulator, request: Request) -> Reply:
    """Show an image or one of its versions."""
    image = existing_image(emulator, _image(kind, request))
    return Reply(200, _document(emulator, request, image), indented=True)


def list_versions(kind: ImageKind, emulator: Emulator, request: Request) -> Reply:
    """List the versions of an image."""
    image = existing_image(emulator, _image(kind, request))
    found = images.versions(emulator.region.scenario, image, emulator.now)
    rows = [_document(emulator, request, replace(image, version=version)) for version in found]
    return Reply(200, {"value": rows}, indented=True)


def existing_image(emulator: Emulator, image: Image) -> Image:
    """Return the image. Raises ``ArmError`` (404) if it does not exist."""
    if not images.exists(emulator.region.scenario, image, emulator.now):
        version = f" in version '{image.version}'" if image.version else ""
        raise ArmError(404, "NotFound", f"The image '{image.name}' was not found{version}.")
    return image


def _image(kind: ImageKind, request: Request) -> Image:
    version = request.params.get("version", "latest")
    name = _FORMS[kind][1].format(**request.params)
    return Image(kind, name, None if version.lower() == "latest" else version)


def _document(emulator: Emulator, request: Request, image: Image) -> dict[str, object]:
    image_id = image.name if image.version is None else f"{image.name}/versions/{image.version}"
    is_own = image.kind in {ImageKind.GALLERY, ImageKind.MANAGED}
    return {
        "name": image_id.rpartition("/")[2],
        **({"id": image_id} if is_own else {"identifier": {"uniqueId": image_id}}),
        "location": request.params.get("location", emulator.settings.location),
        "properties": {"provisioningState": "Succeeded"} if is_own else {},
    }


ROUTES = (
    *(Route("GET", path, partial(get, kind)) for kind, (path, _) in _FORMS.items()),
    *(
        Route("GET", f"{path}{suffix}", partial(handler, kind))
        for kind, (path, _) in _FORMS.items()
        if kind is not ImageKind.MANAGED
        for suffix, handler in (("/versions", list_versions), ("/versions/{version}", get))
    ),
)
