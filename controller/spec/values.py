"""Values of a valid spec. The rest of the controller sees specs only in this form.

All defaults are filled in, times have a time zone, and a fleet without ``pools`` has exactly one
pool, whose name is empty.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import UTC, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.spec import choices
from controller.spec.digest import comparable

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import date, datetime, time, tzinfo

    from providers.base import Document, ScaleSetRef

Action = choices.Action
DeletionMode = choices.DeletionMode
DeletionPolicy = choices.DeletionPolicy
EvictionPolicy = choices.EvictionPolicy
OnFailure = choices.OnFailure
Process = choices.Process
ReplacePolicy = choices.ReplacePolicy
SizeAllocation = choices.SizeAllocation
VictimAge = choices.VictimAge
VictimOrder = choices.VictimOrder
WhenUnsatisfiable = choices.WhenUnsatisfiable

FLEET, SERIAL, SLOT = "{fleet}", "{serial}", "{slot}"


@dataclass(frozen=True, slots=True)
class Naming:
    """VMs are called ``PREFIX-SERIAL``. ``host`` contains ``{serial}`` or ``{slot}``; if empty, host names are the usual ones."""

    prefix: str
    host: str = ""

    @property
    def record(self) -> str:
        """The value of ``evenkeel-naming``: both patterns."""
        return f"{self.prefix}-{SERIAL} {self.host}".strip()

    def host_name(self, serial: int, slot: str = "") -> str:
        """Return the host name of a VM. ``slot`` is the key of its slot."""
        return self.host.replace(SERIAL, f"{serial:06d}").replace(SLOT, slot.replace("/", "-"))


def patterns(fleet: str, naming: Naming | None) -> tuple[tuple[str, str], ...]:
    """Return the kinds and patterns of the names that no other fleet of the resource group may have."""
    vm = f"{naming.prefix if naming else fleet}-{SERIAL}"
    return ("VM names", vm), ("host names", naming.host.lower() if naming and naming.host else vm)


class Direction(StrEnum):
    """Whether a migration continues, rests or is undone."""

    FORWARD = "Forward"
    PAUSED = "Paused"
    BACK = "Back"


@dataclass(frozen=True, slots=True)
class FollowedImage:
    """New versions of an image are rolled out at this age, except those in ``skip``."""

    min_age_days: int
    skip: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class KeepFailed:
    """How many failed VMs are kept for analysis, and for how long."""

    members: int
    hours: int


@dataclass(frozen=True, slots=True)
class Identity:
    """What a slot keeps while its VMs come and go.

    ``copies_disks``: disks in ``lost_zones`` are copied to another zone. ``start_empty`` are the slots, as ``2`` or ``data/2``,
    that may get empty disks in place of missing or lost ones.
    """

    keeps_disks: bool = True
    keeps_address: bool = True
    keeps_host_name: bool = True
    copies_disks: bool = False
    lost_zones: frozenset[str] = frozenset()
    start_empty: frozenset[str] = frozenset()

    def leaves(self, slot: str, zone: str | None) -> bool:
        """Whether a slot whose disks are in this zone gets others in another zone."""
        return zone in self.lost_zones and (self.copies_disks or slot in self.start_empty)


class Algorithm(StrEnum):
    """``LOOK_AHEAD`` creates VMs for the demand that it expects when they serve, ``HPA`` for the present demand."""

    LOOK_AHEAD = "LookAhead"
    HPA = "HPA"


@dataclass(frozen=True, slots=True)
class MetricTarget:
    """A metric of the operator's configuration, and how much of it one member should carry."""

    name: str
    target_per_member: float


@dataclass(frozen=True, slots=True)
class Schedule:
    """A minimum from ``ready_at`` until ``until``, which is on the next day unless it is after ``ready_at``.

    It starts on the date ``on``, or without one on each of ``days``, 0 being Monday.
    """

    name: str
    min_replicas: int
    ready_at: time
    until: time
    zone: tzinfo = UTC
    days: frozenset[int] = frozenset(range(7))
    on: date | None = None


@dataclass(frozen=True, slots=True)
class Autoscale:
    """How the number of members of a pool follows demand.

    ``zone`` is the time zone in which ``learn_weeks`` compares times of day. ``is_fixed``: these rules stand for a
    pool with ``replicas``, which only an override changes. ``off_hours`` are the schedules with ``running``: their
    ``min_replicas`` is the highest count, and their ``ready_at`` the start.
    """

    min_replicas: int
    max_replicas: int
    metrics: tuple[MetricTarget, ...] = ()
    schedules: tuple[Schedule, ...] = ()
    stabilization: timedelta = timedelta(minutes=15)
    fallback_replicas: int | None = None
    learn_weeks: int = 0
    algorithm: Algorithm = Algorithm.LOOK_AHEAD
    warm_members: int = 0
    zone: tzinfo = UTC
    is_fixed: bool = False
    off_hours: tuple[Schedule, ...] = ()

    @classmethod
    def fixed(cls, replicas: int) -> Autoscale:
        """Return the rules of a pool with a fixed number of replicas."""
        return cls(replicas, replicas, is_fixed=True)


@dataclass(frozen=True, slots=True)
class Placement:
    """Where VMs may be placed.

    There are three modes. ``zones`` is not empty: spread over zones. ``fault_domains`` is 2 or 3:
    spread over the fault domains of a regional scale set. ``fault_domains`` is 1 (max spreading):
    Azure spreads the VMs and does not report how.

    In ``excluded`` domains no VMs are created, and scale-in starts there. ``weights`` are relative
    shares, 1 by default. ``max_per_domain`` limits the VMs in one domain;
    ``max_percent_per_domain`` limits them to a percentage of the desired VMs, rounded up.
    """

    zones: tuple[str, ...] = ()
    fault_domains: int = 1
    max_skew: int = 1
    when_unsatisfiable: WhenUnsatisfiable = WhenUnsatisfiable.RELAX
    excluded: frozenset[str] = frozenset()
    weights: Mapping[str, int] = field(default_factory=dict)
    max_per_domain: int | None = None
    max_percent_per_domain: int | None = None
    min_domains: int = 1

    def cap(self, count: int) -> int | None:
        """Return how many VMs one domain may have in a fleet of ``count``; None without a limit."""
        percent = self.max_percent_per_domain
        caps = (self.max_per_domain, None if percent is None else -(-count * percent // 100))
        return min((cap for cap in caps if cap is not None), default=None)


@dataclass(frozen=True, slots=True)
class SizeChoice:
    """A VM size of a pool. A lower ``rank`` is preferred; ``weight`` is the share with CapacitySpread."""

    name: str
    rank: int
    weight: int = 1


@dataclass(frozen=True, slots=True)
class Spot:
    """Azure's Spot Priority Mix: ``base + floor((n - base) * percentage / 100)`` of n VMs are Regular."""

    base_regular: int = 0
    regular_percentage_above_base: int = 0
    eviction_policy: EvictionPolicy = EvictionPolicy.DEALLOCATE
    max_price: float | None = None
    fallback_to_regular: bool = False


@dataclass(frozen=True, slots=True)
class Template:
    """Template of the VMs in a pool.

    ``document`` has the ARM ``properties`` of a VM without size, priority and placement. ``{name}``
    and ``{computerName}`` in it are replaced when a VM is created. Two keys are not properties:
    ``extensions`` (child resources in installation order) and ``plan`` (next to ``properties`` in
    the PUT request). ``fingerprint`` is ``v1:`` and a digest of the document, in which
    spelling does not matter. ``exact_fingerprint`` is the digest of the document as written, which
    the first version stored. ``earlier_fingerprints`` are those that other earlier versions computed.
    """

    document: Document
    fingerprint: str
    os: str = "Linux"
    identity_ids: tuple[str, ...] = ()
    exact_fingerprint: str = ""
    earlier_fingerprints: tuple[str, ...] = ()


def without_spelling(part: Document) -> bytes:
    """Return a text by which parts of template documents are compared, as their fingerprints would be."""
    return comparable(part)


@dataclass(frozen=True, slots=True)
class PoolVersion:
    """What a rollout changes: the template and the sizes of a pool."""

    template: Template
    sizes: tuple[SizeChoice, ...]


@dataclass(frozen=True, slots=True)
class WantedCount:
    """The number of VMs that a pool should have now, with its stages in their order. A stage that does not apply is None.

    Attributes:
        written: The ``replicas`` of the spec, or the number of the autoscaler.
        override: The number of an override, or the one that is left from it while the pool shrinks again.
        spare: What ``spare: Zone`` adds.
        share: The part that the pool has for now, while old VMs of a migration serve in place of the others.
        affordable: What the cost limits allow. It is known only within a plan.
        left: What the spec leaves in the end. Only VMs beyond this number are removed by an edit, and not for lower demand.
    """

    written: int
    left: int
    override: int | None = None
    spare: int = 0
    share: int | None = None
    affordable: int | None = None

    @property
    def total(self) -> int:
        """The number without a migration and cost limits."""
        return (self.written if self.override is None else self.override) + self.spare

    @property
    def desired(self) -> int:
        """The number without cost limits, which plans and the status report."""
        return self.total if self.share is None else self.share

    @property
    def count(self) -> int:
        """The number after all stages."""
        return self.desired if self.affordable is None else self.affordable


@dataclass(frozen=True, slots=True)
class Pool:
    """VMs that share one template. ``name`` is empty if the fleet has no ``pools``.

    ``replicas`` is what the spec says, and with ``autoscale`` the minimum. ``spare`` of them are added by ``spare: Zone``.
    ``in_force`` is what ``with_counts`` has found in an observation; None if the spec alone decides.
    """

    name: str
    replicas: int
    sizes: tuple[SizeChoice, ...]
    template: Template
    spot: Spot | None = None
    size_allocation: SizeAllocation = SizeAllocation.RANKED
    autoscale: Autoscale | None = None
    in_force: WantedCount | None = None
    spare: int = 0
    has_selected_sizes: bool = False
    """Whether ``sizes`` were selected by requirements, so that the location may lack some."""
    subnets: tuple[str, ...] = ()
    """The subnets for the primary NIC, if the spec lists them. The template has the first one."""
    nat_rules: tuple[tuple[str, ...], ...] = ()
    """The inbound NAT rules of each NIC of a slot. They are no part of the template, so an edit replaces no VM."""
    missing: tuple[str, ...] = ()
    """What new VMs need and the template still lacks."""

    @property
    def wanted(self) -> WantedCount:
        """The count with its stages."""
        written = self.replicas - self.spare
        return self.in_force or WantedCount(written, left=self.replicas, spare=self.spare)

    @property
    def count(self) -> int:
        """The number of VMs that the pool should have now."""
        return self.in_force.count if self.in_force else self.replicas

    @property
    def over_limit(self) -> int:
        """The number of VMs that a cost limit does not allow."""
        return self.in_force.desired - self.count if self.in_force else 0

    @property
    def spare_in_force(self) -> int:
        """The spare VMs among ``count``. A migration has none, and they are the first that a cost limit leaves out."""
        wanted = self.wanted
        return max(0, wanted.spare - self.over_limit) if wanted.share is None else 0

    def limited_to(self, count: int) -> Pool:
        """Return the pool under a cost limit that allows this many VMs."""
        if count >= self.count:
            return self
        return replace(self, in_force=replace(self.wanted, affordable=count))

    def supposing(self, count: int) -> Pool:
        """Return the pool as if it wanted this many VMs, for forecasts."""
        return replace(self, in_force=WantedCount(count, left=count))


@dataclass(frozen=True, slots=True)
class Hold:
    """Protection of one instance from deletion. Without ``until`` it ends when it is removed from the spec."""

    owner: str
    reason: str
    until: datetime | None = None


@dataclass(frozen=True, slots=True)
class ScaleIn:
    """How scale-in chooses VMs. Those named in ``remove`` are deleted before any other. Without ``age``, the pool decides."""

    order: VictimOrder = VictimOrder.HEALTH_FIRST
    age: VictimAge | None = None
    remove: tuple[str, ...] = ()
    idle_metric: str = ""
    quiet_seconds: int = 120
    deallocates: bool = False

    def names(self, vm: str) -> bool:
        """Whether ``remove`` has the name of a VM."""
        return vm.lower() in map(str.lower, self.remove)


@dataclass(frozen=True, slots=True)
class Override:
    """A guard that is disabled until a given time."""

    guard: str
    owner: str
    until: datetime
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Suspension:
    """A process that is suspended until a given time."""

    process: Process
    owner: str
    reason: str
    until: datetime


@dataclass(frozen=True, slots=True)
class Limits:
    """Guards of a fleet.

    ``max_delete`` limits inferred deletions in one pass (None: 10 % of the VMs, at least 1).
    Creations stop when the fleet has more than ``overshoot`` VMs too many, and resume when the
    excess is at most ``overshoot - overshoot_thaw``. Inferred deletions stop when more than
    ``unhealthy_percent`` of the VMs, rounded up, are unhealthy.
    """

    max_delete: int | None = None
    overshoot: int = 2
    overshoot_thaw: int = 1
    unhealthy_percent: int = 20
    overrides: tuple[Override, ...] = ()
    max_hourly_cost: float | None = None


@dataclass(frozen=True, slots=True)
class Quorum:
    """The fleet is a voting group whose majority must be preserved."""

    voters: int | None = None
    zone_loss_safe: str = "Warn"
    admit: str = ""


@dataclass(frozen=True, slots=True)
class Share:
    """A number of VMs, or a percentage of a pool."""

    number: int
    is_percentage: bool = False

    def rounded_up(self, replicas: int) -> int:
        """Return the number of VMs of a pool with this many replicas, rounded up."""
        return -(-replicas * self.number // 100) if self.is_percentage else self.number

    def rounded_down(self, replicas: int) -> int:
        """Return the number of VMs of a pool with this many replicas, rounded down."""
        return replicas * self.number // 100 if self.is_percentage else self.number


@dataclass(frozen=True, slots=True)
class UpdateStep:
    """A part of the VMs that is replaced, and must serve for a while before others are.

    ``gate`` names a hook that must agree, too.
    """

    members: Share
    bake_minutes: int
    gate: str = ""


@dataclass(frozen=True, slots=True)
class WeeklyWindow:
    """A time of day on some days of the week, 0 being Monday. It ends on the next day unless ``end`` is after ``start``."""

    days: frozenset[int]
    start: time
    end: time
    zone: tzinfo


@dataclass(frozen=True, slots=True)
class Period:
    """The time from ``start`` until just before ``end``."""

    start: datetime
    end: datetime


@dataclass(frozen=True, slots=True)
class Windows:
    """When serving VMs may be disrupted. Without ``allow``, that is always; ``deny`` takes precedence."""

    allow: tuple[WeeklyWindow | Period, ...] = ()
    deny: tuple[WeeklyWindow | Period, ...] = ()


@dataclass(frozen=True, slots=True)
class Update:
    """How VMs are replaced: how many at a time, and in which steps after an edit of their template.

    ``max_unavailable`` None: no VM may be missing, unless there is no room for additional ones. ``rolling``: an edit
    replaces VMs. ``is_given``: the spec has the block.
    """

    max_surge: Share = Share(10, is_percentage=True)
    max_unavailable: Share | None = None
    steps: tuple[UpdateStep, ...] = ()
    rolling: bool = False
    is_given: bool = False
    windows: Windows | None = None
    progress_deadline_minutes: int = 20
    on_failure: OnFailure = OnFailure.ROLLBACK
    expire_after_days: int | None = None
    per_hour: int | None = None
    replace: ReplacePolicy = ReplacePolicy.WHERE_NEEDED
    discards_data_disks: bool = False
    backend_health: str = "Auto"
    image: FollowedImage | None = None


@dataclass(frozen=True, slots=True)
class Migration:
    """The old set whose work a fleet takes over. While the planner withholds replicas, ``spec_update`` is the spec's ``update``."""

    source: str
    direction: Direction = Direction.FORWARD
    spec_update: Update | None = None

    @property
    def name(self) -> str:
        """The name of the old set."""
        return self.source.rpartition("/")[2]


@dataclass(frozen=True, slots=True)
class Repair:
    """What is tried with an unhealthy VM, in this order, and how long it may be unhealthy before each attempt."""

    grace_minutes: int
    actions: tuple[Action, ...] = (Action.REPLACE,)
    keep_failed: KeepFailed | None = None
    grows: bool = False


@dataclass(frozen=True, slots=True)
class Drain:
    """How a VM is taken out of service. ``waits``: it is kept after the timeout if that is not complete."""

    timeout_minutes: int = 10
    hooks: tuple[str, ...] = ()
    waits: bool = False


@dataclass(frozen=True, slots=True)
class Rebalance:
    """VMs are moved to other zones, and back to Spot, when the fleet has not changed for a while."""

    cooldown_minutes: int = 60
    return_to_spot: bool = True


@dataclass(frozen=True, slots=True)
class FleetOperation:
    """An action that is taken once on each VM. ``members`` are names of VMs; None means all."""

    id: str
    action: Action
    members: tuple[str, ...] | None = None


@dataclass(frozen=True, slots=True)
class Controller:
    """The controller that uses a spec, and what it knows about the age of the spec.

    ``id`` is the same for processes that exclude each other by locks or leases; ``is_shared`` if they run on several hosts.
    ``is_lasting``: it is a daemon, and records that it manages the fleet. ``edited_at`` is when it last saw the spec
    change; None if it has not since its start. ``older_revisions`` are ancestors of the revision in use.
    ``is_converging``: it is a command that makes several passes, and records that until it ends.
    ``read_at``: since when a daemon has had this spec, also before a restart if it has saved that time.
    ``previous_spec`` is the digest of the spec that it had before, which may be a saved one; empty if there is none.
    """

    id: str
    host: str
    is_shared: bool = False
    is_lasting: bool = False
    edited_at: datetime | None = None
    older_revisions: frozenset[str] = frozenset()
    is_converging: bool = False
    read_at: datetime | None = None
    previous_spec: str = ""


@dataclass(frozen=True, slots=True)
class Fleet:
    """Desired state of one fleet.

    ``spec_digest`` covers the spec without the approval annotation. ``approval`` is the approval
    token from the spec or the command line. ``source`` is ``file:line``. ``suspended`` stops all
    changes, ``suspensions`` stop single processes. ``absent``: the fleet is deleted as
    ``deletion_policy`` says, after the spec has requested it for ``deletion_hold_minutes``.
    ``manage_locks``: create an Azure lock for each protected instance. ``backup_policy`` is an ARM id, or empty.
    ``paused_by`` and ``pause_reason`` explain ``suspended``; each is empty if unknown.

    Three values are not part of the spec: ``revision`` is the revision that it was read from,
    ``in_force_since`` is the time since which it has been in force without interruption (None: no
    interruption is known), and ``controller`` uses it (None: unknown, then other controllers are ignored).
    ``label`` tells it apart from other fleets with the same name; empty: there are none. ``is_frozen``: a newer
    spec is not accepted, so that this one may only add VMs.
    """

    name: str
    ref: ScaleSetRef
    placement: Placement
    pools: tuple[Pool, ...]
    spec_digest: str
    labels: Mapping[str, str] = field(default_factory=dict)
    tags: Mapping[str, str] = field(default_factory=dict)
    scale_in: ScaleIn = field(default_factory=ScaleIn)
    holds: Mapping[str, Hold] = field(default_factory=dict)
    adopt: tuple[str, ...] = ()
    limits: Limits = field(default_factory=Limits)
    quorum: Quorum | None = None
    deletion: DeletionMode = DeletionMode.BATCH
    deletion_policy: DeletionPolicy = DeletionPolicy.RETAIN
    deletion_hold_minutes: int = 10
    managed_image: bool = False
    approval: str | None = None
    revision: str = ""
    in_force_since: datetime | None = None
    controller: Controller | None = None
    source: str = ""
    suspended: bool = False
    suspensions: tuple[Suspension, ...] = ()
    absent: bool = False
    manage_locks: bool = False
    update: Update = field(default_factory=Update)
    repair: Repair | None = None
    drain: Drain | None = None
    rebalance: Rebalance | None = None
    operations: tuple[FleetOperation, ...] = ()
    identity: Identity | None = None
    data_collection_rules: tuple[str, ...] = ()
    backup_policy: str = ""
    label: str = field(default="", compare=False)
    paused_by: str = ""
    pause_reason: str = ""
    is_frozen: bool = False
    inherited: tuple[tuple[str, str], ...] = field(default=(), compare=False)
    """The fields that are from ``spec.defaults``, each with its file."""
    migration: Migration | None = None
    gone_hooks: tuple[str, ...] = ()
    naming: Naming | None = None
    replaces_adopted: bool = False
    """Whether adopted VMs take part in rollouts, repair and rebalancing."""

    @property
    def vm_prefix(self) -> str:
        """What the names of its VMs begin with, before the hyphen and the serial number."""
        return self.naming.prefix if self.naming else self.name

    @property
    def name_patterns(self) -> tuple[tuple[str, str], ...]:
        """The kinds and patterns of the names that no other fleet of its resource group may have."""
        return patterns(self.name, self.naming)

    @property
    def lost_zones(self) -> frozenset[str]:
        """The zones that ``identity.lostZones`` gives up."""
        return self.identity.lost_zones if self.identity else frozenset()

    @property
    def grows_after_zone_loss(self) -> bool:
        """Whether the VMs of a failed zone get substitutes in the others."""
        return self.repair is not None and self.repair.grows

    @property
    def admit_hook(self) -> str:
        """The hook that says whether a VM votes; empty if there is none."""
        return self.quorum.admit if self.quorum else ""

    @property
    def title(self) -> str:
        """How reports call the fleet: its name, or ``GROUP/NAME`` if another fleet has the same name."""
        return self.label or self.name

    @property
    def replicas(self) -> int:
        """The number of VMs that the spec has in all pools."""
        return sum(pool.replicas for pool in self.pools)

    @property
    def count(self) -> int:
        """The number of VMs that all pools should have now."""
        return sum(pool.count for pool in self.pools)
