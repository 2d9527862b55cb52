"""Drains and requests for single VMs while other things happen to the fleet."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.disruption import disruption_records, power
from controller.core.model import tag_values, tags
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.plan import observe_context
from controller.core.requeue.next_observation import ACTING_SECONDS
from controller.spec.values import Action
from providers.base import Health, TagChange, TrafficChange
from providers.errors import Forbidden, OutcomeUnknown, ProviderError, Transient
from providers.middleware import Middleware
from providers.operations import PowerOperation
from providers.simulated.region_file import encode
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    ForeignEdit,
    ForeignInstance,
    TemplateOutcome,
    ZoneOutage,
)
from tests.cli.command_line import Shell
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, template, vm
from tests.harness.slot_fleet import SlotFleet
from tests.harness.tangled_fleet import set_health
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from providers.middleware import Change

pytestmark = pytest.mark.slow

HOOK = {"hooks": ["consul"], "timeoutMinutes": 10}
WAIT = {**HOOK, "onFailure": "Wait"}
ONE_ZONE = {"zones": ["1"]}
RESTART = {"id": "restart-1", "do": "Restart", "members": [vm(1)]}


def never_drained(call: HookCall) -> HookResult:
    return HookResult.DONE if call.phase is HookPhase.CANCEL else HookResult.PENDING


def fails_the_probe(web: RunningFleet, answer: HookResult) -> None:
    """Define a hook that makes the health endpoint of a VM fail until its drain is cancelled."""

    def consul(call: HookCall) -> HookResult:
        if call.phase is HookPhase.CANCEL:
            web.scenario(unhealthy=())
            return HookResult.DONE
        web.region.make_unhealthy(call.member)
        return answer

    web.hooks.scripts["consul"] = consul


def record_drain_of_first_vm(web: RunningFleet) -> None:
    """Write what ``evenkeel drain`` writes."""
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    found = power.records_before_request(context, seen.observed.members[0], Action.DRAIN)
    web.write_tags({**web.tags, tags.LEAVING: disruption_records.format_records(found)})


def test_failed_probe_ends_no_drain() -> None:
    """A VM whose hook makes its probe fail is not deleted while the hook answers pending."""
    web = RunningFleet(drain=WAIT)
    fails_the_probe(web, HookResult.PENDING)
    web.edit(replicas=2)
    web.run(15)
    assert (len(web.sent("drain")), web.sent("delete")) == (1, [])


def test_hook_is_cancelled_before_health_returns() -> None:
    """A restart ends although the VM is healthy only after its drain hook was cancelled."""
    web = RunningFleet(replicas=2, drain=HOOK)
    fails_the_probe(web, HookResult.DONE)
    web.edit(operations=[RESTART])
    web.converge(30)
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]


@pytest.mark.parametrize("hooks", one_in(2, [["consul"], []]))
def test_late_pass_shortens_no_drain(hooks: list[str]) -> None:
    """The timeout of a drain runs from when connections are stopped, however long after the disruption record that is."""
    web = RunningFleet({"consul": never_drained}, drain={**HOOK, "hooks": hooks})
    web.edit(replicas=2)
    web.one_pass()
    web.skip(15)
    web.new_process()
    web.until(lambda: web.sent("delete"))
    drained, deleted = web.sent("drain", "delete")
    assert deleted.minute - drained.minute >= 9


@pytest.mark.parametrize("is_defined", [True, False])
def test_removed_hook_is_cancelled(*, is_defined: bool) -> None:
    """If the edit that added a hook and began a drain is undone, a new process calls the hook to cancel it, if it is still defined."""
    web = RunningFleet({"consul": never_drained})
    web.edit(replicas=2, drain=HOOK)
    web.until(lambda: web.hooks.called)
    web.edit(replicas=3, drain=None)
    web.new_process()
    if not is_defined:
        web.hooks.scripts.clear()
    web.converge()
    assert (web.hooks.called[-1].call.phase, len(web.serving)) == (HookPhase.CANCEL, 3)


def test_removed_hook_misses_later_drains() -> None:
    """A hook that the spec has lost is not called for a VM that was drained afterwards, while one that it drained stays so."""
    web = RunningFleet({"consul": HookResult.DONE}, drain=HOOK)
    web.missing = 2
    record_drain_of_first_vm(web)
    web.run(3)
    web.edit(
        drain={"timeoutMinutes": 1},
        update=quick(maxUnavailable=2),
        operations=[{**RESTART, "members": [vm(2)]}],
    )
    web.until(lambda: "restore" in web.kinds(vm(2)))
    assert {called.call.member for called in web.hooks.called} == {vm(1)}


def test_single_voter_is_replaced_with_drain() -> None:
    """A voting group of one with ``drain`` completes a replacement."""
    web = RunningFleet(replicas=1, quorum={}, update=quick(0), drain={"timeoutMinutes": 1})
    web.edit(NEW)
    web.converge(40)
    assert web.kinds(vm(1)) == ["drain", "delete"]


def test_drained_vm_outlasts_lost_pool() -> None:
    """A VM that a person has drained stays so after its pool was missing from the spec for a moment."""
    spec = pools(front=1, db=2)
    spec["pools"][1]["sizes"] = ["Standard_D4s_v5"]
    web = RunningFleet(**spec)
    web.missing = 1
    web.ask(vm(3), action=Action.DRAIN)
    web.run(3)
    for kept in (spec["pools"][:1], spec["pools"]):
        web.edit(pools=kept)
        web.run(3)
    assert web.kinds(vm(3)) == ["drain"]


@pytest.mark.parametrize("reason", ["Expired", "Drifted", "Unhealthy"])
def test_ended_drain_is_no_failure(reason: str) -> None:
    """A VM whose probe fails only by the hook of a person's drain serves again after it, and is neither replaced nor repaired."""

    def leave(call: HookCall) -> HookResult:
        is_drain = call.phase is HookPhase.DRAIN
        set_health(web, call.member, Health.UNHEALTHY if is_drain else Health.HEALTHY)
        return HookResult.DONE

    closed = quick(windows={"deny": [{"from": "11:00", "until": "18:00", "timeZone": "UTC"}]})
    web = RunningFleet(
        {"leave": leave}, update=closed, drain={"hooks": ["leave"], "timeoutMinutes": 5}
    )
    web.missing = 1
    web.skip(25 * 60)
    edits = {
        "Expired": {"update": closed | {"expireAfterDays": 1}},
        "Drifted": {"image": NEW},
        "Unhealthy": {"repair": {"graceMinutes": 5}},
    }
    web.edit(**edits[reason])
    web.ask(vm(1), action=Action.DRAIN)
    web.run(30)
    ended = disruption_records.format_records([web.disruption_records[vm(1)].ended()])
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, ended))
    web.run(10)
    assert web.kinds(vm(1)) == ["drain", "restore"]


@pytest.mark.parametrize("single_passes", [False, True])
def test_withdrawn_restart_is_no_failure(*, single_passes: bool) -> None:
    """A VM whose probe fails only by the hook of a long drain is not repaired when its restart is withdrawn."""

    def leave(call: HookCall) -> HookResult:
        is_drain = call.phase is HookPhase.DRAIN
        set_health(web, call.member, Health.UNHEALTHY if is_drain else Health.HEALTHY)
        return HookResult.PENDING if is_drain else HookResult.DONE

    drain = {"hooks": ["leave"], "timeoutMinutes": 60}
    web = RunningFleet(
        {"leave": leave}, drain=drain, repair={"graceMinutes": 5, "actions": ["Replace"]}
    )
    web.missing = 1
    web.skip(120)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    for minute in range(35):
        if minute == 20:
            web.edit(operations=None)
        if single_passes:
            web.new_process()
        web.run(1)
    assert web.kinds(vm(1)) == ["drain", "restore"]


@pytest.mark.parametrize("action", [Action.STOP, Action.DEALLOCATE])
def test_dead_vm_is_stopped_at_once(action: Action) -> None:
    """A VM that was dead before a person asked to switch it off does not wait for a hook that it cannot answer."""
    hooks = {"leave": HookResult.PENDING}
    web = RunningFleet(hooks, drain={"hooks": ["leave"], "timeoutMinutes": 60})
    web.missing = 1
    web.skip(120)
    web.region.make_unhealthy(vm(1))
    web.run(10)
    web.ask(vm(1), action=action)
    web.until(lambda: web.sent("powerOff", "deallocate"), 10)


def test_vm_hangs_during_its_stop() -> None:
    """A VM that hangs in the drain before a person's stop is switched off when its repair would be due."""
    hooks, drain = {"leave": HookResult.PENDING}, {"hooks": ["leave"], "timeoutMinutes": 60}
    web = RunningFleet(hooks, drain=drain, repair={"graceMinutes": 5})
    web.missing = 1
    web.skip(120)
    web.ask(vm(1), action=Action.STOP)
    web.run(10)
    web.region.make_unhealthy(vm(1))
    web.until(lambda: web.sent("powerOff"), 20)


def test_drain_keeps_an_earlier_failure() -> None:
    """A VM that was dead before a person drained it is still reported as unhealthy."""
    web = RunningFleet()
    web.missing = 1
    web.skip(120)
    web.region.make_unhealthy(vm(1))
    web.run(40)
    web.ask(vm(1), action=Action.DRAIN)
    web.run(10)
    assert web.stalled == "InstancesUnhealthy"


def test_running_vm_is_not_started() -> None:
    """A request to start a VM that runs neither drains nor starts it."""
    web = RunningFleet(replicas=1, drain={"timeoutMinutes": 10})
    web.ask(vm(1), action=Action.START)
    web.converge(5)
    assert (web.requests, web.disruption_records) == ([], {})


def test_protected_vm_is_not_reimaged() -> None:
    """A request to reimage a VM with instance protection waits."""
    web = RunningFleet()
    web.missing = 1
    web.scenario(foreign_edits=(ForeignEdit(web.region.clock.elapsed + 1, vm(1), protected=True),))
    web.skip(1)
    web.ask(vm(1), action=Action.REIMAGE)
    web.run(5)
    assert (web.requests, "Protected" in web.waits) == ([], True)


def with_failing_adoption(**spec: Any) -> RunningFleet:
    """A fleet that is to adopt ``db`` in the place of its first VM, but cannot tag it."""
    web = RunningFleet(
        {"consul": HookResult.DONE}, replicas=2, template=template(health=None), **spec
    )
    web.scenario(foreign_instances=(ForeignInstance(web.region.clock.elapsed + 1, "db", zone="3"),))
    web.skip(3)
    web.edit(adopt=["db"], scaleIn={"remove": [vm(1)]})
    web.missing = 1
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.SERVER_ERROR, 99, instance="db"),))
    assert web.one_pass().plan.victims == (vm(1),)
    return web


@pytest.mark.parametrize("drain", [None, HOOK], ids=["deleted", "drained"])
def test_failed_adoption_deletes_nothing(drain: dict[str, Any] | None) -> None:
    """A scale-in that makes room for an adopted VM begins only when that has got its tags."""
    web = with_failing_adoption(drain=drain)
    web.approve()
    web.run(3)
    assert (web.requests, web.hooks.called, web.disruption_records) == ([], [], {})
    web.scenario(failures=())
    web.converge()
    assert web.names("delete") == [vm(1)]


def test_failed_adoption_stops_no_other_work() -> None:
    """A VM is restarted on request while a scale-in waits for an adoption that keeps failing."""
    web = with_failing_adoption()
    web.ask(vm(2), action=Action.RESTART)
    web.until(lambda: web.names("restart") == [vm(2)], 5)


def test_adopted_name_may_begin_with_digit() -> None:
    """An adopted VM with a name such as ``1db`` is replaced on request."""
    web = RunningFleet(replicas=2)
    web.scenario(
        foreign_instances=(ForeignInstance(web.region.clock.elapsed + 1, "1db", zone="3"),)
    )
    web.skip(3)
    web.edit(replicas=3, adopt=["1db"])
    web.run(2)
    web.ask("1db")
    web.until(lambda: web.sent("delete"), 20)
    assert web.names("delete") == ["1db"]


@pytest.mark.slow
def test_many_requests_do_not_block_themselves() -> None:
    """A replacement begins although the requests that wait fill most of the tag."""
    web = RunningFleet(replicas=190)
    web.ask(*web.vms)
    web.until(lambda: web.disruption_records, 2)


@pytest.mark.slow
def test_wait_ends_after_requested_restart(tmp_path: Path) -> None:
    """Without a daemon, ``wait`` succeeds when a VM that ``restart`` has restarted serves again."""
    web, shell = RunningFleet(), Shell(tmp_path)
    shell.write("web.yaml", web.text)
    shell.write("region.json", encode(web.region))
    where = ("--specs", "web.yaml", "--state", "region.json")
    for command in (("restart", f"web/{vm(1)}"), ("wait", "web")):
        result = shell.run(*command, *where)
        assert result.code == 0, result


def test_repair_cuts_no_drain_short() -> None:
    """Repair does not restart a VM whose probe fails because of a drain hook that answers pending."""
    web = RunningFleet(placement=ONE_ZONE, repair={"graceMinutes": 2}, drain=WAIT)
    fails_the_probe(web, HookResult.PENDING)
    web.edit(operations=[RESTART])
    web.run(12)
    assert web.kinds(vm(1)) == ["drain"]


def test_requested_drain_gets_its_whole_time() -> None:
    """If a command records a drain and connections are stopped only much later, a restart still waits for the timeout."""
    web = RunningFleet(drain={"timeoutMinutes": 10})
    web.missing = 1
    record_drain_of_first_vm(web)
    web.skip(15)
    web.run(2)
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    drained, restarted = web.sent("drain", "restart")
    assert restarted.minute - drained.minute >= 9


@pytest.mark.parametrize("pause_seconds", [20, 50])
def test_late_hook_gets_its_whole_time(pause_seconds: int) -> None:
    """The timeout of a drain runs from the first call of its hook, however the passes fall into the minutes."""
    web = RunningFleet({"consul": never_drained}, drain={**HOOK, "timeoutMinutes": 1})
    web.edit(replicas=2)
    while not web.sent("delete") and len(web.passes) < 20:
        web.one_pass()
        web.skip(pause_seconds / 60)
    first, *_, last = web.hooks.called
    assert (last.at - first.at).total_seconds() >= 60
    assert (len(web.sent("delete")), last.call.id) == (1, first.call.id)


def test_failed_writes_begin_no_other_drain() -> None:
    """While the first call of a hook cannot be recorded, its drain keeps its id, and a probe that it fails does not end the wait."""
    web = RunningFleet(drain=WAIT)
    fails_the_probe(web, HookResult.PENDING)
    web.edit(replicas=2)
    web.until(lambda: web.sent("drain"))
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.FORBIDDEN, times=99),))
    web.run(5)
    web.scenario(failures=())
    web.run(5)
    assert (web.names("delete"), len({called.call.id for called in web.hooks.called})) == ([], 1)


def test_next_process_continues_the_drain() -> None:
    """A process that could not record the first call of a hook is followed by one that uses the same id, and waits the whole timeout."""
    web = RunningFleet({"consul": never_drained}, drain={**HOOK, "timeoutMinutes": 5})
    web.edit(replicas=2)
    web.until(lambda: web.sent("drain"))
    web.scenario(failures=(CallFault(Call.PUT_GROUP, CallFailure.FORBIDDEN, times=99),))
    web.skip(2)
    web.until(lambda: web.hooks.called)
    web.scenario(failures=())
    web.skip(10)
    web.new_process()
    earlier = len(web.hooks.called)
    web.until(lambda: web.sent("delete"))
    first, *_, last = web.hooks.called[earlier:]
    assert len({called.call.id for called in web.hooks.called}) == 1
    assert (last.at - first.at).total_seconds() >= 300


def test_scale_in_takes_vm_without_traffic() -> None:
    """A scale-in chooses only the VM that a person has taken out of the load balancer."""
    web = RunningFleet(placement=ONE_ZONE, drain={"timeoutMinutes": 1})
    (backend,) = template()["network"]["loadBalancerBackendPools"]
    resources = web.last.observed.members[1].instance.resources
    change = TrafficChange(backend, stop={vm(2): resources}, restore={})
    web.region.change_traffic(web.fleet.ref, change)
    web.edit(replicas=2)
    web.until(lambda: web.sent("delete"), 10)
    assert web.names("delete") == [vm(2)]
    assert {name for one in web.passes for name in one.disruption_records} == {vm(2)}


def test_failed_voter_is_rolled_back() -> None:
    """A voting group of one with ``drain`` is rolled back if its new VMs never boot."""
    web = RunningFleet(replicas=1, quorum={}, update=quick(0), drain={"timeoutMinutes": 1})
    web.region.add(BadTemplate(image=NEW, outcome=TemplateOutcome.PROVISIONING_FAILS))
    web.edit(NEW)
    web.settle("RolledBack", 60)
    assert list(web.vms) == [vm(1)]


def test_lost_tags_leave_no_vm_drained() -> None:
    """If the scale set loses its tags while a VM of an excluded zone is drained, that VM gets connections again."""
    web = RunningFleet(rebalance={"cooldownMinutes": 10}, drain={"timeoutMinutes": 5})
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["3"]})
    web.until(lambda: web.sent("drain"))
    web.write_tags({})
    web.new_process()
    web.run(3)
    assert web.kinds(vm(3)) == ["drain", "restore"]


def drained_without_tags() -> RunningFleet:
    """Return a fleet whose scale set has lost its tags after the drain of its third VM."""
    web = RunningFleet(drain={"timeoutMinutes": 5})
    web.missing = 1
    web.ask(vm(3), action=Action.DRAIN)
    web.until(lambda: web.sent("drain"))
    web.write_tags({})
    web.new_process()
    return web


@pytest.mark.parametrize("named", [1, 3])
def test_command_hides_no_lost_drain(named: int) -> None:
    """A lost drain is undone although a command is the first to write tags again."""
    web = drained_without_tags()
    web.write_tags({tags.LEAVING: f"{named}A/t"})
    web.run(5)
    assert vm(3) in web.serving


def test_lost_drain_of_an_untagged_vm() -> None:
    """A drained VM that has lost its tags together with the scale set gets connections when it is managed again."""
    web = drained_without_tags()
    owner = web.region.vm(vm(3)).tags[tags.OWNER]
    web.by_hand(vm(3), TagChange({tags.OWNER: None}))
    web.ask(vm(1), action=Action.START)
    web.run(5)
    assert vm(3) not in web.serving
    web.by_hand(vm(3), TagChange({tags.OWNER: owner}))
    web.run(10)
    assert vm(3) in web.serving


@dataclass(eq=False)
class FailingPool(Middleware):
    """Fails reads or changes of backend pools once each. ``failed`` are the changes."""

    on_reading: ProviderError | None = None
    on_changing: ProviderError | None = None
    failed: list[TrafficChange] = field(default_factory=list)

    async def traffic(self, *arguments: Any) -> Any:
        error, self.on_reading = self.on_reading, None
        if error:
            raise error
        return await super().traffic(*arguments)

    async def on_change(self, change: Change, call_next: Callable[[], Awaitable[Any]]) -> Any:
        if isinstance(change.request, TrafficChange) and self.on_changing and not self.failed:
            self.failed.append(change.request)
            raise self.on_changing
        return await call_next()


def test_lost_drain_outlasts_a_failed_read() -> None:
    """Lost tags are not written again before the backend pool has shown which VMs are drained."""
    web = drained_without_tags()
    web.edit(replicas=4)
    web.provider = FailingPool(web.provider, on_reading=Transient("Busy", "try again"))
    web.run(5)
    assert vm(3) in web.serving


@dataclass(eq=False)
class _WithoutLocks(Middleware):
    """Cannot read the locks."""

    async def observe(self, *arguments: Any, **keywords: Any) -> Any:
        return replace(await super().observe(*arguments, **keywords), locks=None)


def test_lost_drain_outlasts_unreadable_locks() -> None:
    """A lost drain is undone although the locks cannot be read in the pass that writes the tags again."""
    web = drained_without_tags()
    provider, web.provider = web.provider, _WithoutLocks(web.provider)
    web.run(2)
    web.provider = provider
    web.run(5)
    assert vm(3) in web.serving


def test_lost_drain_outlasts_a_cancelled_deletion() -> None:
    """A lost drain is undone although the tags are written again while the fleet waits for its deletion."""
    web = drained_without_tags()
    web.edit(state="Absent", deletionPolicy="Delete")
    web.run(3)
    web.edit(state=None)
    web.run(5)
    assert vm(3) in web.serving


def _with_removed_pool() -> RunningFleet:
    """Return a fleet whose approved edit removes the pool of its third VM, in a process that does not know that pool's template."""
    spec = pools(a=2, b=1)
    spec["pools"][1]["template"] = template(NEW)
    web = RunningFleet(**spec, drain={"timeoutMinutes": 10})
    web.edit(**pools(a=2))
    web.new_process()
    web.one_pass()
    web.approve()
    return web


def _run_with_unreadable_pool(web: RunningFleet) -> None:
    web.provider = pool = FailingPool(web.provider)
    for _ in range(5):
        pool.on_reading = Transient("ServerError", "")
        web.skip(1)
        web.one_pass()


def test_unread_pool_blames_no_quorum() -> None:
    """A scale-in of two voters is not stalled for their turns while the first drain waits for a backend pool."""
    web = RunningFleet(replicas=7, quorum={}, drain={"timeoutMinutes": 1})
    web.edit(replicas=5)
    _run_with_unreadable_pool(web)
    assert (web.waits, web.stalled) == ({"Draining", "Quorum"}, None)
    web.converge()


def test_unread_pool_hides_no_lock() -> None:
    """Locks that hold up the scale-in of one pool stall the fleet also while that of another waits for a backend pool."""
    web = RunningFleet(**pools(a=4, b=3), drain={"timeoutMinutes": 1})
    for name in (name for name, found in web.vms.items() if found.tags[tags.POOL] == "b"):
        web.lock(name)
    web.edit(**pools(a=3, b=2))
    _run_with_unreadable_pool(web)
    assert web.stalled == "Locked"


def test_removed_pool_awaits_its_balancer() -> None:
    """A VM of a removed pool is not deleted without its drain while the backend pool cannot be read."""
    web = _with_removed_pool()
    _run_with_unreadable_pool(web)
    web.converge()
    assert web.kinds(vm(3)) == ["drain", "delete"]


def test_removed_pool_gets_its_traffic_back() -> None:
    """A VM of a removed pool serves again if the approval is withdrawn while the backend pool cannot be read."""
    web = _with_removed_pool()
    web.until(lambda: web.sent("drain"))
    del web.metadata["annotations"]
    web.edit(**pools(a=1))
    _run_with_unreadable_pool(web)
    web.run(5)
    assert vm(3) in web.serving


@pytest.mark.parametrize("action", [Action.DRAIN, Action.RESTART])
def test_removed_pool_keeps_a_returning_vm(action: Action) -> None:
    """A VM of a removed pool that is on its way back from a drain or a restart stays until the VMs of the other pool serve."""
    spec = pools(a=2, b=2)
    spec["pools"][1]["template"] = template(NEW)
    web = RunningFleet(**spec, update=quick(maxSurge=2, maxUnavailable=1))
    web.ask(vm(3), action=action)
    web.until(lambda: web.sent("drain", "restart"))
    if action is Action.DRAIN:
        web.run(3)
        web.withdraw(vm(3))
    web.edit(**pools(a=4))
    web.metadata["annotations"] = {"evenkeel/approve": web.preview().plan.approval.token}
    web.edit()
    web.converge()
    assert min(request.serving for request in web.sent("delete")) == 4


def _with_pool_removed_during_restart() -> RunningFleet:
    spec = pools(a=2, b=2)
    spec["pools"][1]["template"] = template(NEW)
    web = RunningFleet(**spec, drain={"timeoutMinutes": 2}, update=quick(maxUnavailable=1))
    web.ask(vm(3), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.edit(**pools(a=2))
    web.run(1)
    return web


def test_hanging_restart_hides_no_hold() -> None:
    """A held VM of a removed pool stalls its fleet also if Azure does not end its restart."""
    web = _with_pool_removed_during_restart()
    in_ten_hours = web.region.clock.elapsed + 36_000
    web.region.world.begin(web.vms[vm(3)], Phase.RESTARTING, in_ten_hours)
    web.hold(vm(3))
    web.approve()
    web.until(lambda: web.stalled == "Held", minutes=30)


def test_removed_pool_follows_its_restart() -> None:
    """A VM whose pool is removed during its restart is still watched, so that it gets its traffic back as soon as it runs."""
    web = _with_pool_removed_during_restart()
    assert [(work.instance, work.stage) for work in web.plan.disruptions] == [(vm(3), "InProgress")]
    assert web.plan.next_pass_seconds == ACTING_SECONDS
    web.until(lambda: vm(3) in web.serving, minutes=4)


def test_removed_pool_completes_one_drain() -> None:
    """If only one VM of a removed pool may go, two do not take turns in being drained."""
    spec = pools(a=2, b=2)
    spec["pools"][1]["template"] = template(NEW)
    limits = quick(maxSurge=0, maxUnavailable=1)
    web = RunningFleet(**spec, drain={"timeoutMinutes": 5}, update=limits)
    web.ask(vm(3))
    web.until(lambda: web.sent("drain"))
    web.scenario(quotas={"cores": 0})
    web.edit(**pools(a=3))
    web.metadata["annotations"] = {"evenkeel/approve": web.preview().plan.approval.token}
    web.edit()
    web.run(30)
    assert (len(web.sent("delete")), len(web.serving), web.stalled) == (1, 3, "Quota")


def test_late_request_of_an_undone_drain() -> None:
    """A VM gets its connections back if the request that stops them arrives only after its drain was undone."""
    web = RunningFleet(drain={"timeoutMinutes": 5})
    web.provider = pool = FailingPool(web.provider, on_changing=OutcomeUnknown("Timeout", ""))
    web.edit(replicas=2)
    web.until(lambda: pool.failed)
    web.edit(replicas=3)
    web.run(4)
    web.region.change_traffic(web.fleet.ref, *pool.failed)
    web.converge(15)
    assert len(web.serving) == 3


def test_slot_gets_connections_after_a_refusal() -> None:
    """The new VM of a slot is created although the drain of its NIC cannot be undone, and gets connections later."""
    web = SlotFleet(drain={"timeoutMinutes": 1})
    web.ask(web.slots["2"].name)
    web.until(lambda: web.sent("delete"))
    web.provider = pool = FailingPool(web.provider, on_changing=Forbidden("NoRole", ""))
    web.until(lambda: pool.failed)
    assert web.sent("create")
    web.converge()
    assert len(web.serving) == 3


def test_outage_ends_no_drain_early() -> None:
    """If all VMs become unhealthy during a drain, the drained VM is not deleted at once."""
    web = RunningFleet(update=quick(), drain={"timeoutMinutes": 10})
    web.edit(NEW)
    web.until(lambda: web.sent("drain"))
    web.region.make_unhealthy()
    web.run(5)
    assert web.sent("delete") == []


def test_recorded_drain_checks_the_floor_again() -> None:
    """A drain that a person has asked for waits if another voter fails before its connections are stopped."""
    web = RunningFleet(quorum={}, drain={"timeoutMinutes": 1})
    record_drain_of_first_vm(web)
    web.region.make_unhealthy(vm(2))
    web.run(3)
    assert web.requests == []


def test_scale_in_settles_during_an_outage() -> None:
    """If the other pool fails while a VM is drained for a scale-in, that VM gets its connections back for good."""
    web = RunningFleet(drain={"timeoutMinutes": 30}, **pools(burst=1, steady=2))
    web.edit(**pools(burst=0, steady=2))
    web.until(lambda: web.sent("drain"))
    web.region.make_unhealthy(vm(2))
    web.region.make_unhealthy(vm(3))
    web.run(8)
    assert (web.kinds(vm(1)), web.serving) == (["drain", "restore"], {vm(1)})
    assert web.last.outcomes == ()


def record_drain(web: RunningFleet, name: str) -> None:
    """Write what ``evenkeel drain`` writes."""
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    member = next(one for one in seen.observed.members if one.name == name)
    assert not power.refusal(context, member, Action.DRAIN)
    found = power.records_before_request(context, member, Action.DRAIN)
    web.write_tags(
        tag_values.with_value(web.tags, tags.LEAVING, disruption_records.format_records(found))
    )


def test_recorded_drain_keeps_floor_of_pool() -> None:
    """With several pools too, a recorded drain does not take the last serving VM of its pool."""
    web = RunningFleet(placement=ONE_ZONE, **pools(a=2, b=2))
    web.missing = 9
    record_drain(web, vm(1))
    web.region.make_unhealthy(vm(2))
    web.skip(30)
    web.run(5)
    assert web.serving_by_pool()["a"] == 1


def test_recorded_drain_gets_its_timeout() -> None:
    """With several pools too, the timeout of a recorded drain runs from when connections stop."""
    web = RunningFleet(placement=ONE_ZONE, drain={"timeoutMinutes": 30}, **pools(a=2, b=2))
    web.missing = 9
    record_drain(web, vm(1))
    web.skip(60)
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    assert web.sent("restart")[0].minute - web.sent("drain")[0].minute >= 29


def test_drain_outlasts_removed_tags() -> None:
    """A VM that a person has drained is still recorded as drained after its tags were removed and restored."""
    web = RunningFleet(placement=ONE_ZONE, drain={"timeoutMinutes": 1})
    web.missing = 1
    record_drain(web, vm(1))
    web.run(3)
    before = dict(web.region.vm(vm(1)).tags)
    for changes in (dict.fromkeys(before), before):
        web.by_hand(vm(1), TagChange(changes))
        web.run(3)
    assert web.disruption_records[vm(1)].is_by_person


def test_no_deletion_while_another_returns() -> None:
    """If two VMs are drained and the floor needs one back, the other is deleted only when that one serves again."""
    update = quick(maxSurge=2, maxUnavailable=0)
    web = RunningFleet(placement=ONE_ZONE, update=update, drain={"timeoutMinutes": 2})
    web.ask(vm(1), vm(2))
    web.until(lambda: len(web.sent("drain")) == 2)
    web.run(1)
    web.region.make_unhealthy(vm(5))
    web.skip(5)
    web.until(lambda: web.sent("delete"))
    assert web.sent("delete")[0].serving == 3


@pytest.mark.parametrize("hooks", [[], ["consul"]], ids=["no hook", "failing hook"])
def test_vm_without_balancer_awaits_another(hooks: list[str]) -> None:
    """A VM in no backend pool may serve until its deletion, so that waits until another drained VM is back."""

    def never_drains(call: HookCall) -> HookResult:
        return HookResult.DONE if call.phase is HookPhase.CANCEL else HookResult.FAILED

    unbalanced, drain = template(), {"timeoutMinutes": 10, "hooks": hooks}
    del unbalanced["network"]["loadBalancerBackendPools"]
    web = RunningFleet({"consul": never_drains}, replicas=1, template=unbalanced, drain=drain)
    web.missing = 1
    web.edit(replicas=4, template=template())
    web.run(10)
    web.scenario(failures=(CallFault(Call.DELETE, CallFailure.TRANSIENT, times=99),))
    web.edit(replicas=3, scaleIn={"remove": [vm(4)]})
    web.until(lambda: web.sent("drain"))
    web.edit(replicas=2, scaleIn={"remove": [vm(4), vm(1)]})
    web.until(lambda: web.plan.deletes)
    web.skip(5)
    web.scenario(failures=())
    web.new_process()
    web.edit(replicas=3, scaleIn={"remove": [vm(1)]})
    web.converge()
    (restore,), (delete,) = web.sent("restore"), web.sent("delete")
    assert (restore.name, delete.name) == (vm(4), vm(1))
    assert restore.minute < delete.minute


def test_recorded_drain_is_withdrawn_first() -> None:
    """If the floor needs one of two VMs back, that is the one whose drain is only recorded, and its connections are never stopped."""
    update = quick(maxSurge=2, maxUnavailable=0)
    web = RunningFleet(placement=ONE_ZONE, update=update, drain={"timeoutMinutes": 30})
    web.ask(vm(2))
    web.until(lambda: web.sent("drain"))
    web.ask(vm(1))
    web.until(
        lambda: web.disruption_records.get(vm(1)) and web.disruption_records[vm(1)].drained_at
    )
    web.region.make_unhealthy(vm(4))
    web.run(5)
    assert (web.names("drain", "restore"), web.serving) == ([vm(2)], {vm(1), vm(3), vm(5)})


def test_repeated_restart_holds_other_zones() -> None:
    """If a restart fails and its record cannot be taken back, no VM of another zone is restarted beside the next attempt."""
    web = RunningFleet(replicas=6, update={"maxSurge": 0, "maxUnavailable": 3})
    web.edit(operations=[{**RESTART, "members": [vm(1), vm(2), vm(3)]}])
    web.one_pass()
    refused = CallFault(Call.OPERATE, CallFailure.TRANSIENT, times=9)
    web.scenario(failures=(refused, CallFault(Call.PUT_GROUP, CallFailure.TRANSIENT, skip=1)))
    web.one_pass()
    assert any(record.acted_at for record in web.disruption_records.values())
    web.scenario(failures=())
    web.until(lambda: web.sent("restart"), 5)
    assert len(web.sent("restart")) == 1


def test_recorded_drain_needs_its_place() -> None:
    """A VM that recovers between the record of its drain and the first request waits for the budget like any other that serves."""
    update = {"maxSurge": 0, "maxUnavailable": 1, "steps": []}
    web = RunningFleet(update=update, drain={"timeoutMinutes": 10}, placement=ONE_ZONE)
    web.missing = 2
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.edit(replicas=2, scaleIn={"remove": [vm(3)]})
    web.hold(vm(3))
    recorded = replace(web.disruption_records[vm(1)], key="2", is_provisional=True)
    web.write_tags(web.tags | {tags.LEAVING: f"{recorded.text} {web.tags[tags.LEAVING]}"})
    web.run(3)
    assert web.names("drain") == [vm(1)]


def test_no_drain_while_another_returns() -> None:
    """A drain that is only recorded stops no connections while the floor lacks a VM whose drain is still being undone."""

    def never_back(call: HookCall) -> HookResult:
        return HookResult.PENDING if call.phase is HookPhase.CANCEL else HookResult.DONE

    update = {"maxSurge": 1, "maxUnavailable": 1, "steps": []}
    web = RunningFleet({"consul": never_back}, update=update, drain=HOOK, placement=ONE_ZONE)
    web.scenario(quotas={"cores": 6})
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    returning = web.disruption_records[vm(1)].undrained()
    recorded = replace(returning, key="2").draining(web.region.clock.now)
    web.write_tags(web.tags | {tags.LEAVING: f"{returning.text} {recorded.text}"})
    web.run(3)
    assert web.names("drain") == [vm(1)]


def test_requested_drain_after_lost_tags() -> None:
    """If the tags are lost, a VM that a command has drained serves again, also in a fleet without ``drain``."""
    web = RunningFleet()
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.until(lambda: vm(1) not in web.serving)
    web.write_tags({})
    web.run(5)
    assert vm(1) in web.serving


@pytest.mark.parametrize(("replicas", "failures"), [(3, 2), (300, 0)])
def test_lost_drain_of_hook_is_undone(replicas: int, failures: int) -> None:
    """If the tags are lost, a VM that only a hook has drained gets ``Cancel`` before the fleet is ready."""
    network = {**template()["network"], "loadBalancerBackendPools": []}
    hooks = {"consul": HookResult.DONE}
    web = RunningFleet(hooks, replicas=replicas, drain=HOOK, template=template(network=network))
    web.ask(vm(replicas), action=Action.DRAIN)
    web.until(lambda: web.hooks.called)
    web.write_tags({})
    web.new_process()
    web.hooks.scripts["consul"] = [*[HookResult.FAILED] * failures, HookResult.DONE]
    web.converge(10)
    phases = [one.call.phase for one in web.hooks.called if one.call.member == vm(replicas)]
    assert phases.count(HookPhase.CANCEL) > failures
    assert (web.requests, web.disruption_records) == ([], {})


def test_suspended_fleet_serves_without_tags() -> None:
    """A suspended fleet that loses its tags stays ready, and its hooks get ``Cancel`` when the suspension ends."""
    web = RunningFleet({"consul": HookResult.DONE}, drain=HOOK)
    web.edit(suspend=True)
    web.write_tags({})
    web.run(5)
    assert "3 VMs ready" in web.said
    web.edit(suspend=None)
    web.converge(5)
    assert [one.call.phase for one in web.hooks.called] == [HookPhase.CANCEL] * 3


def test_stopped_vm_awaits_its_cancel() -> None:
    """After a loss of the tags, a stopped VM is not said to be back in service."""
    web = RunningFleet({"consul": HookResult.DONE}, drain=HOOK)
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(3)
    web.write_tags({})
    web.run(3)
    assert f"{vm(1)} is out of service; its drain is undone when it runs again" in web.said


def test_lost_tags_leave_fleet_ready() -> None:
    """If the hooks confirm ``Cancel`` at once, the pass that finds the tags lost reports all VMs as ready."""
    web = RunningFleet({"consul": HookResult.DONE}, drain=HOOK)
    web.write_tags({})
    assert web.one_pass().status.ready == 3


def _fleet_with_a_stop() -> RunningFleet:
    """Return a fleet with repairs whose first VM a person is stopping."""
    repair = {"graceMinutes": 1, "actions": ["Restart"]}
    web = RunningFleet(drain={"timeoutMinutes": 5}, repair=repair)
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    found = power.records_before_request(context, seen.observed.members[0], Action.STOP)
    web.write_tags({**web.tags, tags.LEAVING: disruption_records.format_records(found)})
    web.by_hand(vm(1), PowerOperation.POWER_OFF)
    return web


def test_withdrawn_scale_in_keeps_a_stop() -> None:
    """A VM that a person is stopping is not started by a repair after a scale-in has chosen it and was withdrawn."""
    web = _fleet_with_a_stop()
    web.edit(replicas=2)
    web.one_pass()
    web.edit(replicas=3)
    web.run(15)
    assert (web.requests, web.serving) == ([], {vm(2), vm(3)})


@pytest.mark.parametrize("outage_minutes", [4, 20])
def test_stop_outlasts_unknown_power_state(outage_minutes: int) -> None:
    """A scale-in drains a stopped VM whose zone does not answer, and is withdrawn: the VM stays off."""
    web = _fleet_with_a_stop()
    web.run(5)
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage(web.vms[vm(1)].zone, now, now + 60 * outage_minutes))
    web.edit(replicas=2, scaleIn={"remove": [vm(1)]})
    web.until(lambda: web.disruption_records[vm(1)].drained_at)

    web.edit(replicas=3, scaleIn={})
    web.run(40)

    assert web.serving == {vm(2), vm(3)}
    assert web.disruption_records[vm(1)].is_by_person
    assert not web.sent("powerOff")


def _scale_in_of_unseen_stop() -> RunningFleet:
    """Return a fleet whose scale-in drains a stopped VM, which shows no power state for two minutes."""
    web = _fleet_with_a_stop()
    web.run(5)
    now = web.region.clock.elapsed
    web.region.add(ZoneOutage(web.vms[vm(1)].zone, now, now + 120))
    web.edit(replicas=2, scaleIn={"remove": [vm(1)]})
    web.until(lambda: web.disruption_records[vm(1)].drained_at)
    return web


@pytest.mark.parametrize(
    ("operation", "serving", "stalled"),
    [(PowerOperation.START, 3, None), (PowerOperation.DEALLOCATE, 2, "InstancesStopped")],
)
def test_withdrawn_scale_in_repeats_no_stop(
    operation: PowerOperation, serving: int, stalled: str | None
) -> None:
    """What a person does in the portal with a stopped VM during its scale-in still holds afterwards."""
    web = _scale_in_of_unseen_stop()
    web.skip(2)
    web.by_hand(vm(1), operation)
    web.skip(1)

    web.edit(replicas=3, scaleIn={})
    web.run(40)

    assert (len(web.serving), web.stalled, web.sent("powerOff")) == (serving, stalled, [])


def test_drain_keeps_a_deferred_stop(tmp_path: Path) -> None:
    """``drain`` and its withdrawal leave the stop of a VM that a scale-in has chosen."""
    web, shell = _scale_in_of_unseen_stop(), Shell(tmp_path)
    web.edit(replicas=3, scaleIn={})
    shell.write("web.yaml", web.text)
    shell.write("region.json", encode(web.region))
    where = (f"web/{vm(1)}", "--specs", "web.yaml", "--state", "region.json")

    assert shell.run("drain", *where).code == 0
    assert shell.run("drain", "--cancel", *where).code == 0

    assert "already sent" in shell.run("stop", "--cancel", *where).err


@pytest.mark.parametrize("name", ["b", "renamed"])
def test_earlier_template_awaits_balancer(name: str) -> None:
    """A VM may be in a backend pool that its pool's template no longer has, so its drain waits until that is read."""
    spec = pools(a=2, b=1)
    spec["pools"][1]["template"] = template(NEW)
    web = RunningFleet(**spec, drain={"timeoutMinutes": 10})
    for replicas in (1, 0):
        spec = pools(a=2, **{name: replicas})
        del spec["pools"][1]["template"]["network"]["loadBalancerBackendPools"]
        web.edit(**spec)
        web.new_process()
        web.one_pass()
    if web.plan.approval:
        web.approve()
    _run_with_unreadable_pool(web)
    web.converge()
    assert web.kinds(vm(3))[-2:] == ["drain", "delete"]


class _ForbiddenSecondPool(Middleware):
    async def traffic(self, ref: Any, pool: str, vms: Any) -> Any:
        if pool.endswith("2"):
            raise Forbidden("AuthorizationFailed", "")
        return await super().traffic(ref, pool, vms)


def test_balancer_of_other_pool_stalls_nothing() -> None:
    """A VM of an earlier template that is found in its own backend pool waits for no forbidden one of another pool."""
    spec = pools(a=3, b=1)
    spec["pools"][1]["template"]["network"]["loadBalancerBackendPools"][0] += "2"
    web = RunningFleet(**spec, drain={"timeoutMinutes": 10, "onFailure": "Wait"})
    web.provider, web.missing = _ForbiddenSecondPool(web.provider), 1
    spec["pools"][0]["template"] = template(NEW)
    web.edit(**spec)
    web.new_process()
    web.ask(vm(1), action=Action.RESTART)
    web.run(40)
    assert (web.stalled, web.kinds(vm(1))) == (None, ["drain", "restart", "restore"])


def test_mistyped_balancer_is_forgotten() -> None:
    """A forbidden backend pool of a template that no VM has got stalls nothing after it has left the spec."""
    web = RunningFleet(drain={"timeoutMinutes": 10, "onFailure": "Wait"})
    web.provider, web.missing = _ForbiddenSecondPool(web.provider), 1
    for suffix in "23":
        edited = template()
        edited["network"]["loadBalancerBackendPools"][0] += suffix
        web.edit(template=edited)
        web.run(2)
    web.ask(vm(1), action=Action.RESTART)
    web.run(60)
    assert (web.stalled, web.kinds(vm(1))) == (None, ["drain", "restart", "restore"])
