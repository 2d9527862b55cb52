"""The simulated world of one run: a region, a lease store, specs, controller processes, and the faults between them.

``simulate(seed)`` runs it in three phases. First faults and events occur, and every change is checked against the
invariants. Then the faults end, and the work on each fleet must end too. Then nothing may be written for a day.
"""

from __future__ import annotations

import asyncio
import random
import shutil
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from controller.core.acceptance.selector import parse_selector
from controller.core.model.prices import PricedVm, Prices
from controller.core.model.tags import HOLD
from controller.core.model.waves import Policy, Wave
from controller.engine.daemon import service, worker
from controller.engine.metric_sources import sampler
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.observe.waves import WaveReader
from controller.engine.services import Services
from controller.sources.base import SourceErrorCode
from providers.base import Priority, Provider, ScaleSetRef
from providers.simulated.leases import LeaseTable
from providers.simulated.provider import SimulatedProvider
from providers.simulated.region import SimulatedRegion
from providers.simulated.world.rng import SeededRng
from providers.simulated.world.scenario import Scenario
from providers.simulated.world.world import World as RegionWorld
from tests.harness.simulation import event_loop as virtual
from tests.harness.simulation.bugs.bug import Bug, Patch, apply_bug
from tests.harness.simulation.controllers import Controllers
from tests.harness.simulation.disruption_checks import DisruptionChecker
from tests.harness.simulation.drawing import draw
from tests.harness.simulation.emulated_arm import EmulatedArm
from tests.harness.simulation.ending import Ending
from tests.harness.simulation.events import Events
from tests.harness.simulation.faulty_leases import SlowWhenIdle
from tests.harness.simulation.hooks import SimulatedHooks
from tests.harness.simulation.invariants import outcomes
from tests.harness.simulation.lasting import LastingConditions
from tests.harness.simulation.machine import scratch
from tests.harness.simulation.moments import REGULAR_PRICE, SPOT_PRICE
from tests.harness.simulation.neighbour import Neighbour
from tests.harness.simulation.notices import Notices
from tests.harness.simulation.old_set import create_old_set
from tests.harness.simulation.options import Coordination, Fault, Options
from tests.harness.simulation.other_actors import OtherActors
from tests.harness.simulation.people import People
from tests.harness.simulation.process import (
    Process,
    ProcessKilledError,
    install_task_factory,
    start_task,
)
from tests.harness.simulation.request_rates import Rates
from tests.harness.simulation.spec_history import History
from tests.harness.simulation.spec_repository import SpecRepository
from tests.harness.simulation.spec_text import (
    GUID,
    LATEST,
    SIZES,
    DesiredFleet,
    Version,
    with_replicas,
)
from tests.harness.simulation.trace import Record
from tests.harness.simulation.workload import Workload, in_azure_monitor

if TYPE_CHECKING:
    from controller.core.requeue.schedule import NextPass, PassSummary, Resync
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet, PoolVersion
    from tests.harness.simulation.permanent_errors import Denial

type Script = Callable[[World], Coroutine[Any, Any, None]]
"""Scripted actions in a run, in addition to the random ones."""

START = datetime(2026, 11, 21, 12, 0, tzinfo=UTC)
_HEARTBEAT_SECONDS, _SLOW_HEARTBEAT_SECONDS = 30.0, 600.0
"""Longer than the default: a fifth of all events in a run were heartbeats."""
_START_SECONDS = 900.0
_LONGEST_PAUSE = 600.0
_WAVES = Policy((Wave(parse_selector("app=web"), text="app=web"),))
_PRICES = Prices(
    "USD",
    {
        ("westeurope", PricedVm(size.lower(), priority, is_windows)): Decimal(price)
        for size in SIZES
        for priority, price in ((Priority.REGULAR, REGULAR_PRICE), (Priority.SPOT, SPOT_PRICE))
        for is_windows in (False, True)
    },
    "prices.json",
    START,
    START,
)
_STEP = 10.0
_COUNTS_TRIED = 50
_PAGE = 3
"""VMs on a page of a list in runs with ARM, so that most lists have several pages, and one of them can fail."""


@dataclass
class Result:
    """Result of a run."""

    options: Options
    record: Record
    virtual_seconds: float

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
        self.heartbeat_seconds = _SLOW_HEARTBEAT_SECONDS if options.pace else _HEARTBEAT_SECONDS
        self.start = START
        self.rng = random.Random(f"world {options.seed}")
        self.record = Record()
        clock = virtual.LoopTime(START)
        self._no_faults = Scenario(
            list_lag=options.list_lag,
            page_size=_PAGE if options.arm else 0,
            metrics=in_azure_monitor(options.traits.past_load),
        )
        self.region = SimulatedRegion(RegionWorld(clock, SeededRng(options.seed), self._no_faults))
        self.last_late_arrival = 0.0
        self._arm = EmulatedArm(self) if options.arm else None
        self.table = LeaseTable(clock)
        self.terms = SlowWhenIdle(options.lease_seconds, lambda: self.ending.idle_seconds)
        self.repository = SpecRepository()
        self.second_repository = SpecRepository(error=SourceErrorCode.EMPTY)
        self.checker = DisruptionChecker(self)
        self.history = History(self)
        self.rates = Rates(self)
        self.actors = OtherActors(self)
        self.hooks = SimulatedHooks(self)
        self.workload = Workload(self)
        self.people = People(self)
        self.lasting = LastingConditions(self)
        self.neighbour = Neighbour(self)
        self.notices = Notices(self)
        self.events = Events(self)
        self.controllers = Controllers(self)
        self.ending = Ending(self)
        self.may_lack_templates = options.coordination is Coordination.NONE
        self.template_stores: dict[str, MemoryTemplateStore] = {}
        self.faults_enabled = True
        self.faults_ended_at = float("inf")
        self.finished = asyncio.Event()
        self.holders: dict[Process, str] = {}
        self.desired: dict[str, DesiredFleet] = {}
        self.reverted: set[str] = set()
        self.denied: dict[str, Denial] = {}
        self.lock_times: dict[str, float] = {}
        self.views: list[Callable[[Any], Any]] = []
        self.next_delays: dict[str, float] = {}
        self.pool_etags: Counter[str] = Counter()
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

    def services(self, host: str, provider: Provider, clock: Clock) -> Services:
        """Return what a process has besides its provider. With leases, all hosts share one store of templates."""
        is_shared = self.options.coordination is not Coordination.NONE or host == "quiet"
        store = self.template_stores.setdefault(
            "host-0" if is_shared else host, MemoryTemplateStore()
        )
        waves = WaveReader(_WAVES, provider, clock) if self.options.traits.waves else None
        prices = None if self.options.traits.cost is None else _PRICES
        return Services(self.hooks, store, prices=prices, waves=waves)

    def stored_templates(self, ref: ScaleSetRef) -> tuple[PoolVersion, ...]:
        """Return the templates that a command on the first host finds."""
        return self.template_stores.get("host-0", MemoryTemplateStore()).versions.get(
            ref.id.lower(), ()
        )

    def least_pause(self, fraction: float) -> float:
        """Return the least time between passes: after the faults it grows while nothing happens, so that waiting is cheap."""
        idle = self.ending.idle_seconds
        return max(self.options.pace * (1 + fraction / 4), min(idle / 4, _LONGEST_PAUSE))

    def _next_pass(
        self, usual: Callable[..., NextPass], summary: PassSummary, resync: Resync, fraction: float
    ) -> NextPass:
        found = usual(summary, resync, fraction)
        return replace(found, seconds=max(found.seconds, self.least_pause(fraction)))

    @property
    def pool_was_refused(self) -> bool:
        """Whether Azure may have refused a request for the backend pool."""
        seen = self.record.sometimes
        return bool(seen[f"fault {Fault.FORBIDDEN}"] or seen["refused Locked"])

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

    def specs_of(self, ref: ScaleSetRef) -> list[Fleet]:
        """Return all specs that a fleet has had."""
        return [fleet for fleet in self.repository.known.values() if fleet.ref.name == ref.name]

    def spec_of(self, ref: ScaleSetRef) -> Fleet | None:
        """Return the present spec of a fleet; None if it is missing or invalid."""
        fleets = self.repository.specs_of(self.repository.now).fleets
        return next((fleet for fleet in fleets if fleet.ref.name == ref.name), None)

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

    def commit(self, files: dict[str, bytes]) -> None:
        """Commit these files, and notify the controllers."""
        self.repository.commit(files, self.now)
        self.record_commit()
        self.notify_watchers()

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
        self.history.state_lost_at[host] = self.now
        if self.options.coordination is not Coordination.LEASED:
            self.template_stores.pop(host, None)
            self.may_lack_templates = True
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

    def report_all(self, invariant: str, words: Iterable[str]) -> None:
        """Report each of these violations."""
        for violation in words:
            self.report(invariant, violation)

    # ---- the run

    async def run(self, script: Script | None = None) -> Result:
        """Run all phases. Daemons wake up less often than they would, to keep runs cheap."""
        # A planted bug may have replaced the function already.
        next_pass = partial(self._next_pass, vars(worker)["next_pass"])
        slower: list[Patch] = [(worker, "next_pass", next_pass)]
        if self.options.pace:
            slower += [(service, "CHECK_SECONDS", 120.0), (sampler, "INTERVAL_SECONDS", 80.0)]
        with apply_bug(Bug("daemons wake up less often", tuple(slower))):
            self.commit_first_specs()
            workload = start_task(None, self.workload.run())
            self.faults_enabled = False
            self.controllers.start()
            if self.options.events:
                await self._wait_for_first_vms()
            await self.inject_faults(script)
            if self.options.revert_specs:
                self.restore_previous_specs()
            if not self.record.violations:
                await self.ending.converge()
            if not self.record.violations:
                await self.ending.check_orphans_are_marked()
            await self.controllers.stop()
            workload.cancel()
            if not self.record.violations:
                await self.ending.check_calm()
        return Result(self.options, self.record, self.now)

    async def _wait_for_first_vms(self) -> None:
        """Wait until the fleets have their VMs. Events should meet a migration before it has ended."""

        def has_started(ref: ScaleSetRef) -> bool:
            fleet, now = self.spec_of(ref), self.checker.moment(ref)
            assert fleet is not None
            is_done = not any(outcomes.differences(outcomes.Situation(self, fleet, now)))
            return bool(now.set_tags) and (is_done or fleet.migration is not None)

        await self.until(lambda: all(map(has_started, self.refs)), _START_SECONDS)
        for fleet in filter(None, map(self.spec_of, self.refs)):
            self.checker.remember_spread(fleet)

    async def inject_faults(self, script: Script | None = None) -> None:
        """Let the faults of the options occur for the time that the options set."""
        self.faults_enabled = True
        self.controllers.start_faults()
        tasks = [
            start_task(None, self.actors.repeat(fault, action))
            for fault, action in self.actors.actions.items()
            if self.options.strength(fault)
        ]
        tasks += [start_task(None, self.events.run())]
        tasks += [start_task(None, script(self))] if script else []
        await self.until(lambda: False, self.options.seconds)
        self.faults_enabled = False
        self.faults_ended_at = self.now
        for task in tasks:
            task.cancel()
        for task in tasks:
            if task.done() and not task.cancelled() and task.exception() is not None:
                raise task.exception()  # type: ignore[misc]  # an error in the simulation itself

    def commit_first_specs(self) -> None:
        """Commit a spec for each fleet, and create the scale sets from which they migrate."""
        options = self.options
        if options.traits.follows_image:
            self.region.publish_image(self.events.latest_image)
        for name in ["web", "workers"][: options.fleets]:
            empty = DesiredFleet(name, name, 0, options.deletion, traits=options.traits)
            if options.traits.follows_image:
                empty = replace(empty, versions=(Version(LATEST),) * len(empty.versions))
            replicas = options.replicas or self.rng.randrange(1, options.max_replicas + 1)
            # Shrinking can leave features with which no count is valid.
            counts = range(replicas, replicas + _COUNTS_TRIED)
            sizes = (with_replicas(empty, count, self.rng) for count in counts)
            self.desired[name] = next(filter(self.repository.accepts, sizes))
        for ref in self.refs if options.traits.migration else ():
            create_old_set(self.region.world, ref, self.desired[ref.name].replicas)
        files = {f"{name}.yaml": desired_fleet.text for name, desired_fleet in self.desired.items()}
        self.repository.commit(files, 0.0)
        self.record_commit()

    async def until(self, condition: Callable[[], bool], seconds: float) -> bool:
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
        """End all faults: fix the files of the specs, remove locks and holds, and resume the processes."""
        self.end_faults()
        self.denied.clear()
        for name, desired_fleet in self.desired.items():
            self.desired[name] = replace(desired_fleet, absent=False)
        self.fix_specs()
        self.controllers.heal()

    def end_faults(self, *, ends_illnesses: bool = False) -> None:
        """End the faults of the region, except lasting conditions and bad templates. Unhealthy VMs recover at their own time."""
        region, was = self.region.world, self.region.scenario
        region.run_due_events()
        left = replace(
            self._no_faults,
            images=was.images,
            bad_templates=was.bad_templates,
            unhealthy=() if ends_illnesses else was.unhealthy,
            maintenance=was.maintenance,
        )
        self.region.use(self.lasting.added_to(left))
        region.own_locks[:] = [
            lock for lock in region.own_locks if self.lasting.keeps_lock(lock.name)
        ]
        self.actors.rare.end()
        for vm in [vm for vm in region.vms if HOLD in vm.tags]:
            region.store(replace(vm, tags=_without_hold(vm.tags), etag=vm.etag + 1))
        for key, orphan in list(region.orphans.items()):
            region.orphans[key] = replace(orphan, tags=_without_hold(orphan.tags))


def _without_hold(tags: Mapping[str, str]) -> dict[str, str]:
    return {name: text for name, text in tags.items() if name != HOLD}


def _asks_for(fleet: Fleet) -> tuple[object, ...]:
    """Without metrics, ``maxReplicas`` does not say how many VMs are left. Nor does the warm pool, whose VMs need no approval."""
    numbers = [
        (
            pool.replicas,
            replace(pool.autoscale, warm_members=0)
            if pool.autoscale and pool.autoscale.metrics
            else None,
        )
        for pool in fleet.pools
    ]
    return fleet.ref, fleet.absent, numbers


def simulate(seed: int, options: Options | None = None, script: Script | None = None) -> Result:
    """Run a seed. ``script`` adds scripted actions to the random ones."""
    options = options or draw(seed)
    directory = scratch()

    async def work() -> Result:
        install_task_factory(asyncio.get_running_loop())
        return await World(options, directory).run(script)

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
            f"repeat: make simulate SEEDS=1 FIRST={result.options.seed}",
        ]
    )
