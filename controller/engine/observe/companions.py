"""Reads rules, vaults and the health of backend pools for a pass. A failure is part of what is remembered."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.companions import reads, records
from controller.core.lifecycle import backend_health
from controller.core.model.companions import CompanionMemory, Listing, PoolHealth
from providers.companions import RULES, CompanionProvider, is_id_of
from providers.errors import Forbidden, NotFound, ProviderError, Rejected
from providers.middleware import Middleware

if TYPE_CHECKING:
    from controller.core.model.observed import Observed
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.spec.values import Fleet


async def read_companions(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Read what is due. A fleet that uses none of these services causes no request."""
    fleet, observed, memory = observation.fleet, observation.observed, observation.memory
    pools = backend_health.to_read(fleet, observed)
    if not (pools or records.is_used(fleet, observed)):
        if memory.companions is None:
            return observation
        return replace(observation, memory=replace(memory, companions=None))
    # For a provider without these methods, the middleware raises an error that says so.
    reader = Middleware(context.provider)
    known = await _read_listings(fleet, reader, observed, memory.companions or CompanionMemory())
    found = await asyncio.gather(
        *(_read_health(fleet, reader, observed, pool) for pool in pools.values())
    )
    health = dict(zip(pools, found, strict=True))
    memory = backend_health.after_read(fleet, observed, memory, known, health)
    return replace(observation, memory=memory)


async def _read_listings(
    fleet: Fleet, reader: CompanionProvider, observed: Observed, memory: CompanionMemory
) -> CompanionMemory:
    used = reads.in_use(fleet, observed)
    due = [key for key in used if reads.is_due(fleet, observed, memory, key)]
    listings = await asyncio.gather(
        *(_read_listing(fleet, reader, observed, used[key]) for key in due)
    )
    for key, listing in zip(due, listings, strict=True):
        memory = reads.after_list(fleet, memory, key, listing)
    memory = reads.forget_unused(fleet, observed, memory)
    exists = dict(memory.exists)
    for name in reads.vms_to_read(fleet, observed, memory):
        try:
            exists[name] = (await reader.vm_exists(fleet.ref, name), observed.observed_at)
        except ProviderError:
            exists.pop(name, None)
            break
    return replace(memory, exists=exists)


async def _read_listing(
    fleet: Fleet, reader: CompanionProvider, observed: Observed, resource: str
) -> Listing:
    now = observed.observed_at
    try:
        if is_id_of(RULES, resource):
            return Listing(now, associations=tuple(await reader.associations(fleet.ref, resource)))
        return Listing(now, vault=await reader.vault(fleet.ref, resource))
    except ProviderError as error:
        return Listing(now, error=str(error), is_missing=isinstance(error, NotFound), failures=1)


async def _read_health(
    fleet: Fleet, reader: CompanionProvider, observed: Observed, pool: str
) -> PoolHealth:
    try:
        healthy = await reader.backend_health(
            fleet.ref, pool, [one.instance for one in observed.owned]
        )
    except ProviderError as error:
        return PoolHealth(None, str(error), isinstance(error, Forbidden | NotFound | Rejected))
    if healthy is None:
        return PoolHealth(None, "it has no health probe", is_lasting=True)
    return PoolHealth(healthy)
