"""A provider over the simulated region that counts calls, notifies a listener, and can return outdated lists."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Protocol

from providers.base import Instance, OrphanQuery, ScaleSetRef, ScaleSetSnapshot, SingleDelete
from providers.middleware import Call, Change, Middleware
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion


class Listener(Protocol):
    """Observes the calls of a story."""

    async def on_call(self, call: str, occurrence: int) -> None:
        """A call is about to be made, for the ``occurrence``-th time in this pass."""
        ...

    def before_change(self, ref: ScaleSetRef) -> None:
        """Called before a change."""
        ...

    def after_change(self, call: str, ref: ScaleSetRef, names: Sequence[str]) -> None:
        """Called after a change of ``names``."""
        ...


@dataclass(slots=True)
class CallLog:
    """What survives a process: the number of changes by kind, and earlier lists."""

    calls: Counter[str] = field(default_factory=Counter)
    past: dict[str, list[tuple[datetime, tuple[Instance, ...]]]] = field(default_factory=dict)

    @property
    def number(self) -> int:
        """Number of changes."""
        return self.calls.total()


class RecordingProvider(Middleware):
    """A provider over a simulated region.

    ``stale_seconds``: lists show all VMs as they were at that time; VMs read by name are current.
    """

    def __init__(
        self,
        region: SimulatedRegion,
        listener: Listener,
        call_log: CallLog,
        *,
        stale_seconds: float = 0.0,
    ) -> None:
        super().__init__(SimulatedProvider(region))
        self._region = region
        self._listener = listener
        self._call_log = call_log
        self._stale = timedelta(seconds=stale_seconds)
        self._occurrences: Counter[str] = Counter()

    def start_pass(self) -> None:
        """Start to count the calls of a new pass."""
        self._occurrences.clear()

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Observe the scale set: an earlier list, or the current VMs by name."""
        call = "list" if names is None else "names"
        await self._notify("leftovers" if leftovers is not None else call)
        shown = await self.inner.observe(ref, names, leftovers)
        if names is not None or not self._stale:
            return shown
        return replace(shown, instances=self._as_it_was(ref, shown))

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Read the catalog. All other reads use ``observe``."""
        await self._notify(call)
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Notify the listener before and after a change, also if it fails."""
        # In a transcript, batch deletions and single deletions look the same.
        single = change.call is Call.OPERATE and isinstance(change.request, SingleDelete)
        call = Call.DELETE if single else change.call
        ref = change.ref
        await self._notify(call)
        self.remember(ref)
        self._call_log.calls[call] += 1
        self._listener.before_change(ref)
        try:
            return await call_next()
        finally:
            self._listener.after_change(call, ref, change.names)

    def remember(self, ref: ScaleSetRef) -> None:
        """Save the current list for later observations."""
        if self._stale:
            shown = self._region.observe(ref).instances
            self._call_log.past.setdefault(ref.id.lower(), []).append(
                (self._region.clock.now, shown)
            )

    def _as_it_was(self, ref: ScaleSetRef, shown: ScaleSetSnapshot) -> tuple[Instance, ...]:
        self.remember(ref)
        then = shown.observed_at - self._stale
        past = self._call_log.past[ref.id.lower()]
        return next((seen for moment, seen in reversed(past) if moment <= then), past[0][1])

    async def _notify(self, call: str) -> None:
        self._occurrences[call] += 1
        await self._listener.on_call(call, self._occurrences[call])
