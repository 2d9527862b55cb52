"""ARM ids: the resource group, scale set, VM or location of a request."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers import regions
from providers.base import ScaleSetRef
from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError, group_being_deleted, group_missing
from providers.emulator.http.routes import segments
from providers.simulated.world import error_texts, scale_sets

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

CREATED_BY_CLIENT = "evenkeel/created"
"""Below a resource group: the note that a client created it."""
_NOT_IN_TAG_NAMES = re.compile(r"[<>%&\\?/]")


def ref_in(request: Request, name: str = "", location: str = "") -> ScaleSetRef:
    """The scale set with this name in the request's resource group. An empty name means none."""
    params = request.params
    return ScaleSetRef(params["subscription"], params["group"], name, location)


def set_ref(set_id: str, location: str) -> ScaleSetRef | None:
    """The scale set with this ARM id; None if it is not the id of a scale set."""
    parts = segments(set_id)
    lowered = [part.lower() for part in parts]
    shape = ["subscriptions", "resourcegroups", "providers"]
    if len(parts) != 8 or lowered[0::2][:3] != shape:
        return None
    if lowered[5:7] != ["microsoft.compute", "virtualmachinescalesets"]:
        return None
    return ScaleSetRef(parts[1], parts[3], parts[7], location)


def known_region(location: object, kind: str) -> regions.Region:
    """The region in a body. Raises ``ArmError`` or ``Rejected`` if it does not exist."""
    if not isinstance(location, str) or not location:
        text = "The location property is required for this definition."
        raise ArmError(400, "LocationRequired", text, gateway=True)
    region = regions.region(location)
    if region is None:
        raise error_texts.location_unknown(location, kind, regions.known_locations())
    return region


def same_location(one: str, other: str) -> bool:
    """Whether two names mean the same region, such as ``West Europe`` and ``westeurope``."""
    return "".join(one.split()).casefold() == "".join(other.split()).casefold()


def check_group(emulator: Emulator, request: Request) -> str:
    """Id of the request's resource group. Raises ``ArmError`` (404) if it does not exist in a strict region."""
    scope = ref_in(request).resource_group_id
    if not emulator.group_is_known(scope):
        raise group_missing(request.params["group"])
    return scope


def check_writable(emulator: Emulator, request: Request, location: str) -> str:
    """Id of a resource group in which something will be created or changed.

    Creates the group if it does not exist, unless the region is strict. Raises ``ArmError``: 404 if it does not
    exist, 409 if it is being deleted.
    """
    scope = check_group(emulator, request)
    group = emulator.documents.get(scope)
    if group is None:
        emulator.documents.put(scope, group_document(request, location))
    elif mapping_in(group, "properties").get("provisioningState") == "Deleting":
        raise group_being_deleted(request.params["group"])
    return scope


def group_document(request: Request, location: str) -> dict[str, object]:
    """The document of a resource group."""
    return {
        "id": ref_in(request).resource_group_id,
        "name": request.params["group"],
        "type": "Microsoft.Resources/resourceGroups",
        "location": location,
        "properties": {"provisioningState": "Succeeded"},
    }


def tags_in(body: Mapping[str, object]) -> dict[str, str] | None:
    """The tags in a body. None if it has none, which differs from an empty set of tags.

    Raises ``ArmError`` or ``Rejected`` for tags that Azure refuses.
    """
    sent = body.get("tags")
    if not isinstance(sent, dict):
        return None
    tags = {str(name): "" if value is None else str(value) for name, value in sent.items()}
    scale_sets.check_tags(tags)
    # Azure's own tools write ids into names that begin with ``hidden-``.
    wrong = [
        name for name in tags if _NOT_IN_TAG_NAMES.search(name) and not name.startswith("hidden-")
    ]
    if wrong:
        text = f"The tag names '{', '.join(wrong)}' have reserved characters '<,>,%,&,\\,?,/'. These characters are only allowed for tags that start with the prefix 'hidden, link'."
        raise ArmError(400, "InvalidTagNameCharacters", text, gateway=True)
    return tags
