"""What a process knows about the services beside a fleet, and what a plan changes in them. Ids in keys are in lower case."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from providers.companions import Association, CompanionChange, Vault

INTERVAL = timedelta(minutes=10)
"""How often rules and vaults are read while nothing changes, and the longest pause after a failure."""


def pause_after(failures: int) -> timedelta:
    """Return how long to wait after this many failures in a row."""
    return min(INTERVAL, timedelta(minutes=2 ** min(failures - 1, 10)))


@dataclass(frozen=True, slots=True)
class Listing:
    """The last read of a rule or a vault. With an ``error`` it has no content; ``is_missing``: the resource does not exist."""

    at: datetime
    associations: tuple[Association, ...] = ()
    vault: Vault | None = None
    error: str = ""
    is_missing: bool = False
    failures: int = 0


@dataclass(frozen=True, slots=True)
class Attempt:
    """The last request for a VM and a rule or vault. No other is sent before ``until``.

    Without an ``error``, a vault has accepted it and does not show the result yet. ``is_refused``: it will never succeed as it is.
    """

    change: CompanionChange
    until: datetime
    error: str = ""
    failures: int = 0
    is_refused: bool = False


@dataclass(frozen=True, slots=True)
class PoolHealth:
    """Which VMs pass the probes of a backend pool; None with an ``error``. ``is_lasting``: asking again will not help."""

    healthy: frozenset[str] | None
    error: str = ""
    is_lasting: bool = False


@dataclass(frozen=True, slots=True)
class CompanionMemory:
    """What a process has read and requested.

    Attributes:
        listings: By the id of the rule or vault.
        attempts: By that id and the name of the VM.
        exists: For VMs that have backups and are not in the scale set: whether they exist, and when that was read.
        pools: The health of backend pools in this pass, by id. Empty if no VM is being replaced.
        down_since: Since when each new VM has failed a probe in every read.
        up_at: When each new VM has last passed all probes, if that was recently.
        unreached: The VMs of an abandoned template or migration that fail a probe which others pass.
        at_fault: The new VMs that fail a probe which the older ones pass. A rollout counts them as failed in time.
        unread_since: Since when each backend pool has not answered.
    """

    listings: Mapping[str, Listing] = field(default_factory=dict)
    attempts: Mapping[tuple[str, str], Attempt] = field(default_factory=dict)
    exists: Mapping[str, tuple[bool, datetime]] = field(default_factory=dict)
    pools: Mapping[str, PoolHealth] = field(default_factory=dict)
    down_since: Mapping[str, datetime] = field(default_factory=dict)
    up_at: Mapping[str, datetime] = field(default_factory=dict)
    unreached: frozenset[str] = frozenset()
    at_fault: frozenset[str] = frozenset()
    unread_since: Mapping[str, datetime] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class CompanionStep:
    """One change of an association or a protected item, with a CamelCase reason and a sentence."""

    change: CompanionChange
    reason: str
    why: str


@dataclass(frozen=True, slots=True)
class CompanionPlan:
    """The part of a plan for rules and vaults.

    ``problems`` are also among the notes of the plan. ``is_pending``: changes were accepted and have not ended.
    ``unavailable``: the VMs that do not count as available because of a backend pool.
    """

    steps: tuple[CompanionStep, ...] = ()
    problems: tuple[str, ...] = ()
    is_pending: bool = False
    unavailable: frozenset[str] = frozenset()
