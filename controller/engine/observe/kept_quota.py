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
    from controller.spec.values import Fleet


def needs_kept_quota(context: PassContext, observation: FleetObservation, planned: Plan) -> bool:
    """Whether the plan creates or replaces VMs under a quota that may be short."""
    observed = observation.observed
    if observed.catalog is None or not (planned.creates or planned.disruptions):
        return False
    others = _neighbours(context, observation.fleet)
    fleet = with_counts(observation.fleet, observed)
    return bool(others) and kept_quota.is_contested(observed.catalog, fleet, others)


async def read_kept_quota(
    context: PassContext, observation: FleetObservation, _planned: Plan
) -> FleetObservation:
    """Count that quota as used."""
    fleet, observed = observation.fleet, observation.observed
    if context.others is None or observed.catalog is None:
        return observation
    awaited = await context.others.awaited_successors(_neighbours(context, fleet))
    theirs = kept_quota.quota_of(observed.catalog, awaited)
    if not theirs:
        return observation
    own = kept_quota.quota_of(observed.catalog, [(fleet, kept_quota.awaited(fleet, observed))])
    catalog = kept_quota.without_kept(observed.catalog, own, theirs)
    return replace(observation, observed=replace(observed, catalog=catalog))


def _neighbours(context: PassContext, fleet: Fleet) -> list[Fleet]:
    """Return the other fleets with the same quotas."""
    known = (sourced.fleet for sourced in context.others.fleets()) if context.others else ()
    return [
        other
        for other in known
        if _scope(other) == _scope(fleet) and other.ref.id.lower() != fleet.ref.id.lower()
    ]


def _scope(fleet: Fleet) -> tuple[str, str]:
    return fleet.ref.subscription.lower(), fleet.ref.location.lower()
