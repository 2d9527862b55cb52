"""The service: builds all parts of a daemon and runs them until the process is stopped."""

from __future__ import annotations

import asyncio
import random
from dataclasses import dataclass, field, replace
from functools import cache, partial
from importlib.metadata import version
from typing import TYPE_CHECKING

from controller.core.acceptance.labels import unique_labels
from controller.core.requeue.schedule import Urgency
from controller.engine.audit.auditor import Auditor
from controller.engine.audit.deletion_lookup import DeletionLookup
from controller.engine.audit.history_sharing import HistorySharing
from controller.engine.audit.retention import space_warning
from controller.engine.audit.trail import Trail, TrailError, Writer
from controller.engine.daemon.approvals import Approvals
from controller.engine.daemon.daemon import DRAIN_SECONDS, HEARTBEAT_SECONDS, ChangeGate, Daemon
from controller.engine.daemon.last_good_specs import LastGoodSpecs
from controller.engine.daemon.liveness import Liveness
from controller.engine.daemon.recorder import EventRecorder
from controller.engine.daemon.service_log import ServiceLog
from controller.engine.daemon.spec_watcher import SpecWatcher
from controller.engine.daemon.state_store import StateStore, summary
from controller.engine.daemon.work_queue import Batch
from controller.engine.daemon.worker import Dependencies
from controller.engine.metric_sources.sampler import (
    HeldFleet,
    MetricSettings,
    Sampler,
    Surroundings,
)
from controller.engine.middleware.read_budget import ReadBudgets
from controller.engine.middleware.retry_after import RetryAfterMiddleware, RetryAfterTimes
from controller.engine.middleware.slow_start import SlowStarts
from controller.engine.middleware.subscription_search import SubscriptionSearch
from controller.engine.observe.other_fleets import OtherFleets, SourcedFleet
from controller.engine.system.library_errors import reported_errors
from controller.spec.compile import CompileCache
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from datetime import timedelta
    from pathlib import Path

    from controller.core.acceptance.accepted_specs import AcceptedSpec, AcceptedSpecs
    from controller.engine.daemon.last_good_specs import SpecText
    from controller.engine.daemon.pass_log import PassLog
    from controller.engine.daemon.recorder import PassObserver
    from controller.engine.daemon.state_store import StateSnapshot
    from controller.engine.daemon.worker import FleetWatch
    from controller.engine.lease.fleet_lease import FleetLease
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.engine.system.clock import MonotonicClock
    from controller.engine.system.state_directory import StateDirectory
    from controller.engine.system.systemd import Notifier
    from controller.sources.base import SpecSource
    from controller.spec.values import Controller
    from providers.observation import ScaleSetLister

MAX_SHUTDOWN_SECONDS = 20.0
"""The longest clean shutdown. Kubernetes allows 30 seconds, systemd 90."""

FIRST_SEARCH_SECONDS, SEARCH_SECONDS = 60.0, 3600.0
"""When subscriptions are searched for fleets without a spec: after the specs have been read, and from then on."""

UPKEEP_SECONDS = 600.0
"""How often the retention of the audit trail is applied and its free space is checked."""

CHECK_SECONDS = 10.0
"""Time between two checks while there is no problem. After a problem, each call checks again."""


@dataclass(frozen=True, slots=True)
class ServiceSettings:
    """Settings of ``evenkeel run``.

    ``resync_seconds`` is how often an idle fleet is observed, unless there are too many. ``actor`` is named in
    the audit trail, whose file is ``audit``. ``tokens`` are approvals given at the start. ``seed`` is that of
    the jitter. ``controller`` is recorded on the scale sets; None records nothing and ignores other controllers.
    The status page and the probes expect a heartbeat every two seconds. With a ``lister``, subscriptions are searched
    for fleets that no spec names. ``hooks`` are the names of those that are defined. ``metrics`` are read for autoscaling.
    ``watch`` is used where there are too many fleets to observe each at the resync interval. Without ``audit_retention``,
    no record is removed.
    """

    resync_seconds: float
    actor: str
    audit: Path
    dry_run: bool = False
    tokens: tuple[str, ...] = ()
    seed: int = 0
    workers: int = 8
    heartbeat_seconds: float = HEARTBEAT_SECONDS
    controller: Controller | None = None
    lister: ScaleSetLister | None = None
    hooks: frozenset[str] = frozenset()
    metrics: MetricSettings = field(default_factory=MetricSettings)
    watch: FleetWatch | None = None
    audit_retention: timedelta | None = None


class Service:
    """A daemon with everything that it needs. ``store``, ``liveness`` and ``deletions`` are read by the HTTP server.

    ``make_lease`` creates the fleet lease and gets a function that reports problems of the lease store.
    ``counts`` observes each pass, for metrics. Sources that get ``saved_specs`` do not compile again what a restart has loaded.
    """

    def __init__(
        self,
        composition: Composition,
        make_lease: Callable[[Callable[[str], None]], FleetLease],
        state: StateDirectory,
        settings: ServiceSettings,
        *,
        log: PassLog,
        notifier: Notifier,
        counts: PassObserver | None = None,
    ) -> None:
        clock = composition.clock
        self.store = StateStore(
            clock.now, dry_run=settings.dry_run, simulated=composition.region is not None
        )
        # Probes count real seconds; the clock of a simulated region may run faster.
        self.liveness = Liveness(composition.monotonic_clock)
        self.saved_specs = CompileCache()
        self._composition = composition
        self._state = state
        self.host, self.actor = state.host, settings.actor
        self._settings = settings
        self._pass_log = log
        self._log = ServiceLog(log, clock)
        self._notifier = notifier
        self._counts = counts
        self._fleet_lease = make_lease(self._lease_problem)
        self._trail = Trail(
            settings.audit,
            Writer(settings.actor),
            lambda: clock.now,
            host=state.host,
            on_records=lambda: self._log.audit(self._trail),
        )
        history = composition.services.history
        self._history = history and replace(history, host=state.host)
        self.deletions = DeletionLookup(settings.audit, state.host, self._history)
        self.approvals = Approvals(settings.tokens, state.path, settings.actor)
        self._health = HealthMonitor(
            composition.monotonic_clock,
            composition.clock_problem,
            (state.problem, self._trail_problem),
        )
        self._gate = ChangeGate(self._health.problem)
        self._fleet_names: frozenset[str] = frozenset()
        self._summary: tuple[StateSnapshot | None, str] = (None, "")
        self._reloading = False
        self._space_warning = ""
        self._watcher: SpecWatcher | None = None
        self._search = (
            None
            if settings.lister is None
            else SubscriptionSearch(
                settings.lister,
                composition.provider,
                clock,
                lambda: {one.key for one in self.store.view().fleets},
                settings.controller,
            )
        )
        self._sampler = Sampler(settings.metrics, self._around_sampler())
        self.deps = self._dependencies()
        self.daemon = Daemon(
            self.deps,
            self._gate,
            self,
            workers=settings.workers,
            heartbeat_seconds=settings.heartbeat_seconds,
        )
        if not settings.dry_run:
            self.daemon.parts["audit upkeep"] = self._keep_up_trail
        if settings.watch is not None:
            watch = partial(settings.watch.run, self.deps, self.daemon.queue, self._warn)
            self.daemon.parts["summaries"] = watch

    async def run(self, sources: Sequence[SpecSource], stop: asyncio.Event) -> bool:
        """Run until ``stop`` is set. Return False if passes had to be cancelled at the end."""
        self._watcher = SpecWatcher(
            sources,
            self._accept,
            self._composition.clock,
            self._composition.monotonic_clock,
            last_good=LastGoodSpecs(self._state.path, self.saved_specs),
            approvals=self.approvals,
            empty_fleets=lambda: self.store.view().empty_fleets,
            unapproved_fleets=lambda: self.store.view().unapproved_fleets,
            clock_epoch=self._composition.clock_epoch,
            is_clock_confirmed=lambda: self.store.view().has_observed(
                self._composition.clock_epoch()
            ),
            host=self._state.host,
        )
        self.store.is_behind = lambda: self._watcher is not None and self._watcher.is_behind
        self.store.is_unsettled = self._watcher.is_unsettled
        self._log.line(
            "started",
            version=version_of_this(),
            dry_run=self._settings.dry_run,
            workers=self.daemon.workers,
        )
        self._notifier.ready("reading specs")
        stopping = asyncio.create_task(self._announce_stop(stop))
        searching = (
            asyncio.create_task(self._log_without_spec(self._search)) if self._search else None
        )
        try:
            with reported_errors(self._library_failed):
                clean = await self.daemon.run(self._watcher, stop)
        finally:
            stopping.cancel()
            await self._sampler.close()
            if searching is not None:
                searching.cancel()
            self._trail.close()
            self._log.audit(self._trail)
        for fleet, why in self.daemon.kept_records.items():
            problem = f"its scale set still names this controller ({why}); for a day, one with another spec needs an approval"
            self._log.line("lease", warning=True, fleet=fleet, trouble=problem)
        self._log.line("stopped", warning=not clean, whole=clean)
        return clean

    def rescan(self) -> None:
        """Read all sources now. SIGHUP calls this."""
        if self._watcher is not None:
            self._notifier.reloading()
            self._reloading = True
            self._log.line("rescan")
            self._watcher.rescan()

    @property
    def trail(self) -> Trail:
        """The audit trail, in which the actions of the status page are recorded too."""
        return self._trail

    def text_of(self, spec: AcceptedSpec) -> SpecText | None:
        """Return the file from which an accepted spec was read; None if it is not known."""
        return self._watcher.text_of(spec) if self._watcher else None

    def acted(self, key: str) -> None:
        """Read the specs and reconcile a fleet now, because a person has changed its spec or its tags."""
        if self._watcher is not None:
            self._watcher.rescan()
        self.daemon.queue.add(key, Urgency.CHANGE, batch=Batch(1))

    def log_action(self, *, warning: bool = False, **facts: object) -> None:
        """Log an action of the status page, or the refusal of one."""
        self._log.line("action", warning=warning, **facts)

    def part_failed(self, part: str, error: Exception) -> None:
        """Log that a part of the daemon failed with an unexpected exception. It is restarted."""
        self._log.line("mistake", warning=True, part=part, error=f"{type(error).__name__}: {error}")

    def _library_failed(self, name: str, error: str) -> None:
        self._log.line("mistake", warning=True, part=name, error=error)

    def heartbeat(self, problem: str | None) -> None:
        """Check health, write log lines, and report to systemd. Called at each heartbeat of the daemon.

        systemd gets no watchdog message while ``problem`` says that the workers are stuck.
        """
        self.liveness.heartbeat(problem)
        self._health.check()
        self._log.health(self._health.problem())
        self._log.audit(self._trail)
        self._log.approvals(self.approvals.problem)
        self.store.set_risks(self._fleet_lease.problem, self._space_warning)
        if self._watcher is not None:
            self._log.watcher(self._watcher)
            self.store.set_warnings(self._watcher.problems)
        if problem is not None:
            self._log.line("stuck", warning=True, why=problem)
        else:
            self._notifier.alive()
        status = self._status()
        if self._reloading:
            self._reloading = False
            self._notifier.ready(status)
        self._notifier.status(status)

    def _dependencies(self) -> Dependencies:
        composition, settings = self._composition, self._settings
        clock = composition.clock
        retry_after = RetryAfterTimes(clock, monotonic=clock)
        budgets = ReadBudgets(clock, settings.resync_seconds)
        waves = composition.services.waves
        if waves is not None:
            waves = replace(waves, invalid=self._unknown_specs)
        return Dependencies(
            provider=composition.provider,
            wrap_provider=self._wrap_provider(),
            clock=clock,
            monotonic_clock=composition.monotonic_clock,
            rng=random.Random(settings.seed),  # noqa: S311 -- jitter, not secrets
            fleet_lease=self._fleet_lease,
            store=self.store,
            budgets=budgets,
            slow_starts=SlowStarts(clock),
            retry_after=retry_after,
            recorder=EventRecorder(self.store, clock, self._pass_log, self._counts),
            problem=self._gate.problem,
            change_refusal=self._gate.change_refusal,
            dry_run=settings.dry_run,
            clock_epoch=composition.clock_epoch,
            others=OtherFleets(
                composition.provider,
                clock,
                self._sourced_fleets,
                limited=lambda provider, key: RetryAfterMiddleware(provider, retry_after, key),
                same_name=self._search.same_name if self._search else None,
                is_unchanged=budgets.is_watched,
            ),
            controller=settings.controller,
            watch=settings.watch,
            descends=self._descends,
            services=replace(composition.services, samples=self._sampler, waves=waves),
        )

    def _around_sampler(self) -> Surroundings:
        return Surroundings(
            provider=self._composition.provider,
            clock=self._composition.clock,
            rng=random.Random(self._settings.seed),  # noqa: S311 -- jitter, not secrets
            run_in_thread=self._state.host.run_in_thread,
            fleets=lambda: (one.fleet for one in self._sourced_fleets()),
            held=self._held,
            wake=lambda key: self.daemon.wake(key),  # noqa: PLW0108 -- the daemon is made later
            on_error=self.part_failed,
            on_warning=self._warn,
        )

    def _held(self, key: str) -> HeldFleet | None:
        state = self.store.fleet(key)
        fleet = state.accepted_spec.fleet if state else None
        if state is None or fleet is None or self._fleet_lease.pass_refusal(key) is not None:
            return None
        fleet = replace(fleet, label=state.label, is_frozen=state.accepted_spec.still_scales)
        return HeldFleet(fleet, state.last_plan_report)

    async def _descends(self, spec: AcceptedSpec, older: str) -> bool:
        return self._watcher is not None and await self._watcher.descends(spec, older)

    def _unknown_specs(self) -> tuple[str, ...]:
        return self._watcher.unknown_specs if self._watcher else ()

    def _sourced_fleets(self) -> Iterator[SourcedFleet]:
        for one in self.store.view().fleets:
            spec = one.accepted_spec
            if spec.fleet is not None:
                yield SourcedFleet(spec.root, spec.fleet, is_frozen=spec.freeze is not None)

    def _wrap_provider(self) -> ProviderWrapper:
        history, tenure = self._history, self._fleet_lease.tenure
        return Auditor(
            self._trail,
            self._settings.actor,
            simulated=self._composition.region is not None,
            approval_origin=self.approvals.origin,
            sharing=HistorySharing(history, self._trail, tenure) if history else None,
            host=self._state.host,
        )

    def _status(self) -> str:
        """One line for systemd, computed again only after the state has changed."""
        view = self.store.view()
        if view is not self._summary[0]:
            self._summary = (view, summary(view))
        return self._summary[1]

    def _warn(self, problem: str) -> None:
        self._log.line("intake", warning=True, trouble=problem)

    def _lease_problem(self, problem: str) -> None:
        self._log.line("lease", warning=True, trouble=problem)

    def _trail_problem(self) -> str | None:
        return None if self._settings.dry_run else self._trail.problem() or None

    async def _keep_up_trail(self) -> None:
        """Apply the retention, and warn long before the volume is full."""
        retention, host = self._settings.audit_retention, self._state.host
        while True:
            # While the clock is not trusted, records could look older than they are.
            if retention is not None and self._composition.clock_problem() is None:
                try:
                    await host.run_until_done(partial(self._trail.expire, retention))
                except TrailError as error:
                    self._log.line("audit", warning=True, told=str(error))
            warning = space_warning(
                self._trail.path, host.free_bytes, has_retention=retention is not None
            )
            if warning and warning != self._space_warning:
                self._log.line("audit", warning=True, told=warning)
            self._space_warning = warning
            await self._composition.monotonic_clock.sleep(UPKEEP_SECONDS)

    async def _log_without_spec(self, search: SubscriptionSearch) -> None:
        """Log the fleets that no spec names, in the subscriptions of all specs."""
        await self._composition.monotonic_clock.sleep(FIRST_SEARCH_SECONDS)
        while True:
            for name in sorted({one.fleet.ref.subscription for one in self._sourced_fleets()}):
                try:
                    self._log.without_spec(name, await search.fleets(name))
                except ProviderError as error:
                    self._log.without_spec(name, {}, problem=error.code)
            await self._composition.monotonic_clock.sleep(SEARCH_SECONDS)

    async def _announce_stop(self, stop: asyncio.Event) -> None:
        await stop.wait()
        self._notifier.stopping(MAX_SHUTDOWN_SECONDS)
        running = len(self.daemon.queue.running)
        self._log.line("stopping", at_work=running, patience=DRAIN_SECONDS)

    def _accept(self, accepted: AcceptedSpecs) -> None:
        self._log.specs(accepted)
        self._log.definitions(accepted, self._settings.hooks, self._settings.metrics.defined)
        # Metrics are kept by name, so a fleet that moved to another scale set keeps its own.
        before, self._fleet_names = (
            self._fleet_names,
            frozenset(unique_labels({one.key: one.name for one in accepted.specs}).values()),
        )
        removed = before - self._fleet_names
        if removed and self._counts is not None:
            self._counts.forget(removed)
        self.daemon.accept(accepted)


@cache
def version_of_this() -> str:
    """Return the installed version of Evenkeel."""
    return version("evenkeel")


@dataclass(slots=True)
class HealthMonitor:
    """Runs health checks and keeps their result. A check returns a problem, or None.

    ``clock_problem`` is asked each time, because it costs nothing.
    """

    clock: MonotonicClock
    clock_problem: Callable[[], str | None]
    checks: Sequence[Callable[[], str | None]]
    _found: str | None = None
    _checked_at: float = field(default=-CHECK_SECONDS)

    def check(self) -> None:
        """Run the checks if they are due."""
        elapsed = self.clock.elapsed
        if self._found is None and elapsed - self._checked_at < CHECK_SECONDS:
            return
        self._checked_at = elapsed
        self._found = next((problem for check in self.checks if (problem := check())), None)

    def problem(self) -> str | None:
        """Return why nothing may be changed now, or None."""
        return self.clock_problem() or self._found
