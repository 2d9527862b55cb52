"""Random lives of autoscaled fleets: load, restarts, crashes, edits, overrides, lost VMs and a warm pool.

``ScalingFleet`` checks each request against the recorded count, and each pass for errors and complaints of the guard.
"""

from __future__ import annotations

import random
from contextlib import suppress
from typing import Any

import pytest

from controller.core.model import tag_values, tags
from tests.harness.crash import Crash, CrashingProvider, When
from tests.harness.running_fleet import quick, template
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow
LEAST, MOST = 2, 9


class Life:
    """One fleet, the random events that happen to it, and what must hold after each pass."""

    def __init__(self, seed: int) -> None:
        self.dice = dice = random.Random(seed)
        self.warm, self.image = dice.choice([0, 1, 3]), 1
        self.rolls = dice.random() < 0.5
        spec: dict[str, Any] = {
            "update": quick(maxSurge=2) if self.rolls else None,
            "drain": dice.choice([None, {"timeoutMinutes": 2}]),
            "repair": dice.choice([None, {"graceMinutes": 5}]),
            "spot": dice.choice([None, None, {"baseRegular": 2, "evictionPolicy": "Deallocate"}]),
            "deletion": dice.choice(["Batch", "Single"]),
        }
        self.web = ScalingFleet(dice.randint(LEAST, MOST), autoscale=self.rules(), **spec)
        self.counts = [(self.web.minute, self.web.recorded())]
        self.read_since = 0.0

    def rules(self) -> dict[str, Any]:
        return autoscale(LEAST, MOST, **({"warm": {"members": self.warm}} if self.warm else {}))

    def load(self) -> None:
        self.web.needs = self.dice.choice([None, 0, *range(1, 12)])

    def restart(self) -> None:
        self.web.new_process()
        self.read_since = self.web.minute

    def crash(self) -> None:
        web, healthy = self.web, self.web.provider
        self.load()
        web.provider = CrashingProvider(
            healthy, at=self.dice.randint(1, 6), when=self.dice.choice(list(When))
        )
        with suppress(Crash):
            self.run(20)
        self.check()
        web.provider = healthy
        self.restart()

    def edit_warm(self) -> None:
        self.warm = self.dice.choice([0, 1, 3])
        self.web.edit(autoscale=self.rules())

    def edit_image(self) -> None:
        self.image += 1
        self.web.edit(template=template(f"{self.image}.0.0"))

    def override(self) -> None:
        web = self.web
        if not web.preview().plan.deleting:
            web.scale(self.dice.randint(LEAST, MOST), 10, is_minimum=self.dice.random() < 0.5)
            self.counts = [(web.minute, web.recorded())]

    def lose_vm(self) -> None:
        web = self.web
        web.region.delete_one(web.fleet.ref, self.dice.choice(sorted({*web.vms, *web.deallocated})))
        web.skip(1)

    def run(self, minutes: float) -> None:
        end = self.web.minute + minutes
        self.web.until(lambda: self.check() or self.web.minute >= end, minutes + 10)

    def check(self) -> None:
        web, count = self.web, self.web.recorded()
        assert LEAST <= count <= MOST
        if web.needs is None:
            self.read_since = web.minute
        if count < self.counts[-1][1]:
            assert web.minute - self.read_since >= 15, (
                "a scale-in without a whole window of samples"
            )
            assert count >= min(web.needs, MOST), "a scale-in below the load"
            highest = max(one for minute, one in self.counts if minute > web.minute - 15)
            assert count >= highest - max(1, highest // 4), "more than a quarter in 15 minutes"
        self.counts.append((web.minute, count))
        listed = {int(one.rstrip("dn-").partition("+")[0].rstrip("d")) for one in self.entries()}
        unlisted = {name for name in web.deallocated if int(name[-6:]) not in listed}
        assert not unlisted, "a deallocated VM is not listed"
        assert not web.plan.approval

    def entries(self) -> list[str]:
        words = tag_values.joined(self.web.tags, tags.WARM).split()
        return [word for word in words if tags.WARM_ENTRY.fullmatch(word)]


@pytest.mark.parametrize("seed", one_in(70, range(70), first=1))
def test_any_life_keeps_the_rules(seed: int) -> None:
    """A8, A9, A20: Whatever happens, scale-ins keep to their limits, and the fleet ends with its count and its warm pool."""
    print(f"seed {seed}")
    life = Life(seed)
    web, dice = life.web, life.dice
    events = [life.load] * 4 + [life.crash] * 2
    events += [life.restart, life.edit_warm, life.edit_image, life.override, life.lose_vm]
    for _ in range(10):
        event = dice.choice(events)
        print(f"{web.minute:.0f} {event.__name__}")
        event()
        life.run(dice.choice([1, 2, 4, 8, 25]))
    web.needs = final = dice.randint(LEAST, MOST)
    life.run(12)
    web.until(lambda: life.check() or (web.last.settled and web.recorded() == final), 300)
    warm = min(life.warm, MOST - web.recorded())
    assert (len(web.serving), len(web.deallocated), len(life.entries())) == (final, warm, warm)
    assert len(web.region.world.vms.members(web.fleet.ref)) == final + warm
    current = [*web.deallocated, *(web.serving if life.rolls else ())]
    assert {web.region.vm(name).image_version for name in current} <= {f"{life.image}.0.0"}
