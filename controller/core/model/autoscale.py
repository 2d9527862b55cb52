"""What the autoscaler remembers about a pool, and what it knows about its members."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from datetime import datetime


@dataclass(frozen=True, slots=True)
class Override:
    """A count that a person has set until a given time. ``is_minimum``: metrics and schedules may ask for more.

    ``earlier`` is the count that the pool had without it; None if that is unknown.
    """

    replicas: int
    until: datetime
    owner: str = ""
    reason: str = ""
    is_minimum: bool = False
    earlier: int | None = None


@dataclass(frozen=True, slots=True)
class Startup:
    """Time from the request for a VM until it serves: the 90th percentile and the slowest of the last creations.

    ``one_pass`` is how long it may take until a new count leads to that request.
    """

    typical: timedelta = timedelta(minutes=10)
    slowest: timedelta = timedelta(minutes=10)
    one_pass: timedelta = timedelta(minutes=1)

    @property
    def lead(self) -> timedelta:
        """How long before ``readyAt`` the minimum of a schedule applies."""
        return self.slowest + self.one_pass


class Peak(NamedTuple):
    """A higher count that the pool had until a scale-in."""

    replicas: int
    until: datetime


@dataclass(frozen=True, slots=True)
class State:
    """What is stored about a pool in ``evenkeel-replicas``.

    ``since`` is when ``count`` was set; None if nothing is stored yet, and ``count`` is the number of members.
    There is no scale-in before ``kept_until``. ``peaks``, at most two, limit the speed of a scale-in.
    ``spec_replicas`` is the fixed ``replicas`` that the spec had when an override was made; None with ``autoscale``.
    """

    count: int
    since: datetime | None = None
    kept_until: datetime | None = None
    peaks: tuple[Peak, ...] = ()
    override: Override | None = None
    spec_replicas: int | None = None
    startup: Startup = Startup()


@dataclass(frozen=True, slots=True)
class Members:
    """The members of a pool, without surge members, warm members and those that are on their way out.

    Attributes:
        existing: Their number.
        stuck: Those that do not serve, are not starting, and have no successor or substitute.
        meltdown: Whether that guard is active.
        frozen: Whether the latest spec is not accepted, so that the pool must not shrink.
        highest: The highest earlier count whose VMs may still exist.
        zones: The number of zones or fault domains that they are spread over.
        lost_with_zone: The stuck ones of one zone, if it has most of them.
        is_being_replaced: Whether a rollout or other work may have deleted some before their successors exist.
    """

    existing: int = 0
    stuck: int = 0
    meltdown: bool = False
    frozen: bool = False
    highest: int = 0
    zones: int = 1
    lost_with_zone: int = 0
    is_being_replaced: bool = False
