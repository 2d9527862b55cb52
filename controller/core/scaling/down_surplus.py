"""If the count falls during a replacement, the scale-in gets the VMs that are down. They take the place of none that serves.

The VMs alone do not show a lower count: a successor without its tag looks the same, and no stopped VM may be deleted for that.
So while a pool has both marked VMs and VMs that are down, ``evenkeel-down`` records how many of its VMs these are: ``web=1/3``.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from controller.core.context.planning_context import once_per_context
from controller.core.disruption.work import needs_substitute
from controller.core.model import tag_values, tags
from controller.core.model.availability import Answer
from controller.core.model.reasons import Prevented, Reason
from controller.core.scaling.substitutes import find_doubles

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.spec.values import Pool

_ENTRY = re.compile(r"([^=]*)=([0-9]{1,4})/([0-9]{1,4})")


def left_to_scale_in(context: PlanningContext, chosen: Collection[str] = ()) -> list[str]:
    """Return as many VMs that are down as a lower count has made surplus, first those that the scale-in has ``chosen``.

    A VM that the scale-in will not take keeps its place, or it would stop all replacements of its pool. That is so if it is
    protected, or if ``scaleIn.remove`` names another.
    """
    found: list[str] = []
    for pool in context.fleet.pools:
        if pool.name not in _recorded(context):
            continue
        were_down, had = _recorded(context)[pool.name]
        down = _down(context, pool)
        no_longer_down = max(0, were_down - len(down))
        placed, deletable = _with_places(context, pool), _removable(context, down)
        size = min(had - no_longer_down, len(placed))
        named = sum(context.fleet.scale_in.names(name) for name in set(placed) - set(deletable))
        surplus = max(0, min(were_down, size - named - pool.count))
        found += sorted(deletable, key=lambda name: name not in chosen)[:surplus]
    return found


def update_record(context: PlanningContext, draft: PlanDraft) -> None:
    """Record the size of each pool in which a marked VM could take one that is down for its substitute."""
    with_work = {
        context.pools[name].name
        for name, record in draft.disruption_records.items()
        if record and not record.waits and name in context.pools
        if needs_substitute(context, record.reason, record.action)
    }
    text = " ".join(
        f"{pool.name}={len(down)}/{_size(context, pool, draft.substituted)}"
        for pool in context.fleet.pools
        if pool.name in with_work and not context.fleet.identity
        if (down := _down(context, pool))
    )
    if text != tag_values.read(context.observed, tags.DOWN):
        draft.records[tags.DOWN] = text


@once_per_context
def _recorded(context: PlanningContext) -> Mapping[str, tuple[int, int]]:
    entries = map(_ENTRY.fullmatch, tag_values.read(context.observed, tags.DOWN).split())
    return {entry[1]: (int(entry[2]), int(entry[3])) for entry in entries if entry}


def _size(context: PlanningContext, pool: Pool, substituted: Collection[str]) -> int:
    """Count the VMs of a pool: beyond the wanted ones, only those that the scale-in of this plan has to remove."""
    compared = len(_with_places(context, pool, substituted))
    return min(len(_with_places(context, pool)), max(pool.count, compared))


def _removable(context: PlanningContext, names: Collection[str]) -> list[str]:
    """Return those of these VMs that neither a protection nor a feature keeps in a scale-in, except for a moment."""
    keepers = [keeper for rule in context.scale_in_rules if (keeper := rule(context))]
    kept = {
        vm.name
        for vm in context.by_phase.active
        if vm.name in names
        for keeper in keepers
        if (blocker := keeper.blocker(vm)) and blocker.reason is not Prevented.IN_PROGRESS
    }
    return [name for name in names if context.blockers.may_delete(name) and name not in kept]


def _with_places(context: PlanningContext, pool: Pool, apart: Collection[str] = ()) -> list[str]:
    members = context.members_of(pool, context.by_phase.active)
    counted = [vm for vm in members if vm.name not in context.lost and vm.name not in apart]
    doubles = find_doubles(context, counted)
    return [vm.name for vm in counted if vm.name not in doubles]


def _down(context: PlanningContext, pool: Pool) -> list[str]:
    return [name for name in _with_places(context, pool) if _stays_down(context, name)]


def _stays_down(context: PlanningContext, name: str) -> bool:
    """Whether a VM does not serve, and neither its start nor work on it is about to change that."""
    if context.serving[name] is not Answer.NO or context.availability[name].is_starting:
        return False
    record = context.disruption_records.get(name)
    return record is None or record.waits or record.is_by_person or record.reason is Reason.SCALE_IN
