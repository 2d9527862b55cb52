"""A pool whose count is decided every 30 seconds from given values, without a region."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from controller.core.autoscale.decide import decide
from controller.core.autoscale.decision import Decision
from controller.core.model.autoscale import Members, State
from controller.core.model.metric_samples import Sample, Series
from controller.spec.values import Autoscale, MetricTarget

MONDAY = datetime(2026, 1, 5, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
CPU, REQUESTS = MetricTarget("cpu", 60), MetricTarget("requests", 250)
BY_CPU = Autoscale(3, 100, (CPU,))
BY_BOTH = Autoscale(3, 100, (CPU, REQUESTS))


def stored(count: int) -> State:
    """Return the state of a pool that has had this count for a day."""
    return State(count, since=MONDAY - timedelta(days=1))


@dataclass
class DecidedPool:
    """``counts`` has the count after each decision."""

    rules: Autoscale
    state: State
    members: Members = field(default_factory=Members)
    now: datetime = MONDAY
    samples: dict[str, list[Sample]] = field(default_factory=dict)
    history: list[Sample] = field(default_factory=list)
    counts: list[int] = field(default_factory=list)

    def run(self, minutes: float, **values: float | dict[str, float] | Sample) -> Decision:
        """Let time pass with these totals. A metric that is not named gets no sample; a ``Sample`` is used as it is."""
        for _ in range(round(minutes * 2)):
            self.now += MINUTE / 2
            for name, value in values.items():
                kept = self.samples.setdefault(name, [])
                kept[:] = [*kept[-60:], self._sample(value)]
            decision = self.decide()
        return decision

    def decide(self) -> Decision:
        """Decide once, and keep the new state."""
        series = {name: Series(kept, history=self.history) for name, kept in self.samples.items()}
        decision = decide(self.rules, series, self.state, self.members, self.now)
        self.state = decision.state
        self.counts.append(decision.count)
        return decision

    def _sample(self, value: float | dict[str, float] | Sample) -> Sample:
        if isinstance(value, dict):
            return Sample.of_members(self.now, value, names(self.state.count))
        return value if isinstance(value, Sample) else Sample(self.now, value)


def names(count: int) -> list[str]:
    """Return the names of the members of a pool of this size."""
    return [f"vm{number}" for number in range(count)]
