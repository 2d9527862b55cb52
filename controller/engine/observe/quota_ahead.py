"""Checks once an hour whether there is room for the schedules of the next day."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, TypeAlias

from controller.core.autoscale import forecast
from controller.core.model.existing_set import as_it_exists
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet
    from providers.base import Provider

ObserveOthers: TypeAlias = (
    "Callable[[Callable[[Fleet], bool]], Awaitable[list[tuple[Fleet, Observed]]]]"
)
"""Returns the fleets of this process that meet a condition, with their observations."""


async def with_forecast(
    fleet: Fleet,
    provider: Provider,
    observed: Observed,
    memory: Memory,
    observe_others: ObserveOthers | None,
) -> Memory:
    """Return the memory with a new forecast if one is due. After an error it has the earlier one, and the pass continues."""
    if not any(pool.autoscale for pool in fleet.pools):
        return memory
    if not (forecast.has_schedules(fleet) and forecast.is_due(fleet, memory, observed.observed_at)):
        return memory
    ref = as_it_exists(fleet, observed.scale_set).ref
    try:
        catalog = await provider.catalog(
            ref.subscription, ref.location, forecast.network_question(fleet)
        )
    except ProviderError:
        return memory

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

    sharing = await observe_others(shares_quota) if observe_others else []
    found = forecast.check(fleet, observed, catalog, sharing)
    return replace(memory, scaling=replace(memory.scaling, forecast=found))
