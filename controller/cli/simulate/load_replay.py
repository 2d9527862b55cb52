"""Replays a load against one pool in the simulated region, with the passes of the controller."""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.cli.simulate.run_simulation import services_of
from controller.core.autoscale.decide import decide
from controller.core.autoscale.demand import members_for
from controller.core.autoscale.other_rules import Reading
from controller.core.autoscale.score import MINUTE, Score
from controller.core.model.autoscale import Members
from controller.core.model.metric_samples import Sample, Series
from controller.core.requeue.next_observation import LONGEST_WAIT_SECONDS
from controller.engine.daemon.worker import has_failed
from controller.engine.execute.outcome import Verb
from controller.engine.reconciler import run_pass
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.autoscale.other_rules import Rule
    from controller.core.autoscale.score import Load
    from controller.engine.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Autoscale, Fleet, Pool

SET_UP_MINUTES = 60
"""The fleet is created this long before the load begins, with its first value."""
_SHORTEST_PAUSE = 30
"""Seconds between two passes, so that a week with slow start-ups is replayed in less than a minute."""


@dataclass(slots=True)
class Replayed:
    """The result of replaying one rule. ``blocked`` has the minutes in which changes were blocked, by reason."""

    score: Score = field(default_factory=Score)
    blocked: Counter[str] = field(default_factory=Counter)
    passes: int = 0
    last: PassReport | None = None
    failed: PassReport | None = None


@dataclass(frozen=True, slots=True)
class Subject:
    """A fleet with only one pool, the rules of that pool, and its load."""

    fleet: Fleet
    rules: Autoscale
    load: Load


class Replay:
    """One run. With ``other``, that rule edits ``replicas``, and its removals are approved."""

    def __init__(
        self, subject: Subject, other: Rule | None, composition: Composition, resync: float
    ) -> None:
        self._subject, self._other, self._composition = subject, other, composition
        self._resync, self._due = resync, 0.0
        self._services = replace(services_of(composition), samples=self)
        self._fleet = replace(subject.fleet, in_force_since=composition.clock.now)
        kept = subject.rules.stabilization // MINUTE + SET_UP_MINUTES
        self._recent = {one.name: deque[Sample](maxlen=kept) for one in subject.rules.metrics}
        self._history: dict[str, list[Sample]] = {name: [] for name in self._recent}
        self._count = self._vms = self._serving = 0
        self._result = Replayed()

    def samples(self, _fleet: Fleet, _pool: Pool, /) -> Mapping[str, Series]:
        """Return the values up to the last minute."""
        return {
            name: Series(recent, history=self._history[name])
            for name, recent in self._recent.items()
        }

    async def run(self) -> Replayed:
        """Make passes when the count changes, while changes are in progress, and at each resync."""
        rules, score = self._subject.rules, self._result.score
        loads, start = self._subject.load.in_members(rules), self._composition.clock.elapsed
        for minute in range(-SET_UP_MINUTES, len(loads)):
            count = self._count
            self._read(minute - 1)
            if self._other is None:
                self._wake_for_new_count()
            elif minute > 0:
                reading = Reading(loads[minute - 1], self._serving)
                self._set_replicas(self._other.next_count(reading, count, self._serving))
            else:
                self._set_replicas(members_for(loads[0], 1, 0))
            if minute >= 0:
                score.add_minute(loads[minute], self._vms, self._serving, rules.min_replicas)
            await self._passes_until(start + 60 * (minute + SET_UP_MINUTES + 1))
            if minute >= 0:
                score.add_change(self._count - count)
                self._note_obstacles()
        return self._result

    def _read(self, minute: int) -> None:
        load = self._subject.load
        for name, recent in self._recent.items():
            recent.append(Sample(load.start + minute * MINUTE, load.totals[name][max(0, minute)]))
            if self._subject.rules.learn_weeks and minute >= 0:
                self._history[name].append(recent[-1])

    def _wake_for_new_count(self) -> None:
        """Like the daemon, start a pass early if the new values would change the count."""
        clock, (pool,), last = self._composition.clock, self._fleet.pools, self._result.last
        if last is not None and (decision := last.decisions.get(pool.name)):
            members, samples = Members(self._vms, decision.stuck), self.samples(self._fleet, pool)
            now = decide(self._subject.rules, samples, decision.state, members, clock.now)
            if now.count != decision.count:
                self._due = clock.elapsed

    def _set_replicas(self, wish: int) -> None:
        rules, (pool,) = self._subject.rules, self._fleet.pools
        count = min(rules.max_replicas, max(rules.min_replicas, wish))
        if count != self._count or pool.autoscale:
            pool = replace(pool, replicas=count, autoscale=None)
            self._fleet = replace(self._fleet, pools=(pool,), approval=None)
            self._count, self._due = count, self._composition.clock.elapsed

    async def _passes_until(self, end: float) -> None:
        clock, provider = self._composition.clock, self._composition.provider
        while self._due < end:
            await clock.sleep(max(0.0, self._due - clock.elapsed))
            last = self._result.last
            report = await run_pass(
                self._fleet,
                provider,
                clock,
                memory=last.memory if last else None,
                services=self._services,
            )
            self._due = clock.elapsed + self._pause_after(report)
            self._note(report)
        await clock.sleep(max(0.0, end - clock.elapsed))

    def _pause_after(self, report: PassReport) -> float:
        plan, status = report.plan, report.status
        if plan is None or status is None or has_failed(report):
            return max(_SHORTEST_PAUSE, report.next_pass_seconds)
        wait = max(_SHORTEST_PAUSE, plan.next_pass_seconds)
        if status.ready < status.desired and not report.blocked:
            return min(wait, 60) if report.changed or report.in_flight else 60
        return min(wait, self._resync) if wait < LONGEST_WAIT_SECONDS else self._resync

    def _note(self, report: PassReport) -> None:
        self._result.last = report
        self._result.passes += 1
        if report.incident or report.violations:
            self._result.failed = report
        if report.plan is None or report.status is None or report.observed is None:
            return
        changes = Counter(one.verb for one in report.outcomes if one.accepted)
        running = sum(
            one.instance.power_state is not PowerState.DEALLOCATED for one in report.observed.owned
        )
        self._vms, self._serving = running + changes[Verb.CREATE], report.status.ready
        self._count = report.status.desired
        if self._other is not None and report.plan.approval and report.plan.awaits_approval:
            self._fleet = replace(self._fleet, approval=report.plan.approval.token)
            self._due = self._composition.clock.elapsed + 1

    def _note_obstacles(self) -> None:
        plan = self._result.last.plan if self._result.last else None
        self._result.blocked.update({str(one.reason) for one in plan.obstacles} if plan else ())
