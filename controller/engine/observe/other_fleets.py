"""How many VMs the other fleets lose at the moment, so that one change of many specs is recognized as a large removal.

A fleet that was not observed in the last minutes is read, because a new process remembers nothing. One that cannot be read
counts with the VMs of its spec: without an observation, this process deletes none of them. It is not read again for every
plan of the others, but after pauses that grow like those between its own passes.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.observed import Removal
from controller.core.model.snapshots import read_snapshot
from controller.core.protection.large_removal import removal_of
from controller.core.requeue.schedule import backoff_seconds
from controller.core.scaling import kept_quota
from controller.engine.middleware.retry_after import RetryAfterMiddleware, RetryAfterTimes
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Catalog, Provider, SizeFacts

VALID_FOR = timedelta(minutes=10)
"""How long an observation of another fleet is used. Idle fleets are observed every few minutes, or summaries show their changes."""
READ_SECONDS = 15.0
"""The longest time for reading one fleet."""
MAX_PARALLEL = 8
COUNTED_FOR = timedelta(seconds=10)
"""How long the removal of another fleet is not counted again, if its spec and observation are the same."""


@dataclass(frozen=True, slots=True)
class SourcedFleet:
    """A fleet and the root of the source of its spec. ``is_frozen``: its present spec is not accepted."""

    root: str
    fleet: Fleet
    is_frozen: bool = False


@dataclass(frozen=True, slots=True)
class _Unreadable:
    """A fleet whose last ``failures`` reads have failed, the latest one ``at`` this time."""

    failures: int
    at: datetime

    def is_paused(self, now: datetime) -> bool:
        """Whether it is not read for other fleets yet. The pause is the longest between its own passes, which come first."""
        pause = timedelta(seconds=backoff_seconds(self.failures, 1.0))
        return timedelta(0) <= now - self.at < pause


@dataclass(frozen=True, slots=True)
class _Counted:
    """The removal of a fleet, and what it was computed from."""

    fleet: Fleet
    observed: Observed
    at: datetime
    removal: Removal

    def is_valid(self, fleet: Fleet, observed: Observed, now: datetime) -> bool:
        """Whether it may be used again. When hundreds of fleets shrink at once, each asks for all others."""
        is_recent = timedelta(0) <= now - self.at < COUNTED_FOR
        return self.fleet is fleet and self.observed is observed and is_recent


@dataclass(frozen=True, slots=True)
class _MostKept:
    """The most vCPUs that the fleets with the same quotas can keep, by their key and in total, and what that was computed from."""

    known: tuple[SourcedFleet, ...]
    sizes: Mapping[str, SizeFacts]
    by_fleet: Mapping[str, Counter[str]]
    total: Counter[str]


@dataclass(slots=True)
class OtherFleets:
    """All fleets of this process. ``fleets`` returns their present specs.

    ``limited`` returns the provider for the fleet with a key, which respects its ``Retry-After`` times. ``same_name``
    finds equally named fleets without a spec; commands do not search, because they often get only some of the specs.
    ``is_unchanged``: the fleet with a key was idle, and summaries have shown the same VMs since.
    """

    provider: Provider
    clock: Clock
    fleets: Callable[[], Iterable[SourcedFleet]]
    limited: Callable[[Provider, str], Provider] = lambda provider, _: provider
    same_name: Callable[[Fleet], Awaitable[tuple[str, ...]]] | None = None
    is_unchanged: Callable[[str], bool] = lambda _: False
    _seen: dict[str, Observed] = field(default_factory=dict)
    _unreadable: dict[str, _Unreadable] = field(default_factory=dict)
    _counted: dict[str, _Counted] = field(default_factory=dict)
    _awaited: dict[str, tuple[datetime, Counter[str]]] = field(default_factory=dict)
    _most_kept: dict[tuple[str, str], _MostKept] = field(default_factory=dict)

    def add(self, fleet: Fleet, observed: Observed) -> None:
        """Add the observation of a pass."""
        key = fleet.ref.id.lower()
        self._seen[key] = observed
        self._unreadable.pop(key, None)

    def for_preview(self) -> OtherFleets:
        """Return a copy for a pass over a state that does not exist yet, which other fleets must not count with."""
        return replace(
            self,
            _seen=dict(self._seen),
            _unreadable=dict(self._unreadable),
            _counted=dict(self._counted),
        )

    def add_plan(self, fleet: Fleet, observed: Observed, plan: Plan) -> None:
        """Add the plan that a pass has carried out. Its observation does not show the deletions yet."""
        awaited = kept_quota.awaited(fleet, observed, plan)
        self._awaited[fleet.ref.id.lower()] = observed.observed_at, awaited

    def most_kept_quota(self, fleet: Fleet, catalog: Catalog) -> Counter[str]:
        """Return the most vCPUs by quota that the other fleets can keep. Every fleet asks, so the sum is computed once."""
        known, scope = tuple(self.fleets()), _quota_scope(fleet)
        kept = self._most_kept.get(scope)
        if kept is None or (kept.known, kept.sizes) != (known, catalog.sizes):
            by_fleet = {
                sourced.fleet.ref.id.lower(): kept_quota.most_kept(catalog, sourced.fleet)
                for sourced in known
                if _quota_scope(sourced.fleet) == scope
            }
            total = sum(by_fleet.values(), Counter[str]())
            kept = self._most_kept[scope] = _MostKept(known, catalog.sizes, by_fleet, total)
        return kept.total - kept.by_fleet.get(fleet.ref.id.lower(), Counter())

    async def awaited_successors(self, asking: Fleet) -> list[tuple[Fleet, Counter[str]]]:
        """Count the successors that each pool of the other fleets with the same quotas waits for, if they can be read."""
        key, scope = asking.ref.id.lower(), _quota_scope(asking)

        def is_neighbour(fleet: Fleet) -> bool:
            return _quota_scope(fleet) == scope and fleet.ref.id.lower() != key

        found = []
        for fleet, observed in await self.observations(is_neighbour):
            planned_at, awaited = self._awaited.get(fleet.ref.id.lower(), (None, Counter()))
            is_planned = planned_at == observed.observed_at
            found.append((fleet, awaited if is_planned else kept_quota.awaited(fleet, observed)))
        return found

    def add_failure(self, fleet: Fleet) -> None:
        """Add a pass that could not observe its fleet."""
        key = fleet.ref.id.lower()
        known = self._unreadable.get(key)
        failures = known.failures + 1 if known else 1
        self._unreadable[key] = _Unreadable(failures, self.clock.now)

    async def removals(self, fleet: Fleet) -> tuple[Removal, ...]:
        """Return the removals of all fleets that have a source, resource group or subscription in common with this one."""
        key, known = fleet.ref.id.lower(), tuple(self.fleets())
        own = next((_groups(one) for one in known if one.fleet.ref.id.lower() == key), frozenset())
        others = [
            (one.fleet, shared)
            for one in known
            if one.fleet.ref.id.lower() != key and (shared := own & _groups(one))
        ]
        gate = asyncio.Semaphore(MAX_PARALLEL)
        return tuple(await asyncio.gather(*(self._removal(*one, gate) for one in others)))

    async def observations(self, wanted: Callable[[Fleet], bool]) -> list[tuple[Fleet, Observed]]:
        """Return some fleets with recent observations, without those that cannot be read."""
        return await self.observations_of([one.fleet for one in self.fleets() if wanted(one.fleet)])

    async def observations_of(self, fleets: Sequence[Fleet]) -> list[tuple[Fleet, Observed]]:
        """Return these fleets with recent observations, without those that cannot be read."""
        gate = asyncio.Semaphore(MAX_PARALLEL)
        found = await asyncio.gather(*(self._observation(one, gate) for one in fleets))
        return [(one, observed) for one, observed in zip(fleets, found, strict=True) if observed]

    async def _observation(self, fleet: Fleet, gate: asyncio.Semaphore) -> Observed | None:
        key = fleet.ref.id.lower()
        if (observed := self._recent(key)) is not None:
            return observed
        # Another pass may have read the fleet while this one waited.
        async with gate:
            return self._recent(key) or await self._read(fleet)

    def _recent(self, key: str) -> Observed | None:
        observed = self._seen.get(key)
        is_usable = observed and (self.is_unchanged(key) or _is_valid(observed, self.clock.now))
        return observed if is_usable else None

    async def _removal(
        self, fleet: Fleet, groups: frozenset[str], gate: asyncio.Semaphore
    ) -> Removal:
        now, key = self.clock.now, fleet.ref.id.lower()
        observed = await self._observation(fleet, gate)
        if observed is None:
            return Removal(groups, fleet.count, 0)
        counted = self._counted.get(key)
        if counted is None or not counted.is_valid(fleet, observed, now):
            removal = removal_of(fleet, observed, frozenset(), now)
            counted = self._counted[key] = _Counted(fleet, observed, now, removal)
        return replace(counted.removal, groups=groups)

    async def _read(self, fleet: Fleet) -> Observed | None:
        key = fleet.ref.id.lower()
        unreadable = self._unreadable.get(key)
        if unreadable is not None and unreadable.is_paused(self.clock.now):
            return None
        provider = self.limited(self.provider, key)
        try:
            async with asyncio.timeout(READ_SECONDS):
                observed = read_snapshot(fleet.ref, await provider.observe(fleet.ref))
        except ProviderError, TimeoutError:
            self.add_failure(fleet)
            return None
        self.add(fleet, observed)
        return observed


def fleets_of_command(fleets: Iterable[Fleet], provider: Provider, clock: Clock) -> OtherFleets:
    """Return the fleets of a command, whose specs count as one source."""
    known = tuple(SourcedFleet("", fleet) for fleet in fleets)
    times = RetryAfterTimes(clock)
    return OtherFleets(
        provider, clock, lambda: known, lambda inner, key: RetryAfterMiddleware(inner, times, key)
    )


def _is_valid(observed: Observed, now: datetime) -> bool:
    return timedelta(0) <= now - observed.observed_at <= VALID_FOR


def _quota_scope(fleet: Fleet) -> tuple[str, str]:
    return fleet.ref.subscription.lower(), fleet.ref.location.lower()


def _groups(one: SourcedFleet) -> frozenset[str]:
    ref = one.fleet.ref
    return frozenset(
        {
            f"source {one.root}",
            ref.resource_group_id.lower(),
            f"subscription {ref.subscription.lower()}",
        }
    )
