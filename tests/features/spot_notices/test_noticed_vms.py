"""What eviction notices do to a fleet, in virtual time."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.model.hooks import HookResult
from controller.core.model.reasons import Reason
from controller.core.model.spot_notices import Notices, NoticeType
from controller.engine.spot_notices.inbox import Inbox
from controller.spec.values import Action
from providers.base import Health
from providers.simulated.world.scenario import CapacityLimit
from tests.features.autoscale.test_warm_pool import warm_fleet
from tests.harness.builders import NOW
from tests.harness.running_fleet import NEW, RunningFleet, quick, vm
from tests.harness.scaling_fleet import ScalingFleet
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow
PREEMPT, EARLY = NoticeType.PREEMPT, NoticeType.EARLY


class SpotFleet(RunningFleet):
    """Three Spot VMs that are over an hour old. Those in ``reporting`` repeat their notice before each pass."""

    def __init__(self, percent: int = 10, **spec: Any) -> None:
        self.reporting: dict[str, NoticeType] = {}
        self.percent = percent
        fields = {
            "spot": {"evictionPolicy": "Delete"},
            "drain": {"hooks": ["runner"], "timeoutMinutes": 5},
        }
        super().__init__({"runner": lambda _: HookResult.DONE}, **fields | spec)
        self.new_process()
        self.skip(61)

    def new_process(self) -> None:
        super().new_process()
        self.inbox = Inbox(self.region.clock, self.percent)
        self.services = replace(self.services, notices=self.inbox.of)

    async def _pass(self) -> Any:
        for name, record in self.vms.items():
            if name in self.reporting:
                self.inbox.add(self.fleet, record.unique_id, self.reporting[name])
        return await super()._pass()

    @property
    def story(self) -> list[tuple[str, str]]:
        return [(one.kind, one.name) for one in self.sent("create", "drain", "restore", "delete")]


def test_preempt() -> None:
    """The successor is created and the VM is drained before the eviction, which then creates no further VM."""
    web = SpotFleet()
    web.missing, web.reporting = 1, {vm(2): PREEMPT}
    waits = []
    for _ in range(5):
        web.skip(sum(waits[-1:]) / 60)
        waits.append(web.one_pass().next_pass_seconds)
    assert waits == [1, 1, 1, 1, 30]
    assert web.story == [("create", vm(4)), ("drain", vm(2))]
    assert {one.call.member for one in web.hooks.called} == {vm(2)}
    web.evict(vm(2))
    web.converge()
    assert (web.names("create"), set(web.vms), web.disruption_records) == (
        [vm(4)],
        {vm(1), vm(3), vm(4)},
        {},
    )


def test_early_notice() -> None:
    """The VM serves until its successor does, and is then drained and deleted, also by a new process without the notice."""
    web = SpotFleet()
    web.reporting = {vm(2): EARLY}
    web.until(lambda: web.sent("create"))
    web.reporting = {}
    web.new_process()
    web.converge()
    assert web.story == [("create", vm(4)), ("drain", vm(2)), ("delete", vm(2))]


def test_early_notices_are_capped() -> None:
    """If all VMs report early notices, a tenth of them is replaced in an hour, rounded up, also across restarts."""
    web = SpotFleet(update={"maxSurge": 3})
    web.reporting = {vm(at): EARLY for at in range(1, 9)}
    for _ in range(3):
        web.run(19)
        web.new_process()
    assert web.names("delete") == [vm(1)]
    web.run(30)
    assert web.names("delete") == [vm(1), vm(2)]


@pytest.mark.parametrize("loss", ["evicted", "scaled in", "evicted after a long wait"])
def test_cap_outlasts_the_successor(loss: str) -> None:
    """A replacement counts for an hour after its end, also if its successor is lost and the process restarts."""
    web = SpotFleet(replicas=4)
    web.reporting = {vm(at): EARLY for at in (1, 2, 3)}
    if "wait" in loss:
        web.scenario(capacity=(CapacityLimit(0),))
        web.run(62)
        web.scenario(capacity=())
    web.until(lambda: vm(1) not in web.vms, 60)
    if loss == "scaled in":
        web.edit(replicas=3, scaleIn={"remove": [max(web.vms)]})
    else:
        web.missing = 1
        web.evict(max(web.vms))
    web.new_process()
    web.run(55)
    assert {vm(2), vm(3)} <= set(web.vms)
    web.until(lambda: vm(2) not in web.vms, 20)


def test_notice_without_replacement_is_not_counted() -> None:
    """If a notice ends before its VM has a successor, the next one may replace a VM."""
    web = SpotFleet()
    web.scenario(capacity=(CapacityLimit(0),))
    web.reporting = {vm(1): EARLY}
    web.until(lambda: web.disruption_records)
    web.reporting = {}
    web.until(lambda: not web.disruption_records, 20)
    web.scenario(capacity=())
    web.reporting = {vm(2): EARLY}
    web.until(lambda: vm(2) not in web.vms, 30)


def test_successors_are_not_replaced() -> None:
    """An early notice of a VM that is younger than an hour has no effect."""
    web = SpotFleet(100)
    web.reporting = {vm(1): EARLY, vm(4): EARLY}
    web.run(30)
    assert web.names("delete") == [vm(1)]


def test_preempt_comes_before_an_early_notice() -> None:
    """With one place in the budget, a VM that is being evicted is drained before one with an early notice."""
    web = SpotFleet()
    web.missing, web.reporting = 1, {vm(1): EARLY}
    web.until(lambda: web.sent("create"))
    web.reporting[vm(2)] = PREEMPT
    web.until(lambda: set(web.names("delete")) == {vm(1), vm(2)})
    assert (web.names("drain"), len(web.sent("create"))) == ([vm(2), vm(1)], 2)


@pytest.mark.parametrize(("surge", "drained"), [(1, 1), (3, 2)])
def test_false_notices_without_capacity(surge: int, drained: int) -> None:
    """All VMs claim an eviction and none can be created: none is deleted, one always serves, and all do afterwards."""
    web = SpotFleet(update={"maxSurge": surge})
    web.scenario(capacity=(CapacityLimit(0),))
    web.missing, web.reporting = drained, dict.fromkeys(web.vms, PREEMPT)
    web.run(10)
    assert len(web.serving) == 3 - drained
    web.reporting = {}
    web.until(lambda: len(web.serving) == 3 and not web.disruption_records, 20)
    assert web.serving == {vm(1), vm(2), vm(3)}


@pytest.mark.parametrize("unavailable", [0, 1])
def test_suspended_creations_stop_no_drain(unavailable: int) -> None:
    """A VM that is about to be evicted is drained but not deleted while creations are suspended, and serves again if it is spared."""
    web = SpotFleet(update={"maxUnavailable": unavailable})
    suspension = {"process": "create", "owner": "ops", "reason": "audit", "until": "2099-01-01"}
    web.edit(suspend=[suspension])
    web.missing, web.reporting = 1, {vm(1): PREEMPT}
    web.run(10)
    assert web.serving == {vm(2), vm(3)}
    web.reporting = {}
    web.run(10)
    assert [request.kind for request in web.requests] == ["drain", "restore"]


@pytest.mark.parametrize("case", ["held", "voter", "regular", "no early ones"])
def test_no_effect(case: str) -> None:
    """Held VMs, voters and Regular VMs stay as they are, and so do all with early notices and a share of 0."""
    spec = {"voter": {"quorum": {}}, "regular": {"spot": None}}.get(case, {})
    web = SpotFleet(0, **spec)
    web.hold(*[vm(1)] * (case == "held"))
    web.reporting = {vm(1): EARLY if case == "no early ones" else PREEMPT}
    web.run(5)
    assert web.story == []


def test_early_notice_without_surge() -> None:
    """If the spec allows no additional VM, an early notice does not take the place in the budget from a rollout."""
    web = SpotFleet(update=quick(maxSurge=0, maxUnavailable=1))
    web.reporting = {vm(1): EARLY}
    web.run(2)
    web.edit(NEW)
    web.until(lambda: web.images[NEW], 15)


@pytest.mark.parametrize(("kind", "running"), [(EARLY, 0), (EARLY, 2), (PREEMPT, 0)])
def test_notice_before_the_night(kind: NoticeType, running: int) -> None:
    """A VM that has no successor yet when a schedule deallocates VMs keeps its disks."""
    start, end = (f"{NOW + timedelta(hours=one):%H:%M}" for one in (2, 6))
    night = {"name": "night", "from": start, "until": end, "running": running}
    web = ScalingFleet(
        autoscale={"minReplicas": 3, "maxReplicas": 3, "schedules": [night]},
        scaleIn={"how": "Deallocate"},
        spot={"evictionPolicy": "Deallocate"},
    )
    web.skip(119.5 - web.minute)
    reported = Notices({web.region.vm(vm(1)).unique_id: kind}, 10)
    web.services = replace(web.services, notices=lambda _: reported)
    web.one_pass()
    assert web.disruption_records
    web.skip(0.5)
    web.until(lambda: len(web.deallocated) == 3 - running or web.sent("delete"), 10)
    assert web.sent("delete") == []


def test_warm_pool() -> None:
    """Warm VMs stay as they are, so that the limit of early notices counts each successor."""
    web = warm_fleet(spot={"evictionPolicy": "Deallocate"})
    reported = {web.region.vm(vm(at)).unique_id: EARLY for at in (1, 2, 3)}
    web.services = replace(web.services, notices=lambda _: Notices(reported, 10))
    web.skip(61)
    web.run(30)
    assert (web.names("delete"), web.names("create"), web.sent("start")) == ([vm(1)], [vm(6)], [])


def test_evicted_vm_that_is_kept() -> None:
    """A drained VM that is held after its eviction uses up the room for early notices for an hour, not for ever."""
    web = SpotFleet(spot={"evictionPolicy": "Deallocate"})
    web.missing, web.reporting = 1, {vm(1): PREEMPT}
    web.until(lambda: web.sent("drain"))
    web.evict(vm(1))
    web.hold(vm(1))
    web.reporting = {vm(2): EARLY}
    web.run(55)
    assert web.names("create") == [vm(4)]
    web.until(lambda: web.names("delete") == [vm(2)], 30)


@pytest.mark.parametrize("running", [0, 2])
def test_night_before_the_successor_serves(running: int) -> None:
    """A VM whose successor has never served when a schedule deallocates VMs keeps its disks."""
    start, end = (f"{NOW + timedelta(hours=one):%H:%M}" for one in (2, 6))
    night = {"name": "night", "from": start, "until": end, "running": running}
    web = ScalingFleet(
        autoscale={"minReplicas": 3, "maxReplicas": 3, "schedules": [night]},
        scaleIn={"how": "Deallocate"},
        spot={"evictionPolicy": "Deallocate"},
    )
    web.skip(118.5 - web.minute)
    reported = Notices({web.region.vm(vm(1)).unique_id: EARLY}, 10)
    web.services = replace(web.services, notices=lambda _: reported)
    web.one_pass()
    web.skip(1)
    web.one_pass()
    assert web.sent("create")
    web.until(lambda: web.sent("deallocate"), 5)
    assert web.sent("delete") == []
    web.run(10)
    assert (len(web.serving), web.last.converged) == (running, True)
    assert running or web.sent("delete") == []


def test_notice_of_a_locked_vm() -> None:
    """A fleet that matches its spec is not stalled because a lock keeps a VM with a notice."""
    web = SpotFleet()
    web.lock(vm(1))
    web.reporting = {vm(1): PREEMPT}
    web.run(3)
    assert web.plan.disruptions
    assert (web.last.converged, web.stalled) == (True, None)


def test_preempt_while_another_returns() -> None:
    """A VM that is about to be evicted is drained, although the floor awaits another whose drain is being undone."""
    update = {"maxSurge": 2, "maxUnavailable": 0, "steps": []}
    web = SpotFleet(update=update, placement={"zones": ["1"]})
    web.missing = 2
    web.scenario(quotas={"cores": 8, "lowPriorityCores": 8})
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    returning = web.disruption_records[vm(1)].undrained()
    noticed = replace(returning, key="2", reason=Reason.EVICTION_NOTICE)
    recorded = noticed.draining(web.region.clock.now)
    web.write_tags(web.tags | {tags.LEAVING: f"{returning.text} {recorded.text}"})
    web.reporting = {vm(2): PREEMPT}
    web.one_pass()
    assert web.names("drain") == [vm(1), vm(2)]


def _requested_without_capacity(**update: Any) -> SpotFleet:
    web = SpotFleet(update=update)
    web.scenario(capacity=(CapacityLimit(0),))
    web.ask(vm(2))
    web.missing, web.reporting = 1, {vm(2): PREEMPT}
    web.run(10)
    return web


@pytest.mark.parametrize("unavailable", [0, 1])
def test_preempt_during_requested_replacement(unavailable: int) -> None:
    """A VM whose requested replacement gets no successor is drained for its eviction, but not deleted."""
    web = _requested_without_capacity(maxUnavailable=unavailable)
    assert web.kinds(vm(2)) == ["drain"]


def test_request_outlasts_a_notice() -> None:
    """If no eviction follows, the VM serves again, and is replaced as requested when there is capacity."""
    web = _requested_without_capacity(maxUnavailable=0)
    web.reporting = {}
    web.until(lambda: vm(2) in web.serving, 15)
    web.scenario(capacity=())
    web.converge()
    assert web.kinds(vm(2)) == ["drain", "restore", "drain", "delete"]


def _with_waiting_request(action: Action = Action.RESTART) -> SpotFleet:
    web = SpotFleet()
    web.missing = 2
    web.region.make_unhealthy(vm(1))
    web.run(15)
    web.ask(vm(2), action=action)
    web.run(5)
    assert web.story == []
    return web


@pytest.mark.parametrize("action", [Action.RESTART, Action.REDEPLOY])
def test_preempt_defers_a_request(action: Action) -> None:
    """A VM whose request waits for another one gets a successor and is drained for its eviction."""
    web = _with_waiting_request(action)
    web.reporting = {vm(2): PREEMPT}
    web.run(5)
    assert web.story[:2] == [("create", vm(4)), ("drain", vm(2))]
    assert web.names("restart") == []


@pytest.mark.parametrize("is_held", [False, True])
def test_restart_outlasts_a_notice(*, is_held: bool) -> None:
    """If no eviction follows, or a hold ends the work for it, the deferred restart is made once."""
    web = _with_waiting_request()
    web.scenario(capacity=(CapacityLimit(0),))
    web.reporting = {vm(2): PREEMPT}
    web.until(lambda: web.sent("drain"), 10)
    if is_held:
        web.hold(vm(2))
    else:
        web.reporting = {}
    web.until(lambda: vm(2) in web.serving, 15)
    web.scenario(unhealthy=())
    web.converge()
    assert (web.names("restart"), vm(2) in web.serving) == ([vm(2)], True)


@pytest.mark.parametrize("action", [Action.DRAIN, Action.RESTART])
def test_new_notice_counts_at_once(action: Action) -> None:
    """The pass that first sees a notice does not drain the only other VM, which waits for the successor."""
    web = SpotFleet(replicas=2, update={"maxSurge": 2})
    web.missing = 1
    web.ask(vm(1), action=action)
    web.until(lambda: "Draining" in web.waits)
    web.reporting = {vm(2): PREEMPT}
    web.one_pass()
    web.evict(vm(2))
    assert web.serving == {vm(1)}
    web.until(lambda: vm(1) in web.names("drain"))
    assert web.serving == {vm(3)}


@pytest.mark.parametrize("passes", [1, 2, 3])
def test_scale_in_waits_for_an_eviction(passes: int) -> None:
    """A scale-in does not drain its VM while the only other one is about to be evicted."""
    web = SpotFleet(replicas=2)
    web.edit(replicas=1)
    web.one_pass()
    (victim,) = web.disruption_records
    (other,) = web.serving - {victim}
    web.reporting = {other: PREEMPT}
    for _ in range(passes):
        web.one_pass()
    web.evict(other)
    assert web.serving == {victim}
    web.converge()
    assert web.serving == {victim}


@pytest.mark.parametrize("action", [Action.STOP, Action.DRAIN])
def test_notice_deletes_no_wanted_vm(action: Action) -> None:
    """A VM that a person wants to keep stopped or drained is not deleted for a notice, although that request still waits."""
    web = _with_waiting_request(action)
    web.reporting = {vm(2): PREEMPT}
    web.run(10)
    assert vm(2) in web.vms


def test_restart_waits_for_no_successor() -> None:
    """The deferred restart is made when the notice has ended, although the successor never serves."""
    web = SpotFleet()
    web.missing = 2
    web.ask(vm(2), action=Action.RESTART)
    web.reporting = {vm(2): PREEMPT}
    web.until(lambda: web.sent("install"))
    set_health(web, vm(4), Health.UNHEALTHY)
    web.reporting = {}
    web.until(lambda: web.names("restart") == [vm(2)])


def test_preempt_undoes_no_drain() -> None:
    """A VM that is drained for its restart keeps its place in the budget when it and another one get a notice."""
    web = SpotFleet(drain={"timeoutMinutes": 10})
    web.missing = 2
    web.ask(vm(2), action=Action.RESTART)
    web.until(lambda: web.sent("drain"))
    web.ask(vm(1))
    web.run(2)
    web.reporting = {vm(1): PREEMPT, vm(2): PREEMPT}
    web.run(4)
    assert web.kinds(vm(2)) == ["drain"]


def test_restart_outlasts_a_full_budget() -> None:
    """A request is kept if the notice of its VM gets no place in the budget."""
    web = _with_waiting_request()
    web.reporting = {vm(3): PREEMPT}
    web.scenario(capacity=(CapacityLimit(0),))
    web.run(4)
    web.reporting[vm(2)] = PREEMPT
    web.run(4)
    assert [work.reason for work in web.plan.disruptions if work.instance == vm(2)] == [
        Reason.EVICTION_NOTICE
    ]
    web.reporting = {}
    web.scenario(unhealthy=())
    web.converge()
    assert web.names("restart") == [vm(2)]


def test_guard_accepts_successor_in_another_zone() -> None:
    """The guard accepts the plans for a requested replacement with a notice in a full zone."""
    web = SpotFleet()
    web.scenario(capacity=(CapacityLimit(0, zone=web.vms[vm(2)].zone),))
    web.ask(vm(2))
    web.run(3)
    web.missing, web.reporting = 1, {vm(2): PREEMPT}
    web.run(5)
    web.until(lambda: vm(2) not in web.vms, 10)
    assert len(web.serving) == 3


def test_notice_undoes_no_requested_drain() -> None:
    """The only VM, drained as requested, gets no connections back for its eviction."""
    web = SpotFleet(
        replicas=1, update={"maxSurge": 0, "maxUnavailable": 1}, drain={"timeoutMinutes": 5}
    )
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.run(1)
    web.reporting = {vm(1): PREEMPT}
    for _ in range(4):
        web.skip(0.1)
        web.one_pass()
    assert web.kinds(vm(1)) == ["drain"]


def test_notice_hurries_no_forbidden_request() -> None:
    """A held VM whose requested drain goes on although its replacement is forbidden is drained for that request, not for a notice."""
    web = SpotFleet()
    web.missing = 1
    web.hold(vm(2))
    web.ask(vm(2), action=Action.DRAIN)
    web.ask(vm(2))
    web.reporting = {vm(2): PREEMPT}
    web.until(lambda: web.sent("drain"), 10)
    assert [step.reason for step in web.plan.steps] == [Reason.ASKED]


@pytest.mark.parametrize("action", [Action.RESTART, Action.REPLACE])
def test_recorded_drain_excuses_no_deletion(action: Action) -> None:
    """A noticed VM is not deleted before its successor serves because a person's drain of another VM is recorded but not sent."""
    web = SpotFleet(drain=None)
    web.missing = 2
    web.ask(vm(2), action=Action.DRAIN)
    web.one_pass()
    web.reporting = {vm(3): PREEMPT}
    web.one_pass()
    web.ask(vm(2), action=action)
    web.until(lambda: vm(3) in web.names("delete"), 20)
    assert web.vms[vm(4)].tags[tags.REPLACES] == vm(3)
    assert vm(4) in web.serving
