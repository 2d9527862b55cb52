"""The count between the autoscaler and the VMs: its tag, restarts, crashes, edits, rollouts and drains."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Victim
from controller.spec.values import Action, Controller
from providers.errors import Forbidden
from providers.middleware import Call, Change, Middleware
from tests.harness.crash import Crash, CrashingProvider, When
from tests.harness.running_fleet import NEW, OLD, SIZES, quick, template, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.thorough import one_in

pytestmark = pytest.mark.slow
PLAIN = {"template": template(health=None)}


def at(needs: int, most: int = 40, **spec: object) -> ScalingFleet:
    web = ScalingFleet(needs, **{"autoscale": autoscale(most=most), **PLAIN, **spec})
    assert len(web.serving) == needs
    return web


def without_counts(web: ScalingFleet) -> dict[str, str]:
    return {name: value for name, value in web.tags.items() if name != tags.REPLICAS}


def test_count_follows_the_load() -> None:
    """A fleet grows at once, shrinks by a quarter at a time without approval, and is Ready with each count."""
    web = at(4)
    web.needs = 8
    web.reach(8, minutes=10)
    assert (web.recorded(), web.last.status.desired, web.preview().plan.desired) == (8, 8, 8)
    web.needs = 4
    web.reach(6)
    web.reach(4)
    assert not any(one.report.plan.approval for one in web.passes)


def test_restart_keeps_the_count() -> None:
    """A8: After a restart the count comes from the tag, and no VM is deleted before a whole window was read."""
    web = at(8)
    web.needs = 6
    web.run(14)
    web.new_process()
    started = web.minute
    web.one_pass()
    assert web.plan.desired == 8
    web.reach(6)
    assert web.sent("delete")[0].minute >= started + 15


def test_replicas_remove_the_tag() -> None:
    """Story 33, A8: After a period with ``replicas`` the old count is gone, and ``autoscale`` begins with all VMs."""
    web = at(3)
    web.edit(autoscale=None, replicas=6)
    web.reach(6)
    assert tags.REPLICAS not in web.tags
    web.edit(autoscale=autoscale(), replicas=None)
    web.run(14)
    assert (web.recorded(), web.sent("delete")) == (6, [])


def test_autoscale_begins_with_last_replicas() -> None:
    """Story 33: A fleet that lacks VMs when it gets ``autoscale`` begins with the ``replicas`` that it had."""
    web = ScalingFleet(replicas=5, **PLAIN)
    web.region.delete_members(web.fleet.ref, [vm(1)])
    web.skip(10)
    web.edit(autoscale=autoscale(), replicas=None)
    web.reach(5, minutes=10)


def test_older_spec_removes_no_tag() -> None:
    """A8: A second daemon with the older spec, which has ``replicas``, changes neither the tag nor a VM."""
    web = ScalingFleet(5, replicas=2, **PLAIN)
    older = web.fleet
    web.fleet = replace(older, controller=Controller("new", "a", is_lasting=True))
    web.one_pass()
    web.edit(autoscale=autoscale(), replicas=None)
    edited = Controller(
        "new", "a", is_lasting=True, edited_at=web.region.clock.now + timedelta(seconds=1)
    )
    web.fleet = replace(web.fleet, controller=edited)
    web.reach(5)
    before = web.tags
    web.fleet = replace(older, controller=Controller("old", "b", is_lasting=True))
    web.new_process()
    web.run(20)
    assert (web.plan.is_managed_elsewhere, web.tags, len(web.serving)) == (True, before, 5)


@pytest.mark.parametrize("value", [None, "e3b0=1", "e3b0=12/1", "e3b0=-1/9;t", "12", "e3b0=2/2"])
def test_bad_tag_deletes_nothing(value: str | None) -> None:
    """Without a tag, or with one that is damaged or from an earlier time, the count is the number of VMs."""
    web = at(8)
    web.write_tags(without_counts(web) | ({tags.REPLICAS: value} if value else {}))
    web.needs = None
    web.new_process()
    assert web.preview().plan.desired == 8
    web.run(20)
    assert (web.recorded(), web.requests) == (8, [])


@pytest.mark.parametrize("when", one_in(2, list(When), first=1))
@pytest.mark.parametrize(("before", "after"), [(3, 6), (8, 6)])
def test_crash_at_each_request(before: int, after: int, when: When) -> None:
    """A9: A crash at any request of a scale-out or scale-in causes no extra VM and no extra deletion."""
    for number in range(1, 20):
        web = at(before)
        healthy, web.needs = web.provider, after
        crashing = web.provider = CrashingProvider(healthy, at=number, when=when)
        with suppress(Crash):
            web.reach(after)
        web.provider = healthy
        web.new_process()
        web.reach(after)
        assert len(set(web.names("create"))) == max(0, after - before), number
        assert len(web.names("delete")) == max(0, before - after), number
        if not crashing.dead:
            break
    assert 2 < number < 19


class _NoTags(Middleware):
    async def on_change(self, change: Change, call_next: Callable[[], Awaitable[object]]) -> object:
        if change.call is Call.PUT_GROUP:
            raise Forbidden("AuthorizationFailed", "the role lacks the permission")
        return await call_next()


def test_unrecorded_count_deletes_nothing() -> None:
    """A9: While the scale set cannot be written, a lower count deletes no VM."""
    web = at(8, deletion="Single")
    web.provider, web.needs = _NoTags(web.provider), 6
    web.run(25)
    assert (web.plan.desired, web.recorded(), web.requests) == (6, 8, [])


def test_unrecorded_count_drains_nothing() -> None:
    """A replacement does not stop the traffic of a VM for a lower count that cannot be stored."""
    web = at(4, drain={"timeoutMinutes": 5}, template=template())
    web.needs = 3
    web.ask(vm(1))
    web.until(lambda: web.disruption_records[vm(1)].drained_at)
    web.provider = _NoTags(web.provider)
    web.skip(20)
    web.one_pass()
    assert (web.plan.desired, web.recorded(), vm(1) in web.serving) == (3, 4, True)


def test_lowered_maximum_waits_for_approval() -> None:
    """A10: ``maxReplicas`` lowered from 40 to 10 with 30 VMs waits for approval, also in a new process."""
    web = at(30)
    web.edit(autoscale=autoscale(most=10))
    web.needs = 3
    web.run(20)
    token = web.plan.approval.token
    web.new_process()
    web.run(5)
    assert (web.stalled, web.plan.approval.token, web.requests) == ("ApprovalNeeded", token, [])
    web.needs = 30
    web.approve()
    web.reach(10, minutes=15)
    assert (web.recorded(), len(web.sent("delete"))) == (10, 20)


def test_reverted_maximum_deletes_nothing() -> None:
    """A10: If the lowered ``maxReplicas`` is reverted in place of an approval, all VMs stay."""
    web = at(30)
    web.needs = None
    web.edit(autoscale=autoscale(most=10))
    web.run(5)
    web.edit(autoscale=autoscale())
    web.run(5)
    assert (web.last.converged, web.recorded(), web.requests) == (True, 30, [])


@pytest.mark.parametrize("most", [6, 40])
def test_higher_maximum_ends_its_scale_in(most: int) -> None:
    """If ``maxReplicas`` is raised again during the drains, the VMs that it allows stay, although the metric is unknown."""
    web = at(8, drain={"timeoutMinutes": 10})
    web.edit(autoscale=autoscale(most=4))
    web.until(lambda: web.sent("drain"))
    web.needs = None
    web.edit(autoscale=autoscale(most=most))
    web.new_process()
    web.run(30)
    assert (len(web.serving), web.sent("create")) == (min(8, most), [])
    assert ";x" not in web.tags[tags.REPLICAS]


def test_large_scale_in_needs_no_approval() -> None:
    """Quarters of a large fleet add up to more than an edit may delete, and need no approval."""
    web = at(48, most=50)
    web.needs = 27
    web.reach(27, minutes=45)
    assert not any(one.report.plan.approval for one in web.passes)


def test_commands_follow_the_tag() -> None:
    """A command replaces a lost VM up to the recorded count, whatever the load, and applies a raised minimum."""
    web = at(5)
    web.needs = 9
    web.region.delete_members(web.fleet.ref, [vm(1)])
    web.skip(10)
    assert len(web.as_command().plan.creates) == 1
    web.skip(10)
    web.edit(autoscale=autoscale(least=7))
    assert (len(web.as_command().plan.creates), web.recorded()) == (2, 7)


def test_pools_have_their_own_counts() -> None:
    """One pool follows the load beside one with ``replicas``."""
    common = {"sizes": SIZES, **PLAIN}
    pools = [
        {"name": "a", "autoscale": autoscale(), **common},
        {"name": "b", "replicas": 2, **common},
    ]
    web = ScalingFleet(3, pools=pools, replicas=None, sizes=None, template=None)
    web.needs = 6
    web.reach(8)
    assert (web.recorded("a"), web.recorded("b"), web.serving_by_pool()["b"]) == (6, None, 2)


def test_surge_is_not_counted() -> None:
    """If the tag is lost during a rollout, the additional VMs do not become part of the count."""
    web = at(6, template=template(), update=quick(maxSurge=3))
    web.needs = None
    web.edit(image=NEW)
    web.until(lambda: len(web.vms) == 9)
    web.write_tags(without_counts(web))
    web.new_process()
    web.converge()
    assert (web.recorded(), web.images) == (6, {NEW: 6})


def test_scale_out_during_first_step() -> None:
    """Until the first step of a rollout has passed, a higher count gets VMs with the proven template."""
    web = at(4, template=template(), update=quick(bake=30))
    web.edit(image=NEW)
    web.until(lambda: web.images[NEW])
    web.needs = 8
    web.until(lambda: len(web.serving) == 8, minutes=15)
    assert web.images == {OLD: 7, NEW: 1}


def test_draining_vms_return_first() -> None:
    """VMs that are draining for a scale-in serve again before any is created."""
    web = at(8, drain={"timeoutMinutes": 30})
    web.needs = 6
    web.until(lambda: len(web.serving) == 6)
    web.needs = 8
    web.reach(8, minutes=10)
    assert web.sent("create", "delete") == []


def test_unhealthy_vm_is_made_up_for() -> None:
    """A18: An unhealthy VM raises the count by one, and the VM that is starting for it does not."""
    web = at(3, template=template())
    web.run(40)
    web.region.make_unhealthy(vm(1))
    web.run(14)
    assert (web.decision.stuck, web.recorded(), len(web.sent("create"))) == (1, 4, 1)


def test_meltdown_keeps_the_count() -> None:
    """While many VMs are unhealthy, only one zone's share is added, and a low load causes no deletion."""
    web = at(6, template=template())
    web.run(40)
    for serial in (1, 2, 3):
        web.region.make_unhealthy(vm(serial))
    web.run(10)
    web.needs = 2
    web.run(40)
    assert (web.recorded(), len(web.sent("create")), web.sent("delete")) == (8, 2, [])


def test_startup_times_survive_a_restart() -> None:
    """The times from request to serving are measured, and a new process has them."""
    web = at(6, template=template())
    measured = web.decision.state.startup
    web.new_process()
    web.one_pass()
    assert timedelta(minutes=1) <= web.decision.state.startup.slowest < timedelta(minutes=10)
    assert abs(web.decision.state.startup.slowest - measured.slowest) <= timedelta(seconds=5)


def test_frozen_fleet_only_grows() -> None:
    """A19: A frozen fleet gets the VMs that the load needs, and loses or replaces none."""
    web = at(4, template=template(), update=quick())
    web.ask(vm(1))
    web.fleet, web.needs = replace(web.fleet, is_frozen=True), 6
    web.until(lambda: len(web.serving) == 6)
    web.needs = 2
    web.run(45)
    assert (web.recorded(), {one.kind for one in web.requests}) == (6, {"create", "install"})


def test_frozen_growth_can_be_reverted() -> None:
    """A VM that a frozen fleet has created from an edit that no pass had seen is replaced when that edit is reverted."""
    web = at(3, template=template(), update=quick())
    web.edit(NEW)
    web.fleet, web.needs = replace(web.fleet, is_frozen=True), 4
    web.until(lambda: len(web.serving) == 4)
    assert web.images == {OLD: 3, NEW: 1}
    web.edit(OLD)
    web.until(lambda: web.images == {OLD: 4})


def test_frozen_fleet_repeats_no_operation() -> None:
    """An operation that has ended is not repeated if the scale set loses its tags while the fleet is frozen."""
    web = at(3)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.converge()
    web.write_tags({})
    web.fleet, web.needs = replace(web.fleet, is_frozen=True), 4
    web.until(lambda: len(web.serving) == 4)
    web.fleet = replace(web.fleet, is_frozen=False)
    web.run(30)
    assert web.names("restart") == [vm(1), vm(2), vm(3)]


def test_frozen_fleet_is_not_claimed() -> None:
    """A19: A daemon that grows a frozen fleet does not record itself as its manager, so another one can take it over."""
    web = at(3)
    web.fleet = replace(web.fleet, is_frozen=True, controller=Controller("a", "a", is_lasting=True))
    web.needs = 4
    web.until(lambda: len(web.vms) == 4)
    assert tags.MANAGER not in web.tags


def test_frozen_fleet_ends_drains() -> None:
    """A19: In a frozen fleet, VMs that were draining for a scale-in serve again when they are needed."""
    web = at(8, drain={"timeoutMinutes": 30})
    web.needs = 6
    web.until(lambda: len(web.serving) == 6)
    web.fleet, web.needs = replace(web.fleet, is_frozen=True), 8
    web.until(lambda: len(web.serving) == 8, minutes=10)
    assert web.sent("create", "delete") == []


def test_frozen_fleet_keeps_deferred_request() -> None:
    """In a frozen fleet, a drained VM that is needed serves again, and the request that its scale-in has deferred stays."""
    web = at(4, drain={"timeoutMinutes": 30})
    web.needs = 3
    web.until(lambda: len(web.serving) == 3)
    (name,) = web.names("drain")
    web.write_tags(web.tags | {tags.LEAVING: f"{web.tags[tags.LEAVING]} ?"})
    web.fleet, web.needs = replace(web.fleet, is_frozen=True), 4
    web.until(lambda: name in web.serving, minutes=10)
    web.run(5)
    assert (web.kinds(name), web.sent("create")) == (["drain", "restore"], [])
    web.fleet = replace(web.fleet, is_frozen=False)
    web.until(lambda: name not in web.vms, minutes=60)


def test_guard_checks_counts() -> None:
    """The guard rejects creations for a count that is not recorded, and deletions in a frozen fleet."""
    web = at(3)
    web.needs = 5
    report = web.one_pass()
    observed, plan, now = report.observed, report.plan, report.observed.observed_at
    assert guard.check(web.fleet, observed, replace(plan, records=()), now) == (
        "the count of the fleet is 5, but the scale set would not record that",
    )
    deleting = replace(plan, steps=(Delete(Reason.EVICTED, (Victim(vm(1), ""),), inferred=True),))
    assert guard.check(replace(web.fleet, is_frozen=True), observed, deleting, now) == (
        "a frozen fleet would get a change that adds no VM (Evicted)",
    )


def test_requested_drain_precedes_its_makeup() -> None:
    """A VM is added for one that a person drains only after the drain has begun, or the higher count would undo it."""
    web = at(3)
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.until(lambda: web.sent("create"), 20)
    assert web.kinds(vm(1)) == ["drain"], web.transcript()


def test_drain_before_blocked_request_completes() -> None:
    """A requested drain also precedes the VM that is added for it if a later request for its replacement has to wait."""
    web = at(3, update=quick(maxSurge=0, maxUnavailable=1))
    web.scenario(quotas={"cores": 0})
    web.ask(vm(1), action=Action.DRAIN)
    web.ask(vm(1))
    web.run(30)
    assert (web.kinds(vm(1)), web.stalled) == (["drain"], "Quota"), web.transcript()
