"""The value of ``evenkeel-replicas`` that a plan records."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale import counts, edits
from controller.core.model import tag_values
from controller.core.model.tags import REPLICAS
from controller.core.protection.approvals import is_scale_in_unapproved
from controller.core.protection.limits import is_observe_only

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.steps import Plan


def new_records(context: PlanningContext, plan: Plan) -> tuple[tuple[str, str], ...]:
    """Return the name and new value of ``evenkeel-replicas``; nothing if it stays as it is."""
    fleet, observed = context.fleet, context.observed
    if plan.is_managed_elsewhere or is_observe_only(fleet) or fleet.absent:
        return ()
    found = counts.read_counts(fleet, observed)
    if not (plan.awaits_approval or is_scale_in_unapproved(context) or fleet.is_frozen):
        # Until now, reverting an edit has restored the count.
        found = {
            pool.name: edits.accepted(
                replace(entry, is_unconfirmed=False), is_approved=plan.approval is not None
            ).capped_at(pool.wanted.total, context.now)
            for pool in fleet.pools
            if (entry := found.get(pool.name))
        }
    text = counts.tag_value(fleet, observed, found)
    return () if text == tag_values.read(observed, REPLICAS) else ((REPLICAS, text),)
