"""How the latest replacements or new warm VMs have ended, as recorded in ``evenkeel-disruptions``: ``#5d41:41:1:2:hu2x1``.

An entry is for one pool and one reason. Its key is a digest that includes the spec, so that no entry outlives an edit.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model import tag_values

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

SECOND_TRY = timedelta(hours=1)
"""A VM that was created in place of another one is not replaced before this age: the cause is probably not the VM."""
MAX_FAILURES = 3
FIRST_WAIT = timedelta(hours=2)
_MAX_DOUBLINGS = 12
"""Only a damaged tag reaches this: the wait before it is half a year."""
_ENTRY = re.compile(rf"#([0-9a-f]{{4}}):(\d{{1,8}}):(\d{{1,8}}):(\d\d?):({tag_values.TIME})")


@dataclass(frozen=True, slots=True)
class Streak:
    """The replacements of one pool for one reason, or its new warm VMs.

    Attributes:
        key: Identifies the pool, the reason and the spec.
        first: The serial number from which new VMs may be successors that are not judged yet.
        unjudged: How many replacements have begun whose successors are not judged yet.
        failures: How many in a row have failed. After ``MAX_FAILURES``, all between two waits count as one.
        changed_at: When the latest one began or was found to have failed.
    """

    key: str
    first: int
    unjudged: int
    failures: int
    changed_at: datetime

    @property
    def text(self) -> str:
        """The entry in ``evenkeel-disruptions``."""
        time = tag_values.format_time(self.changed_at)
        return f"#{self.key}:{self.first}:{self.unjudged}:{self.failures}:{time}"

    @property
    def continues_at(self) -> datetime:
        """When the next replacement may begin."""
        if self.failures < MAX_FAILURES or self.unjudged:
            return self.changed_at
        doublings = min(self.failures - MAX_FAILURES, _MAX_DOUBLINGS)
        return self.changed_at + FIRST_WAIT * (1 << doublings)

    def is_waiting(self, now: datetime) -> bool:
        """Whether so many have failed that the next one may not begin yet."""
        return self.changed_at < self.continues_at > now


def parse_streaks(entries: Iterable[str], now: datetime) -> tuple[Streak, ...]:
    """Parse the entries of ``evenkeel-disruptions`` that are streaks."""
    return tuple(
        Streak(
            key=entry[1],
            first=int(entry[2]),
            unjudged=int(entry[3]),
            failures=int(entry[4]),
            changed_at=tag_values.not_later(tag_values.parse_time(entry[5]), now) or now,
        )
        for entry in filter(None, map(_ENTRY.fullmatch, entries))
    )
