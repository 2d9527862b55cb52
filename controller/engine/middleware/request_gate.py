"""The gate between a pass of the daemon and the cloud: every request goes through its checks.

``gated_provider`` puts them together and states their order.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.requeue.read_budget import list_pages
from controller.engine.middleware.lease_fence import with_lease
from controller.engine.middleware.retry_after import RetryAfterMiddleware
from providers.errors import LeaseLost
from providers.middleware import Call, Change, Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from controller.engine.lease.fleet_lease import FleetLease
    from controller.engine.middleware.retry_after import RetryAfterTimes
    from controller.engine.middleware.slow_start import SlowStart
    from controller.engine.system.clock import DaemonClock
    from providers.base import OrphanQuery, Provider, ScaleSetRef, ScaleSetSnapshot


def gated_provider(
    provider: Provider,
    key: str,
    *,
    fleet_lease: FleetLease,
    slow_start: SlowStart,
    retry_after: RetryAfterTimes,
    clock: DaemonClock,
    change_refusal: Callable[[], str | None],
) -> RequestGate:
    """Return the provider for one pass over the fleet ``key``, with all checks in front of it.

    A request passes them in this order:

    1. ``RequestGate``: slow start of creations, then ``change_refusal``,
    2. ``RetryAfterMiddleware``: after the slow start, where a creation can wait for minutes,
    3. ``with_lease``: directly before the provider, so that nothing delays a request after its lease was checked.
    """
    leased = with_lease(provider, fleet_lease, clock)
    return RequestGate(RetryAfterMiddleware(leased, retry_after, key), slow_start, change_refusal)


class RequestGate(Middleware):
    """The provider of one pass.

    ``pages`` counts its list requests. ``last_pages`` are those of the last list, if the provider has counted them.

    ``change_refusal`` is called before each change. If it returns a reason, the change is not sent and
    ``LeaseLost`` is raised, which ends the pass cleanly. A daemon that is shutting down, or whose clock or
    disk has failed, sends no further changes this way.
    """

    def __init__(
        self,
        provider: Provider,
        slow_start: SlowStart,
        change_refusal: Callable[[], str | None],
    ) -> None:
        super().__init__(provider)
        self._slow_start = slow_start
        self._change_refusal = change_refusal
        self.pages = 0
        self.last_pages: int | None = None

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Observe the scale set. A list costs one request per page, and one if it fails."""
        if names is not None:
            return await super().observe(ref, names, leftovers)
        self.pages += 1
        snapshot = await super().observe(ref, None, leftovers)
        self.last_pages = snapshot.list_requests
        self.pages += (self.last_pages or list_pages(len(snapshot.instances))) - 1
        return snapshot

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Send a change unless it is refused. A creation first waits for its turn in the slow start."""
        if change.call is not Call.CREATE:
            self._check()
            return await call_next()
        async with self._slow_start.creation():
            self._check()
            return await call_next()

    def _check(self) -> None:
        refusal = self._change_refusal()
        if refusal is not None:
            raise LeaseLost("Withheld", refusal)
