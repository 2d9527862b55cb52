"""Searches subscriptions for fleets that no spec names, before a new scale set is created."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.acceptance import without_spec
from controller.core.model.snapshots import read_snapshot
from providers.errors import Forbidden, NotFound, Rejected

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    from controller.engine.system.clock import DaemonClock
    from controller.spec.values import Controller, Fleet
    from providers.base import Provider, ScaleSetRef
    from providers.observation import ScaleSetLister

KEPT_SECONDS = 60.0
"""How long a list is used, so that hundreds of new fleets need few requests."""


@dataclass(slots=True)
class SubscriptionSearch:
    """The search of one daemon. ``named`` returns the keys of all fleets that it knows."""

    lister: ScaleSetLister
    provider: Provider
    clock: DaemonClock
    named: Callable[[], Collection[str]]
    controller: Controller | None
    _lists: dict[str, tuple[float, Mapping[ScaleSetRef, Mapping[str, str]]]] = field(
        default_factory=dict
    )

    async def fleets(self, subscription: str) -> dict[str, str]:
        """Return the names of the fleets without a spec that no other controller manages, by key. Raises ``ProviderError``."""
        found = await self._find(subscription)
        return {key: one.name for key, one in found.items() if not one.is_managed_elsewhere}

    async def same_name(self, fleet: Fleet) -> tuple[str, ...]:
        """Return the keys of fleets that may be this one; none if the list is not allowed. Raises ``ProviderError``."""
        try:
            found = await self._find(fleet.ref.subscription)
        except Forbidden, Rejected:
            return ()
        keys = sorted(key for key, one in found.items() if one.name == fleet.name)
        return tuple([key for key in keys if await self._may_be_same(fleet, found[key])])

    async def _find(self, subscription: str) -> dict[str, without_spec.FoundFleet]:
        known = self._lists.get(subscription)
        if known is None or self.clock.elapsed - known[0] > KEPT_SECONDS:
            listed = await self.lister.scale_sets(subscription)
            known = self._lists[subscription] = (self.clock.elapsed, listed)
        return without_spec.find(known[1], self.named(), self.controller, self.clock.now)

    async def _may_be_same(self, fleet: Fleet, other: without_spec.FoundFleet) -> bool:
        if not other.is_managed_elsewhere:
            return True
        try:
            seen = await self.provider.observe(other.ref)
        except Forbidden, NotFound, Rejected:
            return False
        return without_spec.shares_template(fleet, read_snapshot(other.ref, seen))
