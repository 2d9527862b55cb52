"""Checks once an hour whether there is room for the schedules of the next day."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.autoscale import forecast
from controller.core.model.existing_set import as_it_exists
from providers.errors import ProviderError
from providers.moved import forward

if TYPE_CHECKING:
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.spec.values import Fleet


async def read_forecast(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Remember a new forecast if one is due. After an error the earlier one remains, and the pass continues."""
    fleet, observed, memory = observation.fleet, observation.observed, observation.memory
    if not (forecast.has_schedules(fleet) and forecast.is_due(fleet, memory, observed.observed_at)):
        return observation
    ref = as_it_exists(fleet, observed.scale_set).ref
    try:
        catalog = await context.provider.catalog(
            ref.subscription, ref.location, forecast.network_question(fleet)
        )
    except ProviderError:
        return observation

    def shares_quota(other: Fleet) -> bool:
        is_same_place = (other.ref.subscription.lower(), other.ref.location.lower()) == (
            ref.subscription.lower(),
            ref.location.lower(),
        )
        return (
            is_same_place
            and other.ref.id.lower() != ref.id.lower()
            and forecast.has_schedules(other)
        )

    sharing = await context.others.observations(shares_quota) if context.others else []
    found = forecast.check(fleet, observed, catalog, sharing)
    memory = replace(memory, scaling=replace(memory.scaling, forecast=found))
    return replace(observation, memory=memory)


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
