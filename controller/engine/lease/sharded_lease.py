"""The leases of a daemon that shares fleets with other daemons, which may know other fleets.

A daemon claims the fleets whose specs it has (see ``claims``). If several know a fleet, the one with the highest
priority gets it, and the others hand it over. One that can only report a fleet, for example because the spec has moved to
another team or its state directory cannot be written, has a lower priority than all that can manage it. Among such daemons
the fleet stays where it is. Nothing is configured.

Version 0.1 divides the fleets by shards alone: the process with the lease on a shard changes its fleets. So all
processes of later versions share the lease on each shard of their fleets. While one of them has it, no process of
version 0.1 changes a fleet there; while one of version 0.1 has it, they wait.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.engine.lease.claims import CLAIMS, MOST_CLAIMS, FleetClaims, only_reports
from controller.engine.lease.presence import ALIVE, MANY_FLEETS, Presence
from controller.engine.lease.shards import priority, shard_name, shard_of
from controller.engine.system.clock import sleep_unless
from providers.errors import LeaseHeld, ProviderError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Sequence

    from controller.engine.lease.held_leases import HeldLeases
    from providers.leases import Holder, LeaseRecord

PROCESSES = "members/"
"""Names of processes of version 0.1, which also hold a lease on their own name."""

REMOVE_AFTER_LEASES = 10
"""The name of an ended process is removed from the store after this many lease lengths."""

DAEMON = "run"
"""The role of daemons. Commands hand nothing over, and daemons hand nothing over to commands."""


class ShardLease:
    """The leases of one process, and the holders of the others as last read."""

    def __init__(self, holds: HeldLeases) -> None:
        self.leases = holds
        self.claims = FleetClaims(holds)
        self._records: dict[str, LeaseRecord] = {}
        self._changes = 0
        self.problem = ""
        self._changed = asyncio.Event()

    @property
    def mutation_seconds(self) -> float:
        """The longest time that one change may take. A lease that is renewed in time always has this much left."""
        return self.leases.times.mutation_seconds

    @property
    def start_problem(self) -> str:
        """Empty: a command ends if the lease store fails."""
        return ""

    @property
    def changes(self) -> int:
        """A counter that goes up whenever this process gains or loses fleets."""
        return self._changes

    async def changed(self, since: int) -> int:
        """Wait until ``changes`` differs from ``since``, and return it."""
        while self._changes == since:
            await self._changed.wait()
        return self._changes

    def has(self, key: str) -> bool:
        """Whether this process has the leases on a fleet. They may be about to end."""
        return self.claims.is_sole(key) and shard_name(shard_of(key)) in self.leases

    def pass_refusal(self, key: str) -> str | None:
        """Return why no pass over the fleet may start, or None. The lease must last for at least one change."""
        return self.write_refusal(key, self.mutation_seconds)

    def write_refusal(self, key: str, need_seconds: float) -> str | None:
        """Return why a change that takes up to ``need_seconds`` may not be sent now, or None."""
        name = shard_name(shard_of(key))
        left = self.seconds_left(key)
        if left > need_seconds:
            return None
        if self.has(key):
            return (
                f"the lease on this fleet ({name}) is valid for {max(0.0, left):.1f} more seconds, and a "
                f"change may take {need_seconds:.1f}; changes wait until it is renewed"
            )
        holder = self.holder_of(key)
        if holder is None:
            return f"no process holds the lease on this fleet ({name}) yet"
        return f"{holder} holds the lease on this fleet ({name})"

    def seconds_left(self, key: str) -> float:
        """How long the leases on a fleet may be relied on; zero or less if they may not."""
        return min(
            self.claims.seconds_left(key), self.leases.seconds_left(shard_name(shard_of(key)))
        )

    def tenure(self, key: str) -> int:
        """Return a number that stays the same while no other process can have had the fleet; 0 if this one lacks it."""
        return self.claims.tenure(key) if self.seconds_left(key) > 0 else 0

    def other_holder(self, key: str) -> Holder | None:
        """Return the other process that has the fleet, by the claims as last read."""
        # One with a higher priority may already wait until this one hands the fleet over.
        rivals = self.claims.rivals(key)
        return min(rivals, key=lambda one: (one.role == DAEMON, _priority(key, one)), default=None)

    def holder_of(self, key: str) -> str | None:
        """Describe the process that holds the fleet's lease, as last read."""
        if self.seconds_left(key) > 0:
            return self.leases.holder.words
        if other := self.other_holder(key):
            return other.words
        name = shard_name(shard_of(key))
        record = self._records.get(name)
        if name in self.leases or record is None or not record.held or record.holder is None:
            return None
        return None if record.holder.id == self.leases.holder.id else record.holder.words

    def expects(self, key: str) -> bool:
        """Return False: a command takes over no fleets."""
        del key
        return False

    async def read(self, keys: Iterable[str]) -> Sequence[LeaseRecord]:
        """Read the claims of all processes, without those of ended ones on these fleets. Raises the store's errors."""
        records = await self.leases.store.list_leases()
        self.claims.read(records)
        if ended := self.claims.ended(keys):
            await asyncio.gather(*(self.leases.forget(name) for name in sorted(ended)))
            records = await self.leases.store.list_leases()
            self.claims.read(records)
            # Without the right to delete blobs, the claims are overwritten. The next reading no longer shows them.
            left = sorted(self.claims.ended(keys))
            await asyncio.gather(*(self.leases.overwrite(name) for name in left))
        self._records = {record.name: record for record in records}
        return records

    def notify_change(self) -> None:
        """Increase ``changes`` and wake all tasks that wait for it."""
        self._changes += 1
        # A new event for each change, so that a task that waits again does not miss the next one.
        changed, self._changed = self._changed, asyncio.Event()
        changed.set()


class DaemonShardLease(ShardLease):
    """The leases of one daemon. It is bound to one event loop.

    Problems of the lease store are reported to ``on_problem``, as a sentence; nothing is raised. With ``many_fleets``
    or more, it also shows its ``presence`` to the others.
    """

    def __init__(
        self,
        holds: HeldLeases,
        on_problem: Callable[[str], None] = lambda _: None,
        *,
        many_fleets: int = MANY_FLEETS,
    ) -> None:
        super().__init__(holds)
        self._report = on_problem
        self._has_worked = False
        self._fleets: frozenset[str] = frozenset()
        self._had = frozenset[str](), frozenset[str](), frozenset[str]()
        self._presence = Presence(holds, many_fleets)
        self._running_passes: Counter[str] = Counter()
        self._handover_until: dict[str, float] = {}
        self._ended_since: dict[str, float] = {}
        self._settling_since = holds.clock.elapsed
        self._poll_at = 0.0
        self._wake_up = asyncio.Event()

    @property
    def fleets(self) -> frozenset[str]:
        """The fleets whose leases this process has."""
        return frozenset(key for key in self.claims.fleets if self.has(key))

    @property
    def start_problem(self) -> str:
        """Why the lease store has not worked yet; empty once it has, also if other processes hold all fleets."""
        if self._has_worked or not self._fleets:
            return ""
        return self.problem or "the lease store has not been read yet"

    def advertise(self, address: str, secret: str) -> None:
        """Publish with each lease how other daemons reach this one. Call it before ``maintain``."""
        self.leases.holder = replace(self.leases.holder, address=address, secret=secret)

    def _on_problem(self, problem: str) -> None:
        self.problem = problem
        self._report(problem)

    def set_fleets(self, keys: Collection[str], reported: Collection[str] = ()) -> None:
        """Claim these fleets from now on, and no others; the ``reported`` ones only while no daemon can manage them."""
        wanted = frozenset(keys), frozenset(reported)
        if (self._fleets, self.claims.reported) != wanted:
            if self.claims.reported - wanted[1]:
                # It has recovered, and may fail again soon.
                self._settling_since = self.leases.clock.elapsed
            self._fleets, self.claims.reported = wanted
            self._poll_at = 0.0
            self._wake_up.set()

    def pass_refusal(self, key: str) -> str | None:
        """Return why no pass over the fleet may start, or None. None starts while the fleet is being handed over."""
        if key in self._handover_until:
            return f"the lease on this fleet ({shard_name(shard_of(key))}) is being handed over"
        return super().pass_refusal(key)

    def write_refusal(self, key: str, need_seconds: float) -> str | None:
        """Return why a change may not be sent, or None. None is sent after the time limit of a handover."""
        if self.leases.clock.elapsed >= self._handover_until.get(key, float("inf")):
            return f"the lease on this fleet ({shard_name(shard_of(key))}) had to be handed over"
        return super().write_refusal(key, need_seconds)

    def expects(self, key: str) -> bool:
        """Whether this process will probably get the fleet soon, because its holder seems to have ended."""
        return key in self._presence.expected

    @contextmanager
    def working_on(self, key: str) -> Iterator[None]:
        """Delay the handover of the fleet while the block runs, at most until the time limit."""
        self._running_passes[key] += 1
        try:
            yield
        finally:
            self._running_passes[key] -= 1
            if not self._running_passes[key]:
                del self._running_passes[key]

    async def maintain(self, stop: asyncio.Event) -> None:
        """Renew and rebalance until ``stop`` is set. Renewals run in their own task and never wait."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._repeat(stop, stop, self.renew, self._seconds_to_renewal))
            group.create_task(
                self._repeat(stop, self._wake_up, self.rebalance, self._seconds_to_poll)
            )
            presence = self._presence
            group.create_task(
                self._repeat(
                    stop,
                    stop,
                    lambda: presence.renew(len(self._fleets)),
                    presence.seconds_to_renewal,
                )
            )
            await stop.wait()
            self._wake_up.set()

    async def renew(self) -> None:
        """Renew the leases that are due, and announce lost ones."""
        before = self.fleets
        for name, error in await self.leases.renew_due():
            self._on_problem(f"lease {name} could not be renewed: {error.message}")
        if before - self.fleets:
            # It was paused or could not reach the store, and may be again soon.
            self._settling_since = self.leases.clock.elapsed
        self._announce()

    async def rebalance(self) -> None:
        """Claim free fleets, and hand over those that another process should have."""
        await self._finish_handovers()
        now = self.leases.clock.elapsed
        if now < self._poll_at:
            return
        self._poll_at = now + self.leases.times.poll_seconds
        known = self._fleets | self.claims.fleets
        if not known:
            return
        try:
            records = await self.read(known)
            self.problem = ""
            if await self._claim(known):
                records = await self.read(known)
            wanted = self._fleets - self.claims.reported
            self._presence.read(records, self.claims, (key for key in wanted if not self.has(key)))
            self._has_worked |= not self.problem or bool(self.claims.fleets)
        except ProviderError as error:
            # A shared lease names the process that joined it last, which must not pass for the holder of lost fleets.
            self._records = {}
            self._on_problem(f"the holders of leases cannot be read: {error.message}")
            return
        finally:
            self._announce()
        await self._remove_ended_processes(records)

    async def release(self) -> None:
        """Withdraw all claims. The shared leases expire when no process renews them."""
        try:
            await asyncio.gather(self.claims.withdraw(), self._presence.release())
            self._announce()
        finally:
            await self.leases.store.close()

    def _seconds_to_renewal(self) -> float:
        return self.leases.seconds_to_renewal()

    def _seconds_to_poll(self) -> float:
        """Seconds until the lease store is read again. During a handover this is due immediately."""
        return 0.0 if self._handover_until else self._poll_at - self.leases.clock.elapsed

    async def _repeat(
        self,
        stop: asyncio.Event,
        wake_up: asyncio.Event,
        step: Callable[[], Awaitable[None]],
        due: Callable[[], float],
    ) -> None:
        """Run ``step`` whenever it is due, after each ``wake_up``, and at least every ``poll_seconds``.

        Time that a suspended machine slept may not count as waiting, so what is due is checked
        regularly.
        """
        times = self.leases.times
        while not stop.is_set():
            try:
                await step()
            except Exception as error:  # noqa: BLE001 -- an unexpected error must not end the renewals
                self._on_problem(f"maintaining the leases failed: {type(error).__name__}: {error}")
            # A failed step is due again at once; the minimum keeps it from running in a busy loop.
            pause = min(times.poll_seconds, max(times.retry_seconds, due()))
            await sleep_unless(wake_up, pause, self.leases.clock)
            if not stop.is_set():
                wake_up.clear()

    async def _claim(self, known: Collection[str]) -> bool:
        """Publish which fleets this process claims. Return whether anything has changed."""
        by_shard: dict[int, set[str]] = {}
        for key in sorted(known):
            by_shard.setdefault(shard_of(key), set())
            if self._wants(key):
                by_shard[shard_of(key)].add(key)
        done = await asyncio.gather(*(self._publish(*one) for one in by_shard.items()))
        return any(done)

    async def _publish(self, shard: int, wanted: set[str]) -> bool:
        name = shard_name(shard)
        fleets = frozenset(sorted(wanted)[:MOST_CLAIMS])
        if len(wanted) > MOST_CLAIMS:
            self._on_problem(
                f"{len(wanted) - MOST_CLAIMS} fleets are not managed: more than {MOST_CLAIMS} belong to {name}"
            )
        try:
            if fleets and name not in self.leases:
                await self.leases.share(name)
            if self.claims.is_published(shard, fleets):
                return False
            await self.claims.publish(shard, fleets)
        except LeaseHeld:
            return False
        except ProviderError as error:
            self._on_problem(f"lease {name} could not be acquired: {error.message}")
            return False
        return True

    def _wants(self, key: str) -> bool:
        """Whether to claim a fleet now. A fleet that another process should have is first handed over."""
        daemons = [one for one in self.claims.rivals(key) if one.role == DAEMON]
        can_manage, is_sole = key not in self.claims.reported, self.claims.is_sole(key)
        if can_manage or is_sole:
            daemons = [one for one in daemons if not only_reports(one, key)]
        mine = can_manage, priority(shard_of(key), self.leases.holder.id)
        goes_away = key not in self._fleets or any(_priority(key, one) > mine for one in daemons)
        if is_sole:
            if goes_away:
                limit = self.leases.clock.elapsed + self.leases.times.drain_seconds
                self._handover_until.setdefault(key, limit)
            return True
        if goes_away:
            return False
        # A process that crashes right after each start would make fleets move each time.
        uptime = self.leases.clock.elapsed - self._settling_since
        is_settled = uptime >= self.leases.times.min_uptime_seconds
        return not daemons or is_settled or key in self.claims.published(shard_of(key))

    async def _finish_handovers(self) -> None:
        """Withdraw the claims on fleets being handed over that have no running pass, or whose time limit has passed.

        A change may still be running at the time limit. Its fleet is released only after the
        longest time that the change can take; no other change starts.
        """
        now = self.leases.clock.elapsed
        released: dict[int, set[str]] = {}
        for key, until in list(self._handover_until.items()):
            if not self.claims.is_sole(key):
                del self._handover_until[key]
            elif not self._running_passes[key] or now >= until + self.mutation_seconds:
                del self._handover_until[key]
                released.setdefault(shard_of(key), set()).add(key)
        for shard, keys in released.items():
            try:
                await self.claims.publish(shard, self.claims.published(shard) - keys)
            # The process no longer relies on these claims. The next rebalancing withdraws them.
            except ProviderError as error:
                self._on_problem(f"fleets could not be handed over: {error.message}")
        if released:
            self._announce()

    def _announce(self) -> None:
        """Notify if this process, or all others together, have gained or lost fleets, or if it expects other ones."""
        own = self.fleets
        elsewhere = frozenset(filter(self.holder_of, self._fleets - own))
        before, self._had = self._had, (own, self._presence.expected, elsewhere)
        if before != self._had:
            self.notify_change()

    async def _remove_ended_processes(self, records: Sequence[LeaseRecord]) -> None:
        now = self.leases.clock.elapsed
        ended = {
            record.name
            for record in records
            if record.name.startswith((PROCESSES, CLAIMS, ALIVE)) and not record.held
        }
        self._ended_since = {name: self._ended_since.get(name, now) for name in sorted(ended)}
        for name, since in list(self._ended_since.items()):
            if now - since >= REMOVE_AFTER_LEASES * self.leases.times.lease_seconds:
                await self.leases.forget(name)


def _priority(key: str, process: Holder) -> tuple[bool, tuple[bytes, str]]:
    return not only_reports(process, key), priority(shard_of(key), process.id)
