"""Parses the body of a PUT or PATCH request for a VM."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

from providers.base import InstanceRequest, Priority
from providers.documents import mapping_in
from providers.emulator.http.errors import ArmError, required
from providers.emulator.http.ids import tags_in
from providers.simulated.world import error_texts
from providers.simulated.world.documents import copy_document

if TYPE_CHECKING:
    from providers.base import Document

# Properties that the region stores separately, and those that only Azure sets.
_SEPARATE = frozenset(
    {
        "hardwareProfile",
        "priority",
        "evictionPolicy",
        "virtualMachineScaleSet",
        "platformFaultDomain",
        "provisioningState",
        "vmId",
        "timeCreated",
        "instanceView",
        "resources",
    }
)


@dataclass(frozen=True, slots=True)
class WantedVm:
    """The body of a PUT or PATCH request for a VM. Missing values are None or empty.

    ``document`` has the properties that the region stores unchanged, and ``plan``.
    """

    location: str
    zone: str | None
    size: str
    scale_set: str
    leaves_set: bool
    fault_domain: int | None
    priority: Priority | None
    eviction_policy: str | None
    tags: Mapping[str, str] | None
    identity: Mapping[str, object] | None
    document: Mapping[str, object]


def wanted_vm(body: Mapping[str, object]) -> WantedVm:
    """Parse a body. Raises ``ArmError`` (400) for invalid values."""
    properties = mapping_in(body, "properties")
    document = copy_document(
        {name: value for name, value in properties.items() if name not in _SEPARATE}
    )
    if isinstance(body.get("plan"), Mapping):
        document["plan"] = mapping_in(body, "plan")
    identity = body.get("identity")
    return WantedVm(
        location=str(body.get("location") or ""),
        zone=_zone(body.get("zones")),
        size=str(mapping_in(properties, "hardwareProfile").get("vmSize") or ""),
        leaves_set=isinstance(properties.get("virtualMachineScaleSet"), dict)
        and not mapping_in(properties, "virtualMachineScaleSet").get("id"),
        scale_set=str(mapping_in(properties, "virtualMachineScaleSet").get("id") or ""),
        fault_domain=_fault_domain(properties.get("platformFaultDomain")),
        priority=_priority(properties.get("priority")),
        eviction_policy=_text(properties.get("evictionPolicy")),
        tags=tags_in(body),
        identity=identity if isinstance(identity, Mapping) else None,
        document=document,
    )


def creation_of(name: str, wanted: WantedVm) -> InstanceRequest:
    """The region's request for a new VM. Raises ``ArmError`` (400) if a required property is missing."""
    if not wanted.size:
        raise required("hardwareProfile.vmSize")
    price = mapping_in(wanted.document, "billingProfile").get("maxPrice")
    return InstanceRequest(
        name=name,
        zone=wanted.zone,
        fault_domain=wanted.fault_domain,
        size=wanted.size,
        priority=wanted.priority or Priority.REGULAR,
        tags=dict(wanted.tags or {}),
        document=cast("Document", dict(wanted.document)),
        eviction_policy=wanted.eviction_policy,
        max_price=float(price) if isinstance(price, int | float) else None,
        identity_ids=tuple(mapping_in(wanted.identity or {}, "userAssignedIdentities")),
    )


def _zone(zones: object) -> str | None:
    if not isinstance(zones, list) or not zones:
        return None
    if len(zones) > 1:
        raise error_texts.invalid(
            f"A Virtual Machine can be in one zone only; {len(zones)} were given in 'zones'."
        )
    return str(zones[0])


def _fault_domain(value: object) -> int | None:
    # -1 means that Azure chooses the fault domain.
    return value if isinstance(value, int) and value != -1 else None


def _priority(value: object) -> Priority | None:
    # Spot was called Low in its preview.
    priorities = {"regular": Priority.REGULAR, "spot": Priority.SPOT, "low": Priority.SPOT}
    if value is None:
        return None
    found = priorities.get(str(value).lower())
    if found is None:
        text = f"The value '{value}' of parameter 'priority' is invalid."
        raise ArmError(400, "InvalidParameter", text, target="priority")
    return found


def _text(value: object) -> str | None:
    return None if value is None else str(value)
