"""Points out an edit that changes several disruptive things at once: if VMs fail, it is unclear which one is the cause."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import PoolRollout

_FEWER = {Reason.SCALE_IN: "fewer VMs", Reason.POOL_REMOVED: "a removed pool"}
_PARTS = {
    "storageProfile.dataDisks": "data disks",
    "networkProfile": "network",
    "osProfile": "guest settings",
    "osDisk": "OS disk",
    "userData": "user data",
    # The purchase plan of a marketplace image changes with the image.
    "plan": "image",
}


def notes(
    context: PlanningContext, draft: PlanDraft, rollouts: Sequence[PoolRollout]
) -> Iterator[str]:
    """Name the changes if there are several. Without rollouts and rebalancing, only a scale-in disrupts VMs."""
    running = [one for one in rollouts if one.outdated and not (one.idle or one.is_rolled_back)]
    found = [_part(change) for one in running for change in one.changes]
    if any(not one.changes for one in running) and not found:
        found.append("template")
    found += ["zones"] * _leaves_zones(context)
    if not found:
        return
    reasons = {step.reason for step in draft.steps if isinstance(step, Delete)}
    reasons.update(one.reason for one in draft.disruptions)
    changes = list(dict.fromkeys((*found, *(_FEWER[one] for one in _FEWER if one in reasons))))
    if len(changes) > 1:
        yield (
            f"{len(changes)} disruptive changes are made at once: {', '.join(changes)}. If VMs fail, the cause is "
            "harder to find; consider one edit for each"
        )


def _part(change: str) -> str:
    """Return ``image`` for ``image.version 1.2 -> 1.3``."""
    path = change.partition(" ")[0]
    first = path.partition(".")[0]
    return _PARTS.get(path) or _PARTS.get(first, first)


def _leaves_zones(context: PlanningContext) -> bool:
    """Whether rebalancing moves VMs out of zones that the spec no longer has."""
    zones = context.fleet.placement.zones
    if context.fleet.rebalance is None or not zones:
        return False
    members = (one for one in context.by_phase.active if not one.is_exempt(context.fleet))
    return any(one.instance.zone and one.instance.zone not in zones for one in members)
