"""Invariants about how often a process sends requests, within a pass and between passes.

A process is expected to know only the responses that it has received: requests that were already on their way when
another one was rejected do not count.
"""

from __future__ import annotations

from collections import defaultdict, deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.requeue.read_budget import LIST_CAPACITY, LISTS_PER_SECOND, TOTAL_SHARE
from controller.core.requeue.schedule import LONGEST_BACKOFF_SECONDS
from providers.errors import Conflict, Throttled
from tests.harness.simulation.options import Coordination

if TYPE_CHECKING:
    from datetime import datetime

    from controller.engine.pass_report import PassReport
    from providers.base import ScaleSetRef
    from providers.errors import ProviderError
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.world import World

WINDOW_SECONDS = 60.0
LISTS_IN_A_WINDOW = TOTAL_SHARE * (LIST_CAPACITY + LISTS_PER_SECOND * WINDOW_SECONDS)
"""Lists that our share of Azure's rate limit allows in a minute: the full bucket and its refill."""
FIRST_TRIES = 8
"""Retries after 2, 4, 8 … seconds, before the interval reaches five minutes."""
LONG_DENIED_SECONDS = 3600.0
_RECEIVED_SECONDS = 0.01
_AT_ONCE_SECONDS = 1.0
_EDIT_READ_SECONDS = 40.0
"""Time after a change of the specs in which a process without file notifications reads it.

Time in which the process is paused does not count.
"""
_CHANGES = frozenset({"create", "delete", "operate", "sweep"})


@dataclass(slots=True)
class _Fleet:
    """Requests and passes of one process for one fleet."""

    until: dict[str, float] = field(default_factory=dict)
    void: set[str] = field(default_factory=set)
    answered_at: dict[str, float] = field(default_factory=dict)
    rejected: int = 0
    accepted: int = 0
    failures: int = 0
    began_at: float = 0.0
    ended_at: float | None = None
    last_end: float = 0.0
    woken_at: float = -1.0


class Rates:
    """Counts the requests of all processes. From the controller itself it uses only which passes run, and their ends."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._fleets: dict[tuple[Process, str], _Fleet] = defaultdict(_Fleet)
        self._lists: dict[Process, deque[float]] = defaultdict(deque)
        self._denied: dict[tuple[Process, str, str], list[float]] = defaultdict(list)
        self._specs_changed_at = -1e9

    def forget_ended_processes(self) -> None:
        """Forget the requests of ended processes."""
        alive = self._world.controllers.processes
        for key in [key for key in self._fleets if key[0] not in alive]:
            del self._fleets[key]
        for process in [process for process in self._lists if process not in alive]:
            del self._lists[process]

    def specs_changed(self) -> None:
        """The specs have changed, or are readable again."""
        self._specs_changed_at = self._world.now

    def claims_changed(self, process: Process) -> None:
        """A process has claimed fleets or handed them over. Each gets a pass at once, also a failing one."""
        for (who, _), one in self._fleets.items():
            if who is process:
                one.woken_at = self._world.now

    def freeze_ended(self, process: Process, ref: ScaleSetRef) -> None:
        """A reading of the specs has succeeded after its time limit had frozen a fleet. That gets a pass at once."""
        self._fleets[process, ref.name].woken_at = self._world.now

    def notice_arrived(self, process: Process, ref: ScaleSetRef) -> None:
        """A process has got a new eviction notice, which cannot wait for the end of a backoff."""
        self._fleets[process, ref.name].woken_at = self._world.now

    def sending(self, process: Process, ref: ScaleSetRef | None, what: str) -> None:
        """A process sends a request."""
        if what == "list":
            self.list_budget_respected(process)
        if ref is None:
            return
        one = self._fleets[process, ref.name]
        self.not_before_retry_after(process, one, what)
        self.denied_requests_are_rare(process, ref, what)
        if what != "list" or self._reads_for_other_fleet(process, ref):
            return
        if one.ended_at is not None:
            self.backoff_respected(process, ref, one)
        if one.ended_at is not None or not one.began_at:
            one.began_at, one.ended_at = self._begun(one), None
            self._reset_after_handover(process, ref)

    def _reads_for_other_fleet(self, process: Process, ref: ScaleSetRef) -> bool:
        """Whether a daemon makes passes only over other fleets. They read this one to add up removals and costs."""
        service = self._world.controllers.services.get(process)
        running = service.daemon.queue.running if service else ()
        return bool(running) and ref.id.lower() not in running

    def _reset_after_handover(self, process: Process, ref: ScaleSetRef) -> None:
        """When a process gets the lease of a fleet, the failures that other processes counted are reset."""
        if self._world.options.coordination is not Coordination.LEASED:
            return
        for (who, name), one in self._fleets.items():
            if name == ref.name and who is not process:
                one.failures = 0

    def answered(
        self,
        process: Process,
        ref: ScaleSetRef | None,
        what: str,
        *,
        error: ProviderError | None,
        its_now: datetime,
    ) -> None:
        """A process has received a response. ``its_now`` is the time that its clock shows."""
        if ref is None:
            return
        one = self._fleets[process, ref.name]
        if isinstance(error, Throttled):
            one.until[what] = self._world.now + (error.until - its_now).total_seconds()
            one.answered_at[what] = self._world.now
            one.void.discard(what)
        if what in _CHANGES:
            one.accepted += error is None
            one.rejected += error is not None and not isinstance(error, Conflict)

    def clock_set(self, host: str) -> None:
        """The clock of a host was changed, so that earlier Retry-After times are void. A process may still wait for them."""
        for (process, _), one in self._fleets.items():
            if process.host == host:
                one.void.update(one.until)

    def ended(self, name: str, report: PassReport) -> None:
        """A process has ended a pass."""
        process = next((one for one in self._world.controllers.processes if one.name == name), None)
        if process is None:
            return
        one = self._fleets[process, report.fleet]
        failed = report.error is not None or (one.rejected > 0 and one.accepted == 0)
        # An edit of a spec resets the backoff.
        if self._may_have_read_edit(process, one.last_end):
            one.failures = 0
        one.failures = one.failures + 1 if failed else 0
        one.rejected = one.accepted = 0
        one.ended_at = one.last_end = self._world.now

    def _begun(self, one: _Fleet) -> float:
        """Return when the pass that sends its first request now started: it may have waited for a Retry-After time."""
        now = self._world.now
        since = now - one.until.get("list", -1e9)
        waited = -_RECEIVED_SECONDS <= since < _AT_ONCE_SECONDS
        return one.answered_at["list"] if waited else now

    # ---- the invariants

    def list_budget_respected(self, process: Process) -> None:
        """I12: a process reads no more lists in any minute than its share of Azure's rate limit allows."""
        times, now = self._lists[process], self._world.now
        times.append(now)
        while times[0] <= now - WINDOW_SECONDS:
            times.popleft()
        if len(times) > LISTS_IN_A_WINDOW:
            self._world.report("I12", f"{process.name} reads {len(times)} lists in a minute")

    def not_before_retry_after(self, process: Process, one: _Fleet, what: str) -> None:
        """I12: a process sends no request before the Retry-After time of an earlier response of the same kind and fleet."""
        until, now = one.until.get(what, -1.0), self._world.now
        if (
            what not in one.void
            and now + _RECEIVED_SECONDS < until
            and now > one.answered_at.get(what, now) + _RECEIVED_SECONDS
        ):
            self._world.report(
                "I12",
                f"{process.name} sends {what} {until - now:.1f} s before the Retry-After time",
            )

    def backoff_respected(self, process: Process, ref: ScaleSetRef, one: _Fleet) -> None:
        """I13: after consecutive failed passes, the next pass waits 2, 4, 8 … seconds, up to five minutes."""
        if one.failures == 0 or one.ended_at is None:
            return
        if one.woken_at >= one.began_at or self._may_have_read_edit(process, one.began_at):
            return
        pause, now = min(2.0**one.failures, LONGEST_BACKOFF_SECONDS), self._world.now
        if now - one.ended_at < pause - _RECEIVED_SECONDS:
            self._world.report(
                "I13",
                f"{process.name} observes {ref.name} {now - one.ended_at:.1f} s after failure {one.failures}",
            )

    def denied_requests_are_rare(self, process: Process, ref: ScaleSetRef, what: str) -> None:
        """I13: requests that are always rejected are sent a few times at first, and after an hour once in five minutes.

        Edits of other specs do not change this.
        """
        denial = self._world.denied.get(ref.name)
        if denial is None:
            return
        now, times = self._world.now, self._denied[process, ref.name, what]
        times[:] = [one for one in times if one >= denial.since]
        times.append(now)
        lasts = now - denial.since
        pause = now - times[-2] if len(times) > 1 else lasts
        if len(times) > FIRST_TRIES + lasts / LONGEST_BACKOFF_SECONDS:
            self._world.report(
                "I13",
                f"{process.name} sends {what} for {ref.name}, denied for {lasts:.0f} s, {len(times)} times",
            )
        elif lasts > LONG_DENIED_SECONDS and pause < LONGEST_BACKOFF_SECONDS - _RECEIVED_SECONDS:
            self._world.report(
                "I13",
                f"{process.name} sends {what} for {ref.name}, denied for {lasts:.0f} s, after {pause:.0f} s again",
            )

    def _may_have_read_edit(self, process: Process, moment: float) -> bool:
        """Whether a process may have read the last change of the specs only after this time."""
        machine = self._world.controllers.processes[process]
        edited = max(self._specs_changed_at, machine.checkout_updated_at(self._world.now))
        return edited >= moment or process.running_seconds(edited, moment) < _EDIT_READ_SECONDS
