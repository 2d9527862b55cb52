"""The reason that events and conditions give for each error of the platform."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.events import EventReason
from controller.core.model.reasons import Prevented
from providers.errors import (
    ClockSkew,
    Forbidden,
    LeaseHeld,
    LeaseLost,
    Locked,
    NoCapacity,
    NotFound,
    NotOffered,
    NotRecorded,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Throttled,
    Transient,
)

if TYPE_CHECKING:
    from controller.core.model.events import AnyReason

_REASONS: tuple[tuple[type[ProviderError], AnyReason], ...] = (
    (Throttled, EventReason.THROTTLED),
    (NotRecorded, EventReason.NOT_RECORDED),
    (LeaseHeld, EventReason.LEASE_LOST),
    (LeaseLost, EventReason.LEASE_LOST),
    (Transient, EventReason.UNREACHABLE),
    (OutcomeUnknown, EventReason.OUTCOME_UNKNOWN),
    (NoCapacity, Prevented.NO_CAPACITY),
    (NotOffered, Prevented.NOT_OFFERED),
    (QuotaExceeded, Prevented.QUOTA),
    (Locked, Prevented.LOCKED),
    (Forbidden, EventReason.FORBIDDEN),
    (NotFound, EventReason.NOT_FOUND),
    (ClockSkew, EventReason.CLOCK_SKEW),
)
"""All other errors are ``Refused``."""


def reason_of(error: ProviderError) -> AnyReason:
    """Return the reason for an error of the platform, as in events and conditions."""
    for kind, reason in _REASONS:
        if isinstance(error, kind):
            return reason
    return EventReason.REFUSED
