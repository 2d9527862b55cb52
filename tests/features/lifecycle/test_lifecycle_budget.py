"""Surge, floor and budget: how many VMs are replaced at a time, and which."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import replace

import pytest

from controller.core.model.hooks import HookResult
from controller.core.model.tags import LEAVING, REPLACES
from controller.engine.reconciler import apply_plan
from providers.base import Health, PowerOperation
from providers.simulated.world.scenario import BadTemplate, ForeignInstance
from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, template, vm
from tests.harness.tangled_fleet import set_health
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow

FAMILY = "standardDSv5Family"
SPOT = {"evictionPolicy": "Delete"}
ALL_AT_ONCE = [{"members": "100%", "bakeMinutes": 0}]
BUSY = {"consul": HookResult.PENDING}
DRAIN = {"hooks": ["consul"], "timeoutMinutes": 30}


def skew(zones: Counter[str | None]) -> int:
    counts = [zones[one] for one in "123"]
    return max(counts) - min(counts)


@pytest.mark.slow
def test_surge_vm_is_no_excess() -> None:
    """L2: while the old VM drains, the additional one is neither scaled in nor counted as overshoot."""
    web = RunningFleet(BUSY, replicas=1, drain=DRAIN, limits={"overshoot": 1})
    web.ask(vm(1))
    web.run(10)
    assert list(web.vms) == [vm(1), vm(2)]
    assert not any(one.report.plan.overshoot_frozen for one in web.passes)
    assert web.waits == {"Draining"}


def test_guard_needs_mark_for_surge() -> None:
    """L3: a plan that creates a VM above ``replicas`` is executed only if its observation shows the disruption record."""
    web = RunningFleet()
    web.ask(vm(1))
    web.until(lambda: web.disruption_records)
    planned, clock = web.preview(), web.region.clock
    unmarked = {name: value for name, value in web.tags.items() if name != LEAVING}
    scale_set = replace(planned.observed.scale_set, tags=unmarked)
    forged = replace(planned, observed=replace(planned.observed, scale_set=scale_set))
    assert asyncio.run(apply_plan(web.fleet, forged, web.provider, clock)).violations
    assert web.requests == []
    assert not asyncio.run(apply_plan(web.fleet, planned, web.provider, clock)).violations
    assert web.names("create") == [vm(4)]


@pytest.mark.slow
def test_old_vm_goes_first_without_surge() -> None:
    """L4, L10: with ``maxSurge: 0`` each VM is marked in one pass, deleted in a later one, and only then replaced."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1))
    web.edit(NEW)
    web.converge()
    assert [one.kind for one in web.sent("create", "delete")] == ["delete", "create"] * 3
    for deletion in web.sent("delete"):
        marked = next(one for one in web.passes if deletion.name in one.disruption_records)
        assert marked.minute < deletion.minute
    assert web.images == {NEW: 3}


@pytest.mark.parametrize(("unavailable", "lowest"), [(0, 6), (1, 5), ("50%", 3)])
@pytest.mark.slow
def test_floor_of_pools_and_fleet(unavailable: int | str, lowest: int) -> None:
    """L7: a number limits the missing VMs of the whole fleet, a percentage those of each pool."""
    update = quick(maxSurge=1, maxUnavailable=unavailable, steps=ALL_AT_ONCE)
    web = RunningFleet(update=update, **pools(a=2, b=4))
    assert web.serving_by_pool() == {"a": 2, "b": 4, None: 6}
    web.edit(**pools(NEW, a=2, b=4))
    web.converge()
    assert min(one.serving for one in web.sent("delete")) >= lowest
    assert web.images == {NEW: 6}


@pytest.mark.slow
def test_pool_does_not_lend_its_surge() -> None:
    """L7: VMs that serve in one pool allow no deletion in another, whose new VMs do not work."""
    web = RunningFleet(update=quick(), **pools(a=1, b=2))
    edited = pools(NEW, a=1, b=2)
    edited["pools"][0]["template"] = template("6.6.6")
    web.region.add(BadTemplate(image="6.6.6"))
    web.edit(**edited)
    web.until(lambda: [one.state for one in web.plan.rollouts] == ["RolledBack", "Done"])
    assert Counter(web.vms[name].image_version for name in web.serving) == {OLD: 1, NEW: 2}


def test_harness_notices_a_missing_vm() -> None:
    """The harness fails a test whose fleet falls below the floor that it reads from the spec."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1))
    web.edit(NEW)
    web.spec["update"]["maxUnavailable"] = 0
    with pytest.raises(AssertionError, match=r"leaves .* serving"):
        web.converge()


def test_harness_notices_an_extra_vm() -> None:
    """The harness fails a test whose fleet exceeds the surge that it reads from the spec."""
    web = RunningFleet(update=quick(maxSurge=1))
    web.edit(NEW)
    web.spec["update"]["maxSurge"] = 0
    with pytest.raises(AssertionError, match="exceeds the surge"):
        web.converge()


@pytest.mark.parametrize("replicas", [4, 5])
@pytest.mark.slow
def test_single_replacements_keep_the_spread(replicas: int) -> None:
    """L9: with one replacement at a time, the zones never differ by more than one VM."""
    web = RunningFleet(replicas=replicas, update=quick(0, maxSurge=1))
    web.edit(NEW)
    web.converge()
    assert max(skew(one.zones) for one in web.passes) == 1
    assert web.images == {NEW: replicas}


@pytest.mark.slow
def test_parallel_replacements_end_evenly() -> None:
    """L9, Story 3: five VMs are marked at a time, in one zone, and at the end the zones differ by one VM."""
    replicas = 50 if THOROUGH else 14
    web = RunningFleet(replicas=replicas, update=quick(maxSurge=5, steps=ALL_AT_ONCE))
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    assert Counter(web.vms[name].zone for name in web.disruption_records) == {"1": 5}
    web.converge()
    assert max(len(one.disruption_records) for one in web.passes) == 5
    assert (skew(web.zones), web.images) == (1, {NEW: replicas})


@pytest.mark.parametrize("placement", [{"zones": ["1", "2", "3"]}, {"faultDomains": 3}])
@pytest.mark.slow
def test_one_domain_drains_at_a_time(placement: dict[str, object]) -> None:
    """Although all VMs are marked together, only those of one zone or fault domain are out of service at a time."""
    update = quick(maxSurge=6, steps=ALL_AT_ONCE)
    web = RunningFleet(replicas=6, placement=placement, update=update, drain={"timeoutMinutes": 2})
    domains = {name: (one.zone, one.fault_domain) for name, one in web.vms.items()}
    assert len(set(domains.values())) == 3
    web.edit(NEW)
    web.converge()
    drained = {}
    for one in web.sent("drain", "delete"):
        if one.kind == "drain":
            drained[one.name] = domains[one.name]
        else:
            del drained[one.name]
        assert len(set(drained.values())) <= 1, web.transcript()
    assert max(len(one.disruption_records) for one in web.passes) == 6
    assert web.images == {NEW: 6}


@pytest.mark.slow
def test_next_zone_waits_for_new_vms() -> None:
    """If old VMs are deleted first, none is deleted in another zone before their successors are created."""
    web = RunningFleet(replicas=6, update=quick(maxSurge=0, maxUnavailable=3, steps=ALL_AT_ONCE))
    web.edit(NEW)
    web.converge()
    missing, zone = 0, None
    for one in web.sent("create", "delete"):
        if one.kind == "delete":
            assert missing == 0 or one.zone == zone, web.transcript()
            zone = one.zone
        missing += 1 if one.kind == "delete" else -1
    assert web.images == {NEW: 6}


@pytest.mark.slow
def test_voters_change_one_at_a_time() -> None:
    """A voting group has a budget of one, whatever ``maxSurge`` says."""
    web = RunningFleet(quorum={}, update=quick(maxSurge=3, steps=ALL_AT_ONCE))
    web.edit(NEW)
    web.converge()
    assert max(len(one.disruption_records) for one in web.passes) == 1
    assert [one.kind for one in web.sent("create", "delete")] == ["create", "delete"] * 3


def test_locked_vm_gets_traffic_back() -> None:
    """L19: a VM that is locked while it drains gets connections again, and another one is marked."""
    web = RunningFleet(BUSY, update=quick(), drain=DRAIN)
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    (locked,) = web.names("drain")
    web.lock(locked)
    web.hooks.scripts["consul"] = HookResult.DONE
    web.until(lambda: set(web.disruption_records) - {locked})
    web.until(lambda: locked not in web.disruption_records)
    assert locked in web.serving
    assert web.kinds(locked) == ["drain", "restore"]


def test_unhealthy_vm_goes_first() -> None:
    """L20: a healthy VM that is marked, but not yet drained, gives its place to an unhealthy one."""
    web = RunningFleet(replicas=6, update=quick(maxSurge=1))
    web.edit(NEW)
    web.until(lambda: web.disruption_records)
    (healthy,) = web.disruption_records
    broken = next(name for name in web.vms if name != healthy)
    web.region.make_unhealthy(broken)
    web.until(lambda: web.sent("delete"))
    assert web.names("delete") == [broken]
    assert healthy in web.serving


@pytest.mark.slow
def test_full_scale_set_rolls_out() -> None:
    """L34, Story 1: with 1,000 VMs no other fits, so up to one in twenty is deleted before it is replaced."""
    update = {"steps": [{"members": "10%", "bakeMinutes": 0}]}
    web = RunningFleet(replicas=1000, update=update, template=template(health=None))
    web.missing = 50
    web.edit(template=template(NEW, health=None))
    web.until(lambda: web.sent("create"), 10)
    assert web.requests[0].kind == "delete"
    if THOROUGH:
        web.converge(600)
        assert web.images == {NEW: 1000}


@pytest.mark.slow
def test_full_zones_roll_out() -> None:
    """L34, Story 2: nine VMs with ``maxPerZone: 3`` are replaced, and nine serve throughout."""
    placement = {"zones": ["1", "2", "3"], "maxPerZone": 3}
    web = RunningFleet(replicas=9, placement=placement, update=quick(0, maxSurge=3))
    web.edit(NEW)
    web.converge()
    assert (web.images, web.zones) == ({NEW: 9}, {"1": 3, "2": 3, "3": 3})


@pytest.mark.slow
def test_full_quota_rolls_out() -> None:
    """L34: six VMs with a quota for six are replaced, each deleted before its successor is created."""
    web = RunningFleet(replicas=6, update=quick(0))
    web.scenario(quotas={FAMILY: 12})
    web.missing = 1
    web.edit(NEW)
    web.converge()
    assert web.images == {NEW: 6}


@pytest.mark.parametrize(("replicas", "more"), [(1, {}), (3, {"maxUnavailable": 0})])
def test_full_quota_waits(replicas: int, more: dict[str, int]) -> None:
    """L34, Story 1: without room, neither the only VM is deleted, nor any with ``maxUnavailable: 0``."""
    web = RunningFleet(replicas=replicas, update=quick(**more))
    web.scenario(quotas={FAMILY: 2 * replicas})
    web.edit(NEW)
    web.run(30)
    assert (web.requests, web.states - {"Idle"}) == ([], {"Rolling"})
    assert "Quota" in web.waits


@pytest.mark.slow
def test_adopted_vm_changes_only_on_request() -> None:
    """L47: rollout, expiry, maintenance and repair leave an adopted VM alone, but a person can have it replaced."""
    web = RunningFleet(replicas=1, update=quick(expireAfterDays=1), repair={"graceMinutes": 1})
    web.scenario(foreign_instances=(ForeignInstance(0, "legacy", zone="2"),))
    web.edit(replicas=2, adopt=["legacy"])
    web.converge()
    web.forget()
    web.edit(NEW)
    web.converge()
    web.region.offer_maintenance("legacy")
    web.skip(25 * 60)
    web.run(15)
    web.by_hand("legacy", PowerOperation.POWER_OFF)
    web.run(10)
    assert web.kinds("legacy") == []
    assert len(web.sent("delete")) == 2
    web.ask("legacy")
    web.converge()
    assert web.kinds("legacy") == ["delete"]


def test_evicted_draining_vm_is_enough() -> None:
    """L48: if a VM is evicted while it drains, no other one is deleted in its place."""
    web = RunningFleet(BUSY, spot=SPOT, drain=DRAIN)
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.evict(vm(1))
    web.converge()
    assert set(web.names("delete", "drain")) == {vm(1)}
    assert web.serving == {vm(2), vm(3), vm(4)}


def test_vm_serves_again_without_successor() -> None:
    """L48: if its successor is evicted, a draining VM gets connections again until another one serves."""
    web = RunningFleet(
        {"consul": lambda call: HookResult.DONE if call.phase == "Cancel" else HookResult.PENDING},
        spot=SPOT,
        drain=DRAIN,
    )
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.evict(vm(4))
    web.until(lambda: vm(1) in web.serving, 3)
    web.hooks.scripts["consul"] = HookResult.DONE
    web.converge()
    assert web.kinds(vm(1)) == ["drain", "restore", "drain", "delete"]


@pytest.mark.parametrize("process", ["create", "delete"])
@pytest.mark.slow
def test_suspension_marks_no_healthy_vm(process: str) -> None:
    """Story 17: while creations or deletions are suspended, no VM is marked, although one may be missing."""
    web = RunningFleet(update=quick(maxUnavailable=1))
    until = "2026-11-21T12:30:00Z"
    web.edit(NEW, suspend=[{"process": process, "owner": "ops", "reason": "audit", "until": until}])
    web.run(29 - web.minute)
    assert web.requests == []
    assert not any(one.disruption_records for one in web.passes)
    web.converge()
    assert web.images == {NEW: 3}


def test_suspended_creations_cost_no_vm() -> None:
    """While no VM can be created, one that serves stays beside its successor if another one is down."""
    web = RunningFleet(update=quick())
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.edit(
        suspend=[{"process": "create", "owner": "ops", "reason": "audit", "until": "2099-01-01"}]
    )
    set_health(web, vm(2), Health.UNHEALTHY)
    web.run(30)
    assert web.serving == {vm(1), vm(3), vm(4)}


def test_regular_vm_gets_regular_successor() -> None:
    """Story 26: a Regular VM of the base is replaced by a Regular one, whose tag has its name."""
    web = RunningFleet(replicas=6, spot={**SPOT, "baseRegular": 2})
    regular = next(name for name, one in web.vms.items() if one.priority == "Regular")
    web.ask(regular)
    web.converge()
    assert Counter(one.priority for one in web.vms.values()) == {"Regular": 2, "Spot": 4}
    assert web.vms[vm(7)].tags[REPLACES] == regular
