"""Limits on what a plan may change, even if the spec asks for it.

No limit stops the deletion of surplus VMs: too many VMs stop creations, many unhealthy VMs stop automatic
deletions, and a large requested deletion waits for an approval.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

from controller.spec.values import DeletionPolicy

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import MembersByPhase, PlanningContext
    from controller.spec.values import Fleet, Limits

SET_LIMIT = 1000
"""Azure's limit for a Flexible scale set."""
MANAGED_IMAGE_LIMIT = 600
"""Azure's limit for a scale set whose VMs are created from a managed image."""
APPROVAL_SHARE_PERCENT, APPROVAL_COUNT = 30, 10
"""A requested deletion that exceeds both needs an approval."""


def is_observe_only(fleet: Fleet) -> bool:
    """Whether the spec says that the fleet is observed but not changed."""
    retained = fleet.absent and fleet.deletion_policy is DeletionPolicy.RETAIN
    return fleet.suspended or retained


def set_limit(fleet: Fleet) -> int:
    """Azure's limit on VMs in the fleet's scale set, including VMs that the fleet does not manage."""
    return MANAGED_IMAGE_LIMIT if fleet.managed_image else SET_LIMIT


def inferred_cap(limits: Limits, members: int) -> int:
    """How many VMs may be deleted automatically in one pass, that is without a request in the spec."""
    return max(1, members // 10) if limits.max_delete is None else limits.max_delete


def max_delete_words(limits: Limits) -> str:
    """Why ``maxDelete`` keeps a VM, and what ends that."""
    if limits.max_delete == 0:
        return "limits.maxDelete is 0; raise it, or delete the VM yourself"
    return "limits.maxDelete is reached; the next pass continues"


def overridden(limits: Limits, guard: str, now: datetime) -> bool:
    """Whether the spec overrides a guard at ``now``."""
    return any(one.guard == guard and one.until > now for one in limits.overrides)


def is_meltdown(fleet: Fleet, by_phase: MembersByPhase) -> bool:
    """Whether the share of unhealthy VMs exceeds ``unhealthy_percent``, so the cause is not a single VM."""
    members = len(by_phase.active)
    tolerated = -(-members * fleet.limits.unhealthy_percent // 100)
    return len(by_phase.unhealthy) > tolerated


def is_large_deletion(deleted: int, members: int) -> bool:
    """Whether deleting this many VMs on request needs an approval."""
    return deleted > APPROVAL_COUNT and deleted * 100 > APPROVAL_SHARE_PERCENT * members


def approval_token(fleet: Fleet) -> str:
    """The token of a spec's text. It approves the changes that freeze a fleet, and in version 0.1.0 large deletions."""
    text = f"{fleet.ref.id.lower()}|{fleet.spec_digest}"
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def meltdown_note(context: PlanningContext) -> str:
    """The note for a fleet with too many unhealthy VMs."""
    return f"{unhealthy_words(context)}, so no VM that may have run is deleted automatically"


def unhealthy_words(context: PlanningContext) -> str:
    """``3 of 9 VMs are unhealthy``."""
    unhealthy, members = len(context.by_phase.unhealthy), len(context.by_phase.active)
    return f"{unhealthy} of {members} VMs are unhealthy"
