"""Keeps the quota that a replacement frees for its successor, against the other fleets of the process.

While a pool replaces VMs before their successors exist, the tag ``evenkeel-successors`` has the number of VMs to which it will
return: ``=6``, or ``web=6 db=3`` with pools. So another process knows it, too.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context.planning_context import count_active
from controller.core.disruption.budget import budget_of
from controller.core.disruption.disruption_records import records_by_name
from controller.core.model import tag_values, tags
from controller.core.placement.offerings import most_quota

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.base import Catalog

_ENTRY = re.compile(r"([^=]*)=([0-9]{1,4})")


def update_record(context: PlanningContext, draft: PlanDraft) -> None:
    """Record the size of each pool that lacks a successor after this plan."""
    stored = tag_values.read(context.observed, tags.SUCCESSORS)
    records = context.disruption_records.items()
    replaced = {name for name, record in records if record.asks_for_successor}
    if not (stored or replaced):
        return
    by_phase, recorded, entries = context.by_phase, _parse(stored), []
    # A pass may have ended between a deletion and this record.
    before = (*by_phase.active, *(vm for vm in by_phase.deleting if vm.name in replaced))
    gone = {vm.name for vm in (*draft.deleted, *by_phase.deleting)}
    for pool in context.fleet.pools:
        names = {vm.name for vm in context.members_of(pool, before)}
        leaving = names & replaced & gone
        size = min(pool.count, max(recorded.get(pool.name, 0), len(names) if leaving else 0))
        running = names - leaving - {vm.name for vm in by_phase.creating}
        if len(running) < size:
            entries.append(f"{pool.name}={size}")
    if " ".join(entries) != stored:
        draft.records[tags.SUCCESSORS] = " ".join(entries)


def _parse(text: str) -> dict[str, int]:
    return {entry[1]: int(entry[2]) for entry in map(_ENTRY.fullmatch, text.split()) if entry}


def awaited(fleet: Fleet, observed: Observed, plan: Plan | None = None) -> Counter[str]:
    """Count the successors that each pool waits for, after a ``plan`` if one was carried out."""
    text = tag_values.read(observed, tags.SUCCESSORS)
    text = dict(plan.records).get(tags.SUCCESSORS, text) if plan else text
    if not text or fleet.absent or fleet.suspended:
        return Counter()
    present = count_active(fleet, observed, observed.observed_at)
    deleted = set(plan.victims if plan else ()) & records_by_name(observed).keys()
    present.subtract(vm.pool or "" for vm in observed.owned if vm.name in deleted)
    return (Counter(_parse(text)) - present) & most_awaited(fleet)


def most_awaited(fleet: Fleet) -> Counter[str]:
    """Count the successors that each pool can wait for at a time."""
    return Counter({pool.name: budget_of(fleet, pool).total for pool in fleet.pools})


def quota_of(catalog: Catalog, fleets: Iterable[tuple[Fleet, Mapping[str, int]]]) -> Counter[str]:
    """Return the vCPUs by quota that these numbers of VMs of each pool need, whichever of its sizes they get."""
    needed: Counter[str] = Counter()
    for fleet, numbers in fleets:
        for pool in fleet.pools:
            for name, vcpus in most_quota(pool, catalog).items():
                needed[name] += vcpus * numbers.get(pool.name, 0)
    return +needed


def most_kept(catalog: Catalog, fleet: Fleet) -> Counter[str]:
    """Return the most vCPUs by quota that a fleet can keep for its successors."""
    return quota_of(catalog, [(fleet, most_awaited(fleet))])


def is_contested(catalog: Catalog, fleet: Fleet, theirs: Counter[str]) -> bool:
    """Whether a quota of a fleet is so short that it could matter if other fleets kept ``theirs`` of it."""
    wanted = {pool.name: pool.count + budget_of(fleet, pool).surge for pool in fleet.pools}
    own = quota_of(catalog, [(fleet, wanted)])
    return any(
        quota.used + own[name] + theirs[name] > quota.limit
        for name, quota in catalog.quotas.items()
        if own[name] and theirs[name]
    )


def without_kept(catalog: Catalog, own: Counter[str], theirs: Counter[str]) -> Catalog:
    """Count the vCPUs that are kept for other fleets as used. Those for its ``own`` successors stay, or both would wait."""
    quotas = dict(catalog.quotas)
    for name in theirs.keys() & quotas.keys():
        quota = quotas[name]
        free = max(0, quota.limit - quota.used - own[name])
        quotas[name] = replace(quota, used=quota.used + min(free, theirs[name]))
    return replace(catalog, quotas=quotas)
