"""A ``ScalingFleet`` of workers that run jobs, with a hook ``runner`` that closes them and a metric ``jobs``.

No VM may be deleted, deallocated or restarted while it has a job or can get one, except those in ``given_up``.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Any

from controller.core.model.hooks import HookPhase, HookResult
from controller.core.model.metric_samples import IDLE_FIRST
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.feed import Serving
from controller.engine.metric_sources.idle_feed import IdleFeed
from controller.engine.metric_sources.reading import MetricError, Reading
from tests.harness.builders import NOW
from tests.harness.scaling_fleet import ScalingFleet

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.model.hooks import HookCall
    from controller.core.model.metric_samples import Series
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet, Pool

_INTERVAL = timedelta(minutes=1)


class WorkerFleet(ScalingFleet):
    """``jobs`` has the value of each VM: 0 by default, and None if the metric lacks it. ``closed`` are those that take no job.

    With ``frozen``, the source repeats that reading; with ``problem``, it fails.
    """

    def __init__(self, needs: int | None = None, **spec: Any) -> None:
        self.jobs: dict[str, float | None] = {}
        self.closed: set[str] = set()
        self.given_up: set[str] = set()
        self.frozen: Reading | None = None
        self.problem = ""
        self._feed: IdleFeed | None = None
        self._read_at = NOW
        fields = {
            "scaleIn": {"idleFirst": "jobs"},
            "drain": {"hooks": ["runner"], "timeoutMinutes": 30},
        }
        super().__init__(needs, hooks={"runner": self._answer}, **fields | spec)

    def _answer(self, call: HookCall) -> HookResult:
        (self.closed.add if call.phase is HookPhase.DRAIN else self.closed.discard)(call.member)
        return HookResult.DONE

    async def read(self, now: datetime) -> Reading:
        """The source of the metric."""
        if self.problem:
            raise MetricError(self.problem)
        found = {name: self.jobs.get(name, 0.0) for name in self.vms}
        return self.frozen or Reading(
            now, by_label={k: v for k, v in found.items() if v is not None}
        )

    def samples(self, fleet: Fleet, pool: Pool, /) -> Mapping[str, Series]:
        """What the process has read."""
        return {**super().samples(fleet, pool), IDLE_FIRST: self._feed.series()}

    def new_process(self) -> None:
        """Continue with a process that has read nothing."""
        super().new_process()
        self._feed = None

    async def _pass(self) -> PassReport:
        now, before = self.region.clock.now, len(self.requests)
        if self._feed is None:
            definition = MetricDefinition(SourceKind.FILE, per_member="members")
            self._feed, self._read_at = IdleFeed(definition, self, self.provider, now), now
        observed = self.last.observed if self.passes else None
        members = Serving(
            self.fleet.ref, tuple(one.instance for one in observed.owned) if observed else ()
        )
        # The daemon reads more often than it makes passes.
        while self._read_at < now:
            self._read_at = min(now, self._read_at + _INTERVAL)
            await self._feed.read(self._read_at, timedelta(0), members)
        report = await super()._pass()
        for one in self.requests[before:]:
            is_exempt = one.name in self.deallocated | self.given_up
            if one.kind in {"delete", "deallocate", "restart"} and not is_exempt:
                assert one.name in self.closed, f"{one.name} can still get a job"
                assert self.jobs.get(one.name, 0) == 0, f"{one.name} may have a job"
        return report
