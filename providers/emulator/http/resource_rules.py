"""Rules for resources of several types: names, zones, and locations."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.document_store import state_of
from providers.emulator.http.errors import ArmError
from providers.emulator.http.ids import same_location

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers import regions

# "Naming rules and restrictions for Azure resources". Letters of other alphabets count as letters.
_NAME = re.compile(r"\w([\w.-]{0,78}\w)?")


def invalid(target: str, message: str) -> ArmError:
    """Compute's error for the value of a parameter."""
    return ArmError(400, "InvalidParameter", message, target=target)


def not_allowed(message: str, target: str | None = None) -> ArmError:
    """Compute's error for a request that does not fit the state or size of a resource."""
    return ArmError(409, "OperationNotAllowed", message, target=target)


def not_emulated(what: str) -> ArmError:
    """The error for something that Azure does and the emulator does not. Clients do not retry it."""
    return ArmError(400, "NotEmulated", f"The emulator does not support {what}.")


def check_not_deleted(document: Mapping[str, object] | None) -> None:
    """Raise ``ArmError`` (409) if a resource is being deleted. The text is assumed."""
    if document and state_of(document) == "Deleting":
        raise not_allowed(
            f"'{document['name']}' cannot be changed since it is marked for deletion."
        )


def reference_missing(target: str, user: str) -> ArmError:
    """The error for a reference to a resource that does not exist in the region of ``user``."""
    return ArmError(
        400,
        "InvalidResourceReference",
        f"Resource {target} referenced by resource {user} was not found. Please make sure that the referenced "
        "resource exists, and that both resources are in the same region.",
    )


def check_compute_name(name: str, target: str, longest: int = 80) -> None:
    """Raise ``ArmError`` (400) if a new VM or disk cannot have this name."""
    if len(name) > longest or not _NAME.fullmatch(name):
        raise invalid(
            target,
            f"The entity name '{name}' is invalid. It can have up to {longest} letters, digits, periods, hyphens "
            "and underscores, and must begin and end with a letter, digit or underscore.",
        )


def check_network_name(name: str) -> None:
    """Raise ``ArmError`` (400) if a resource of Microsoft.Network or its child cannot have this name."""
    if not _NAME.fullmatch(name):
        raise ArmError(
            400,
            "InvalidResourceName",
            f"Resource name {name} is invalid. The name can be up to 80 characters long. It must begin with a word "
            "character, and it must end with a word character or with '_'. The name may contain word characters or "
            "'.', '-', '_'.",
        )


def check_zones(resource_id: str, zones: object, region: regions.Region) -> None:
    """Raise ``ArmError`` (400) if a region does not have these zones. The code is from memory."""
    wanted = [str(zone) for zone in zones] if isinstance(zones, list) else []
    if not set(wanted) <= set(region.zones):
        raise ArmError(
            400,
            "InvalidAvailabilityZone",
            f"The zone(s) '{','.join(wanted)}' for resource '{resource_id.rpartition('/providers/')[2]}' is not "
            f"supported. The supported zones for location '{region.location}' are '{','.join(region.zones)}'",
            gateway=True,
        )


def check_location(before: Mapping[str, object] | None, location: str) -> None:
    """Raise ``ArmError`` (409) if a resource exists in another location."""
    if before is None or same_location(str(before["location"]), location):
        return
    raise ArmError(
        409,
        "InvalidResourceLocation",
        f"The resource '{before['name']}' already exists in location '{before['location']}' in resource group "
        f"'{str(before['id']).split('/')[4]}'. A resource with the same name cannot be created in location "
        f"'{location}'. Please select a new resource name.",
        gateway=True,
    )


def changed_children(
    document: Mapping[str, object], before: Mapping[str, object], collection: str
) -> list[tuple[str, Mapping[str, object]]]:
    """Name and properties of the children of a network resource that are new or differ from those in ``before``."""
    former = mappings_in(mapping_in(before, "properties"), collection)
    entries = mappings_in(mapping_in(document, "properties"), collection)
    return [
        (str(one["name"]), mapping_in(one, "properties")) for one in entries if one not in former
    ]
