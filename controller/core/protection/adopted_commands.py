"""What a person cannot ask of adopted VMs. A command that would have no effect is refused, and one that has some names the rest.

``quarantine`` refuses them itself. All other commands treat adopted VMs like any other.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.phrases import some
from controller.core.rollout import advance, members
from controller.core.rollout.progress import State

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

WHY = {
    "restart": "rollouts replace adopted VMs only with `adoptionPolicy: Replace` in the spec",
    "undo": "adopted VMs have no earlier template to return to",
}
"""Why a command of ``rollout`` does not reach adopted VMs."""


def left_out(context: PlanningContext, command: str, pools: Collection[str]) -> list[str]:
    """Return the adopted VMs of these pools that a command of ``rollout`` does not reach."""
    if command not in WHY or (command == "restart" and context.fleet.replaces_adopted):
        return []
    return [member.name for member in _members(context, pools) if member.adopted]


def rollout_refusal(context: PlanningContext, command: str, pools: Collection[str]) -> str:
    """Say that a command of ``rollout`` for these pools would reach no VM; empty if it would, or if it changes what new VMs get."""
    names, progress = left_out(context, command, pools), advance.advance(context)
    has_work = any(
        own.state is State.ROLLED_BACK
        or (own.state is State.ROLLING and not members.has_no_place(context, pool, own))
        for pool in context.fleet.pools
        if pool.name in pools and (own := progress.get(pool.name))
    )
    if has_work or not names or len(names) < len(_members(context, pools)):
        return ""
    return f"all its VMs are adopted, and {WHY[command]}"


def notes(context: PlanningContext) -> Iterator[str]:
    """Name the adopted VMs for which an entry of ``spec.operations``, or ``repair.keepFailed``, has no effect."""
    fleet = context.fleet
    keeps_failed = fleet.replaces_adopted and fleet.repair and fleet.repair.keep_failed
    if not (keeps_failed or fleet.operations):
        return
    adopted = [member.name for member in context.by_phase.active if member.adopted]
    if keeps_failed and adopted:
        yield f"repair.keepFailed leaves out {some(adopted)}: an adopted VM that repair replaces is deleted"
    for operation in fleet.operations:
        listed = {
            name.lower() for name in (adopted if operation.members is None else operation.members)
        }
        if names := [name for name in adopted if name.lower() in listed]:
            yield f"operation {operation.id} leaves out {some(names)}: adopted VMs get no operations; use the commands for single VMs"


def _members(context: PlanningContext, pools: Collection[str]) -> list[Member]:
    return [vm for vm in context.by_phase.active if context.pools[vm.name].name in pools]
