"""Metrics from Azure Monitor, and how often they may be read."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.model.metric_samples import Sample
from controller.engine.metric_sources.definition import fill
from controller.engine.metric_sources.reading import MetricError, NoDataError, Reading
from controller.formats.redact import redact_text
from providers.errors import Forbidden, ProviderError, Throttled
from providers.monitoring import READ_PERMISSION, Aggregation, MetricQuestion

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.engine.metric_sources.definition import MetricDefinition
    from providers.base import ScaleSetRef
    from providers.monitoring import MetricReader, MetricSeries

CALLS_PER_HOUR = 9600
"""Of Azure Monitor's 12,000 calls an hour and subscription, a fifth is left to other clients."""

SHORTEST_INTERVAL_SECONDS = 60.0

MINUTE = timedelta(minutes=1)
_LOOK_BACK = timedelta(minutes=12)
_UNSETTLED = timedelta(minutes=5)
"""For this long a 0 may stand for a minute that is not published yet (azure-libraries-for-net#499)."""

_MAX_MESSAGE = 300
_SCALE_SETS = "/virtualmachinescalesets/"
_NO_VALUE = f"Azure Monitor has no value of the last {_LOOK_BACK // MINUTE} minutes"
_WITHOUT_PROFILE = (
    "It may publish none for a scale set without a profile: if VMs have run for longer, "
    "use a metric of the load balancer, of a queue or from Prometheus"
)


def intervals(readers: Iterable[tuple[str, int]]) -> dict[str, float]:
    """Return the seconds between two reads of a metric, by subscription.

    ``readers`` has for each metric of each fleet its subscription, and its calls an hour for past weeks.
    """
    metrics: Counter[str] = Counter()
    history: Counter[str] = Counter()
    for subscription, calls in readers:
        metrics[subscription] += 1
        history[subscription] += calls
    return {
        name: max(
            SHORTEST_INTERVAL_SECONDS, 3600 * count / max(CALLS_PER_HOUR - history[name], count)
        )
        for name, count in metrics.items()
    }


def subscription_of(definition: MetricDefinition, values: Mapping[str, str]) -> str:
    """Return the subscription of the resource of a metric, in lower case."""
    return fill(definition.location, values).lower().split("/")[2]


@dataclass(slots=True)
class AzureMonitorSource:
    """A metric of a resource. After a refusal for too many requests, none is sent for the time that Azure names."""

    definition: MetricDefinition
    values: Mapping[str, str]
    ref: ScaleSetRef
    provider: MetricReader
    _not_before: datetime | None = None
    _read_at: datetime | None = None

    async def read(self, now: datetime) -> Reading:
        """Return the newest minute that is published. Its data is as old as its end."""
        if self._read_at and now < self._read_at:
            # The clock was set back, which would prolong the wait by as much.
            self._not_before = None
        self._read_at = now
        if self._not_before is not None and now < self._not_before:
            raise MetricError(f"Azure refuses requests until {self._not_before:%H:%M:%S} UTC")
        # Measurements of the minute that has just ended are still arriving.
        end = now.replace(second=0, microsecond=0) - MINUTE
        series = await self._ask(end - _LOOK_BACK, end)
        if not series and _SCALE_SETS in fill(self.definition.location, self.values).lower():
            raise NoDataError(f"{_NO_VALUE}. {_WITHOUT_PROFILE}")
        minute = _newest(series, now)
        found = {one.label: one.values[minute] for one in series if minute in one.values}
        if self.definition.per_member:
            late = {one.label for one in series if _may_be_unpublished(one, minute, now)}
            known = {label: value for label, value in found.items() if label not in late}
            return Reading(minute + MINUTE, by_label=known)
        if len(series) > 1:
            raise MetricError(f"the filter selects {len(series)} series; one is needed")
        return Reading(minute + MINUTE, found[series[0].label])

    async def history(self, start: datetime, end: datetime) -> list[Sample]:
        """Return the value of each minute, by its end. The values of members are added."""
        by_minute: defaultdict[datetime, list[float]] = defaultdict(list)
        for series in await self._ask(start - MINUTE, end):
            for minute, value in series.values.items():
                by_minute[minute + MINUTE].append(value)
        samples = []
        for at, values in by_minute.items():
            # Azure may show 0 for the minutes in which a VM did not exist.
            members = sum(map(bool, values)) if self.definition.per_member else None
            samples.append(Sample(at, sum(values), members, members))
        return samples

    async def _ask(self, start: datetime, end: datetime) -> tuple[MetricSeries, ...]:
        definition = self.definition
        question = MetricQuestion(
            fill(definition.location, self.values),
            definition.query,
            Aggregation(definition.aggregation),
            start,
            end,
            namespace=definition.namespace,
            condition=fill(definition.condition, self.values, lambda one: one.replace("'", "''")),
            split_by=definition.per_member,
        )
        try:
            return await self.provider.metric(self.ref.location, question)
        except Forbidden as error:
            raise MetricError(
                f"the identity needs the permission {READ_PERMISSION} on {question.resource} ({error.code}). "
                "If it has an older role, deploy the templates in deploy/azure again"
            ) from error
        except ProviderError as error:
            if isinstance(error, Throttled):
                self._not_before = error.until
            raise MetricError(redact_text(" ".join(str(error).split()))[:_MAX_MESSAGE]) from error


def _may_be_unpublished(series: MetricSeries, minute: datetime, now: datetime) -> bool:
    """Whether a recent minute shows 0, although the last one that is surely published does not."""
    settled = [at for at in series.values if at <= minute and at + MINUTE + _UNSETTLED <= now]
    is_idle = bool(settled) and not series.values[max(settled)]
    return not series.values.get(minute) and not is_idle


def _newest(series: Iterable[MetricSeries], now: datetime) -> datetime:
    """Return the last minute in which at least as many series are published as in the minute before."""
    published = Counter(
        minute
        for one in series
        for minute, value in one.values.items()
        if value or minute + MINUTE + _UNSETTLED <= now
    )
    if not published:
        raise NoDataError(_NO_VALUE)
    last = max(published)
    # The values of single VMs arrive one by one.
    return last - MINUTE if published[last - MINUTE] > published[last] else last
