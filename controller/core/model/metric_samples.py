"""Values of metrics, as the autoscaler gets them."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from datetime import datetime

MAX_AGE = timedelta(minutes=3)
MAX_AHEAD = timedelta(minutes=1)
"""How far the clock of a source may be ahead of the controller's."""


def is_amount(value: float) -> bool:
    """Whether a value is a finite number that is not negative."""
    return 0 <= value < math.inf


@dataclass(frozen=True, slots=True)
class Sample:
    """The demand on a whole pool at one time. ``total`` is kept as it was read, even if it is negative or NaN.

    If it was computed from an average, ``serving`` members served at that time, and ``covered`` of them had a value.
    Both are None if the source gave a total. ``new`` more members had begun to serve, but were not measured yet: the load
    that they take over is still in the values of the others, so ``total`` has nothing for them.
    """

    at: datetime
    total: float
    covered: int | None = None
    serving: int | None = None
    new: int = 0

    @classmethod
    def of_average(cls, at: datetime, average: float, serving: int) -> Sample:
        """Return the sample for a source that gives only the average of all members."""
        return cls(at, average * serving if serving else 0.0, serving, serving)

    @classmethod
    def of_members(
        cls, at: datetime, values: Mapping[str, float], serving: Collection[str]
    ) -> Sample:
        """Return the average of the serving members, times their number. Both arguments use the same names.

        Values of other members are ignored, and so are those that are negative or not finite.
        """
        usable = [values[name] for name in serving if is_amount(values.get(name, math.nan))]
        total = sum(usable) * len(serving) / len(usable) if usable else 0.0
        return cls(at, total, len(usable), len(serving))

    @property
    def fault(self) -> str | None:
        """Why the value cannot be used, whatever its age."""
        if not is_amount(self.total):
            return "its value is negative" if self.total < 0 else "its value is not a finite number"
        if self.serving and 2 * (self.covered or 0) < self.serving:
            return f"it covers only {self.covered} of {self.serving} serving VMs"
        return None


IDLE_FIRST = "scaleIn.idleFirst"
"""The key of that metric among the samples of a pool. No metric can have this name."""


@dataclass(frozen=True, slots=True)
class MemberValue:
    """When a VM was last measured, and since when all its values have been 0; None if the last one is not."""

    at: datetime
    idle_since: datetime | None


@dataclass(frozen=True, slots=True)
class Series:
    """What is known about one metric of one pool.

    ``samples`` are in the order in which they were read; a failed read adds none, and ``problem`` says why.
    ``max_age`` is the age at which a sample is too old, and the longest gap between two samples. ``started`` is when
    the first read began. ``history`` has totals of past weeks for ``learnWeeks``, sorted by time. The metric of ``idleFirst``
    has only ``members``, by the name of the VM, and ``sought``: since when reads have looked for each VM.
    """

    samples: Sequence[Sample] = ()
    max_age: timedelta = MAX_AGE
    problem: str = ""
    started: datetime | None = None
    history: Sequence[Sample] = ()
    members: Mapping[str, MemberValue] = field(default_factory=dict)
    sought: Mapping[str, datetime] = field(default_factory=dict)

    def window(self, length: timedelta) -> tuple[list[Sample], bool]:
        """Return the usable samples of a time that ends with the newest one, newest first, and whether they cover it.

        They end at the first gap. While no member serves, nothing is known about demand.
        """
        later = self.samples[-1].at
        start, max_age = later - length, self.max_age
        found = []
        for one in reversed(self.samples):
            if one.at > later or one.serving == 0 or one.fault:
                continue
            if later - one.at > max_age:
                break
            found.append(one)
            later = one.at
            if later <= start:
                return found, True
        return found, False
