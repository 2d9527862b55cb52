"""The warm pool with incomplete observations, lost tags, a bad template, rare passes and a zone without capacity."""

from __future__ import annotations

from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.cost.estimate import with_cost
from controller.core.model import tags
from controller.core.model.prices import PricedVm, Prices
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.engine.services import Services
from controller.formats.views.cost import cost_entry, cost_sentences
from providers.base import PowerOperation, PowerState, Priority
from providers.middleware import Middleware
from providers.simulated.world.scenario import BadTemplate, CapacityLimit
from tests.harness.builders import NOW
from tests.harness.running_fleet import NEW, OLD, quick, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.worker_fleet import WorkerFleet

if TYPE_CHECKING:
    from providers.base import ScaleSetSnapshot

pytestmark = pytest.mark.slow
WARM = {vm(4), vm(5)}


def rules(most: int = 40) -> dict[str, Any]:
    return autoscale(least=3, most=most, warm={"members": 2})


class _NoPowerState(Middleware):
    async def observe(self, *arguments: Any, **keywords: Any) -> ScaleSetSnapshot:
        seen = await self.inner.observe(*arguments, **keywords)
        hidden = (
            replace(one, power_state=PowerState.UNKNOWN) if one.name in WARM else one
            for one in seen.instances
        )
        return replace(seen, instances=tuple(hidden))


def test_unknown_power_state_keeps_them() -> None:
    """Warm VMs whose power state Azure does not show stay in the warm pool."""
    web = ScalingFleet(3, autoscale=rules())
    healthy, web.provider = web.provider, _NoPowerState(web.provider)
    web.run(2)
    web.provider = healthy
    web.run(5)
    assert (web.requests, web.tags[tags.WARM]) == ([], "4 5")


@pytest.mark.parametrize("lost", ["warm", "all", "none"])
def test_stopped_member_is_not_recovered(lost: str) -> None:
    """Without the tag, a member that a person has deallocated is neither started nor deleted as a warm VM."""
    web = ScalingFleet(4, autoscale=autoscale(least=3, most=4) if lost == "none" else rules(most=4))
    web.needs, web.missing = None, 1
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(5)
    if lost == "warm":
        web.write_tags({name: text for name, text in web.tags.items() if name != tags.WARM})
    elif lost == "all":
        web.write_tags({})
    else:
        # The command records that the pool wants warm VMs before a pass has written their tag.
        web.edit(autoscale=rules(most=4))
        web.scale(4, is_minimum=True)
    web.run(5)
    assert (web.requests, web.stalled) == ([], "InstancesStopped")


def test_bad_template_is_reported() -> None:
    """New warm VMs that never serve are reported with the cause, no scale-out takes them, and they are tried again only after hours."""
    web = ScalingFleet(3, autoscale=rules())
    web.region.add(BadTemplate(image=NEW))
    web.edit(image=NEW)
    web.run(6)
    web.skip(30)
    web.run(10)
    assert (web.names("create"), web.waits, web.last.settled) == (
        [vm(6), vm(7)],
        {"NotServing"},
        True,
    )
    assert f"do not serve are still billed: {vm(6)}, {vm(7)}" in web.said
    web.by_hand(vm(6), PowerOperation.POWER_OFF)
    web.run(5)
    causes = {one.instance: one.detail.partition(": ")[2] for one in web.plan.blocked}
    assert "stopped" in causes[vm(6)]
    assert "unhealthy" in causes[vm(7)]
    web.skip(6 * 60)
    web.until(lambda: len(web.sent("create")) == 4, minutes=10)


def test_hourly_passes_fill_it() -> None:
    """A command that runs once an hour fills the warm pool without deleting a VM."""
    web = ScalingFleet(3, autoscale=autoscale(least=3))
    web.edit(autoscale=rules())
    for _ in range(5):
        web.as_command()
        web.skip(60)
    assert (web.deallocated, web.sent("delete")) == (WARM, [])


@pytest.mark.parametrize("lacking", ["quota", "capacity"])
def test_started_if_the_spread_is_lost(lacking: str) -> None:
    """If the zone that lacks a VM cannot get one, a warm VM in another zone is started."""
    web = ScalingFleet(3, autoscale=rules())
    warm_zones = {web.region.vm(name).zone for name in WARM}
    (lost,) = (name for name in web.serving if web.region.vm(name).zone not in warm_zones)
    if lacking == "quota":
        web.scenario(quotas={"standardDSv5Family": 8})
    else:
        web.scenario(capacity=(CapacityLimit(zone=web.region.vm(lost).zone, instances=0),))
    web.region.delete_one(web.fleet.ref, lost)
    web.skip(5)
    web.until(lambda: len(web.serving) == 3, minutes=15)
    assert len(web.serving & WARM) == 1


def test_plan_says_their_price() -> None:
    """With prices, a plan says what the VMs that stay warm cost when they are started."""
    table = {("westeurope", PricedVm("standard_d2s_v5", Priority.REGULAR)): Decimal("0.115")}
    prices = Prices("USD", table, "prices.json", NOW, NOW)
    web = ScalingFleet(3, autoscale=rules())
    cost = with_cost(prices, web.fleet, web.last.observed, web.plan).cost
    assert cost_sentences(cost)[1].startswith(
        "Warm pool of 2 VMs: no compute while deallocated, 0.23 USD an hour when started."
    )
    web.scale(4)
    report = web.preview()
    entry = cost_entry(with_cost(prices, web.fleet, report.observed, report.plan).cost)
    assert (entry["after"]["vms"], entry["warmWhenStarted"]["perHour"]) == (4, 0.115)


def test_warm_vm_makes_room() -> None:
    """If warm VMs use the last of the quota, one of them is deleted for a replacement, and not the serving VM."""
    web = ScalingFleet(3, autoscale=rules())
    web.scenario(quotas={"standardDSv5Family": 10})
    web.ask(vm(1))
    web.until(lambda: vm(1) in web.names("delete"), minutes=30)
    first, second = web.sent("delete")
    assert (first.name in WARM, second.serving) == (True, 3)


def test_kept_while_creations_are_suspended() -> None:
    """Outdated warm VMs are not deleted while no others can be created."""
    web = ScalingFleet(3, autoscale=rules())
    web.edit(
        NEW,
        suspend=[{"process": "Create", "owner": "ops", "reason": "audit", "until": "2099-01-01"}],
    )
    web.run(5)
    assert web.sent("delete") == []


def test_failed_warm_creation_is_remembered() -> None:
    """The first pass that sees the failed creation of a warm VM remembers the refusal, like that of any other VM."""
    web = ScalingFleet(3, autoscale=autoscale(least=3))
    web.scenario(capacity=(CapacityLimit(0),))
    web.edit(autoscale=rules())
    web.until(lambda: web.sent("create"))
    web.run(1)
    refused = {refusal.zone for refusal in web.last.memory.half_open}
    assert refused == {request.zone for request in web.sent("create")[:2]}


def test_refill_deletes_no_stopped_member() -> None:
    """With ``drain``, a new warm VM serves while a member is stopped, and is deallocated when that runs again."""
    web = ScalingFleet(3, autoscale=autoscale(least=3), drain={"timeoutMinutes": 1})
    web.edit(autoscale=autoscale(least=3, warm={"members": 1}))
    web.until(lambda: web.sent("create"), minutes=5)
    web.needs, web.missing = None, 1
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(15)
    assert (web.sent("delete", "deallocate"), web.stalled) == ([], "InstancesStopped")
    web.by_hand(vm(1), PowerOperation.START)
    web.until(lambda: web.sent("deallocate"), minutes=15)
    assert (web.names("deallocate"), web.sent("delete")) == ([vm(4)], [])


def test_repeated_deallocation_keeps_the_floor() -> None:
    """A VM whose deallocation was recorded but not sent keeps running while another one is stopped."""
    web = ScalingFleet(3, autoscale=rules())
    web.needs, web.missing = None, 1
    web.by_hand(vm(4), PowerOperation.START)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(5)
    web.write_tags(web.tags | {tags.WARM: "4- 5"})
    web.run(3)
    assert (web.sent("delete", "deallocate"), web.stalled) == ([], "InstancesStopped")
    web.by_hand(vm(1), PowerOperation.START)
    web.until(lambda: web.names("deallocate") == [vm(4)], minutes=5)


def test_processes_accept_each_others_warm_vms() -> None:
    """Without a rollout, processes with and without the earlier template do not discard the warm VMs of each other."""
    web = ScalingFleet(3, autoscale=autoscale(least=3), update=quick())
    knowing = web.services
    web.edit(NEW)
    web.write_tags({})
    web.run(2)
    assert web.rollout.state == "Idle"
    web.edit(autoscale=autoscale(least=3, warm={"members": 1}))
    for services in (Services(web.hooks, MemoryTemplateStore()), knowing) * 2:
        web.services = services
        web.new_process()
        web.run(8)
    assert (web.names("create"), web.sent("delete")) == ([vm(4)], [])


def test_paused_empty_pool_is_refilled() -> None:
    """The paused rollout of a pool without VMs does not keep the warm pool empty for good."""
    web = ScalingFleet(0, autoscale=autoscale(least=0), update=quick())
    web.edit(NEW)
    web.run(2)
    web.command("pause")
    web.edit(autoscale=autoscale(least=0, warm={"members": 1}))
    web.until(lambda: web.deallocated, 20)
    assert web.region.vm(vm(1)).image_version == OLD


def test_stopped_member_keeps_no_warm_vm() -> None:
    """Without drain, new warm VMs are deallocated also while a member is stopped: they were never members, and would be billed."""
    web = ScalingFleet(2, autoscale=autoscale())
    web.needs, web.missing = None, 1
    web.edit(autoscale=autoscale(warm={"members": 4}))
    web.until(lambda: web.sent("create"))
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    web.run(30)
    assert (len(web.deallocated), web.sent("delete")) == (4, [])


def test_unreadable_metric_delays_no_deallocation() -> None:
    """A warm VM that still runs is deallocated although the idle metric, which is never asked about it, confirms no member."""
    web = WorkerFleet(2, autoscale=autoscale(warm={"members": 1}))
    web.problem = "down"
    web.run(5)
    web.by_hand(vm(3), PowerOperation.START)
    web.skip(5)
    web.write_tags(web.tags | {tags.WARM: "3-"})
    web.run(20)
    assert web.names("deallocate") == [vm(3)]
