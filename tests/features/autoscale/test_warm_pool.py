"""The warm pool: it is filled, started, refilled and renewed, and its VMs are no members."""

from __future__ import annotations

import weakref
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core import guard
from controller.core.later_steps import with_later_steps
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookPhase, HookResult
from controller.core.model.observed import Observed, Serials
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Operate, Victim
from controller.core.plan import plan
from controller.core.warm_pool import record
from controller.core.warm_pool.record import WarmEntry, WarmStage
from controller.engine.observe.template_stores import MemoryTemplateStore
from controller.spec.values import Action
from providers.base import LockLevel, PowerOperation
from providers.errors import Forbidden
from providers.middleware import Middleware
from providers.simulated.world.scenario import (
    BadTemplate,
    CapacityLimit,
    CreationFault,
    CreationOutcome,
    TemplateOutcome,
)
from tests.features.lifecycle.test_lifecycle_rollback import UnreadableStore
from tests.harness.builders import NOW
from tests.harness.crash import Crash, CrashingProvider, When
from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.harness.running_fleet import NEW, OLD, SIZES, pools, quick, template, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale, fleet_of
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from providers.middleware import Change

pytestmark = pytest.mark.slow
WARM = {vm(4), vm(5)}


def rules(members: int = 2, most: int = 40) -> dict[str, Any]:
    return autoscale(most=most, warm={"members": members})


def warm_fleet(**spec: Any) -> ScalingFleet:
    """Three VMs that serve, and two warm ones."""
    web = ScalingFleet(3, **{"autoscale": {**rules(), "minReplicas": 3}, **spec})
    assert (len(web.serving), web.deallocated) == (3, WARM)
    return web


def test_broken_surplus_vm_is_deleted() -> None:
    """A new VM whose boot has failed is not kept for six hours once the warm pool is full without it."""
    web = warm_fleet()
    rules_before = web.spec["autoscale"]
    web.scenario(creations=(CreationFault(CreationOutcome.OS_TIMED_OUT),))
    web.edit(autoscale={**rules_before, "warm": {"members": 3}})
    web.until(lambda: "NotServing" in web.waits, 60)
    web.edit(autoscale=rules_before)
    web.until(lambda: web.names("delete") == [vm(6)], 15)


@pytest.mark.parametrize("new_processes", [False, True])
def test_vms_that_fail_in_their_drain(*, new_processes: bool) -> None:
    """After three new VMs have served and then failed in their drain, no other is created for hours, or until an edit."""
    web = ScalingFleet(3, autoscale=autoscale(least=3), drain={"timeoutMinutes": 5})
    web.edit(autoscale=autoscale(least=3, warm={"members": 1}))
    for _ in range(60):
        if new_processes:
            web.new_process()
        web.run(2)
        for name in web.disruption_records:
            web.region.make_unhealthy(name)
    assert (web.names("delete"), web.waits) == ([vm(4), vm(5), vm(6)], {"NoProgress"})
    web.edit(drain={"timeoutMinutes": 4})
    web.until(lambda: web.deallocated == {vm(7)}, 20)


def test_creations_that_hang() -> None:
    """After three creations for the warm pool have hung, the next one waits."""
    web = ScalingFleet(3, autoscale=autoscale(least=3))
    web.scenario(creations=(CreationFault(CreationOutcome.STUCK, times=9),))
    web.edit(autoscale=autoscale(least=3, warm={"members": 1}))
    web.run(180)
    assert (web.names("delete"), web.waits) == ([vm(4), vm(5), vm(6)], {"NoProgress"})


def test_dead_members_delay_no_warm_vm() -> None:
    """Members that die before a scale-in takes them say nothing about new warm VMs."""
    web = ScalingFleet(3, autoscale={**rules(3, 12), "minReplicas": 3}, drain={"timeoutMinutes": 5})
    web.missing, web.needs = 9, 12
    web.run(30)
    for serial in (10, 11, 12):
        web.region.make_unhealthy(vm(serial))
    web.run(3)
    web.needs = 9
    web.scale(9, 300)
    web.until(lambda: len(web.deallocated) == 3, 60)


def test_warm_vms_are_no_members() -> None:
    """A20: Warm VMs are installed and deallocated, and neither counted nor repaired, also in a new process."""
    web = warm_fleet(repair={"graceMinutes": 5, "actions": ["Restart", "Replace"]})
    web.new_process()
    web.run(30)
    assert (web.requests, web.plan.observed, web.recorded(), web.last.converged) == ([], 3, 3, True)
    assert all(one.instance.extensions for one in web.last.observed.warm)
    assert "has 2 of 2 VMs" in web.said
    assert "disks and public IP addresses are billed, and they use 4 vCPUs of quota" in web.said


def test_failed_boot_is_not_repeated() -> None:
    """A new warm VM whose boot fails is kept and reported, instead of being deleted and created again without a pause."""
    web = warm_fleet()
    bad = BadTemplate(image=NEW, outcome=TemplateOutcome.PROVISIONING_FAILS)
    web.scenario(bad_templates=(bad,))
    web.edit(image=NEW)
    web.run(90)
    assert set(web.names("delete")) == WARM
    assert "NotServing" in web.waits


def test_plan_releases_its_observation() -> None:
    """Planning a warm pool leaves no reference cycle that keeps the observation until a garbage collection."""
    web = warm_fleet()
    observed = replace(web.last.observed, missing_images=frozenset({"unused"}))
    part = weakref.ref(observed.missing_images)
    plan(web.fleet, observed, web.last.memory, observed.observed_at)
    del observed
    assert part() is None


def test_deallocated_spot_is_not_evicted() -> None:
    """A20: Warm Spot VMs are not taken as evicted, and a scale-out starts them."""
    web = warm_fleet(spot={"evictionPolicy": "Deallocate"})
    web.run(20)
    web.needs = 5
    web.reach(5)
    assert (set(web.names("start")), web.sent("delete")) == (WARM, [])


def test_scale_out_starts_them_first() -> None:
    """A scale-out starts the warm VMs and creates only the rest, and the pool is refilled."""
    web = warm_fleet()
    web.needs = 6
    web.until(lambda: web.serving >= WARM)
    assert (set(web.names("start")), web.names("create")) == (WARM, [vm(6)])
    assert sum(web.passes[1].report.plan.spread.after.values()) == 6
    web.reach(6)
    assert (web.deallocated, set(web.zones.values())) == ({vm(7), vm(8)}, {2, 3})


def test_through_the_azure_provider() -> None:
    """A20: Through Azure's API, warm VMs are deallocated, and one that is started is a ready member within four minutes."""
    web = warm_fleet(connect=lambda region: EmulatedCloud(region).provider)
    web.needs = 4
    web.until(lambda: web.last.status.ready == 4, minutes=4)
    assert set(web.names("start")) < WARM


def test_start_keeps_the_spread() -> None:
    """A VM that is lost in a zone without a warm one is created there, because a start would exceed ``maxSkew``."""
    web = warm_fleet()
    warm_zones = {web.region.vm(name).zone for name in WARM}
    (lost,) = (name for name in web.serving if web.region.vm(name).zone not in warm_zones)
    web.region.delete_one(web.fleet.ref, lost)
    web.skip(5)
    web.reach(3)
    assert (web.sent("start"), len({web.region.vm(name).zone for name in web.serving})) == ([], 3)


def test_scale_in_refills_after_the_drain() -> None:
    """A scale-in drains and deallocates a VM for the warm pool, and the next scale-out gives it its connections back."""
    web = ScalingFleet(4, autoscale=rules(most=4), drain={"timeoutMinutes": 2})
    assert web.deallocated == set()
    web.needs = 3
    web.reach(3)
    (name,) = web.deallocated
    web.needs = 4
    web.reach(4)
    assert (web.kinds(name), web.sent("create", "delete")) == (
        ["drain", "deallocate", "start", "restore"],
        [],
    )


def test_vm_to_replace_is_not_kept() -> None:
    """A VM that a person wants replaced does not go into the warm pool, although a scale-in has drained it."""
    web = ScalingFleet(4, autoscale=rules(most=4), drain={"timeoutMinutes": 2})
    web.scale(3)
    web.until(lambda: web.sent("drain"))
    (name,) = web.names("drain")
    web.write_tags(web.tags | {tags.LEAVING: f"{web.tags[tags.LEAVING]} ?"})
    web.reach(3)
    assert web.kinds(name) == ["drain", "delete"]


def test_drained_vm_is_called_deallocated() -> None:
    """During a drain, plans say which VM goes into the warm pool, and which one is deleted because that is full."""
    web = ScalingFleet(5, autoscale=rules(1, most=5), drain={"timeoutMinutes": 2})
    web.scale(3)
    web.until(lambda: len(web.sent("drain")) == 2)
    said = web.said
    web.reach(3)
    (kept,), (deleted,) = web.names("deallocate"), web.names("delete")
    assert f"{kept} is being drained, to be deallocated" in said
    assert f"{deleted} is being drained, to be deleted" in said


def test_new_warm_vm_is_drained() -> None:
    """With ``drain``, a VM that was created for the warm pool is drained before it is deallocated, and no other is."""
    web = ScalingFleet(3, autoscale=autoscale(), drain={"timeoutMinutes": 2})
    web.edit(autoscale=rules(1))
    web.converge()
    assert [(one.kind, one.name) for one in web.requests] == [
        (kind, vm(4)) for kind in ("create", "install", "drain", "deallocate")
    ]


@pytest.mark.parametrize("update", [None, quick()])
def test_edit_renews_them(update: dict[str, Any] | None) -> None:
    """After an edit of the template, warm VMs get the new one, and members only with a rollout."""
    web = warm_fleet(update=update)
    web.edit(image=NEW)
    web.until(lambda: len(web.deallocated - WARM) == 2 and web.last.settled)
    assert web.images == ({NEW: 5} if update else {OLD: 3, NEW: 2})
    assert web.sent("start") == []


def test_first_step_keeps_them() -> None:
    """While the new template is not proven, a scale-out starts warm VMs with the proven one."""
    web = warm_fleet(update=quick(bake=30))
    web.edit(image=NEW)
    web.run(10)
    web.needs = 5
    web.until(lambda: web.serving >= WARM, minutes=5)


@pytest.mark.parametrize("drain", [None, {"timeoutMinutes": 1}])
def test_edit_at_count_zero(drain: dict[str, Any] | None) -> None:
    """An edit while no VM runs renews the warm VMs, and a scale-out hours later starts them and ends the rollout."""
    idle = autoscale(least=0, warm={"members": 2})
    web = ScalingFleet(0, autoscale=idle, update=quick(), drain=drain)
    web.reach(0)
    before = web.deallocated
    web.edit(image=NEW)
    web.until(lambda: len(web.deallocated - before) == 2 and web.last.settled, minutes=30)
    assert web.images == {NEW: 2}
    web.skip(300)
    web.forget()
    web.needs = 2
    web.reach(2)
    assert (len(web.sent("start")), web.rollout.state, web.rollout.failed) == (2, "Done", 0)


def test_failed_start_creates_a_vm() -> None:
    """If a start fails for lack of capacity, a VM is created in another zone, and the failed one is deleted."""
    web = warm_fleet()
    zones = {web.region.vm(name).zone for name in WARM}
    web.scenario(capacity=tuple(CapacityLimit(zone=zone, instances=1) for zone in zones))
    web.needs = 4
    web.until(lambda: len(web.serving) == 4, minutes=20)
    assert set(web.names("start")) <= set(web.names("delete"))
    assert web.names("start")


def test_locks_and_holds_are_respected() -> None:
    """A warm VM under a ReadOnly lock is not started, and neither it nor a held one is deleted when ``warm`` is removed."""
    web = warm_fleet()
    web.lock(vm(4), LockLevel.READ_ONLY)
    web.hold(vm(5))
    web.edit(autoscale=autoscale())
    web.run(10)
    assert (web.requests, web.last.converged) == ([], True)
    web.needs = 5
    web.reach(5)
    assert (web.names("start"), web.names("create")) == ([vm(5)], [vm(6)])


@pytest.mark.parametrize(
    "edit",
    [{"autoscale": autoscale()}, {"autoscale": None, "replicas": 3}],
    ids=["warm", "autoscale"],
)
def test_removed_block_deletes_them(edit: dict[str, Any]) -> None:
    """Without ``warm`` in the spec, the warm VMs and their tag are deleted."""
    web = warm_fleet()
    web.edit(**edit)
    web.converge()
    assert (set(web.names("delete")), tags.WARM in web.tags) == (WARM, False)


def test_deleted_fleet_takes_them_along() -> None:
    """The deletion of a fleet includes its warm VMs."""
    web = warm_fleet()
    web.missing = 3
    web.edit(state="Absent", deletionPolicy="Delete")
    web.until(lambda: not web.tags)
    assert len(web.names("delete")) == 5


@pytest.mark.parametrize("kept", ["evenkeel-", "nothing"])
def test_lost_tag_is_recovered(kept: str) -> None:
    """A20: If the tag or all tags are lost, the deallocated VMs are the warm pool again, and no VM changes."""
    web = warm_fleet(repair={"graceMinutes": 5})
    web.write_tags(
        {
            name: value
            for name, value in web.tags.items()
            if name.startswith(kept) and name != tags.WARM
        }
    )
    web.new_process()
    web.run(20)
    assert (web.tags[tags.WARM], web.recorded(), web.requests) == ("4 5", 3, [])


def test_vm_stopped_by_a_person_stays() -> None:
    """A VM that a person has deallocated does not become warm when the spec gets ``warm``."""
    web = ScalingFleet(3, autoscale=autoscale(least=3, most=4))
    web.needs, web.missing = None, 1
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.skip(5)
    web.edit(autoscale={**rules(1, most=4), "minReplicas": 3})
    web.run(20)
    assert (web.tags[tags.WARM], web.stalled) == ("4", "InstancesStopped")


def test_started_by_a_person() -> None:
    """A warm VM that a person starts becomes a member, and the scale-in refills the warm pool."""
    web = warm_fleet()
    web.by_hand(vm(4), PowerOperation.START)
    web.run(5)
    web.converge()
    assert (len(web.serving), len(web.deallocated)) == (3, 2)


class _NoPower(Middleware):
    async def on_change(self, change: Change, call_next: Callable[[], Awaitable[object]]) -> object:
        if isinstance(change.request, PowerOperation):
            raise Forbidden("AuthorizationFailed", "the role lacks the permission")
        return await call_next()


def test_refused_requests_delay_no_member() -> None:
    """If Azure refuses starts and deallocations, members are created, and VMs for the warm pool are not created again and again."""
    web = warm_fleet()
    web.provider, web.needs = _NoPower(web.provider), 4
    web.until(lambda: len(web.serving) == 4, minutes=10)
    web.edit(autoscale=rules(3))
    web.run(50)
    assert (len(web.sent("create")), len(web.serving)) == (2, 4)
    assert "refused to deallocate" in web.plan.blocked[0].detail


@pytest.mark.parametrize(
    ("number", "when"), one_in(6, [(n, when) for when in When for n in range(1, 13)])
)
def test_crash_while_starting_and_refilling(number: int, when: When) -> None:
    """A9, A20: A crash at any request of a scale-out and the refill causes no extra VM and no deletion."""
    web = warm_fleet(template=template(health=None))
    healthy, web.needs = web.provider, 4
    web.provider = CrashingProvider(healthy, at=number, when=when)
    with suppress(Crash):
        web.reach(4)
    web.provider = healthy
    web.new_process()
    web.reach(4)
    assert (len(web.deallocated), set(web.names("create")), web.sent("delete")) == (2, {vm(6)}, [])


def test_plan_shows_later_warm_vms() -> None:
    """The plan of an edit lists the warm VMs that later passes create."""
    web = warm_fleet()
    web.edit(autoscale={**rules(), "minReplicas": 5})
    report = web.preview()
    plan = with_later_steps(web.fleet, report.observed, report.memory, report.plan)
    assert [(one.instance, one.reason) for one in plan.later] == [
        (vm(6), "WarmPool"),
        (vm(7), "WarmPool"),
    ]


def _request(name: str, action: Action) -> Operate:
    return Operate(
        name, action, action.lower(), Reason.WARM_POOL, "", PowerOperation(action.lower())
    )


def test_guard_checks_warm_steps() -> None:
    """The guard rejects steps for the warm pool that are not recorded, or that take a needed or held member."""
    web = warm_fleet()
    web.hold(vm(2))
    web.skip(5)
    report = web.preview()

    def objections(step: object, listed: str = "4 5") -> str:
        plan = replace(report.plan, steps=(step,), records=((tags.WARM, listed),))
        return " ".join(guard.check(web.fleet, report.observed, plan, report.observed.observed_at))

    assert "would not record that" in objections(_request(vm(1), Action.DEALLOCATE))
    assert "only 2 running VMs" in objections(_request(vm(1), Action.DEALLOCATE), "1- 4 5")
    assert "it is held" in objections(_request(vm(2), Action.DEALLOCATE), "2- 4 5")
    assert "would not record that" in objections(_request(vm(4), Action.START))
    assert "4 VMs would run" in objections(_request(vm(4), Action.START), "4+hu2x1 5")
    assert "but is not one" in objections(
        Delete(Reason.WARM_POOL, (Victim(vm(1), ""),), inferred=False)
    )
    assert not objections(Delete(Reason.WARM_POOL, (Victim(vm(4), ""),), inferred=False))


@pytest.mark.parametrize("own_tags", [0, 30])
def test_full_pool_fits_its_tags(own_tags: int) -> None:
    """As many VMs as a warm pool may get can all be starting, at different times, without exceeding the free tags."""
    fleet = fleet_of(autoscale=rules(), tags={f"t{number}": "x" for number in range(own_tags)})
    observed = Observed(NOW, exists=True, members=(), locks=(), serials=Serials(90_000, 90_000))
    number = record.capacity(fleet, observed)
    entries = {
        90_000 + one: WarmEntry(
            WarmStage.STARTING, was_drained=True, started_at=NOW + timedelta(minutes=one % 11)
        )
        for one in range(number)
    }
    text = record.format_entries(entries)
    assert record.parse_entries(text) == entries
    assert len(tag_values.split(text)) <= (1 if own_tags else 4)
    assert number >= (20 if own_tags else 100)


def test_removed_hook_opens_a_warm_vm() -> None:
    """A warm VM that a hook has closed is opened by it at its start, although the spec has lost the hook and the process is new."""
    web = ScalingFleet(3, autoscale=rules(most=3))
    web.hooks.scripts["consul"] = HookResult.DONE
    web.edit(drain={"hooks": ["consul"], "timeoutMinutes": 5})
    web.needs = 2
    web.reach(2)
    (name,) = web.deallocated
    web.edit(drain=None)
    web.new_process()
    web.run(2)
    web.needs = 3
    web.reach(3)
    last = web.hooks.called[-1].call
    assert (last.member, last.phase) == (name, HookPhase.CANCEL)
    assert "consul" not in web.tags.get(tags.DISRUPTIONS, "")


def test_other_pool_waits_for_started_vm() -> None:
    """A VM is not deleted for its successor while another pool lacks one that is starting from the warm pool."""
    spec = pools(fixed=1, scaled=1)
    fixed, scaled = spec["pools"]
    del scaled["replicas"]
    scaled["autoscale"] = autoscale(least=1, warm={"members": 1})
    web = ScalingFleet(1, **spec)
    (old,) = (name for name in web.serving if web.vms[name].tags[tags.POOL] == "fixed")
    web.ask(old)
    web.until(lambda: web.sent("install"))
    web.skip(5)
    web.edit(pools=[fixed, scaled | {"autoscale": scaled["autoscale"] | {"minReplicas": 2}}])
    web.until(lambda: web.sent("delete"))
    assert (len(web.sent("start")), web.sent("delete")[0].serving) == (1, 3)


def test_lost_template_stalls_an_empty_pool() -> None:
    """A pool at 0 that can get no warm VM, because its template has failed and the earlier one is lost, asks for an edit."""
    web = ScalingFleet(1, autoscale=autoscale(least=0), update=quick())
    web.reach(1)
    web.region.add(BadTemplate(image=NEW))
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.edit(NEW)
    web.until(lambda: web.rollout.state == "Paused")
    web.needs = 0
    web.until(lambda: not web.vms)
    web.edit(autoscale=autoscale(least=0, warm={"members": 1}))
    web.run(10)
    assert web.stalled == "TemplateUnknown"


def test_unreadable_store_stalls_no_warm_pool() -> None:
    """While the earlier template only cannot be read, a missing warm VM needs no edit: it is created when the store answers."""
    web = ScalingFleet(1, autoscale=autoscale(least=0), update=quick(onFailure="Pause"))
    web.reach(1)
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: web.rollout.state == "Paused")
    web.needs = 0
    web.until(lambda: not web.vms)
    working, web.services = web.services, replace(web.services, templates=UnreadableStore())
    web.new_process()
    web.edit(autoscale=autoscale(least=0, warm={"members": 1}))
    web.run(3)
    assert ("TemplateUnknown" in web.waits, web.stalled) == (True, None)
    web.services = working
    web.until(lambda: web.deallocated)


def named_pool(name: str, least: int, *, warm: int = 0, image: str = OLD) -> dict[str, Any]:
    rules = autoscale(least, 5, **({"warm": {"members": warm}} if warm else {}))
    return {"name": name, "autoscale": rules, "sizes": SIZES, "template": template(image)}


@pytest.mark.parametrize("first_name", ["idle", "renamed"])
def test_pool_with_warm_vms_is_not_new(first_name: str) -> None:
    """A VM of a removed pool with another image does not join a pool that has only warm VMs. It waits for an approval, and they stay."""
    old = named_pool("old", 1, image=NEW)
    spec = pools() | {"pools": [old, named_pool(first_name, 0, warm=2)]}
    web = ScalingFleet(0, update=quick(), **spec)
    web.run(45)
    web.edit(pools=[old, named_pool("idle", 0, warm=2)])
    web.run(5)
    assert len(web.deallocated) == 2
    web.edit(pools=[named_pool("idle", 1, warm=2)])
    web.run(40)
    assert (web.names("delete"), web.stalled) == ([], "ApprovalNeeded")


def test_warm_vms_attract_no_renamed_ones() -> None:
    """A renamed pool keeps its VMs and its override, although a pool with warm VMs like them needs one in the same edit."""
    spec = pools() | {"pools": [named_pool("before", 1), named_pool("idle", 0, warm=2)]}
    web = ScalingFleet(0, update=quick(), **spec)
    web.run(45)
    web.scale(4, 600)
    web.run(20)
    web.edit(pools=[named_pool("after", 1), named_pool("idle", 1, warm=2)])
    web.run(60)
    assert not web.names("delete")


def test_held_members_leave_refill_alone() -> None:
    """A lost warm VM is replaced although all members are held, because the new one can be drained."""
    web = warm_fleet(drain={"timeoutMinutes": 1})
    web.hold(*web.serving)
    web.region.delete_one(web.fleet.ref, vm(4))
    web.run(40)
    assert (web.serving, web.deallocated) == ({vm(1), vm(2), vm(3)}, {vm(5), vm(6)})


def test_holds_hide_no_suspension() -> None:
    """While deletions are suspended, no warm VM is created, because it could not be drained."""
    web = warm_fleet(drain={"timeoutMinutes": 1})
    web.hold(*web.serving)
    audit = {"process": "Delete", "owner": "ops", "reason": "audit", "until": "2099-01-01"}
    web.edit(suspend=[audit])
    web.region.delete_one(web.fleet.ref, vm(4))
    web.run(30)
    assert not web.names("create")
