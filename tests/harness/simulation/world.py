"""The simulated world of one run: a region, a lease store, specs, controller processes, and the faults between them.

``simulate(seed)`` runs it in three phases. First faults occur, and every change is checked against the invariants.
Then all faults end, and every fleet must converge within a time limit. Then nothing may be written for a day.
"""

from __future__ import annotations

import asyncio
import random
import shutil
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, TypeAlias

from controller.core.model.availability import CREATION_TIMEOUT
from controller.core.model.serials import LATE_REQUEST
from controller.core.model.unavailable_offerings import HALF_OPEN_TIME
from controller.engine.lease.held_leases import LeaseTimes
from controller.engine.services import NO_SERVICES, Services
from controller.engine.system.clock import Clock
from controller.sources.base import SourceErrorCode
from controller.spec.values import Fleet
from providers.base import Provider, ScaleSetRef
from providers.simulated.leases import LeaseTable
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.rng import SeededRng
from providers.simulated.world.scenario import Scenario
from providers.simulated.world.world import World as RegionWorld
from tests.harness.simulation import event_loop as virtual
from tests.harness.simulation import repairs
from tests.harness.simulation.approval_tokens import tokens_for
from tests.harness.simulation.controllers import Controllers
from tests.harness.simulation.emulated_arm import EmulatedArm
from tests.harness.simulation.invariant_checks import InvariantChecker
from tests.harness.simulation.invariants import authorization, convergence, reporting
from tests.harness.simulation.machine import scratch
from tests.harness.simulation.options import Fault, Options, draw
from tests.harness.simulation.other_actors import OtherActors
from tests.harness.simulation.permanent_errors import Denial
from tests.harness.simulation.process import (
    Process,
    ProcessKilledError,
    install_task_factory,
    start_task,
)
from tests.harness.simulation.request_rates import Rates
from tests.harness.simulation.spec_history import History
from tests.harness.simulation.spec_repository import (
    GUID,
    DesiredFleet,
    SpecRepository,
    with_replicas,
)
from tests.harness.simulation.trace import Record

Script: TypeAlias = "Callable[[World], Coroutine[Any, Any, None]]"
"""Scripted actions in a run, in addition to the random ones."""

START = datetime(2026, 11, 21, 12, 0, tzinfo=UTC)
QUIET_DAY_HOURS = (1, 3, 8, 12)
"""Hours between the passes of the quiet day. Everything that expires within a day expires before one of them."""
_HEARTBEAT_SECONDS = 30.0
"""Longer than the default: a fifth of all events in a run were heartbeats."""
_SETTLE_SECONDS, _REPORT_SECONDS = 330.0, 870.0
"""Time after convergence before the daemons' ``Ready`` conditions are checked, and time that they may need to report
it."""
_SEARCH_SECONDS = 4500.0
"""Time in which a daemon searches for orphaned resources and marks them."""
_UNAVAILABLE_SECONDS = 3600 + HALF_OPEN_TIME.total_seconds()
REPAIR_SECONDS = (LATE_REQUEST + CREATION_TIMEOUT).total_seconds()
"""Time after the end of the faults at which unhealthy VMs are repaired. Creations have reached their timeout by
then."""
_STEP = 10.0
_PAGE = 3
"""VMs on a page of a list in runs with ARM, so that most lists have several pages, and one of them can fail."""


@dataclass
class Result:
    """Result of a run."""

    options: Options
    record: Record
    virtual_seconds: float
    converged_after: float | None = None

    @property
    def ok(self) -> bool:
        """Whether no invariant was violated."""
        return not self.record.violations


class World:
    """Everything in one run. Must be created inside its event loop."""

    def __init__(self, options: Options, directory: Path) -> None:
        self._loop = asyncio.get_running_loop()
        self.options = options
        self.directory = directory
        self.heartbeat_seconds = _HEARTBEAT_SECONDS
        self.start = START
        self.rng = random.Random(f"world {options.seed}")
        self.record = Record()
        clock = virtual.LoopTime(START)
        self._no_faults = Scenario(list_lag=options.list_lag, page_size=_PAGE if options.arm else 0)
        self.region = SimulatedRegion(RegionWorld(clock, SeededRng(options.seed), self._no_faults))
        self.last_late_arrival = 0.0
        self._arm = EmulatedArm(self) if options.arm else None
        self.table = LeaseTable(clock)
        self.terms = LeaseTimes(options.lease_seconds)
        self.repository = SpecRepository()
        self.second_repository = SpecRepository(error=SourceErrorCode.EMPTY)
        self.checker = InvariantChecker(self)
        self.history = History(self)
        self.rates = Rates(self)
        self.actors = OtherActors(self)
        self.controllers = Controllers(self)
        self.faults_enabled = True
        self.finished = asyncio.Event()
        self.holders: dict[Process, str] = {}
        self.desired: dict[str, DesiredFleet] = {}
        self.reverted: set[str] = set()
        self.denied: dict[str, Denial] = {}
        self.lock_times: dict[str, float] = {}
        self.views: list[Callable[[Any], Any]] = []
        self.next_delays: dict[str, float] = {}
        self.past_lists: dict[str, list[tuple[float, Any]]] = {}
        self.explicit_by_plan: dict[str, set[str]] = {}
        self.approvals: set[str] = set()
        self.digests_now: dict[str, float] = {}
        self._acted: dict[tuple[str, str], int] = {}
        self._overlaps: dict[str, frozenset[str]] = {}
        self._versions: dict[str, tuple[DesiredFleet, DesiredFleet]] = {}

    # ---- faults

    @property
    def now(self) -> float:
        """Virtual seconds since the start."""
        return self._loop.time()

    def occurs(self, fault: Fault) -> bool:
        """Draw whether a fault occurs now."""
        strength = self.options.strength(fault)
        if not self.faults_enabled or not strength or self.rng.random() >= strength:
            return False
        self.record.hit(f"fault {fault}")
        return True

    def maybe_kill(self, process: Process, fault: Fault, *, raising: bool = True) -> None:
        """Kill a process if the fault occurs now."""
        if not process.dead and self.occurs(fault):
            self.record.line(self.now, process.name, "dies", fault)
            process.kill(fault)
            if raising:
                raise ProcessKilledError(fault)

    def denial(self, ref: ScaleSetRef | None, call: str) -> Denial | None:
        """Return the permanent error that rejects this request; None if there is none."""
        found = self.denied.get(ref.name) if ref else None
        return found if found and found.covers(call) else None

    def cloud(self, clock: Clock) -> Provider:
        """Return a provider for a process with this clock."""
        return SimulatedProvider(self.region) if self._arm is None else self._arm.adapter(clock)

    def services(self, host: str) -> Services:
        """Return the hooks and the template store of a host: none, except in lifecycle worlds."""
        del host
        return NO_SERVICES

    def was_applied(self) -> bool:
        """Whether the change that has just failed was applied, and only its response was lost."""
        return self._arm is not None and self._arm.was_applied()

    def later(self, seconds: float, action: Callable[[], None]) -> None:
        """Run an action after some seconds, unless the faults have ended by then."""

        def then() -> None:
            if self.faults_enabled:
                action()

        asyncio.get_running_loop().call_later(seconds, then)

    # ---- specs

    def random_fleet(self) -> ScaleSetRef:
        """Return one of the scale sets."""
        return self.rng.choice(self.refs)

    @property
    def refs(self) -> list[ScaleSetRef]:
        """All scale sets with a fleet."""
        return [ScaleSetRef(GUID, "sim-rg", name, "westeurope") for name in sorted(self.desired)]

    def record_commit(self) -> None:
        """Record the specs of the current commit: since when they are valid, their previous versions, and double claims."""
        for name, desired_fleet in self.desired.items():
            plain = replace(desired_fleet, absent=False, approval="")
            _, last = self._versions.get(name, (plain, plain))
            if plain != last or name not in self._versions:
                self._versions[name] = (last, plain)
        fleets = self.repository.known
        texts = self.repository.now
        here = [fleet.spec_digest for fleet in self.repository.specs_of(texts).fleets]
        self.digests_now = {digest: self.digests_now.get(digest, self.now) for digest in here}
        self.history.committed(here)
        claimed: dict[str, int] = {}
        for digest in here:
            key = fleets[digest].ref.id.lower()
            claimed[key] = claimed.get(key, 0) + 1
        twice = frozenset(key for key, times in claimed.items() if times > 1)
        self._overlaps[str(texts.revision)] = twice

    def fix_specs(self) -> None:
        """Commit valid files for all fleets, on top of every earlier commit."""
        files = {f"{name}.yaml": desired_fleet.text for name, desired_fleet in self.desired.items()}
        self.repository.commit_fix(files, self.now)
        self.record_commit()
        self.notify_watchers()

    def notify_watchers(self) -> None:
        """Notify the controllers that a file has changed."""
        self.rates.specs_changed()
        self.controllers.notify_watchers()

    def forget_overlaps(self) -> None:
        """Forget which older commits claimed a scale set twice."""
        now = str(self.repository.now.revision)
        self._overlaps = {now: self._overlaps[now]}

    def overlaps(self, revision: str) -> frozenset[str]:
        """Return the scale sets that a commit claims twice."""
        return self._overlaps.get(revision, frozenset())

    def digests_of(self, revision: str) -> frozenset[str] | None:
        """Return the digests of the specs in a commit; None if the commit was forgotten or there are two sources."""
        number = int(revision.partition(":")[2], 16)
        if number < self.repository.oldest or self.second_repository.commits:
            return None
        return self.repository.digests_of(self.repository.commits[number])

    def follows(self, ref: ScaleSetRef, host: str, revision: str) -> bool:
        """Whether this host has not yet acted for a later revision."""
        number = int(revision.partition(":")[2], 16)
        key = (host, ref.id.lower())
        before = self._acted.get(key, number)
        self._acted[key] = number
        if before == number or self.repository.commits[number].follows(before):
            return True
        self.record.line(self.now, "acted", before, number)
        return False

    def forget_host(self, host: str) -> None:
        """A host has lost its state directory: it knows only what Azure and the specs say."""
        self.checker.evidence[host].lose()
        self._acted = {key: last for key, last in self._acted.items() if key[0] != host}

    def approved(self, fleet: Fleet) -> bool:
        """Whether the spec was approved, or another one that asks for the same numbers of VMs."""
        known = self.repository.known
        same = (one for digest, one in known.items() if digest in self.approvals)
        return fleet.spec_digest in self.approvals or any(
            _asks_for(one) == _asks_for(fleet) for one in same
        )

    @property
    def observations_are_exact(self) -> bool:
        """Whether every observation shows the region as it is, without lag or read faults."""
        behind = (
            *(Fault.STALE, Fault.SHORT, Fault.ZONE_MISSING, Fault.NO_ROWS, Fault.SLOW),
            Fault.POWER_HIDDEN,
        )
        return not (self.options.list_lag or self.views or any(map(self.options.strength, behind)))

    def locks_since(self, moment: float) -> list[Any]:
        """Return the locks that exist now and already existed at this time."""
        return [
            lock
            for lock in self.region.world.own_locks
            if self.lock_times.get(lock.name, 0.0) <= moment
        ]

    def report(self, invariant: str, words: str) -> None:
        """Report a violation of an invariant, and end the run."""
        self.record.add_violation(invariant, self.now, words)
        self.finished.set()

    # ---- the run

    async def run(self, script: Script | None = None) -> Result:
        """Run all phases."""
        self._first_specs()
        self.controllers.start()
        await self.inject_faults(script)
        if self.options.revert_specs:
            self.restore_previous_specs()
        after = None
        if not self.record.violations:
            after = await self.converge()
        if not self.record.violations:
            await self._check_quiet_day()
        await self.controllers.stop()
        return Result(self.options, self.record, self.now, after)

    async def inject_faults(self, script: Script | None = None) -> None:
        """Let the faults of the options occur for the time that the options set."""
        self.faults_enabled = True
        self.controllers.start_faults()
        tasks = [
            start_task(None, self.actors.repeat(fault, action))
            for fault, action in self.actors.actions.items()
            if self.options.strength(fault)
        ]
        tasks += [start_task(None, script(self))] if script else []
        await self._until(lambda: False, self.options.seconds)
        self.faults_enabled = False
        for task in tasks:
            task.cancel()
        for task in tasks:
            if task.done() and not task.cancelled() and task.exception() is not None:
                raise task.exception()  # type: ignore[misc]  # an error in the simulation itself

    def _first_specs(self) -> None:
        options = self.options
        for name in ["web", "workers"][: options.fleets]:
            self.desired[name] = DesiredFleet(
                name=name,
                scale_set=name,
                replicas=self.rng.randrange(1, options.max_replicas + 1),
                deletion=options.deletion,
                spot=self.rng.choice(["Delete", "Deallocate"]) if options.spot else "",
                traits=options.traits,
            )
            self.desired[name] = self.first_spec(self.desired[name])
        files = {f"{name}.yaml": desired_fleet.text for name, desired_fleet in self.desired.items()}
        self.repository.commit(files, 0.0)
        self.record_commit()

    def first_spec(self, desired_fleet: DesiredFleet) -> DesiredFleet:
        """Complete the first spec of a fleet."""
        return with_replicas(desired_fleet, desired_fleet.replicas, self.rng)

    async def _until(self, condition: Callable[[], bool], seconds: float) -> bool:
        """Wait until a condition is true. Return False if the time is over or an invariant was violated."""
        end = self.now + seconds
        while self.now < end and not self.finished.is_set():
            if condition():
                return True
            await virtual.pass_time(min(_STEP, max(0.01, end - self.now)))
        return condition()

    def restore_previous_specs(self) -> None:
        """Revert the last edit of each spec, whatever the fleet has done since."""
        for name, (before, last) in self._versions.items():
            if before != last:
                self.desired[name] = before
                self.reverted.add(name)
                self.record.hit("specs reverted")

    def heal(self) -> None:
        """End all faults: remove locks and holds, fix and approve the specs, and resume the processes."""
        repairs.end_faults(self, self._no_faults)
        self.denied.clear()
        for name, desired_fleet in self.desired.items():
            self.desired[name] = replace(desired_fleet, absent=False, approval="")
        self.fix_specs()
        self.approve_specs()
        self.controllers.heal()

    def approve_specs(self) -> None:
        """Commit approvals of everything that the specs ask for."""
        for fleet in [self.repository.known[digest] for digest in self.digests_now]:
            self.approvals.add(fleet.spec_digest)
            self.desired[fleet.ref.name] = replace(
                self.desired[fleet.ref.name],
                approval=tokens_for(self.region, fleet, every=self.options.has_unusual_edits),
            )
        self.fix_specs()

    def bound_seconds(self) -> float:
        """Time limit for convergence: the sum of the longest waits, and half of it again."""
        waits = (
            2 * self.options.resync
            + LATE_REQUEST.total_seconds()
            + CREATION_TIMEOUT.total_seconds()
            + 3 * self.terms.lease_seconds
            + _UNAVAILABLE_SECONDS
            + 2 * self.options.max_replicas * 15
            + 10 * 60
        )
        return 1.5 * waits

    async def converge(self) -> float | None:
        """End the faults and wait until all fleets have converged. Return the seconds; None if they exceed the limit."""
        self.heal()
        began = self.now
        repair = asyncio.get_running_loop().call_later(REPAIR_SECONDS, repairs.repair_vms, self)
        end = began + self.bound_seconds()
        converged = await self._until(self.is_converged, 2 * REPAIR_SECONDS)
        while not converged and self.now < end and not self.finished.is_set():
            # Each approval is valid once, so a fleet can wait for several in a row.
            self.approve_specs()
            converged = await self._until(self.is_converged, min(REPAIR_SECONDS, end - self.now))
        repair.cancel()
        if not converged and not self.record.violations:
            self._report_all("I18", convergence.reverted_spec_applied(self.checker))
            self._report_all("I20", convergence.converges(self.checker, self.bound_seconds()))
        self.reverted.clear()
        return self.now - began if converged else None

    async def _check_quiet_day(self) -> None:
        """Check the invariants for a day without changes, and after it."""
        await self._until(lambda: False, _SETTLE_SECONDS)
        # Azure may have sent a Retry-After of 15 minutes.
        await self._until(
            lambda: not any(reporting.readiness_at_rest(self.checker)), _REPORT_SECONDS
        )
        self._report_all("I21", reporting.readiness_at_rest(self.checker))
        await self._until(
            lambda: not any(convergence.orphans_are_marked(self.checker)), _SEARCH_SECONDS
        )
        self._report_all("I22", convergence.orphans_are_marked(self.checker))
        await self.controllers.stop()
        repairs.repair_vms(self)
        await self.controllers.passes_until_quiet()
        before = self.record.writes_without_renewals
        for hours in QUIET_DAY_HOURS:
            await virtual.pass_time(hours * 3600.0)
            await self.controllers.one_pass()
        self._report_all("I20", convergence.stays_converged(self.checker, before))
        self._report_all("I22", convergence.no_orphans(self.checker))
        hosts = [machine.name for machine in self.controllers.machines]
        self._report_all("I17", convergence.audit_chains_intact(self.checker, hosts))
        for host in hosts:
            self._report_all("I24", authorization.no_false_results(self.checker, host))
        self._report_all("I21", convergence.reports_converged(self.controllers.reports))
        self._report_all(
            "I16", convergence.no_phantom_drift(self.checker, self.controllers.reports)
        )

    def _report_all(self, invariant: str, words: Iterable[str]) -> None:
        for one in words:
            self.report(invariant, one)

    def is_converged(self) -> bool:
        """Whether the region matches the specs."""
        self.region.world.run_due_events()
        return not any(convergence.unconverged(self.checker, self.refs))

    def has_replicas(self, ref: ScaleSetRef) -> bool:
        """Whether a fleet has the desired number of VMs, in each pool."""
        desired_fleet = self.desired[ref.name]
        if desired_fleet.traits.pools:
            return self.checker.in_pools(ref) == +Counter(desired_fleet.numbers)
        return len(self.checker.active_members(ref)) == desired_fleet.replicas


def _asks_for(fleet: Fleet) -> tuple[object, ...]:
    return fleet.ref, fleet.absent, {pool.name: pool.replicas for pool in fleet.pools}


def simulate(seed: int, options: Options | None = None, script: Script | None = None) -> Result:
    """Run a seed. ``script`` adds scripted actions to the random ones."""
    options = options or draw(seed)
    directory = scratch()
    from tests.harness.simulation.lifecycle.world import LifecycleWorld

    async def work() -> Result:
        install_task_factory(asyncio.get_running_loop())
        return await (LifecycleWorld if options.lifecycle else World)(options, directory).run(
            script
        )

    try:
        return virtual.run(random.Random(f"order {seed}"), work)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def failure_report(result: Result) -> str:
    """Describe a failed run: violations, options, the end of the trace, and the command that repeats it."""
    return "\n".join(
        [
            f"seed {result.options.seed} violated {len(result.record.violations)} invariants:",
            *(f"  {violation}" for violation in result.record.violations),
            result.options.text,
            "the end of its trace:",
            *(f"  {line}" for line in list(result.record.lines)[-60:]),
            f"repeat: make simulate SEEDS=1 FIRST={result.options.seed}"
            + " LIFECYCLE=1" * bool(result.options.lifecycle),
        ]
    )
