"""States in which the planner and the guard could count differently. A rejected plan changes nothing, so the fleet would stay as it is."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from decimal import Decimal
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tag_values, tags
from controller.core.model.cost_limits import CostFacts, CostLimit
from controller.core.model.metric_samples import MemberValue, Series
from controller.core.model.observed import BackendPool, Member, Memory, Observed
from controller.core.model.prices import PricedVm, Prices
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import Delete, Plan, Victim
from controller.core.plan import plan
from controller.spec.values import (
    Autoscale,
    Drain,
    Fleet,
    Hold,
    Placement,
    Repair,
    ScaleIn,
)
from providers.base import Health, PowerState, Priority, ProvisioningState
from tests.harness.builders import D2S, NOW, a_fleet, a_member, a_pool, members_in, observed

SPOT = {"priority": Priority.SPOT}
WITH_SPARE = (a_pool(3, spare=1),)


def accepted(fleet: Fleet, seen: Observed, memory: Memory | None = None) -> Plan:
    made = plan(fleet, seen, memory or Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW, memory) == ()
    return made


def tagged(member: Member, **more: str) -> Member:
    found = {f"evenkeel-{name}": value for name, value in more.items()}
    instance = replace(member.instance, tags={**member.instance.tags, **found})
    return replace(member, instance=instance, pool=more.get("pool", member.pool))


def with_leaving(seen: Observed, value: str, **over: Any) -> Observed:
    scale_set = replace(seen.scale_set, tags={**seen.scale_set.tags, tags.LEAVING: value})
    return replace(seen, scale_set=scale_set, **over)


def limit_of(vms: int) -> CostFacts:
    table = {("westeurope", PricedVm(D2S.lower(), Priority.REGULAR)): Decimal(1)}
    prices = Prices("USD", table, "prices.json", NOW, NOW)
    return CostFacts(prices, (CostLimit("limits.maxHourlyCost", Decimal(vms)),))


def test_adoption_into_a_full_pool() -> None:
    """A VM is adopted although the scale-in that waits for approval keeps ``spare: Zone`` only with that VM."""
    stranger = replace(a_member(9, "1", owned=False, name="db1", tags={}), fingerprint=None)
    oldest = a_member(1, "1", created_at=NOW - timedelta(days=9))
    seen = observed([oldest, a_member(2, "2"), a_member(3, "3"), stranger])
    made = accepted(a_fleet(pools=WITH_SPARE, adopt=("db1",)), seen)
    assert (made.victims, made.awaits_approval) == ((oldest.name,), True)


def test_evicted_vm_is_no_surplus() -> None:
    """While a whole fleet is being deallocated, no VM is deleted because an evicted one has not been replaced yet."""
    off, stopping = PowerState.DEALLOCATED, PowerState.DEALLOCATING
    vms = [
        a_member(1, "1", power_state=off),
        a_member(2, "2", power_state=off, **SPOT),
        *members_in({"3": 2}, first=3, power_state=stopping, **SPOT),
    ]
    assert [accepted(a_fleet(count), observed(vms)).steps for count in (3, 4)] == [(), ()]


@pytest.mark.parametrize("record", ["", f"1a/x@{tag_values.format_time(NOW)}"])
def test_vm_without_traffic_is_no_loss(record: str) -> None:
    """A scale-in that names a VM which gets no traffic does not wait for an unhealthy one that is held."""
    vms = [a_member(1, "1"), a_member(2, "2"), a_member(3, "3", health=Health.UNHEALTHY)]
    pools = {} if record else {"pool": BackendPool({vms[0].name: False})}
    seen = with_leaving(observed(vms), record, backend_pools=pools)
    fleet = a_fleet(
        2, holds={vms[2].name: Hold("ops", "analysis")}, scale_in=ScaleIn(remove=(vms[0].name,))
    )
    assert accepted(fleet, seen).victims == (vms[0].name,)


def test_drain_by_person_is_no_loss() -> None:
    """A VM that a person has drained is still no loss when the scale-in has taken over its drain."""
    vms = [a_member(1, "1"), a_member(2, "2"), a_member(3, "3", health=Health.UNHEALTHY)]
    seen = with_leaving(observed(vms), f"1i@{tag_values.format_time(NOW - timedelta(hours=1))}!")
    fleet = a_fleet(2, holds={vms[2].name: Hold("ops", "analysis")}, drain=Drain())
    assert accepted(fleet, seen).victims == (vms[0].name,)


def test_quiet_time_from_the_exact_drain() -> None:
    """An idle VM is deleted when its quiet time has passed since the second at which the process saw its drain stored."""
    stored = tag_values.next_minute(NOW - timedelta(seconds=110))
    exact = ((tag_values.key_of_time("1@", stored), stored - timedelta(seconds=59)),)
    vms = members_in({"1": 2})
    jobs = Series(members={vm.name: MemberValue(NOW, NOW - timedelta(hours=1)) for vm in vms})
    record = f"1i@{tag_values.format_time(stored)}"
    seen = with_leaving(observed(vms), record, exact_times=exact, jobs=jobs)
    idle_first = ScaleIn(idle_metric="jobs", quiet_seconds=(NOW - stored).seconds + 30)
    fleet = a_fleet(1, drain=Drain(timeout_minutes=1), scale_in=idle_first)
    assert accepted(fleet, seen).victims == (vms[0].name,)


def test_renamed_pool_with_a_surplus_successor() -> None:
    """A successor that is no longer needed is deleted without an approval, also in the pass that renames its pool."""
    old, other = (tagged(vm, pool="former") for vm in members_in({"1": 1, "2": 1}))
    successor = tagged(a_member(3, "1"), pool="former", replaces=old.name)
    fleet = a_fleet(pools=(a_pool(2, name="web"),))
    assert accepted(fleet, observed([old, other, successor])).victims == (successor.name,)


def test_second_successor_of_one_vm() -> None:
    """Of two successors of a VM that is gone, the later is deleted, even if the spread is then worse than ``spare: Zone`` needs."""
    first, second = (
        tagged(a_member(n, zone), replaces="web-000001") for n, zone in ((4, "2"), (5, "1"))
    )
    seen = observed([a_member(2, "2"), a_member(3, "3"), first, second])
    assert accepted(a_fleet(pools=WITH_SPARE), seen).victims == (second.name,)


def test_missing_power_state_in_another_domain() -> None:
    """A failed creation is deleted although a VM in another fault domain, which only its tag names, shows no power state."""
    placement = Placement(fault_domains=2)
    unknown = {"power_state": PowerState.UNKNOWN, "created_at": NOW - timedelta(minutes=20)}
    failed = a_member(2, None, provisioning_state=ProvisioningState.FAILED, **unknown)
    vms = [tagged(a_member(1, None, **unknown), place="0"), tagged(failed, place="1")]
    seen = observed(vms, placement=placement)
    assert accepted(a_fleet(2, placement=placement), seen).victims == (failed.name,)


def test_substitute_for_a_vm_being_adopted() -> None:
    """A VM of a failed zone gets a substitute in the pass that adopts it."""
    broken = a_member(1, "1", health=Health.UNHEALTHY)
    stranger = a_member(9, "1", owned=False, name="db1", tags={}, health=Health.UNHEALTHY)
    substitute = tagged(a_member(6, "2"), **{"substitute-for": broken.name})
    vms = [
        broken,
        replace(stranger, fingerprint=None),
        *members_in({"2": 2, "3": 2}, first=2),
        substitute,
    ]
    fleet = a_fleet(6, adopt=("db1",), repair=Repair(grace_minutes=10, grows=True))
    assert [step.substitute_for for step in accepted(fleet, observed(vms)).creates] == ["db1"]


def test_renamed_pool_with_a_named_vm() -> None:
    """If a successor is no longer needed, the VM in ``scaleIn.remove`` goes for it, also in the pass that renames its pool."""
    old, named = (tagged(vm, pool="former") for vm in members_in({"1": 1, "2": 1}))
    successor = tagged(a_member(3, "1"), pool="former", replaces=old.name)
    fleet = a_fleet(pools=(a_pool(2, name="web"),), scale_in=ScaleIn(remove=(named.name,)))
    seen = observed([old, named, successor])
    made = accepted(fleet, seen)
    assert made.victims == (named.name,)
    assert "without approval" in guard.check(replace(fleet, scale_in=ScaleIn()), seen, made, NOW)[0]


def test_successor_that_fills_another_pool() -> None:
    """A successor that has joined another pool has a place of its own, so a cost limit deletes no VM for it."""
    old, stopped = a_member(1, "1"), a_member(2, "2", power_state=PowerState.DEALLOCATED)
    successor = tagged(a_member(3, "3"), pool="b", replaces=old.name)
    vms = [tagged(old, pool="a"), tagged(stopped, pool="b"), successor]
    fleet = a_fleet(pools=(a_pool(1, name="a"), a_pool(2, name="b")))
    assert accepted(fleet, observed(vms, costs=limit_of(1))).victims == ()


def test_last_vm_frees_its_money() -> None:
    """The only VM, whose pool wants none, may be deleted before another serves only if a cost limit blocks that one."""
    fleet = a_fleet(pools=(a_pool(0, name="a"), a_pool(1, name="b")))
    last = tagged(a_member(1), pool="a")
    seen = observed([last])
    deletion = Delete(Reason.SCALE_IN, (Victim(last.name, ""),), inferred=False)
    early = replace(accepted(fleet, seen), steps=(deletion,), blocked=())
    limited = replace(early, blocked=(Blocked(Prevented.COST_LIMIT, ""),))
    assert guard.check(fleet, seen, limited, NOW) == ()
    assert guard.check(fleet, seen, early, NOW) == (
        "only 0 running VMs would be left; 1 are desired",
    )


def test_drained_vm_above_the_limit() -> None:
    """A drained VM that its pool wants again is not deleted for a cost limit, also if the pool has a warm pool."""
    vms = members_in({"1": 1, "2": 1, "3": 1})
    record = f"3i@{tag_values.format_time(NOW - timedelta(minutes=10))}"
    seen = with_leaving(observed(vms, costs=limit_of(2)), record)
    seen.scale_set.tags[tags.COST] = f"/{D2S.lower()}/r=2"
    pool = a_pool(3, autoscale=Autoscale(3, 6, warm_members=1))
    fleet = a_fleet(pools=(pool,), drain=Drain(timeout_minutes=1))
    assert accepted(fleet, seen).victims == ()
