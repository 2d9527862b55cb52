"""What stops every creation in a pass: a ReadOnly lock, a suspension, an incomplete template, or too many failed creations.

If VMs whose creation failed cannot be deleted, each pass would add new ones. So creations stop when there are more of
them than ``limits.overshoot`` and than desired VMs. Evicted VMs and a surplus of running VMs stop no creations: Azure
evicts VMs as it likes, and one pool may need new VMs before another one can lose its old ones.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.availability import Phase, classify
from controller.core.model.phrases import some
from controller.core.model.reasons import Blocked, Prevented
from controller.core.protection import limits, locks, suspension
from controller.spec.values import Process

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool


def creation_stop(context: PlanningContext, pool: Pool) -> Blocked | None:
    """Why no VM may be created in a pool in this pass; None if VMs may be created."""
    lock = locks.creation_lock(context.fleet.ref, context.observed.locks)
    if lock is not None:
        where = locks.describe_scope(context.fleet.ref, lock.scope)
        return Blocked(Prevented.LOCKED, f"ReadOnly lock {where} forbids creating VMs")
    suspended = suspension.block(context.fleet, Process.CREATE, context.now)
    if suspended is not None:
        return suspended
    if is_overshot(context) and not limits.overridden(
        context.fleet.limits, "overshoot", context.now
    ):
        return overshoot_block(context)
    return incomplete_template(pool)


def incomplete_template(pool: Pool) -> Blocked | None:
    """The plan's entry for a creation or replacement that ``template.missing`` prevents; None if nothing is missing."""
    if not pool.missing:
        return None
    words = f"the template lacks {some(pool.missing)}, so no VM is created or replaced"
    remedy = "add what new VMs need, and remove the other entries from `template.missing`"
    return Blocked(Prevented.TEMPLATE_INCOMPLETE, f"{words}; {remedy}")


def is_overshot(context: PlanningContext) -> bool:
    """Whether so many failed creations are left that none should follow.

    They resume when there are fewer by ``overshoot_thaw``.
    """
    return _excess(context, is_frozen=context.memory.overshoot_frozen) > 0


def _excess(context: PlanningContext, *, is_frozen: bool) -> int:
    """Count the failed creations beyond the limit, which is lower once creations have stopped (``is_frozen``)."""
    guards = context.fleet.limits
    bound = max(guards.overshoot, context.fleet.count)
    bound -= guards.overshoot_thaw if is_frozen else 0
    return len(_failed_creations(context)) - bound


def overshoot_block(context: PlanningContext) -> Blocked:
    """The plan's entry for a creation that is stopped because of failed ones."""
    detail = f"{overshoot_words(context)}; no VM is created until they are deleted"
    return Blocked(Prevented.OVERSHOOT, detail, until=_overshoot_end(context))


def _overshoot_end(context: PlanningContext) -> datetime | None:
    """Return when enough failed creations may be deleted, if what keeps them ends at a known time."""
    blockers = map(context.blockers.by_name.get, _failed_creations(context))
    ends = sorted(blocker.until for blocker in blockers if blocker and blocker.until)
    excess = _excess(context, is_frozen=True)
    return ends[excess - 1] if 0 < excess <= len(ends) else None


def overshoot_words(context: PlanningContext) -> str:
    """``the creation of 6 VMs failed, and they cannot be deleted``."""
    return (
        f"the creation of {len(_failed_creations(context))} VMs failed, and they cannot be deleted"
    )


def _failed_creations(context: PlanningContext) -> list[str]:
    kept = context.decisions.undeleted_failures
    return [vm.name for vm in kept if classify(vm.instance, context.now) is Phase.FAILED_CREATE]
