"""``scaleIn.how: Deallocate`` and schedules with ``running``: the same VMs come back."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.autoscale.decide import decide
from controller.core.model import tags
from controller.core.model.autoscale import Members, Override, State
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.core.plan import observe_context
from controller.core.rollout.rollout_notes import WAITING
from controller.core.status.lasting_waits import find_lasting_wait
from controller.engine.observe.template_stores import MemoryTemplateStore
from providers.base import PowerOperation
from providers.simulated.world.scenario import CapacityLimit
from tests.features.lifecycle.test_lifecycle_cases_templates import resize
from tests.harness.builders import NOW
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, template, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale, fleet_of

pytestmark = pytest.mark.slow
KEEP = {"how": "Deallocate"}
ALL = {vm(1), vm(2), vm(3)}
NIGHT_BEGINS, NIGHT_ENDS = 60, 240
"""Minutes after the start of the region."""


def rules(*schedules: dict[str, Any], most: int = 3) -> dict[str, Any]:
    return {"minReplicas": 3, "maxReplicas": most, "schedules": list(schedules)}


def before_night(**spec: Any) -> ScalingFleet:
    start, end = (f"{NOW + timedelta(minutes=one):%H:%M}" for one in (NIGHT_BEGINS, NIGHT_ENDS))
    night = {"name": "night", "from": start, "until": end, "running": 0}
    return ScalingFleet(autoscale=rules(night), scaleIn=KEEP, **spec)


def at_night(**spec: Any) -> ScalingFleet:
    """Three VMs that a schedule has deallocated."""
    web = before_night(**spec)
    web.skip(NIGHT_BEGINS - web.minute)
    web.until(lambda: web.deallocated == ALL and web.last.converged, 20)
    return web


def morning(web: ScalingFleet) -> None:
    web.skip(NIGHT_ENDS - 15 - web.minute)
    web.until(lambda: web.last.converged and len(web.serving) == 3)


def test_night() -> None:
    """All VMs are off at night, also for a new process and a command, and the same ones serve when it ends."""
    web = at_night()
    assert web.decision.reason == 'schedule "night" lets 0 run'
    assert "disks and public IP addresses are kept and billed" in web.said
    web.new_process()
    assert web.as_command().converged
    morning(web)
    assert (web.serving, web.sent("create", "delete")) == (ALL, [])
    assert NIGHT_ENDS - 15 < web.minute <= NIGHT_ENDS


@pytest.mark.parametrize("minutes_before", [0, 5])
def test_night_leaves_stopped_vm_alone(minutes_before: int) -> None:
    """A VM that a person has deallocated before the night is not started in the morning."""
    web = before_night()
    web.missing = 1
    web.skip(NIGHT_BEGINS - minutes_before - web.minute)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(minutes_before)
    web.one_pass()
    web.run(5)
    web.skip(NIGHT_ENDS - web.minute)
    web.run(5)
    assert (web.serving, web.kinds(vm(1))) == ({vm(2), vm(3)}, [])


def test_large_fleet() -> None:
    """Twelve VMs are drained and deallocated at once, without an approval, and all get connections again."""
    night = {"name": "night", "from": "13:00", "until": "16:00", "running": 0}
    block = {**rules(night, most=12), "minReplicas": 12}
    web = ScalingFleet(autoscale=block, scaleIn=KEEP, drain={"timeoutMinutes": 1})
    web.skip(NIGHT_BEGINS - web.minute)
    web.until(lambda: len(web.deallocated) == 12, 10)
    web.skip(NIGHT_ENDS - web.minute)
    web.reach(12, 10)
    assert web.sent("create", "delete") == []


def test_minimum_does_not_shorten_the_night() -> None:
    """With one VM that another schedule keeps running, the others still stay off until shortly before the morning."""
    night = {"name": "night", "from": "13:00", "until": "16:00", "running": 0}
    duty = {"name": "duty", "readyAt": "13:00", "until": "16:00", "minReplicas": 1}
    web = ScalingFleet(autoscale=rules(night, duty), scaleIn=KEEP)
    web.skip(NIGHT_BEGINS - web.minute)
    web.until(lambda: len(web.deallocated) == 2, 10)
    web.skip(NIGHT_ENDS - 25 - web.minute)
    web.one_pass()
    assert web.sent("start") == []
    morning(web)


def test_morning_without_daemon() -> None:
    """After the night, a command starts the VMs, too."""
    web = at_night()
    web.skip(NIGHT_ENDS - web.minute)
    web.as_command()
    assert set(web.names("start")) == ALL


def test_edits_at_night() -> None:
    """A new image and a lost ``how`` delete no disk; only a name in ``remove`` does."""
    web = at_night()
    web.edit(NEW)
    web.run(2)
    web.edit(autoscale=None, replicas=0, scaleIn=None)
    web.run(2)
    assert web.deallocated == ALL
    web.edit(replicas=2, scaleIn={"remove": [vm(1)]})
    web.until(lambda: web.last.settled and len(web.serving) == 2)
    assert (web.names("delete"), web.sent("create"), web.images) == ([vm(1)], [], {OLD: 2})


def test_lost_tags() -> None:
    """If a tool removes all tags at night, the same VMs still serve in the morning."""
    web = at_night()
    web.write_tags({})
    web.new_process()
    web.run(3)
    morning(web)
    assert (web.serving, web.sent("create", "delete")) == (ALL, [])


def test_rollout_waits_for_the_morning() -> None:
    """An image that is edited at night replaces the VMs only after their start, beginning with one."""
    web = at_night(update=quick())
    web.edit(NEW)
    web.run(2)
    web.skip(30)
    web.run(2)
    assert web.sent("create", "delete") == []
    web.skip(NIGHT_ENDS - 15 - web.minute)
    web.until(lambda: web.last.converged and web.images == {NEW: 3})
    assert set(web.names("start")) == ALL
    first, second, _third = web.sent("create")
    assert second.minute >= first.minute + 2


def test_start_without_capacity() -> None:
    """A VM that cannot start is kept beside the one that is created for it, and started when one is missing again."""
    web = at_night()
    zone = web.region.vm(vm(1)).zone
    web.scenario(capacity=(CapacityLimit(zone=zone, instances=0),))
    morning(web)
    web.skip(90)
    web.run(2)
    assert web.region.vm(vm(1)) is not None
    assert vm(1) not in {*web.serving, *web.names("delete")}
    web.scenario(capacity=())
    web.edit(autoscale={**web.spec["autoscale"], "minReplicas": 4, "maxReplicas": 4})
    web.reach(4)
    assert vm(1) in web.serving


def test_failed_start_displaces_no_warm_vm() -> None:
    """A warm VM that works is not deleted in favour of a kept VM whose last start has failed."""
    web = ScalingFleet(autoscale={**rules(most=5), "warm": {"members": 1}}, scaleIn=KEEP)
    web.until(lambda: web.sent("deallocate") or web.last.observed.warm)
    web.run(10)
    web.by_hand(vm(3), PowerOperation.DEALLOCATE)
    web.skip(40)
    web.scenario(capacity=(CapacityLimit(zone=web.region.vm(vm(3)).zone, instances=0),))
    web.by_hand(vm(3), PowerOperation.START)
    web.skip(70)
    web.write_tags({**web.tags, tags.WARM: "3k 4"})
    web.edit(autoscale={**web.spec["autoscale"], "minReplicas": 2, "maxReplicas": 3})
    web.write_tags({name: value for name, value in web.tags.items() if name != tags.REPLICAS})
    web.run(5)
    assert (len(web.last.observed.warm), web.sent("delete")) == (2, [])


def test_kept_vm_is_one_sign() -> None:
    """An unhealthy VM that was deallocated during a rollout does not count twice afterwards, and make its zone suspect."""
    web = before_night(update=quick(maxUnavailable=1))
    web.skip(NIGHT_BEGINS - web.minute)
    web.region.make_unhealthy(vm(1))
    web.skip(2)
    web.edit(NEW)
    web.until(lambda: len(web.deallocated) == 3)
    web.skip(NIGHT_ENDS - web.minute)
    web.run(10)
    waits = (work.waits for one in web.passes for work in one.report.plan.disruptions)
    assert "ZoneSuspect" not in {wait.reason for wait in waits if wait}
    assert web.sent("create")


def test_guard() -> None:
    """The guard rejects the deletion of a kept VM, whatever the spec says now."""
    web = at_night()
    seen = web.last.observed
    web.edit(autoscale=None, replicas=0, scaleIn=None)
    step = Delete(Reason.WARM_POOL, (Victim(vm(1), ""),), inferred=False)
    found = guard.check(web.fleet, seen, replace(web.plan, steps=(step,)), seen.observed_at)
    assert found == (f"{vm(1)} would be deleted, but its disks are to be kept",)


def count_at(day: int, clock: str, state: State) -> int:
    """The count on a day of a week that begins on Monday, January 4."""
    schedules = (
        {"name": "nights", "from": "19:00", "until": "07:00", "running": 0},
        {
            "name": "weekend",
            "days": ["Sat", "Sun"],
            "from": "00:00",
            "until": "24:00",
            "running": 0,
        },
        {"name": "lunch", "days": ["Wed"], "from": "12:00", "until": "19:00", "running": 1},
        {
            "name": "release",
            "days": ["Thu"],
            "readyAt": "22:00",
            "until": "23:00",
            "minReplicas": 4,
        },
    )
    (pool,) = fleet_of(autoscale=rules(*schedules, most=5), scaleIn=KEEP).pools
    now = datetime.fromisoformat(f"2027-01-{day:02}T{clock}Z")
    state = replace(state, since=now - timedelta(hours=1))
    return decide(pool.autoscale, {}, state, Members(state.count), now).count


@pytest.mark.parametrize(
    ("day", "clock", "before", "after"),
    [
        (4, "18:59", 3, 3),
        (4, "19:00", 3, 0),
        (5, "06:30", 0, 0),
        (5, "06:55", 0, 3),
        (5, "06:30", 3, 3),
        (6, "12:00", 3, 1),
        (6, "19:00", 1, 0),
        (7, "22:00", 0, 4),
        (7, "23:00", 4, 0),
        (9, "06:55", 0, 0),
        (9, "23:55", 0, 0),
        (11, "06:55", 0, 3),
    ],
)
def test_week(day: int, clock: str, before: int, after: int) -> None:
    """Adjacent schedules leave no gap, a higher minimum has priority, and VMs are not stopped for a few minutes."""
    assert count_at(day, clock, State(before)) == after


@pytest.mark.parametrize("is_minimum", [False, True])
def test_override_at_night(is_minimum: bool) -> None:
    """An override starts VMs at night."""
    override = Override(4, datetime(2027, 2, 1, tzinfo=UTC), "ana", "incident", is_minimum)
    assert count_at(4, "23:00", State(0, override=override)) == 4


def test_waiting_pool_hides_no_stall() -> None:
    """A rollout that waits for the deallocated VMs of one pool does not explain why that of another has stopped."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1))
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.edit(NEW)
    web.until(lambda: web.plan.lasting_wait, 60)
    seen, asleep = web.last.observed, replace(web.rollout, pool="night", state=WAITING)
    plan = replace(web.plan, lasting_wait=None, rollouts=(web.rollout, asleep))
    context = observe_context(web.fleet, seen, web.last.memory, seen.observed_at)
    assert find_lasting_wait(context, plan) == web.plan.lasting_wait


class _WithKeptVms(ScalingFleet):
    def ceiling(self) -> int:
        """How many VMs may exist. Those that are deallocated are no surge."""
        return super().ceiling() + len(self.deallocated)


def test_deallocated_vms_get_new_size_later() -> None:
    """VMs that were deallocated during the rollout of another size are replaced after their start, also if the earlier sizes are lost."""
    web = _WithKeptVms(4, autoscale=autoscale(), scaleIn=KEEP, update=quick(0))
    web.reach(4)
    web.needs = 2
    web.reach(2)
    web.edit(sizes=["Standard_E2s_v5"])
    web.settle("Done")
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.needs = 4
    web.reach(4)
    assert {found.size for found in web.vms.values()} == {"Standard_E2s_v5"}


def test_removed_size_of_a_deallocated_vm() -> None:
    """A size that only deallocated VMs have when it leaves the spec is replaced after their start."""
    small, large = "Standard_D2s_v5", "Standard_E2s_v5"
    web = _WithKeptVms(2, autoscale=autoscale(), scaleIn=KEEP, update=quick(0), sizes=[small])
    web.edit(sizes=[large, small])
    web.needs = 3
    web.reach(3)
    web.hold(vm(1))
    web.hold(vm(2))
    web.needs = 2
    web.reach(2)
    assert (web.deallocated, web.vms[vm(3)].size) == ({vm(3)}, large)
    web.edit(sizes=[small])
    web.run(3)
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.needs = 3
    web.reach(3)
    assert {found.size for found in web.vms.values()} == {small}


def test_size_edited_twice_while_deallocated() -> None:
    """A deallocated VM gets the last size, although a second edit came before the rollout of the first had ended."""
    web = _WithKeptVms(4, autoscale=autoscale(), scaleIn=KEEP, update=quick(0))
    web.reach(4)
    web.needs = 3
    web.reach(3)
    web.edit(sizes=["Standard_E2s_v5"])
    web.until(lambda: len(web.sent("delete")) == 2)
    web.edit(sizes=["Standard_D4s_v5"])
    web.run(30)
    web.needs = 4
    web.reach(4)
    assert {found.size for found in web.vms.values()} == {"Standard_D4s_v5"}


def test_size_of_an_abandoned_rollout() -> None:
    """A deallocated VM loses the size of an unfinished rollout, also if the next edit lists all proven sizes again."""
    small, other = "Standard_D2s_v5", "Standard_D2as_v5"
    web = _WithKeptVms(2, autoscale=autoscale(), scaleIn=KEEP, update=quick(600), sizes=[small])
    web.hold(vm(1), vm(2))
    web.needs = 3
    web.edit(sizes=["Standard_E2s_v5"])
    web.run(20)
    web.needs = 2
    web.until(lambda: web.deallocated, 60)
    web.edit(sizes=[small, other])
    web.run(3)
    web.needs = 3
    web.reach(3)
    assert {found.size for found in web.vms.values()} <= {small, other}


def test_added_size_spares_a_resized_vm() -> None:
    """A deallocated VM that a person has resized is not replaced for an edit that has only added another size."""
    sizes = ["Standard_D2s_v5"]
    web = _WithKeptVms(3, autoscale=autoscale(), scaleIn=KEEP, update=quick(0), sizes=sizes)
    web.reach(3)
    web.needs = 2
    web.reach(2)
    resize(web, min(web.deallocated), "Standard_D4s_v5")
    web.edit(sizes=[*sizes, "Standard_E2s_v5"])
    web.run(3)
    web.needs = 3
    web.run(30)
    assert set(web.serving) == ALL


def test_kept_vms_return_to_former_backend_pool() -> None:
    """VMs that were deallocated while their backend pool left the spec get connections again."""
    web = at_night(drain={"timeoutMinutes": 1})
    edited = template()
    edited["network"]["loadBalancerBackendPools"][0] += "2"
    web.edit(template=edited)
    web.run(3)
    web.skip(NIGHT_ENDS - 15 - web.minute)
    web.run(30)
    assert len(web.serving) == 3, web.kinds(vm(1))
