"""The parts of a plan: steps with their reasons, blocked changes, and the spread before and after.

Plans, events, conditions, log lines and the status page use the same reasons.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, TypeAlias

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from providers.base import Priority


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
    DOMAIN_CAP = "DomainCap"
    SET_LIMIT = "SetLimit"
    OVERSHOOT = "Overshoot"
    MELTDOWN = "Meltdown"
    MAX_DELETE = "MaxDelete"
    APPROVAL = "Approval"
    NOT_OURS = "NotOurs"
    UNKNOWN_MEMBER = "UnknownMember"
    UNIFORM_SET = "UniformSet"
    OTHER_CONTROLLER = "OtherController"
    NO_OUTBOUND = "NoOutbound"
    NETWORK_MISSING = "NetworkMissing"
    BASIC_LOAD_BALANCER = "BasicLoadBalancer"
    SUBNET_FULL = "SubnetFull"
    SUSPENDED = "Suspended"
    TOMBSTONE_HOLD = "TombstoneHold"
    STUCK = "Stuck"
    PROBING = "Probing"
    POWER_UNKNOWN = "PowerUnknown"


@dataclass(frozen=True, slots=True)
class EnsureSet:
    """Create the scale set and wait until it exists."""

    reason: Reason
    why: str
    zones: tuple[str, ...]
    fault_domain_count: int


@dataclass(frozen=True, slots=True)
class Create:
    """Create one VM under a name that was never used.

    ``runner_up`` describes the second-best domain; it is empty if there was no choice. ``retry`` is True if the name
    was reserved in an earlier pass and its VM does not exist yet.
    """

    instance: str
    pool: str
    zone: str | None
    fault_domain: int | None
    size: str
    priority: Priority
    reason: Reason
    why: str
    runner_up: str = ""
    replaces: str | None = None
    retry: bool = False


@dataclass(frozen=True, slots=True)
class Victim:
    """One VM to delete, and why it was chosen."""

    instance: str
    why: str
    runner_up: str = ""


@dataclass(frozen=True, slots=True)
class Delete:
    """Delete VMs in one batch. ``inferred``: the reason is their state, not a number or name in the spec."""

    reason: Reason
    victims: tuple[Victim, ...]
    inferred: bool


def requested_deletions(deletes: Iterable[Delete]) -> int:
    """Count the VMs that are deleted because the spec asks for fewer."""
    wanted = (one for one in deletes if not one.inferred and one.reason not in REPLACEMENTS)
    return sum(len(one.victims) for one in wanted)


REPLACEMENTS = frozenset({Reason.ASKED, Reason.DRIFTED, Reason.UNHEALTHY})
"""Reasons to replace VMs that may still serve."""

NEED_APPROVAL = frozenset({Reason.SCALE_IN, Reason.TOMBSTONE})
"""Reasons of deletions that wait until a needed approval is given. Failed VMs are deleted without one."""


@dataclass(frozen=True, slots=True)
class Tag:
    """Change tags of one VM. The value None removes a tag."""

    instance: str
    tags: Mapping[str, str | None]
    reason: Reason
    why: str


@dataclass(frozen=True, slots=True)
class MarkSet:
    """Add the tombstone tag to the scale set, or remove it. The tag gets the time when it is written."""

    reason: Reason
    why: str
    marked: bool


@dataclass(frozen=True, slots=True)
class DeleteSet:
    """Delete the empty scale set."""

    reason: Reason
    why: str


@dataclass(frozen=True, slots=True)
class Install:
    """Install one extension of the template on a running VM. Its settings are read from the spec."""

    instance: str
    extension: str
    reason: Reason
    why: str


@dataclass(frozen=True, slots=True)
class Sweep:
    """Delete a resource that a deleted VM left behind, or only tag it when it is found first (``marks``).

    ``leftover`` is its ARM ID, ``instance`` the name of the deleted VM.
    """

    leftover: str
    instance: str
    marks: bool
    reason: Reason
    why: str

    @property
    def name(self) -> str:
        """The name of the resource."""
        return self.leftover.rpartition("/")[2]


Step: TypeAlias = EnsureSet | Create | Delete | Tag | MarkSet | DeleteSet | Install | Sweep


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


@dataclass(frozen=True, slots=True)
class SpreadReport:
    """The number of VMs in each eligible domain before and after the plan.

    ``domain`` is ``zone``, ``faultDomain`` or ``region``. ``reachable_skew`` is the lowest skew of all plans with as
    many creations and deletions. ``outside`` has the VMs outside the eligible domains.
    """

    domain: str
    before: Mapping[str, int]
    after: Mapping[str, int]
    skew_before: int
    skew_after: int
    reachable_skew: int
    wanted_skew: int
    outside: Mapping[str, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Approval:
    """An approval that the plan needs before VMs are deleted. ``given``: the spec contains it.

    ``removes_pool``: it is only for VMs whose pool is no longer in the spec, and no other deletion waits for it.
    ``in_large_removal``: the deletion is small, but part of a large one.
    """

    token: str
    why: str
    given: bool
    removes_pool: bool = False
    in_large_removal: bool = False


@dataclass(frozen=True, slots=True)
class FieldDrift:
    """One field in which a VM differs from its template. ``path`` has Azure's property names, with dots."""

    path: str
    wanted: str
    found: str


@dataclass(frozen=True, slots=True)
class MemberDrift:
    """A VM that differs from its current template."""

    instance: str
    fingerprint: str
    fields: tuple[FieldDrift, ...]


@dataclass(frozen=True, slots=True)
class Reservation:
    """The serial numbers in the tag of the scale set, and those to write before VMs are created.

    Attributes:
        floor: The current floor: numbers from it on are open.
        next: The current next number.
        floor_to: The new floor.
        reserve_to: The new next number.
        retried: Whether a creation is repeated while an earlier request for the same name may arrive.
        late: Whether numbers are open only because such a request may arrive.
        unrecorded: Whether open numbers are requested that the tag does not name as the latest requested ones. After a crash,
            the next process would try other numbers first.
    """

    floor: int
    next: int
    floor_to: int
    reserve_to: int
    retried: bool = False
    late: bool = False
    unrecorded: bool = False

    @property
    def needed(self) -> bool:
        """Whether the tag must be written before the creations."""
        return self.reserve_to > self.next or self.retried or self.unrecorded

    @property
    def open(self) -> bool:
        """Whether the tag has open numbers."""
        return self.floor < self.next


@dataclass(frozen=True, slots=True)
class PoolRollout:
    """How far the rollout of one pool is.

    ``updated`` counts its VMs that are up to date, ``outdated`` those to replace; adopted VMs are neither.
    ``waits`` says why no other VM is replaced right now; empty if one is. ``until`` is when it continues, if its new VMs keep
    serving. ``idle``: its outdated VMs are only reported. ``held``: it is paused or suspended, or its last VMs are protected.
    ``stuck``: a new VM has not served for long, or too many VMs are unhealthy, and a person must find out why.
    """

    pool: str
    state: str
    step: int
    steps: int
    updated: int
    outdated: int
    desired: int
    waits: str = ""
    until: datetime | None = None
    idle: bool = False
    held: bool = False
    stuck: bool = False


@dataclass(frozen=True, slots=True)
class Plan:
    """What one pass changes in one fleet, and why.

    Attributes:
        fleet: Name of the fleet.
        desired: Number of VMs in the spec.
        observed: Number of managed VMs, without failed and evicted ones that are certainly off.
        steps: Changes in the order in which they are made.
        blocked: Wanted changes that are not made.
        approval: The approval that the deletions need; None if they need none.
        spread: VMs by domain before and after the plan.
        notes: Sentences about VMs that need attention but no change.
        drift: VMs that differ from their template.
        reservation: Serial numbers of the new VMs.
        unchanged: Number of managed VMs that no step changes.
        next_pass_seconds: Time until the next pass if nothing else triggers one.
        creating: VMs whose creation is in progress.
        deleting: VMs whose deletion is in progress.
        installing: VMs on which an extension is being installed.
        overshoot_frozen: Whether creations are stopped because too many of them failed.
        scale_set_deleting: Whether the scale set itself is being deleted.
        stuck: VMs whose deletion makes no progress. Other changes do not wait for them.
        undecided: Spot VMs that are being deallocated or changed. The next pass decides whether they were evicted.
        set_up: New value of the scale set's tag ``evenkeel-set-up``; empty if it stays as it is.
        approved: New value of the scale set's tag ``evenkeel-approved``; empty if it stays as it is.
        remains: VMs that are off and replaced, but could not be deleted yet.
        scaled_in: New value of the scale set's tag ``evenkeel-scaled-in``; empty if it stays as it is.
        hash: Identifies the steps and the facts they depend on.
        later: Creations and deletions of later passes, as far as they were forecast.
        leaving: New value of the scale set's tag ``evenkeel-leaving``; None if it stays as it is.
        replacing: VMs that are being replaced, and are deleted when enough others serve.
        waiting: Those of them that still serve because too few others do.
        to_replace: VMs that are replaced later, because only a few are at a time.
        to_repair: Unhealthy VMs that repair replaces unless they recover, each with the earliest time.
        broken_successors: VMs that have not served for long, so that those which they should replace are kept.
        rollout: New value of the scale set's tag ``evenkeel-rollout``; None if it stays as it is.
        rolling: VMs that rollouts replace, now or later.
        rollouts: How far the rollout of each pool is; empty if the spec wants no rollouts.
        released: Whether the spec releases the fleet: its VMs are kept and no longer managed.
    """

    fleet: str
    desired: int
    observed: int
    steps: tuple[Step, ...]
    blocked: tuple[Blocked, ...]
    approval: Approval | None
    spread: SpreadReport
    notes: tuple[str, ...]
    drift: tuple[MemberDrift, ...]
    reservation: Reservation
    unchanged: int
    next_pass_seconds: int
    creating: tuple[str, ...] = ()
    deleting: tuple[str, ...] = ()
    installing: tuple[str, ...] = ()
    overshoot_frozen: bool = False
    scale_set_deleting: bool = False
    stuck: tuple[str, ...] = ()
    undecided: tuple[str, ...] = ()
    set_up: str = ""
    approved: str = ""
    remains: tuple[str, ...] = ()
    scaled_in: str = ""
    hash: str = ""
    later: tuple[Step, ...] = ()
    leaving: str | None = None
    replacing: tuple[str, ...] = ()
    waiting: tuple[Blocked, ...] = ()
    to_replace: tuple[str, ...] = ()
    to_repair: tuple[tuple[str, datetime], ...] = ()
    broken_successors: tuple[str, ...] = ()
    rollout: str | None = None
    rolling: tuple[str, ...] = ()
    rollouts: tuple[PoolRollout, ...] = ()
    released: bool = False

    @property
    def creates(self) -> tuple[Create, ...]:
        """The creations, in the order in which they are sent."""
        return tuple(step for step in self.steps if isinstance(step, Create))

    @property
    def deletes(self) -> tuple[Delete, ...]:
        """The deletions, in the order in which they are sent."""
        return tuple(step for step in self.steps if isinstance(step, Delete))

    @property
    def installs(self) -> tuple[Install, ...]:
        """The installations of extensions, by VM name."""
        return tuple(step for step in self.steps if isinstance(step, Install))

    @property
    def sweeps(self) -> tuple[Sweep, ...]:
        """The steps for orphaned resources."""
        return tuple(step for step in self.steps if isinstance(step, Sweep))

    @property
    def obstacles(self) -> tuple[Blocked, ...]:
        """The blocked changes without which the fleet does not match its spec."""
        return tuple(one for one in self.blocked if not one.optional)

    @property
    def continues_at(self) -> tuple[datetime, ...]:
        """The times that rollouts and repairs wait for."""
        rollouts = (one.until for one in self.rollouts if one.until)
        return (*rollouts, *(due for _, due in self.to_repair))

    @property
    def awaits_approval(self) -> bool:
        """Whether the plan needs an approval that was not given."""
        return self.approval is not None and not self.approval.given

    @property
    def held(self) -> tuple[Delete, ...]:
        """The deletions that are not sent before the plan is approved."""
        if not self.awaits_approval:
            return ()
        return tuple(step for step in self.deletes if step.reason in NEED_APPROVAL)

    @property
    def unsettled(self) -> bool:
        """Whether open serial numbers wait for VMs and not only for time, or block a wanted change."""
        is_blocking = any(one.reason is Prevented.OPEN_SERIAL for one in self.blocked)
        return self.reservation.open and (is_blocking or not self.reservation.late)

    @property
    def is_managed_elsewhere(self) -> bool:
        """Whether another controller manages the fleet, so that this one changes nothing."""
        return any(one.reason is Prevented.OTHER_CONTROLLER for one in self.blocked)

    @property
    def requested_deletions(self) -> int:
        """Number of VMs to delete because the spec asks for fewer. Replaced ones do not count."""
        return requested_deletions(self.deletes)

    @property
    def victims(self) -> tuple[str, ...]:
        """The names of all VMs to delete."""
        return tuple(victim.instance for step in self.deletes for victim in step.victims)
