"""Five VMs in the simulated region, each a real etcd process."""

from __future__ import annotations

from contextlib import ExitStack
from typing import TYPE_CHECKING

import pytest

from controller.core.model.hooks import HookResult
from providers.simulated.world.scenario import ZoneOutage
from tests.harness.fakes.etcd import START_MINUTES, EtcdGuests
from tests.harness.running_fleet import NEW
from tests.harness.slot_fleet import SlotFleet, with_disks

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path


class Cluster:
    """The fleet and its guests. A key is written after each pass, so a majority must vote all the time."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.web = SlotFleet(
            {"etcd": HookResult.DONE},
            replicas=5,
            quorum={"admit": "etcd"},
            identity={"otherZone": "Snapshot"},
            update={"steps": [{"members": 1, "bakeMinutes": 1}]},
            repair={"actions": ["Replace"], "graceMinutes": 5},
        )
        self.etcd = EtcdGuests(self.web, folder, cleanup)
        self.web.hooks.scripts["etcd"] = self.etcd.admit
        self.web.skip(START_MINUTES)
        self.etcd.follow_region()

    def until(self, is_reached: Callable[[], object], *, least: int) -> None:
        """Make passes until a condition holds. At ``least`` this many members must run after each."""

        def after_pass() -> object:
            self.etcd.follow_region()
            assert len(self.etcd.running) >= least, self.web.transcript()
            self.etcd.write()
            return is_reached()

        self.web.until(after_pass, minutes=180)

    def converge(self, *, least: int) -> None:
        """Make passes until the fleet matches its spec, then check that each of five members has every key."""
        self.until(lambda: self.web.last.converged, least=least)
        found = [self.etcd.keys_of(name) for name in self.web.vms]
        assert found == [self.etcd.written] * 5

    def wait(self, minutes: float, *, least: int) -> None:
        """Make passes for this long."""
        end = self.web.minute + minutes
        self.until(lambda: self.web.minute >= end, least=least)


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Five members that vote."""
    with ExitStack() as cleanup:
        yield Cluster(tmp_path, cleanup)


@pytest.mark.slow
def test_etcd_loses_no_write_or_majority(cluster: Cluster) -> None:
    """L29, L30: through an image rollout, a dead member and a lost zone, etcd keeps its majority and every acknowledged write."""
    web, etcd = cluster.web, cluster.etcd
    cluster.converge(least=5)
    first = web.identities

    web.edit(template=with_disks(NEW))
    cluster.converge(least=4)
    assert (web.images, web.identities) == ({NEW: 5}, first)

    web.skip(60)
    web.forget()
    dead = web.slots["3"].name
    etcd.crashed.add(dead)
    web.region.make_unhealthy(dead)
    web.new_process()
    etcd.follow_region()
    cluster.converge(least=4)
    assert (web.names("delete"), web.identities) == ([dead], first)

    web.forget()
    ((zone, count),) = web.zones.most_common(1)
    web.missing = count
    web.scenario(zone_outages=(ZoneOutage(zone, until=60 * (web.minute + 40)),))
    etcd.follow_region()
    cluster.wait(20, least=3)
    assert (count, web.requests) == (2, [])
    web.edit(identity={"otherZone": "Snapshot", "lostZones": [zone]})
    cluster.converge(least=3)
    assert (web.zones[zone], len(web.sent("delete"))) == (0, 2)
    print(f"{len(etcd.written)} writes")
