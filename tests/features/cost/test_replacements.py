"""A limit never leaves a replaced VM without a successor, and replacements never raise the number of VMs for good."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from controller.core.cost.record import format_record, in_pool
from controller.core.model import tag_values, tags
from controller.core.model.prices import PricedVm
from controller.engine.actions.table import ActionName
from controller.spec.values import Action
from providers.base import Priority
from providers.simulated.world.scenario import CapacityLimit, HealthFault, ZoneOutage
from tests.features.cost.priced import LARGE, OTHER, PRICES, SMALL, PricedFleet
from tests.features.lifecycle.test_lifecycle_cases_templates import resize
from tests.features.lifecycle.test_lifecycle_slot_losses import command
from tests.features.spot_notices.test_noticed_vms import PREEMPT, SpotFleet
from tests.harness.running_fleet import NEW, OLD, pools, quick, template, vm

pytestmark = pytest.mark.slow
SPOT = {"evictionPolicy": "Delete"}
DELETE_FIRST = quick(maxSurge=0, maxUnavailable=1)


def test_more_regular_vms_do_not_fit() -> None:
    """A rollout that deletes first replaces Spot VMs by the Regular ones of a new mix as far as they fit, and else by Spot VMs."""
    web = PricedFleet(1.25, replicas=2, spot=SPOT, update=DELETE_FIRST)
    web.edit(image=NEW, spot={**SPOT, "baseRegular": 2})
    web.converge(40)
    assert web.images == {NEW: 2}
    assert sorted(one.priority for one in web.vms.values()) == [Priority.REGULAR, Priority.SPOT]


def test_spot_has_no_price() -> None:
    """Without prices, a lost Regular VM is replaced by a Regular one, although the mix wants Spot."""
    web = PricedFleet(3)
    web.services = replace(web.services, prices=None)
    web.edit(spot=SPOT, replicas=4)
    web.lose(vm(1))
    web.run(2)
    assert [one.priority for one in web.vms.values()] == 3 * [Priority.REGULAR]


def _other_pool_is_short() -> dict[str, Any]:
    spec = pools(a=2, b=1)
    spec["pools"][1]["template"] = template(NEW)
    return spec


@pytest.mark.parametrize(
    ("before", "after"),
    [({"replicas": 2}, {"replicas": 4, "image": NEW}), (pools(a=1, b=1), _other_pool_is_short())],
    ids=["own-pool", "other-pool"],
)
def test_rollout_below_replicas(before: dict[str, Any], after: dict[str, Any]) -> None:
    """A fleet that the limit keeps below its replicas is updated, and as many VMs as the limit allows serve all the time."""
    web = PricedFleet(2, update=quick(), **before)
    web.floor = lambda pool: 2 if pool is None else 1
    web.edit(**after)
    web.run(20)
    assert (len(web.vms), web.images[NEW]) == (2, 2 if "image" in after else 1)
    assert (web.plan.desired, web.waits) == (web.fleet.replicas, {"CostLimit"})


def test_slot_keeps_its_part() -> None:
    """A new slot does not take the part of one whose VM is still being deleted."""
    web = PricedFleet(2, replicas=2, update=DELETE_FIRST, identity={"keep": ["address"]})
    web.edit(replicas=3)
    web.region.delete_one(web.fleet.ref, vm(1))
    assert (web.one_pass().plan.steps, "CostLimit" in web.waits) == ((), True)
    web.run(5)
    assert sorted(one.tags[tags.SLOT] for one in web.vms.values()) == ["1", "2"]


class _WithSurplus(PricedFleet):
    def ceiling(self) -> int:
        return 16


def test_slot_returns_beside_surplus_ones() -> None:
    """A slot gets its next VM although those of surplus slots, whose deletion is not approved, exceed the limit."""
    web = _WithSurplus(16, replicas=16, identity={"keep": ["address"]})
    web.edit(replicas=1, limits={"maxHourlyCost": 1})
    web.one_pass()
    web.lose(vm(1))
    web.run(5)
    assert (len(web.vms), web.stalled) == (16, "ApprovalNeeded")


def test_resized_surplus_slot_frees_no_part() -> None:
    """A fleet at its limit gets no further VM when a person resizes the locked VM of a surplus slot."""
    web = _WithSurplus(3, identity={"keep": ["address"]})
    web.lock(vm(3))
    web.edit(limits=None)
    web.one_pass()
    web.lose(vm(1))
    web.edit(replicas=2, limits={"maxHourlyCost": 2})
    web.one_pass()
    resize(web, vm(3), OTHER)
    web.run(10)
    assert len(web.vms) == 2


def test_slot_returns_beside_a_locked_one() -> None:
    """A lost VM is replaced above the limit, while the locked VM of a surplus slot keeps its own part."""
    web = _WithSurplus(3, identity={"keep": ["address"]})
    web.lock(vm(3))
    web.edit(replicas=2, limits={"maxHourlyCost": 2})
    web.one_pass()
    web.lose(vm(1))
    web.run(10)
    assert len(web.vms) == 3


def test_partly_recovered_zone() -> None:
    """A VM that stays lost when its zone returns shares one part with its substitute, which has another size."""
    web = PricedFleet(6, replicas=6, repair={"graceMinutes": 2, "zoneLoss": "Grow"})
    web.edit(replicas=7, sizes=[OTHER])
    web.missing = 1
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage("2", now, now + 600))
    web.until(lambda: len(web.serving) == 6 and len(web.vms) == 8)
    web.region.add(HealthFault(min(web.vms.keys() - web.serving)))
    web.run(40)
    assert (len(web.vms), web.waits) == (6, {"CostLimit"})


def test_lost_zone() -> None:
    """A fleet that the limit keeps below its replicas gets one substitute for the VM of a lost zone, and no more."""
    web = PricedFleet(3, repair={"graceMinutes": 2, "zoneLoss": "Grow"})
    web.edit(replicas=6)
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage("2", now, now + 3600))
    web.run(8)
    assert (len(web.serving), web.names("create", "delete")) == (3, [vm(4)])


def test_eviction_notice() -> None:
    """A VM that is about to be evicted gets its successor at once, also below the replicas."""
    web = SpotFleet(replicas=2)
    web.services = replace(web.services, prices=PRICES)
    web.edit(replicas=3, limits={"maxHourlyCost": 0.5})
    web.missing, web.reporting = 2, {vm(2): PREEMPT}
    for _ in range(3):
        web.one_pass()
        web.skip(0.05)
    assert web.names("create") == [vm(3)]


def test_long_record() -> None:
    """A record with too many kinds of VMs is read as it was planned, so it is not written again in each pass."""
    kinds = (in_pool(f"workers-{n}", PricedVm(SMALL, one)) for n in range(20) for one in Priority)
    text = format_record(Counter(kinds))
    assert tag_values.joined(tag_values.with_value({}, tags.COST, text), tags.COST) == text != ""


@pytest.mark.parametrize("surge", [0, 1])
def test_fallback_beyond_the_limit(surge: int) -> None:
    """A Spot VM is kept if its zone has refused Spot and the cost limit forbids a Regular successor."""
    spot = SPOT | {"fallbackToRegular": True}
    web = PricedFleet(1, update=quick(maxSurge=surge, maxUnavailable=1, steps=[]), spot=spot)
    web.scenario(capacity=(CapacityLimit(0, web.vms[vm(1)].zone, priority=Priority.SPOT),))
    for replicas in (4, 3):
        web.edit(replicas=replicas)
        web.converge()
    web.ask(vm(1))
    web.run(15)
    assert vm(1) in web.serving, web.transcript()


def test_limit_allows_one_fallback() -> None:
    """Two marked Spot VMs do not both go first if the cost limit allows only one Regular successor."""
    spot = SPOT | {"fallbackToRegular": True}
    web = PricedFleet(1.5, replicas=6, update=quick(maxSurge=2, steps=[]), spot=spot)
    zone = web.vms[vm(1)].zone
    web.scenario(capacity=(CapacityLimit(0, zone, priority=Priority.SPOT),))
    web.ask(*(name for name, found in web.vms.items() if found.zone == zone))
    web.until(lambda: len(web.sent("create")) >= 6)
    web.run(3)
    web.limit(2.25)
    web.edit(update=quick(maxSurge=0, maxUnavailable=2, steps=[]))
    web.run(40)
    assert (len(web.serving), web.zones[zone]) == (6, 2), web.transcript()


def test_refused_rollout_replaces_no_cheap_vm() -> None:
    """If the successors of some VMs do not fit, the others are not replaced either: they would get the earlier template."""
    spot = {**SPOT, "baseRegular": 1}
    web = PricedFleet(1.5, replicas=3, spot=spot, update=quick(steps=[]))
    web.edit(NEW, spot=None)
    web.run(30)
    assert (web.sent("create", "delete"), web.stalled) == ([], "RolloutStuck")
    assert "with all VMs replaced, the cost would be 3 USD an hour" in web.said


def test_revert_ends_beside_refused_successors() -> None:
    """A VM with an abandoned image is replaced, although the successors of other VMs do not fit: there is no earlier template."""
    web = PricedFleet(1.5, replicas=3, spot={**SPOT, "baseRegular": 1}, update=quick(steps=[]))
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.edit(OLD, spot=None)
    web.until(lambda: web.images == {OLD: 3})


def test_lock_during_the_drain_of_a_slot() -> None:
    """A surplus slot that is locked late takes no part from the slots that a rollout empties."""
    web = _WithSurplus(
        3, identity={"keep": ["address"]}, update=DELETE_FIRST, drain={"timeoutMinutes": 5}
    )
    web.edit(replicas=2, limits={"maxHourlyCost": 2})
    web.run(2)
    web.lock(vm(3))
    web.run(10)
    web.edit("2.0.0")
    web.run(70)
    assert web.serving == {vm(3), vm(4), vm(5)}


def test_surplus_slot_gets_no_larger_successor() -> None:
    """A rollout to a larger size fits, because the locked VM of a surplus slot stays small."""
    web = _WithSurplus(5, identity={"keep": ["address"]}, update=DELETE_FIRST)
    web.lock(vm(3))
    web.edit(replicas=2, sizes=[LARGE])
    web.run(30)
    assert web.sizes == {LARGE: 2, SMALL: 1}


def test_unaffordable_request_keeps_no_cancelled_drain() -> None:
    """A voter whose requested replacement waits for a higher limit serves again when a person cancels its drain."""
    web = PricedFleet(3, replicas=3, quorum={}, drain={"timeoutMinutes": 1})
    web.floor = lambda _: 2
    web.ask(vm(1), action=Action.DRAIN)
    web.run(5)
    web.edit(replicas=5)
    web.ask(vm(1))
    web.run(5)
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    web.run(5)
    assert (web.kinds(vm(1)), web.stalled) == (["drain", "restore"], "CostLimit")
