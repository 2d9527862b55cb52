"""The result of the autoscaler, with every number that led to it."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.autoscale import State
    from controller.core.model.metric_samples import Sample


class Cause(StrEnum):
    """What sets the count. ``KEPT``: demand differs too little for a change, or a scale-in has to wait."""

    METRIC = "Metric"
    SCHEDULE = "Schedule"
    OVERRIDE = "Override"
    FALLBACK = "Fallback"
    MINIMUM = "Minimum"
    MAXIMUM = "Maximum"
    REPLICAS = "Replicas"
    KEPT = "Kept"


class Need(NamedTuple):
    """What one metric needs: ``wish`` is ``expected / target``, rounded up, plus ``added`` for members that are stuck.

    ``expected`` is ``demand`` with the growth that is expected until new members serve, or ``learned`` (from past weeks) if that is
    higher. If the metric cannot be used, ``missing`` says why, and the numbers are None. ``is_pending``: it is too
    early to tell, so ``fallbackReplicas`` does not apply. ``problem``: why the last read has failed, while an
    earlier value is still used.
    """

    name: str
    target: float
    sample: Sample | None = None
    demand: float | None = None
    expected: float | None = None
    learned: float | None = None
    wish: int | None = None
    missing: str = ""
    is_pending: bool = False
    added: int = 0
    problem: str = ""


class Occurrence(NamedTuple):
    """One occurrence of a schedule, in UTC. Its minimum applies from ``starts_at`` until just before ``until``."""

    name: str
    replicas: int
    starts_at: datetime
    ready_at: datetime
    until: datetime


class Wait(NamedTuple):
    """Why the count is not lower, and the earliest time of a scale-in; None if that is not known.

    If the reason is an earlier demand, ``needed_at`` is its time.
    """

    reason: str
    until: datetime | None = None
    needed_at: datetime | None = None


@dataclass(frozen=True, slots=True)
class Decision:
    """The count of a pool, and why.

    ``source`` names the metric or schedule of ``cause``. ``wanted`` is the count before ``maxReplicas`` limits it, and
    ``minimum`` the highest minimum in force. ``is_edit``: the count is lower because a person has edited the spec, so the
    usual approval applies. ``state`` is to be stored if it differs from the one before. ``past_schedules`` will not
    occur again. ``off_hours`` is the schedule with ``running`` that limits the count, and ``off_hours_change`` when one begins or ends.
    """

    count: int
    previous: int
    cause: Cause
    state: State
    source: str = ""
    wanted: int = 0
    minimum: int = 0
    stuck: int = 0
    needs: tuple[Need, ...] = ()
    wait: Wait | None = None
    schedule: Occurrence | None = None
    next_schedule: Occurrence | None = None
    past_schedules: tuple[str, ...] = ()
    is_edit: bool = False
    off_hours: Occurrence | None = None
    off_hours_change: datetime | None = None

    @property
    def missing(self) -> tuple[Need, ...]:
        """The metrics that cannot be used."""
        return tuple(need for need in self.needs if need.missing)

    @property
    def is_limited(self) -> bool:
        """Whether ``maxReplicas`` keeps the count below what is needed."""
        return self.wanted > self.count

    @property
    def next_change(self) -> datetime | None:
        """The earliest time at which the count can change without a new sample."""
        times = (
            self.wait.until if self.wait else None,
            self.schedule.until if self.schedule else None,
            self.next_schedule.starts_at if self.next_schedule else None,
            self.state.override.until if self.state.override else None,
            self.off_hours_change,
        )
        return min(filter(None, times), default=None)

    @property
    def reason(self) -> str:
        """Why the pool has this count, as a phrase without times, such as ``cpu needs 7 (388 / 60)``."""
        if self.cause is Cause.KEPT and self.wait:
            return self.wait.reason
        if self.cause is Cause.SCHEDULE and self.off_hours and self.source == self.off_hours.name:
            return f'schedule "{self.source}" lets {self.count} run'
        if self.cause in {Cause.METRIC, Cause.KEPT}:
            needs = " and ".join(self._needs(one) for one in self.needs if one.name == self.source)
            return (
                needs if self.cause is Cause.METRIC else f"{needs}, which is within the tolerance"
            )
        return {
            Cause.SCHEDULE: f'schedule "{self.source}" needs {self.count}',
            Cause.OVERRIDE: f"an override sets {self.count}",
            Cause.FALLBACK: f"{self.source} is missing, and fallbackReplicas is {self.count}",
            Cause.MINIMUM: f"minReplicas is {self.count}",
            Cause.MAXIMUM: f"maxReplicas is {self.count}",
            Cause.REPLICAS: f"replicas is {self.count}",
        }[self.cause]

    def _needs(self, need: Need) -> str:
        amount = _amount(need.expected or 0)
        if amount != _amount(need.demand or 0):
            amount = f"{_amount(need.demand or 0)} now, expected {amount}"
        stuck = f", plus {need.added} not serving" if need.added else ""
        return f"{need.name} needs {need.wish} ({amount} / {_amount(need.target)}{stuck})"


def _amount(value: float) -> str:
    return f"{value:,.0f}" if 100 <= value < 1e15 else f"{value:.3g}"
