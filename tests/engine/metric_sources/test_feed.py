"""From the readings of a source to the samples of a pool."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from datetime import datetime, timedelta

import pytest

from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.metric_sources.feed import Feed, Serving
from controller.engine.metric_sources.member_names import by_member
from controller.engine.metric_sources.reading import Reading
from providers.base import Instance, PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, REF

ZERO = timedelta(0)


def vms(*names: str) -> tuple[Instance, ...]:
    state = (Priority.REGULAR, ProvisioningState.SUCCEEDED, PowerState.RUNNING)
    return tuple(Instance(name, "1", None, "Standard_D2s_v5", *state) for name in names)


@dataclass
class Cloud:
    """A source with the same values at all times, and the addresses of VMs."""

    values: dict[str, float] = field(default_factory=dict)
    owners: dict[str, str] = field(default_factory=dict)
    lists: int = 0

    async def read(self, now: datetime) -> Reading:
        return Reading(now, 5, self.values)

    async def addresses(self, _group_id: str, _location: str) -> dict[str, str]:
        self.lists += 1
        return dict(self.owners)


def feed_of(cloud: Cloud, **more: object) -> Feed:
    return Feed(MetricDefinition(SourceKind.FILE, **more), cloud, cloud, NOW)


def total(feed: Feed, *names: str) -> float:
    asyncio.run(
        feed.read(
            NOW + timedelta(seconds=len(feed.series().samples)), ZERO, Serving(REF, vms(*names))
        )
    )
    return feed.series().samples[-1].total


@pytest.mark.parametrize(
    "label",
    [
        "WEB-000041",
        "web-000041.internal.cloudapp.net:9100",
        "web-15",
        REF.instance_id("web-000041").upper(),
        "10.0.0.4:9100",
        "http://10.0.0.4:8080/metrics",
        "[fd00:0::4]:9100",
        "fd00::4",
    ],
)
def test_names_of_a_member(label: str) -> None:
    """A member is found by its name, its host name under Linux or Windows, its id and its addresses."""
    addresses = {"10.0.0.4": "web-000041", "fd00::4": "web-000041", "10.0.0.40": "db-000001"}
    values = {label: 7.0, "10.0.0.40": 1.0, "web-0000410": 1.0, "": 1.0}
    assert by_member(values, REF, vms("web-000041"), addresses) == {"web-000041": 7}


def test_address_of_a_new_member() -> None:
    """Addresses are read once, and again when a new member may have that of a deleted one."""
    cloud = Cloud({"10.0.0.4": 10, "10.0.0.5": 30}, {"10.0.0.4": "a", "10.0.0.5": "b"})
    feed = feed_of(cloud, per_member="members")
    assert (total(feed, "a", "b"), total(feed, "a"), cloud.lists) == (40, 10, 1)
    cloud.owners["10.0.0.5"] = "c"
    assert (total(feed, "a", "c"), cloud.lists) == (40, 2)


def test_values_of_no_member() -> None:
    """Values that name no member add no sample, and the problem shows one of their names."""
    feed = feed_of(Cloud({"node-7": 0}), per_member="members")
    asyncio.run(feed.read(NOW, ZERO, Serving(REF, vms("a"))))
    assert (feed.series().samples, "'node-7'" in feed.series().problem) == ((), True)


def test_average_counts_for_each_member() -> None:
    """An average is multiplied by the number of members that serve."""
    assert total(feed_of(Cloud(), is_average=True), "a", "b", "c") == 15


def test_samples_are_bounded() -> None:
    """Samples older than the rule needs are dropped, also after the clock was set back."""
    feed = feed_of(Cloud())

    async def read(minutes: range) -> int:
        for now in (NOW + timedelta(minutes=one) for one in minutes):
            await feed.read(now, ZERO, Serving(REF, ()))
            feed.trim(now, timedelta(minutes=30))
        return len(feed.series().samples)

    assert [asyncio.run(read(one)) for one in (range(200), range(100))] == [31, 31]
