"""The controller processes of a run: daemons, which are restarted when they end, and ``reconcile`` commands."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

from controller.core.acceptance.acceptance import SourceContent
from controller.core.model.observed import Memory
from controller.engine.audit.recorded_provider import context_of, with_audit
from controller.engine.audit.trail import Trail, TrailError, Writer
from controller.engine.daemon.service import Service, ServiceSettings
from controller.engine.daemon.spec_watcher import READ_LIMIT_SECONDS
from controller.engine.lease.command_lease import CommandShardLease
from controller.engine.lease.fleet_lease import CommandLease, FleetLease, NoLease, key_of
from controller.engine.lease.held_leases import HeldLeases
from controller.engine.lease.sharded_lease import DaemonShardLease
from controller.engine.middleware.lease_fence import with_lease
from controller.engine.pass_report import PassReport
from controller.engine.reconciler import reconcile_once
from controller.engine.setup.compose import Composition
from controller.engine.setup.leases import while_holding
from controller.engine.system.host import Host
from controller.engine.system.state_directory import locked_directory
from controller.engine.system.systemd import Notifier
from controller.engine.system.trusted_clock import TrustedClock
from controller.spec.values import Controller, Fleet
from providers import clock_skew
from providers.base import Provider, ScaleSetRef
from providers.leases import Holder
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.faulty_leases import FaultyLeases
from tests.harness.simulation.faulty_provider import FaultyProvider
from tests.harness.simulation.invariants import containment, deletions
from tests.harness.simulation.log_checks import LogChecks
from tests.harness.simulation.machine import Machine
from tests.harness.simulation.options import Coordination, Fault
from tests.harness.simulation.process import Process, exponential, start_task
from tests.harness.simulation.spec_repository import Commit, MemorySource

if TYPE_CHECKING:
    from tests.harness.simulation.world import World


SECOND_TEAM_HOST = "host-of-second-team"
_COMMANDS_PER_HOUR = 8.0


class SimulatedWatcher:
    """A directory watcher that is notified by the simulation."""

    problem = ""

    def __init__(self, controllers: Controllers, on_hint: Callable[[], None]) -> None:
        self._controllers = controllers
        self._on_hint = on_hint

    async def run(self) -> None:
        """Wait until cancelled."""
        self._controllers.hints.append(self._on_hint)
        try:
            await asyncio.Event().wait()
        finally:
            self._controllers.hints.remove(self._on_hint)


class Controllers:
    """All controller processes of a run. An observation that is dated up to ``misdated_until`` may be older: a clock was fast."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.hints: list[Callable[[], None]] = []
        self.machines: list[Machine] = []
        self.processes: dict[Process, Machine] = {}
        self.services: dict[Process, Service] = {}
        self.memories: dict[str, Memory] = {}
        self.reports: tuple[PassReport, ...] = ()
        self.misdated_until = 0.0
        self._stops: dict[Process, asyncio.Event] = {}
        self._main_tasks: list[asyncio.Task[Any]] = []
        self._faults: list[asyncio.Task[Any]] = []
        self._stopping = asyncio.Event()
        self._count = 0

    def start(self) -> None:
        """Start a daemon on each host."""
        options = self._world.options
        for number in range(options.controllers):
            machine = self._machine(f"host-{number}")
            self._main_tasks.append(start_task(None, self._run_daemons(machine)))
        if not options.controllers:
            self._main_tasks.append(start_task(None, self._scheduled_commands()))
        if options.second_team:
            self._main_tasks.append(
                start_task(None, self._run_daemons(self._machine(SECOND_TEAM_HOST)))
            )

    def start_faults(self) -> None:
        """Start commands and faults of hosts; ``heal`` ends them."""
        options = self._world.options
        if options.one_shots:
            self._faults.append(start_task(None, self._commands()))
        for fault, action in (
            (Fault.PAUSE, self._pause_process),
            (Fault.DISK_FULL, self._fill_disk),
            (Fault.CLOCK_JUMP, self._change_clock),
        ):
            if options.strength(fault):
                self._faults.append(start_task(None, self._world.actors.repeat(fault, action)))

    def notify_watchers(self) -> None:
        """Notify the watchers of a changed file, after a short delay, unless notifications are disabled."""
        if self._world.options.strength(Fault.NO_FILE_EVENTS):
            self._world.record.hit(f"fault {Fault.NO_FILE_EVENTS}")
        else:
            for hint in self.hints:
                asyncio.get_running_loop().call_later(self._world.rng.uniform(0.05, 0.5), hint)

    def heal(self) -> None:
        """End the faults of all hosts."""
        for task in self._faults:
            task.cancel()
        self._faults.clear()
        for process in self.processes:
            process.resume()
        for machine in self.machines:
            machine.full_until = 0.0
            machine.old_until = min(machine.old_until, self._world.now)
            machine.clock.skew = timedelta()

    async def stop(self) -> None:
        """Stop all daemons gracefully, as SIGTERM does."""
        self._stopping.set()
        for task in self._faults:
            task.cancel()
        for process, stop in list(self._stops.items()):
            process.resume()
            stop.set()
        for life in self._main_tasks:
            await life
        self._main_tasks.clear()

    # ---- daemons

    def _machine(self, name: str) -> Machine:
        machine = Machine(self._world, name)
        self.machines.append(machine)
        return machine

    async def _run_daemons(self, machine: Machine) -> None:
        """Run the daemon of one host, and restart it whenever it ends."""
        world = self._world
        while not self._stopping.is_set():
            process = self._process(machine)
            if world.options.strength(Fault.RESTORED):
                self._back_up(machine)
            stack, stop = ExitStack(), asyncio.Event()
            self._stops[process] = stop
            main = start_task(process, self._daemon(process, machine, stack, stop))
            await asyncio.wait([main])
            await self._clean_up(process, machine)
            stack.close()
            if not process.dead and not (self._stopping.is_set() and main.exception() is None):
                self._report("I19", process, containment.daemon_keeps_running(main.exception()))
                return
            if self._stopping.is_set():
                return
            await pass_time(world.rng.uniform(1, 60) if world.faults_enabled else 1.0)

    def _process(self, machine: Machine) -> Process:
        self._count += 1
        process = Process(f"{machine.name}#{self._count}", machine.name)
        self.processes[process] = machine
        self._world.record.line(self._world.now, process.name, "starts")
        return process

    async def _daemon(
        self, process: Process, machine: Machine, stack: ExitStack, stop: asyncio.Event
    ) -> None:
        world, options = self._world, self._world.options
        holder = self._holder(process, "run")
        host = self._host(process, machine)
        clock = TrustedClock(machine.clock)
        state = stack.enter_context(locked_directory(machine.path, holder, host))
        provider = FaultyProvider(world, process, clock)
        inbox = world.notices.inbox_of(process, clock)
        service = Service(
            Composition(
                provider,
                clock,
                clock_problem=lambda: clock.problem,
                clock_epoch=lambda: clock.epoch,
                monotonic_clock=machine.clock,
                services=replace(world.services(machine.name, provider, clock), notices=inbox.of),
            ),
            lambda report_problem: self._fleet_lease(process, holder, report_problem),
            state,
            ServiceSettings(
                resync_seconds=options.resync,
                actor=process.name,
                audit=machine.audit,
                seed=world.rng.randrange(1 << 30),
                heartbeat_seconds=world.heartbeat_seconds,
                controller=self._controller(machine),
                metrics=world.workload.metrics,
            ),
            log=LogChecks(world, process.name),  # type: ignore[arg-type]  # has the methods that are called
            notifier=Notifier({}),
        )
        self.services[process] = service
        source = MemorySource(
            world.repository,
            lambda commit: world.history.read(process, commit),
            is_mine=self._files_of_team(machine) if options.second_team else None,
            now=lambda: machine.old_commit if world.now < machine.old_until else None,
        )
        sources = [source]
        if options.sources > 1:
            sources.append(MemorySource(world.second_repository, lambda _: None, "more"))
        await service.run(sources, stop)

    def _files_of_team(self, machine: Machine) -> Callable[[str, bytes], bool]:
        """Return whether a file belongs to the team of a host: the fleet ``workers`` to the second, all others to the first."""
        is_second = machine.name == SECOND_TEAM_HOST
        return lambda name, text: (
            (name == "workers.yaml" or b"scaleSet: workers" in text) is is_second
        )

    async def _clean_up(self, process: Process, machine: Machine) -> None:
        """Do what the kernel does when a process ends: stop its tasks, and close its files and locks."""
        await process.wait_until_ended()
        self.processes.pop(process, None)
        self._stops.pop(process, None)
        self._world.holders.pop(process, None)
        service = self.services.pop(process, None)
        if service is not None:
            _close_trail(service._trail)
        self._world.checker.evidence[machine.name].forget()
        if process.dead and self._world.faults_enabled and self._world.rng.random() < 0.2:
            with suppress(FileNotFoundError), machine.audit.open("r+b") as file:
                file.seek(0, os.SEEK_END)
                file.write(b'{"seq": 9')
            self._world.record.hit("torn trail")
        if process.dead and self._world.occurs(Fault.STATE_LOST):
            self._lose_state(machine)
        if process.dead and machine.backup is not None and self._world.occurs(Fault.RESTORED):
            self._restore(machine, machine.backup)

    def _back_up(self, machine: Machine) -> None:
        """Copy the state directory and remember the commit, unless an older copy is kept."""
        if machine.backup is None or self._world.rng.random() < 0.3:
            copy = machine.path.with_suffix(".copy")
            shutil.rmtree(copy, ignore_errors=True)
            shutil.copytree(machine.path, copy)
            machine.backup = self._world.repository.now

    def _restore(self, machine: Machine, commit: Commit) -> None:
        """Restore a host from its older copy. Its checkout of the specs is updated some minutes later."""
        self._lose_state(machine)
        shutil.copytree(machine.path.with_suffix(".copy"), machine.path, dirs_exist_ok=True)
        self._world.checker.evidence[machine.name].skip()
        machine.old_commit = commit
        seconds = self._world.rng.uniform(10, 300)
        machine.old_until = self._world.now + seconds
        # To its processes, the update looks like an edit.
        asyncio.get_running_loop().call_later(seconds, self._world.rates.specs_changed)

    def _lose_state(self, machine: Machine) -> None:
        """Delete the state directory, as Kubernetes does with the ``emptyDir`` of a pod."""
        shutil.rmtree(machine.path)
        machine.path.mkdir()
        self._world.forget_host(machine.name)

    def _holder(self, process: Process, role: str) -> Holder:
        return Holder(process.name, process.host, self._count, role, "2026-11-21T12:00:00Z")

    def _fleet_lease(
        self, process: Process, holder: Holder, report_problem: Callable[[str], None]
    ) -> FleetLease:
        if self._world.options.coordination is not Coordination.LEASED:
            return NoLease()
        return DaemonShardLease(self._held_leases(process, holder), report_problem)

    def _held_leases(self, process: Process, holder: Holder) -> HeldLeases:
        world = self._world
        world.holders[process] = holder.id
        clock = self.processes[process].clock
        return HeldLeases(FaultyLeases(world, process), holder, clock, world.terms)

    def _controller(self, machine: Machine) -> Controller:
        """Daemons with leases are one controller, and so are those with the same state directory."""
        leased = self._world.options.coordination is Coordination.LEASED
        name = "leases" if leased else machine.name
        return Controller(name, machine.name, is_shared=leased, is_lasting=True)

    def _host(self, process: Process, machine: Machine) -> Host:
        world = self._world

        async def run_in_thread[T](call: Callable[[], T], /) -> T:
            began_at = world.now
            await process.checkpoint()
            world.maybe_kill(process, Fault.CRASH_FILE)
            await pass_time(world.rng.uniform(0.001, 0.02))
            await process.checkpoint()
            found = call()
            await pass_time(world.rng.uniform(0.001, 0.02))
            await process.checkpoint()
            world.maybe_kill(process, Fault.CRASH_FILE)
            specs = getattr(found, "content", None)
            is_read = isinstance(specs, SourceContent) and specs.error is None
            if is_read and world.now - began_at >= READ_LIMIT_SECONDS:
                for fleet in specs.fleets:
                    world.rates.freeze_ended(process, fleet.ref)
            return found

        return Host(
            run_in_thread=run_in_thread,
            run_until_done=run_in_thread,
            watch=lambda _, on_hint: SimulatedWatcher(self, on_hint),
            free_bytes=machine.free_bytes,
            # The commits exist only in memory, so the real git would search the checkout in vain.
            last_edit=lambda source, _revision, _fleet: {
                "file": source.rpartition(":")[0],
                "unknown": "no commit contains the file",
            },
        )

    # ---- commands

    async def _commands(self) -> None:
        """Run ``reconcile`` beside the daemons from time to time."""
        world = self._world
        machine = self._machine("bastion")
        while True:
            await pass_time(exponential(world.rng, _COMMANDS_PER_HOUR))
            fleets = self._valid_fleets()
            if not fleets:
                continue
            process = self._process(machine)
            world.record.hit("one-shot")
            main = start_task(process, self._command(process, machine, fleets))
            try:
                await asyncio.wait([main])
            except asyncio.CancelledError:
                # No further commands are started, but the current one runs to its end.
                self._main_tasks.append(
                    start_task(None, self._wait_for_command(process, machine, main))
                )
                raise
            await self._after_command(process, machine, main)

    async def _scheduled_commands(self) -> None:
        """Run ``reconcile`` at intervals, in place of a daemon."""
        machine = self._machine("scheduler")
        while not self._stopping.is_set():
            if fleets := self._valid_fleets():
                process = self._process(machine)
                self._world.record.hit("single pass")
                main = start_task(process, self._command(process, machine, fleets))
                await self._wait_for_command(process, machine, main)
            await pass_time(max(60.0, self._world.least_pause(0.0)))

    async def _wait_for_command(
        self, process: Process, machine: Machine, main: asyncio.Task[Any]
    ) -> None:
        await asyncio.wait([main])
        await self._after_command(process, machine, main)

    async def _after_command(
        self, process: Process, machine: Machine, main: asyncio.Task[Any]
    ) -> None:
        """Clean up after a command, and check how it ended."""
        await self._clean_up(process, machine)
        if not process.dead and (error := main.exception()) is not None:
            self._report("I19", process, containment.command_ends_cleanly(error))
            self._world.record.hit(f"one-shot refused: {type(error).__name__}")

    async def _command(self, process: Process, machine: Machine, fleets: Sequence[Fleet]) -> None:
        fleet_lease: CommandLease = NoLease()
        if self._world.options.coordination is Coordination.LEASED:
            fleet_lease = CommandShardLease(
                self._held_leases(process, self._holder(process, "reconcile"))
            )
        self.reports = await while_holding(
            fleet_lease,
            [key_of(fleet.ref) for fleet in fleets],
            lambda: self._pass(process, machine, fleets, fleet_lease, {}),
        )
        self._check_reports(process)

    async def _pass(
        self,
        process: Process,
        machine: Machine,
        fleets: Sequence[Fleet],
        fleet_lease: FleetLease,
        memories: dict[str, Memory],
    ) -> tuple[PassReport, ...]:
        world, clock = self._world, machine.clock
        host = self._host(process, machine)
        trail = Trail(machine.audit, Writer(process.name), lambda: clock.now, host=host)

        def wrap_provider(fleet: Fleet, planned: PassReport, provider: Provider) -> Provider:
            context = context_of(fleet, planned, process.name)
            return with_audit(provider, trail, context, trail.now)

        provider = with_lease(FaultyProvider(world, process, clock), fleet_lease, clock)
        try:
            with suppress(TrailError):
                trail.open()
            return await reconcile_once(
                fleets,
                provider,
                clock,
                memories=memories,
                wrap_provider=wrap_provider,
                services=world.services(machine.name, provider, clock),
            )
        finally:
            _close_trail(trail)

    def _valid_fleets(self) -> tuple[Fleet, ...]:
        """Return the fleets of the current commit if all its specs are valid."""
        world = self._world
        specs = world.repository.specs_of(world.repository.now)
        return () if specs.broken or world.repository.error is not None else tuple(specs.fleets)

    # ---- the quiet day

    async def one_pass(self) -> tuple[PassReport, ...]:
        """Run one pass with the memory of the previous one."""
        machine = next((one for one in self.machines if one.name == "quiet"), None)
        machine = machine or self._machine("quiet")
        process = self._process(machine)
        fleets = self._valid_fleets()
        work = start_task(process, self._pass(process, machine, fleets, NoLease(), self.memories))
        reports = await work
        await self._clean_up(process, machine)
        self.memories = {report.fleet: report.memory for report in reports}
        self.reports = reports
        self._check_reports(process)
        return reports

    def _check_reports(self, process: Process) -> None:
        for report in self.reports:
            self._report("I19", process, containment.no_incident(report))
            self._report("I9", process, deletions.guard_accepts_plan(report))

    def last_reports(self, ref: ScaleSetRef) -> list[PassReport]:
        """Return the last pass over a fleet of each daemon that manages it; without daemons, that of the last command."""
        if not self._world.options.controllers:
            return [report for report in self.reports if report.fleet == ref.name]
        states = (service.store.fleet(ref.id.lower()) for service in self.services.values())
        return [state.report for state in states if state and state.has_lease and state.report]

    def _report(self, invariant: str, process: Process, words: Iterator[str]) -> None:
        for one in words:
            self._world.report(invariant, f"{process.name}: {one}")

    # ---- faults

    def _pause_process(self) -> None:
        """Pause a process for up to the duration of a lease or longer."""
        process = self._choose(list(self.processes))
        if process is not None:
            process.pause(self._world.rng.uniform(5, 150))

    def _fill_disk(self) -> None:
        """Fill the disk of a host for some minutes."""
        machine = self._choose(self.machines)
        if machine is not None:
            machine.full_until = self._world.now + self._world.rng.uniform(5, 300)

    def _change_clock(self) -> None:
        """Set the clock of a host wrong. If it is far off, it is corrected after some minutes."""
        machine = self._choose(self.machines)
        if machine is None:
            return
        rng = self._world.rng
        seconds = rng.choice([-86400, -3600, -30, 30, 3600, 86400 * 365])
        self._set_clock(machine, seconds)
        if abs(seconds) > clock_skew.TOLERATED.total_seconds():
            schedule = asyncio.get_running_loop().call_later
            schedule(rng.uniform(60, 600), self._set_clock, machine, 0)

    def _set_clock(self, machine: Machine, seconds: float) -> None:
        machine.clock.skew = timedelta(seconds=seconds)
        self._world.rates.clock_set(machine.name)

    def note_observation(self, dated: datetime) -> None:
        """Note the date that a process gives an observation now. A daemon keeps a wrong time for a while after its correction."""
        shown = (dated - self._world.start).total_seconds()
        # With a clock that is further off, observations fail.
        if 1 < shown - self._world.now <= clock_skew.TOLERATED.total_seconds():
            self.misdated_until = max(self.misdated_until, shown)

    def _choose[T](self, several: list[T]) -> T | None:
        return self._world.rng.choice(several) if several else None


def _close_trail(trail: Trail) -> None:
    """Close the files of an audit trail without writing to it, as the kernel does."""
    trail._close_file()
