"""Simulates hours of passes on a virtual clock that advances from one due pass to the next.

Plans, guards, changes and pauses are those of the daemon. Specs do not change, and there is one
process.
"""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.core.model import cost_meter
from controller.core.requeue.schedule import Resync, next_pass
from controller.core.status.conditions import conditions_after
from controller.engine.daemon.pass_events import events_of, events_of_conditions
from controller.engine.daemon.pass_facts import facts_of
from controller.engine.daemon.worker import has_failed, summary_of
from controller.engine.observe.autoscale import seconds_to_next_change
from controller.engine.reconciler import reconcile_once
from controller.engine.services import NO_SERVICES, Services

if TYPE_CHECKING:
    import random
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.model.events import Event
    from controller.core.status.conditions import ConditionHistory
    from controller.engine.execute.outcome import Verb
    from controller.engine.pass_report import PassReport
    from controller.engine.system.clock import Clock, DaemonClock
    from controller.spec.values import Fleet
    from providers.base import Provider


@dataclass(slots=True)
class FleetHistory:
    """What has happened to one fleet.

    ``last_plan_report`` is that of the last pass with a plan. ``first_converged_at`` is when the
    fleet first matched its spec, and ``converged_since`` since when it has matched without
    interruption, or None. ``changes`` counts accepted actions.
    """

    fleet: Fleet
    passes: int = 0
    failures: int = 0
    last_report: PassReport | None = None
    last_plan_report: PassReport | None = None
    first_converged_at: datetime | None = None
    converged_since: datetime | None = None
    changes: Counter[Verb] = field(default_factory=Counter)
    events: list[Event] = field(default_factory=list)
    condition_history: ConditionHistory | None = None
    spending: cost_meter.Spending | None = None

    def add(self, report: PassReport) -> None:
        """Add a pass."""
        before = self.condition_history
        self.condition_history = conditions_after(
            before, facts_of(report, self.fleet.spec_digest), report.ended_at
        )
        self.events += self._new_events(report)
        self.events += events_of_conditions(
            self.fleet.title, before, self.condition_history, report.ended_at
        )
        self.changes += Counter(one.verb for one in report.outcomes if one.accepted)
        self.passes += 1
        self.spending = cost_meter.after_pass(
            self.spending, report.plan.cost if report.plan else None
        )
        self.failures = self.failures + 1 if has_failed(report) else 0
        self.last_report = report
        self.last_plan_report = report if report.plan is not None else self.last_plan_report
        self.converged_since = (
            (self.converged_since or report.ended_at) if report.converged else None
        )
        self.first_converged_at = self.first_converged_at or self.converged_since

    def _new_events(self, report: PassReport) -> Iterator[Event]:
        """Yield the events of a pass, without changes that were already blocked in the pass before."""
        before = self.last_plan_report
        known = set(before.plan.blocked) if before and before.plan else set()
        repeated = {(one.instance or report.fleet, one.reason, one.detail) for one in known}
        for event in events_of(report, before):
            if (event.subject, event.reason, event.message) not in repeated:
                yield event


async def simulate_passes(
    fleets: Sequence[Fleet],
    provider: Provider,
    clock: DaemonClock,
    rng: random.Random,
    *,
    seconds: float,
    resync_seconds: float,
    services: Services = NO_SERVICES,
) -> tuple[FleetHistory, ...]:
    """Make passes over all fleets for this many seconds, each when it is due.

    ``rng`` draws the jitter. Between passes the provider's clock runs the simulated region.
    """
    end, rest = clock.elapsed + seconds, Resync(resync_seconds, resync_seconds)
    histories = [FleetHistory(replace(fleet, in_force_since=clock.now)) for fleet in fleets]
    due = [clock.elapsed] * len(histories)
    while due and min(due) <= end:
        number = due.index(min(due))
        await clock.sleep(due[number] - clock.elapsed)
        history = histories[number]
        report = await _pass(history, provider, clock, services)
        history.add(report)
        summary = summary_of(report, history.failures)
        due[number] = clock.elapsed + next_pass(summary, rest, rng.random()).seconds
        if services.samples is not None and not history.failures:
            # The daemon makes a pass when a schedule begins or ends.
            wait = seconds_to_next_change(report.decisions, clock.now, math.ceil(seconds))
            due[number] = min(due[number], clock.elapsed + wait)
    await clock.sleep(end - clock.elapsed)
    for history in histories:
        history.spending = history.spending and history.spending.continued(clock.now)
    return tuple(histories)


async def _pass(
    history: FleetHistory, provider: Provider, clock: Clock, services: Services
) -> PassReport:
    memories = {history.fleet.title: history.last_report.memory} if history.last_report else {}
    (report,) = await reconcile_once(
        [history.fleet],
        provider,
        clock,
        memories=memories,
        number=history.passes + 1,
        services=services,
    )
    return report
