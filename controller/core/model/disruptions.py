"""How far rollouts are, and what happens to each VM that is replaced, drained or restarted. All outputs use these values."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model.reasons import OUTAGES, Reason

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.reasons import Blocked
    from controller.spec.values import Action
    from providers.migration import OldVmAction, OldVmChange

OPTIONAL = frozenset({Reason.MAINTENANCE, Reason.EXPIRED, Reason.MISPLACED, Reason.SPOT_RETURN})


class Stage(StrEnum):
    """How far the work on a VM is."""

    PENDING = "Pending"
    """Nothing was done yet."""
    MARKED = "Marked"
    """It is next. If it needs a substitute, that is created."""
    DRAINING = "Draining"
    """It is taken out of service."""
    IN_PROGRESS = "InProgress"
    """It is deleted, restarted or changed."""
    RESTORING = "Restoring"
    """It is put back into service after a drain."""
    RESTING = "Resting"
    """Nothing more is done for now: a person has stopped or drained it, or the action has not helped."""


@dataclass(frozen=True, slots=True)
class Disruption:
    """What is done with one VM, and why.

    ``waits`` is what the next stage waits for. ``successor`` is the VM that was created in its place. ``needs_person``: it does
    not continue otherwise. ``is_kept``: the scale-in deallocates it instead of deleting it.
    """

    instance: str
    pool: str
    reason: Reason
    action: Action
    why: str
    stage: Stage = Stage.PENDING
    waits: Blocked | None = None
    successor: str = ""
    needs_person: bool = False
    is_kept: bool = False

    @property
    def is_outstanding(self) -> bool:
        """Whether the fleet does not match its spec before this is done. Expiry and the like can wait for their time."""
        if self.stage is Stage.PENDING:
            # A notice is urgent, but the spec asks for nothing before the eviction.
            return self.reason not in OPTIONAL and self.reason is not Reason.EVICTION_NOTICE
        return self.stage is not Stage.RESTING

    @property
    def is_in_flight(self) -> bool:
        """Whether the VM waits for a drain or for Azure, and no person has to act."""
        if self.waits is None or self.needs_person:
            return False
        if self.stage is Stage.IN_PROGRESS:
            return self.waits.reason not in OUTAGES
        return self.stage in {Stage.DRAINING, Stage.RESTORING}


@dataclass(frozen=True, slots=True)
class PoolRollout:
    """How far the rollout of one pool is.

    Attributes:
        pool: Name of the pool.
        state: Idle, Waiting (for other fleets, or for deallocated VMs), Rolling, Paused, RolledBack or Done.
        step: The present step, from 1.
        steps: The number of steps, including the last one for all remaining VMs.
        updated: VMs that are up to date. After a rollback, these have the earlier template. Adopted VMs are not counted.
        outdated: VMs to replace or update.
        desired: Number of VMs in the spec.
        waits: Why no other VM is replaced right now; empty if one is.
        until: When it continues, if its new VMs keep serving.
        idle: Its outdated VMs are only reported.
        held: It is paused or suspended, or its last VMs are protected.
        stuck: It does not continue before a person finds out why.
        proving: All VMs are up to date, but have not passed the last step.
        failed: New VMs that have failed.
        cause: Why it was paused or rolled back without a command, as one word; empty if it was not.
        source: Identifies the template and sizes that the pool had before.
        target: Identifies those of the spec.
        changes: What the edit changes, such as ``image.version 1.2 -> 1.3``; empty if the earlier template is unknown.
        image_version: The version that new VMs get in place of ``latest``.
        fleet: The label of the pool's fleet.
        pause: Such as ``paused by ana: errors``; empty unless a known person has paused it.
        expected_end: When it will probably end; None if that is unknown.
        starts_by_itself: It waits for its turn, which comes without a person.
        returns_to_spec: It rolls back a version that the spec skips or no longer follows, and no VM is protected for good.
        held_by: The last outdated VMs, if it is held because these are protected or switched off.
        is_full_of_adopted: Adopted VMs have all places that the pool has now.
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
    proving: bool = False
    failed: int = 0
    cause: str = ""
    source: str = ""
    target: str = ""
    changes: tuple[str, ...] = ()
    image_version: str = ""
    fleet: str = ""
    pause: str = ""
    expected_end: datetime | None = None
    starts_by_itself: bool = False
    returns_to_spec: bool = False
    is_full_of_adopted: bool = False
    held_by: frozenset[str] = frozenset()

    @property
    def is_on_trial(self) -> bool:
        """Whether it is proving, and has a place for that. A migration or a cost limit can leave its pool none."""
        return self.proving and self.desired > 0 and not self.is_full_of_adopted

    @property
    def is_rolled_back(self) -> bool:
        """Whether the pool returns, or has returned, to its earlier template."""
        return self.state == "RolledBack"

    @property
    def is_running(self) -> bool:
        """Whether it, or its rollback, has begun, and no person holds it."""
        return (self.state == "Rolling" or self.is_rolled_back) and not self.held


_OLD_VM_WORDS = {"stopTraffic": "stop new connections", "allowTraffic": "allow new connections"}


@dataclass(frozen=True, slots=True)
class Migrate:
    """Drain, deallocate or start a VM of the old set of a migration."""

    instance: str
    action: OldVmAction
    reason: Reason
    why: str
    request: OldVmChange = field(repr=False, compare=False)

    @property
    def what(self) -> str:
        """The action in words."""
        return _OLD_VM_WORDS.get(self.action, str(self.action))


@dataclass(frozen=True, slots=True)
class MigrationProgress:
    """How far a migration is. The numbers of old VMs are None before it has begun.

    ``state`` is Waiting, Forward, Paused, Back, Complete or Undone. ``is_moving``: work on old VMs is in progress.
    """

    source: str
    state: str
    message: str
    old_on: int | None
    old_total: int | None
    new_serving: int
    new_total: int
    is_moving: bool = False

    @property
    def is_running(self) -> bool:
        """Whether it has begun, is not paused, and has not reached its end."""
        return self.state in {"Forward", "Back"}


@dataclass(frozen=True, slots=True)
class FieldDrift:
    """One field in which a VM differs from its template. ``path`` has Azure's property names, with dots."""

    path: str
    wanted: str
    found: str

    @property
    def text(self) -> str:
        """The field, its value on the VM and that in the template: ``licenseType: None -> RHEL_BYOS``."""
        return f"{self.path}: {self.found} -> {self.wanted}"


@dataclass(frozen=True, slots=True)
class MemberDrift:
    """A VM that differs from its current template."""

    instance: str
    fingerprint: str
    fields: tuple[FieldDrift, ...]
