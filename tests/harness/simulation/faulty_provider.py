"""The provider of one process, with random faults on the way to the region.

A change is delivered by a task of its own, so that it can arrive after its process was killed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.engine.system.clock import Clock
from providers import clock_skew
from providers.base import LockChange, OrphanQuery, ScaleSetRef, ScaleSetSnapshot, TrafficChange
from providers.errors import Forbidden, ProviderError
from providers.middleware import Call, Change, Middleware
from providers.migration import OldSet
from providers.shielding import shield
from providers.simulated.world import error_texts
from tests.harness.simulation.change import Change as CheckedChange
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Fault
from tests.harness.simulation.process import start_task

if TYPE_CHECKING:
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World


TIMEOUT_SECONDS = 60.0
"""Timeout of a change, the same as in the Azure adapter."""

_OLD_SECONDS = 60.0


class FaultyProvider(Middleware):
    """The provider of one process."""

    def __init__(self, world: World, process: Process, clock: Clock) -> None:
        super().__init__(world.cloud(clock))
        self._world = world
        self._process = process
        self._clock = clock

    async def observe(
        self,
        ref: ScaleSetRef,
        names: Sequence[str] | None = None,
        leftovers: OrphanQuery | None = None,
    ) -> ScaleSetSnapshot:
        """Observe the scale set, with read faults, and tell the invariant checker."""

        async def read() -> ScaleSetSnapshot:
            # Only the adapter takes time between reading a state and returning it.
            began = self._world.checker.moment(ref) if self._world.options.arm else None
            seen = await self.inner.observe(ref, names, leftovers)
            # As in the adapter, the time of an observation is that of the process.
            seen = replace(seen, observed_at=self._clock.now)
            self._world.controllers.note_observation(seen.observed_at)
            self._world.checker.observation_arrived(self._process, ref, names)
            self._world.checker.observation_answered(self._process, ref, began)
            return self._with_read_faults(ref, seen, whole=names is None)

        what = "list" if names is None else ("leftovers" if leftovers else "named")
        at, found = await self._read(what, ref, read, names or ())
        self._world.checker.observation_received(self._process, ref, names, found, at)
        return found

    async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
        """Make a read other than ``observe``, such as that of the catalog."""

        async def read() -> T:
            found = await call_next()
            if isinstance(found, OldSet):
                self._world.checker.old_set_answered(self._process, {vm.name for vm in found.vms})
            return found

        _, found = await self._read(call, None, read)
        return found

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        """Send a change and wait for its response."""
        sent = CheckedChange(
            change.call, change.ref, change.names, etag=change.etag, request=change.request
        )
        return await self._write(sent, call_next)

    def _with_etag[T](
        self, ref: ScaleSetRef, pool: str, send: Callable[[], Awaitable[T]]
    ) -> Callable[[], Awaitable[T]]:
        """The adapter writes a backend pool with its ETag, so Azure rejects a request that another one has overtaken."""
        world, read = self._world, self._world.pool_etags[pool]

        def down() -> set[str]:
            return {vm.name for vm in world.checker.members(ref) if pool in vm.down_in}

        async def write() -> T:
            if world.pool_etags[pool] != read:
                raise error_texts.etag_mismatch(str(read), str(world.pool_etags[pool]))
            before, answer = down(), await send()
            world.pool_etags[pool] += down() != before
            return answer

        return write

    async def _read[T](
        self,
        what: str,
        ref: ScaleSetRef | None,
        action: Callable[[], Awaitable[T]],
        names: Sequence[str] = (),
    ) -> tuple[float, T]:
        world, process = self._world, self._process
        await process.checkpoint()
        world.maybe_kill(process, Fault.CRASH_READING)
        world.rates.sending(process, ref, what)
        if ref is not None and what == "list":
            world.checker.pass_started(process, ref)
        await pass_time(world.rng.uniform(0.01, 0.2))
        outcome = "ok"
        try:
            self._maybe_fail(ref, what)
            at, found = world.now, await action()
            clock_skew.check(self._clock.now, world.region.clock.now)
            for view in world.views:
                found = view(found)
        except ProviderError as error:
            outcome = error.code
            world.rates.answered(process, ref, what, error=error, its_now=self._clock.now)
            raise
        finally:
            world.record.calls += 1
            where = (ref.name,) if ref else ()
            world.record.line(world.now, process.name, what, *where, *names, outcome)
            # A pass may make only requests that name no fleet for a long time.
            for one in (ref,) if ref else world.refs:
                world.checker.follow_stored_conditions(process, one)
        await pass_time(world.rng.uniform(0.01, 0.2))
        await process.checkpoint()
        return at, found

    async def _write[T](self, change: CheckedChange, action: Callable[[], Awaitable[T]]) -> T:
        world, process = self._world, self._process
        # The lease has just been checked. A process that is paused here sends the change when it is resumed.
        world.checker.fence_passed(process, change)
        await process.checkpoint()
        world.maybe_kill(process, Fault.CRASH_BEFORE)
        # The adapter reads the ETag itself, so a pause before its call does not make that old.
        if isinstance(change.request, TrafficChange):
            action = self._with_etag(change.ref, change.request.pool.lower(), action)
        world.checker.sending(process, change)
        world.rates.sending(process, change.ref, change.verb)
        answer: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        answer.add_done_callback(_retrieve_exception)
        start_task(None, self._deliver(change, action, answer))
        async with asyncio.timeout(TIMEOUT_SECONDS) as limit:
            try:
                found = await shield(answer)
            except TimeoutError:
                raise
            except asyncio.CancelledError:
                if limit.expired():
                    lost = error_texts.no_answer()
                    self._response_received(change, lost)
                    raise lost from None
                raise
            except ProviderError as error:
                self._response_received(change, error)
                raise
        self._response_received(change, None)
        await process.checkpoint()
        world.maybe_kill(process, Fault.CRASH_ANSWERED)
        return found

    async def _deliver[T](
        self, change: CheckedChange, action: Callable[[], Awaitable[T]], answer: asyncio.Future[T]
    ) -> None:
        world, process = self._world, self._process
        late = world.occurs(Fault.LATE)
        delay = world.rng.uniform(5, 240) if late else world.rng.uniform(0.01, 0.3)
        delay = world.next_delays.pop(change.verb, delay)
        if late:
            world.last_late_arrival = max(world.last_late_arrival, world.now + delay)
        await pass_time(delay)
        outcome = "ok"
        try:
            self._maybe_fail(change.ref, change.verb)
            if world.occurs(Fault.LOST_BEFORE):
                raise error_texts.no_answer()
            has_new_error = change.verb == "create" and world.occurs(Fault.UNLISTED)
            if has_new_error and world.rng.random() < 0.5:
                world.actors.rare.refuse_creation()
            if change.verb in {"create", "delete"} and world.occurs(Fault.FALSE_SUCCESS):
                outcome = "false"
                found: Any = None
                if change.deletes:
                    world.checker.deletion_ignored(process, change)
            else:
                found = await world.checker.applying(process, change, action)
                if has_new_error:
                    world.actors.rare.let_creation_fail(change.ref, change.names[0])
                world.lasting.fail_in_full_domain(change)
            if process.dead or not world.occurs(Fault.LOST_APPLIED):
                _set_result(answer, found)
            else:
                raise error_texts.no_answer()
        except ProviderError as error:
            outcome = error.code
            if not answer.done():
                answer.set_exception(error)
        finally:
            world.record.calls += 1
            names = (*change.names, change.etag) if change.verb == "putGroup" else change.names
            world.record.line(
                world.now, process.name, change.verb, change.ref.name, *names, outcome
            )
        world.maybe_kill(process, Fault.CRASH_APPLIED, raising=False)

    def _response_received(self, change: CheckedChange, error: ProviderError | None) -> None:
        # A missing role for locks must delay no work on VMs, so that refusal makes no pass fail.
        if isinstance(change.request, LockChange) and isinstance(error, Forbidden):
            return
        self._world.rates.answered(
            self._process, change.ref, change.verb, error=error, its_now=self._clock.now
        )

    def _maybe_fail(self, ref: ScaleSetRef | None, what: str) -> None:
        world = self._world
        now = self._clock.now
        if world.denial(ref, what):
            world.record.hit(f"denied {what}")
            raise error_texts.forbidden(what)
        if world.occurs(Fault.THROTTLED):
            raise error_texts.throttled(now + timedelta(seconds=world.rng.choice([1, 5, 30, 100])))
        if world.occurs(Fault.BAD_RETRY):
            seconds = world.rng.choice([-3600, -1, 0, 900])
            raise error_texts.throttled(now + timedelta(seconds=seconds))
        if world.occurs(Fault.TRANSIENT):
            raise world.rng.choice([error_texts.transient(), error_texts.server_error()])
        if world.occurs(Fault.FORBIDDEN):
            raise error_texts.forbidden(what)

    def _with_read_faults(
        self, ref: ScaleSetRef, seen: ScaleSetSnapshot, *, whole: bool
    ) -> ScaleSetSnapshot:
        world = self._world
        seen = world.hooks.as_shown(world.lasting.as_shown(ref, world.actors.rare.as_shown(seen)))
        if world.occurs(Fault.LOCKS_HIDDEN):
            seen = replace(seen, locks=None)
        if not whole:
            return seen
        past = world.past_lists.setdefault(ref.id, [])
        past[:] = [one for one in past if one[0] >= world.now - _OLD_SECONDS]
        past.append((world.now, seen.instances))
        if world.occurs(Fault.STALE):
            seen = replace(seen, instances=world.rng.choice(past)[1])
        if seen.instances and world.occurs(Fault.SHORT):
            kept = world.rng.sample(seen.instances, (len(seen.instances) + 1) // 2)
            seen = replace(seen, instances=tuple(one for one in seen.instances if one in kept))
        if world.occurs(Fault.ZONE_MISSING):
            zone = world.rng.choice("123")
            seen = replace(seen, instances=tuple(o for o in seen.instances if o.zone != zone))
        return seen


def _set_result[T](answer: asyncio.Future[T], found: T) -> None:
    if not answer.done():
        answer.set_result(found)


def _retrieve_exception(answer: asyncio.Future[Any]) -> None:
    if not answer.cancelled():
        answer.exception()
