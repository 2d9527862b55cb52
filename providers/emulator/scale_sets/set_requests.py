"""Parses the body of a PUT or PATCH request for a scale set."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from providers.base import ScaleSetRequest
from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError, property_fixed, required
from providers.emulator.http.ids import tags_in
from providers.emulator.scale_sets.set_bodies import SetModel, properties_to_store
from providers.simulated.world import error_texts, scale_sets
from providers.simulated.world.documents import copy_document
from providers.sizes import size_facts

if TYPE_CHECKING:
    from providers import regions
    from providers.simulated.world.records import ScaleSetRecord


@dataclass(frozen=True, slots=True)
class WantedSet:
    """A requested scale set: the part that the region stores, and the part that the emulator stores."""

    request: ScaleSetRequest
    model: SetModel
    is_uniform: bool = False


def wanted_set(
    body: Mapping[str, object],
    before: tuple[ScaleSetRecord, SetModel] | None,
    region: regions.Region,
    *,
    is_patch: bool = False,
) -> WantedSet:
    """Parse a body. ``before`` is the existing scale set, or None for a new one.

    Raises ``ArmError`` or ``Rejected`` for what Azure refuses and for what the emulator does not support.
    """
    properties = mapping_in(body, "properties")
    record, model = before if before is not None else (None, SetModel())
    is_uniform = _is_uniform(properties, record)
    if not is_uniform:
        scale_sets.check_single_placement_group(properties.get("singlePlacementGroup"))
    zones = body.get("zones")
    tags = tags_in(body)
    # The region does not spread the VMs of a Uniform scale set; their fault domains follow from their numbers.
    count = 1 if is_uniform else _fault_domains(properties, record, region)
    request = ScaleSetRequest(
        zones=tuple(map(str, zones))
        if isinstance(zones, list)
        else (record.zones if record else ()),
        fault_domain_count=count,
        tags=dict((record.tags if record else {}) if tags is None else tags),
    )
    model = replace(
        _model(body, properties, model), identity=_identity(body, model, is_patch=is_patch)
    )
    if model.is_mix:
        _check_mix(model, is_uniform=is_uniform)
    if is_uniform:
        model = _as_uniform(model, properties, has_zones=bool(request.zones))
    return WantedSet(request, model, is_uniform)


def _model(
    body: Mapping[str, object], properties: Mapping[str, object], before: SetModel
) -> SetModel:
    sku = mapping_in(body, "sku")
    profile = properties.get("virtualMachineProfile")
    capacity = sku.get("capacity")
    model = SetModel(
        size=str(sku.get("name") or before.size),
        capacity=before.capacity if capacity is None else _count(capacity),
        profile=_merged(before.profile, profile)
        if isinstance(profile, Mapping)
        else before.profile,
        properties=_merged(before.properties, properties_to_store(properties)),
        plan=mapping_in(body, "plan") or before.plan,
        tagged=before.tagged or tags_in(body) is not None,
    )
    if not 0 <= model.capacity <= scale_sets.MAX_MEMBERS:
        text = f"The value {model.capacity} of parameter 'sku.capacity' is out of range. It must be between 0 and {scale_sets.MAX_MEMBERS}."
        raise ArmError(400, "InvalidParameter", text, target="sku.capacity")
    if model.profile and not model.size:
        raise required("sku.name")
    if not model.profile and model.capacity:
        raise error_texts.not_allowed(
            "A Virtual Machine Scale Set without a virtualMachineProfile cannot create Virtual Machines: add a "
            "profile, or omit 'sku.capacity' and create Virtual Machines in the scale set."
        )
    return model


def _check_mix(model: SetModel, *, is_uniform: bool) -> None:
    if is_uniform:
        raise error_texts.invalid("The sku 'Mix' needs the orchestration mode Flexible.")
    if not model.mixed_sizes:
        raise required("skuProfile.vmSizes")
    for size in model.mixed_sizes:
        if size_facts(size) is None:
            raise error_texts.size_unknown(size)


def _identity(
    body: Mapping[str, object], before: SetModel, *, is_patch: bool
) -> Mapping[str, object]:
    """The identities of a scale set. A PATCH adds those that it names, and removes those whose value is null."""
    sent, name = mapping_in(body, "identity"), "userAssignedIdentities"
    if not sent:
        return before.identity
    kind = str(sent.get("type") or before.identity.get("type") or "None")
    assigned: dict[str, object] = {}
    kept = mapping_in(before.identity, name) if is_patch or name not in sent else {}
    changes = {one.lower() for one in mapping_in(sent, name)}
    if "userassigned" in kind.lower():
        assigned |= {one: {} for one in kept if one.lower() not in changes}
        assigned |= {one: {} for one, value in mapping_in(sent, name).items() if value is not None}
    kinds = ["SystemAssigned"] * ("systemassigned" in kind.lower()) + ["UserAssigned"] * bool(
        assigned
    )
    return {"type": ", ".join(kinds), **({name: assigned} if assigned else {})} if kinds else {}


def _is_uniform(properties: Mapping[str, object], record: ScaleSetRecord | None) -> bool:
    """A new scale set is Uniform unless the body says otherwise. The mode cannot be changed."""
    mode = properties.get("orchestrationMode")
    if mode not in (None, "Flexible", "Uniform"):
        raise error_texts.invalid(
            f"The value '{mode}' of parameter 'orchestrationMode' is not allowed."
        )
    if record is None:
        return mode != "Flexible"
    if mode is not None and (mode == "Uniform") != record.is_uniform:
        raise property_fixed("orchestrationMode")
    return record.is_uniform


def _as_uniform(model: SetModel, sent: Mapping[str, object], *, has_zones: bool) -> SetModel:
    """Add the recorded defaults of a Uniform scale set."""
    if not model.profile:
        raise required("virtualMachineProfile")
    image = mapping_in(mapping_in(model.profile, "storageProfile"), "imageReference")
    if " " in str(image.get("publisher")):
        # Recorded: Test_OperationRejected.
        text = "The value of parameter imageReference.publisher is invalid."
        raise ArmError(400, "InvalidParameter", text, target="imageReference.publisher")
    given = {name: sent[name] for name in ("singlePlacementGroup",) if sent.get(name) is not None}
    domains = _count(sent.get("platformFaultDomainCount") or (1 if has_zones else 5))
    defaults = {
        "singlePlacementGroup": True,
        "orchestrationMode": "Uniform",
        "overprovision": True,
        "doNotRunExtensionsOnOverprovisionedVMs": False,
        "platformFaultDomainCount": max(1, domains),
    }
    return replace(model, properties={**defaults, **model.properties, **given})


def _fault_domains(
    properties: Mapping[str, object], record: ScaleSetRecord | None, region: regions.Region
) -> int:
    count = properties.get("platformFaultDomainCount")
    if count is None and record is not None:
        return record.fault_domain_count
    if count is None:
        # Recorded: test_specialized_image@57f0bf47.
        raise required("platformFaultDomainCount")
    number = _count(count)
    if number < 1:
        raise error_texts.fault_domain_count(number, region.max_fault_domains)
    return number


def _count(value: object) -> int:
    try:
        return int(str(value))
    except ValueError as error:
        text = f"The value '{value}' is not a number."
        raise ArmError(400, "InvalidParameter", text) from error


def _merged(old: Mapping[str, object], new: Mapping[str, object]) -> dict[str, object]:
    found = copy_document(old)
    for name, value in new.items():
        before = found.get(name)
        if isinstance(value, Mapping) and isinstance(before, Mapping):
            found[name] = _merged(before, value)
        elif value is not None:
            found[name] = value
    return found
