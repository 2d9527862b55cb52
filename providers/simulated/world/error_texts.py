"""All errors of the region: Azure's code and text, and the error class of the provider interface.

Texts marked "own text" were written for this project, because no source shows Azure's. All others are quoted from
documentation, recordings or reports.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.errors import (
    Conflict,
    Forbidden,
    Locked,
    NotFound,
    NotOffered,
    OutcomeUnknown,
    QuotaExceeded,
    Rejected,
    Throttled,
    Transient,
)
from providers.images import ImageKind
from providers.simulated.world.records import Problem
from providers.simulated.world.scenario import Allocation

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from providers.base import ScaleSetRef
    from providers.images import Image
    from providers.simulated.world.quota import Shortage

_GUIDANCE = "Read more about improving likelihood of allocation success at http://aka.ms/allocation-guidance"
_TOO_RESTRICTIVE = (
    "Allocation failed. VM(s) with the following constraints cannot be allocated, because the condition "
    "is too restrictive. Please remove some constraints and try again. Constraints applied are:\n"
)


def fault_domain_count(count: int, maximum: int) -> Rejected:
    """The fault domain count is not possible in the region."""
    text = f"The specified fault domain count {count} must fall in the range 1 to {maximum}."
    return Rejected("InvalidParameter", text)


def zones_with_fault_domains() -> Rejected:
    """A zonal scale set has exactly one fault domain. The report that quotes this text shows no code."""
    return Rejected(
        "InvalidParameter",
        "Specifying Availability Zones is not allowed when Virtual Machine Scale Set has "
        "platformFaultDomainCount higher than 1 with OrchestrationMode: 'Flexible'.",
    )


def single_placement_group() -> Rejected:
    """``singlePlacementGroup`` is true."""
    return Rejected(
        "InvalidParameter",
        "The value 'True' of parameter 'singlePlacementGroup' is not allowed. Allowed values are: False.",
    )


def set_has_members() -> Rejected:
    """A scale set can be deleted only after its VMs."""
    return Rejected(
        "OperationNotAllowed",
        "Deletion of Virtual Machine Scale Set is not allowed as it contains one or more VMs. "
        "Please delete or detach the VM(s) before deleting the Virtual Machine Scale Set.",
    )


def no_outbound() -> Rejected:
    """The VM would have no outbound connectivity."""
    return Rejected(
        "OutboundConnectivityNotEnabledOnVM",
        "No outbound connectivity configured for virtual machine.",
    )


def required(parameter: str) -> Rejected:
    """A parameter is missing or empty."""
    return Rejected("InvalidParameter", f"Required parameter '{parameter}' is missing (null).")


def property_fixed(path: str) -> Rejected:
    """The property cannot be changed after creation."""
    return Rejected("PropertyChangeNotAllowed", f"Changing property '{path}' is not allowed.")


def location_unknown(location: str, kind: str, known: Iterable[str]) -> Rejected:
    """The region does not exist."""
    return Rejected(
        "LocationNotAvailableForResourceType",
        f"The provided location '{location}' is not available for resource type "
        f"'Microsoft.Compute/{kind}'. List of available regions for the resource type is "
        f"'{','.join(known)}'.",
    )


def location_fixed(ref: ScaleSetRef, wanted: str) -> Rejected:
    """The scale set exists in another region."""
    return Rejected(
        "InvalidResourceLocation",
        f"The resource '{ref.name}' already exists in location '{ref.location}' in resource group "
        f"'{ref.resource_group}'. A resource with the same name cannot be created in location '{wanted}'. "
        "Please select a new resource name.",
    )


def zones_unsupported(location: str, kind: str) -> Rejected:
    """The region has no zones."""
    return Rejected(
        "ResourceTypeNotSupportAvailabilityZones",
        f"The resource type 'Microsoft.Compute/{kind}' does not support availability zones at "
        f"location '{location}'.",
    )


def invalid(message: str) -> Rejected:
    """An invalid value (own text)."""
    return Rejected("InvalidParameter", message)


def not_allowed(message: str) -> Rejected:
    """An invalid combination (own text)."""
    return Rejected("OperationNotAllowed", message)


def size_unknown(size: str) -> Rejected:
    """The region does not have the size."""
    text = f"The requested VM size {size} is not available in the current region."
    return Rejected("InvalidParameter", text)


def size_not_for_flexible(size: str, scale_set: str) -> Rejected:
    """The size does not support memory preserving updates. The sentence is combined from two reports."""
    return Rejected(
        "OperationNotAllowed",
        f"Virtual Machine Scale Set '{scale_set}' with Flexible Orchestration Mode and single placement "
        f"group set to false cannot use VM Size '{size}'.",
    )


def fault_domain_on_spread_set(instance: str, scale_set: str) -> Rejected:
    """A fault domain in a scale set whose VMs Azure spreads (own text, modelled on the text for placement groups)."""
    return Rejected(
        "InvalidParameter",
        f"Cannot set 'platformFaultDomain' on Virtual Machine '{instance}' because the Virtual Machine "
        f"Scale Set '{scale_set}' that it references has 'platformFaultDomainCount' = 1.",
    )


def spot_rule(code: str, message: str) -> Rejected:
    """A rule from Azure's page of Spot error codes."""
    return Rejected(code, message)


def sku_not_available(size: str, location: str) -> NotOffered:
    """The subscription cannot use this size here at the moment."""
    return NotOffered(
        "SkuNotAvailable",
        f"The requested VM size for resource 'Following SKUs have failed for Capacity Restrictions: "
        f"{size}' is currently not available in location '{location}'. Please try another size or deploy "
        "to a different location or different zone. See https://aka.ms/azureskunotavailable for details.",
    )


def quota_exceeded(shortage: Shortage, location: str) -> QuotaExceeded:
    """The approved vCPUs are used up."""
    named = {"cores": "Total Regional Cores", "lowPriorityCores": "LowPriorityCores"}
    azure_name = named.get(shortage.name, f"{shortage.name} Cores")
    wanted = shortage.used + shortage.required
    return QuotaExceeded(
        "OperationNotAllowed",
        f"Operation could not be completed as it results in exceeding approved {azure_name} quota. Additional "
        f"details - Deployment Model: Resource Manager, Location: {location}, Current Limit: "
        f"{shortage.limit}, Current Usage: {shortage.used}, Additional Required: {shortage.required}, "
        f"(Minimum) New Limit Required: {wanted}. Submit a request for Quota increase at "
        "https://aka.ms/ProdportalCRP/ by specifying parameters listed in the 'Details' section for "
        "deployment to succeed.",
        quota=shortage.name,
    )


def scope_locked(target: str, verb: str, scopes: Iterable[str]) -> Locked:
    """A lock blocks the request. ``verb`` is ``delete`` or ``write``."""
    locked_scopes = ",".join(f"'{scope}'" for scope in scopes)
    return Locked(
        "ScopeLocked",
        f"The scope '{target}' cannot perform {verb} operation because following scope(s) are locked: "
        f"{locked_scopes}. Please remove the lock and try again.",
    )


def exists(resource_id: str) -> Conflict:
    """``If-None-Match: *`` was sent and the resource exists (own text)."""
    return Conflict(
        "PreconditionFailed",
        f"The resource '{resource_id}' exists already and if-none-match header \"*\" forbids to change it.",
    )


def etag_mismatch(sent: str, actual: str) -> Conflict:
    """The resource was changed since the etag was read."""
    return Conflict(
        "PreconditionFailed",
        f"Etag provided in if-match header {sent} does not match etag {actual} of resource.",
    )


def concurrent_request() -> Conflict:
    """Another request is changing the resource."""
    return Conflict(
        "Conflict",
        "The request failed due to conflict with a concurrent request. To resolve it, please refer to "
        "https://aka.ms/activitylog to get more details on the conflicting requests.",
    )


def marked_for_deletion(operation: str, instance: str) -> Conflict:
    """The VM is being deleted."""
    return Conflict(
        "OperationNotAllowed",
        f"Operation '{operation}' is not allowed on VM '{instance}' since the VM is marked for deletion. "
        "You can only retry the Delete operation (or wait for an ongoing one to complete).",
    )


def another_operation(operation: str, instance: str) -> Conflict:
    """Another operation on the VM is running."""
    return Conflict(
        "OperationNotAllowed",
        f"Operation '{operation}' is not allowed on VM '{instance}' since another operation is in progress.",
    )


def not_in_state(operation: str, instance: str, power_state: str) -> Conflict:
    """The power state of the VM does not allow the operation (own text, unless it is deallocated)."""
    state = (
        "the VM is either deallocated or marked to be deallocated"
        if power_state == "deallocated"
        else f"it is {power_state}"
    )
    return Conflict(
        "OperationNotAllowed",
        f"Operation '{operation}' is not allowed on VM '{instance}' since {state}.",
    )


def set_missing(set_id: str) -> NotFound:
    """A VM refers to a scale set that does not exist."""
    return NotFound(
        "InvalidParameter",
        f"The Virtual Machine Scale Set '{set_id}' referenced by the Virtual Machine does not exist.",
    )


def resource_missing(kind: str, name: str, resource_group: str) -> NotFound:
    """The resource does not exist."""
    return NotFound(
        "ResourceNotFound",
        f"The Resource 'Microsoft.Compute/{kind}/{name}' under resource group '{resource_group}' was not "
        "found. For more details please go to https://aka.ms/ARMResourceNotFoundFix",
    )


def orphan_missing(resource_id: str) -> NotFound:
    """The NIC, disk or public IP address does not exist."""
    scope, _, kind_and_name = resource_id.partition("/providers/")
    return NotFound(
        "ResourceNotFound",
        f"The Resource '{kind_and_name}' under resource group '{scope.rpartition('/')[2]}' was not found. "
        "For more details please go to https://aka.ms/ARMResourceNotFoundFix",
    )


def group_missing(resource_group: str) -> NotFound:
    """The resource group does not exist (only in a strict region)."""
    text = f"Resource group '{resource_group}' could not be found."
    return NotFound("ResourceGroupNotFound", text)


def reference_missing(reference: str, instance_id: str) -> Rejected:
    """The request refers to a resource that does not exist (only in a strict region)."""
    return Rejected(
        "InvalidResourceReference",
        f"Resource {reference} referenced by resource {instance_id} was not found. Please make sure that "
        "the referenced resource exists, and that both resources are in the same region.",
    )


def nic_reserved(instance_id: str) -> Conflict:
    """The NIC of a failed creation is reserved for its VM for three minutes."""
    return Conflict(
        "NicReservedForAnotherVm",
        "Nic(s) in request is reserved for another Virtual Machine for 180 seconds. Please provide "
        f"another nic(s) or retry after 180 seconds. Reserved VM: {instance_id}",
    )


def resource_in_use(resource_id: str, instance_id: str) -> Conflict:
    """The NIC or disk belongs to an existing VM. The code is that of NICs."""
    return Conflict(
        "NicInUse",
        f"Network Interface {resource_id} is used by existing resource {instance_id}. In order to delete "
        "the network interface, it must be dissociated from the resource.",
    )


def throttled(until: datetime) -> Throttled:
    """Too many requests."""
    return Throttled(
        "TooManyRequests",
        "The server rejected the request because too many requests have been received for this "
        "subscription.",
        until=until,
    )


def transient() -> Transient:
    """Azure failed before it changed anything."""
    return Transient("ServiceUnavailable", "The service is unavailable.")


def server_error() -> Transient:
    """Azure failed internally and changed nothing."""
    return Transient("InternalServerError", "Encountered internal server error.")


def no_answer() -> OutcomeUnknown:
    """The gateway timed out. The request may have been carried out."""
    return OutcomeUnknown(
        "GatewayTimeout",
        "The gateway did not receive a response from 'Microsoft.Compute' within the specified time period.",
    )


def forbidden(call: str) -> Forbidden:
    """The identity lacks the permission for a call of the provider interface."""
    if call == "traffic":
        return pool_forbidden("the backend pool", "write")
    kind = "virtualMachines" if call in {"create", "operate"} else "virtualMachineScaleSets"
    verb = {"observe": "read", "catalog": "read", "delete": "delete/action"}.get(call, "write")
    return Forbidden(
        "AuthorizationFailed",
        f"The client does not have authorization to perform action 'Microsoft.Compute/{kind}/{verb}' or "
        "the scope is invalid. If access was recently granted, please refresh your credentials.",
    )


def allocation_problem(code: Allocation) -> Problem:
    """Why a VM got no capacity after its creation was accepted. ``SKU_NOT_AVAILABLE`` is never reported this way."""
    where = "zone" if code is Allocation.ZONAL else "region"
    plain = (
        "Allocation failed. We do not have sufficient capacity for the requested VM size in this "
        f"{where}. {_GUIDANCE}"
    )
    networking = "  - Networking Constraints (such as Accelerated Networking or IPv6)\n"
    preemptible = (
        "  - Preemptible VMs (VM might be preempted by another VM with a higher priority)\n"
    )
    texts = {
        Allocation.OVERCONSTRAINED: f"{_TOO_RESTRICTIVE}{networking}{preemptible}  - VM Size\n",
        Allocation.OVERCONSTRAINED_ZONAL: (
            f"{_TOO_RESTRICTIVE}  - Availability Zone\n  - Low Priority VMs\n{networking}{preemptible}"
            "  - VM Size\n"
        ),
    }
    return Problem(code.value, texts.get(code, plain))


def os_timed_out(instance: str) -> Problem:
    """The guest agent did not report in time; the VM is running."""
    return Problem(
        "OSProvisioningTimedOut",
        f"OS Provisioning for VM '{instance}' did not finish in the allotted time. The VM may still "
        "finish provisioning successfully. Please check provisioning state later.",
    )


def extensions_need_power() -> Conflict:
    """The VM is not running, so its guest agent cannot change extensions."""
    return Conflict(
        "OperationNotAllowed", "Cannot modify extensions in the VM when the VM is not running."
    )


def extension_failed(instance: str, extension: str = "HealthExtension") -> Problem:
    """An extension failed; the VM is running."""
    return Problem(
        "VMExtensionProvisioningError",
        f"VM has reported a failure when processing extension '{extension}' of VM '{instance}'. "
        'Error message: "Enable failed: the handler exited with code 1".',
    )


def os_provisioning_failed(instance: str) -> Problem:
    """The guest could not be configured; the VM is running (own text)."""
    return Problem(
        "OSProvisioningClientError",
        f"OS provisioning for VM '{instance}' failed. Make sure that the image was properly prepared.",
    )


def maintenance_not_offered(instance: str) -> Rejected:
    """No planned maintenance is offered for the VM."""
    return not_allowed(
        f"Operation 'performMaintenance' is not allowed on VM '{instance}' since the Subscription of this VM "
        "is not eligible."
    )


def image_missing(image: Image, location: str) -> NotFound:
    """The image or its version does not exist (own text for a managed image)."""
    version = image.version or "latest"
    if image.kind is ImageKind.MARKETPLACE:
        return NotFound(
            "PlatformImageNotFound",
            f"The platform image '{image.name}:{version}' is not available. Verify that all fields in the "
            "storage profile are correct.",
        )
    if image.kind is ImageKind.MANAGED:
        return NotFound(
            "NotFound", f"The Image '{image.name}' cannot be found in '{location}' region."
        )
    return NotFound(
        "GalleryImageNotFound",
        f"The gallery image {image.name}/versions/{version} is not available in {location} region. Please "
        "contact image owner to replicate to this region, or change your requested region.",
    )


def pool_missing(pool: str) -> NotFound:
    """The backend pool does not exist."""
    return NotFound("NotFound", f"Resource {pool} not found.")


def pool_forbidden(pool: str, verb: str) -> Forbidden:
    """The identity may not ``read`` or ``write`` a backend pool."""
    return Forbidden(
        "AuthorizationFailed",
        "The client does not have authorization to perform action "
        f"'Microsoft.Network/loadBalancers/backendAddressPools/{verb}' over scope '{pool}' or the scope is "
        "invalid. If access was recently granted, please refresh your credentials.",
    )
