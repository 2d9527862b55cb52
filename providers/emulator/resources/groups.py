"""Resource groups: create, list, tag, and delete with everything in them."""

from __future__ import annotations

import base64
import json
import re
from itertools import chain
from typing import TYPE_CHECKING

from providers import regions
from providers.emulator.http.async_answers import signed_query
from providers.emulator.http.emulator import GROUP
from providers.emulator.http.errors import (
    ArmError,
    entity_missing,
    group_being_deleted,
    group_missing,
)
from providers.emulator.http.filters import matches, parse_filter
from providers.emulator.http.ids import CREATED_BY_CLIENT, group_document, ref_in, tags_in
from providers.emulator.http.messages import Reply
from providers.emulator.http.paging import paged
from providers.emulator.http.routes import Route
from providers.emulator.resources import group_deletions
from providers.simulated.world import locks
from providers.simulated.world.locks import covers
from providers.simulated.world.scale_sets import check_tags
from providers.url_base64 import decode_url_base64

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

# Recorded: Retry-After 15 on all of 249 answers.
_POLL_SECONDS = 15.0
_MAX_NAME = 90
_LIST_IN_GROUP = re.compile(
    r"/*(?P<scope>/subscriptions/[^/]+/resourceGroups/(?P<name>[^/]+))/(?:resources|providers/[^/]+/[^/]+)/?",
    re.IGNORECASE,
)


def put(emulator: Emulator, request: Request) -> Reply:
    """Create a resource group (201) or change its tags (200)."""
    body = request.document()
    location = _location(body)
    scope = ref_in(request).resource_group_id
    locks.check_write(emulator.world.locks(), scope)
    existing = emulator.documents.get(scope)
    if existing is not None and existing["location"] != location:
        raise _other_location(request.params["group"], str(existing["location"]))
    _check_name(request.params["group"])
    document = group_document(request, location) | _tags(body)
    if existing is not None:
        document |= {"id": existing["id"], "name": existing["name"]}
    if body.get("managedBy"):
        document["managedBy"] = body["managedBy"]
    emulator.documents.put(f"{scope}/{CREATED_BY_CLIENT}", {})
    return Reply(201 if existing is None else 200, emulator.documents.put(scope, document))


def get(emulator: Emulator, request: Request) -> Reply:
    """Show a resource group."""
    return Reply(200, _existing(emulator, request))


def head(emulator: Emulator, request: Request) -> Reply:
    """Check whether a resource group exists: 204 or 404, without a body."""
    found = emulator.documents.get(ref_in(request).resource_group_id)
    return Reply(404 if found is None else 204)


def patch(emulator: Emulator, request: Request) -> Reply:
    """Change the tags of a resource group."""
    document = _existing(emulator, request)
    scope = ref_in(request).resource_group_id
    locks.check_write(emulator.world.locks(), scope)
    return Reply(200, emulator.documents.put(scope, document | _tags(request.document())))


def list_all(emulator: Emulator, request: Request) -> Reply:
    """List the resource groups of a subscription."""
    scope = f"/subscriptions/{request.params['subscription']}"
    wanted = parse_filter(request.query.get("$filter", ""))
    found = {
        str(document["id"]).lower(): document
        for document in emulator.documents.inside(scope, GROUP)
        if matches(document, wanted)
    }
    return paged(emulator, request, list(found), found.__getitem__)


def delete(emulator: Emulator, request: Request) -> Reply:
    """Start to delete a group with everything in it. A lock on, above or inside the group forbids it."""
    _existing(emulator, request)
    scope = ref_in(request).resource_group_id
    _check_locks(emulator, request.path.rstrip("/"), scope)
    group_deletions.start(emulator, scope)
    job = base64.urlsafe_b64encode(
        json.dumps({"jobId": scope}, separators=(",", ":")).encode()
    ).decode()
    return Reply(202, None, _status_headers(emulator, request, job))


def poll(emulator: Emulator, request: Request) -> Reply:
    """Whether a group is still being deleted (202), is gone (200), or could not be deleted (409)."""
    try:
        job = json.loads(decode_url_base64(request.params["operation"]))
        scope = str(job["jobId"])
    except (ValueError, KeyError, TypeError) as error:
        raise entity_missing() from error
    if scope.lower() in emulator.deleting_groups:
        return Reply(202, None, _status_headers(emulator, request, request.params["operation"]))
    group_deletions.check_not_blocked(emulator, scope)
    return Reply(200)


def check_not_deleting(emulator: Emulator, path: str) -> None:
    """Raise ``ArmError`` (409) if a path is in a group that is being deleted."""
    for scope in emulator.deleting_groups:
        if covers(scope, path):
            raise group_being_deleted(path.split("/")[4])


def _status_headers(emulator: Emulator, request: Request, job: str) -> dict[str, str]:
    subscription = request.params["subscription"]
    query = signed_query(subscription, request.api_version, emulator.region.clock.now)
    return {
        "Location": f"{request.origin}/subscriptions/{subscription}/operationresults/{job}{query}",
        "Retry-After": emulator.retry_after(_POLL_SECONDS),
    }


def _check_locks(emulator: Emulator, group_id: str, scope: str) -> None:
    existing_locks = emulator.world.locks()
    locks.check_delete(existing_locks, group_id)
    inside = [lock.scope for lock in existing_locks if covers(scope, lock.scope)]
    if inside:
        raise ArmError(
            409,
            "ScopeLocked",
            f"The scope '{group_id}' cannot perform delete operation because following scope(s) are locked: "
            f"{','.join(repr(lock) for lock in inside)}. Please remove the lock and try again.",
            gateway=True,
        )


def check_listed_group(emulator: Emulator, request: Request, reply: Reply) -> None:
    """Raise ``ArmError`` (404) in place of an empty list of a resource group that nothing has created yet."""
    is_empty = isinstance(reply.body, dict) and reply.body == {"value": []}
    found = _LIST_IN_GROUP.fullmatch(request.path) if is_empty else None
    if found is None or emulator.documents.get(found["scope"]) is not None:
        return
    # The region can also be filled without ARM: by the scenario, or by the simulated provider.
    world, scenario = emulator.world, emulator.region.scenario
    listed = (*scenario.resources, *(subnet.id for subnet in scenario.subnets))
    if not any(covers(found["scope"], one) for one in chain(listed, world.sets, world.documents)):
        refusal = group_missing(found["name"])
        refusal.implied = True
        raise refusal


def _existing(emulator: Emulator, request: Request) -> dict[str, object]:
    found = emulator.documents.get(ref_in(request).resource_group_id)
    if found is None:
        raise group_missing(request.params["group"])
    return found


def _location(body: dict[str, object]) -> str:
    location = body.get("location")
    region = regions.region(location) if isinstance(location, str) else None
    if region is not None:
        return region.location
    if not location:
        text = "The location property is required for this definition."
        raise ArmError(400, "LocationRequired", text, gateway=True)
    raise ArmError(
        400,
        "LocationNotAvailableForResourceGroup",
        f"The provided location '{location}' is not available for resource group. List of available regions is "
        f"'{','.join(regions.known_locations())}'.",
        gateway=True,
    )


def _check_name(group: str) -> None:
    if len(group) > _MAX_NAME or not re.fullmatch(r"[-\w.()]*[-\w()]", group):
        text = (
            f"The provided resource group name '{group}' is invalid. It can have up to {_MAX_NAME} letters, digits, "
            "'-', '_', '(', ')' and '.', and cannot end with '.'."
        )
        raise ArmError(400, "InvalidResourceGroup", text, gateway=True)


def _other_location(group: str, location: str) -> ArmError:
    return ArmError(
        409,
        "InvalidResourceGroupLocation",
        f"Invalid resource group location '{location}'. The Resource group '{group}' already exists in "
        f"location '{location}'.",
        gateway=True,
    )


def _tags(body: dict[str, object]) -> dict[str, object]:
    tags = tags_in(body)
    check_tags(tags or {})
    return {} if tags is None else {"tags": tags}


_GROUP = "/subscriptions/{subscription}/resourceGroups/{group}"

ROUTES = (
    Route("PUT", _GROUP, put),
    Route("GET", _GROUP, get),
    Route("HEAD", _GROUP, head),
    Route("PATCH", _GROUP, patch),
    Route("DELETE", _GROUP, delete),
    Route("GET", "/subscriptions/{subscription}/resourceGroups", list_all),
    Route("GET", "/subscriptions/{subscription}/operationresults/{operation}", poll),
)
