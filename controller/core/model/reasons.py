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
    """The scale set does not exist."""
    SCALE_OUT = "ScaleOut"
    """The pool has too few VMs."""
    SCALE_IN = "ScaleIn"
    """The pool has too many VMs."""
    FAILED_CREATE = "FailedCreate"
    """The creation of the VM has failed."""
    EVICTED = "Evicted"
    """Azure has evicted the Spot VM."""
    ADOPT = "Adopt"
    """The spec adopts the VM."""
    ALL_STOPPED = "AllStopped"
    """All VMs were deallocated at once, maybe by a person, so they are kept for a while."""
    POOL_CHANGED = "PoolChanged"
    """The VM goes to another pool, for example after a rename, or the name of its former pool is in use again."""
    POOL_REMOVED = "PoolRemoved"
    """The pool of the VM was removed from the spec."""
    TOMBSTONE = "Tombstone"
    """The spec asks for the deletion of the fleet."""
    TOMBSTONE_CANCELLED = "TombstoneCancelled"
    """The spec no longer asks for the deletion of the fleet."""
    EXTENSION_MISSING = "ExtensionMissing"
    """The VM lacks an extension of its template."""
    LEFT_OVER = "LeftOver"
    """A deleted VM has left a disk, NIC or IP address behind."""
    ASKED = "Asked"
    """A person has requested it with a command."""
    DRIFTED = "Drifted"
    """The VM is outdated, and a rollout replaces or updates it."""
    UNHEALTHY = "Unhealthy"
    """The VM is unhealthy, and the spec has ``repair``."""
    STOPPED = "Stopped"
    """The VM has shut down, and ``repair`` starts it once."""
    FAILED = "Failed"
    """The VM has failed with the template of a rollout."""
    OPERATION = "Operation"
    """An entry of ``operations`` includes the VM."""
    MAINTENANCE = "Maintenance"
    """Azure offers maintenance of the VM's host."""
    EXPIRED = "Expired"
    """The VM is older than ``update.expireAfterDays``."""
    MISPLACED = "Misplaced"
    """``rebalance`` moves the VM to another zone."""
    SPOT_RETURN = "SpotReturn"
    """``rebalance`` moves the VM back to Spot."""
    EVICTION_NOTICE = "EvictionNotice"
    """The VM has reported that Azure will or may evict it."""
    ZONE_LOSS = "ZoneLoss"
    """A VM of a failed zone needs a substitute."""
    SUBSTITUTE_KEPT = "SubstituteKept"
    """A VM that was created for another one stays beside it, because its pool has room for it."""
    DRAIN_ENDED = "DrainEnded"
    """The drain is no longer needed and is undone."""
    SLOT_EMPTY = "SlotEmpty"
    """A disk or NIC of a slot has to be created or changed."""
    WARM_POOL = "WarmPool"
    """The warm pool gains or loses a VM."""
    MIGRATION = "Migration"
    """The step is part of a migration from another scale set."""
    QUARANTINE = "QuarantineEnded"
    """The quarantine of the VM is over."""
    RECORD_COPIED = "RecordCopied"
    """The role or the pending operations of the VM are written into its own tags."""
    PROTECTION = "Protection"
    """A protected VM gets a managed lock."""
    PROTECTION_ENDED = "ProtectionEnded"
    """A managed lock is no longer needed."""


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

PLANNED_RESTARTS = frozenset({Reason.OPERATION, Reason.MAINTENANCE})
"""Reasons for one action on many VMs, which stay."""


class Prevented(StrEnum):
    """Why a wanted change is not in the plan."""

    LOCKED = "Locked"
    """An Azure lock forbids it."""
    LOCKS_UNREADABLE = "LocksUnreadable"
    """The locks could not be read."""
    HELD = "Held"
    """The VM has a hold."""
    PROTECTED = "Protected"
    """Azure's instance protection covers the VM."""
    QUORUM = "Quorum"
    """The majority of the voters would be at risk."""
    AVAILABILITY = "Availability"
    """Without the VM, fewer VMs would serve than are desired."""
    OPEN_SERIAL = "OpenSerial"
    """A creation may still be in progress."""
    NO_CAPACITY = "NoCapacity"
    """Azure refused this size recently."""
    NOT_OFFERED = "NotOffered"
    """No zone offers any of the sizes."""
    QUOTA = "Quota"
    """The subscription's core quota is used up."""
    SPREAD = "Spread"
    """With ``Block``: a VM in any available zone would exceed ``maxSkew`` or a cap."""
    PROMISE = "Promise"
    """A replacement or scale-in would weaken the quorum, ``spare: Zone`` or ``maxSkew``."""
    DOMAIN_CAP = "DomainCap"
    """``maxPerZone`` or ``maxPercentPerZone`` is reached."""
    SET_LIMIT = "SetLimit"
    """Azure's limit for the scale set is reached."""
    COST_LIMIT = "CostLimit"
    """The change would exceed a cost limit, or a price or another fleet of the budget is unknown."""
    OVERSHOOT = "Overshoot"
    """Too many VMs whose creation failed cannot be deleted."""
    MELTDOWN = "Meltdown"
    """Too many VMs are unhealthy."""
    MAX_DELETE = "MaxDelete"
    """The limit on automatic deletions in a pass is reached."""
    APPROVAL = "Approval"
    """A large deletion, that of a removed pool, or a new fleet with the name of one without a spec waits for approval."""
    NOT_OURS = "NotOurs"
    """The VM is unmanaged, is being adopted in this pass, or was adopted and has failed or been evicted."""
    UNKNOWN_MEMBER = "UnknownMember"
    """VMs of the scale set probably belong to the fleet, but have lost its tags."""
    UNIFORM_SET = "UniformSet"
    """The scale set has Uniform orchestration."""
    NAMING = "Naming"
    """The spec has other names than the scale set was created with."""
    OTHER_CONTROLLER = "OtherController"
    """Another controller manages the fleet with another spec, which may be newer."""
    TEMPLATE_INCOMPLETE = "TemplateIncomplete"
    """The template lacks something that new VMs need, so no VM is created or replaced."""
    NO_OUTBOUND = "NoOutbound"
    """The subnet and its load balancers provide no outbound access."""
    NETWORK_MISSING = "NetworkMissing"
    """A subnet, load balancer or backend pool does not exist."""
    BASIC_LOAD_BALANCER = "BasicLoadBalancer"
    """The load balancer has the Basic SKU."""
    SUBNET_FULL = "SubnetFull"
    """The subnet has too few free addresses."""
    NO_NAT_PORT = "NoNatPort"
    """An inbound NAT rule of the backend pool has no free port."""
    SUSPENDED = "Suspended"
    """The spec suspends creations or deletions."""
    TOMBSTONE_HOLD = "TombstoneHold"
    """The fleet is to be deleted, and the hold time is not over."""
    STUCK = "Stuck"
    """An accepted request has no effect. Other changes do not wait for a deletion that failed or has taken 30 minutes."""
    PROBING = "Probing"
    """A single VM tries a size that was refused earlier."""
    POWER_UNKNOWN = "PowerUnknown"
    """Azure shows no power state for this VM, nor for provisioned VMs beside it."""
    BUDGET = "Budget"
    """As many VMs as the disruption budget allows are being changed."""
    PER_HOUR = "PerHour"
    """The limit of ``update.perHour`` is reached."""
    WINDOW = "Window"
    """No maintenance window is open for as long as the work on a VM may take."""
    WAVE = "Wave"
    """An earlier wave is not complete, or the other fleets are being checked."""
    FLEETS_ROLLING = "FleetsRolling"
    """As many fleets as ``maxFleetsRolling`` allows roll out, or have failed in the last 24 hours."""
    PAUSED = "Paused"
    """The rollout is paused, by a person, a failure or lost tags."""
    ROLLOUT_STEP = "RolloutStep"
    """The present step of a rollout must end first."""
    NOT_SERVING = "NotServing"
    """A VM does not serve with its new template, or after an operation; or its load balancer does not show it as healthy."""
    PATCHES_FAILED = "PatchesFailed"
    """``InstallPatches`` has failed on a VM, so no other VM gets it."""
    NEEDS_REPLACEMENT = "NeedsReplacement"
    """Only a new VM can get the change, or the earlier template is unknown, and ``update.replace`` is ``Never``."""
    TEMPLATE_UNKNOWN = "TemplateUnknown"
    """The earlier template is not stored, cannot be read, or its image was deleted; or none is proven, and the pool waits for its wave."""
    ZONE_SUSPECT = "ZoneSuspect"
    """Many VMs of one zone or fault domain are unhealthy."""
    OTHER_ZONE = "OtherZone"
    """VMs in another zone or fault domain are being changed."""
    GRACE_PERIOD = "GracePeriod"
    """The VM may still recover, or is watched after a repair."""
    COOLDOWN = "Cooldown"
    """The same was tried a short while ago, or other changes come first."""
    SWITCHED_OFF = "SwitchedOff"
    """The VM is stopped, or a person has drained it."""
    DRAINING = "Draining"
    """The VM is being taken out of service, or put back."""
    DRAIN_STUCK = "DrainStuck"
    """A drain or its undoing is overdue, its hook is not defined, or the load balancer cannot be read or changed."""
    IN_PROGRESS = "InProgress"
    """Azure is restarting or changing the VM, or it does not serve again yet."""
    REFUSED = "RequestRefused"
    """Azure has refused an operation or a change in place."""
    REPAIR_FAILED = "RepairFailed"
    """No action of ``spec.repair`` has helped."""
    NO_PROGRESS = "NoProgress"
    """Three replacements in a row, or three new warm VMs, have failed, so the next one waits."""
    DEADLOCK = "Deadlock"
    """All work of the fleet waits for other work of it."""
    REPLACEMENT_STUCK = "ReplacementStuck"
    """The successor of a VM is not available after ``progressDeadlineMinutes``."""
    DATA_DISKS = "DataDisks"
    """The data disks of the VM would be deleted with it."""
    NO_CONSENT = "NoConsent"
    """The old set of a migration lacks the tag that names this fleet."""
    OLD_SET = "OldSet"
    """The old set is missing or unreadable, Azure scales or repairs it, or a VM cannot be deallocated or does not come back."""
    NOT_ADMITTED = "NotAdmitted"
    """A new voter is not admitted yet, and only one joins at a time."""
    BUSY = "Busy"
    """A scale-in waits for an idle VM."""
    IDLE_UNKNOWN = "IdleUnknown"
    """The metric of ``idleFirst`` has no current value for the VM."""
    CANNOT_DEALLOCATE = "CannotDeallocate"
    """The VM is adopted, or the tags have no room to keep it."""
    CLEANUP = "Cleanup"
    """``goneHooks`` are not done for VMs that are gone."""
    SLOT = "SlotUnusable"
    """A disk of a slot is missing, failed, in use, or in a zone without new VMs; an unmanaged VM has the slot; or it cannot move."""
    IDENTITY = "IdentityMismatch"
    """An edit would separate VMs from their data."""


REFUSED = frozenset({Prevented.NO_CAPACITY, Prevented.PROBING, Prevented.SPREAD})
"""Waits for the next attempt at a creation that Azure has refused."""

SELF_ENDING = frozenset({Prevented.OPEN_SERIAL, Prevented.BUSY})
"""Obstacles that end without a person and without other work on the fleet."""

BEHIND_OTHERS = frozenset(
    {
        Prevented.AVAILABILITY,
        Prevented.BUDGET,
        Prevented.ROLLOUT_STEP,
        Prevented.OTHER_ZONE,
        Prevented.QUORUM,
    }
)
"""Waits that end only when the work on another VM does."""

OUTAGES = frozenset({Prevented.MELTDOWN, Prevented.ZONE_SUSPECT})
"""Obstacles that last while many VMs of the fleet, or of a zone, do not serve."""

_PACING = frozenset({Prevented.PER_HOUR, Prevented.WINDOW})


@dataclass(frozen=True, slots=True)
class Blocked:
    """A wanted change that is blocked.

    ``until`` is when it may be tried again; None if that is unknown. ``optional``: no other change waits for it,
    because the VM does not run and is replaced, or a rollout skips it. ``stalls``: a person has to act although the wait may end, as for
    another fleet that does not report it. ``passes``: it is a wait for other fleets that go on without a person.
    """

    reason: Prevented
    detail: str
    instance: str | None = None
    until: datetime | None = None
    optional: bool = False
    stalls: bool = False
    passes: bool = False

    @property
    def paces_migration(self) -> bool:
        """Whether the next old VM of a migration waits for its time. That neither holds up nor frees other work."""
        return self.instance is None and self.reason in _PACING

    @property
    def stops_creation(self) -> bool:
        """Whether this can be why a VM is not created: it is about no existing one."""
        return self.instance is None and not self.paces_migration

    @property
    def message(self) -> str:
        """The detail, after the name of the VM if it does not give that."""
        needs_name = self.instance and self.instance not in self.detail
        return f"{self.instance}: {self.detail}" if needs_name else self.detail
