"""Kills a process before or after its n-th change, so that tests can continue with a new process without memory.

Wrap the provider in a ``CrashingProvider``. ``MemberCounter`` counts the VMs in the region after each change.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from controller.core.model import tags
from providers.base import Priority, ProvisioningState
from providers.middleware import Middleware
from providers.simulated.world import instances
from providers.simulated.world.lifecycle import Phase

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.base import ScaleSetRef
    from providers.middleware import Call, Change
    from providers.simulated.region import SimulatedRegion
    from providers.simulated.world.records import InstanceRecord

_EVICTED = frozenset({Phase.START_FAILED, Phase.DEALLOCATING, Phase.DEALLOCATED})


class Crash(BaseException):
    """The process was killed. This is no ``Exception``, so that the controller cannot handle it."""


class When(StrEnum):
    """Whether the process is killed before or after the change."""

    BEFORE = "before"
    AFTER = "after"


@dataclass(eq=False)
class CrashingProvider(Middleware):
    """Passes all calls to ``inner`` until the ``at``-th change (from 1), and then raises ``Crash``.

    After that every call raises ``Crash``, also those that were already started. With ``at`` 0 there is no crash.
    """

    at: int = 0
    when: When = When.BEFORE
    mutations: int = 0
    dead: bool = False

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Read, unless the process was killed."""
        del call
        self._check_alive()
        return await call_next()

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Count a change and pass it on."""
        del change
        self._check_alive()
        self.mutations += 1
        fatal = self.mutations == self.at
        if fatal and self.when is When.BEFORE:
            self._die()
        try:
            return await call_next()
        finally:
            # Also if Azure rejects the change: the process is killed before it reads the response.
            if fatal:
                self._die()

    def _die(self) -> None:
        self.dead = True
        raise Crash

    def _check_alive(self) -> None:
        if self.dead:
            raise Crash


@dataclass(slots=True)
class MemberCounter:
    """Counts the VMs of a fleet in the region after each change.

    Pass it as ``on_change``. ``counts`` are the numbers in order, without VMs that are being deleted, and ``running``
    those without failed creations and evicted VMs. ``reused`` are names that were used for a second VM.
    """

    ref: ScaleSetRef
    counts: list[int] = field(default_factory=list)
    running: list[int] = field(default_factory=list)
    reused: set[str] = field(default_factory=set)
    _born: dict[str, float] = field(default_factory=dict)

    def __call__(self, region: SimulatedRegion) -> None:
        """Count the VMs."""
        live = live_members(region, self.ref)
        self.counts.append(len(live))
        records = region.world.vms.members(self.ref)
        self.running.append(sum(one.name in live and not is_off(one) for one in records))
        for record in region.world.vms.members(self.ref):
            if self._born.setdefault(record.name, record.created_at) != record.created_at:
                self.reused.add(record.name)

    @property
    def highest(self) -> int:
        """The largest number of VMs that may run. Others can be replaced before they are deleted."""
        return max(self.running, default=0)

    @property
    def lowest(self) -> int:
        """The smallest number of VMs."""
        return min(self.counts, default=0)


def is_off(record: InstanceRecord) -> bool:
    """Whether the creation of a VM failed, or Azure evicted it."""
    is_spot = record.priority is Priority.SPOT
    return record.life.phase is Phase.CREATE_FAILED or (is_spot and record.life.phase in _EVICTED)


def live_members(region: SimulatedRegion, ref: ScaleSetRef) -> tuple[str, ...]:
    """Return the names of the managed VMs that exist and are not being deleted, without lag."""
    region.world.run_due_events()
    shown = (
        instances.shown(record, region.clock, region.scenario)
        for record in region.world.vms.members(ref)
    )
    return tuple(
        sorted(
            found.name
            for found in shown
            if tags.is_owned(ref, found.tags)
            and found.provisioning_state != ProvisioningState.DELETING
        )
    )
