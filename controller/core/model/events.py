"""Events: what happened to a fleet or to one of its VMs."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model.availability import Phase
from controller.core.model.reasons import Prevented, Reason

if TYPE_CHECKING:
    from datetime import datetime


class EventReason(StrEnum):
    """Reasons of events that are neither the phase of a VM nor the reason of a step or of a blocked change."""

    CREATED = "Created"
    DELETING = "Deleting"
    DELETED = "Deleted"
    DISAPPEARED = "Disappeared"
    CHANGED = "Changed"
    SWEPT = "Swept"
    SET_CREATED = "SetCreated"
    # Rollouts, and the work on single VMs.
    ROLLOUT_STARTED = "RolloutStarted"
    ROLLOUT_PAUSED = "RolloutPaused"
    ROLLOUT_RESUMED = "RolloutResumed"
    ROLLED_BACK = "RolledBack"
    ROLLOUT_DONE = "RolloutDone"
    MARKED = "Marked"
    TRAFFIC_STOPPED = "TrafficStopped"
    TRAFFIC_RESTORED = "TrafficRestored"
    OPERATION_REQUESTED = "OperationRequested"
    REPLACED = "Replaced"
    HOOK_FAILED = "HookFailed"
    TAGS_LOST = "TagsLost"
    FALLBACK_USED = "FallbackUsed"
    # Autoscaling and overrides.
    RESCALED = "Rescaled"
    OVERRIDE_STARTED = "OverrideStarted"
    OVERRIDE_ENDED = "OverrideEnded"
    METRIC_MISSING = "MetricMissing"
    METRIC_RESTORED = "MetricRestored"
    SCALING_LIMITED = "ScalingLimited"
    # Failed requests, and requests that were not sent.
    THROTTLED = "Throttled"
    REFUSED = "Refused"
    FORBIDDEN = "Forbidden"
    NOT_FOUND = "NotFound"
    UNREACHABLE = "Unreachable"
    CLOCK_SKEW = "ClockSkew"
    OUTCOME_UNKNOWN = "OutcomeUnknown"
    NOT_RECORDED = "NotRecorded"
    LEASE_LOST = "LeaseLost"
    # Changes of the whole fleet.
    READY = "Ready"
    STALLED = "Stalled"
    FROZEN = "Frozen"
    THAWED = "Thawed"
    SPEC_ACCEPTED = "SpecAccepted"
    GUARD_REFUSED = "GuardRefused"
    INTERNAL_ERROR = "InternalError"


LIFECYCLE = frozenset(
    {
        EventReason.ROLLOUT_STARTED,
        EventReason.ROLLOUT_PAUSED,
        EventReason.ROLLOUT_RESUMED,
        EventReason.ROLLED_BACK,
        EventReason.ROLLOUT_DONE,
        EventReason.MARKED,
        Prevented.DRAINING,
        EventReason.TRAFFIC_STOPPED,
        EventReason.TRAFFIC_RESTORED,
        EventReason.OPERATION_REQUESTED,
        EventReason.REPLACED,
        EventReason.HOOK_FAILED,
        EventReason.TAGS_LOST,
        EventReason.FALLBACK_USED,
    }
)
"""Events of rollouts and of the work on single VMs. The daemon also logs them."""

AnyReason = EventReason | Prevented | Phase | Reason
"""Every reason that an event can have."""


@dataclass(frozen=True, slots=True)
class Event:
    """Something that happened to a fleet or to one of its VMs.

    ``fleet`` is the fleet's name; ``subject`` is the VM's name, or the fleet's for events of the whole fleet.
    ``at`` is None for a state that lasts.
    """

    fleet: str
    subject: str
    reason: AnyReason
    message: str
    warning: bool = False
    at: datetime | None = None

    @property
    def type(self) -> str:
        """The type that Kubernetes gives such an event: ``Warning`` or ``Normal``."""
        return "Warning" if self.warning else "Normal"
