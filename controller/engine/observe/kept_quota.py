"""Reads which quota the other fleets of the process keep for their successors, if a plan could take it."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale.counts import with_counts
from controller.core.scaling import kept_quota

if TYPE_CHECKING:
    from controller.core.model.steps import Plan
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext


def needs_kept_quota(context: PassContext, observation: FleetObservation, planned: Plan) -> bool:
    """Whether the plan creates or replaces VMs under a quota that may be short."""
    observed = observation.observed
    has_work = planned.creates or planned.disruptions
    if context.others is None or observed.catalog is None or not has_work:
        return False
    theirs = context.others.most_kept_quota(observation.fleet, observed.catalog)
    fleet = with_counts(observation.fleet, observed)
    return bool(theirs) and kept_quota.is_contested(observed.catalog, fleet, theirs)


async def read_kept_quota(
    context: PassContext, observation: FleetObservation, _planned: Plan
) -> FleetObservation:
    """Count that quota as used."""
    fleet, observed = observation.fleet, observation.observed
    if context.others is None or observed.catalog is None:
        return observation
    awaited = await context.others.awaited_successors(fleet)
    theirs = kept_quota.quota_of(observed.catalog, awaited)
    if not theirs:
        return observation
    own = kept_quota.quota_of(observed.catalog, [(fleet, kept_quota.awaited(fleet, observed))])
    catalog = kept_quota.without_kept(observed.catalog, own, theirs)
    return replace(observation, observed=replace(observed, catalog=catalog))
