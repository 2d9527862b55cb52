"""Azure's errors become errors of the provider: every known code, by status, code and message."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta

import pytest

from providers.azure.http.errors import error_of, quota_name, row_for
from providers.azure.http.responses import Answer, fault_of
from providers.azure_errors import AZURE_ERRORS
from providers.errors import (
    Conflict,
    Forbidden,
    Locked,
    NoCapacity,
    NotFound,
    NotOffered,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Rejected,
    Throttled,
    Transient,
)

NOW = datetime(2026, 11, 21, 12, 0, tzinfo=UTC)

QUOTA = (
    "Operation could not be completed as it results in exceeding approved {} quota. Additional details - "
    "Deployment Model: Resource Manager, Location: westus, Current Limit: 100, Current Usage: 96."
)
LOCKED = (
    "The scope '/subscriptions/s/resourceGroups/g/x' cannot perform delete operation because following "
    "scope(s) are locked: '/subscriptions/s/resourceGroups/g'. Please remove the lock and try again."
)
NOT_RUNNING = "Cannot modify extensions in the VM when the VM is not running."
MARKED_FOR_DELETION = (
    "Operation 'Update VM' is not allowed on VM 'x' since the VM is marked for deletion. You can only "
    "retry the Delete operation (or wait for an ongoing one to complete)."
)
ATTACHED = "Disk web-000001_OsDisk_1_0 is attached to VM /s/web-000001."
MISSING_SCALE_SET = (
    "The Virtual Machine Scale Set '/s/web' referenced by the Virtual Machine does not exist."
)
FORCE_DELETE = (
    "Operation 'ForceDelete' is not allowed on resource 'x' since it manages updates using maintenance "
    "control."
)
SKU_RESTRICTED = (
    "The requested VM size for resource 'Following SKUs have failed for Capacity Restrictions: "
    "Standard_B2s' is currently not available in location 'eastus'."
)

# Status, code, message, and the resulting error.
ERRORS: list[tuple[int, str, str, type[ProviderError]]] = [
    (409, "SkuNotAvailable", SKU_RESTRICTED, NotOffered),
    (409, "SkuNotAvailable", "The requested tier for resource 'x' is not available.", NoCapacity),
    (409, "ZonalAllocationFailed", "Allocation failed.", NoCapacity),
    (409, "AllocationFailed", "Allocation failed.", NoCapacity),
    (409, "OverconstrainedZonalAllocationRequest", "Allocation failed.", NoCapacity),
    (409, "OverconstrainedAllocationRequest", "Allocation failed.", NoCapacity),
    (409, "SpotPriceGreaterThanProvidedMaxPrice", "Too dear.", NoCapacity),
    (400, "AzureSpotIsNotSupportedForThisVMSize", "No Spot.", NotOffered),
    (400, "AzureSpotFeatureNotEnabledForSubscription", "No Spot.", NotOffered),
    (400, "MaxPriceValueInvalid", "Not a price.", Rejected),
    (409, "OperationNotAllowed", QUOTA.format("standardDSv3Family Cores"), QuotaExceeded),
    (
        409,
        "OperationNotAllowed",
        "Operation results in exceeding quota limits of Core.",
        QuotaExceeded,
    ),
    (400, "QuotaExceeded", "No more.", QuotaExceeded),
    (400, "PublicIPCountLimitReached", "No more.", QuotaExceeded),
    (409, "OperationNotAllowed", MARKED_FOR_DELETION, Conflict),
    (409, "OperationNotAllowed", ATTACHED, Conflict),
    (409, "OperationNotAllowed", "... since another operation is in progress.", Conflict),
    (
        409,
        "OperationNotAllowed",
        "... the VM is either deallocated or marked to be deallocated.",
        Conflict,
    ),
    (409, "OperationNotAllowed", NOT_RUNNING, Conflict),
    (409, "OperationNotAllowed", "There is no ongoing Rolling Upgrade to cancel.", Rejected),
    (409, "OperationNotAllowed", FORCE_DELETE, Rejected),
    (
        409,
        "OperationNotAllowed",
        "Operation 'instanceView.GET' is not allowed on the set.",
        Rejected,
    ),
    (409, "OperationPreempted", "Preempted by a more recent operation.", Conflict),
    (409, "Conflict", "The request failed due to conflict with a concurrent request.", Conflict),
    (409, "AnotherOperationInProgress", "Another one.", Conflict),
    (409, "ConflictingConcurrentWriteNotAllowed", "Please retry later.", Conflict),
    (409, "CanceledAndSupersededDueToAnotherOperation", "Superseded.", Conflict),
    (409, "AttachDiskWhileBeingDetached", "Cannot attach.", Conflict),
    (409, "ResourcePurchaseCanceling", "A previous order is being canceled.", Conflict),
    (409, "ResourceUpdateBlockedOnPlatformUpdate", "Wait.", Conflict),
    (409, "CannotDeleteResource", "Nested resources exist.", Conflict),
    (400, "NicReservedForAnotherVm", "Reserved for 180 seconds.", Conflict),
    (400, "NicInUse", "In use.", Conflict),
    (400, "InUseSubnetCannotBeDeleted", "In use.", Conflict),
    (400, "ConflictingUserInput", "The disk is owned by a VM.", Rejected),
    (412, "PreconditionFailed", "Etag does not match.", Conflict),
    (412, "", "", Conflict),
    (409, "ScopeLocked", LOCKED, Locked),
    (409, "StorageFailed", f"Call failed. Error message: {LOCKED}", Locked),
    (409, "PropertyChangeNotAllowed", "Changing property 'x' is not allowed.", Rejected),
    (409, "RetryableError", "A retryable error occurred.", Transient),
    (429, "RetryableError", "A retryable error occurred.", Transient),
    (429, "RetryableErrorDueToAnotherOperation", "Locked by another operation.", Transient),
    (429, "ReferencedResourceNotProvisioned", "The subnet is Updating.", Transient),
    (429, "SubscriptionRequestsThrottled", "Please try again after '6' seconds.", Throttled),
    (429, "ResourceRequestsThrottled", "Please try again after '309' seconds.", Throttled),
    (429, "OperationNotAllowed", "Too many requests have been received.", Throttled),
    (400, "InvalidParameter", MISSING_SCALE_SET, NotFound),
    (
        400,
        "InvalidParameter",
        "Required parameter 'platformFaultDomainCount' is missing.",
        Rejected,
    ),
    (400, "InvalidParameter", "Specifying Availability Zones is not allowed when ...", Rejected),
    (400, "ResourceTypeNotSupportAvailabilityZones", "No zones.", Rejected),
    (400, "InsufficientSubnetSize", "No room.", Rejected),
    (400, "SubnetIsFull", "No room.", Rejected),
    (400, "BadRequest", "Could not find member 'x'.", Rejected),
    (404, "ResourceNotFound", "Not found.", NotFound),
    (404, "NotFound", "The entity was not found in this Azure location.", NotFound),
    (404, "ResourceGroupNotFound", "Resource group 'x' could not be found.", NotFound),
    (404, "ParentResourceNotFound", "Not found.", NotFound),
    (404, "SubscriptionNotFound", "Not found.", Forbidden),
    (401, "ExpiredAuthenticationToken", "Expired.", Forbidden),
    (403, "AuthorizationFailed", "Not authorized.", Forbidden),
    (403, "LinkedAuthorizationFailed", "Not authorized.", Forbidden),
    (403, "RequestDisallowedByPolicy", "A policy says no.", Rejected),
    (409, "MissingSubscriptionRegistration", "Not registered.", Forbidden),
    (409, "ReadOnlyDisabledSubscription", "Disabled.", Forbidden),
    (500, "InternalServerError", "Internal.", OutcomeUnknown),
    (500, "InternalExecutionError", "An internal execution error occurred.", OutcomeUnknown),
    (409, "InternalOperationError", "Internal.", OutcomeUnknown),
    (409, "TransientFailure", "Internal.", OutcomeUnknown),
    (502, "BadGatewayConnection", "Bad gateway.", OutcomeUnknown),
    (503, "ServerTimeout", "Timeout.", OutcomeUnknown),
    (504, "GatewayTimeout", "No response.", OutcomeUnknown),
    (409, "UnknownCode", "What?", Rejected),
    (418, "", "", Rejected),
]


def error_response(status: int, code: str, text: str = "", **headers: str) -> Answer:
    """An error response in Azure's format."""
    body = json.dumps({"error": {"code": code, "message": text}}).encode()
    return Answer(status, {name.replace("_", "-"): value for name, value in headers.items()}, body)


def error_for(status: int, code: str, text: str = "", *, mutation: bool = True) -> ProviderError:
    """Return the error that a response becomes."""
    return error_of(error_response(status, code, text), mutation=mutation, now=NOW)


@pytest.mark.parametrize(("status", "code", "text", "kind"), ERRORS)
def test_errors_get_their_class(
    status: int, code: str, text: str, kind: type[ProviderError]
) -> None:
    """Each error response becomes exactly one error class, with Azure's code and message."""
    raised = error_for(status, code, text)
    assert type(raised) is kind
    assert raised.code == (code or raised.code)
    assert raised.message.startswith(text[:40])


def test_every_table_row_is_used() -> None:
    """Some error reaches each row of the table that sets an error class: no earlier row covers it."""
    faults = [(status, code, text) for status, code, text, _kind in ERRORS]
    faults += [
        (409, code, "") for code in ("PublicIPAddressCannotBeDeleted", "LinkedAccessCheckFailed")
    ]
    faults += [
        (409, code, "")
        for code in ("InUseNetworkSecurityGroupCannotBeDeleted", "ResourceGroupBeingDeleted")
    ]
    faults += [(404, "VMNotFound", ""), (408, "", ""), (403, "", ""), (503, "", ""), (504, "", "")]
    faults += [(502, "", ""), (404, "", ""), (409, "X", "conflict with a concurrent request")]
    faults += [(409, "X", "Submit a request for Quota increase at")]
    reached = {_matching_row(*fault) for fault in faults}
    assert [row for row in AZURE_ERRORS if row.kind and row not in reached] == []


def _matching_row(status: int, code: str, text: str) -> object:
    return row_for(fault_of(error_response(status, code, text)))


@pytest.mark.parametrize("status", [408, 500, 502, 503, 504])
def test_failed_reads_are_transient(status: int) -> None:
    """A read that fails with a server error is Transient, because it cannot have changed anything."""
    assert type(error_for(status, "", mutation=False)) is Transient


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"null",
        b"[]",
        b'"busy"',
        b"<html>Service Unavailable</html>",
        b'{"error": null}',
        b'{"error": {"code": 7, "message": ["x"], "details": "none"}}',
        b"[" * 500,
    ],
)
def test_malformed_bodies_are_errors(body: bytes) -> None:
    """A malformed body still becomes an error with a code and a message."""
    raised = error_of(Answer(503, {}, body), mutation=True, now=NOW)
    assert (type(raised), raised.code) == (OutcomeUnknown, "ServiceUnavailable")
    assert raised.message == "Azure answered with status 503 and no message."


def test_capitalized_fields_are_read() -> None:
    """An error without envelope and with capitalized names is read as well."""
    body = b'{"Code": "AuthorizationFailed", "Message": "No."}'
    raised = error_of(Answer(403, {}, body), mutation=True, now=NOW)
    assert (type(raised), raised.code, raised.message) == (Forbidden, "AuthorizationFailed", "No.")


def test_innermost_error_decides() -> None:
    """The innermost error determines the error class."""
    inner = {"code": "QuotaExceeded", "message": QUOTA.format("Total Regional Cores")}
    body = {"error": {"code": "InvalidTemplateDeployment", "message": "See.", "details": [inner]}}
    raised = error_of(Answer(400, {}, json.dumps(body).encode()), mutation=True, now=NOW)
    assert type(raised) is QuotaExceeded


def test_messages_lose_control_characters() -> None:
    """Azure's messages lose control characters, and long ones are cut."""
    raised = error_for(400, "InvalidParameter", "\x1b[2Jgone\x07" + "x" * 5000)
    assert raised.message.startswith("[2Jgonexxx")
    assert len(raised.message) == 2000


@pytest.mark.parametrize(
    ("words", "name"),
    [
        ("standardDASv5Family Cores", "standardDASv5Family"),
        ("Total Regional Cores", "cores"),
        ("Total Regional vCPUs", "cores"),
        ("LowPriorityCores", "lowPriorityCores"),
        ("Total Regional Low-priority Cores", "lowPriorityCores"),
        ("Total Regional Spot vCPUs", "lowPriorityCores"),
    ],
)
def test_quota_name_is_read(words: str, name: str) -> None:
    """The quota's name is read from Azure's message, spelled as in the usage report."""
    raised = error_for(409, "OperationNotAllowed", QUOTA.format(words))
    assert isinstance(raised, QuotaExceeded)
    assert raised.quota == name


def test_old_quota_message_is_regional() -> None:
    """Azure's older message names no quota; it refers to the regional total."""
    assert quota_name("Operation results in exceeding quota limits of Core.") == "cores"


WINDOW = json.dumps(
    {
        "operationGroup": "HighCostGetVMScaleSet3Min",
        "startTime": "2026-11-21T11:58:00.7226865+00:00",
        "endTime": "2026-11-21T12:00:30+00:00",
        "allowedRequestCount": 162,
        "measuredRequestCount": 191,
    }
)


@pytest.mark.parametrize(
    ("headers", "text", "seconds"),
    [
        pytest.param({"retry_after": "7"}, "", 7, id="seconds"),
        pytest.param({"retry_after": "1.5"}, "", 1.5, id="fractions"),
        pytest.param({"retry_after": "-5"}, "", 1, id="negative"),
        pytest.param({"retry_after": "0"}, "", 1, id="zero"),
        pytest.param({"retry_after": "999999"}, "", 3600, id="absurd"),
        pytest.param({"retry_after": "Sat, 21 Nov 2026 12:02:00 GMT"}, "", 120, id="date"),
        pytest.param({"retry_after": "Sat, 21 Nov 2026 11:00:00 GMT"}, "", 1, id="past date"),
        pytest.param({"retry_after": "soon"}, "", 10, id="nonsense"),
        pytest.param({"retry_after_ms": "2500"}, "", 2.5, id="milliseconds"),
        pytest.param({"x_ms_retry_after_ms": "2500"}, "", 2.5, id="Microsoft's milliseconds"),
        pytest.param({}, "Please try again after '306' seconds.", 306, id="text"),
        pytest.param({}, WINDOW, 30, id="window"),
        pytest.param({"retry_after": "5"}, WINDOW, 30, id="window outlasts header"),
        pytest.param({}, "", 10, id="no time"),
    ],
)
def test_retry_time_is_read(headers: dict[str, str], text: str, seconds: float) -> None:
    """All formats of Azure's retry time are read; without one it is ten seconds."""
    raised = error_of(
        error_response(429, "TooManyRequests", text, **headers), mutation=True, now=NOW
    )
    assert isinstance(raised, Throttled)
    assert raised.until == NOW + timedelta(seconds=seconds)


def test_throttling_is_no_quota_error() -> None:
    """A 429 of Compute with code OperationNotAllowed is throttling, not a quota error."""
    body = {
        "code": "OperationNotAllowed",
        "message": "The server rejected the request because too many requests have been received.",
        "details": [{"code": "TooManyRequests", "target": "HighCostGet30Min", "message": WINDOW}],
    }
    raised = error_of(Answer(429, {}, json.dumps(body).encode()), mutation=False, now=NOW)
    assert isinstance(raised, Throttled)
    assert raised.until == NOW + timedelta(seconds=30)
