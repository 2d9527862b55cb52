"""Reads the metrics of the fleets that this process holds. Each metric of each pool has a task of its own."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from controller.core.acceptance.accepted_specs import key_of
from controller.core.autoscale.demand import samples_needed
from controller.core.autoscale.learned import history_spans
from controller.core.autoscale.members import takes_load
from controller.core.model.autoscale import Startup
from controller.core.model.metric_samples import IDLE_FIRST, Series
from controller.core.model.reasons import Prevented
from controller.core.plan import observe_context
from controller.engine.metric_sources import azure_source
from controller.engine.metric_sources.definition import SourceKind, placeholder_values
from controller.engine.metric_sources.feed import Feed, Serving
from controller.engine.metric_sources.idle_feed import IdleFeed
from controller.engine.metric_sources.local_sources import ExecSource, FileSource
from controller.engine.metric_sources.spec_check import has_history, idle_refusal, refusal
from controller.engine.observe.autoscale import decisions_at
from controller.engine.system.programs import place_for
from providers.middleware import Middleware
lazy from controller.engine.metric_sources.prometheus_source import PrometheusSource

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from controller.core.autoscale.decision import Decision
    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.metric_sources.reading import MetricSource
    from controller.engine.pass_report import PassReport
    from controller.engine.system.clock import Clock, DaemonClock
    from controller.sources.threads import ThreadRunner
    from controller.spec.values import Autoscale, Fleet, Pool
    from providers.base import Instance, Provider
    from providers.monitoring import MetricReader

INTERVAL_SECONDS = 30.0

_STARTS_PER_INTERVAL = 100
"""The first reads of this many metrics are spread over one interval, so that they do not all run at the same time."""

_OBSERVATION_SECONDS = 5.0
"""How often a metric checks whether its fleet has been observed for the first time."""

_NOT_IDLE = frozenset({Prevented.BUSY, Prevented.IDLE_UNKNOWN})


@dataclass(frozen=True, slots=True)
class MetricSettings:
    """The operator's metrics, and the variables that tokens and programs may use.

    ``real_time`` is the clock of files, programs and Prometheus, if the daemon has that of a simulated region.
    """

    defined: Mapping[str, MetricDefinition] = field(default_factory=dict)
    environment: Mapping[str, str] = field(default_factory=dict, repr=False)
    real_time: Clock | None = None


class HeldFleet(NamedTuple):
    """A fleet that this process may change, and its last pass with a plan, if there was one."""

    fleet: Fleet
    report: PassReport | None


@dataclass(frozen=True, slots=True)
class Surroundings:
    """The parts of the daemon that the sampler uses. Fleets are named by their keys.

    Attributes:
        fleets: Returns all fleets, whichever process holds them.
        held: Returns a fleet; None if it was removed, or another process holds it.
        wake: Starts a pass over a fleet soon.
        on_error: Gets unexpected exceptions.
        on_warning: Gets a sentence for the log.
    """

    provider: Provider
    clock: DaemonClock
    rng: random.Random
    run_in_thread: ThreadRunner
    fleets: Callable[[], Iterable[Fleet]]
    held: Callable[[str], HeldFleet | None]
    wake: Callable[[str], None]
    on_error: Callable[[str, Exception], None]
    on_warning: Callable[[str], None]


class _Name(NamedTuple):
    """``placeholders`` have the values that the source was opened with, so a renamed fleet gets a new source."""

    key: str
    pool: str
    metric: str
    is_idle: bool
    placeholders: frozendict[str, str]


def open_source(
    definition: MetricDefinition,
    user: tuple[Fleet, str],
    environment: Mapping[str, str],
    provider: MetricReader,
    run_in_thread: ThreadRunner,
) -> MetricSource:
    """Return the source of a metric for a fleet and the name of its pool."""
    fleet, values = user[0], placeholder_values(*user)
    if definition.kind is SourceKind.FILE:
        return FileSource(definition, values, run_in_thread)
    if definition.kind is SourceKind.EXEC:
        return ExecSource(definition, values, environment)
    if definition.kind is SourceKind.AZURE_MONITOR:
        return azure_source.AzureMonitorSource(definition, values, fleet.ref, provider)
    return PrometheusSource(definition, values, environment)


class Sampler:
    """Gives passes their samples without waiting. A metric is read from the first pass that asks for it."""

    def __init__(self, settings: MetricSettings, around: Surroundings) -> None:
        self._settings = settings
        self._around = around
        self._provider = Middleware(around.provider)
        self._feeds: dict[_Name, Feed] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._intervals: tuple[float, Mapping[str, float]] = (0.0, {})
        self._announced: dict[str, object] = {}
        self._is_closed = False

    def samples(self, fleet: Fleet, pool: Pool, /) -> Mapping[str, Series]:
        """Return what has been read of the metrics of a pool, by their names."""
        metrics = pool.autoscale.metrics if pool.autoscale else ()
        found = {one.name: self._series(fleet, pool.name, one.name) for one in metrics}
        if idle := fleet.scale_in.idle_metric:
            found[IDLE_FIRST] = self._series(fleet, pool.name, idle, is_idle=True)
        return found

    async def close(self) -> None:
        """End all reads, and kill the programs that still run."""
        self._is_closed = True
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=1.0)

    def _series(self, fleet: Fleet, pool: str, metric: str, *, is_idle: bool = False) -> Series:
        # A spec that an earlier process has accepted was not checked against this config file.
        if why := (idle_refusal if is_idle else refusal)(fleet, metric, self._settings.defined):
            return Series(problem=why)
        values = frozendict(placeholder_values(fleet, pool))
        name, now = _Name(key_of(fleet), pool, metric, is_idle, values), self._around.clock.now
        if name not in self._feeds:
            if self._is_closed:
                return Series(started=now)
            definition = self._settings.defined[metric]
            source = open_source(
                definition,
                (fleet, pool),
                self._settings.environment,
                self._provider,
                self._around.run_in_thread,
            )
            self._feeds[name] = (IdleFeed if is_idle else Feed)(
                definition, source, self._provider, now
            )
            task = asyncio.create_task(self._follow(name))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        return self._feeds[name].series()

    async def _follow(self, name: _Name) -> None:
        """Read a metric until its spec no longer names it, or another process holds the fleet. Then forget it."""
        around, feed = self._around, self._feeds[name]
        clock = around.clock
        spread = INTERVAL_SECONDS * min(1.0, (len(self._feeds) - 1) / _STARTS_PER_INTERVAL)
        try:
            await clock.sleep(spread * around.rng.random())
            while found := self._wanted(name):
                (fleet, report), rules = found
                if report is None:
                    await clock.sleep(_OBSERVATION_SECONDS)
                    continue
                due = clock.elapsed + self._interval(feed.definition, name.placeholders)
                try:
                    async with place_for(feed.definition.access.command):
                        await self._read(name, fleet, report, rules)
                except Exception as error:  # noqa: BLE001 -- the next read may succeed
                    feed.problem = "an internal error occurred; see the log"
                    around.on_error(f"metric {name.metric} of {name.key}", error)
                await clock.sleep(due - clock.elapsed)
        finally:
            del self._feeds[name]
            self._announced.pop(name.key, None)

    def _wanted(self, name: _Name) -> tuple[HeldFleet, Autoscale | None] | None:
        """Return the fleet if it still uses a metric, and the rules for which it does; none for ``idleFirst``."""
        held = self._around.held(name.key)
        if held is None or held.fleet.absent:
            return None
        if placeholder_values(held.fleet, name.pool) != name.placeholders:
            return None
        if name.is_idle:
            has_pool = any(one.name == name.pool for one in held.fleet.pools)
            return (
                (held, None)
                if has_pool and held.fleet.scale_in.idle_metric == name.metric
                else None
            )
        rules = next((one.autoscale for one in held.fleet.pools if one.name == name.pool), None)
        if rules is None or all(one.name != name.metric for one in rules.metrics):
            return None
        return held, rules

    async def _read(
        self, name: _Name, fleet: Fleet, report: PassReport, rules: Autoscale | None
    ) -> None:
        feed, now, real = self._feeds[name], self._around.clock.now, self._settings.real_time
        is_local = feed.definition.kind is not SourceKind.AZURE_MONITOR
        ahead = now - real.now if real and is_local else timedelta(0)
        if rules is None:
            await self._read_idle(name, fleet, report, ahead)
            return
        decision = report.decisions.get(name.pool)
        startup = decision.state.startup if decision else Startup()
        serving = () if feed.definition.is_total else _serving(fleet, report, name.pool)
        await feed.read(now, ahead, Serving(fleet.ref, serving, fleet))
        feed.trim(now, samples_needed(rules, startup, feed.max_age))
        self._wake_if_changed(name.key)
        if rules.learn_weeks and has_history(feed.definition):
            before = feed.history_problem
            await feed.read_history(now, ahead, history_spans(rules, startup, now))
            if feed.history_problem and not before:
                what = f"fleet {fleet.title}: past weeks of metric {name.metric}"
                self._around.on_warning(f"{what} cannot be read: {feed.history_problem}")

    async def _read_idle(
        self, name: _Name, fleet: Fleet, report: PassReport, ahead: timedelta
    ) -> None:
        """Read the metric of ``idleFirst``, and start a pass if a scale-in waits and another VM has become idle."""
        feed, quiet = self._feeds[name], timedelta(seconds=fleet.scale_in.quiet_seconds)
        before = _idle(feed.series(), quiet)
        await feed.read(
            self._around.clock.now,
            ahead,
            Serving(fleet.ref, _live(fleet, report, name.pool), fleet),
        )
        blocked = report.plan.blocked if report.plan else ()
        if _idle(feed.series(), quiet) - before and any(one.reason in _NOT_IDLE for one in blocked):
            self._around.wake(name.key)

    def _wake_if_changed(self, key: str) -> None:
        """Start a pass if it would decide something new. If it does not, it is not started again for the same reason."""
        fleet, report = self._around.held(key) or (None, None)
        if fleet is None or report is None or report.observed is None:
            return
        now = self._around.clock.now
        expected = _outcome(decisions_at(fleet, report.observed, report.memory, self, now))
        before, self._announced[key] = self._announced.get(key), expected
        if expected not in (before, _outcome(report.decisions)):
            self._around.wake(key)

    def _interval(self, definition: MetricDefinition, values: Mapping[str, str]) -> float:
        if definition.kind is not SourceKind.AZURE_MONITOR:
            return INTERVAL_SECONDS
        now, subscription = (
            self._around.clock.elapsed,
            azure_source.subscription_of(definition, values),
        )
        until, known = self._intervals
        if now >= until or subscription not in known:
            known = azure_source.intervals(self._azure_readers())
            self._intervals = (now + INTERVAL_SECONDS, known)
        return known.get(subscription, azure_source.SHORTEST_INTERVAL_SECONDS)

    def _azure_readers(self) -> Iterator[tuple[str, int]]:
        """Fleets that other processes hold count too, because they share the limit."""
        for fleet, pool in ((one, pool) for one in self._around.fleets() for pool in one.pools):
            rules = pool.autoscale
            metrics = [(one.name, rules.learn_weeks) for one in rules.metrics] if rules else []
            for metric, weeks in (*metrics, (fleet.scale_in.idle_metric, 0)):
                found = self._settings.defined.get(metric)
                if found and found.kind is SourceKind.AZURE_MONITOR:
                    values = placeholder_values(fleet, pool.name)
                    yield azure_source.subscription_of(found, values), weeks


def _outcome(decisions: Mapping[str, Decision]) -> object:
    return {
        pool: (one.count, one.is_limited, [(need.name, need.is_pending) for need in one.missing])
        for pool, one in decisions.items()
    }


def _idle(series: Series, quiet: timedelta) -> set[str]:
    values = series.members.items()
    return {name for name, one in values if one.idle_since and one.at - one.idle_since >= quiet}


def _live(fleet: Fleet, report: PassReport, pool: str) -> tuple[Instance, ...]:
    """Return the members of a pool at the last observation. Drained and unhealthy ones may have jobs, too."""
    observed = report.observed
    if observed is None:
        return ()
    if len(fleet.pools) == 1:
        return tuple(vm.instance for vm in observed.owned)
    # A VM of a renamed pool belongs to it before its tag says so.
    context = observe_context(fleet, observed, report.memory, observed.observed_at)
    pools = {name: own.name for name, own in context.pools.items()}
    return tuple(vm.instance for vm in observed.owned if pools.get(vm.name, vm.pool) == pool)


def _serving(fleet: Fleet, report: PassReport, pool: str) -> tuple[Instance, ...]:
    """Return the members of a pool that served at the last observation."""
    observed = report.observed
    if observed is None:
        return ()
    context = observe_context(fleet, observed, report.memory, observed.observed_at)
    return tuple(
        one.instance
        for one in context.by_phase.live
        if takes_load(context, one)
        if one.name in context.pools and context.pools[one.name].name == pool
    )
