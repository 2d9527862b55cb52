"""Why a change is made, and why it is not. Plans, events, conditions, logs and the status page use the same reasons."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime


class Reason(StrEnum):
    """Why a step is in the plan."""

    SET_MISSING = "SetMissing"
    SCALE_OUT = "ScaleOut"
    SCALE_IN = "ScaleIn"
    FAILED_CREATE = "FailedCreate"
    EVICTED = "Evicted"
    ADOPT = "Adopt"
    ALL_STOPPED = "AllStopped"
    POOL_CHANGED = "PoolChanged"
    POOL_REMOVED = "PoolRemoved"
    TOMBSTONE = "Tombstone"
    TOMBSTONE_CANCELLED = "TombstoneCancelled"
    EXTENSION_MISSING = "ExtensionMissing"
    LEFT_OVER = "LeftOver"
    ASKED = "Asked"
    DRIFTED = "Drifted"
    UNHEALTHY = "Unhealthy"
    STOPPED = "Stopped"
    FAILED = "Failed"
    OPERATION = "Operation"
    MAINTENANCE = "Maintenance"
    EXPIRED = "Expired"
    MISPLACED = "Misplaced"
    SPOT_RETURN = "SpotReturn"
    EVICTION_NOTICE = "EvictionNotice"
    ZONE_LOSS = "ZoneLoss"
    SUBSTITUTE_KEPT = "SubstituteKept"
    DRAIN_ENDED = "DrainEnded"
    SLOT_EMPTY = "SlotEmpty"
    WARM_POOL = "WarmPool"
    MIGRATION = "Migration"
    QUARANTINE = "QuarantineEnded"
    RECORD_COPIED = "RecordCopied"
    PROTECTION = "Protection"
    PROTECTION_ENDED = "ProtectionEnded"


REPLACEMENTS = frozenset(
    {
        Reason.ASKED,
        Reason.UNHEALTHY,
        Reason.FAILED,
        Reason.OPERATION,
        Reason.MAINTENANCE,
        Reason.DRIFTED,
        Reason.EXPIRED,
        Reason.MISPLACED,
        Reason.SPOT_RETURN,
        Reason.EVICTION_NOTICE,
    }
)
"""Reasons to create a VM in place of one that may still serve."""

REPAIRS = frozenset({Reason.UNHEALTHY, Reason.STOPPED})
"""Reasons for work on a VM that did not serve before."""


class Prevented(StrEnum):
    """Why a wanted change is not in the plan."""

    LOCKED = "Locked"
    LOCKS_UNREADABLE = "LocksUnreadable"
    HELD = "Held"
    PROTECTED = "Protected"
    QUORUM = "Quorum"
    AVAILABILITY = "Availability"
    OPEN_SERIAL = "OpenSerial"
    NO_CAPACITY = "NoCapacity"
    NOT_OFFERED = "NotOffered"
    QUOTA = "Quota"
    SPREAD = "Spread"
    PROMISE = "Promise"
    DOMAIN_CAP = "DomainCap"
    SET_LIMIT = "SetLimit"
    COST_LIMIT = "CostLimit"
    OVERSHOOT = "Overshoot"
    MELTDOWN = "Meltdown"
    MAX_DELETE = "MaxDelete"
    APPROVAL = "Approval"
    NOT_OURS = "NotOurs"
    UNKNOWN_MEMBER = "UnknownMember"
    UNIFORM_SET = "UniformSet"
    NAMING = "Naming"
    OTHER_CONTROLLER = "OtherController"
    TEMPLATE_INCOMPLETE = "TemplateIncomplete"
    NO_OUTBOUND = "NoOutbound"
    NETWORK_MISSING = "NetworkMissing"
    BASIC_LOAD_BALANCER = "BasicLoadBalancer"
    SUBNET_FULL = "SubnetFull"
    NO_NAT_PORT = "NoNatPort"
    SUSPENDED = "Suspended"
    TOMBSTONE_HOLD = "TombstoneHold"
    STUCK = "Stuck"
    PROBING = "Probing"
    POWER_UNKNOWN = "PowerUnknown"
    BUDGET = "Budget"
    PER_HOUR = "PerHour"
    WINDOW = "Window"
    WAVE = "Wave"
    FLEETS_ROLLING = "FleetsRolling"
    PAUSED = "Paused"
    ROLLOUT_STEP = "RolloutStep"
    NOT_SERVING = "NotServing"
    PATCHES_FAILED = "PatchesFailed"
    NEEDS_REPLACEMENT = "NeedsReplacement"
    TEMPLATE_UNKNOWN = "TemplateUnknown"
    ZONE_SUSPECT = "ZoneSuspect"
    OTHER_ZONE = "OtherZone"
    GRACE_PERIOD = "GracePeriod"
    COOLDOWN = "Cooldown"
    SWITCHED_OFF = "SwitchedOff"
    DRAINING = "Draining"
    DRAIN_STUCK = "DrainStuck"
    IN_PROGRESS = "InProgress"
    REFUSED = "RequestRefused"
    REPAIR_FAILED = "RepairFailed"
    NO_PROGRESS = "NoProgress"
    DEADLOCK = "Deadlock"
    REPLACEMENT_STUCK = "ReplacementStuck"
    DATA_DISKS = "DataDisks"
    NO_CONSENT = "NoConsent"
    OLD_SET = "OldSet"
    NOT_ADMITTED = "NotAdmitted"
    BUSY = "Busy"
    IDLE_UNKNOWN = "IdleUnknown"
    CANNOT_DEALLOCATE = "CannotDeallocate"
    CLEANUP = "Cleanup"
    SLOT = "SlotUnusable"
    IDENTITY = "IdentityMismatch"


@dataclass(frozen=True, slots=True)
class Blocked:
    """A wanted change that is blocked.

    ``until`` is when it may be tried again; None if that is unknown. ``optional``: no other change waits for it,
    because the VM does not run and is replaced, or a rollout skips it.
    """

    reason: Prevented
    detail: str
    instance: str | None = None
    until: datetime | None = None
    optional: bool = False
