"""The options of a run, all drawn from its seed: the fleets and processes, and which faults occur how often.

Each kind of fault is enabled independently (swarm testing), because one kind can hide the effects of another.
"""

from __future__ import annotations

import random
from collections.abc import Collection
from dataclasses import dataclass, field, fields, replace
from enum import StrEnum

from controller.spec.values import DeletionMode
from tests.harness.simulation.lifecycle.settings import Lifecycle
from tests.harness.simulation.spec_traits import Traits, draw_traits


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

ARM_FAULTS = frozenset({Fault.GATEWAY, Fault.NO_CONNECTION, Fault.RESPONSE_LOST})
PROXY_FAULTS = frozenset(
    {
        Fault.REPEATED,
        Fault.SLOW,
        Fault.CUT,
        Fault.EMPTY,
        Fault.GARBLED,
        Fault.NO_ROWS,
        Fault.NO_RESOURCES,
    }
)
_RESTART_FAULTS = frozenset({Fault.STATE_LOST})
"""Drawn for runs with the Azure adapter only. A daemon that was killed starts with an empty state directory."""
_BACKUP_FAULTS = frozenset({Fault.RESTORED})
"""Drawn with a generator of their own. A daemon that was killed starts with older copies of its state and specs."""
_LATER_FAULTS = frozenset({Fault.AUTOSCALER})
"""Faults that were added later. They are drawn from a separate generator, so that older seeds keep their meaning."""
_RARE_FAULTS = frozenset(
    {
        Fault.OLD_VM_FAILS,
        Fault.POWER_HIDDEN,
        Fault.SWITCHED_OFF,
        Fault.UNLISTED,
        Fault.COPIED,
        Fault.TAGS_LOST,
        Fault.ADOPTION,
        Fault.EXTENSION_REMOVED,
        Fault.POOLS,
    }
)
"""Drawn with a generator of their own."""
_LARGE_SHARE = 1 / 40
"""Share of runs with a large fleet. Limits that start at ten VMs never apply to the others."""
_LARGE = (40, 80, 200)
_SCRIPT_SHARE = 1 / 8
"""Share of runs whose templates have an extension."""
_TEAM_SHARE = 1 / 4
"""Share of runs with leases that have a second team."""
_ARM_SHARE = 1 / 32
"""Share of runs that use the Azure adapter. They take four times as long."""


class Coordination(StrEnum):
    """How processes share the fleets: only one process, leases, or (``NONE``) two processes that do not know each other."""

    SOLE = "sole"
    LEASED = "leased"
    NONE = "nobody"


@dataclass(frozen=True, slots=True)
class Options:
    """Options of a run. Times are virtual seconds; ``max_replicas`` limits each fleet.

    ``revert_specs``: when the faults end, the last edit of each spec is reverted. ``arm``: processes use the Azure
    adapter with an emulated ARM. ``second_team``: the fleet ``workers`` is known only to a daemon of its own, which shares
    subscription, resource group and leases with the others. ``lifecycle``: the run is a lifecycle world.
    """

    seed: int
    seconds: float
    coordination: Coordination
    controllers: int
    one_shots: bool
    fleets: int
    max_replicas: int
    deletion: DeletionMode
    spot: bool
    list_lag: float
    resync: float
    lease_seconds: int
    sources: int = 1
    revert_specs: bool = False
    arm: bool = False
    second_team: bool = False
    faults: dict[Fault, float] = field(default_factory=dict)
    traits: Traits = field(default_factory=Traits)
    lifecycle: Lifecycle | None = None

    def strength(self, fault: Fault) -> float:
        """Probability or rate of a kind of fault; 0 if it is disabled."""
        return self.faults.get(fault, 0.0)

    @property
    def has_unusual_edits(self) -> bool:
        """Whether edits cause deletions that always need an approval."""
        return bool(self.strength(Fault.ADOPTION) or self.strength(Fault.POOLS))

    @property
    def text(self) -> str:
        """All options, one on a line."""
        rows = [
            f"  {one.name} = {getattr(self, one.name)}"
            for one in fields(self)
            if one.name not in {"faults", "traits", "lifecycle"}
        ]
        rows += [f"  {words}" for words in self.traits.words]
        rows += [f"  {words}" for words in self.lifecycle.words] if self.lifecycle else []
        rows += [f"  {fault} = {strength:.4g}" for fault, strength in self.faults.items()]
        return "\n".join(rows)


def _fault_time_share(seed: int, faults: Collection[Fault]) -> float:
    """Draw how much of the fault phase is run; all of it if fleets are deleted, because deletions have a hold time.

    Most bugs show early: of 24 planted bugs, 17 showed in the first ten minutes, 4 in the next ten, 3 in the twenty
    after. Many short runs therefore find more than a few long ones. This uses a generator of its own, so that all
    else of a seed stays the same.
    """
    if Fault.TOMBSTONE in faults:
        return 1.0
    rng = random.Random(f"part {seed}")
    return rng.choice([0.25, 0.25, 0.5, 1.0])


def _reverts_specs(seed: int) -> bool:
    """Draw whether the specs are reverted after the fault phase, with a generator of its own."""
    rng = random.Random(f"back {seed}")
    return rng.random() < 0.5


def _has_second_team(seed: int) -> bool:
    """Draw whether there is a second team, with a generator of its own."""
    rng = random.Random(f"team {seed}")
    return rng.random() < _TEAM_SHARE


def _uses_arm(seed: int) -> bool:
    """Draw whether processes use the Azure adapter, with a generator of its own."""
    rng = random.Random(f"arm {seed}")
    return rng.random() < _ARM_SHARE


def _largest_fleet(seed: int, *, large: bool) -> int | None:
    """Draw the limit of a large fleet, with a generator of its own; None for most seeds."""
    rng = random.Random(f"large {seed}")
    return rng.choice(_LARGE) if rng.random() < _LARGE_SHARE or large else None


def _has_extension(seed: int) -> bool:
    """Draw whether templates have an extension, with a generator of its own."""
    rng = random.Random(f"extension {seed}")
    return rng.random() < _SCRIPT_SHARE


def _draw_faults(rng: random.Random, which: Collection[Fault]) -> dict[Fault, float]:
    """Draw which of these faults are enabled, and their strengths."""
    found = {}
    for fault, (chance, low, high) in ODDS.items():
        if fault not in which:
            continue
        is_on, strength = rng.random() < chance, rng.uniform(low, high)
        if is_on:
            found[fault] = strength
    return found


def draw(seed: int, *, plain: bool = False, arm: bool = False, large: bool = False) -> Options:
    """Draw the options of a seed.

    ``plain``: the full fault phase and simple specs, for the search for planted bugs. ``arm``: the processes use the
    Azure adapter, whatever the seed says. ``large``: fleets of up to 200 VMs, except with the adapter.
    """
    rng = random.Random(f"options {seed}")
    coordination = rng.choices(list(Coordination), weights=(6, 3, 2))[0]
    controllers = {Coordination.SOLE: 1, Coordination.NONE: 2}.get(coordination) or rng.choice(
        [1, 2, 2, 3]
    )
    faults = _draw_faults(
        rng,
        ODDS.keys()
        - (_LATER_FAULTS | ARM_FAULTS | PROXY_FAULTS | _RESTART_FAULTS | _BACKUP_FAULTS)
        - _RARE_FAULTS,
    )
    arm = arm or (not plain and _uses_arm(seed))
    if not plain:
        more = random.Random(f"added {seed}")
        faults |= _draw_faults(more, _LATER_FAULTS | ARM_FAULTS if arm else _LATER_FAULTS)
        faults |= _draw_faults(random.Random(f"restored {seed}"), _BACKUP_FAULTS)
        faults |= _draw_faults(random.Random(f"rare {seed}"), _RARE_FAULTS)
    if arm:
        faults |= _draw_faults(random.Random(f"proxy {seed}"), PROXY_FAULTS)
        faults |= _draw_faults(random.Random(f"restart {seed}"), _RESTART_FAULTS)
    teams = not plain and coordination is Coordination.LEASED and _has_second_team(seed)
    drawn = Options(
        seed=seed,
        seconds=rng.choice([600.0, 1200.0, 1200.0, 2400.0])
        * (1.0 if plain else _fault_time_share(seed, faults)),
        coordination=coordination,
        controllers=controllers,
        one_shots=coordination is not Coordination.SOLE and rng.random() < 0.4,
        fleets=rng.choice([1, 1, 1, 2]),
        max_replicas=rng.choice([3, 5, 5, 8, 16]),
        deletion=rng.choice([DeletionMode.BATCH, DeletionMode.BATCH, DeletionMode.SINGLE]),
        spot=rng.random() < 0.4,
        list_lag=rng.choice([0.0, 0.0, 10.0, 30.0, 60.0]),
        resync=rng.choice([60.0, 60.0, 120.0, 300.0]),
        lease_seconds=rng.choice([45, 60]),
        revert_specs=_reverts_specs(seed),
        arm=arm,
        faults=faults,
        traits=Traits() if plain else draw_traits(seed),
    )
    if not plain:
        drawn = replace(drawn, traits=replace(drawn.traits, extension=_has_extension(seed)))
        # The emulated ARM would need minutes for a large fleet.
        largest = None if arm else _largest_fleet(seed, large=large)
        drawn = replace(drawn, max_replicas=largest or drawn.max_replicas)
    return replace(drawn, second_team=True, fleets=2) if teams else drawn
