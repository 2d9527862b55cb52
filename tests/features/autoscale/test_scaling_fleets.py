"""What metrics do to the VMs of a fleet in the simulated region, with the default rule."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any

import pytest

from controller.core.model.metric_samples import Sample, Series
from controller.spec.values import Fleet, Pool
from tests.features.autoscale.decisions import MINUTE
from tests.harness.running_fleet import template, vm
from tests.harness.scaling_fleet import ScalingFleet

pytestmark = pytest.mark.slow
TARGETS = {"cpu": 60, "requests": 250}
PLAIN = template(health=None)

Value = float | Callable[[datetime], Sample]


class MeasuredFleet(ScalingFleet):
    """``values`` are read every minute; a metric without one is missing."""

    def __init__(self, values: dict[str, Value], least: int = 2, **spec: Any) -> None:
        self.values = values
        self._read: defaultdict[str, list[Sample]] = defaultdict(list)
        self._next: datetime | None = None
        metrics = [{"name": name, "targetPerMember": TARGETS[name]} for name in values]
        block = {
            "minReplicas": least,
            "maxReplicas": 20,
            "metrics": metrics,
            **spec.pop("more", {}),
        }
        super().__init__(**{"autoscale": block, "template": PLAIN, **spec})

    def samples(self, _fleet: Fleet, _pool: Pool, /) -> Mapping[str, Series]:
        now = self.region.clock.now
        at = self._next or now
        while at <= now:
            for name, value in self.values.items():
                self._read[name].append(value(at) if callable(value) else Sample(at, value))
            at += MINUTE
        self._next = at
        return {name: Series(found) for name, found in self._read.items()}


def test_fleet_follows_highest_metric() -> None:
    """A3: If one metric needs 7 VMs and another 5, 7 serve, and the reason names the metric."""
    web = MeasuredFleet({"cpu": 388, "requests": 1190})
    assert (len(web.serving), web.decision.reason) == (7, "cpu needs 7 (388 / 60)")


def test_missing_metric_only_allows_growth() -> None:
    """A4, A5: While one metric is missing, no VM is deleted, and the other one adds VMs beyond the fallback."""
    web = MeasuredFleet({"cpu": 240, "requests": 10}, more={"fallbackReplicas": 5})
    web.values = {"requests": 10}
    web.run(60)
    assert len(web.serving) == 5
    web.values = {"requests": 1500}
    web.run(10)
    grown = len(web.serving)
    web.values = {"requests": 10}
    web.run(60)
    assert (len(web.serving), web.sent("delete")) == (grown, [])
    assert grown >= 6


@pytest.mark.parametrize(
    ("value", "minutes"), [(60, 10), (math.nan, 30), (-1, 30), (math.inf, 30), (3600, 1)]
)
def test_short_or_wrong_values(value: float, minutes: int) -> None:
    """A6: A drop shorter than the window, values that are no amounts, and a single spike neither delete nor create a VM."""
    web = MeasuredFleet({"cpu": 360})
    web.run(20)
    start = web.region.clock.now
    web.values = {
        "cpu": lambda at: Sample(at, value if start < at <= start + minutes * MINUTE else 360)
    }
    web.run(minutes + 25)
    assert (len(web.serving), web.requests) == (6, [])


def test_zero_deletes_a_quarter() -> None:
    """A7: A metric that wrongly reads 0 deletes a quarter of the VMs in 15 minutes, also across a restart."""
    web = MeasuredFleet({"cpu": 720})
    web.values = {"cpu": 0}
    web.reach(9)
    web.new_process()
    web.reach(7)
    first, second = web.sent("delete")[0].minute, web.sent("delete")[3].minute
    assert [one.minute < first + 14.9 for one in web.sent("delete")] == [True] * 3 + [False] * 2
    assert second < first + 21


def test_zone_without_values() -> None:
    """A7, Story 34: While one of three zones cannot be scraped, no VM is deleted."""
    web = MeasuredFleet({"cpu": 540})
    scraped = {name: 58.0 for name, one in web.vms.items() if one.zone != "1"}
    web.values = {"cpu": lambda at: Sample.of_members(at, scraped, web.serving)}
    web.run(45)
    assert (len(scraped), len(web.serving), web.requests) == (6, 9, [])


def test_unhealthy_member_adds_one() -> None:
    """A18: With VMs at 0, 90 and 90 %, the first unhealthy, one VM is created, and no other while it starts."""
    web = MeasuredFleet({"cpu": 180}, template=template())
    web.run(10)
    web.scenario(startup=8 * 60)
    web.region.make_unhealthy(vm(1))

    def cpu(at: datetime) -> Sample:
        values = dict.fromkeys(web.serving, 180 / len(web.serving)) | {vm(1): 0}
        return Sample.of_members(at, values, web.serving)

    web.values = {"cpu": cpu}
    web.run(30)
    assert (len(set(web.names("create"))), len(web.serving), web.sent("delete")) == (1, 3, [])
