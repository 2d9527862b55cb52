"""The load on the fleets of a run and the jobs on their VMs, as metrics in files and in Azure Monitor."""

from __future__ import annotations

import json
from math import inf
from typing import TYPE_CHECKING

from controller.engine.hooks.hook_definition import HookDefinition
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.sampler import MetricSettings
from providers.simulated.world.scenario import MetricValue
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.moments import first_name
from tests.harness.simulation.spec_text import BACKEND_POOL, LOAD_PER_VM, RENAMED

if TYPE_CHECKING:
    from providers.base import ScaleSetRef
    from tests.harness.simulation.world import World

_STEP_SECONDS = 60.0
_BUSY_SHARE = 0.25
_BALANCER, _REQUESTS = BACKEND_POOL.partition("/backendAddressPools/")[0], "SYNCount"
_DAY = 86_400.0


def in_azure_monitor(past_load: int) -> tuple[MetricValue, ...]:
    """Return a metric that needed this many VMs in past weeks, and has needed one since yesterday."""
    past = MetricValue(_REQUESTS, past_load * LOAD_PER_VM, since=-30 * _DAY)
    return (past, MetricValue(_REQUESTS, LOAD_PER_VM / 2, since=-_DAY)) if past_load else ()


class Workload:
    """``extra`` is the load of each fleet beyond the usual one, in VMs for each pool. ``busy`` are the VMs with a job.

    ``not_idle`` has the times at which each VM had a job or no value. No load is published after ``silent_since``.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self.extra: dict[str, int] = {}
        self.busy: set[str] = set()
        self.not_idle: dict[str, list[float]] = {}
        self.silent_since = inf

    @property
    def metrics(self) -> MetricSettings:
        """The metrics of the operator's config file."""
        access = HookDefinition(directory=self._world.directory)
        load = MetricDefinition(SourceKind.FILE, access, "load-{fleet}-{pool}.json")
        jobs = MetricDefinition(SourceKind.FILE, access, "jobs-{fleet}.json", per_member="members")
        requests = MetricDefinition(SourceKind.AZURE_MONITOR, access, _BALANCER, _REQUESTS)
        return MetricSettings({"load": load, "jobs": jobs, "requests": requests})

    def need(self, ref: ScaleSetRef, pool: str) -> int:
        """Return how many VMs the load of a pool needs. A mistake in a spec does not change that."""
        intended = self._world.people.intended(ref)
        return max(0, intended.numbers.get(first_name(pool), 0) + self.extra.get(ref.name, 0))

    def expected(self, ref: ScaleSetRef, pool: str) -> int:
        """Return the same, or what the pool needed in past weeks if that is more."""
        return max(self.need(ref, pool), self._world.options.traits.past_load)

    async def run(self) -> None:
        """Start and end jobs, and publish the metrics, until cancelled."""
        world = self._world
        while world.options.traits.autoscale or world.options.traits.workers:
            for ref in world.refs:
                for name in (
                    world.desired[ref.name].numbers if world.now < self.silent_since else ()
                ):
                    load = self.need(ref, name) * LOAD_PER_VM
                    self._publish(f"load-{ref.name}-{name}", value=load)
                    self._publish(f"load-{ref.name}-{name}{RENAMED}", value=load)
                if world.options.traits.workers:
                    self._publish(f"jobs-{ref.name}", members=self._next_jobs(ref))
            await pass_time(_STEP_SECONDS)

    def _next_jobs(self, ref: ScaleSetRef) -> dict[str, int]:
        """A closed VM gets no new job, and one that does not work has no value."""
        world, now = self._world, self._world.checker.moment(ref)
        jobs = {}
        for name in sorted(now.healthy):
            may_be_busy = name in self.busy or not world.hooks.is_closed(name)
            jobs[name] = int(may_be_busy and world.rng.random() < _BUSY_SHARE)
        self.busy = (self.busy - now.vms.keys()) | {name for name, count in jobs.items() if count}
        for name in (name for name in now.vms if jobs.get(name) != 0):
            self.not_idle.setdefault(name, []).append(world.now)
        return jobs

    def busy_before(self, at: float) -> set[str]:
        """Return the VMs that a pass at this time may not take for idle. It needs two quiet samples, which are a pass apart."""
        since = at - 2 * (self._world.options.pace + _STEP_SECONDS)
        return {
            vm for vm, times in self.not_idle.items() if any(since <= one <= at for one in times)
        }

    def _publish(self, name: str, **fields: object) -> None:
        document = {"time": self._world.region.clock.now.isoformat(), **fields}
        (self._world.directory / f"{name}.json").write_text(json.dumps(document), encoding="utf-8")
