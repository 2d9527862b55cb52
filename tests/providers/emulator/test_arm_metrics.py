"""Azure Monitor's metrics in the emulator, by the API specification of 2023-10-01."""

from __future__ import annotations

from typing import Any

import pytest

from providers.emulator.http.messages import Reply, Request
from providers.emulator.pipeline import answer
from providers.simulated.world.scenario import MetricValue, Scenario
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.providers.region_setup import REF

PATH = f"{REF.id}/providers/Microsoft.Insights/metrics"


def get(**query: str) -> Reply:
    cloud = EmulatedCloud()
    values = (MetricValue("cpu", 5, instance=f"vm{number}", since=-3600) for number in range(11))
    cloud.region.use(Scenario(metrics=tuple(values)))
    query = {"api-version": "2023-10-01", "metricnames": "cpu", **query}
    return answer(cloud.emulator, Request("GET", PATH, query, {"authorization": "Bearer x"}))


def test_defaults_of_a_query() -> None:
    """By default an answer has ten series with the averages of an hour, and unpublished minutes have only their time."""
    body: Any = get(**{"$filter": "VMName eq '*'"}).body
    (metric,) = body["value"]
    series = metric["timeseries"]
    assert (body["interval"], metric["errorCode"], len(series)) == ("PT1M", "Success", 10)
    assert series[0]["metadatavalues"][0]["value"] == "vm0"
    assert [one.get("average") for one in series[0]["data"]] == [5] * 58 + [None] * 2


@pytest.mark.parametrize(
    "query",
    [
        {"metricnames": "memory"},
        {"aggregation": "Median"},
        {"timespan": "yesterday"},
        {"timespan": "2020-01-01T00:00:00Z/2026-01-01T00:00:00Z"},
        {"$filter": "Port eq '*'"},
        {"top": "-1"},
        {"interval": "PT5M"},
    ],
)
def test_invalid_query(query: dict[str, str]) -> None:
    """An unknown metric or dimension and an invalid or unsupported parameter are bad requests."""
    assert get(**query).status == 400
