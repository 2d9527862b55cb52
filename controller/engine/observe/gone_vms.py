"""Confirms which VMs no longer exist, before their ``Gone`` hooks are called."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.lifecycle import gone_hooks as gone
from controller.core.model.snapshots import update_members
from controller.core.protection.limits import is_observe_only
from providers.errors import ProviderError

if TYPE_CHECKING:
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext


async def read_gone(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Read the VMs whose hooks are due by name, because a list may lack a VM that works. After an error, none is due."""
    fleet, observed = observation.fleet, observation.observed
    missing = gone.missing_names(fleet, observed)
    observation = replace(observation, memory=gone.remembered(fleet, observation.memory, missing))
    names = gone.due(observation.memory, missing, observed.observed_at)
    if not names or fleet.is_frozen or is_observe_only(fleet):
        return observation
    try:
        found = await context.provider.observe(fleet.ref, names)
    except ProviderError:
        return observation
    observed = update_members(fleet.ref, observed, found, names) if found.instances else observed
    present = {instance.name.lower() for instance in found.instances}
    confirmed = tuple(name for name in names if name.lower() not in present)
    return replace(observation, observed=replace(observed, gone=confirmed))
