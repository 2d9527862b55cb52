"""Counts the VMs of all scale sets."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from providers.simulated.world import instances
from providers.summary import VmSummary

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.simulated.world.world import World


def summarize(world: World, subscriptions: Sequence[str]) -> dict[str, VmSummary]:
    """The summary of each scale set of these subscriptions that has VMs."""
    world.run_due_events()
    wanted, clock, scenario = {one.lower() for one in subscriptions}, world.clock, world.scenario
    found: dict[str, VmSummary] = {}
    for key, scale_set in world.sets.items():
        records = world.vms.members(scale_set.ref)
        if records and scale_set.ref.subscription.lower() in wanted:
            counts = Counter([instances.states(one, clock, scenario) for one in records])
            found[key] = VmSummary(dict(counts), clock.at(max(one.created_at for one in records)))
    return found
