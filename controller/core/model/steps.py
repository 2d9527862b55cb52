"""The parts of a plan: steps with their reasons, blocked changes, and the spread before and after."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.model import disruptions
from controller.core.model.companions import CompanionPlan
from controller.core.model.disruptions import Migrate
from controller.core.model.reasons import REPLACEMENTS, Blocked, Prevented, Reason

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from datetime import datetime

    from controller.core.model.availability import Availability
    from controller.core.model.disruptions import Disruption, MigrationProgress, PoolRollout
    from controller.core.model.hooks import HookCall
    from controller.core.model.observed import UnavailableOffering
    from controller.core.model.prices import PlanCost
    from controller.spec.values import Action, WantedCount
    from providers.base import LockChange, Operation, Priority
    from providers.slots import DiskGrowth, ResourceRequest

FieldDrift = disruptions.FieldDrift
MemberDrift = disruptions.MemberDrift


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
    was reserved in an earlier pass and its VM does not exist yet. ``version`` identifies an earlier template and its sizes, if the VM is not
    created from those of the spec. ``image_version`` is used in place of ``latest``. ``attached`` are the ids of the disks
    and NICs of its ``slot``, and ``nat_rules`` a digest of the rules that these have joined. ``subnet`` is that of its primary NIC, if not the template's.
    ``substitute_for`` is the VM of a failed zone for which it serves. ``is_temporary``: the VM in ``replaces`` is only restarted, and stays.
    ``former_pool`` is the name that other VMs of its renamed pool still have.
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
    version: str = ""
    image_version: str = ""
    slot: str = ""
    attached: tuple[str, ...] = ()
    subnet: str = ""
    substitute_for: str = ""
    is_temporary: bool = False
    nat_rules: str = ""
    former_pool: str = ""

    @property
    def predecessor(self) -> str | None:
        """The VM that is deleted in favour of this one."""
        return None if self.is_temporary else self.replaces

    @property
    def stands_in_for(self) -> str | None:
        """The VM that stays, and for which this one serves for a while."""
        return (self.replaces if self.is_temporary else self.substitute_for) or None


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
    return sum(
        len(one.victims)
        for one in wanted
        if one.reason not in {Reason.WARM_POOL, Reason.QUARANTINE}
    )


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
class SetLock:
    """Create or remove Evenkeel's own lock on one VM."""

    instance: str
    request: LockChange
    reason: Reason
    why: str


@dataclass(frozen=True, slots=True)
class MarkSet:
    """Add ``evenkeel-tombstone`` to the scale set, or remove it. The tag gets the time when it is written."""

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
    """Delete a resource that a deleted VM left behind, or only change its mark (``marks``): set it, or with ``unmarks`` remove it.

    ``leftover`` is its ARM ID, ``instance`` the name of the deleted VM.
    """

    leftover: str
    instance: str
    marks: bool
    reason: Reason
    why: str
    unmarks: bool = False

    @property
    def name(self) -> str:
        """The name of the resource."""
        return self.leftover.rpartition("/")[2]


@dataclass(frozen=True, slots=True)
class Operate:
    """Restart, redeploy, patch or update a VM that stays. ``what`` names the request, which may contain secrets."""

    instance: str
    action: Action
    what: str
    reason: Reason
    why: str
    request: Operation = field(repr=False, compare=False)


@dataclass(frozen=True, slots=True)
class Traffic:
    """Stop new connections from the backend pools of load balancers to a VM, or allow them again."""

    instance: str
    backend_pools: tuple[str, ...]
    stops: bool
    reason: Reason
    why: str


@dataclass(frozen=True, slots=True)
class NextVm:
    """The VM that a slot is prepared for: the fields of ``FailedCreation`` that are known before the request."""

    place: str | None
    size: str
    priority: Priority
    template: str
    within: str


@dataclass(frozen=True, slots=True)
class Prepare:
    """Create, copy or change a disk, snapshot or NIC for the next VM of a slot. ``resource`` is its ARM id.

    With ``next_vm``, a refusal counts as one of that VM, so that a rollout of its template is stopped.
    """

    resource: str
    slot: str
    what: str
    reason: Reason
    why: str
    request: ResourceRequest | DiskGrowth = field(repr=False, compare=False)
    is_new: bool = True
    next_vm: NextVm | None = field(default=None, repr=False, compare=False)

    @property
    def name(self) -> str:
        """The name of the resource."""
        return self.resource.rpartition("/")[2]


Step = (
    EnsureSet
    | Create
    | Delete
    | Tag
    | SetLock
    | MarkSet
    | DeleteSet
    | Install
    | Sweep
    | Operate
    | Traffic
    | Prepare
    | Migrate
)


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

    ``removes_pool``: it is for VMs whose pool is no longer in the spec.
    ``holds_scale_in``: the scale-in of the other pools, or the deletion of the fleet, waits for it.
    ``in_large_removal``: the deletion is small, or follows from an adoption, and is part of a large one.
    """

    token: str
    why: str
    given: bool
    removes_pool: bool = False
    in_large_removal: bool = False
    holds_scale_in: bool = True


@dataclass(frozen=True, slots=True)
class Reservation:
    """The serial numbers in ``evenkeel-serials``, and those to write before VMs are created.

    Attributes:
        floor: The current floor: numbers from it on are open.
        next: The current next number.
        floor_to: The new floor.
        reserve_to: The new next number.
        retried: Whether a creation is repeated while an earlier request for the same name may arrive.
        late: Whether numbers are open only because such a request may arrive.
        unrecorded: Whether other open numbers are requested. ``evenkeel-requested`` gets them, so that the next process tries
            them first. That write fails if another controller has closed them since the observation.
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
        """Whether ``evenkeel-serials`` or the tags of repeated requests must be written before the creations."""
        return self.reserve_to > self.next or self.retried or self.unrecorded

    @property
    def open(self) -> bool:
        """Whether ``evenkeel-serials`` has open numbers."""
        return self.floor < self.next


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
        creating: VMs whose creation is in progress, and the host names of slots that are being prepared for one.
        deleting: VMs whose deletion is in progress.
        installing: VMs on which an extension is being installed.
        overshoot_frozen: Whether creations are stopped because too many of them failed.
        scale_set_deleting: Whether the scale set itself is being deleted.
        stuck: VMs whose deletion makes no progress. Other changes do not wait for them.
        undecided: Spot VMs that are being deallocated or changed. The next pass decides whether they were evicted.
        set_up: New value of the scale set's tag ``evenkeel-set-up``; empty if it stays as it is.
        approved: New value of the scale set's tag ``evenkeel-approved``; empty if it stays as it is.
        undeleted_failures: VMs that are off and replaced, but could not be deleted yet.
        scaled_in: New value of the scale set's tag ``evenkeel-scaled-in``; empty if it stays as it is.
        hash: Identifies the steps and the facts they depend on.
        later: Creations and deletions of later passes, as far as they were forecast.
        leaving: New value of the scale set's tag ``evenkeel-leaving``; None if it stays as it is.
        replacing: VMs that are being replaced, and are deleted when enough others serve.
        waiting: What each VM waits for whose replacement, drain or restart has begun.
        to_replace: VMs that are replaced later, because only a few are at a time.
        disruptions: All VMs that are to be replaced, drained, restarted or changed in place, now or later.
        substituted: VMs that do not count towards their pools, so that others are created beside them.
        grace_ends: Other times at which the fleet can act: for a zone, after a silent delete request, or after a suspension.
        hook_calls: The hooks to call before the plan is made again.
        records: New values of other tags of the scale set, by name. An empty one removes the tag.
        outages: Where there is one: ``fleet``, ``pool NAME``, ``domain NAME``. Grace periods start again after it.
        excused_until: Until when unconfirmed VMs do not fail, because a metric or hook confirmed too few.
        lasting_wait: What all work waits for, if that will not end by itself.
        retried_refusal: The long series of failed creations that a new process only continues.
        surplus_is_leaving: Whether the missing approval is no longer needed once failed creations are deleted and quarantines begin.
        rollout: New value of the scale set's tag ``evenkeel-rollout``; None if it stays as it is.
        rolling: VMs that rollouts replace, now or later.
        rollouts: How far the rollout of each pool is; empty if the spec wants no rollouts.
        warming: VMs on their way into or out of a warm pool.
        unadmitted: VMs that run and that the ``admit`` hook has not confirmed, with its answer.
        not_available: The members that are starting, unavailable or unknown, by name.
        released: Whether the spec releases the fleet: its VMs are kept and no longer managed.
        companions: Changes of data collection rules and backups, for which no step waits.
        counts: The wanted count of each pool with its stages, by pool name.
        migration: The progress of the migration; None without one.
        cost: What the fleet costs before and after the plan; None without prices.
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
    undeleted_failures: tuple[str, ...] = ()
    scaled_in: str = ""
    hash: str = ""
    later: tuple[Step, ...] = ()
    leaving: str | None = None
    replacing: tuple[str, ...] = ()
    waiting: tuple[Blocked, ...] = ()
    to_replace: tuple[str, ...] = ()
    rollout: str | None = None
    rolling: tuple[str, ...] = ()
    rollouts: tuple[PoolRollout, ...] = ()
    released: bool = False
    counts: Mapping[str, WantedCount] = field(default_factory=dict, compare=False)
    disruptions: tuple[Disruption, ...] = ()
    substituted: tuple[str, ...] = ()
    grace_ends: tuple[datetime, ...] = ()
    hook_calls: tuple[HookCall, ...] = ()
    records: tuple[tuple[str, str], ...] = ()
    outages: tuple[str, ...] = ()
    excused_until: datetime | None = field(default=None, kw_only=True)
    unadmitted: tuple[Blocked, ...] = ()
    not_available: Mapping[str, Availability] = field(default_factory=dict, hash=False)
    warming: tuple[str, ...] = ()
    cost: PlanCost | None = None
    migration: MigrationProgress | None = None
    companions: CompanionPlan = field(default_factory=CompanionPlan)
    lasting_wait: Blocked | None = None
    retried_refusal: UnavailableOffering | None = None
    surplus_is_leaving: bool = False

    @property
    def creates(self) -> tuple[Create, ...]:
        """The creations, in the order in which they are sent."""
        return tuple([step for step in self.steps if isinstance(step, Create)])

    @property
    def deletes(self) -> tuple[Delete, ...]:
        """The deletions, in the order in which they are sent."""
        return tuple([step for step in self.steps if type(step) is Delete])

    @property
    def lock_changes(self) -> tuple[SetLock, ...]:
        """The creations and removals of locks."""
        return tuple([step for step in self.steps if type(step) is SetLock])

    @property
    def installs(self) -> tuple[Install, ...]:
        """The installations of extensions, by VM name."""
        return tuple([step for step in self.steps if type(step) is Install])

    @property
    def operations(self) -> tuple[Operate, ...]:
        """The restarts and other operations on VMs that stay."""
        return tuple([step for step in self.steps if type(step) is Operate])

    @property
    def traffic(self) -> tuple[Traffic, ...]:
        """The changes of load balancers."""
        return tuple([step for step in self.steps if type(step) is Traffic])

    @property
    def preparations(self) -> tuple[Prepare, ...]:
        """The steps for the disks and NICs of slots."""
        return tuple([step for step in self.steps if type(step) is Prepare])

    @property
    def migrations(self) -> tuple[Migrate, ...]:
        """The steps for the VMs of an old set."""
        return tuple([step for step in self.steps if type(step) is Migrate])

    @property
    def is_migrating(self) -> bool:
        """Whether work on VMs of an old set is in progress."""
        return self.migration is not None and self.migration.is_moving

    @property
    def sweeps(self) -> tuple[Sweep, ...]:
        """The steps for orphaned resources."""
        return tuple([step for step in self.steps if type(step) is Sweep])

    @property
    def obstacles(self) -> tuple[Blocked, ...]:
        """The blocked changes without which the fleet does not match its spec."""
        return tuple(one for one in self.blocked if not one.optional)

    @property
    def awaits_start(self) -> bool:
        """Whether a VM is starting, and has time left for that."""
        return any(found.is_starting and found.since for found in self.not_available.values())

    @property
    def continues_at(self) -> tuple[datetime, ...]:
        """The times that rollouts, drains and repairs wait for."""
        # Work that could wait still holds up the rollout that is to change the same VM.
        rolling = set(self.rolling)
        needed = (one for one in self.disruptions if one.is_outstanding or one.instance in rolling)
        ends = {one.waits.until for one in needed if one.waits}
        rollouts = (one.until for one in self.rollouts)
        return tuple(sorted(filter(None, {*ends, *self.grace_ends, *rollouts})))

    @property
    def awaits_approval(self) -> bool:
        """Whether the plan needs an approval that was not given."""
        return self.approval is not None and not self.approval.given

    @property
    def held(self) -> tuple[Delete, ...]:
        """The deletions that are not sent before the plan is approved."""
        if self.approval is None or self.approval.given or not self.approval.holds_scale_in:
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
    def draining_for_scale_in(self) -> tuple[str, ...]:
        """The VMs that a scale-in deletes when they are drained."""
        reasons = {Reason.SCALE_IN, Reason.POOL_REMOVED}
        return tuple(
            one.instance for one in self.disruptions if one.reason in reasons and one.waits
        )

    @property
    def victims(self) -> tuple[str, ...]:
        """The names of all VMs to delete."""
        return tuple(victim.instance for step in self.deletes for victim in step.victims)
