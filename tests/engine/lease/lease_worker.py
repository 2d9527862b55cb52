"""A small daemon as a program: makes passes over the fleets that it holds, and logs each change.

Arguments: the directory of specs, the log file, the address of ARM, that of the lease store, the
length of a lease. Each log line is JSON. ``at`` is read from a clock that all processes of the host
share.
"""

from __future__ import annotations

import asyncio
import json
import os
import signal
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.handlers.load_specs import read_specs
from controller.core.model.observed import Memory
from controller.engine.lease.fleet_lease import key_of
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.middleware.lease_fence import LeaseMiddleware
from controller.engine.reconciler import run_pass
from controller.engine.setup.compose import Settings, compose
from controller.engine.setup.leases import LeaseSettings, daemon_lease, mutation_seconds
from controller.engine.system.clock import WallClock, sleep_unless
from providers.errors import ProviderError
from providers.middleware import Middleware

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from controller.engine.setup.compose import Composition
    from providers.base import Provider
    from providers.middleware import Change


PAUSE_SECONDS = 0.3
CLOCK = WallClock()


class Log:
    """Log lines for the test. Each is written before the event that it describes."""

    def __init__(self, path: Path) -> None:
        self._file = path.open("a", buffering=1)

    def write(self, what: str, **more: object) -> None:
        self._file.write(
            json.dumps({"what": what, "pid": os.getpid(), "at": CLOCK.elapsed, **more}) + "\n"
        )


class RecordingProvider(Middleware):
    """Logs each change after the lease check, and can pause this process there.

    It pauses when the file ``stop`` next to the log contains the name of the call. The process that
    removes the file pauses.
    """

    def __init__(
        self, provider: Provider, log: Log, fleet_lease: DaemonShardLease, pause_file: Path
    ) -> None:
        super().__init__(provider)
        self._log = log
        self._fleet_lease = fleet_lease
        self._pause_file = pause_file

    async def on_change[T](self, change: Change, call_next: Callable[[], Awaitable[T]]) -> T:
        call, names = str(change.call), list(change.names)
        left = self._fleet_lease.seconds_left(key_of(change.ref))
        need = self._fleet_lease.mutation_seconds
        self._log.write("begin", call=call, names=names, left=left, need=need)
        if self._must_pause(call):
            self._log.write("stopping", call=call, names=names)
            os.kill(os.getpid(), signal.SIGSTOP)
            self._log.write("continued", call=call, names=names)
        try:
            answer = await call_next()
        except ProviderError as error:
            self._log.write("failed", call=call, names=names, code=error.code)
            raise
        self._log.write("accepted", call=call, names=names)
        return answer

    def _must_pause(self, call: str) -> bool:
        try:
            if self._pause_file.read_text() != call:
                return False
            self._pause_file.unlink()
        except FileNotFoundError:
            return False
        return True


async def work(
    place: Composition, fleet_lease: DaemonShardLease, specs: str, log: Log, pause_file: Path
) -> None:
    """Reconcile the fleets of this process until SIGTERM, then release the leases."""
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGTERM, stop.set)
    released = asyncio.Event()
    keeper = asyncio.create_task(fleet_lease.maintain(released))
    provider = LeaseMiddleware(
        RecordingProvider(place.provider, log, fleet_lease, pause_file), fleet_lease
    )
    memories: dict[str, Memory] = {}
    held: frozenset[str] = frozenset()
    while not stop.is_set():
        if fleet_lease.fleets != held:
            held = fleet_lease.fleets
            log.write("held", fleets=sorted(held))
        fleets = read_specs([specs]).fleets
        fleet_lease.set_fleets([key_of(fleet.ref) for fleet in fleets])
        for fleet in fleets:
            key = key_of(fleet.ref)
            refusal = fleet_lease.pass_refusal(key)
            log.write("turn", fleet=fleet.name, refusal=refusal)
            if refusal is None:
                with fleet_lease.working_on(key):
                    report = await run_pass(
                        fleet, provider, place.clock, memory=memories.get(fleet.name)
                    )
                memories[fleet.name] = report.memory
                log.write("pass", converged=report.converged, errors=report.error_messages)
        await sleep_unless(stop, PAUSE_SECONDS, CLOCK)
    released.set()
    await keeper
    await fleet_lease.release()


def main(words: Sequence[str]) -> None:
    """Run until SIGTERM."""
    specs, log_file, arm_url, lease, seconds = words
    log = Log(Path(log_file))
    settings = LeaseSettings(
        lease=lease, role="run", lease_seconds=int(seconds), environment=os.environ
    )
    fleet_lease = daemon_lease(settings, lambda sentence: log.write("problem", sentence=sentence))
    assert isinstance(fleet_lease, DaemonShardLease)
    azure = Settings(provider="azure", arm_url=arm_url, mutation_seconds=mutation_seconds(settings))
    log.write("started", holder=fleet_lease.leases.holder.id)
    with compose(azure) as place:
        place.run(work(place, fleet_lease, specs, log, Path(log_file).with_name("stop")))
    log.write("ended")


if __name__ == "__main__":
    main(sys.argv[1:])
