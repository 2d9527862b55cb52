"""Values of a valid ``autoscale`` block. Import them from ``controller.spec.values``."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import date, time, tzinfo


class Algorithm(StrEnum):
    """``LOOK_AHEAD`` creates VMs for the demand that it expects when they serve, ``HPA`` for the present demand."""

    LOOK_AHEAD = "LookAhead"
    HPA = "HPA"


@dataclass(frozen=True, slots=True)
class MetricTarget:
    """A metric of the operator's configuration, and how much of it one member should carry."""

    name: str
    target_per_member: float


@dataclass(frozen=True, slots=True)
class Schedule:
    """A minimum from ``ready_at`` until ``until``, which is on the next day unless it is after ``ready_at``.

    It starts on the date ``on``, or without one on each of ``days``, 0 being Monday.
    """

    name: str
    min_replicas: int
    ready_at: time
    until: time
    zone: tzinfo = UTC
    days: frozenset[int] = frozenset(range(7))
    on: date | None = None


@dataclass(frozen=True, slots=True)
class Autoscale:
    """How the number of members of a pool follows demand.

    ``zone`` is the time zone in which ``learn_weeks`` compares times of day. ``is_fixed``: these rules stand for a
    pool with ``replicas``, which only an override changes. ``off_hours`` are the schedules with ``running``: their
    ``min_replicas`` is the highest count, and their ``ready_at`` the start.
    """

    min_replicas: int
    max_replicas: int
    metrics: tuple[MetricTarget, ...] = ()
    schedules: tuple[Schedule, ...] = ()
    stabilization: timedelta = timedelta(minutes=15)
    fallback_replicas: int | None = None
    learn_weeks: int = 0
    algorithm: Algorithm = Algorithm.LOOK_AHEAD
    warm_members: int = 0
    zone: tzinfo = UTC
    is_fixed: bool = False
    off_hours: tuple[Schedule, ...] = ()

    @classmethod
    def fixed(cls, replicas: int) -> Autoscale:
        """Return the rules of a pool with a fixed number of replicas."""
        return cls(replicas, replicas, is_fixed=True)
