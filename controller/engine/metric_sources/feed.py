"""The samples of one metric for one pool, and the reads that add to them."""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from controller.core.model.metric_samples import MAX_AGE, MAX_AHEAD, Sample, Series
from controller.engine.metric_sources.definition import SourceKind
from controller.engine.metric_sources.member_names import address_in, by_member
from controller.engine.metric_sources.reading import HistorySource, MetricError
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.metric_sources.reading import MetricSource, Reading
    from controller.spec.values import Fleet
    from providers.base import Instance, ScaleSetRef
    from providers.monitoring import AddressReader

AZURE_MAX_AGE = timedelta(minutes=10)
"""Azure Monitor publishes a minute some minutes after its end."""

HISTORY_INTERVAL = timedelta(hours=1)
_HISTORY_RETRY = timedelta(minutes=10)
_HISTORY_MARGIN = timedelta(minutes=30)
_ADDRESS_RETRY = timedelta(minutes=1)
_ADDRESS_AGE = timedelta(hours=1)
_MAX_LABEL = 60
_UNTIL_SCRAPED = timedelta(minutes=10)
"""How long a new member may lack a value: Prometheus discovers VMs every five minutes, and a rate needs some scrapes."""
_UNTIL_AVERAGED = timedelta(minutes=2)
"""How long it takes until an average shows that a new member has taken over load."""


class Serving(NamedTuple):
    """The members of a pool that served at its last observation."""

    ref: ScaleSetRef
    instances: tuple[Instance, ...]
    fleet: Fleet | None = None


@dataclass(slots=True)
class Feed:
    """One metric of one pool. ``problem`` says why the last read failed, ``history_problem`` the same for past weeks.

    Methods that read get the time ``now``, and ``ahead``: by how much it is ahead of the source's clock. That is 0 unless the
    region is simulated.
    """

    definition: MetricDefinition
    source: MetricSource
    provider: AddressReader
    started: datetime
    problem: str = ""
    history_problem: str = ""
    _samples: deque[tuple[datetime, Sample]] = field(default_factory=deque)
    _last: Reading | None = None
    _history: tuple[Sample, ...] = ()
    _history_due: datetime | None = None
    _addresses: Mapping[str, str] = field(default_factory=dict)
    _addresses_at: datetime | None = None
    _addressed: frozenset[str] = frozenset()
    _serving_since: Mapping[str, datetime | None] | None = None
    """When each serving member was first seen to serve; None for those of the first read."""

    @property
    def max_age(self) -> timedelta:
        """The age at which a sample is too old."""
        return max_age_of(self.definition)

    def series(self) -> Series:
        """Return what has been read."""
        samples = tuple(one for _, one in self._samples)
        return Series(samples, self.max_age, self.problem, self.started, self._history)

    async def read(self, now: datetime, ahead: timedelta, serving: Serving) -> None:
        """Add a sample, or note why there is none. It ends within the timeout of the metric."""
        seconds = self.definition.access.timeout_seconds
        try:
            async with asyncio.timeout(seconds):
                await self._read(now, ahead, serving)
        except TimeoutError:
            self.problem = f"{self.definition.kind} did not answer within {seconds:g} s"
        except MetricError as error:
            self.problem = str(error)
        else:
            self.problem = ""

    def trim(self, now: datetime, kept: timedelta) -> None:
        """Drop the samples that were read more than ``kept`` ago, or before the clock was set back. The last one stays."""
        while len(self._samples) > 1 and abs(now - self._samples[0][0]) > kept:
            self._samples.popleft()

    async def read_history(
        self, now: datetime, ahead: timedelta, spans: Sequence[tuple[datetime, datetime]]
    ) -> None:
        """Once an hour, read what follows these periods of past weeks. After a failure, the earlier history stays."""
        source, due = self.source, self._history_due
        if not isinstance(source, HistorySource) or (due and due - HISTORY_INTERVAL <= now < due):
            return
        self._history_due = now + _HISTORY_RETRY
        found: dict[datetime, Sample] = {}
        try:
            for start, end in spans:
                async with asyncio.timeout(self.definition.access.timeout_seconds):
                    until = end + HISTORY_INTERVAL + _HISTORY_MARGIN
                    week = await source.history(start - _HISTORY_MARGIN - ahead, until - ahead)
                    found |= {sample.at: sample for sample in week}
        except (MetricError, TimeoutError) as error:
            self.history_problem = str(error) or "the source did not answer in time"
            return
        self._history = tuple(replace(found[at], at=at + ahead) for at in sorted(found))
        self._history_due, self.history_problem = now + HISTORY_INTERVAL, ""

    async def _read(self, now: datetime, ahead: timedelta, serving: Serving) -> None:
        known = self._serving_since
        self._serving_since = {
            one.name: None if known is None else known.get(one.name, now)
            for one in serving.instances
        }
        if not (self.definition.is_total or serving.instances):
            self._samples.append((now, Sample.of_members(now, {}, ())))
            return
        reading = await self.source.read(now - ahead)
        # The same data again says nothing about the members that have begun to serve since.
        if reading == self._last and not ahead:
            return
        try:
            at = reading.at + ahead
        except OverflowError:
            raise MetricError("the time of its value is out of range") from None
        sample = await self._sample(reading, at, now, serving)
        # A value from the future only says that the metric is missing. Kept, it would look current when its time arrives.
        if self._samples and self._samples[-1][1].at - self._samples[-1][0] > MAX_AHEAD:
            self._samples.pop()
        self._samples.append((now, sample))
        self._last = reading

    def _new_members(self, at: datetime, now: datetime, length: timedelta) -> set[str]:
        """Return the members that had served for less than ``length`` at the time of the data."""
        times = (self._serving_since or {}).items()
        return {name for name, since in times if since and at - since < length and since <= now}

    async def _sample(
        self, reading: Reading, at: datetime, now: datetime, serving: Serving
    ) -> Sample:
        if self.definition.is_total:
            return Sample(at, reading.value)
        names = [one.name for one in serving.instances]
        if self.definition.is_average:
            # If all are new, the average is theirs.
            new_count = len(self._new_members(at, now, _UNTIL_AVERAGED)) % len(names)
            measured = Sample.of_average(at, reading.value, len(names) - new_count)
            return replace(measured, new=new_count)
        if any(map(address_in, reading.by_label)):
            await self._read_addresses(now, serving.ref, frozenset(names))
        values = by_member(
            reading.by_label, serving.ref, serving.instances, self._addresses, serving.fleet
        )
        if not values:
            example = next(iter(reading.by_label), "")[:_MAX_LABEL]
            found = f"; its values are for names such as {example!r}" if example else ""
            raise MetricError(f"it has no usable value for a serving VM{found}")
        new = self._new_members(at, now, _UNTIL_SCRAPED) - values.keys()
        measured = Sample.of_members(at, values, [name for name in names if name not in new])
        return replace(measured, new=len(new))

    async def _read_addresses(self, now: datetime, ref: ScaleSetRef, names: frozenset[str]) -> None:
        """Read them again for new members, which may have the address of a deleted one."""
        known = {name.lower() for name in self._addresses.values()}
        wait = _ADDRESS_AGE if all(name.lower() in known for name in names) else _ADDRESS_RETRY
        if names <= self._addressed and abs(now - (self._addresses_at or now)) < wait:
            return
        try:
            self._addresses = await self.provider.addresses(ref.resource_group_id, ref.location)
        except ProviderError as error:
            raise MetricError(f"the addresses of the VMs cannot be read: {error.code}") from error
        self._addresses_at, self._addressed = now, names


def max_age_of(definition: MetricDefinition) -> timedelta:
    """Return the age at which a sample of a metric is too old."""
    return AZURE_MAX_AGE if definition.kind is SourceKind.AZURE_MONITOR else MAX_AGE
