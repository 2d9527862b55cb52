"""Documents of Microsoft.Network's resources, as they are stored and as they are shown.

Stored are the client's properties without nulls, and values that are assigned once. Values that follow from the
resource itself (``id``, ``type``, ``etag``, ``provisioningState``, also of its children) are only added when it is
shown.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from hashlib import blake2b
from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.errors import ArmError
from providers.emulator.http.ids import tags_in
from providers.simulated.world.documents import copy_document, copy_json

if TYPE_CHECKING:
    from providers.emulator.network.types import Kind

# Read-only properties, which clients may send back. Children with one of these names are stored.
_SHOWN_ONLY = frozenset(
    {
        "provisioningState",
        "resourceGuid",
        "ipConfiguration",
        "ipConfigurations",
        "backendIPConfigurations",
        "networkInterfaces",
        "subnets",
        "virtualMachine",
        "macAddress",
        "ipAddress",
        "ipPrefix",
        "backendIPConfiguration",
    }
)
RULES = ("loadBalancingRules", "inboundNatRules", "outboundRules", "inboundNatPools")
"""Children of a load balancer. Its other children show which of them refer to them."""
ADDRESSES = "loadBalancerBackendAddresses"
_TOP_LEVEL = ("zones", "identity", "extendedLocation", "kind")


def document_to_store(
    kind: Kind, resource_id: str, body: Mapping[str, object], before: Mapping[str, object] | None
) -> dict[str, object]:
    """The document to store for a PUT request. Children that the body omits are kept.

    Raises ``ArmError`` (400) for a child without a name.
    """
    document: dict[str, object] = {
        "name": resource_id.rpartition("/")[2],
        "id": resource_id,
        "type": kind.type,
        "location": body.get("location") or (before or {}).get("location"),
        "properties": _properties_to_store(kind, resource_id, body, before),
    }
    # Recorded: a resource that never had tags has no ``tags`` property.
    tags = tags_in(body)
    if tags is None and "tags" in (before or {}):
        tags = {}
    if tags is not None:
        document["tags"] = tags
    if kind.sku is not None:
        # Clients that ask for a dynamic address without a sku rely on Azure's older default.
        is_dynamic = mapping_in(body, "properties").get("publicIPAllocationMethod") == "Dynamic"
        usual = mapping_in(before or {}, "sku") or {
            **kind.sku,
            **({"name": "Basic"} if is_dynamic else {}),
        }
        document["sku"] = {**usual, **_without_nulls(mapping_in(body, "sku"))}
    return document | {
        name: copy_json(body[name]) for name in _TOP_LEVEL if body.get(name) is not None
    }


def _properties_to_store(
    kind: Kind, resource_id: str, body: Mapping[str, object], before: Mapping[str, object] | None
) -> dict[str, object]:
    former = mapping_in(before or {}, "properties")
    # Clients send back the whole document, including read-only properties. Only lists of children are changes.
    properties = {
        name: value
        for name, value in _without_nulls(mapping_in(body, "properties")).items()
        if name not in _SHOWN_ONLY or kind.child(name) is not None
    }
    for child in kind.children:
        children = mappings_in(properties, child.name)
        if child.name in properties:
            properties[child.name] = [
                child_to_store(f"{resource_id}/{child.name}", entry) for entry in children
            ]
        elif child.name in former:
            properties[child.name] = former[child.name]
    return properties


def child_to_store(collection: str, entry: Mapping[str, object]) -> dict[str, object]:
    """The document to store for a child. Raises ``ArmError`` (400) if it has no name."""
    name = entry.get("name")
    if not isinstance(name, str) or not name:
        raise ArmError(
            400,
            "InvalidRequestFormat",
            f"Cannot parse the request: an entry of '{collection}' has no name.",
        )
    properties = {
        key: value
        for key, value in _without_nulls(mapping_in(entry, "properties")).items()
        if key not in _SHOWN_ONLY and key not in RULES
    }
    if ADDRESSES in properties:
        # The addresses of NICs follow from the NICs.
        own = {"ipAddress", "loadBalancerFrontendIPConfiguration"}
        properties[ADDRESSES] = [
            one
            for one in mappings_in(properties, ADDRESSES)
            if own & mapping_in(one, "properties").keys()
        ]
    others = {key: copy_json(entry[key]) for key in ("zones",) if entry.get(key) is not None}
    return {"name": name, **others, "properties": properties}


def shown(kind: Kind, document: Mapping[str, object]) -> dict[str, object]:
    """The document of a resource, without references to it by others."""
    resource_id = str(document["id"])
    etag = etag_of(document)
    stored_properties = mapping_in(document, "properties")
    state = str(stored_properties.get("provisioningState", "Succeeded"))
    properties: dict[str, object] = {
        "provisioningState": state,
        "resourceGuid": guid(resource_id.lower()),
        **copy_document(kind.defaults),
        **copy_document(stored_properties),
    }
    for child in kind.children:
        if child.name in properties:
            properties[child.name] = [
                child_shown(kind, resource_id, entry, collection=child.name, etag=etag, state=state)
                for entry in mappings_in(properties, child.name)
            ]
    order = ("name", "id", "etag", "type", "location", "tags")
    ordered = {name: document[name] for name in order if name in document}
    rest = {name: value for name, value in document.items() if name not in order}
    return {**ordered, "etag": etag, **rest, "properties": properties}


def child_shown(
    kind: Kind,
    parent_id: str,
    entry: Mapping[str, object],
    *,
    collection: str,
    etag: str,
    state: str,
) -> dict[str, object]:
    """The document of a child, which is the same inside its parent and on its own."""
    child = kind.child(collection)
    defaults = child.defaults if child is not None else {}
    name = str(entry["name"])
    others = {key: value for key, value in entry.items() if key not in {"name", "properties"}}
    return {
        "name": name,
        "id": f"{parent_id}/{collection}/{name}",
        "etag": etag,
        "type": f"{kind.type}/{collection}",
        **others,
        "properties": {
            "provisioningState": state,
            **copy_document(defaults),
            **mapping_in(entry, "properties"),
        },
    }


def etag_of(document: Mapping[str, object]) -> str:
    """The weak etag of a document, which depends on its content."""
    return f'W/"{guid(json.dumps(document, sort_keys=True, default=str))}"'


def guid(seed: str) -> str:
    """An id that depends only on ``seed``."""
    digits = blake2b(seed.encode(), digest_size=16).hexdigest()
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))


def _without_nulls(values: Mapping[str, object]) -> dict[str, object]:
    # The Azure CLI sends null for all values that were not given.
    return {name: _cleaned(value) for name, value in values.items() if value is not None}


def _cleaned(value: object) -> object:
    if isinstance(value, Mapping):
        return _without_nulls(value)
    if isinstance(value, Sequence) and not isinstance(value, str):
        return [_cleaned(entry) for entry in value if entry is not None]
    return value
