"""Metrics of resources, and the addresses by which other monitoring systems name VMs.

Shapes: Monitor REST API 2023-10-01, ``Metrics_List``; Network REST API, ``NetworkInterfaces_List``.
"""

from __future__ import annotations

from collections import defaultdict
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Annotated, Any
from urllib.parse import quote, urlencode

import msgspec

from providers.azure.network import NETWORK_API
from providers.azure.paging import read_list
from providers.azure.views import decode
from providers.documents import mapping_in, mappings_in
from providers.errors import Rejected
from providers.monitoring import MetricSeries

if TYPE_CHECKING:
    from providers.azure.http.pipeline import Connection
    from providers.monitoring import MetricQuestion

MONITOR_API = "2023-10-01"

MAX_SERIES = 2000
"""Azure returns ten series by default. A scale set has up to 1,000 VMs, and deleted ones remain for a while."""


class _Point(msgspec.Struct, frozen=True, rename="camel"):
    time_stamp: Annotated[datetime, msgspec.Meta(tz=True)]
    average: float | None = None
    total: float | None = None
    maximum: float | None = None
    minimum: float | None = None
    count: float | None = None


class _Name(msgspec.Struct, frozen=True):
    value: str = ""


class _Dimension(msgspec.Struct, frozen=True):
    name: _Name = _Name()
    value: str = ""


class _Series(msgspec.Struct, frozen=True):
    metadatavalues: tuple[_Dimension, ...] = ()
    data: tuple[_Point, ...] = ()


class _Metric(msgspec.Struct, frozen=True, rename="camel"):
    timeseries: tuple[_Series, ...]
    error_code: str | None = None
    error_message: str | None = None


class _Metrics(msgspec.Struct, frozen=True):
    value: tuple[_Metric, ...]


class _Page(msgspec.Struct, frozen=True, rename="camel"):
    value: list[dict[str, Any]]
    next_link: str | None = None


async def read_metric(
    connection: Connection, region: str, question: MetricQuestion
) -> tuple[MetricSeries, ...]:
    """Read the series of one metric. Raises ``ProviderError``."""
    path = f"{quote(question.resource)}/providers/Microsoft.Insights/metrics"
    answer = await connection.get(
        f"{path}?{urlencode(_query(question), quote_via=quote)}", region=region
    )
    metrics = decode(answer.body, _Metrics).value
    for one in metrics:
        # The status is 200 also if the query of a metric has failed.
        if one.error_code not in {None, "", "Success"}:
            raise Rejected(str(one.error_code), one.error_message or "the metric was not read")
    return tuple(_series(series, question) for one in metrics for series in one.timeseries)


def _query(question: MetricQuestion) -> dict[str, str]:
    times = (f"{one.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}" for one in (question.start, question.end))
    split = f"{question.split_by} eq '*'" if question.split_by else ""
    condition = " and ".join(filter(None, (question.condition, split)))
    query = {
        "api-version": MONITOR_API,
        # A comma would separate the names of two metrics.
        "metricnames": question.metric.replace(",", "%2"),
        "aggregation": question.aggregation.value,
        "timespan": "/".join(times),
        "interval": "PT1M",
        "metricnamespace": question.namespace,
        "$filter": condition,
        "top": str(MAX_SERIES) if condition else "",
    }
    return {name: value for name, value in query.items() if value}


def _series(series: _Series, question: MetricQuestion) -> MetricSeries:
    labels = {one.name.value.lower(): one.value for one in series.metadatavalues}
    values = {one.time_stamp: getattr(one, question.aggregation.lower()) for one in series.data}
    return MetricSeries(
        labels.get(question.split_by.lower(), ""),
        {at: value for at, value in values.items() if value is not None},
    )


async def read_addresses(connection: Connection, group_id: str, region: str) -> dict[str, str]:
    """List the NICs of the resource group, and return the names of their VMs by private IP address."""
    nics = await read_list(
        connection,
        f"{group_id}/providers/Microsoft.Network/networkInterfaces",
        {"api-version": NETWORK_API},
        _Page,
        region=region,
        name="the list of NICs",
    )
    owners: defaultdict[str, set[str]] = defaultdict(set)
    for nic in nics:
        properties = mapping_in(nic, "properties")
        vm = mapping_in(properties, "virtualMachine").get("id")
        for entry in mappings_in(properties, "ipConfigurations"):
            address = mapping_in(entry, "properties").get("privateIPAddress")
            if isinstance(vm, str) and isinstance(address, str):
                owners[address].add(vm.rpartition("/")[2])
    return {address: names.pop() for address, names in owners.items() if len(names) == 1}
