"""Searches subscriptions for fleets that no spec names, before a new scale set is created."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.desired import without_spec
from providers.errors import Forbidden, Rejected

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    from controller.engine.system.clock import DaemonClock
    from controller.spec.values import Controller, Fleet
    from providers.base import ScaleSetLister, ScaleSetRef

KEPT_SECONDS = 60.0
"""How long a list is used, so that hundreds of new fleets need few requests."""


@dataclass(slots=True)
class SubscriptionSearch:
    """The search of one daemon. ``named`` returns the keys of all fleets that it knows."""

    lister: ScaleSetLister
    clock: DaemonClock
    named: Callable[[], Collection[str]]
    controller: Controller | None
    _lists: dict[str, tuple[float, Mapping[ScaleSetRef, Mapping[str, str]]]] = field(
        default_factory=dict
    )

    async def fleets(self, subscription: str) -> dict[str, str]:
        """Return the names of the fleets without a spec by key. Raises ``ProviderError``."""
        known = self._lists.get(subscription)
        if known is None or self.clock.elapsed - known[0] > KEPT_SECONDS:
            listed = await self.lister.scale_sets(subscription)
            known = self._lists[subscription] = (self.clock.elapsed, listed)
        return without_spec.find(known[1], self.named(), self.controller, self.clock.now)

    async def same_name(self, fleet: Fleet) -> tuple[str, ...]:
        """Return the keys of those with the name of this fleet; none if the list is not allowed. Raises ``ProviderError``."""
        try:
            found = await self.fleets(fleet.ref.subscription)
        except (Forbidden, Rejected):
            return ()
        return tuple(sorted(key for key, name in found.items() if name == fleet.name))
