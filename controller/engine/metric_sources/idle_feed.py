"""The metric of ``scaleIn.idleFirst``: since when each VM has been idle."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.model.metric_samples import MAX_AHEAD, MemberValue, Series
from controller.engine.metric_sources.feed import Feed
from controller.engine.metric_sources.member_names import address_in, by_member
from controller.engine.metric_sources.reading import MetricError

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime, timedelta

    from controller.engine.metric_sources.feed import Serving


@dataclass(slots=True)
class IdleFeed(Feed):
    """A time without work ends with each failed read, missing value and gap, because a job may have run meanwhile."""

    _members: Mapping[str, MemberValue] = field(default_factory=dict)
    _sought: Mapping[str, datetime] = field(default_factory=dict)

    def series(self) -> Series:
        """Return the last value of each VM."""
        members = {} if self.problem else self._members
        return Series(
            (), self.max_age, self.problem, self.started, members=members, sought=self._sought
        )

    async def _read(self, now: datetime, ahead: timedelta, serving: Serving) -> None:
        self._sought = {one.name: self._sought.get(one.name, now) for one in serving.instances}
        if self.problem or not serving.instances:
            self._members, self._last = {}, None
        if not serving.instances:
            return
        reading = await self.source.read(now - ahead)
        if reading.at > now - ahead + MAX_AHEAD:
            raise MetricError("the time of its values is in the future")
        if reading == self._last and not ahead:
            return
        if any(map(address_in, reading.by_label)):
            names = frozenset(one.name for one in serving.instances)
            await self._read_addresses(now, serving.ref, names)
        values = by_member(
            reading.by_label, serving.ref, serving.instances, self._addresses, serving.fleet
        )
        # A source whose clock is ahead must not seem to have measured after a drain.
        at = min(reading.at, now - ahead) + ahead
        self._members = {name: self._next(name, value, at) for name, value in values.items()}
        self._last = reading

    def _next(self, name: str, value: float, at: datetime) -> MemberValue:
        if value:
            return MemberValue(at, None)
        before = self._members.get(name)
        continues = before is not None and before.at <= at <= before.at + self.max_age
        return MemberValue(at, (before.idle_since if before and continues else None) or at)
