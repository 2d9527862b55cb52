"""Reads the tags of all fleets for those whose rollouts wait for a wave, or for other fleets to finish."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Protocol

from controller.core.model import tag_values
from controller.core.model.observed import Observed, Waves
from controller.core.model.tags import WAVE, lower_case
from controller.core.rollout.progress import read_progress
from controller.core.rollout.wave_overview import build_overview, is_edited, takes_part
from controller.core.rollout.wave_record import Status
from providers.errors import ProviderError
from providers.observation import ScaleSetLister

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from controller.core.model.waves import Policy
    from controller.core.rollout.wave_overview import Overview
    from controller.engine.observe.observation import FleetObservation
    from controller.engine.pass_context import PassContext
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider

VALID_FOR = timedelta(seconds=30)
"""How long an overview is used, however many fleets wait."""
READ_SECONDS = 15.0
MAX_PARALLEL = 8


async def read_waves(context: PassContext, observation: FleetObservation) -> FleetObservation:
    """Add the waves to an observation, if this process has any."""
    waves, others = context.services.waves, context.others
    if waves is None:
        return observation
    fleets, limited = (others.fleets, others.limited) if others else (tuple, _unlimited)
    observed = await waves.add_to(observation.fleet, observation.observed, fleets, limited)
    return replace(observation, observed=observed)


def _unlimited(provider: Provider, _key: str) -> Provider:
    return provider


class Planned(Protocol):
    """A fleet of this process."""

    @property
    def fleet(self) -> Fleet:
        """Its last accepted spec."""
        ...

    @property
    def is_frozen(self) -> bool:
        """Whether its present spec is not accepted."""
        ...


@dataclass(slots=True)
class WaveReader:
    """The waves of one process.

    ``loaded`` returns the specs that a command has read, also those that it does not plan. ``invalid`` names the invalid or
    unreadable specs of which no valid version is known.
    """

    policy: Policy
    provider: Provider
    clock: Clock
    loaded: Callable[[], Iterable[Fleet]] = tuple
    invalid: Callable[[], Iterable[str]] = tuple
    _overview: Overview | None = None
    _source: object = None
    _locks: dict[asyncio.AbstractEventLoop, asyncio.Lock] = field(default_factory=dict)

    async def add_to(
        self,
        fleet: Fleet,
        observed: Observed,
        planned: Callable[[], Iterable[Planned]],
        limited: Callable[[Provider, str], Provider] = _unlimited,
    ) -> Observed:
        """Add the waves to an observation, and the other fleets if this one waits or was edited. Raises nothing.

        ``limited`` returns the provider for the fleet with a key, which respects its ``Retry-After`` times.
        """
        if not takes_part(fleet):
            return observed
        waits = tag_values.read(observed, WAVE).startswith(Status.WAITING)
        is_needed = waits or is_edited(fleet, read_progress(observed))
        is_free = self.policy.max_rolling is None and not self.policy.wave_of(fleet.labels)
        if is_free or not is_needed:
            return replace(observed, waves=Waves(self.policy))
        # A command may run several event loops, one after the other.
        async with self._locks.setdefault(asyncio.get_running_loop(), asyncio.Lock()):
            # A pass that knows fewer fleets, such as a preview, must not leave its overview to others.
            known = self._overview if self._source is planned else None
            if known is None or not timedelta() <= self.clock.now - known.read_at < VALID_FOR:
                specs = (
                    replace(one.fleet, is_frozen=True) if one.is_frozen else one.fleet
                    for one in planned()
                )
                known = await self._read((fleet, *self.loaded(), *specs), limited)
                self._overview, self._source = known, planned
        return replace(observed, waves=Waves(self.policy, known))

    async def _read(
        self, known: Iterable[Fleet], limited: Callable[[Provider, str], Provider]
    ) -> Overview:
        started, invalid = self.clock.now, tuple(self.invalid())
        fleets = [
            one for one in {one.ref.id.lower(): one for one in known}.values() if takes_part(one)
        ]
        listed = await self._listed({one.ref.subscription.lower() for one in fleets})
        gate = asyncio.Semaphore(MAX_PARALLEL)

        async def tags_of(fleet: Fleet) -> Mapping[str, str] | None:
            if (found := listed.get(fleet.ref.id.lower())) is not None:
                return lower_case(found)
            async with gate:
                return await _read_tags(limited(self.provider, fleet.ref.id.lower()), fleet)

        found: Sequence[Mapping[str, str] | None] = await asyncio.gather(*map(tags_of, fleets))
        return build_overview(self.policy, zip(fleets, found, strict=True), started, invalid)

    async def _listed(self, subscriptions: set[str]) -> dict[str, Mapping[str, str]]:
        """Return the tags of the scale sets that can be listed, by ARM id. The others are read one by one."""
        found: dict[str, Mapping[str, str]] = {}
        if not isinstance(self.provider, ScaleSetLister):
            return found
        for subscription in sorted(subscriptions):
            try:
                listed = await self.provider.scale_sets(subscription)
            except ProviderError:
                continue
            found |= {ref.id.lower(): tags for ref, tags in listed.items()}
        return found


async def _read_tags(provider: Provider, fleet: Fleet) -> Mapping[str, str] | None:
    try:
        async with asyncio.timeout(READ_SECONDS):
            scale_set = (await provider.observe(fleet.ref, ())).scale_set
    except ProviderError, TimeoutError:
        return None
    return lower_case(scale_set.tags) if scale_set else {}
