"""Confirms which VMs no longer exist, before their ``Gone`` hooks are called."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.lifecycle import gone_hooks as gone
from controller.core.model.snapshots import update_members
from controller.core.protection.limits import is_observe_only
from providers.errors import ProviderError

if TYPE_CHECKING:
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet
    from providers.base import Provider


async def read_gone(
    fleet: Fleet, provider: Provider, observed: Observed, memory: Memory
) -> tuple[Observed, Memory]:
    """Read the VMs whose hooks are due by name, because a list may lack a VM that works. After an error, none is due."""
    missing = gone.missing_names(fleet, observed)
    memory = gone.remembered(fleet, memory, missing)
    names = gone.due(memory, missing, observed.observed_at)
    if not names or fleet.is_frozen or is_observe_only(fleet):
        return observed, memory
    try:
        found = await provider.observe(fleet.ref, names)
    except ProviderError:
        return observed, memory
    observed = update_members(fleet.ref, observed, found, names) if found.instances else observed
    present = {one.name.lower() for one in found.instances}
    return replace(observed, gone=tuple(one for one in names if one.lower() not in present)), memory
