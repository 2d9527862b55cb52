"""Whether this process may change a fleet at the moment. Every pass and every change checks this first.

A fleet is identified by its key, the ARM id of its scale set in lower case.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence
    from contextlib import AbstractContextManager

    from controller.engine.system.file_locks import HostLocks
    from providers.base import ScaleSetRef


def key_of(ref: ScaleSetRef) -> str:
    """Return the key of the fleet in a scale set."""
    return ref.id.lower()


class FleetLease(Protocol):
    """The right of this process to change fleets. No method raises."""

    @property
    def mutation_seconds(self) -> float:
        """The longest time that one change may take; infinite if the lease does not expire."""
        ...

    @property
    def changes(self) -> int:
        """A counter that goes up whenever this process gains or loses fleets."""
        ...

    @property
    def problem(self) -> str:
        """Why the lease store has failed since it was last read; empty if it has not."""
        ...

    @property
    def start_problem(self) -> str:
        """Why the lease store has not worked yet since the start; empty once it has."""
        ...

    def set_fleets(self, keys: Collection[str], reported: Collection[str] = ()) -> None:
        """Set the fleets that this process knows. It acquires leases on these only.

        ``reported`` are those that it cannot manage. It leaves them to a daemon that can.
        """
        ...

    def pass_refusal(self, key: str) -> str | None:
        """Return why no new pass over the fleet may start, or None.

        No pass starts once the fleet is being handed over; a running one may finish.
        """
        ...

    def write_refusal(self, key: str, need_seconds: float) -> str | None:
        """Return why a change that takes up to ``need_seconds`` may not be sent now, or None."""
        ...

    def holder_of(self, key: str) -> str | None:
        """Describe the process that may change the fleet, as last seen; None if unknown."""
        ...

    def tenure(self, key: str) -> int:
        """Return a number that stays the same while no other process can have had the fleet; 0 if this one lacks it."""
        ...

    def expects(self, key: str) -> bool:
        """Whether this process will probably get the fleet soon, because its holder seems to have ended."""
        ...

    def working_on(self, key: str) -> AbstractContextManager[None]:
        """Mark a pass over the fleet as running. The fleet is handed over only after it has ended."""
        ...

    async def maintain(self, stop: asyncio.Event) -> None:
        """Acquire, renew and hand over leases until ``stop`` is set. Errors do not end it.

        For a clean shutdown, let the passes end, set ``stop``, await this, then call ``release``.
        """
        ...

    async def changed(self, since: int) -> int:
        """Wait until ``changes`` differs from ``since``, and return it."""
        ...

    async def release(self) -> None:
        """Release everything, so that other processes need not wait until it expires."""
        ...


def may_observe(lease: FleetLease, key: str) -> bool:
    """Whether a process observes a fleet: it has the lease, or expects it. Changes need the lease."""
    return lease.pass_refusal(key) is None or lease.expects(key)


class CommandLease(FleetLease, Protocol):
    """The lease of a command that knows its fleets in advance and needs all of them or none."""

    async def claim(self, keys: Sequence[str]) -> str | None:
        """Acquire the right to change these fleets. Return the refusal if another process has one, else None.

        Raises ``ProviderError`` if the lease store fails. After an error or a refusal nothing is
        held.
        """
        ...


class NoLease:
    """No lease: this process assumes that it is the only one.

    With ``locks`` it is the only one on this host. The lock of a fleet is taken when a pass or a
    change first checks for it, and kept until ``release`` or the end of the process, even after a
    crash.
    """

    mutation_seconds = math.inf
    changes = 0
    problem = start_problem = ""

    def __init__(self, locks: HostLocks | None = None) -> None:
        self._locks = locks

    async def claim(self, keys: Sequence[str]) -> str | None:
        """Acquire the locks of these fleets, all or none."""
        for key in keys:
            refusal = self.pass_refusal(key)
            if refusal is not None:
                await self.release()
                return refusal
        return None

    def set_fleets(self, keys: Collection[str], reported: Collection[str] = ()) -> None:
        """Do nothing: a lock is taken when a pass first needs it."""

    def pass_refusal(self, key: str) -> str | None:
        """Return the process on this host that has the fleet, or None."""
        return None if self._locks is None else self._locks.take(key)

    def write_refusal(self, key: str, need_seconds: float) -> str | None:
        """Return the process on this host that has the fleet, or None.

        A lock does not expire, but its file can be deleted. Another process may have changed the fleet since, so
        the pass has to end.
        """
        del need_seconds
        lost = None if self._locks is None else self._locks.lost(key)
        return lost or self.pass_refusal(key)

    def holder_of(self, key: str) -> str | None:
        """Describe the process that holds the fleet's lock, as last seen."""
        return None if self._locks is None else self._locks.holder_of(key)

    def tenure(self, key: str) -> int:
        """Return 1: a lock is never handed over."""
        del key
        return 1

    def expects(self, key: str) -> bool:
        """Return False: a lock ends together with its process."""
        del key
        return False

    @contextmanager
    def working_on(self, key: str) -> Iterator[None]:
        """Do nothing: a lock is never handed over."""
        del key
        yield

    async def maintain(self, stop: asyncio.Event) -> None:
        """Wait until ``stop`` is set. A lock needs no renewal."""
        await stop.wait()

    async def changed(self, since: int) -> int:
        """Wait forever: releases of locks by other processes are not announced. Check ``pass_refusal`` again."""
        if since == self.changes:
            await asyncio.Event().wait()
        return self.changes

    async def release(self) -> None:
        """Release the locks."""
        if self._locks is not None:
            self._locks.release()
