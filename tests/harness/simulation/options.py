"""The options of a run: its fleets and processes, its events, and which faults occur how often.

Each kind of fault is enabled independently (swarm testing), because one kind can hide the effects of another.
"""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from enum import StrEnum

from controller.spec.values import DeletionMode
from tests.harness.simulation.spec_traits import Traits


class Fault(StrEnum):
    """A kind of fault. Its strength is a probability for each opportunity, or a rate per hour."""

    # Processes: killed before a change, after it was applied, after its response, or during other calls; paused.
    CRASH_BEFORE = "crash-before"
    CRASH_APPLIED = "crash-applied"
    CRASH_ANSWERED = "crash-answered"
    CRASH_READING = "crash-reading"
    CRASH_FILE = "crash-file"
    CRASH_LEASE = "crash-lease"
    PAUSE = "pause"
    # Observations.
    STALE = "stale-list"
    SHORT = "short-list"
    ZONE_MISSING = "zone-missing"
    LOCKS_HIDDEN = "locks-hidden"
    # Responses of Azure.
    THROTTLED = "throttled"
    BAD_RETRY = "bad-retry-after"
    TRANSIENT = "transient"
    FORBIDDEN = "forbidden"
    LOST_BEFORE = "lost-before"
    LOST_APPLIED = "lost-applied"
    LATE = "late-request"
    FALSE_SUCCESS = "false-success"
    # Single requests of the Azure adapter: an error of the gateway, no connection, no response.
    GATEWAY = "gateway"
    NO_CONNECTION = "unreached"
    RESPONSE_LOST = "unheard"
    # A proxy between the adapter and Azure: what it does to single requests and answers.
    REPEATED = "repeated-request"
    SLOW = "slow-answer"
    CUT = "cut-answer"
    EMPTY = "empty-answer"
    GARBLED = "garbled-answer"
    NO_ROWS = "empty-list"
    NO_RESOURCES = "empty-resource-list"
    LEASE_LOST = "lease-answer-lost"
    LEASE_BUSY = "lease-busy"
    # Actions of Azure and of other people in the region.
    ZONE_OUTAGE = "zone-outage"
    EVICTION = "eviction"
    QUOTA = "quota"
    CAPACITY = "capacity"
    CREATION = "creation-fails"
    ORPHANS = "leaves-everything"
    LOCK = "lock"
    HOLD = "hold"
    FOREIGN_EDIT = "foreign-edit"
    FOREIGN_VM = "foreign-vm"
    GROUP_DELETED = "group-deleted"
    AUTOSCALER = "second-autoscaler"
    # Actions on the specs. ``TORN`` truncates a file, ``VANISHED`` deletes it.
    EDIT = "edit"
    TORN = "torn"
    VANISHED = "vanished"
    REVERTED = "reverted"
    OVERLAPPING = "overlapping"
    SOURCE_GONE = "source-gone"
    TOMBSTONE = "tombstone"
    # Hosts.
    DISK_FULL = "disk-full"
    CLOCK_JUMP = "clock-jump"
    NO_FILE_EVENTS = "watcher-deaf"
    STATE_LOST = "state-lost"
    RESTORED = "host-restored"
    # States that fleets reach in years (``rare_states.py``).
    OLD_VM_FAILS = "old-vm-fails"
    POWER_HIDDEN = "power-unknown"
    SWITCHED_OFF = "all-switched-off"
    UNLISTED = "unlisted-error"
    COPIED = "copied-vm"
    TAGS_LOST = "tags-lost"
    ADOPTION = "adoption"
    EXTENSION_REMOVED = "extension-removed"
    POOLS = "pools-edited"


ODDS: dict[Fault, tuple[float, float, float]] = {
    Fault.CRASH_BEFORE: (0.4, 0.01, 0.15),
    Fault.CRASH_APPLIED: (0.4, 0.01, 0.15),
    Fault.CRASH_ANSWERED: (0.4, 0.01, 0.15),
    Fault.CRASH_READING: (0.3, 0.002, 0.03),
    Fault.CRASH_FILE: (0.3, 0.002, 0.05),
    Fault.CRASH_LEASE: (0.2, 0.0005, 0.003),
    Fault.PAUSE: (0.3, 1.0, 8.0),
    Fault.STALE: (0.4, 0.05, 0.5),
    Fault.SHORT: (0.2, 0.02, 0.3),
    Fault.ZONE_MISSING: (0.2, 0.02, 0.3),
    Fault.LOCKS_HIDDEN: (0.2, 0.02, 0.3),
    Fault.THROTTLED: (0.4, 0.02, 0.2),
    Fault.BAD_RETRY: (0.2, 0.01, 0.05),
    Fault.TRANSIENT: (0.4, 0.02, 0.2),
    Fault.FORBIDDEN: (0.2, 0.01, 0.1),
    Fault.LOST_BEFORE: (0.4, 0.02, 0.2),
    Fault.LOST_APPLIED: (0.4, 0.02, 0.2),
    Fault.LATE: (0.4, 0.02, 0.2),
    Fault.FALSE_SUCCESS: (0.1, 0.01, 0.1),
    Fault.LEASE_LOST: (0.3, 0.01, 0.1),
    Fault.LEASE_BUSY: (0.3, 0.01, 0.2),
    Fault.ZONE_OUTAGE: (0.2, 1.0, 3.0),
    Fault.EVICTION: (0.4, 1.0, 6.0),
    Fault.QUOTA: (0.15, 1.0, 1.0),
    Fault.CAPACITY: (0.3, 1.0, 3.0),
    Fault.CREATION: (0.3, 1.0, 4.0),
    Fault.ORPHANS: (0.2, 1.0, 4.0),
    Fault.LOCK: (0.4, 2.0, 20.0),
    Fault.HOLD: (0.3, 2.0, 10.0),
    Fault.FOREIGN_EDIT: (0.3, 1.0, 8.0),
    Fault.FOREIGN_VM: (0.2, 1.0, 3.0),
    Fault.GROUP_DELETED: (0.05, 1.0, 1.5),
    Fault.EDIT: (0.9, 6.0, 40.0),
    Fault.TORN: (0.3, 1.0, 5.0),
    Fault.VANISHED: (0.2, 1.0, 4.0),
    Fault.REVERTED: (0.2, 1.0, 4.0),
    Fault.OVERLAPPING: (0.2, 1.0, 4.0),
    Fault.SOURCE_GONE: (0.2, 1.0, 4.0),
    Fault.TOMBSTONE: (0.15, 1.0, 3.0),
    Fault.DISK_FULL: (0.2, 1.0, 4.0),
    Fault.CLOCK_JUMP: (0.2, 1.0, 4.0),
    Fault.NO_FILE_EVENTS: (0.3, 1.0, 1.0),
    Fault.AUTOSCALER: (0.1, 2.0, 8.0),
    Fault.GATEWAY: (0.6, 0.01, 0.1),
    Fault.NO_CONNECTION: (0.6, 0.01, 0.1),
    Fault.RESPONSE_LOST: (0.6, 0.01, 0.1),
    Fault.REPEATED: (0.5, 0.01, 0.1),
    Fault.SLOW: (0.5, 0.01, 0.1),
    Fault.CUT: (0.5, 0.01, 0.1),
    Fault.EMPTY: (0.5, 0.01, 0.1),
    Fault.GARBLED: (0.5, 0.01, 0.1),
    Fault.NO_ROWS: (0.5, 0.01, 0.2),
    Fault.STATE_LOST: (0.5, 0.2, 1.0),
    Fault.RESTORED: (0.2, 0.2, 1.0),
    Fault.NO_RESOURCES: (0.4, 0.3, 1.0),
    Fault.OLD_VM_FAILS: (0.15, 2.0, 8.0),
    Fault.POWER_HIDDEN: (0.15, 2.0, 12.0),
    Fault.SWITCHED_OFF: (0.15, 1.0, 4.0),
    Fault.UNLISTED: (0.15, 0.1, 0.7),
    Fault.COPIED: (0.1, 1.0, 4.0),
    Fault.TAGS_LOST: (0.1, 1.0, 4.0),
    Fault.ADOPTION: (0.15, 1.0, 6.0),
    Fault.EXTENSION_REMOVED: (0.5, 4.0, 20.0),
    Fault.POOLS: (0.5, 2.0, 20.0),
}
"""Probability that a kind of fault is enabled, and the range of its strength."""

ARM_FAULTS = frozenset(
    {
        *(Fault.GATEWAY, Fault.NO_CONNECTION, Fault.RESPONSE_LOST, Fault.REPEATED, Fault.SLOW),
        *(Fault.CUT, Fault.EMPTY, Fault.GARBLED, Fault.NO_ROWS, Fault.NO_RESOURCES),
    }
)
"""Faults of single requests, which exist only in runs with the Azure adapter."""


class Event(StrEnum):
    """Something that people or Azure do once."""

    # Edits.
    GOOD_IMAGE = "good image"
    BAD_IMAGE = "bad image"
    LATE_IMAGE = "image that fails late"
    UNBOOTABLE_IMAGE = "image that does not boot"
    GOOD_DATA = "good user data"
    BAD_DATA = "bad user data"
    REFUSED_DATA = "user data that Azure refuses"
    EDIT_UNDONE = "edit undone"
    SCALE = "replicas edited"
    ZONE_EXCLUDED = "zone excluded or included"
    OPERATION = "operation added"
    ADOPTION = "VM adopted"
    PROTECTION = "VM protected"
    PROTECTION_REMOVED = "protection removed"
    SUSPENSION = "process suspended"
    FLEET_PAUSED = "fleet paused"
    FLEET_RESUMED = "fleet resumed"
    GUARD_LIFTED = "guard lifted"
    ZONE_GIVEN_UP = "zone given up or taken back"
    MIGRATION_TURNED = "migration paused or turned"
    IMAGE_SKIPPED = "image skipped"
    TAGS_EDITED = "tags edited"
    REMOVAL = "fleet removed or wanted again"
    # Mistakes in edits.
    TYPO = "typing error in a number"
    BLOCK_LOST = "block lost in a merge"
    METRICS_LOST = "metrics lost in a merge"
    RENAME = "pool renamed and edited"
    # Azure and the workload.
    UNHEALTHY_VM = "unhealthy VM"
    UNHEALTHY_ZONE = "unhealthy zone"
    LOST_ZONE = "zone lost"
    SHUTDOWN = "VM shuts down"
    MAINTENANCE = "maintenance offered"
    OLD_AGE = "VMs grow old"
    NO_SPOT = "no Spot capacity"
    PREEMPT_NOTICE = "eviction announced"
    EARLY_NOTICE = "eviction expected"
    FULL_QUOTA = "quota used up"
    LOAD = "load changes"
    NO_METRIC = "metric of the load fails"
    # Conditions that outlast the faults.
    SIZE_WITHOUT_QUOTA = "size without quota"
    NO_QUOTA = "quota of 0"
    DEAD_VM = "VM stays dead"
    FULL_ZONE = "zone stays full"
    GROUP_LOCK = "lock on the group"
    INSTANCE_PROTECTION = "instance protection"
    NO_HEALTH_REPORT = "health report never comes"
    # Commands.
    STOP = "person stops"
    DEALLOCATE = "person deallocates in the portal"
    DRAIN = "person drains"
    REPLACE = "person replaces"
    RESTART = "person restarts"
    REDEPLOY = "person redeploys"
    REIMAGE = "person reimages"
    QUARANTINE = "person quarantines"
    QUARANTINE_CANCELLED = "person cancels a quarantine"
    PAUSE_TAG = "person pauses or resumes the fleet"
    AFTER_DRAIN = "person replaces or restarts a drained VM"
    REPLACE_CANCELLED = "person cancels a replacement"
    COMMANDS_UNDONE = "person ends drains, stops and pauses"
    PAUSE = "person pauses"
    UNDO = "person undoes"
    PROMOTE = "person promotes"
    RESTART_ROLLOUT = "person restarts the rollout"
    OVERRIDE = "person overrides the count"
    OVERRIDE_CANCELLED = "person cancels an override"
    # A neighbour: another team's tool.
    TAGS_WIPED = "tags wiped"
    NEIGHBOUR = "neighbour adds things"


class Hooks(StrEnum):
    """How drain hooks and gates answer until the faults end."""

    DONE = "done"
    SLOW = "slow"
    FLAKY = "flaky"
    FAILING = "failing"


class Coordination(StrEnum):
    """How processes share the fleets: only one process, leases, or (``NONE``) two processes that do not know each other."""

    SOLE = "sole"
    LEASED = "leased"
    NONE = "nobody"


@dataclass(frozen=True, slots=True)
class Options:
    """Options of a run. Times are virtual seconds.

    Attributes:
        seconds: How long the faults last.
        controllers: The number of daemons. Without any, ``reconcile`` runs at intervals.
        one_shots: ``reconcile`` runs beside the daemons.
        max_replicas: The limit of each fleet.
        revert_specs: When the faults end, the last edit of each spec is reverted.
        arm: Processes use the Azure adapter with an emulated ARM.
        second_team: The fleet ``workers`` is known only to a daemon of its own, which shares subscription, resource
            group and leases with the others.
        events: What happens, with the seconds since the faults began. With events, the fleets are created before.
        replicas: The first size of the fleets; 0: random.
        closed: From and until which minute of the run ``update.windows`` is closed, on each day.
        pace: Least seconds between two passes of a daemon, unless a spec is edited; 0: as the daemon decides.
        same_vm: An event for a single VM hits that of the previous one, as long as it runs.
        hooks_fail_probe: A VM is reported as unhealthy from the call of its drain hook until ``Cancel`` is done.
    """

    seed: int
    seconds: float
    coordination: Coordination
    controllers: int
    one_shots: bool
    fleets: int
    max_replicas: int
    deletion: DeletionMode
    list_lag: float
    resync: float
    lease_seconds: int
    sources: int = 1
    revert_specs: bool = False
    arm: bool = False
    second_team: bool = False
    faults: dict[Fault, float] = field(default_factory=dict)
    traits: Traits = field(default_factory=Traits)
    events: tuple[tuple[float, Event], ...] = ()
    replicas: int = 0
    closed: tuple[int, int] | None = None
    hooks: Hooks = Hooks.DONE
    pace: float = 0.0
    same_vm: bool = False
    hooks_fail_probe: bool = False

    def is_closed(self, seconds: float) -> bool:
        """Whether the windows are closed at this time of the run."""
        return self.closed is not None and self.closed[0] <= seconds / 60 % 1440 < self.closed[1]

    def strength(self, fault: Fault) -> float:
        """Probability or rate of a kind of fault; 0 if it is disabled."""
        return self.faults.get(fault, 0.0)

    @property
    def text(self) -> str:
        """All options, one on a line."""
        rows = [
            f"  {one.name} = {getattr(self, one.name)}"
            for one in fields(self)
            if one.name not in {"faults", "traits", "events"}
        ]
        rows += [f"  {words}" for words in self.traits.words]
        rows += [f"  at {at:.0f} s: {event}" for at, event in self.events]
        rows += [f"  {fault} = {strength:.4g}" for fault, strength in self.faults.items()]
        return "\n".join(rows)
