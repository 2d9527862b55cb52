"""In a pool that a limit keeps below its replicas, only one of a VM and its substitute stays."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.prices import Prices
from controller.core.model.reasons import Reason
from controller.core.model.steps import Victim
from controller.spec.values import Action
from providers.operations import PowerOperation, TagChange
from providers.simulated.world.scenario import (
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    ZoneOutage,
)
from tests.features.cost.priced import LARGE, PRICES, SMALL, PricedFleet
from tests.features.lifecycle.test_lifecycle_cases_templates import resize
from tests.harness.running_fleet import NEW, pools, quick, vm
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow
GROW = {"graceMinutes": 2, "zoneLoss": "Grow", "actions": ["Replace"]}
RESTART = {"id": "kernel", "do": "Restart", "members": "all"}


def test_regular_helper_leaves_a_spot_vacancy() -> None:
    """If a Spot VM is lost during the restart of a Regular one, the additional Regular VM does not stay in its place."""
    web = PricedFleet(2.5, replicas=4, spot={"baseRegular": 2}, update=quick(maxSurge=1))
    web.missing = 1
    web.edit(operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.evict(vm(4))
    web.run(40)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 2 + ["Spot"] * 2


def test_cheaper_helper_frees_no_budget() -> None:
    """While a Spot VM stands in for a Regular one that is restarted, the fleet grows only by what fits once that one is back."""
    web = PricedFleet(2.25, replicas=2, update=quick(maxSurge=1))
    web.missing = 1
    web.edit(spot={"regularPercentageAboveBase": 67}, operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: vm(3) in web.vms)
    assert web.vms[vm(3)].priority == "Spot"
    web.edit(replicas=3)
    web.run(30)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular", "Regular", "Spot"]


@pytest.mark.parametrize("action", ["restart", "delete"])
def test_cheaper_stand_in_blocks_no_work(action: str) -> None:
    """A Regular VM with a Spot VM beside it is still restarted or replaced if the fleet grows to its limit meanwhile."""
    web = PricedFleet(2.25, replicas=2, update=quick(maxSurge=1))
    web.missing = 1
    web.edit(spot={"regularPercentageAboveBase": 67})
    if action == "restart":
        web.edit(operations=[RESTART | {"members": [vm(1)]}])
    else:
        web.ask(vm(1))
    web.until(lambda: vm(3) in web.vms)
    web.edit(replicas=3)
    web.converge(30)
    assert action in web.kinds(vm(1))
    assert sum(one.priority == "Regular" for one in web.vms.values()) == 2


def test_cheaper_successor_keeps_the_base() -> None:
    """If a fleet grows to its limit while a Spot VM replaces a Regular one, it ends with ``baseRegular`` Regular VMs."""
    web = PricedFleet(2.25, replicas=2, update=quick(maxSurge=1))
    web.missing = 1
    web.edit(spot={"regularPercentageAboveBase": 67})
    web.ask(vm(1))
    web.until(lambda: vm(3) in web.vms)
    web.edit(replicas=3, spot={"baseRegular": 2})
    web.converge(30)
    web.run(30)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular", "Regular", "Spot"]


def test_cheaper_helper_keeps_the_record() -> None:
    """A Regular VM that is lost just after another has got a Spot helper is replaced even above the limit."""
    web = PricedFleet(1.5, replicas=2, update=quick(maxSurge=1))
    web.missing = 1
    web.edit(spot={"regularPercentageAboveBase": 67}, operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: vm(3) in web.vms)
    web.edit(spot=None)
    web.lose(vm(2))
    web.converge(40)
    assert [one.priority for one in web.vms.values()] == ["Regular"] * 2


def test_held_helper_counts_once() -> None:
    """A Spot helper of a Regular VM that a person holds adds no Spot VM to those that the limit has allowed."""
    web = PricedFleet(2.25, replicas=3, spot={"baseRegular": 2}, update=quick(maxSurge=1))
    web.missing = 3
    web.edit(spot={"baseRegular": 1}, operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: vm(4) in web.vms)
    assert [one.priority for one in web.vms.values()] == ["Regular", "Regular", "Spot", "Spot"]
    web.hold(vm(4))
    web.edit(replicas=4)
    web.lose(vm(3))
    web.run(3)
    web.hold(vm(4), value=None)
    web.run(40)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular", "Regular", "Spot"]


def restarting_regular_vm(most: float) -> PricedFleet:
    """Two Regular and two Spot VMs that cost 2.5, and the Regular helper of a restart."""
    web = PricedFleet(most, replicas=4, spot={"baseRegular": 2}, update=quick(maxSurge=1))
    web.missing = 2
    web.edit(operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    return web


def test_vacancy_outlasts_a_lowered_limit() -> None:
    """A Spot VM that is lost during the restart of a Regular one is replaced even above the limit."""
    web = restarting_regular_vm(2)
    web.evict(vm(4))
    web.run(30)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 2 + ["Spot"] * 2


def test_helper_serves_until_vacancies_are_filled() -> None:
    """If two Spot VMs are lost during the restart of a Regular one, the additional VM is deleted only when both are replaced."""
    web = restarting_regular_vm(2.5)
    web.scenario(capacity=tuple(CapacityLimit(0, zone) for zone in "123"))
    web.evict(vm(3))
    web.evict(vm(4))
    web.run(20)
    assert web.serving == {vm(1), vm(2), vm(5)}
    web.scenario(capacity=())
    web.until(lambda: len(web.serving) >= 4, 30)
    web.missing = 0
    web.run(20)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 2 + ["Spot"] * 2


def test_held_substitute_gets_no_spot_vacancy() -> None:
    """The Regular substitute of a VM that has returned is held while two Spot VMs are lost. It takes the place of neither."""
    web = PricedFleet(3.5, replicas=5, spot={"baseRegular": 3}, repair=GROW)
    web.missing = 3
    zones = Counter(one.zone for one in web.vms.values())
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage(str(min(zones, key=zones.__getitem__)), now, now + 60 * 6))
    web.until(lambda: web.sent("create"), 6)
    web.run(1)
    web.hold(vm(6))
    web.run(20)
    web.evict(vm(4))
    web.evict(vm(5))
    web.run(10)
    web.hold(vm(6), value=None)
    web.run(20)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 3 + ["Spot"] * 2


def test_helper_succeeds_no_spot_vm() -> None:
    """The additional Regular VM of a withdrawn restart does not stay in the place of a Spot VM that is being replaced."""
    web = restarting_regular_vm(2.5)
    web.hold(vm(5))
    web.edit(operations=[])
    web.run(5)
    web.missing = 0
    web.ask(vm(4))
    web.run(5)
    web.hold(vm(5), value=None)
    web.run(30)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 2 + ["Spot"] * 2


def test_spot_replacement_beside_a_helper() -> None:
    """If a Spot VM is replaced right after the restart of a Regular one, four VMs serve throughout."""
    web = restarting_regular_vm(2.5)
    web.missing = 0
    web.ask(vm(4))
    web.run(20)
    assert vm(4) not in web.vms
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 2 + ["Spot"] * 2


def test_substitute_of_restarted_vm_stays_unrecorded() -> None:
    """A Regular substitute does not get the place of a Spot VM that is lost while its own VM is restarted."""
    web = PricedFleet(3.5, replicas=5, spot={"baseRegular": 3}, repair=GROW)
    web.missing = 3
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage(web.vms[vm(3)].zone, now, now + 60 * 6))
    web.until(lambda: web.sent("create"), 6)
    web.run(1)
    web.hold(vm(6))
    web.run(20)
    web.ask(vm(3), action=Action.RESTART)
    web.run(1)
    web.evict(vm(4))
    web.run(10)
    web.hold(vm(6), value=None)
    web.run(20)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 3 + ["Spot"] * 2


@pytest.mark.parametrize("sizes", [[LARGE, SMALL], [SMALL]])
def test_large_helper_leaves_a_small_vacancy(sizes: list[str]) -> None:
    """If a small VM is lost during the restart of a large one, the additional large VM does not stay in its place."""
    web = PricedFleet(5, replicas=2, sizes=[LARGE, SMALL])
    web.edit(replicas=3)
    web.converge()
    web.missing = 1
    web.edit(operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.lose(vm(3))
    web.edit(sizes=sizes)
    web.run(20)
    assert web.sizes == {LARGE: 2, SMALL: 1}


def test_helper_keeps_the_surge() -> None:
    """While a lost VM is replaced beside a dearer helper, a replacement in another pool waits for ``maxSurge``."""
    spec = pools(a=4, b=2)
    spec["pools"][0]["spot"] = {"baseRegular": 2}
    web = PricedFleet(4.5, update=quick(maxSurge=1), **spec)
    web.missing = 1
    web.edit(operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.evict(vm(3))
    web.run(2)
    web.ask(vm(5))
    web.until(lambda: vm(5) not in web.vms, 20)
    assert max(one.zones.total() for one in web.passes) == 7


def test_spot_vm_is_no_regular_substitute() -> None:
    """A Spot VM that fills a vacancy beside a helper is not deleted as the substitute of a Regular VM whose zone returns."""
    web = PricedFleet(
        2.5, replicas=4, spot={"baseRegular": 2}, update=quick(maxSurge=2), repair=GROW
    )
    web.missing = 2
    web.edit(operations=[RESTART | {"members": [vm(1), vm(2)]}])
    web.until(lambda: web.sent("restart"))
    web.evict(vm(4))
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage(web.vms[vm(2)].zone, now, now + 60 * 8))
    web.run(2)
    web.ask(vm(5))
    web.run(30)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular"] * 2 + ["Spot"] * 2


def test_guard_counts_a_substitute_once() -> None:
    """Under a cost limit, the guard refuses a further VM beside the substitute for one of a lost zone."""
    web = PricedFleet(3, repair=GROW)
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage("2", now, now + 3600))
    web.until(lambda: web.sent("create"), 6)
    (step,) = web.plan.creates
    web.run(3)
    further = replace(step, instance=vm(5), reason=Reason.SCALE_OUT, substitute_for="")
    plan, seen = replace(web.plan, steps=(further,)), web.last.observed
    found = guard.check(web.fleet, seen, plan, seen.observed_at)
    assert "the fleet would have 5 VMs; the spec wants 3" in found


class ShortFleet(PricedFleet):
    """Three VMs, and a limit for as many. The floor is what the limit allows."""

    def __init__(self, **spec: Any) -> None:
        super().__init__(3, **spec)
        self.original = set(self.vms)

    def floor(self, pool: str | None) -> int:
        """How many VMs must serve."""
        return min(3, super().floor(pool))

    def with_substitute(self, minutes: float) -> str:
        """Want six VMs, lose zone 2 until its VM has a substitute, and return the name of that VM."""
        self.edit(replicas=6)
        now = self.region.clock.elapsed
        self.region.add(ZoneOutage("2", now, now + 60 * minutes))
        self.until(lambda: self.sent("create"), 6)
        return next(name for name, one in self.vms.items() if one.zone == "2")


@pytest.mark.parametrize("spec", [{"drain": {"timeoutMinutes": 1}}] + [{}] * THOROUGH)
def test_way_back(spec: dict[str, Any]) -> None:
    """After the outage the substitute is deleted, so the fleet is within its limit again."""
    web = ShortFleet(repair=GROW, **spec)
    web.with_substitute(7)
    web.run(18)
    assert (set(web.vms), web.names("create")) == (web.original, [vm(4)])


def test_limit_with_room() -> None:
    """A substitute stays if the limit was raised for it."""
    web = ShortFleet(repair=GROW)
    web.with_substitute(6)
    web.skip(10)
    web.hold(vm(4))
    web.run(5)
    assert "Held" in web.waits
    web.limit(4)
    web.hold(vm(4), value=None)
    web.run(3)
    assert (web.names("create", "delete"), len(web.serving)) == ([vm(4)], 4)


@pytest.mark.parametrize("cause", ["excluded", "unhealthy"])
def test_vm_that_does_not_return(cause: str) -> None:
    """If the zone is given up, or its VM stays broken, that VM is deleted and the substitute stays."""
    web = ShortFleet(repair=GROW)
    lost = web.with_substitute(600 if cause == "excluded" else 6)
    if cause == "excluded":
        web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["2"]})
    else:
        web.region.make_unhealthy(lost)
    web.run(25)
    assert web.names("create", "delete") == [vm(4), lost]


@pytest.mark.parametrize("update", [None, quick(maxSurge=0, maxUnavailable=1)])
def test_repair(update: dict[str, Any] | None) -> None:
    """An unhealthy VM is replaced, whether its successor or its deletion comes first."""
    web = ShortFleet(repair={"graceMinutes": 2, "actions": ["Replace"]}, update=update)
    web.edit(replicas=6)
    web.region.make_unhealthy(vm(1))
    web.run(15)
    assert (web.names("create"), web.names("delete")) == ([vm(4)], [vm(1)])


@pytest.mark.parametrize("replicas", [4] + [6] * THOROUGH)
@pytest.mark.parametrize("edit", [{"image": NEW}, {"operations": [RESTART]}])
def test_work_that_has_begun(edit: dict[str, Any], replicas: int) -> None:
    """If `replicas` is raised after a surge, the work continues on all VMs, and the fleet ends within its limit."""
    web = ShortFleet(update=quick())
    web.edit(**edit)
    web.until(lambda: web.sent("create"), 5)
    web.edit(replicas=replicas)
    web.run(25)
    assert (len(web.vms), len(web.serving), web.disruption_records) == (3, 3, {})
    assert web.original <= set(web.names("delete", "restart"))


def test_guard() -> None:
    """Below the replicas, the guard accepts a scale-in to the VMs that the limit has allowed, no further, and of no other VM."""
    web = ShortFleet(repair=GROW)
    lost = web.with_substitute(6)
    web.until(lambda: web.sent("delete"), 15)
    (step,), seen = web.plan.deletes, web.last.observed
    other = replace(step, victims=(*step.victims, Victim(min(web.original - {lost}), "")))
    found = guard.check(web.fleet, seen, replace(web.plan, steps=(other,)), seen.observed_at)
    assert "the fleet would be left with 2 VMs; the spec wants 6" in found
    unpaired = replace(step, victims=other.victims[-1:])
    found = guard.check(web.fleet, seen, replace(web.plan, steps=(unpaired,)), seen.observed_at)
    assert any("although no other VM has its place" in words for words in found)


def test_guard_keeps_substitute_of_stopped_vm() -> None:
    """Below the replicas, the guard refuses a scale-in of a substitute that serves while the VM of its place is off."""
    web = ShortFleet(repair=GROW)
    lost = web.with_substitute(6)
    web.hold(vm(4))
    web.run(15)
    web.hold(vm(4), value=None)
    plan = web.preview().plan
    assert plan.victims == (vm(4),)
    web.by_hand(lost, PowerOperation.POWER_OFF)
    web.skip(2)
    seen = web.preview().observed
    found = guard.check(web.fleet, seen, plan, seen.observed_at)
    assert "only 2 running VMs would be left; 6 are desired" in found


def test_guard_counts_victims_besides_a_substitute() -> None:
    """The deletion of a substitute does not let the same plan replace two other VMs at once."""
    web = ShortFleet(repair=GROW)
    lost = web.with_substitute(6)
    web.until(lambda: web.sent("delete"), 15)
    (step,), seen = web.plan.deletes, web.last.observed
    victims = tuple(Victim(name, "") for name in sorted(web.original - {lost}))
    steps = (step, replace(step, reason=Reason.DRIFTED, victims=victims))
    found = guard.check(web.fleet, seen, replace(web.plan, steps=steps), seen.observed_at)
    assert "only 1 running VMs would be left after replacements; 6 are desired" in found


@pytest.mark.parametrize("replicas", [3, 6])
@pytest.mark.parametrize("drain", [None] + [{"timeoutMinutes": 1}] * THOROUGH)
def test_successor_and_substitute(drain: dict[str, int] | None, replicas: int) -> None:
    """If a VM has a successor and a substitute, the substitute is deleted in the end, and no other VM in its place."""
    web = ShortFleet(repair=GROW, drain=drain)
    web.ceiling = lambda: 5
    web.ask(vm(1))
    web.until(lambda: web.sent("install"), 5)
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage(web.vms[vm(1)].zone, now, now + 360))
    web.edit(replicas=replicas)
    web.run(15)
    assert (web.names("create"), web.names("delete")) == ([vm(4), vm(5)], [vm(1), vm(5)])


def test_withdrawn_replacement() -> None:
    """A substitute that has taken the place of another VM is deleted if the replacement of that VM is withdrawn."""
    web = ShortFleet(repair=GROW, drain={"timeoutMinutes": 5})
    web.with_substitute(6)
    web.edit(replicas=3)
    web.until(lambda: web.sent("drain"), 15)
    other = next(name for name in web.original if web.vms[name].zone == web.vms[vm(4)].zone)
    web.ask(other)
    web.until(lambda: other in web.names("drain"), 10)
    web.edit(replicas=6)
    web.run(2)
    web.hold(other)
    web.run(15)
    assert set(web.vms) == web.original, web.transcript()


def test_resized_substitute() -> None:
    """A substitute that has stayed for good is not deleted if a person gives it a size above the limit."""
    web = PricedFleet(4)
    web.edit(operations=[RESTART])
    web.until(lambda: web.sent("install"), 5)
    web.edit(operations=None, replicas=4)
    web.converge()
    resize(web, vm(4), LARGE)
    web.run(5)
    assert (web.names("delete"), web.sizes[LARGE]) == ([], 1)


@pytest.mark.parametrize("most", [3, 4])
def test_prices_are_missing(most: int) -> None:
    """While it is unknown whether the limit has room for a substitute, it is kept; then the limit decides."""
    web = ShortFleet(repair=GROW)
    web.with_substitute(6)
    web.limit(most)
    web.services = replace(web.services, prices=None)
    web.run(12)
    assert web.names("create", "delete") == [vm(4)]
    web.services = replace(web.services, prices=PRICES)
    web.run(2)
    assert (web.names("create"), len(web.vms)) == ([vm(4)], most)


@pytest.mark.parametrize("prices", [PRICES, None])
def test_two_successors(prices: Prices | None) -> None:
    """Of two successors of one VM only the later one may be deleted for the limit, and none while a price is missing."""
    web = PricedFleet(4, replicas=4)
    for name in (vm(2), vm(3)):
        web.by_hand(name, TagChange({tags.REPLACES: vm(99)}))
    web.write_tags(web.tags | {tags.COST: web.tags[tags.COST].replace("4", "3", 1)})
    web.edit(replicas=6, limits={"maxHourlyCost": 3})
    web.missing = 3
    web.services = replace(web.services, prices=prices)
    web.run(5)
    assert web.names("delete") == [vm(3)] * bool(prices)


def test_held_vm_in_an_excluded_zone() -> None:
    """No other VM is deleted for the limit in place of a held one whose zone is excluded."""
    web = ShortFleet(repair=GROW)
    lost = web.with_substitute(6)
    web.skip(10)
    web.hold(lost)
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["2"]})
    web.run(15)
    assert web.names("delete") == []


def test_substitute_of_a_substitute() -> None:
    """If the helper of a restart is replaced itself, the new VM gets no place of its own."""
    web = ShortFleet(update=quick(maxSurge=3), drain={"timeoutMinutes": 30})
    web.edit(replicas=6, operations=[RESTART | {"members": [vm(1)]}])
    web.until(lambda: vm(4) in web.serving, 10)
    web.ask(vm(4))
    web.until(lambda: vm(5) in web.vms, 10)
    web.until(lambda: web.sent("restart") and set(web.vms) == web.original, 120)


def test_lost_surplus_keeps_its_money() -> None:
    """No other pool gets the money of a surplus VM in a lost zone, which is not deleted and will return."""
    web = PricedFleet(6, repair=GROW, **pools(a=6, b=0))
    web.missing = 6
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage("2", now, now + 3600))
    web.hold(*web.vms)
    web.edit(**pools(a=4, b=2))
    web.run(8)
    assert (web.sent("create"), "CostLimit" in web.waits) == ([], True)


def test_failed_deletion_adds_no_place() -> None:
    """A VM whose deletion fails gets no place beside a successor that was created for another one, so the rollout ends within the limit."""
    web = PricedFleet(3, update=quick())
    web.missing = 1
    web.edit(NEW, replicas=4)
    web.until(lambda: web.sent("create"))
    other = min(web.vms.keys() - web.disruption_records.keys())
    web.by_hand(vm(4), TagChange({tags.REPLACES: other}))
    web.scenario(failures=(CallFault(Call.DELETE, CallFailure.OUTCOME_UNKNOWN),))
    web.run(90)
    assert web.images == {NEW: 3}


@pytest.mark.parametrize("original", [None, vm(99)])
def test_unlinked_successor_adds_no_place(original: str | None) -> None:
    """A successor whose tag is removed, or names a VM that is gone, is not taken for an added VM, so the rollout ends within the limit."""
    web = PricedFleet(3, update=quick())
    web.missing = 1
    web.edit(NEW, replicas=4)
    web.until(lambda: web.sent("create"))
    web.by_hand(vm(4), TagChange({tags.REPLACES: original}))
    web.run(90)
    assert web.images == {NEW: 3}


def test_spot_successor_opens_no_regular_place() -> None:
    """A leftover Spot successor that would fit gets no place that the mix then gives to the Regular helper of a restart."""
    spot = {"evictionPolicy": "Delete", "baseRegular": 1, "regularPercentageAboveBase": 50}
    web = PricedFleet(2.5, replicas=4, spot=spot, update=quick(), drain={"timeoutMinutes": 1})
    restarted, helper, kept, leftover = sorted(web.vms, key=lambda name: web.vms[name].priority)
    web.by_hand(helper, TagChange({tags.REPLACES: restarted}))
    web.by_hand(leftover, TagChange({tags.REPLACES: kept}))
    web.write_tags(web.tags | {tags.COST: web.tags[tags.COST].replace("=2", "=1")})
    web.limit(1.5)
    web.missing = 2
    web.write_tags(web.tags | {tags.LEAVING: "1a/r"})
    web.run(60)
    assert sorted(one.priority for one in web.vms.values()) == ["Regular", "Spot"]
