"""What the spec wants of a fleet as a whole: its deletion, or a number of VMs."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.values import DeletionPolicy

if TYPE_CHECKING:
    from controller.spec.values import Fleet


def is_deletion_requested(fleet: Fleet) -> bool:
    """Whether the spec asks for the deletion of the fleet."""
    is_deleted = fleet.absent and fleet.deletion_policy is DeletionPolicy.DELETE
    return is_deleted and not fleet.suspended


def desired_vms(fleet: Fleet) -> int:
    """Number of VMs that the fleet should have: 0 if it is to be deleted."""
    return 0 if is_deletion_requested(fleet) else sum(pool.wanted.desired for pool in fleet.pools)
