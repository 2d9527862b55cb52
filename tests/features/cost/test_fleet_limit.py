"""``limits.maxHourlyCost``: what would cost more is blocked, and nothing is deleted for it."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.cost.record import parse_record
from controller.core.later_steps import with_later_steps
from controller.core.model import tags
from providers.operations import PowerOperation, SingleDelete, TagChange
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
)
from tests.features.cost.priced import LARGE, OTHER, PRICES, SMALL, UNPRICED, PricedFleet
from tests.features.lifecycle.test_adopted_vms import create_by_hand
from tests.harness.running_fleet import NEW, pools, quick, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale

pytestmark = pytest.mark.slow
WAYS = {
    "surge": {"update": quick()},
    "delete-first": {"update": quick(maxSurge=0, maxUnavailable=1)},
    "slots": {"update": quick(maxSurge=0, maxUnavailable=1), "identity": {"keep": ["address"]}},
}
SLOTS = {"identity": {"keep": ["address"]}}
each_way = pytest.mark.parametrize("way", WAYS.values(), ids=WAYS)


def test_growth() -> None:
    """A fleet grows to exactly its limit, evenly over the zones, and to its replicas when the limit is removed."""
    web = PricedFleet(6)
    web.edit(replicas=9)
    web.run(8)
    assert (web.zones, web.stalled) == ({"1": 2, "2": 2, "3": 2}, "CostLimit")
    assert [one.detail for one in web.plan.blocked] == 3 * [
        f"one more Regular VM of {SMALL}: the cost would be 7 USD an hour, and limits.maxHourlyCost is 6"
    ]
    web.edit(limits=None)
    web.converge()
    assert (len(web.vms), tags.COST in web.tags) == (9, False)


def test_cheaper_size() -> None:
    """If the preferred size exceeds the limit, the next one that fits is used, and the plan says why."""
    web = PricedFleet(5, replicas=2, sizes=[LARGE, SMALL])
    web.edit(replicas=3)
    assert web.one_pass().plan.creates[0].why.endswith(f"; a cost limit does not allow {LARGE}")
    web.converge()
    assert web.sizes == {LARGE: 2, SMALL: 1}


@pytest.mark.parametrize("has_prices", [True, False])
def test_lost_vm(has_prices: bool) -> None:
    """Above its limit or without prices a fleet does not grow or shrink, and a new process replaces a lost VM."""
    web = PricedFleet(1 if has_prices else 100)
    web.services = web.services if has_prices else replace(web.services, prices=None)
    web.edit(replicas=5)
    web.lose(vm(2))
    web.new_process()
    web.run(8)
    assert (len(web.serving), web.names("create", "delete")) == (3, [vm(4)])
    assert ("no usable price file" in web.plan.blocked[0].detail) is not has_prices


def test_lost_vm_of_a_later_pool() -> None:
    """A pool that waits to grow does not take what the lost VM of another pool has cost."""
    web = PricedFleet(2, **pools(a=1, b=1))
    web.edit(**pools(a=2, b=1))
    web.lose(vm(2))
    web.run(5)
    assert sorted(one.tags[tags.POOL] for one in web.vms.values()) == ["a", "b"]


def test_size_without_a_price() -> None:
    """A size without a price is not created, and the plan names it."""
    web = PricedFleet(100)
    web.edit(sizes=[UNPRICED, SMALL], replicas=4)
    web.converge()
    assert web.sizes == {SMALL: 4}
    web.edit(sizes=[UNPRICED], replicas=5)
    web.one_pass()
    assert (
        f"has no Regular price for {UNPRICED.lower()} in westeurope" in web.plan.blocked[0].detail
    )


@each_way
def test_rollout_at_the_same_price(way: dict[str, Any]) -> None:
    """A fleet above its limit gets a new image and another size of the same price."""
    web = PricedFleet(2, **way)
    web.edit(image=NEW, sizes=[OTHER])
    web.converge()
    assert (web.images, web.sizes) == ({NEW: 3}, {OTHER: 3})


@each_way
def test_rollout_to_a_larger_size(way: dict[str, Any]) -> None:
    """No VM is deleted or created, also in the forecast, until the limit has room for all larger ones."""
    web = PricedFleet(5, **way)
    web.edit(sizes=[LARGE])
    web.run(40)
    assert (web.requests, "CostLimit" in web.waits, web.stalled) == ([], True, "RolloutStuck")
    assert "with all VMs replaced, the cost would be 6 USD an hour" in web.said
    assert not with_later_steps(web.fleet, web.last.observed, web.last.memory, web.plan).later
    web.limit(6)
    web.converge()
    assert web.sizes == {LARGE: 3}


@each_way
def test_lost_vm_in_a_blocked_rollout(way: dict[str, Any]) -> None:
    """While the limit blocks a rollout to a larger size, a lost VM gets the size that it had."""
    web = PricedFleet(3, **way)
    web.edit(sizes=[LARGE])
    web.lose(vm(2))
    web.run(8)
    assert (web.sizes, web.sent("delete")) == ({SMALL: 3}, [])


@pytest.mark.parametrize("way", [{}, SLOTS], ids=["plain", "slots"])
def test_lost_vm_whose_size_was_removed(way: dict[str, Any]) -> None:
    """A lost VM gets a more expensive size only if that fits, also while the limit blocks it for the others."""
    web = PricedFleet(3, **way)
    web.edit(sizes=[LARGE])
    web.lose(vm(2))
    web.run(6)
    assert (web.sent("create", "delete"), "CostLimit" in web.waits) == ([], True)
    web.limit(4)
    web.run(10)
    assert (web.sizes, web.sent("delete")) == ({SMALL: 2, LARGE: 1}, [])


def test_never_created_vm_whose_size_was_removed() -> None:
    """A VM that was allowed and found no capacity does not get a size that exceeds the limit."""
    web = PricedFleet(4)
    web.scenario(capacity=(CapacityLimit(instances=3, size=SMALL),))
    web.edit(replicas=4)
    web.one_pass()
    web.edit(sizes=[LARGE])
    web.run(15)
    assert (web.sizes, "CostLimit" in web.waits) == ({SMALL: 3}, True)


def test_broken_vm_whose_size_was_removed() -> None:
    """A repair that deletes first keeps an unhealthy VM until its more expensive successor fits."""
    repair = {"graceMinutes": 2, "actions": ["Replace"]}
    web = PricedFleet(3, repair=repair, **SLOTS)
    web.edit(sizes=[LARGE])
    web.region.make_unhealthy(vm(2))
    web.run(12)
    assert web.sent("create", "delete") == []
    web.limit(4)
    web.until(lambda: web.sizes == {SMALL: 2, LARGE: 1}, 15)


def test_rollback_to_a_larger_size() -> None:
    """A rollback returns to the earlier size, also above the limit."""
    web = PricedFleet(6, sizes=[LARGE], update=quick())
    web.edit(sizes=[SMALL])
    web.converge()
    web.limit(3)
    web.command("undo")
    web.until(lambda: web.sizes == {LARGE: 3}, 30)


@pytest.mark.parametrize("quota", [6, 100])
def test_no_room_is_made(quota: int) -> None:
    """The VMs of a pool stay if those of the pool in its place cost too much, also when these lack quota."""
    old, new = pools(a=3), pools(a=0, b=3)
    new["pools"][1]["sizes"] = [LARGE]
    web = PricedFleet(3, **old)
    web.scenario(quotas={"cores": quota})
    web.edit(**new)
    web.run(20)
    assert (web.requests, "CostLimit" in web.waits) == ([], True)


def test_pool_in_place_of_another() -> None:
    """At its limit, a fleet moves to another pool of the same price."""
    web = PricedFleet(3, **pools(a=3), update={"maxSurge": 3})
    web.edit(**pools(a=0, b=3))
    web.converge()
    assert {one.tags[tags.POOL] for one in web.vms.values()} == {"b"}


def test_unapproved_removal_frees_no_money() -> None:
    """At its limit, a fleet gets the VMs of another pool only when the removal of the old one is approved."""
    web = PricedFleet(11, **pools(a=11, b=0), update={"maxSurge": 11})
    web.edit(**pools(a=0, b=11))
    web.run(3)
    assert (web.sent("create", "delete"), web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.converge()
    assert [one.tags[tags.POOL] for one in web.vms.values()] == ["b"] * 11


def test_held_vm_frees_no_money() -> None:
    """At its limit, a fleet gets no VM in another pool for one that a hold keeps, until the hold ends."""
    web = PricedFleet(3, **pools(a=3, b=0), update={"maxSurge": 3})
    web.hold(vm(1))
    web.edit(**pools(a=0, b=3))
    web.run(15)
    assert (web.serving_by_pool()["b"], len(web.vms)) == (2, 3)
    web.hold(vm(1), value=None)
    web.converge()
    assert web.serving_by_pool()["b"] == len(web.vms) == 3


def test_returning_demand_stays_within_the_limit() -> None:
    """A pool gets the money of one whose count has fallen only when those VMs are gone, because the count may rise again."""
    spec = pools(a=3, b=1)
    web = ScalingFleet(**spec, drain={"timeoutMinutes": 10})
    web.services = replace(web.services, prices=PRICES)
    web.edit(limits={"maxHourlyCost": 4})
    web.one_pass()
    web.scale(1)
    spec["pools"][1]["replicas"] = 3
    web.edit(**spec)
    web.missing = 4
    web.run(3)
    web.scale(None)
    web.run(10)
    assert (web.sent("create", "delete"), len(web.serving)) == ([], 4)
    web.scale(1)
    web.until(lambda: web.serving_by_pool()["b"] == len(web.vms) - 1 == 3, 30)


def test_surplus_substitute_frees_no_money() -> None:
    """A VM that is surplus by lower demand stands in for one that is restarted. No other pool gets its money meanwhile."""
    spec = pools(a=3, b=1)
    web = ScalingFleet(**spec, drain={"timeoutMinutes": 10}, update=quick(maxSurge=1))
    web.services, web.missing = replace(web.services, prices=PRICES), 2
    web.edit(limits={"maxHourlyCost": 4})
    web.one_pass()
    spec["pools"][1]["replicas"] = 2
    web.edit(**spec, operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    web.one_pass()
    web.scale(2)
    web.run(5)
    web.scale(None)
    web.run(30)
    assert (web.names("restart"), web.serving_by_pool()["b"]) == ([vm(1)], 1)


def test_substitute_keeps_no_second_part() -> None:
    """A VM and the substitute that was created for it have one part, so another pool gets the part of a deleted VM."""
    spec = pools(a=3, b=1)
    del spec["pools"][0]["replicas"]
    spec["pools"][0]["autoscale"] = autoscale(most=3, stabilizationMinutes=1, warm={"members": 1})
    web = ScalingFleet(3, **spec, drain={"timeoutMinutes": 60}, update=quick(maxSurge=1))
    web.services, web.missing = replace(web.services, prices=PRICES), 2
    web.edit(limits={"maxHourlyCost": 4})
    web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("drain"))
    web.needs = 2
    web.until(lambda: web.plan.desired == 3, 30)
    web.by_hand(vm(2), SingleDelete())
    web.run(3)
    spec["pools"][1]["replicas"] = 2
    web.edit(**spec)
    web.run(5)
    assert parse_record(web.tags[tags.COST]).total() == 4
    assert web.serving_by_pool()["b"] == 2


def test_last_surplus_vm_frees_its_money() -> None:
    """A pool whose count falls to 0 loses the only VM of the fleet, and another pool then gets its money."""
    spec = pools(a=1, b=0)
    web = ScalingFleet(**spec)
    web.services, web.missing = replace(web.services, prices=PRICES), 1
    web.edit(limits={"maxHourlyCost": 1})
    web.one_pass()
    web.scale(0)
    spec["pools"][1]["replicas"] = 1
    web.edit(**spec)
    web.converge(15)
    assert [request.kind for request in web.sent("create", "delete")] == ["delete", "create"]


def test_warm_vms() -> None:
    """Autoscaling starts only as many warm VMs as the limit allows."""
    web = ScalingFleet(2, autoscale=autoscale(warm={"members": 3}))
    web.until(lambda: len(web.deallocated) == 3)
    web.services = replace(web.services, prices=PRICES)
    web.edit(limits={"maxHourlyCost": 3})
    web.forget()
    web.needs = 5
    web.run(10)
    assert (len(web.serving), len(web.sent("start")), web.sent("create", "delete")) == (3, 1, [])
    assert "CostLimit" in web.waits


@pytest.mark.parametrize("drain", [None, {"timeoutMinutes": 8}], ids=["installed", "drained"])
def test_new_warm_vm_keeps_its_money(drain: dict[str, int] | None) -> None:
    """No other pool gets the money of a new warm VM while that runs, because its own pool may still take it."""
    spec = pools(a=2, b=0)
    first, second = spec["pools"]
    del first["replicas"]
    first["autoscale"] = autoscale()
    web = ScalingFleet(2, drain=drain, **spec)
    web.services, web.missing = replace(web.services, prices=PRICES), 2
    first["autoscale"] = autoscale(warm={"members": 1})
    web.edit(limits={"maxHourlyCost": 3}, **spec)
    web.until(lambda: web.disruption_records if drain else web.sent("create"))
    second["replicas"] = 1
    web.edit(**spec)
    web.one_pass()
    first["autoscale"] = autoscale(3, 3)
    web.edit(**spec)
    web.run(10)
    assert (web.serving, len(web.sent("create"))) == ({vm(1), vm(2), vm(3)}, 1)


def test_warm_vm_takes_no_other_place() -> None:
    """A warm VM is not created with the money of another pool, whose VM has lost its tags."""
    spec = pools(a=2, b=1)
    first = spec["pools"][0]
    del first["replicas"]
    first["autoscale"] = autoscale()
    web = ScalingFleet(2, **spec)
    web.services = replace(web.services, prices=PRICES)
    web.edit(limits={"maxHourlyCost": 3})
    web.one_pass()
    web.by_hand(vm(3), TagChange({tags.OWNER: None}))
    first["autoscale"] = autoscale(warm={"members": 1})
    web.edit(**spec)
    web.run(3)
    assert (web.sent("create"), web.waits) == ([], {"UnknownMember", "CostLimit"})


def _with_two_sizes(first: int, second: int, size: str = OTHER) -> dict[str, Any]:
    spec = pools(a=first, b=second)
    spec["pools"][1]["sizes"] = [size]
    return spec


def test_untagged_surplus_vm_keeps_its_part() -> None:
    """A VM that has lost its tags keeps its money while its pool wants none, so another pool cannot spend it."""
    web = PricedFleet(2, **_with_two_sizes(1, 1))
    web.by_hand(vm(2), TagChange({tags.OWNER: None}))
    web.edit(**_with_two_sizes(1, 0))
    web.run(3)
    web.edit(**_with_two_sizes(2, 1))
    web.run(5)
    assert (web.sent("create"), web.waits) == ([], {"UnknownMember", "CostLimit"})


@pytest.mark.parametrize("size", [OTHER, LARGE], ids=["at-the-limit", "above-it"])
def test_untagged_vm_counts_without_record(size: str) -> None:
    """A VM that loses its tags together with the scale set keeps its money from a pool that the limit keeps small."""
    web = PricedFleet(2, **_with_two_sizes(1, 1, size))
    web.edit(**_with_two_sizes(2, 1, size))
    web.run(3)
    web.by_hand(vm(2), TagChange({tags.OWNER: None}))
    web.write_tags({name: value for name, value in web.tags.items() if name != tags.COST})
    web.run(5)
    assert (web.sent("create"), web.waits) == ([], {"UnknownMember", "CostLimit"})


def test_untagged_vm_of_renamed_pool_counts_once() -> None:
    """A renamed pool grows up to the limit beside a VM without its tags."""
    web = PricedFleet(3, **pools(blue=2))
    web.by_hand(vm(2), TagChange({tags.OWNER: None}))
    web.edit(**pools(front=2))
    web.run(5)
    web.edit(**pools(front=3))
    web.run(8)
    assert len(web.vms) == 3


def test_raised_limit_covers_untagged_vm() -> None:
    """A VM without its tags that was above the first limit counts once when the limit is raised."""
    web = PricedFleet(3, **_with_two_sizes(1, 1, LARGE))
    web.by_hand(vm(2), TagChange({tags.OWNER: None}))
    web.edit(limits=None)
    web.run(3)
    web.limit(2)
    web.run(3)
    web.limit(5)
    web.edit(pools=_with_two_sizes(3, 1, LARGE)["pools"][::-1])
    web.run(8)
    assert len(web.vms) == 4


@pytest.mark.parametrize("name", ["b", "renamed"])
def test_untagged_vm_pays_for_no_other(name: str) -> None:
    """A pool that grows does not spend the part of its VM without tags on a new one."""
    web = PricedFleet(4, **_with_two_sizes(2, 1, LARGE))
    web.by_hand(vm(3), TagChange({tags.OWNER: None}))
    small, large = _with_two_sizes(1, 2, LARGE)["pools"]
    web.edit(pools=[small, large | {"name": name}])
    web.run(10)
    assert web.sent("create") == []


def test_untagged_vm_takes_no_foreign_vacancy() -> None:
    """A lost VM is replaced although another pool has a VM without its tags that is above a new limit."""
    web = PricedFleet(4, **pools(a=2, b=2))
    web.edit(limits=None)
    web.run(3)
    web.by_hand(vm(4), TagChange({tags.OWNER: None}))
    web.limit(3)
    web.run(3)
    web.lose(vm(1))
    web.run(10)
    assert web.names("create") == [vm(5)]


@pytest.mark.parametrize(("bare", "asked"), [(1, 2), (1, 4), (4, 1)])
def test_untagged_vm_costs_no_working_vm(bare: int, asked: int) -> None:
    """Without a surge, no VM is deleted while one without its tags is above the limit and would take its part."""
    web = PricedFleet(4, **pools(a=2, b=2), update=quick(maxSurge=0, maxUnavailable=1))
    web.edit(limits=None)
    web.run(3)
    web.by_hand(vm(bare), TagChange(dict.fromkeys(web.vms[vm(bare)].tags)))
    web.limit(3)
    web.run(3)
    web.ask(vm(asked))
    web.run(10)
    assert (web.sent("delete"), web.stalled) == ([], "UnknownMember")


def _saving_beside_untagged_vm() -> PricedFleet:
    """Return a fleet without a surge that is above its limit by a VM without tags, and whose other pool gets a cheaper size."""
    large = [pool | {"sizes": [LARGE]} for pool in pools(a=2, b=2)["pools"]]
    web = PricedFleet(8, **pools() | {"pools": large}, update=quick(maxSurge=0, maxUnavailable=2))
    web.edit(limits=None)
    web.run(3)
    web.by_hand(vm(1), TagChange(dict.fromkeys(web.vms[vm(1)].tags)))
    web.limit(7)
    web.run(3)
    web.edit(pools=[large[0], large[1] | {"sizes": [SMALL]}])
    return web


def test_untagged_vm_delays_no_saving() -> None:
    """Without a surge, VMs get a cheaper size that fits the limit beside a VM without its tags that is above it."""
    web = _saving_beside_untagged_vm()
    web.run(30)
    assert [found.size for found in web.vms.values()] == [LARGE, LARGE, SMALL, SMALL]


@pytest.mark.parametrize("command", ["pause", "undo"])
def test_halted_saving_costs_no_working_vm(command: str) -> None:
    """If that rollout is halted, a successor would get the earlier size, which does not fit, so no VM is deleted on request."""
    web = _saving_beside_untagged_vm()
    web.command(command)
    web.run(5)
    web.ask(vm(4))
    web.run(10)
    assert web.sent("delete") == []


def test_untagged_vm_delays_no_slot() -> None:
    """A slot gets a new VM on request, although the VM of a removed slot has no tags and is above the limit."""
    web = PricedFleet(4, replicas=4, identity={"keep": ["address"]}, update=quick(maxUnavailable=1))
    web.edit(limits=None)
    web.run(3)
    web.by_hand(vm(4), TagChange(dict.fromkeys(web.vms[vm(4)].tags)))
    web.limit(3)
    web.edit(replicas=3)
    web.run(3)
    web.ask(vm(2))
    web.run(10)
    assert (web.names("delete"), web.names("create")) == ([vm(2)], [vm(5)])


def test_untagged_surplus_slot_holds_no_vacancy() -> None:
    """A slot gets a new VM at the limit, although the VM of a removed slot has lost its tags."""
    web = PricedFleet(4, replicas=4, identity={"keep": ["address"]})
    web.by_hand(vm(4), TagChange({tags.OWNER: None}))
    web.limit(3)
    web.edit(replicas=3)
    web.run(3)
    web.lose(vm(1))
    web.run(10)
    assert web.names("create") == [vm(5)]


def test_part_follows_vm_without_any_tags() -> None:
    """A fleet at its limit creates nothing when a VM without any tags counts towards a pool that grows."""
    web = PricedFleet(4, **pools(a=2, b=2))
    web.by_hand(vm(1), TagChange(dict.fromkeys(web.vms[vm(1)].tags)))
    web.run(3)
    web.edit(**pools(a=2, b=4))
    web.run(10)
    assert web.sent("create") == []


def test_untagged_leftover_raises_no_limit() -> None:
    """A VM without its tags that is above a new limit leaves no place behind when a person deletes it."""
    web = PricedFleet(3)
    web.by_hand(vm(3), TagChange({tags.OWNER: None}))
    web.edit(limits=None)
    web.run(3)
    web.limit(2)
    web.run(3)
    web.lose(vm(3))
    web.run(10)
    assert (web.sent("create"), web.waits) == ([], {"CostLimit"})


@pytest.mark.parametrize("limit", [2, 3])
def test_failed_warm_vms_keep_no_money(limit: int) -> None:
    """Warm VMs whose requests have failed are requested again only as far as a lowered limit allows."""
    web = ScalingFleet(2, autoscale=autoscale())
    web.services = replace(web.services, prices=PRICES)
    web.scenario(failures=(CallFault(Call.CREATE, CallFailure.SERVER_ERROR, times=2),))
    web.edit(autoscale=autoscale(warm={"members": 2}), limits={"maxHourlyCost": 4})
    web.one_pass()
    web.scenario(failures=())
    web.edit(limits={"maxHourlyCost": limit})
    web.new_process()
    web.run(1)
    assert len(web.vms) == limit
    assert "CostLimit" in web.waits


def test_broken_warm_vm_counts() -> None:
    """A warm VM that never serves is billed and later becomes a member, so no other VM is created with its money."""
    web = ScalingFleet(2, autoscale=autoscale())
    web.services = replace(web.services, prices=PRICES)
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW, autoscale=autoscale(warm={"members": 1}), limits={"maxHourlyCost": 3})
    web.run(3)
    web.skip(40)
    web.edit(autoscale=autoscale(4, warm={"members": 1}))
    web.run(3)
    assert web.stalled == "CostLimit"
    web.skip(6 * 60)
    web.run(3)
    assert set(web.vms) == {vm(1), vm(2), vm(3)}


def test_spot_fallback() -> None:
    """An evicted Spot VM is not replaced by a Regular one that exceeds the limit."""
    web = PricedFleet(1, spot={"evictionPolicy": "Delete", "fallbackToRegular": True})
    web.scenario(quotas={"lowPriorityCores": 0})
    web.evict(vm(1))
    web.run(8)
    assert (len(web.serving), web.sent("create"), "CostLimit" in web.waits) == (2, [], True)
    web.limit(1.5)
    web.until(lambda: len(web.serving) == 3, 10)


def test_lost_record_during_a_surge() -> None:
    """If the scale set loses its tags, a VM that only stands in for another does not become room for a pool that waits."""
    web = PricedFleet(2, update=quick(), **pools(a=2, b=0))
    web.missing = 1
    web.edit(**pools(a=2, b=1))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: len(web.vms) == 3)
    web.write_tags({name: text for name, text in web.tags.items() if name != tags.COST})
    web.run(60)
    assert [one.tags[tags.POOL] for one in web.vms.values()] == ["a", "a"]


def test_lost_record_with_a_failed_successor() -> None:
    """If the scale set loses its tags, a successor whose creation has failed does not become room above the limit."""
    web = PricedFleet(3, update=quick())
    web.missing = 1
    web.edit(replicas=4)
    web.scenario(capacity=(CapacityLimit(instances=3),))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.skip(3)
    web.write_tags({name: text for name, text in web.tags.items() if name != tags.COST})
    web.scenario(capacity=())
    web.run(45)
    assert web.images == {NEW: 3}


def test_scale_in_moves_at_the_limit() -> None:
    """Five voters in two zones become three in three under a limit for three, and the move is not recorded as growth."""
    web = PricedFleet(
        3, replicas=5, quorum={}, update={"maxSurge": 2}, placement={"zones": ["1", "2"]}
    )
    web.edit(replicas=3, placement={"zones": ["1", "2", "3"]})
    web.until(lambda: web.sent("create"), 10)
    assert web.tags[tags.COST].endswith("=3")
    web.converge(20)
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_failed_adoption_leaves_no_room() -> None:
    """A VM gets its part of the limit only when it is adopted, so no other VM is created for one that never was."""
    web = PricedFleet(3)
    create_by_hand(web, "anna", "1", {})
    web.edit(replicas=4, adopt=["anna"])
    assert tags.COST not in dict(web.preview().plan.records)
    web.run(3)
    assert web.tags[tags.COST].endswith("=4")


def test_adoption_does_not_stall_rollout() -> None:
    """The VM that a fleet at its limit has just adopted is not taken for a missing one, so the rollout is never stalled."""
    web = PricedFleet(3, **WAYS["delete-first"])
    create_by_hand(web, "anna", "1", {})
    web.edit(NEW, replicas=4, adopt=["anna"])
    web.until(lambda: web.stalled or web.sent("delete"))
    assert not web.stalled


def test_adoption_during_a_replacement() -> None:
    """A VM that is adopted at the limit does not take the part of one that is being replaced, so the rollout ends with all VMs."""
    web = PricedFleet(3, **WAYS["surge"])
    web.missing = 1
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    create_by_hand(web, "anna", "1", {})
    web.edit(replicas=4, adopt=["anna"])
    web.run(40)
    assert (web.images, web.stalled) == ({NEW: 4}, None)


@pytest.mark.parametrize("has_successor", [False, True])
def test_later_adoption_leaves_no_vacancy(*, has_successor: bool) -> None:
    """VMs that are adopted above the limit get their parts in their own pools, so the pool of an earlier one does not grow."""
    web = PricedFleet(1, **pools(a=0, b=1))
    create_by_hand(web, "anna", "1", {})
    web.edit(**pools(a=0, b=2), adopt=["anna"])
    web.run(3)
    web.missing = 3  # The limit keeps the fleet below its count.
    if has_successor:
        web.edit(drain={"timeoutMinutes": 60})
        web.ask(vm(1))
        web.until(lambda: vm(2) in web.serving)
        web.forget()
    create_by_hand(web, "bert", "3", {})
    create_by_hand(web, "carl", "2", {})
    web.edit(**pools(a=1, b=3), adopt=["anna", "bert", "carl"])
    web.until(lambda: tags.OWNER in web.vms["carl"].tags)
    web.edit(**pools(a=1, b=4))
    web.run(90 if has_successor else 3)
    assert not web.sent("create")


def test_frozen_surplus_keeps_its_money() -> None:
    """A frozen fleet deletes nothing, so a pool does not grow with the money of the VMs that an edit takes from another."""
    spec = pools(a=3, b=0)
    web = ScalingFleet(2, **spec)
    web.services, web.missing = replace(web.services, prices=PRICES), 3
    web.edit(limits={"maxHourlyCost": 3})
    web.one_pass()
    first, second = spec["pools"]
    del second["replicas"]
    first["replicas"], second["autoscale"] = 1, autoscale()
    web.edit(**spec)
    web.fleet = replace(web.fleet, is_frozen=True)
    web.run(3)
    assert (web.sent("create", "delete"), "CostLimit" in web.waits) == ([], True)


def test_successor_takes_no_place() -> None:
    """A replacement ends if the limit has room for its Spot successor, but not for the Regular VM that the pool lacks."""
    spot = {"evictionPolicy": "Delete", "baseRegular": 1, "regularPercentageAboveBase": 50}
    web = PricedFleet(1.5, replicas=2, spot=spot)
    web.missing = 1
    web.edit(replicas=3)
    web.ask(vm(2))
    web.run(20)
    assert (web.serving, web.stalled) == ({vm(1), vm(3)}, "CostLimit")


def test_cheap_successor_opens_no_place() -> None:
    """After an undo, a Spot successor that would fit gives its place to no Regular one that does not."""
    spot = {"evictionPolicy": "Delete", "baseRegular": 1, "regularPercentageAboveBase": 50}
    web = PricedFleet(2, replicas=2, spot=spot, update=quick(maxSurge=2, steps=[]))
    web.missing = 1
    web.edit(NEW, replicas=3)
    web.until(lambda: web.images[NEW] == 2)
    web.command("undo")
    web.run(30)
    assert web.serving == {vm(1), vm(2)}


@pytest.mark.parametrize("is_new", [True, False], ids=["just requested", "older"])
def test_name_requested_for_two_pools(is_new: bool) -> None:
    """If a new VM turns up in another pool than was recorded, it takes the part of that pool. An older one takes none."""
    web = PricedFleet(4, **pools(a=2, b=1))
    web.missing = 9
    web.edit(**pools(a=2, b=2))
    web.one_pass()
    if not is_new:
        web.converge()
    web.by_hand(vm(4), TagChange({tags.POOL: "a"}))
    web.edit(**pools(a=3, b=2))
    web.new_process()
    web.run(15)
    assert (len(web.vms), web.stalled) == ((4, "CostLimit") if is_new else (5, None))


def test_started_warm_vm_takes_no_vacancy() -> None:
    """A warm VM that a person starts beside a successor does not cost another pool the VM that it has lost."""
    spec = pools(a=2, b=2)
    del spec["pools"][0]["replicas"]
    spec["pools"][0]["autoscale"] = autoscale(2, 5, warm={"members": 1})
    spec["pools"][1]["sizes"] = [LARGE]
    web = ScalingFleet(2, update=quick(maxSurge=2), **spec)
    web.missing = 9
    web.until(lambda: web.deallocated)
    web.run(5)
    web.services = replace(web.services, prices=PRICES)
    web.edit(limits={"maxHourlyCost": 5})
    web.one_pass()
    (warm,) = web.deallocated
    of_pool = {
        record.tags[tags.POOL]: name for name, record in web.vms.items() if name in web.serving
    }
    web.forget()
    web.ask(of_pool["a"])
    web.until(lambda: web.sent("create"))
    web.region.delete_one(web.fleet.ref, of_pool["b"])
    web.by_hand(warm, PowerOperation.START)
    web.skip(3)
    web.needs = 3
    web.run(30)
    assert web.serving_by_pool()["b"] == 2


@pytest.mark.parametrize(("lowered", "drains"), [(4, True), (3, True), (3, False)])
def test_withdrawn_scale_in_costs_no_successor(lowered: int, *, drains: bool) -> None:
    """Above its limit, a fleet keeps its size if a scale-in is withdrawn while another VM is being replaced."""
    web = PricedFleet(2, replicas=5, drain={"timeoutMinutes": 30} if drains else None)
    web.missing = 2
    web.ask(vm(5))
    web.edit(replicas=lowered)
    calls = () if drains else (Call.DELETE, Call.OPERATE)
    web.scenario(failures=tuple(CallFault(one, CallFailure.TRANSIENT, times=9) for one in calls))
    web.one_pass()
    web.scenario(failures=())
    web.edit(replicas=5)
    web.run(60)
    assert (web.names("delete"), len(web.vms)) == ([vm(5)], 5)


def test_withdrawn_scale_in_beside_a_vacancy() -> None:
    """A vacancy in another pool does not cost a replaced VM its successor when a scale-in is withdrawn."""
    web = PricedFleet(2, **pools(a=4, b=2), drain={"timeoutMinutes": 30})
    web.missing = 2
    web.ask(vm(4))
    web.edit(**pools(a=3, b=2))
    web.one_pass()
    web.region.delete_one(web.fleet.ref, vm(5))
    web.skip(3)
    web.edit(**pools(a=4, b=2))
    web.run(90)
    assert (len(web.vms), web.stalled) == (6, None)
