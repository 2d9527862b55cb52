"""References to networks, pools and other resources in a request: check them or create what is missing.

Unless the region is strict, all resources exist that a request refers to: they are created at the first reference,
subnets with a NAT gateway. In a resource group that a client created, that is true only of the references in the NICs
that VMs declare.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.documents import mapping_in, mappings_in
from providers.emulator.http.ids import CREATED_BY_CLIENT, same_location
from providers.emulator.http.resource_rules import reference_missing
from providers.emulator.http.routes import segments
from providers.emulator.network.types import BALANCERS, GATEWAYS, KINDS, NAMESPACE, NETWORKS, Kind
from providers.simulated.world.documents import references

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from providers.emulator.http.emulator import Emulator

_BY_NAME = {kind.name.lower(): kind for kind in KINDS}
_GLOBAL = ((NETWORKS, ""), (BALANCERS, "frontendIPConfigurations"))


def resolve_references(
    emulator: Emulator,
    document: Mapping[str, object],
    location: str,
    before: Mapping[str, object] | None = None,
) -> None:
    """Create the missing resources that a resource refers to and did not refer to ``before``.

    Raises ``ArmError`` (400) for those that are not implied, or that are in another region.
    """
    document_id, strict = str(document["id"]), emulator.region.scenario.strict
    former = {one.lower() for one in references(mapping_in(before or {}, "properties"))}
    targets = [
        target
        for target in references(mapping_in(document, "properties"))
        if not target.lower().startswith(f"{document_id.lower()}/") and target.lower() not in former
    ]
    for target in targets:
        is_checked = strict or (_parts(target) is not None and not is_implied(emulator, target))
        if is_checked and (
            not exists(emulator, target) or _is_elsewhere(emulator, target, location)
        ):
            raise reference_missing(target, document_id)
    if not strict:
        create_missing(emulator, targets, location)


def is_implied(emulator: Emulator, resource_id: str) -> bool:
    """Whether a resource is in a group that no client created. Unless the region is strict, it then exists."""
    group = "/".join(resource_id.split("/")[:5])
    return emulator.documents.get(f"{group}/{CREATED_BY_CLIENT}") is None


def _is_elsewhere(emulator: Emulator, target: str, location: str) -> bool:
    found = _parts(target)
    # Peerings and global load balancers refer to other regions.
    if found is None or is_implied(emulator, target) or (found[1], found[2]) in _GLOBAL:
        return False
    parent = emulator.network.get(found[0])
    return parent is not None and not same_location(str(parent["location"]), location)


def create_missing(emulator: Emulator, targets: Iterable[str], location: str) -> None:
    """Create the resources of Microsoft.Network that do not exist."""
    for target in targets:
        found = _parts(target)
        if found is not None and not exists(emulator, target):
            _create(emulator, found, location)


def create_listed(emulator: Emulator) -> None:
    """Create the resources that the scenario of a strict region lists."""
    scenario, location = emulator.region.scenario, emulator.settings.location
    if not scenario.strict:
        return
    with_gateway = {subnet.id.lower() for subnet in scenario.subnets if subnet.nat_gateway}
    for target in (*scenario.resources, *(subnet.id for subnet in scenario.subnets)):
        found = _parts(target)
        parent = None if found is None else emulator.documents.get(found[0])
        if found is None or (parent is not None and _child_of(parent, found)):
            continue
        _create(emulator, found, location, nat_gateway=target.lower() in with_gateway)


def _child_of(parent: Mapping[str, object], found: tuple[str, Kind, str, str]) -> bool:
    _, _, collection, name = found
    entries = mappings_in(mapping_in(parent, "properties"), collection)
    names = {str(entry.get("name", "")).lower() for entry in entries}
    return not collection or name.lower() in names


def exists(emulator: Emulator, target: str) -> bool:
    """Whether a resource or child exists. Those that the scenario lists do."""
    scenario = emulator.region.scenario
    listed = [*scenario.resources, *(subnet.id for subnet in scenario.subnets)]
    if target.lower() in {entry.lower() for entry in listed}:
        return True
    found = _parts(target)
    if found is None:
        return target.lower() in emulator.world.documents
    parent_id, _, collection, name = found
    parent = emulator.network.get(parent_id)
    if parent is None or not collection:
        return parent is not None
    entries = mappings_in(mapping_in(parent, "properties"), collection)
    return any(str(entry.get("name", "")).lower() == name.lower() for entry in entries)


def store_children(emulator: Emulator, kind: Kind, document: Mapping[str, object]) -> None:
    """In a strict region, store the children that VMs can refer to, with their own references."""
    if not emulator.region.scenario.strict:
        return
    for child in kind.children:
        for entry in mappings_in(mapping_in(document, "properties"), child.name):
            note = {"properties": mapping_in(entry, "properties")}
            emulator.documents.put(f"{document['id']}/{child.name}/{entry['name']}", note)


def _parts(target: str) -> tuple[str, Kind, str, str] | None:
    # The resource's id and type, and the collection and name of the child, if it is one.
    parts = segments(target)
    if len(parts) not in {8, 10} or parts[5].lower() != NAMESPACE.lower():
        return None
    kind = _BY_NAME.get(parts[6].lower())
    if kind is None:
        return None
    parent_id = f"/{'/'.join(parts[:8])}"
    if len(parts) == 8:
        return parent_id, kind, "", ""
    child = kind.child(parts[8])
    return (parent_id, kind, child.name, parts[9]) if child is not None else None


def _create(
    emulator: Emulator,
    found: tuple[str, Kind, str, str],
    location: str,
    *,
    nat_gateway: bool = True,
) -> None:
    parent_id, kind, collection, name = found
    document = emulator.documents.get(parent_id) or {
        "name": parent_id.rpartition("/")[2],
        "id": parent_id,
        "type": kind.type,
        "location": location,
        "tags": {},
        "properties": _first_properties(kind, is_listed=emulator.region.scenario.strict),
        **({"sku": dict(kind.sku)} if kind.sku is not None else {}),
    }
    if collection:
        properties = dict(mapping_in(document, "properties"))
        entries = mappings_in(properties, collection)
        child_properties = _child_properties(parent_id, collection)
        if not nat_gateway:
            child_properties.pop("natGateway", None)
        entry = {"name": name, "properties": child_properties}
        properties[collection] = [*entries, entry]
        if collection == "backendAddressPools" and kind is BALANCERS:
            _add_probed_rule(properties, parent_id, name)
        document = {**document, "properties": properties}
    emulator.documents.put(parent_id, document)
    # In a strict region, only listed resources are created, not those that they refer to.
    if not emulator.region.scenario.strict:
        create_missing(emulator, list(references(document["properties"])), location)


def _add_probed_rule(properties: dict[str, object], balancer: str, pool: str) -> None:
    """As in the simulated region, a pool that was not created over ARM gets traffic and has a health probe."""
    name, rules = f"{pool}-tcp", mappings_in(properties, "loadBalancingRules")
    port = 80 + len(rules)
    rule = {
        "protocol": "Tcp",
        "frontendPort": port,
        "backendPort": port,
        "disableOutboundSnat": True,
        "backendAddressPool": {"id": f"{balancer}/backendAddressPools/{pool}"},
        "probe": {"id": f"{balancer}/probes/{name}"},
    }
    probe = {"name": name, "properties": {"protocol": "Tcp", "port": port}}
    properties["probes"] = [*mappings_in(properties, "probes"), probe]
    properties["loadBalancingRules"] = [*rules, {"name": name, "properties": rule}]


def _first_properties(kind: Kind, *, is_listed: bool) -> dict[str, object]:
    if is_listed and kind.child("outboundRules"):
        # As in the simulated region, a load balancer that a scenario lists provides outbound access.
        return {"outboundRules": [{"name": "outbound", "properties": {"protocol": "All"}}]}
    if kind.child("ipConfigurations") is None:
        return {}
    return {"ipConfigurations": [{"name": "ipconfig1", "properties": {"primary": True}}]}


def _child_properties(parent_id: str, collection: str) -> dict[str, object]:
    if collection != "subnets":
        return {}
    base, _, name = parent_id.rpartition("/virtualNetworks/")
    return {
        "addressPrefix": "10.0.0.0/16",
        "natGateway": {"id": f"{base}/{GATEWAYS.name}/{name}-nat"},
    }
