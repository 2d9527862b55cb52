"""Images of galleries and managed images: those that clients created, and those that the scenario implies.

An implied image in a resource group is answered with 404 and ``x-evenkeel-implied``, as network resources are.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from providers.emulator.compute.image_sources import is_managed_by_client
from providers.emulator.compute.managed_images import IMAGES
from providers.emulator.compute.own_galleries import DEFINITIONS, GALLERIES, VERSIONS
from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_handlers import routes_of
from providers.images import Image, ImageKind
from providers.simulated.world import images
from providers.simulated.world.locks import covers

if TYPE_CHECKING:
    from collections.abc import Callable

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
    """Show an image that the scenario implies, or one of its versions."""
    image = existing_image(emulator, _image(kind, request))
    return Reply(200, _document(emulator, request, image), indented=True)


def list_versions(kind: ImageKind, emulator: Emulator, request: Request) -> Reply:
    """List the versions of an image."""
    image = existing_image(emulator, _image(kind, request))
    found = images.versions(emulator.region.scenario, image, emulator.now)
    rows = [_document(emulator, request, replace(image, version=version)) for version in found]
    return Reply(200, {"value": rows}, indented=True)


def read_own(
    handler: Callable[[Emulator, Request], Reply], emulator: Emulator, request: Request
) -> Reply:
    """Read an image in a resource group or its versions; if a client has not created it, ask the scenario."""
    names = (request.params.get(f"name{depth}") for depth in ("", 1, 2))
    params = {
        name: one for name, one in zip(("gallery", "image", "version"), names, strict=True) if one
    }
    kind = ImageKind.GALLERY if "image" in params else ImageKind.MANAGED
    request = replace(request, params={**request.params, "image": request.params["name"], **params})
    image, scenario = _image(kind, request), emulator.region.scenario
    is_implied = not is_managed_by_client(emulator, image.name) and images.exists(
        scenario, image, emulator.now
    )
    if is_implied and any(covers(image.name, one) for one in scenario.resources):
        is_list = request.path.lower().rstrip("/").endswith("/versions")
        return (list_versions if is_list else get)(kind, emulator, request)
    try:
        return handler(emulator, request)
    except ArmError as refusal:
        refusal.implied = is_implied
        raise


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


def _with_scenario(route: Route) -> Route:
    is_image = route.method == "GET" and "/images/{" in route.pattern
    return replace(route, handler=partial(read_own, route.handler)) if is_image else route


ROUTES = (
    *(
        _with_scenario(route)
        for kind in (IMAGES, GALLERIES, DEFINITIONS, VERSIONS)
        for route in routes_of(kind)
    ),
    *(
        Route("GET", f"{_FORMS[kind][0]}{suffix}", partial(handler, kind))
        for kind in (ImageKind.SHARED_GALLERY, ImageKind.COMMUNITY_GALLERY)
        for suffix, handler in (
            ("", get),
            ("/versions", list_versions),
            ("/versions/{version}", get),
        )
    ),
)
