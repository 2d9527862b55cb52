"""Azure Monitor's metrics of one resource (Monitor REST API 2023-10-01, ``Metrics_List``), with the scenario's values."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING
from urllib.parse import unquote

from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.monitoring import Aggregation, MetricQuestion
from providers.simulated.world import metrics

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.monitoring import MetricSeries

_TYPE = "Microsoft.Insights/metrics"
_SPLIT = re.compile(r"(\w+) eq '\*'")
_DEFAULT_TOP = "10"
_LONGEST = timedelta(days=31)


def list_metrics(emulator: Emulator, request: Request) -> Reply:
    """Show the values of the metrics that the request names."""
    query, resource = request.query, request.params["scope"]
    if query.get("interval", "PT1M").upper() != "PT1M":
        raise _bad_request("The emulator supports only the time grain PT1M.")
    top = query.get("top", _DEFAULT_TOP)
    if not (top.isascii() and top.isdecimal() and len(top) < 10):
        raise _bad_request(f"The value '{top}' is not valid for top.")
    aggregations = _aggregations(query)
    start, end = _timespan(query, emulator.region.clock.now)
    split = _SPLIT.search(query.get("$filter", ""))
    question = MetricQuestion(
        resource, "", aggregations[0], start, end, split_by=split[1] if split else ""
    )
    questions = [
        replace(question, metric=name.replace("%2", ","))
        for name in query.get("metricnames", "").split(",")
    ]
    provider, _, rest = resource.rpartition("/providers/")[2].partition("/")
    return Reply(
        200,
        {
            "cost": len(questions) * len(metrics.minutes_of(question)),
            "timespan": f"{_time(start)}/{_time(end)}",
            "interval": "PT1M",
            "value": [
                _metric(one, metrics.read(emulator.world, one)[: int(top)], aggregations)
                for one in questions
            ],
            "namespace": query.get("metricnamespace", f"{provider}/{rest.partition('/')[0]}"),
            "resourceregion": emulator.settings.location,
        },
    )


def _aggregations(query: Mapping[str, str]) -> list[Aggregation]:
    text = query.get("aggregation", Aggregation.AVERAGE)
    try:
        return [Aggregation(one.strip().capitalize()) for one in text.split(",")]
    except ValueError:
        raise _bad_request(f"Invalid aggregation type: {text}.") from None


def _timespan(query: Mapping[str, str], now: datetime) -> tuple[datetime, datetime]:
    # az encodes the interval twice.
    text = unquote(query.get("timespan", f"{_time(now - timedelta(hours=1))}/{_time(now)}"))
    try:
        times = [datetime.fromisoformat(one) for one in text.split("/")]
        start, end = (one.replace(tzinfo=one.tzinfo or UTC).astimezone(UTC) for one in times)
    except ValueError, OverflowError:
        raise _bad_request(f"Detected invalid time interval input: {text}.") from None
    if not timedelta(0) < end - start <= _LONGEST:
        raise _bad_request(f"The time interval {text} must be positive and at most 31 days long.")
    return start, end


def _metric(
    question: MetricQuestion, found: Sequence[MetricSeries], aggregations: Sequence[Aggregation]
) -> dict[str, object]:
    return {
        "id": f"{question.resource}/providers/{_TYPE}/{question.metric}",
        "type": _TYPE,
        "name": _name(question.metric),
        "unit": "Unspecified",
        "timeseries": [_series(question, one, aggregations) for one in found],
        "errorCode": "Success",
    }


def _series(
    question: MetricQuestion, series: MetricSeries, aggregations: Sequence[Aggregation]
) -> dict[str, object]:
    # Azure lists a minute without a value with only its time, and names dimensions in lower case.
    dimension = {"name": _name(question.split_by.lower()), "value": series.label}
    return {
        "metadatavalues": [dimension] if question.split_by else [],
        "data": [
            {"timeStamp": _time(at)}
            | {one.lower(): series.values[at] for one in aggregations if at in series.values}
            for at in metrics.minutes_of(question)
        ],
    }


def _name(text: str) -> dict[str, str]:
    return {"value": text, "localizedValue": text}


def _time(moment: datetime) -> str:
    return f"{moment:%Y-%m-%dT%H:%M:%SZ}"


def _bad_request(message: str) -> ArmError:
    return ArmError(400, "BadRequest", message)


ROUTES = (Route("GET", f"{{+scope}}/providers/{_TYPE}", list_metrics),)
