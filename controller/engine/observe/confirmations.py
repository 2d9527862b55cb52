"""Reads that only some plans need: of other fleets, and of each VM by name. The reconciler has their order."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.protection import large_removal
from controller.core.scaling import deletion_check
from controller.engine.observe.fleet import observe_each_member

if TYPE_CHECKING:
    from controller.core.model.steps import Plan
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext


def needs_removals(context: PassContext, observation: FleetObservation, planned: Plan) -> bool:
    """Whether the spec asks for deletions, and other fleets are known."""
    fleet, observed = observation.fleet, observation.observed
    return context.others is not None and large_removal.is_requested(fleet, observed, planned)


async def read_removals(
    context: PassContext, observation: FleetObservation, _planned: Plan
) -> FleetObservation:
    """Add how many VMs the other fleets lose at the moment."""
    if context.others is None:
        return observation
    removals = await context.others.removals(observation.fleet)
    if removals == observation.observed.others:
        return observation
    return replace(observation, observed=replace(observation.observed, others=removals))


def needs_same_name(context: PassContext, observation: FleetObservation, planned: Plan) -> bool:
    """Whether the plan creates the scale set, and this process searches for others of its name."""
    is_searching = context.others is not None and context.others.same_name is not None
    return is_searching and bool(planned.steps) and not observation.observed.exists


async def read_same_name(
    context: PassContext, observation: FleetObservation, _planned: Plan
) -> FleetObservation:
    """Add the scale sets that have the name of the fleet and no spec."""
    if context.others is None or context.others.same_name is None:
        return observation
    found = await context.others.same_name(observation.fleet)
    if found == observation.observed.same_name:
        return observation
    return replace(observation, observed=replace(observation.observed, same_name=found))


def needs_removed_pools(
    _context: PassContext, observation: FleetObservation, planned: Plan
) -> bool:
    """Whether the plan creates VMs while others have the tag of a pool that is not in the spec."""
    return bool(planned.creates and _in_removed_pools(observation))


async def read_removed_pools(
    context: PassContext, observation: FleetObservation, _planned: Plan
) -> FleetObservation:
    """Read the VMs of removed pools by name, with one request for each. Raises ``ProviderError``."""
    fleet, observed, names = observation.fleet, observation.observed, _in_removed_pools(observation)
    observed = await observe_each_member(fleet, context.provider, context.clock, observed, names)
    return replace(observation, observed=observed)


def _in_removed_pools(observation: FleetObservation) -> list[str]:
    in_spec = {None, *(pool.name for pool in observation.fleet.pools)}
    return [vm.name for vm in observation.observed.owned if vm.pool not in in_spec]


def needs_each_member(_context: PassContext, observation: FleetObservation, planned: Plan) -> bool:
    """Whether the plan deletes VMs or takes them out of service now."""
    return deletion_check.needs_fresh_observation(observation.fleet, planned)


async def read_each_member(
    context: PassContext, observation: FleetObservation, _planned: Plan
) -> FleetObservation:
    """Read each VM by name, with one request for each. Raises ``ProviderError``."""
    fleet, observed = observation.fleet, observation.observed
    observed = await observe_each_member(fleet, context.provider, context.clock, observed)
    return replace(observation, observed=observed)
