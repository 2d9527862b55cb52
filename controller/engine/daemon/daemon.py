"""The daemon: takes specs from the spec watcher, queues their fleets, and lets workers reconcile them.

It makes no decisions about fleets. It restarts its own parts when they fail. When it is stopped, no
new pass starts, running passes finish or are cancelled, and leases are released.
"""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Protocol

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.requeue.schedule import NextPass, Urgency, backoff_seconds
from controller.engine.daemon.ability import update_inability
from controller.engine.daemon.work_queue import Batch, WorkQueue
from controller.engine.daemon.worker import PASS_SECONDS, end_records, reconcile_fleet
from controller.engine.lease.fleet_lease import may_observe
from controller.engine.lease.shards import reporter_key
from controller.engine.system.clock import sleep_unless

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Collection, Coroutine, Iterable, Mapping
    from typing import Any

    from controller.core.acceptance.accepted_specs import AcceptedSpec, AcceptedSpecs
    from controller.engine.daemon.work_queue import QueueEntry
    from controller.engine.daemon.worker import Dependencies

WORKERS = 24
"""Number of fleets that are reconciled at the same time, of which eight can be in the same subscription and region.

Passes that wait for hooks do not count.
"""

LAST_CHANGE_SECONDS = 8.0
"""How long after the stop a pass may still send changes."""

DRAIN_SECONDS = 14.0
"""How long after the stop passes may take to finish. Then they are cancelled, and the next process continues."""

RECORDS_SECONDS = 17.0
"""How long after the stop the records of this controller may take to be removed from the scale sets."""

HEARTBEAT_SECONDS = 2.0

FIRST_PASSES_SECONDS = 3.0
"""How long after the start readiness waits for the first pass of each fleet. With few fleets that is enough for all."""

EDIT_SECONDS = 300.0
"""How long an edit stays urgent while this process waits for the lease on its fleet."""


class SpecFeed(Protocol):
    """The source of accepted specs: the spec watcher. It calls ``Daemon.accept``."""

    async def run(self, stop: asyncio.Event) -> None:
        """Follow the sources until ``stop`` is set."""
        ...


class DaemonObserver(Protocol):
    """Receives reports about the daemon itself."""

    def part_failed(self, part: str, error: Exception) -> None:
        """A part of the daemon failed with an unexpected exception. It is restarted."""
        ...

    def heartbeat(self, problem: str | None) -> None:
        """The event loop runs. ``problem`` says why the workers are stuck, or is None."""
        ...


@dataclass(slots=True)
class ChangeGate:
    """Decides whether changes may be sent. ``stop_reason`` is set during the shutdown."""

    problem: Callable[[], str | None]
    stop_reason: str | None = None

    def change_refusal(self) -> str | None:
        """Return why no change may be sent now, or None."""
        return self.stop_reason or self.problem()


class Daemon:
    """Reconciles all fleets of one process.

    ``parts`` are further tasks to run and restart, by name. After the shutdown, ``kept_records`` has the fleets that may still name this controller, each with the reason.
    """

    def __init__(
        self,
        deps: Dependencies,
        gate: ChangeGate,
        observer: DaemonObserver,
        *,
        workers: int = WORKERS,
        heartbeat_seconds: float = HEARTBEAT_SECONDS,
    ) -> None:
        self._deps = deps
        self._gate = gate
        self._observer = observer
        self.workers = workers
        self._heartbeat_seconds = heartbeat_seconds
        self._specs: dict[str, AcceptedSpec] = {}
        self._read_sources: set[str] = set()
        self._started: dict[str, float] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._replaced: set[str] = set()
        self._unable: set[str] = set()
        self._edits: dict[str, tuple[Batch, float]] = {}
        self._created_at = deps.monotonic_clock.elapsed
        self.parts: dict[str, Callable[[], Coroutine[Any, Any, None]]] = {}
        self.kept_records: Mapping[str, str] = {}
        self.queue = WorkQueue(
            deps.clock, workers=workers, admit=self._admit, lane=self._lane, shares=self._shares
        )

    def accept(self, accepted: AcceptedSpecs) -> None:
        """Apply new accepted specs. Fleets with a changed spec are reconciled at once."""
        # After the start all specs are new, and there may be thousands. Only those that differ from saved ones are urgent.
        first = not self._deps.store.view().accepted
        before, self._specs = self._specs, {one.key: one for one in accepted.specs}
        self._deps.store.set_accepted_specs(accepted)
        self._claim_fleets()
        self._check_readiness()
        self._note_edits(before)
        for key in before.keys() - self._specs.keys():
            self.queue.remove(key)
            self._deps.budgets.remove_fleet(key)
            self._edits.pop(key, None)
        urgent: list[str] = []
        now = self._deps.monotonic_clock.elapsed
        for key, accepted_spec in self._specs.items():
            known = before.get(key)
            if known is not None and _is_same(known, accepted_spec):
                continue
            if accepted_spec.fleet is not None:
                self._deps.budgets.set_fleet(key, accepted_spec.fleet.ref)
            if known is None or known.fleet != accepted_spec.fleet:
                self._deps.store.update_fleet(key, failures=0, edited_at=now)
            elif _is_thawed(known, accepted_spec):
                # The edit that ends a freeze can be incomplete like any other.
                self._deps.store.update_fleet(key, edited_at=now)
            if _is_unread(accepted_spec):
                continue
            is_saved = not before or (known is not None and known.digest == accepted_spec.digest)
            if (first and is_saved) or _is_only_frozen(known, accepted_spec):
                self._resync([key])
            else:
                urgent.append(key)
        self._queue_edits(urgent)

    def _claim_fleets(self) -> None:
        """Claim all fleets, but leave those that this process cannot act on to any daemon that can."""
        self._unable = {key for key in self._specs if update_inability(self._deps, key)}
        claimed = [key if one.fleet else reporter_key(key) for key, one in self._specs.items()]
        reported = {key for key, one in self._specs.items() if one.is_only_reported}
        self._deps.fleet_lease.set_fleets(claimed, self._unable | reported)

    def _queue_edits(self, keys: Collection[str]) -> None:
        batch, until = Batch(len(keys)), self._deps.monotonic_clock.elapsed + EDIT_SECONDS
        for key in keys:
            self._edits[key] = batch, until
            self.queue.add(key, Urgency.CHANGE, batch=batch)

    def _note_edits(self, before: Mapping[str, AcceptedSpec]) -> None:
        """Note when specs were edited, which makes them newer than those of other controllers."""
        now = self._deps.clock.now
        for key, one in self._specs.items():
            if key not in before or before[key].digest != one.digest:
                # Only a source that this process has read before can show that a spec was edited just now.
                changed_at = now if one.root in self._read_sources else None
                saved_at = None if key in before else one.in_force_since
                previous = before[key].digest if key in before else None
                self._deps.store.update_fleet(
                    key,
                    changed_at=changed_at,
                    read_at=min(saved_at or now, now),
                    previous_spec=previous or "",
                )
        self._read_sources |= {one.root for one in self._specs.values() if one.is_read}

    def reconcile_all(self) -> None:
        """Reconcile every fleet soon, except failing ones, which keep their own pause."""
        self._resync(self._specs)

    def _resync(self, keys: Iterable[str]) -> None:
        for key in keys:
            state = self._deps.store.fleet(key)
            if state is None or not state.failures:
                self.queue.add(key, Urgency.RESYNC)

    def problem(self) -> str | None:
        """Return why the workers make no progress, or None."""
        ended = [task for task in self._tasks if task.done()]
        if ended and not self._deps.store.view().stopping:
            return f"{len(ended)} of {self.workers} workers have ended"
        now = self._deps.monotonic_clock.elapsed
        for key, since in self._started.items():
            # One heartbeat more than the timeout of a pass, because the pass gives a better report.
            if now - since > PASS_SECONDS + HEARTBEAT_SECONDS:
                return f"a pass over {key} has been running for {now - since:.0f} s"
        return None

    async def run(self, source: SpecFeed, stop: asyncio.Event) -> bool:
        """Run until ``stop`` is set, then shut down. Return False if passes had to be cancelled."""
        self._tasks = []
        for number in range(self.workers):
            self._start_worker(f"worker {number}", stop)
        finished = asyncio.Event()
        fleet_lease, store = self._deps.fleet_lease, self._deps.store
        leases = asyncio.create_task(
            self._supervise("leases", lambda: fleet_lease.maintain(finished), finished)
        )
        watcher = asyncio.create_task(
            self._supervise("spec watcher", lambda: source.run(stop), stop)
        )
        background = [
            asyncio.create_task(self._supervise("lease changes", self._watch_leases, finished)),
            asyncio.create_task(self._supervise("heartbeat", self._send_heartbeats, finished)),
            *(asyncio.create_task(self._supervise(*one, finished)) for one in self.parts.items()),
        ]
        await stop.wait()
        store.set_stopping()
        self.queue.close()
        clock = self._deps.monotonic_clock
        limit = clock.elapsed + RECORDS_SECONDS
        clean = await self._drain()
        self.kept_records = await end_records(self._deps, limit - clock.elapsed)
        # Leases are renewed until here, because a pass without a lease cannot finish.
        finished.set()
        await _cancel([leases, watcher], seconds=2.0)
        # Heartbeats continue until the leases are released: a slow lease store is not a blocked daemon.
        await fleet_lease.release()
        await _cancel(background)
        return clean

    async def _drain(self) -> bool:
        """Let passes finish, first with changes, then without, then cancel them."""
        _, left = await asyncio.wait(self._tasks, timeout=LAST_CHANGE_SECONDS)
        # From now on passes send no changes and end after the answer to their last request.
        self._gate.stop_reason = "the daemon is shutting down; the next process continues"
        if left:
            _, left = await asyncio.wait(left, timeout=DRAIN_SECONDS - LAST_CHANGE_SECONDS)
        await _cancel(left)
        return not left

    def _start_worker(self, name: str, stop: asyncio.Event) -> None:
        work = partial(self._work, partial(self._start_worker, name, stop))
        self._tasks.append(asyncio.create_task(self._supervise(name, work, stop)))

    @asynccontextmanager
    async def _waiting(self, key: str, start_worker: Callable[[], None]) -> AsyncIterator[None]:
        """Let a new worker take the place of one whose pass waits for hooks. The old one ends with its pass."""
        if key not in self._replaced:
            self._replaced.add(key)
            start_worker()
        with self.queue.idle(key):
            yield

    async def _work(self, start_worker: Callable[[], None]) -> bool:
        """Make passes. Return True if another worker has taken the place of this one."""
        while (entry := await self.queue.take()) is not None:
            self._started[entry.key] = self._deps.monotonic_clock.elapsed
            waiting = partial(self._waiting, entry.key, start_worker)
            try:
                next_pass = await reconcile_fleet(self._deps, entry, waiting)
            except Exception as error:  # noqa: BLE001 -- an unexpected error must not end a worker
                self._observer.part_failed(f"pass over {entry.key}", error)
                next_pass = self._after_internal_error(entry)
            finally:
                del self._started[entry.key]
                self.queue.done(entry.key)
            if bool(update_inability(self._deps, entry.key)) != (entry.key in self._unable):
                self._claim_fleets()
            # A fleet whose spec was removed during the pass must not be queued again.
            if next_pass is not None and entry.key in self._specs:
                self._queue_again(entry, next_pass)
            if entry.key in self._replaced:
                self._replaced.remove(entry.key)
                self._tasks = [one for one in self._tasks if one is not asyncio.current_task()]
                return True
        return False

    def _queue_again(self, entry: QueueEntry, planned: NextPass) -> None:
        key = entry.key
        if self._deps.budgets.is_held(key):
            self._edits.pop(key, None)
        # The passes that carry out an edit keep its turn.
        batch = None if planned.urgency is Urgency.RESYNC else entry.batch
        self.queue.add(key, planned.urgency, planned.seconds, failing=planned.failing, batch=batch)
        if not planned.failing:
            self._wake_for_counts(key, planned.seconds)

    def wake(self, key: str) -> None:
        """Reconcile a fleet soon, because its metrics have changed. A failing one keeps its pause."""
        state = self._deps.store.fleet(key)
        if state is not None and not state.failures:
            self.queue.add(key, Urgency.FOLLOW_UP)

    def _wake_for_counts(self, key: str, planned_seconds: float) -> None:
        """Make the next pass earlier, without jitter, if a schedule, an override or a scale-in is due before it."""
        state, now = self._deps.store.fleet(key), self._deps.clock.now
        if state is None or state.report is None or not state.has_lease:
            return
        times = (one.next_change for one in state.report.decisions.values())
        due = min((one for one in times if one and one > now), default=None)
        if due is not None and (seconds := (due - now).total_seconds()) < planned_seconds:
            # A timer may end a moment early.
            self.queue.add(key, Urgency.FOLLOW_UP, seconds + 0.1)
            why = "the number of VMs may change at that time"
            self._deps.store.update_fleet(key, next_pass_at=due, next_pass_reason=why)

    def _after_internal_error(self, entry: QueueEntry) -> NextPass:
        state = self._deps.store.fleet(entry.key)
        failures = 1 + (state.failures if state else 0)
        self._deps.store.update_fleet(entry.key, failures=failures)
        # The error will probably occur again; the pause limits log lines and requests.
        pause = max(30.0, backoff_seconds(failures, self._deps.rng.random()))
        return NextPass(Urgency.RESYNC, pause, "internal error", failing=True)

    def _admit(self, entry: QueueEntry) -> float:
        accepted_spec = self._specs.get(entry.key)
        if accepted_spec is None or accepted_spec.fleet is None:
            return 0.0
        # Without the lease, the pass is skipped and reads nothing.
        is_held = self._update_held(entry.key)
        return self._deps.budgets.admit(entry.key, entry.urgency) if is_held else 0.0

    def _update_held(self, key: str) -> bool:
        is_held = may_observe(self._deps.fleet_lease, key)
        self._deps.budgets.set_held(key, is_held=is_held)
        return is_held

    def _lane(self, entry: QueueEntry) -> str:
        budgets = self._deps.budgets
        if not budgets.is_held(entry.key):
            return "skipped"
        # Resyncs and first passes have read budgets of their own, so they must not block other passes.
        kind = "rest" if entry.urgency is Urgency.RESYNC else "work"
        return f"{budgets.scope(entry.key)} {kind} {budgets.is_first(entry.key)}"

    def _shares(self, entry: QueueEntry) -> Mapping[str, int]:
        return _shares_of(self._deps.budgets.scope(entry.key))

    async def _watch_leases(self) -> None:
        """Reconcile fleets that this process gained or lost, without waiting for their next resync."""
        fleet_lease = self._deps.fleet_lease
        changes = fleet_lease.changes
        while True:
            changes = await fleet_lease.changed(changes)
            moved = [key for key in self._specs if self._has_moved(key)]
            moved = [key for key in moved if not self._adopt_observation(key)]
            now = self._deps.monotonic_clock.elapsed
            for key in moved:
                batch, until = self._edits.get(key, (None, now))
                if self._update_held(key) and now < until:
                    self.queue.add(key, Urgency.CHANGE, batch=batch)
                else:
                    # Also a failing fleet: its state must show the new holder.
                    self.queue.add(key, Urgency.RESYNC)
            self._check_readiness()

    def _check_readiness(self) -> None:
        waited = self._deps.monotonic_clock.elapsed - self._created_at
        self._deps.store.set_readiness(
            self._deps.fleet_lease.start_problem, waits_for_passes=waited < FIRST_PASSES_SECONDS
        )

    def _has_moved(self, key: str) -> bool:
        """Whether another process holds the fleet than after the last pass, or this one has begun or ceased to expect it."""
        state, lease = self._deps.store.fleet(key), self._deps.fleet_lease
        is_observed = self._deps.budgets.is_held(key)
        if lease.expects(key):
            return not is_observed
        if state is None or state.accepted_spec.fleet is None:
            return True
        if is_observed and not state.has_lease:
            return True
        has_returned = state.has_lease and state.tenure not in {0, lease.tenure(key)}
        return has_returned or state.lease_holder != lease.holder_of(key)

    def _adopt_observation(self, key: str) -> bool:
        """Let the observation of a fleet that this process expected stand for its first pass. Return whether it does.

        If it shows anything to do, a pass follows at once.
        """
        deps, state = self._deps, self._deps.store.fleet(key)
        if state is None or state.has_lease or deps.budgets.is_first(key):
            return False
        if deps.fleet_lease.pass_refusal(key) is not None:
            return False
        holder, tenure = deps.fleet_lease.holder_of(key), deps.fleet_lease.tenure(key)
        deps.store.update_fleet(key, has_lease=True, lease_holder=holder, tenure=tenure)
        if state.working or state.report is None or not state.report.converged:
            self.queue.add(key, Urgency.FOLLOW_UP)
        elif state.next_pass_at is not None:
            self._wake_for_counts(key, (state.next_pass_at - deps.clock.now).total_seconds())
        return True

    async def _send_heartbeats(self) -> None:
        while True:
            self._observer.heartbeat(self.problem())
            self._check_readiness()
            problem = self._gate.problem()
            before = self._deps.store.view().problems
            self._deps.store.set_problems(*([problem] if problem else []))
            if bool(before) != bool(problem):
                self._claim_fleets()
            # Passes made no changes because of the problem, so all fleets are due again.
            if before and not problem:
                self.reconcile_all()
            await self._deps.monotonic_clock.sleep(self._heartbeat_seconds)

    async def _supervise(
        self, part: str, begin: Callable[[], Coroutine[Any, Any, bool | None]], stop: asyncio.Event
    ) -> None:
        """Run a part of the daemon. After a failure, report it and restart the part with increasing pauses.

        A part that returns True is not restarted.
        """
        failures = 0
        while not stop.is_set():
            try:
                if await begin():
                    return
            except Exception as error:  # noqa: BLE001 -- no part may end the daemon
                self._observer.part_failed(part, error)
            if not stop.is_set():
                failures += 1
                pause = backoff_seconds(failures, self._deps.rng.random())
                await sleep_unless(stop, pause, self._deps.monotonic_clock)


@lru_cache(maxsize=1024)
def _shares_of(scope: str) -> Mapping[str, int]:
    """Return what the fleets of a subscription and region depend on. The queue asks for each due fleet."""
    # A subscription or a region may not answer, and its passes then take minutes.
    return frozendict(dict.fromkeys(scope.split("/"), 1) | {scope: 2})


def _is_same(one: AcceptedSpec, other: AcceptedSpec) -> bool:
    """Whether a fleet is unchanged by a new accepted spec, for example when only other files changed."""
    return (one.fleet, one.freeze, one.name) == (other.fleet, other.freeze, other.name)


def _is_only_frozen(before: AcceptedSpec | None, now: AcceptedSpec) -> bool:
    """Whether the only change of a fleet is a freeze, which is not urgent. The end of a freeze is urgent."""
    return before is not None and before.fleet == now.fleet and now.freeze is not None


def _is_thawed(before: AcceptedSpec, now: AcceptedSpec) -> bool:
    """Whether a freeze has ended, other than that of the start."""
    return before.freeze is not None and now.freeze is None and not _is_unread(before)


def _is_unread(accepted_spec: AcceptedSpec) -> bool:
    """Whether a fleet is only known from an earlier process, because its source has not been read yet."""
    freeze = accepted_spec.freeze
    return freeze is not None and freeze.reason is FreezeReason.NOT_READ_YET


async def _cancel(tasks: Collection[asyncio.Task[None]], seconds: float = 0.0) -> None:
    """Wait for tasks up to this many seconds, then cancel those that still run."""
    left: Collection[asyncio.Task[None]] = tasks
    if left and seconds:
        _, left = await asyncio.wait(left, timeout=seconds)
    for task in left:
        task.cancel()
    if left:
        await asyncio.wait(left, timeout=1.0)
