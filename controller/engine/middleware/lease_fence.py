"""The lease check: no change is sent unless the lease on its fleet outlasts the change.

A deletion also needs a recent observation of its VMs by name. Both checks wrap the provider, so no
change can bypass them. Reads need no lease.
"""

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING

from controller.engine.lease.fleet_lease import key_of
from providers.base import SingleDelete
from providers.errors import Conflict, LeaseLost, OutcomeUnknown
from providers.middleware import Call, Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from controller.engine.lease.fleet_lease import FleetLease
    from controller.engine.system.clock import MonotonicClock
    from providers.base import OrphanQuery, Provider, ScaleSetRef, ScaleSetSnapshot
    from providers.middleware import Change


MAX_OBSERVATION_AGE_SECONDS = 30.0
"""How old the last observation of a VM, or of an empty scale set, may be when it is deleted (decision 0018)."""


def with_lease(provider: Provider, fleet_lease: FleetLease, clock: MonotonicClock) -> Provider:
    """Return a provider that sends changes only under the lease, and deletions only after a recent observation."""
    return LeaseMiddleware(FreshObservationMiddleware(provider, clock), fleet_lease)


class LeaseMiddleware(Middleware):
    """Checks the lease immediately before each change is sent. Raises ``LeaseLost`` instead of sending it.

    A change that takes longer than the lease allows is cancelled with ``OutcomeUnknown``, because
    another process may have the fleet afterwards.
    """

    def __init__(self, provider: Provider, fleet_lease: FleetLease) -> None:
        super().__init__(provider)
        self._fleet_lease = fleet_lease

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Send the change if the lease outlasts it."""
        need = self._fleet_lease.mutation_seconds
        refusal = self._fleet_lease.write_refusal(key_of(change.ref), need)
        if refusal is not None:
            raise LeaseLost("LeaseNotHeld", refusal)
        limit = asyncio.timeout(None if math.isinf(need) else need)
        try:
            async with limit:
                return await call_next()
        except TimeoutError as error:
            if not limit.expired():
                raise
            raise OutcomeUnknown(
                "TooSlowForTheLease",
                f"no answer within {need:.0f} seconds, the limit for one change under a lease; the change may have "
                "been made",
            ) from error


class FreshObservationMiddleware(Middleware):
    """Deletes only VMs that were observed by name within the last ``MAX_OBSERVATION_AGE_SECONDS``.

    While a process is paused, for example in a suspended machine, a VM may get a hold or a lock.
    Raises ``Conflict`` instead of sending the deletion.
    """

    def __init__(self, provider: Provider, clock: MonotonicClock) -> None:
        super().__init__(provider)
        self._clock = clock
        self._observed_at: dict[tuple[str, str], float] = {}

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Observe, and note when the observation started: the process may be paused before it uses the answer."""
        started = self._clock.elapsed
        snapshot = await super().observe(ref, names, leftovers)
        if names is not None:
            self._observed_at |= {(ref.id.lower(), name.lower()): started for name in (*names, "")}
        return snapshot

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Send the change, unless it is a deletion after an old observation."""
        if _deletes(change):
            now = self._clock.elapsed
            for name in change.names or ("",):
                at = self._observed_at.get((change.ref.id.lower(), name.lower()), -math.inf)
                if now - at > MAX_OBSERVATION_AGE_SECONDS:
                    raise Conflict(
                        "LookTooOld", _old_observation(name or change.ref.name, now - at)
                    )
        return await call_next()


def _deletes(change: Change) -> bool:
    single = change.call is Call.OPERATE and isinstance(change.request, SingleDelete)
    return single or change.call in {Call.DELETE, Call.DELETE_GROUP}


def _old_observation(name: str, age: float) -> str:
    seen = f"was last observed {age:.0f} s ago" if math.isfinite(age) else "was not observed"
    return f"{name} {seen} and may have a new hold or lock; the next pass observes it again"
