"""How many VMs one pass creates or deletes at a time."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

MAX_DELETE_BATCH = 50
"""VMs in one delete request. Azure documents no limit; a small batch limits the effect of a failure."""
MAX_CREATE_WAVE = 50


def delete_batch(fleet: Fleet, plan: Plan) -> tuple[str, ...]:
    """Return the names of the VMs to delete in this pass.

    There is one batch at a time, because a second one on the same scale set can preempt the first. A quorum fleet
    loses one VM at a time. Deletions that need an approval wait for it.
    """
    if plan.deleting:
        return ()
    steps = (step for step in plan.deletes if step not in plan.held)
    names = [victim.instance for step in steps for victim in step.victims]
    return tuple(names[: 1 if fleet.quorum else MAX_DELETE_BATCH])


def create_waves(count: int) -> tuple[int, ...]:
    """Split ``count`` creations into waves of 1, 2, 4 and so on, so that an invalid template fails only once."""
    waves: list[int] = []
    size = 1
    while count > 0:
        waves.append(min(size, count, MAX_CREATE_WAVE))
        count -= waves[-1]
        size *= 2
    return tuple(waves)
