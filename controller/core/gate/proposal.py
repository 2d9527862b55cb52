"""What a feature asks of the gate: to take one VM out of service."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Flag, auto
from typing import TYPE_CHECKING

from controller.spec.values import Action

if TYPE_CHECKING:
    from controller.core.model.observed import Member
    from controller.core.model.reasons import Reason


class Kind(Flag):
    """Which rules judge a proposal."""

    DECIDED = 0
    """None: Azure is about to evict the VM, or it is out of service already."""
    CLEAN_UP = auto()
    """The spec wants no service from the VM: it has failed, is evicted, warm or in quarantine, or its fleet is deleted."""
    INFERRED = auto()
    """The VM is deleted because of its state, and not for a number or name in the spec."""
    SYMPTOM = auto()
    """That state may have a cause outside the VM, which may hold something worth keeping."""
    SCALE_IN = auto()
    """Its pool has too many VMs."""
    POOL_REMOVAL = auto()
    """The spec no longer has its pool."""
    DISRUPTION = auto()
    """It is marked for a replacement, restart or drain, and still in service."""
    RECORDED = auto()
    """Its drain is recorded, and it still has its connections."""
    DRAINING = auto()
    """Its drain has begun. It gets its traffic back if the fleet can no longer do without it."""


WORK = Kind.DISRUPTION | Kind.RECORDED | Kind.DRAINING
"""The proposals for marked VMs."""


@dataclass(frozen=True, slots=True)
class Proposal:
    """A VM that a feature wants to take out of service.

    Attributes:
        member: The VM.
        kind: Which rules apply.
        reason: The reason in the plan.
        why: The sentence in the plan.
        action: What is done with it. ``REPLACE`` stands for every deletion.
        runner_up: The VM that a scale-in would choose next.
        early: How many VMs may be missing because new ones need their room.
    """

    member: Member
    kind: Kind
    reason: Reason
    why: str = ""
    action: Action = Action.REPLACE
    runner_up: str = ""
    early: int = 0

    @property
    def deletes(self) -> bool:
        """Whether the VM is deleted in the end."""
        return self.action is Action.REPLACE
