"""Errors that a provider raises, grouped by what they affect.

::

    ProviderError
    ├── CallError           this call only; the same call may succeed later
    │   ├── Throttled       too many requests; nothing was changed; retry after `until`
    │   ├── Transient       the cloud failed; nothing was changed
    │   ├── OutcomeUnknown  sent without an answer; the change may have been made
    │   ├── LeaseHeld       another process has the lease
    │   ├── LeaseLost       this process does not have the lease, or not for long enough; nothing was sent
    │   └── NotRecorded     the audit trail could not be written; nothing was sent
    ├── OfferingError       this combination of size, zone and priority; others may work
    │   ├── NoCapacity      the cloud has no capacity left at the moment
    │   └── NotOffered      not available to the subscription or in the zone
    ├── FleetError          this scale set or instance only
    │   ├── Rejected        the request is invalid; the spec must be changed
    │   ├── Conflict        something else changed first; observe again
    │   ├── NotFound        the scale set or its resource group does not exist
    │   └── Locked          an Azure resource lock forbids it; only a person may remove it
    ├── SubscriptionError   the whole subscription
    │   ├── QuotaExceeded   the approved quota is used up
    │   └── Forbidden       the identity lacks a permission
    └── ClockSkew           this machine's clock differs from the cloud's, so the age of resources is unknown

Each provider maps the cloud's error codes to these classes in one module. An unknown code becomes ``Rejected``, which
stops one action and affects nothing else.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

PRECONDITION_FAILED = "PreconditionFailed"
"""Code of a ``Conflict`` if the resource exists although the request was create-only, or if its etag has changed."""

BATCH_REFUSED = "BatchDeletionRefused"
"""Code of a ``Rejected`` if the scale set takes no batch deletion. Its instances can be deleted one by one."""


class ProviderError(Exception):
    """Base class of all errors. ``code`` and ``message`` are the cloud's own words."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message


class CallError(ProviderError):
    """Only this call failed; the same call may succeed later."""


class Throttled(CallError):
    """Too many requests. Nothing was changed; do not retry before ``until``."""

    def __init__(self, code: str, message: str, *, until: datetime) -> None:
        super().__init__(code, message)
        self.until = until


class Transient(CallError):
    """The cloud failed. Nothing was changed."""


class OutcomeUnknown(CallError):
    """The request was sent and no answer came. The change may have been made: observe before acting."""


class LeaseHeld(CallError):
    """Another process has the lease. Nothing was changed."""


class LeaseLost(CallError):
    """This process does not have the lease, or it might expire before the call ends. Nothing was sent."""


class NotRecorded(CallError):
    """The audit trail, which is written before each change, could not be written. Nothing was sent."""


class OfferingError(ProviderError):
    """This combination of size, zone and priority is not available; others may be."""


class NoCapacity(OfferingError):
    """The cloud has no capacity left for this combination at the moment."""


class NotOffered(OfferingError):
    """The subscription, region or zone does not have this combination."""


class FleetError(ProviderError):
    """Only this scale set or instance is affected."""


class Rejected(FleetError):
    """The request is invalid. Retrying it is pointless."""


class Conflict(FleetError):
    """A precondition failed or another operation is running. Observe again before the next change."""


class NotFound(FleetError):
    """The scale set or its resource group does not exist."""


class Locked(FleetError):
    """An Azure resource lock forbids the change. Only a person may remove the lock."""


class SubscriptionError(ProviderError):
    """Changes of this kind fail in the whole subscription until it is reconfigured."""


class QuotaExceeded(SubscriptionError):
    """The approved vCPUs are used up. ``quota`` is the name of the quota, such as ``standardDSv5Family``."""

    def __init__(self, code: str, message: str, *, quota: str) -> None:
        super().__init__(code, message)
        self.quota = quota


class Forbidden(SubscriptionError):
    """The identity lacks a permission."""


class ClockSkew(ProviderError):
    """This machine's clock differs from the cloud's. Its administrator has to correct it."""


def need_etag(etag: object, name: str) -> str:
    """Return an etag. Raises ``Transient`` if it is missing: the change could overwrite one by others, such as a new hold."""
    if not isinstance(etag, str) or not etag:
        raise Transient(
            "NoEtag",
            f"Azure's answer has no etag for {name}, so it is not changed; the next pass reads it again",
        )
    return etag


def pool_without_probe(pool: str) -> Rejected:
    """The error for a backend pool in which Azure would ignore the admin state."""
    return Rejected(
        "NoHealthProbe",
        f"the backend pool {pool} is not used by a load-balancing rule with a health probe, so Azure cannot "
        "stop new connections to single VMs; add a probe to each of its rules, or drain with a hook",
    )
