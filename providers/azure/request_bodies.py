"""Request bodies: a scale set without a VM profile, a VM in a scale set, an extension, tags.

Shapes: Compute REST API 2024-07-01. Azure: ``platformFaultDomainCount`` must be 1 in a zonal scale set.
``singlePlacementGroup`` is always sent as false, because Azure might otherwise choose true.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import Priority
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.base import (
        InstallExtension,
        InstallPatches,
        InstanceRequest,
        Json,
        ScaleSetRef,
        ScaleSetRequest,
    )
    from providers.operations import Reimage

_PLAN = "plan"
_EXTENSIONS = "extensions"
_SECURITY = "securityProfile"


def set_body(ref: ScaleSetRef, request: ScaleSetRequest) -> dict[str, Json]:
    """A new Flexible scale set. It has no VM profile, so only Evenkeel creates VMs in it."""
    body: dict[str, Json] = {
        "location": ref.location,
        "tags": dict(request.tags),
        "properties": {
            "orchestrationMode": "Flexible",
            "platformFaultDomainCount": request.fault_domain_count,
            "singlePlacementGroup": False,
        },
    }
    if request.zones:
        body["zones"] = list(request.zones)
    return body


def set_change(request: ScaleSetRequest) -> dict[str, Json]:
    """A change of an existing scale set: all of its tags, and its zones. Azure allows only adding zones.

    The request is a PATCH, which keeps all other properties.
    """
    body: dict[str, Json] = {"tags": dict(request.tags)}
    if request.zones:
        body["zones"] = list(request.zones)
    return body


def vm_body(ref: ScaleSetRef, request: InstanceRequest) -> dict[str, Json]:
    """A new VM in the scale set.

    ``plan`` of the document is sent outside of ``properties``; ``extensions`` are left out, because they are
    separate resources.
    """
    document = _without_standard_security(request.document)
    plan = document.pop(_PLAN, None)
    document.pop(_EXTENSIONS, None)
    body: dict[str, Json] = {
        "location": ref.location,
        "tags": dict(request.tags),
        "properties": document | _instance_properties(ref, request),
    }
    if request.zone is not None:
        body["zones"] = [request.zone]
    if plan is not None:
        body["plan"] = plan
    if request.identity_ids:
        body["identity"] = {
            "type": "UserAssigned",
            "userAssignedIdentities": {arm_id: {} for arm_id in request.identity_ids},
        }
    return body


def _without_standard_security(document: Mapping[str, Json]) -> dict[str, Json]:
    """In this api-version, a VM without a security type is a standard one, and the value ``Standard`` is refused.

    Templates keep the value, because it is part of their fingerprints.
    """
    profile = mapping_in(document, _SECURITY)
    if str(profile.get("securityType")).lower() != "standard":
        return dict(document)
    others = {name: value for name, value in document.items() if name != _SECURITY}
    rest = {name: profile[name] for name in profile if name not in {"securityType", "uefiSettings"}}
    return {**others, _SECURITY: rest} if rest else others


def extension_body(ref: ScaleSetRef, extension: InstallExtension) -> dict[str, Json]:
    """An extension of a VM, in the VM's location."""
    return {"location": ref.location, "properties": dict(extension.document)}


def patches_body(patches: InstallPatches) -> dict[str, Json]:
    """An installation of critical and security updates that takes at most two hours."""
    parameters = "windowsParameters" if patches.os.lower() == "windows" else "linuxParameters"
    return {
        "maximumDuration": "PT2H",
        "rebootSetting": "IfRequired",
        parameters: {"classificationsToInclude": ["Critical", "Security"]},
    }


def reimage_body(reimage: Reimage) -> dict[str, Json]:
    """A reimage to the version of the image that the VM has. Azure requires ``osProfile`` for a disk that is not ephemeral."""
    given = {"customData": reimage.custom_data, "adminPassword": reimage.password}
    profile: dict[str, Json] = {name: value for name, value in given.items() if value}
    return {} if reimage.is_ephemeral else {"osProfile": profile}


def tags_body(now: Mapping[str, str], change: Mapping[str, str | None]) -> dict[str, Json]:
    """All tags after a change: a PATCH of a VM replaces all of them."""
    # Azure compares names without regard to case, and rejects a name that occurs twice.
    changed = {name.lower() for name in change}
    merged = {name: value for name, value in now.items() if name.lower() not in changed}
    merged |= {name: value for name, value in change.items() if value is not None}
    return {"tags": merged}


def _instance_properties(ref: ScaleSetRef, request: InstanceRequest) -> dict[str, Json]:
    properties: dict[str, Json] = {
        "hardwareProfile": {"vmSize": request.size},
        "priority": str(request.priority),
        "virtualMachineScaleSet": {"id": ref.id},
    }
    if request.fault_domain is not None:
        properties["platformFaultDomain"] = request.fault_domain
    if request.priority is Priority.SPOT:
        if request.eviction_policy is not None:
            properties["evictionPolicy"] = request.eviction_policy
        if request.max_price is not None:
            properties["billingProfile"] = {"maxPrice": request.max_price}
    return properties
