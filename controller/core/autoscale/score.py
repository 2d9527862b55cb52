"""A recorded load, and how well a number of members has followed it."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.autoscale.demand import members_for

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.spec.values import Autoscale

MINUTE = timedelta(minutes=1)
HOT = 4 / 3
"""A minute is hot if the serving members carry more than this times their target: 80 % with a target of 60 %."""
_REVERSAL_MINUTES = 60


@dataclass(frozen=True, slots=True)
class Load:
    """The total of each metric in each minute from ``start`` on. All metrics have the same number of values."""

    start: datetime
    totals: Mapping[str, Sequence[float]]

    @property
    def minutes(self) -> int:
        """The length of the load."""
        return len(next(iter(self.totals.values())))

    def in_members(self, rules: Autoscale) -> list[float]:
        """Return for each minute how many members carry the load at their target, not rounded."""
        columns = (
            [total / one.target_per_member for total in self.totals[one.name]]
            for one in rules.metrics
        )
        return [max(values) for values in zip(*columns, strict=True)]


@dataclass(slots=True)
class Score:
    """What a rule has cost, and how often it was late.

    ``needed_minutes`` are the VM minutes of a rule that knows the load, and whose VMs serve at once. ``reversals`` are
    changes of the count within an hour after one in the other direction. ``added`` is the sum of all scale-outs.
    """

    minutes: int = 0
    vm_minutes: int = 0
    needed_minutes: int = 0
    hot_minutes: int = 0
    reversals: int = 0
    added: int = 0
    highest: int = 0
    _last_change: tuple[int, int] = (0, 0)

    @property
    def extra_percent(self) -> float:
        """VM hours above those that are needed."""
        return 100 * (self.vm_minutes / self.needed_minutes - 1) if self.needed_minutes else 0.0

    def add_minute(self, load: float, vms: int, serving: int, least: int) -> None:
        """Count a minute with this load in members. ``vms`` are paid for, and ``least`` is the lowest count allowed."""
        self.minutes += 1
        self.vm_minutes += vms
        self.needed_minutes += max(least, members_for(load, 1, 0))
        self.hot_minutes += load > HOT * serving
        self.highest = max(self.highest, vms)

    def add_change(self, by: int) -> None:
        """Count a change of the count in the present minute."""
        if by:
            minute, before = self._last_change
            self.reversals += by * before < 0 and self.minutes - minute <= _REVERSAL_MINUTES
            self.added += max(0, by)
            self._last_change = (self.minutes, by)
