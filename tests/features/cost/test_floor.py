"""The availability floor of a fleet that a cost limit keeps below its replicas."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core import guard
from controller.core.model.steps import Victim
from controller.spec.values import Action
from tests.features.cost.priced import LARGE, PRICES, PricedFleet
from tests.features.cost.test_substitutes import GROW, ShortFleet
from tests.harness.running_fleet import NEW, pools, quick, vm
from tests.harness.scaling_fleet import ScalingFleet

pytestmark = pytest.mark.slow


class OneZone(PricedFleet):
    """Three VMs in one zone, and a limit for as many. Two must serve."""

    def __init__(self, unavailable: int | str) -> None:
        update = {"maxSurge": 3, "maxUnavailable": unavailable}
        super().__init__(3, placement={"zones": ["1"]}, update=update)

    def floor(self, pool: str | None) -> int:
        """How many VMs must serve."""
        return min(2, super().floor(pool))


def test_replacements_that_have_begun() -> None:
    """Three of twelve VMs may be missing, but the three that the limit allows are not deleted together; the guard refuses that too."""
    web = OneZone(3)
    names = list(web.vms)
    web.ask(*names)
    web.until(lambda: web.disruption_records, 5)
    web.edit(replicas=12)
    web.until(lambda: web.sent("delete"), 5)
    (step,), seen = web.plan.deletes, web.last.observed
    two = replace(step, victims=tuple(Victim(name, "") for name in names[:2]))
    found = guard.check(web.fleet, seen, replace(web.plan, steps=(two,)), seen.observed_at)
    assert "only 1 running VMs would be left after replacements; 12 are desired" in found
    web.run(5)
    assert (web.names("delete"), len(web.serving)) == (names, 3)


def test_restarts() -> None:
    """VMs are restarted one after the other, because the blocked ones use up `maxUnavailable`."""
    web = OneZone("25%")
    web.edit(replicas=12)
    web.ask(*web.vms, action=Action.RESTART)
    web.run(10)
    assert [one.serving for one in web.sent("restart")] == [2, 2, 2]


def test_pool_in_place_of_another() -> None:
    """A marked VM is not deleted while the limit blocks the pool that is to replace its own."""
    web = PricedFleet(3, **pools(old=3, new=0), update=quick())
    web.edit(**pools(NEW, old=3, new=0))
    web.until(lambda: web.disruption_records, 5)
    spec = pools(NEW, old=0, new=3)
    spec["pools"][1]["sizes"] = [LARGE]
    web.edit(**spec)
    web.run(5)
    assert (web.names("create", "delete"), web.waits) == ([], {"Availability", "CostLimit"})


def test_substitute_that_is_needed() -> None:
    """A substitute is not deleted after the outage while another VM is unhealthy: it takes the place of that one."""
    web = ShortFleet(repair=GROW)
    lost = web.with_substitute(6)
    web.until(lambda: lost in web.serving, 10)
    web.run(1)
    broken = max(web.original - {lost})
    web.region.make_unhealthy(broken)
    web.run(8)
    assert web.names("create", "delete") == [vm(4), broken]


def test_voters() -> None:
    """The replacement of a voter that has begun deletes none while the limit keeps the group below its replicas."""
    web = ShortFleet(quorum={}, update=quick())
    web.edit(NEW)
    web.until(lambda: web.sent("create"), 5)
    web.edit(replicas=5)
    web.run(10)
    assert (web.names("delete"), len(web.serving)) == ([], 4)


def test_pool_that_gets_a_name() -> None:
    """If the pool gets a name together with more replicas, a marked VM still serves until its successor does."""
    web = ShortFleet(update=quick())
    web.edit(NEW)
    web.until(lambda: web.disruption_records, 5)
    web.edit(**pools(NEW, main=6))
    web.run(5)
    assert [one.serving for one in web.sent("delete")] == [3]


def test_override_during_a_rollout() -> None:
    """The guard lets a marked VM go whose pool is overridden to 0, although the limit keeps another pool below its replicas."""
    web = ScalingFleet(**pools(a=1, b=1), update=quick(maxUnavailable=0))
    web.services, web.missing = replace(web.services, prices=PRICES), 2
    web.edit(**pools(NEW, a=1, b=2), limits={"maxHourlyCost": 2})
    web.until(lambda: web.disruption_records, 5)
    web.scale(0)
    web.until(lambda: web.sent("delete"), 5)
    assert web.names("delete") == [vm(1)]


def test_restart_in_a_pool_that_wants_none() -> None:
    """A pool falls to 0 during a restart, and another waits for its money: the guard lets its last VMs go."""
    spec = pools(a=1, b=0)
    web = ScalingFleet(**spec, update=quick(maxSurge=1))
    web.services, web.missing = replace(web.services, prices=PRICES), 2
    web.edit(limits={"maxHourlyCost": 1})
    web.one_pass()
    spec["pools"][1]["replicas"] = 1
    web.edit(**spec, operations=[{"id": "once", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("install"))
    web.scale(0)
    web.until(lambda: web.serving_by_pool() == {"b": 1, None: 1}, 30)
