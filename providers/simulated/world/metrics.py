"""Azure Monitor's metrics. A resource has the metrics that the scenario gives it, in steps of one minute."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from providers.errors import Forbidden, Rejected
from providers.monitoring import READ_PERMISSION, MetricSeries

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from providers.monitoring import MetricQuestion
    from providers.simulated.world.scenario import MetricValue
    from providers.simulated.world.world import World

DIMENSION = "VMName"
"""The only dimension: that of the metrics of scale sets."""

MINUTE = timedelta(minutes=1)


def read(world: World, question: MetricQuestion) -> tuple[MetricSeries, ...]:
    """Return the series of a metric. Raises ``Forbidden``, and ``Rejected`` for an unknown metric or dimension."""
    values = _values_of(world, question)
    if not question.split_by:
        return (_series(world, question, "", values),)
    if question.split_by.lower() != DIMENSION.lower():
        raise Rejected(
            "BadRequest",
            f"Metric: {question.metric} does not support requested dimension combination: "
            f"{question.split_by.lower()}, supported ones are: {DIMENSION}",
        )
    names = {one.name for one in world.vms if one.ref.id.lower() == question.resource.lower()}
    names |= {one.instance for one in values if one.instance}
    return tuple(_series(world, question, name, values) for name in sorted(names))


def minutes_of(question: MetricQuestion) -> list[datetime]:
    """Return the start of each minute that is asked for."""
    first = question.start.replace(second=0, microsecond=0)
    return [first + number * MINUTE for number in range((question.end - first) // MINUTE)]


def _values_of(world: World, question: MetricQuestion) -> list[MetricValue]:
    scenario, resource = world.scenario, question.resource.lower()
    if any(one.since <= world.clock.elapsed < one.until for one in scenario.metrics_forbidden):
        raise Forbidden(
            "AuthorizationFailed",
            f"The client does not have authorization to perform action '{READ_PERMISSION}' over scope "
            f"'{question.resource}' or the scope is invalid. If access was recently granted, please refresh your "
            "credentials.",
        )
    forms = {"", resource, resource.rpartition("/")[2]}
    own = [one for one in scenario.metrics if (one.resource or "").lower() in forms]
    values = [one for one in own if one.metric.lower() == question.metric.lower()]
    if not values:
        provider, _, rest = resource.rpartition("/providers/")[2].partition("/")
        raise Rejected(
            "BadRequest",
            f"Failed to find metric configuration for provider: {provider}, resource Type: "
            f"{rest.partition('/')[0]}, metric: {question.metric}, Valid metrics: "
            f"{','.join(dict.fromkeys(one.metric for one in own))}",
        )
    return values


def _series(
    world: World, question: MetricQuestion, instance: str, values: Sequence[MetricValue]
) -> MetricSeries:
    own = [one for one in reversed(values) if one.instance in {None, instance}]
    found = {}
    for minute in minutes_of(question):
        at = (minute - world.clock.start).total_seconds()
        value = next((one for one in own if one.since <= at < one.until), None)
        if value is None:
            continue
        if at + MINUTE.total_seconds() + value.delay <= world.clock.elapsed:
            found[minute] = value.value
        elif value.zero_until_published:
            found[minute] = 0.0
    return MetricSeries(instance, found)
