"""A controller process in a story: it reads the specs, takes leases and runs passes until it is killed.

All parts are those of the controller. Only the order is defined here: check the state directory and the audit trail,
read the specs, take the leases, run a pass over each fleet, and release the leases.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.engine.audit.recorded_provider import context_of, with_audit
from controller.engine.audit.trail import Trail, Writer
from controller.engine.daemon.approvals import Approvals
from controller.engine.daemon.last_good_specs import LastGoodSpecs
from controller.engine.daemon.spec_watcher import SpecWatcher
from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.fleet_lease import CommandLease, NoLease, key_of
from controller.engine.lease.held_leases import HeldLeases, LeaseTimes
from controller.engine.middleware.lease_fence import with_lease
from controller.engine.pass_report import PassReport
from controller.engine.reconciler import ProviderWrapper
from controller.engine.setup.leases import while_holding
from controller.engine.system.clock import LoopClock
from controller.engine.system.state_directory import StateDirectory, locked_directory
from controller.spec.values import Fleet
from providers.base import Provider
from providers.errors import LeaseHeld
from providers.leases import Holder
from providers.simulated.leases import LeaseTable, SimulatedLeases
from tests.harness.crashpoints.checks import StoryChecks
from tests.harness.crashpoints.files import Disk
from tests.harness.crashpoints.points import CrashInjector
from tests.harness.crashpoints.traced_calls import (
    RequestTracer,
    StorySpecSource,
    TracedLeases,
    TracedLocks,
    TracedProvider,
    host_of,
)
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.process import Process
from tests.harness.stories.story_setup import Environment

AUDIT = "audit.jsonl"
_STEP_SECONDS = 0.01

Pass = Callable[[Fleet, Provider, LoopClock, ProviderWrapper], Awaitable[None]]


class LockMode(StrEnum):
    """How processes lock fleets.

    ``FILE``: locks on the host, which the next process gets immediately. ``LEASED``: leases; the next process runs on
    another host with an empty state directory, and waits until the leases have expired.
    """

    FILE = "locks on the host"
    LEASED = "leases, then another host"


@dataclass(slots=True)
class SharedState:
    """What survives a process: the story's environment, the leases and the revisions. It also has the checks."""

    env: Environment
    table: LeaseTable
    checks: StoryChecks
    injector: CrashInjector
    terms: LeaseTimes
    lock_mode: LockMode
    revisions: list[object] = field(default_factory=list)


class ControllerProcess:
    """A process on one host. ``waits``: another process had the leases in the last round."""

    def __init__(self, shared: SharedState, disk: Disk, number: int) -> None:
        host = disk.directory.name
        self.process = Process(f"{host}#{number}", host)
        self.disk = disk
        self.waits = False
        self._shared = shared
        self._number = number
        self._stack = ExitStack()
        self._stop = asyncio.Event()
        self._begun = False

    @property
    def trail(self) -> Path:
        """Path of the audit trail."""
        return self.disk.directory / AUDIT

    async def run_round(self, provider: Provider, make_pass: Pass) -> None:
        """Read the specs and run a pass over each fleet."""
        if not self._begun:
            self._begin(provider)
            self._begun = True
        self._check_files()
        fleets = await self._specs()
        self.waits = False

        async def passes() -> None:
            for fleet in fleets:
                await make_pass(fleet, self._provider, self._clock, self._wrap_provider)

        try:
            await while_holding(self._fleet_lease, [key_of(one.ref) for one in fleets], passes)
        except LeaseHeld:
            self.waits = True

    async def end(self) -> None:
        """End gracefully, as after SIGTERM."""
        self._stop.set()
        await self._watcher_task
        self._files("audit", self._trail.close)

    def clean_up(self) -> None:
        """Do what the kernel does after a process has ended."""
        self._stack.close()
        self.disk.clean_up()

    def accept_copied_files(self) -> None:
        """Keep the process from noticing that a fork has copied its audit trail, which it would open again."""
        file = self._trail._file if self._begun else None
        if file is not None:
            file._changed_at = os.fstat(file._file).st_ctime_ns

    def _begin(self, provider: Provider) -> None:
        shared, process, clock = (
            self._shared,
            self.process,
            LoopClock(self._shared.env.region.clock.start),
        )
        holder = Holder(process.name, process.host, self._number, "run", "2026-11-21T12:00:00Z")
        shared.checks.begins(process, self.trail)
        host = host_of(process, self.disk)
        requests = RequestTracer(process, shared.injector)
        directory = self.disk.directory
        self._clock = clock
        self._state: StateDirectory = self._files(
            "state directory",
            lambda: self._stack.enter_context(locked_directory(directory, holder, host)),
        )
        self._trail = Trail(self.trail, Writer(process.name), lambda: clock.now, host=host)
        self._fleet_lease = self._create_lease(holder, requests)
        self._provider = with_lease(
            TracedProvider(provider, requests, shared.checks), self._fleet_lease, clock
        )
        self._source = StorySpecSource(shared.env, requests, shared.revisions)
        given = Approvals((), directory)
        self._watcher = SpecWatcher(
            [self._source],
            lambda _: None,
            clock,
            clock,
            last_good=LastGoodSpecs(directory),
            approvals=lambda: self._files("approvals", given),
            host=host,
        )
        self._watcher_task = asyncio.create_task(self._watcher.run(self._stop))

    def _create_lease(self, holder: Holder, requests: RequestTracer) -> CommandLease:
        if self._shared.lock_mode is LockMode.FILE:
            return NoLease(TracedLocks(self.disk, self.process, holder))
        self._shared.checks.holders[self.process] = holder.id
        store = TracedLeases(SimulatedLeases(self._shared.table), requests)
        return CommandShardLease(HeldLeases(store, holder, self._clock, self._shared.terms))

    def _check_files(self) -> None:
        """Check the state directory and the audit trail, as the daemon does. No problem is expected."""
        problem_text = self._files("state directory", self._state.problem)
        problem_text = problem_text or self._files("audit", self._trail.problem)
        if problem_text:
            self._shared.checks.report("I2", problem_text)

    async def _specs(self) -> list[Fleet]:
        """Read the specs, and return the fleets that are not frozen."""
        before = self._source.readings
        self._watcher.rescan()
        while self._source.readings == before or self._is_reading():
            await pass_time(_STEP_SECONDS)
        await pass_time(_STEP_SECONDS)
        for sentence in self._watcher.problems:
            self._shared.checks.report("I17", sentence)
        return [
            replace(one.fleet, revision=one.revision)
            for one in self._watcher.accepted.specs
            if one.fleet is not None and one.freeze is None
        ]

    def _is_reading(self) -> bool:
        freezes = [one.freeze for one in self._watcher.accepted.specs]
        return any(one is not None and one.reason is FreezeReason.NOT_READ_YET for one in freezes)

    def _wrap_provider(self, fleet: Fleet, planned: PassReport, provider: Provider) -> Provider:
        context = context_of(fleet, planned, self.process.name)
        return with_audit(provider, self._trail, context, self._trail.now)

    def _files[T](self, what: str, call: Callable[[], T]) -> T:
        return self.disk.run(self.process, what, call)
