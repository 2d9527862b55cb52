"""Reads the daemon's state every few seconds, and sends what is due. Passes never wait for it."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from controller.core.status.alerts import FleetAlerts, Kind
from controller.core.status.notifications import after_delivery, find_due
from controller.core.status.outcomes import find_lasting
from controller.engine.notifications.bodies import batches
from controller.engine.notifications.current_alerts import alerts_of, alerts_of_daemon
from controller.engine.notifications.sent_file import read_sent, write_sent
from controller.engine.notifications.shared_records import SharedRecords

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence
    from pathlib import Path

    from controller.core.status.notifications import Notification, Records
    from controller.core.status.outcomes import Starts
    from controller.engine.daemon.state_store import StateSnapshot
    from controller.engine.notifications.receiver import Receiver
    from controller.engine.system.clock import Clock, MonotonicClock
    from controller.engine.system.host import Host
    from providers.leases import DocumentStore

CHECK_SECONDS = 10.0
LONGEST_RETRY_SECONDS = 600.0
_REQUESTS_PER_CHECK = 15
"""PagerDuty accepts 120 events a minute for each routing key."""
_FAILURES_PER_CHECK = 3
"""More than one, so that a request that is always refused does not hold back the others."""


@dataclass(frozen=True, slots=True)
class Surroundings:
    """What notifications need of the daemon. ``deliver`` returns why a request failed, and ``log`` writes a line.

    ``documents`` are those that all daemons share, if there can be several; ``scope`` distinguishes clouds in them.
    ``host_name`` stands for the fleet in alerts about the daemon itself.
    """

    view: Callable[[], StateSnapshot]
    deliver: Callable[[Receiver, Sequence[Notification]], Awaitable[str]]
    clock: Clock
    timer: MonotonicClock
    host: Host
    file: Path
    log: Callable[..., None]
    documents: DocumentStore | None = None
    scope: str = ""
    host_name: str = "localhost"


class Notifications:
    """Serves each receiver in a task of its own, so that one that is down delays no other."""

    def __init__(self, receivers: Mapping[str, Receiver], around: Surroundings) -> None:
        self._receivers = receivers
        self._around = around
        self._sent: dict[str, Records] = {}
        self._starts: dict[str, dict[str, Starts]] = {}
        self._writing = asyncio.Lock()
        self._shared = {
            name: SharedRecords(around.documents, name, f"{around.scope} {one.format}")
            for name, one in receivers.items()
            if around.documents
        }

    async def run(self) -> None:
        """Run until this is cancelled."""
        around = self._around
        try:
            stored = await around.host.run_in_thread(partial(read_sent, around.file))
        except (OSError, ValueError) as error:
            stored = {}
            self._warn(f"cannot read {around.file} ({error}); open alerts are sent again")
        self._sent = {name: stored.get(name, {}) for name in self._receivers}
        await asyncio.gather(*map(self._serve, self._receivers))

    async def _serve(self, name: str) -> None:
        pause = CHECK_SECONDS
        while True:
            await self._around.timer.sleep(pause)
            try:
                problem = await self._check(name)
            except Exception as error:  # noqa: BLE001 -- a bug must not end notifications silently
                problem = f"internal error: {type(error).__name__}: {error}"
            pause = min(2 * pause, LONGEST_RETRY_SECONDS) if problem else CHECK_SECONDS
            if problem:
                self._warn(f"cannot notify {name}: {problem}; retrying in {pause:g} s")

    async def _check(self, name: str) -> str:
        """Send what is due, and return the last problem."""
        around = self._around
        view = around.view()
        if not view.accepted or view.stopping:
            return ""
        fleets = self._lasting(name, view)
        if (shared := self._shared.get(name)) is None:
            return await self._send(name, fleets)
        # A fleet counts as held until its first pass has checked the lease.
        held = [one.key for one in view.fleets if one.has_lease and one.processed]
        held.sort(key=lambda key: not fleets[key].alerts)
        before, elsewhere = shared.problem, {one.key for one in view.fleets if not one.has_lease}
        self._sent[name] = await shared.take_over(
            self._sent[name], held, elsewhere, around.clock.now
        )
        for key in filter(shared.is_awaited, held):
            fleets[key] = replace(fleets[key], alerts=(), unknown=frozenset(Kind))
        problem = await self._send(name, fleets)
        await shared.store(self._sent[name])
        if shared.problem and not before:
            self._warn(
                f"cannot share the open alerts of {name} with other daemons: {shared.problem}"
            )
        return problem

    def _lasting(self, name: str, view: StateSnapshot) -> dict[str, FleetAlerts]:
        """Return the alerts that a receiver wants and that have lasted long enough, by the key of the fleet."""
        receiver, now, host = self._receivers[name], self._around.clock.now, self._around.host_name
        fleets = {one.key: _selected(receiver, alerts_of(one, view, now)) for one in view.fleets}
        fleets[f"daemon/{host}"] = _selected(
            receiver, alerts_of_daemon(view, host, fleets.values())
        )
        before, self._starts[name] = self._starts.get(name, {}), {}
        for key, found in fleets.items():
            fleets[key], self._starts[name][key] = find_lasting(found, before.get(key, {}), now)
        return fleets

    async def _send(self, name: str, fleets: Mapping[str, FleetAlerts]) -> str:
        around, receiver = self._around, self._receivers[name]
        self._sent[name], due = find_due(self._sent[name], fleets, around.clock.now)
        problems: list[str] = []
        for batch in batches(receiver.format, due)[:_REQUESTS_PER_CHECK]:
            if problem := await around.deliver(receiver, batch):
                problems.append(problem)
            else:
                await self._record(name, batch)
            if len(problems) == _FAILURES_PER_CHECK:
                break
        return problems[-1] if problems else ""

    async def _record(self, name: str, batch: Sequence[Notification]) -> None:
        around = self._around
        for one in batch:
            self._sent[name] = after_delivery(self._sent[name], one)
            record = one.record
            around.log(
                receiver=name, fleet=record.fleet, kind=record.kind.value, state=one.state.value
            )
        async with self._writing:
            try:
                await around.host.run_until_done(partial(write_sent, around.file, dict(self._sent)))
            except OSError as error:
                after = "open alerts are sent again after a restart"
                self._warn(f"cannot write {around.file} ({error.strerror}); {after}")

    def _warn(self, words: str) -> None:
        self._around.log(warning=True, trouble=words)


def _selected(receiver: Receiver, fleet: FleetAlerts) -> FleetAlerts:
    if receiver.selects and fleet.labels is not None and not receiver.selects(fleet.labels):
        return FleetAlerts(fleet.name)
    if receiver.events is None:
        return fleet
    return replace(fleet, alerts=tuple(one for one in fleet.alerts if one.kind in receiver.events))
