"""The observation document: the state of fleets as the provider reported it, from which a plan can be made later.

``observedAt`` is the time for which such a plan is made. Secrets of VMs are omitted.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, replace
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.observed import Observed
from controller.core.model.set_up import is_being_set_up, is_set_up, parse_set_up
from controller.core.model.snapshots import parse_serials, read_member
from controller.formats.documents.fleet_document import condition_entry
from controller.formats.documents.observation_shape import (
    FleetShape,
    InstanceShape,
    ObservationShape,
)
from controller.formats.documents.old_set_entries import old_set_entry
from controller.formats.documents.reading import FORMAT_VERSION, read_shape
from controller.formats.documents.slot_entries import slot_resource_entry
from controller.formats.redact import ByName
from controller.formats.text import time_text

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence
    from datetime import datetime

    from controller.core.model.conditions import Condition
    from controller.core.model.observed import BackendPool, Member, Serials
    from controller.core.model.set_up import SetUpSerials
    from controller.spec.values import Fleet
    from providers.base import (
        Catalog,
        Extension,
        Failure,
        Json,
        Lock,
        NetworkFacts,
        OrphanedResource,
        ScaleSet,
        ScaleSetRef,
        SizeFacts,
    )
    from providers.patches import PatchResult

_SECRET_KEYS = frozenset(
    {"adminPassword", "customData", "userData", "protectedSettings", "secrets"}
)


def observation_document(
    observed_at: datetime,
    fleets: Mapping[str, Observed],
    *,
    specs: Sequence[Fleet] = (),
    conditions: Mapping[str, Sequence[Condition]] | None = None,
) -> dict[str, Json]:
    """Return the document for observations by fleet name. ``conditions`` are only for information.

    With ``specs``, the catalog of each fleet contains only the sizes that the fleet uses.
    """
    sizes = {fleet.title: _sizes_in_spec(fleet) for fleet in specs}
    return {
        "formatVersion": FORMAT_VERSION,
        "observedAt": time_text(observed_at),
        "fleets": ByName(
            {
                name: _fleet_entry(observed, sizes.get(name))
                | _conditions((conditions or {}).get(name))
                for name, observed in fleets.items()
            }
        ),
    }


def _conditions(found: Sequence[Condition] | None) -> dict[str, Json]:
    return {} if found is None else {"conditions": [condition_entry(one) for one in found]}


def read_observation(text: str, source_name: str, fleets: Iterable[Fleet]) -> dict[str, Observed]:
    """Read a saved observation for the given fleets, and ignore others.

    A fleet that is missing in the document is missing in the result too, which does not mean that it has no VMs.
    Raises ``DocumentError`` for an invalid document.
    """
    document = read_shape(text, source_name, ObservationShape, "an observation document")
    return {
        fleet.title: _observed(fleet.ref, document.fleets[fleet.title], document.observed_at)
        for fleet in fleets
        if fleet.title in document.fleets
    }


def missing_fleet_error(name: str, observed: Mapping[str, Observed]) -> str:
    """Return the error message for a fleet that is missing in an observation."""
    found = ", ".join(observed) or "none of the requested fleets"
    return (
        f"fleet {name} is missing in the observation, which contains {found}. "
        "Observe again with the spec of this fleet, or plan only the others"
    )


def _observed(ref: ScaleSetRef, shape: FleetShape, observed_at: datetime) -> Observed:
    group = shape.group.value() if shape.group else None
    set_tags = group.tags if group else {}
    serials = shape.serials.value() if shape.serials else None
    known = parse_set_up(set_tags.get(tags.SET_UP))
    members = (_member(ref, found, known, observed_at) for found in shape.instances or ())
    return Observed(
        observed_at=observed_at,
        exists=shape.exists,
        members=tuple(sorted(members, key=lambda member: member.name)),
        locks=None if shape.locks is None else tuple(lock.value() for lock in shape.locks),
        serials=serials or parse_serials(set_tags.get(tags.SERIALS)),
        reserved_at=shape.reserved_at or tags.parse_time(set_tags.get(tags.RESERVED_AT)),
        retried_at=tags.parse_time(set_tags.get(tags.RETRIED_AT)),
        scale_set=group,
        catalog=shape.catalog.value() if shape.catalog else None,
        orphans=None
        if shape.leftovers is None
        else tuple(orphan.value() for orphan in shape.leftovers),
        versions_error=shape.templates_error,
        old_set=shape.old_set.value() if shape.old_set else None,
        old_set_error=shape.old_set_error,
        backend_pools={name.lower(): one.value() for name, one in shape.backend_pools.items()},
        missing_images=shape.missing_images,
        slots={key: tuple(one.value() for one in found) for key, found in shape.slots.items()},
    )


def _member(
    ref: ScaleSetRef, shape: InstanceShape, known: SetUpSerials | None, now: datetime
) -> Member:
    instance = shape.value()
    set_up = is_set_up(instance, known, now)
    member = read_member(ref, instance, owned=shape.owned, set_up=set_up)
    fingerprint = shape.fingerprint or member.fingerprint
    is_new = is_being_set_up(instance, known, now)
    return replace(member, fingerprint=fingerprint, listed=shape.listed, is_new=is_new)


def _lock_entry(lock: Lock) -> dict[str, Json]:
    known: dict[str, Json] = {} if lock.is_known else {"isKnown": False}
    named: dict[str, Json] = {"name": lock.name, "notes": lock.notes} if lock.name else {}
    return {"level": str(lock.level), "scope": lock.scope, **known, **named}


def _fleet_entry(observed: Observed, spec_sizes: frozenset[str] | None) -> dict[str, Json]:
    entry: dict[str, Json] = {
        "exists": observed.exists,
        "instances": [_instance_entry(member) for member in observed.members],
        "locks": None if observed.locks is None else [_lock_entry(lock) for lock in observed.locks],
    }
    if observed.serials:
        entry["serials"] = _serials_entry(observed.serials)
    if observed.reserved_at:
        entry["reservedAt"] = time_text(observed.reserved_at)
    if observed.scale_set:
        entry["group"] = _group_entry(observed.scale_set)
    if observed.catalog:
        sizes = None if spec_sizes is None else spec_sizes | _sizes_in_use(observed)
        entry["catalog"] = _catalog_entry(observed.catalog, sizes)
    if observed.orphans is not None:
        entry["leftovers"] = [_orphan_entry(orphan) for orphan in observed.orphans]
    if observed.old_set_error is not None:
        entry["oldSet"] = old_set_entry(observed.old_set) if observed.old_set else None
        entry["oldSetError"] = observed.old_set_error
    return entry | _lifecycle_entries(observed)


def _lifecycle_entries(observed: Observed) -> dict[str, Json]:
    """Return what drains and rollouts depend on, if it was read. Earlier templates may contain secrets and are never saved."""
    entries: dict[str, Json] = {
        "backendPools": ByName(
            {name: _pool_entry(pool) for name, pool in sorted(observed.backend_pools.items())}
        ),
        "missingImages": sorted(observed.missing_images),
        "slots": ByName(
            {key: [*map(slot_resource_entry, found)] for key, found in observed.slots.items()}
        ),
        "templatesError": observed.versions_error,
    }
    return {key: value for key, value in entries.items() if value}


def _pool_entry(pool: BackendPool) -> dict[str, Json]:
    error: dict[str, Json] = {"error": pool.error, "lasting": pool.is_lasting} if pool.error else {}
    return {"enabled": ByName(dict(pool.enabled)), **error}


def _orphan_entry(orphan: OrphanedResource) -> dict[str, Json]:
    entry: dict[str, Json] = {
        "id": orphan.id,
        "kind": str(orphan.kind),
        "tags": dict(orphan.tags),
        "confirmed": orphan.confirmed,
        "usedBy": orphan.used_by,
        "ownerExists": orphan.owner_exists,
        "createdAt": time_text(orphan.created_at) if orphan.created_at else None,
        "ownerCreatedAt": time_text(orphan.owner_created_at) if orphan.owner_created_at else None,
        "osDisk": orphan.os_disk or None,
        "deletedWithNic": orphan.deleted_with_nic or None,
        "deletedVm": orphan.deleted_vm,
        "lastUsedAt": time_text(orphan.last_used_at) if orphan.last_used_at else None,
    }
    optional = ("osDisk", "deletedWithNic", "deletedVm", "lastUsedAt")
    return {key: value for key, value in entry.items() if value is not None or key not in optional}


def _instance_entry(member: Member) -> dict[str, Json]:
    found = member.instance
    entry: dict[str, Json] = {
        "name": found.name,
        "zone": found.zone,
        "faultDomain": found.fault_domain,
        "size": found.size,
        "priority": str(found.priority),
        "provisioningState": str(found.provisioning_state),
        "powerState": str(found.power_state),
        "health": str(found.health),
        "createdAt": time_text(found.created_at) if found.created_at else None,
        "owned": member.owned,
        "tags": dict(found.tags),
        "fingerprint": member.fingerprint,
        "listed": None if member.listed else False,
        "protected": found.protected or None,
        "resources": list(found.resources) or None,
        "failure": _failure_entry(found.failure) if found.failure else None,
        "extensions": None
        if found.extensions is None
        else [_extension_entry(extension) for extension in found.extensions],
        "identities": None if found.identity_ids is None else list(found.identity_ids),
        "imageVersion": found.image_version,
        "maintenanceUntil": time_text(found.maintenance_until) if found.maintenance_until else None,
        "patching": found.is_patching or None,
        "lastPatches": patches_entry(found.last_patches) if found.last_patches else None,
        "document": _without_secrets(found.document) if found.document else None,
    }
    always = ("zone", "faultDomain")
    return {key: value for key, value in entry.items() if value is not None or key in always}


def patches_entry(result: PatchResult) -> dict[str, Json]:
    """Return the result of an installation of patches, without what Azure has not reported."""
    entry: dict[str, Json] = {
        "status": result.status,
        "startedAt": time_text(result.started_at) if result.started_at else None,
        "installed": result.installed,
        "failed": result.failed,
        "pending": result.pending,
        "excluded": result.excluded,
        "notSelected": result.not_selected,
        "error": result.error or None,
    }
    return {key: value for key, value in entry.items() if value is not None}


def _failure_entry(failure: Failure) -> dict[str, Json]:
    at = {"at": time_text(failure.at)} if failure.at else {}
    return {"code": failure.code, "message": failure.message, **at}


def _extension_entry(extension: Extension) -> dict[str, Json]:
    """Return an extension. ``state`` is omitted if the provider does not report it."""
    entry: dict[str, Json] = {"name": extension.name}
    if extension.state is not None:
        entry["state"] = str(extension.state)
    if extension.failure is not None:
        entry["failure"] = _failure_entry(extension.failure)
    return entry


def _serials_entry(serials: Serials) -> dict[str, Json]:
    return {"floor": serials.floor, "next": serials.next}


def _group_entry(group: ScaleSet) -> dict[str, Json]:
    return {
        "etag": group.etag,
        "provisioningState": str(group.provisioning_state),
        "zones": list(group.zones),
        "faultDomainCount": group.fault_domain_count,
        "tags": dict(group.tags),
        "flexible": group.flexible,
        "singlePlacementGroup": group.single_placement_group,
        **({"location": group.location} if group.location else {}),
    }


def _catalog_entry(catalog: Catalog, sizes: Collection[str] | None) -> dict[str, Json]:
    kept = {
        name: facts
        for name, facts in sorted(catalog.sizes.items())
        if sizes is None or name.lower() in sizes
    }
    entry: dict[str, Json] = {
        "location": catalog.location,
        "maxFaultDomains": catalog.max_fault_domains,
        "sizes": {name: _size_entry(facts) for name, facts in kept.items()},
        "quotas": {
            name: {"limit": quota.limit, "used": quota.used}
            for name, quota in sorted(catalog.quotas.items())
        },
    }
    if catalog.network is not None:
        entry["network"] = _network_entry(catalog.network)
    if catalog.unread:
        entry["unread"] = list(catalog.unread)
    return entry


def _network_entry(network: NetworkFacts) -> dict[str, Json]:
    return {
        "subnets": {
            name: {
                "natGateway": facts.nat_gateway,
                "routeTable": facts.route_table,
                "freeAddresses": facts.free_addresses,
            }
            for name, facts in sorted(network.subnets.items())
        },
        "loadBalancers": {
            name: {
                "standard": facts.standard,
                "outbound": facts.outbound,
                "backendPools": sorted(facts.pools),
                **(
                    {"natRules": [asdict(one) for one in facts.nat_rules]}
                    if facts.nat_rules
                    else {}
                ),
            }
            for name, facts in sorted(network.balancers.items())
        },
        "missing": sorted(network.missing),
    }


def _size_entry(facts: SizeFacts) -> dict[str, Json]:
    return {
        "family": facts.family,
        "vcpus": facts.vcpus,
        "memoryGib": facts.memory_gib,
        "zones": sorted(facts.zones),
        "architecture": facts.architecture,
        "spot": facts.spot,
        "premiumStorage": facts.premium_storage,
        "acceleratedNetworking": facts.accelerated_networking,
        "memoryPreserving": facts.memory_preserving,
        "restrictedZones": sorted(facts.restricted_zones),
        "unavailable": facts.unavailable,
        **({"retiresOn": facts.retires_on.isoformat()} if facts.retires_on else {}),
    }


def _sizes_in_spec(fleet: Fleet) -> frozenset[str]:
    return frozenset(size.name.lower() for pool in fleet.pools for size in pool.sizes)


def _sizes_in_use(observed: Observed) -> frozenset[str]:
    return frozenset(member.instance.size.lower() for member in observed.members)


def _without_secrets(value: Json) -> Json:
    if isinstance(value, str) or value is None:
        return value
    if isinstance(value, Mapping):
        kept = {key: part for key, part in value.items() if key not in _SECRET_KEYS}
        return {key: _without_secrets(part) for key, part in kept.items()}
    if isinstance(value, (list, tuple)):
        return [_without_secrets(part) for part in value]
    return value
