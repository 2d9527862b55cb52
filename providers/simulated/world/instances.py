"""VMs: which requests Azure accepts, what is stored, and how the provider interface shows it."""

from __future__ import annotations

from itertools import compress
from typing import TYPE_CHECKING, Any

from providers.base import (
    Document,
    Failure,
    Health,
    Instance,
    PowerState,
    Priority,
    ProvisioningState,
)
from providers.documents import NamedDocument, mapping_in
from providers.patches import PatchResult
from providers.simulated.world import (
    attachments,
    error_texts,
    extensions,
    health,
    maintenance,
    resources,
    scale_sets,
)
from providers.simulated.world.capacity import not_offered, zone_is_down
from providers.simulated.world.documents import copy_document
from providers.simulated.world.lifecycle import AZURE_STATES, INSTALL_PATCHES, Phase
from providers.simulated.world.records import CurrentPhase, InstanceRecord
from providers.sizes import size_facts

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from providers.base import InstanceRequest, ScaleSetRef, SizeFacts
    from providers.documents import Places
    from providers.simulated.world.clock import VirtualClock
    from providers.simulated.world.records import ScaleSetRecord
    from providers.simulated.world.rng import SeededRng
    from providers.simulated.world.scenario import Scenario

    type _Facts = tuple[str, Priority, Phase, int | None, str | None]
    """What a VM adds to its document: size, priority, phase, fault domain and eviction policy."""
    type _Patterns = dict[tuple[int, int, _Facts], tuple[dict[str, object], Places, bool]]
    """The shown pattern, its places, and whether it attaches anything; by stored pattern, scale set and facts."""

# Azure never returns these, so they are not stored.
_SECRETS = ("adminPassword", "customData")
# Reading a member from its enumeration takes five times as long.
_NO_HEALTH, _PATCHING, _SPOT = Health.UNKNOWN, Phase.PATCHING, Priority.SPOT


def check_request(record: ScaleSetRecord, request: InstanceRequest) -> SizeFacts:
    """Raise ``Rejected`` if the request is invalid or does not fit the scale set. Returns the data of its size."""
    facts = size_facts(request.size)
    if facts is not None and not facts.memory_preserving and record.fault_domain_count > 1:
        raise error_texts.size_not_for_flexible(facts.name, record.ref.name)
    if facts is not None:
        scale_sets.check_place(record, request)
    return check_standalone(request)


def check_standalone(request: InstanceRequest) -> SizeFacts:
    """Raise ``Rejected`` if the request is invalid in itself. Returns the data of its size."""
    facts = size_facts(request.size)
    if facts is None:
        raise error_texts.size_unknown(request.size)
    scale_sets.check_tags(request.tags)
    _check_spot(request, facts)
    return facts


def _check_spot(request: InstanceRequest, facts: SizeFacts) -> None:
    if request.priority is Priority.REGULAR:
        if request.eviction_policy is not None:
            raise error_texts.spot_rule(
                "EvictionPolicyCanBeSetOnlyOnAzureSpotVirtualMachines",
                "Eviction policy can be set only on Azure Spot Virtual Machines.",
            )
        return
    if not facts.spot:
        raise error_texts.spot_rule(
            "AzureSpotIsNotSupportedForThisVMSize", "Azure Spot isn't supported for this VM size."
        )
    price = request.max_price
    if price is not None and price != -1 and price <= 0:
        raise error_texts.spot_rule(
            "MaxPriceValueInvalid",
            "Please set the max price to -1 or a value greater than zero.",
        )


def check_member_limit(record: ScaleSetRecord, request: InstanceRequest, members: int) -> None:
    """Raise ``Rejected`` if the scale set has the maximum number of instances."""
    limit = _member_limit(request.document)
    if members >= limit:
        raise error_texts.not_allowed(
            f"The Virtual Machine Scale Set '{record.ref.name}' cannot have more than {limit} Virtual "
            "Machines."
        )


def _member_limit(document: Mapping[str, object]) -> int:
    image = mapping_in(mapping_in(document, "storageProfile"), "imageReference")
    if "/microsoft.compute/images/" in str(image.get("id", "")).lower():
        return scale_sets.MAX_MEMBERS_MANAGED_IMAGE
    return scale_sets.MAX_MEMBERS


def check_offered(ref: ScaleSetRef, request: InstanceRequest, scenario: Scenario) -> None:
    """Raise ``NotOffered`` if the subscription cannot use the size in that zone."""
    if not_offered(scenario, request.size, request.zone):
        raise error_texts.sku_not_available(request.size, ref.location)


def accepted(
    ref: ScaleSetRef, request: InstanceRequest, *, at: float, lag: float, rng: SeededRng
) -> InstanceRecord:
    """The record of a VM whose creation was accepted. Its first phase has not started yet."""
    facts = size_facts(request.size)
    document = _without_secrets(request.document)
    return InstanceRecord(
        ref=ref,
        name=request.name,
        zone=request.zone,
        fault_domain=request.fault_domain,
        size=facts.name if facts is not None else request.size,
        priority=request.priority,
        created_at=at,
        listed_from=at + lag,
        life=CurrentPhase(Phase.CREATING),
        document=document,
        tags=dict(request.tags),
        resources=resources.created_with(ref, request, rng),
        eviction_policy=_eviction_policy(request),
        identity_ids=request.identity_ids,
    )


def _eviction_policy(request: InstanceRequest) -> str | None:
    # Azure: Deallocate is the default for a Spot VM.
    if request.priority is Priority.REGULAR:
        return None
    return request.eviction_policy or "Deallocate"


def _without_secrets(document: Document) -> dict[str, object]:
    kept = copy_document(document)
    # Azure: extensions are separate resources, not properties of a VM.
    kept.pop("extensions", None)
    os_profile = mapping_in(kept, "osProfile")
    if os_profile:
        kept["osProfile"] = {
            name: value for name, value in os_profile.items() if name not in _SECRETS
        }
    return kept


def states(
    record: InstanceRecord, clock: VirtualClock, scenario: Scenario
) -> tuple[ProvisioningState, PowerState]:
    """The provisioning state and the power state of the VM at the clock's time."""
    provisioning, power = AZURE_STATES[record.life.phase]
    now = clock.elapsed
    is_busy = record.updating_until > now or (record.extensions and extensions.is_busy(record, now))
    if is_busy and provisioning is ProvisioningState.SUCCEEDED:
        provisioning = ProvisioningState.UPDATING
    is_down = scenario.zone_outages and zone_is_down(scenario, record.zone, now)
    return provisioning, PowerState.UNKNOWN if is_down else power


def shown(record: InstanceRecord, clock: VirtualClock, scenario: Scenario) -> Instance:
    """The VM as the provider interface shows it at the clock's time."""
    return _shown(record, clock, scenario, {}, {})


def all_shown(
    records: Iterable[InstanceRecord], clock: VirtualClock, scenario: Scenario
) -> tuple[Instance, ...]:
    """The same for many VMs. What follows from a pattern or a time that they share is derived once."""
    derived: _Patterns = {}
    times: dict[float, datetime] = {}
    return tuple([_shown(record, clock, scenario, derived, times) for record in records])


def _shown(
    record: InstanceRecord,
    clock: VirtualClock,
    scenario: Scenario,
    derived: _Patterns,
    times: dict[float, datetime],
) -> Instance:
    provisioning, power = states(record, clock, scenario)
    problem = record.problem
    offer = maintenance.offer(record, scenario, clock.elapsed) if scenario.maintenance else None
    document, attached = _document_and_attached(record, derived)
    parts = {}
    for part in record.resources:
        parts[part.id] = not part.kept
    parts |= attached
    all_ids = tuple(parts)
    if (created_at := times.get(record.created_at)) is None:
        created_at = times[record.created_at] = clock.at(record.created_at)
    # In the order of the fields: with keywords, this call takes twice as long.
    return Instance(
        record.name,
        record.zone,
        record.fault_domain,
        record.size,
        record.priority,
        provisioning,
        power,
        _health(record, power, clock, scenario) if record.extensions else _NO_HEALTH,
        created_at,
        record.tags,
        all_ids,
        Failure(problem.code, problem.message, clock.at(problem.at)) if problem else None,
        False,  # noqa: FBT003 -- protected: only a request of its own shows that
        document,
        extensions.shown(record, clock) if record.extensions else (),
        all_ids if all(parts.values()) else tuple(compress(parts, parts.values())),
        None,  # deletion_failure
        record.image_version,
        None if offer is None else clock.at(offer.at + offer.duration),
        record.life.phase is _PATCHING,
        record.identity_ids,
        record.unique_id if record.priority is _SPOT else None,
        False,  # noqa: FBT003 -- is_brief
        last_patches(record, clock, scenario)
        if record.operations and record.life.phase is not _PATCHING
        else None,
    )


def last_patches(
    record: InstanceRecord, clock: VirtualClock, scenario: Scenario
) -> PatchResult | None:
    """How the last installation of patches on a VM ends. A simulated guest has none to install, unless one is to fail."""
    starts = [one.at for one in record.operations if one.operation == INSTALL_PATCHES]
    if not starts:
        return None
    fails = any(
        fault.instance in {None, record.name} and fault.since <= starts[-1] < fault.until
        for fault in scenario.failed_patches
    )
    status = "Failed" if fails else "Succeeded"
    return PatchResult(status, clock.at(starts[-1]), 0, int(fails), 0, 0, 0)


def _health(
    record: InstanceRecord, power: PowerState, clock: VirtualClock, scenario: Scenario
) -> Health:
    up = record.life.phase in {Phase.RUNNING, Phase.DEGRADED} and power is not PowerState.UNKNOWN
    has_health = up and extensions.reports_health(record, clock.elapsed)
    return health.of(record, scenario, clock.elapsed) if has_health else Health.UNKNOWN


def _document_and_attached(
    record: InstanceRecord, derived: _Patterns
) -> tuple[Mapping[str, Any], dict[str, bool]]:
    """The document that is shown, and what ``attached_to`` finds in it."""
    stored, ref = record.document, record.ref
    facts = (
        record.size,
        record.priority,
        record.life.phase,
        record.fault_domain,
        record.eviction_policy,
    )
    if type(stored) is not NamedDocument:
        return _shown_document(stored, ref, facts), dict(attachments.attached_to(stored))
    key = id(stored.pattern), id(ref), facts
    if (found := derived.get(key)) is None:
        pattern = _shown_document(stored.pattern, ref, facts)
        kept = (name for name, part in stored.pattern.items() if pattern.get(name) is part)
        places: Places = {name: stored.places[name] for name in kept if name in stored.places}
        found = derived[key] = pattern, places, any(attachments.attached_to(stored.pattern))
    pattern, places, has_attached = found
    attached = dict(attachments.attached_to(stored)) if has_attached else {}
    return NamedDocument(pattern, places, stored.name), attached


def _shown_document(
    stored: Mapping[str, object], ref: ScaleSetRef, facts: _Facts
) -> dict[str, object]:
    size, priority, phase, fault_domain, eviction_policy = facts
    document = dict(stored)
    # Azure shows user data only on request.
    document.pop("userData", None)
    document["hardwareProfile"] = {"vmSize": size}
    document["priority"] = priority.value
    if ref.name:
        document["virtualMachineScaleSet"] = {"id": ref.id}
    document["provisioningState"] = AZURE_STATES[phase][0].value
    if fault_domain is not None:
        document["platformFaultDomain"] = fault_domain
    if eviction_policy is not None:
        document["evictionPolicy"] = eviction_policy
    return document
