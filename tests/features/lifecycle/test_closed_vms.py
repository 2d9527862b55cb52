"""A drain hook makes the health probe of its VM fail until a minute after ``Cancel``, like the maintenance mode of Consul."""

from __future__ import annotations

from dataclasses import replace
from itertools import cycle
from math import inf
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model.disruptions import Stage
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.engine.actions.table import ActionName
from controller.spec.values import Action
from providers.base import Health, PowerOperation
from providers.middleware import Call, Middleware
from providers.operations import TagChange
from providers.simulated.world.records import Problem
from providers.simulated.world.scenario import Cure, HealthFault
from tests.features.lifecycle.test_lifecycle_slot_losses import command
from tests.features.lifecycle.test_promises import EVEN, TWO_AT_ONCE, TWO_SIZES, Web
from tests.features.waves.test_quarantine import request_quarantine
from tests.harness.running_fleet import NETWORK, NEW, pools, quick, template, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale
from tests.harness.tangled_fleet import set_health
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

pytestmark = pytest.mark.slow


class ClosingFleet(Web):
    """A fleet whose drains last until their timeout. With ``fails_probe`` off, the hook leaves the probe alone."""

    def __init__(self, *, fails_probe: bool = True, **spec: Any) -> None:
        self.cancel = HookResult.DONE
        self._fails_probe = fails_probe
        self._closed: dict[str, HealthFault] = {}
        drain = {"hooks": ["close"], "timeoutMinutes": 8}
        super().__init__(hooks={"close": self._hook}, drain=drain, **spec)
        self.missing = len(self.vms)

    def _hook(self, call: HookCall) -> HookResult:
        now = self.region.clock.elapsed
        if call.phase is HookPhase.DRAIN:
            if self._fails_probe and call.member not in self._closed:
                self._closed[call.member] = HealthFault(call.member, since=now + 10)
                self.region.add(self._closed[call.member])
            return HookResult.PENDING
        if self.cancel is HookResult.DONE and (closing := self._closed.pop(call.member, None)):
            others = (fault for fault in self.region.scenario.unhealthy if fault != closing)
            self.scenario(unhealthy=(*others, replace(closing, until=now + 60)))
        return self.cancel

    def close_first_vm(self) -> None:
        """Make passes until the first drain has had time to show in the probe."""
        self.until(lambda: self.hooks.called)
        self.run(3)

    def from_cron(self, minutes: int) -> None:
        """Make a pass with a new process every five minutes."""
        self.stalls_of_single_passes(minutes // 5)


def newest_vm_fails(web: ClosingFleet) -> None:
    web.region.make_unhealthy(max(web.serving))


def count_rises(web: ClosingFleet) -> None:
    web.edit(replicas=web.spec["replicas"] + 1)


WORK: dict[str, tuple[dict[str, Any], Callable[[ClosingFleet], None]]] = {
    "replacement": ({}, lambda web: web.ask(vm(1))),
    "voter": ({"quorum": {}}, lambda web: web.ask(vm(1))),
    "repair": ({"repair": {}}, lambda web: web.ask(vm(1))),
    "scale-in": ({"replicas": 4}, lambda web: web.edit(replicas=3)),
    "rollout": ({"update": quick()}, lambda web: web.edit(NEW)),
    "no surge": ({"update": quick(maxSurge=0, maxUnavailable=1)}, lambda web: web.edit(NEW)),
    "restart": ({}, lambda web: web.ask(vm(1), action=Action.RESTART)),
}
CASES = [
    (work, event, go_on)
    for go_on in ("run", "from_cron")
    for event in (newest_vm_fails, count_rises)
    for work in WORK
]


@pytest.mark.parametrize(("work", "event", "go_on"), one_in(5, CASES))
def test_closing_changes_no_request(
    work: str, event: Callable[[ClosingFleet], None], go_on: str
) -> None:
    """If a drained VM is needed again, a fleet sends the same requests whether or not the hook has made its probe fail."""
    spec, begin = WORK[work]

    def outcome(*, fails_probe: bool) -> object:
        web = ClosingFleet(fails_probe=fails_probe, **spec)
        begin(web)
        web.close_first_vm()
        event(web)
        getattr(web, go_on)(30)
        return [(request.kind, request.name) for request in web.requests], web.stalled

    assert outcome(fails_probe=True) == outcome(fails_probe=False)


def test_closed_vm_outlasts_its_removed_tags() -> None:
    """A closed VM whose tags are removed and restored during its drain is not taken for broken."""
    web = ClosingFleet(update=quick())
    web.edit(NEW)
    web.close_first_vm()
    (name,) = web.disruption_records
    before = dict(web.region.vm(name).tags)
    for changes in (dict.fromkeys(before), before):
        web.by_hand(name, TagChange(changes))
        web.run(2)
    assert (set(web.disruption_records), web.plan.not_available) == ({name}, {})


def test_closed_vm_gets_grace_after_lost_tags() -> None:
    """If the tags are lost while a fleet is suspended, the grace period of a closed VM does not run out before its hook gets `Cancel`."""
    web = ClosingFleet(repair={"graceMinutes": 3})
    web.ask(vm(1))
    web.close_first_vm()
    web.edit(suspend=True)
    web.write_tags({})
    web.run(20)
    web.edit(suspend=None)
    web.until(lambda: vm(1) in web.serving)
    assert web.kinds(vm(1)) == ["drain", "restore"]


def test_meltdown_outlasts_lost_tags() -> None:
    """VMs that were dead before the tags were lost are not taken for closed ones, so the next one that fails is not replaced."""
    without_pool = template(network={"subnet": f"{NETWORK}/virtualNetworks/shop/subnets/web"})
    repair = {"graceMinutes": 2, "actions": ["Replace"]}
    web = ClosingFleet(replicas=10, template=without_pool, repair=repair)
    for serial in range(1, 7):
        web.region.make_unhealthy(vm(serial))
    web.run(1)
    web.write_tags({})
    web.run(2)
    web.region.make_unhealthy(vm(7))
    web.run(40)
    assert not web.names("delete")


def test_closed_vm_outlasts_its_successor() -> None:
    """A closed VM serves again if its successor fails during the drain."""
    web = ClosingFleet()
    web.ask(vm(1))
    web.close_first_vm()
    web.region.make_unhealthy(vm(4))
    web.run(30)
    assert web.serving == {vm(1), vm(2), vm(3)}


def test_closed_vm_waits_for_its_zone() -> None:
    """A closed VM stays while its zone refuses a successor, and gets one there when it has room again."""
    web = ClosingFleet(replicas=6, update=TWO_AT_ONCE, sizes=TWO_SIZES)
    web.ask(vm(1))
    web.close_first_vm()
    web.ask(vm(4))
    web.fill(web.vms[vm(4)].zone, minutes=40)
    web.run(35)
    assert (web.kinds(vm(4)), vm(4) in web.serving) == (["drain", "restore"], True)
    web.converge()
    assert web.zones == EVEN


def dead_while_closed() -> tuple[ClosingFleet, str]:
    """Return a fleet whose scale-in is withdrawn after its closed VM has died, and that VM."""
    web = ClosingFleet(replicas=4, repair={"actions": ["Replace"], "graceMinutes": 5})
    web.edit(replicas=3)
    web.close_first_vm()
    (closed,) = web.disruption_records
    web.region.make_unhealthy(closed)
    web.edit(replicas=4)
    return web, closed


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_vm_that_dies_while_it_is_closed(go_on: str) -> None:
    """A VM that stays unhealthy after its drain was undone is repaired."""
    web, closed = dead_while_closed()
    getattr(web, go_on)(70)
    assert (web.names("delete"), len(web.serving)) == ([closed], 4)


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
@pytest.mark.parametrize("cancel", [HookResult.PENDING, HookResult.FAILED])
def test_closed_vm_without_cancel(cancel: HookResult, go_on: str) -> None:
    """While `Cancel` is not done, nothing shows that a VM is broken, so a person is asked and can replace it."""
    web, closed = dead_while_closed()
    web.cancel = cancel
    getattr(web, go_on)(45)
    assert (web.names("delete"), web.stalled) == ([], "DrainStuck")
    web.ask(closed)
    getattr(web, go_on)(60)
    assert (web.names("delete"), len(web.serving)) == ([closed], 4)


@pytest.mark.parametrize("fails_probe", [False, True])
def test_dead_vm_stands_in_for_no_other(*, fails_probe: bool) -> None:
    """If a scale-in is partly withdrawn and one of its two drained VMs has died, that one is deleted."""
    web = ClosingFleet(fails_probe=fails_probe, replicas=5)
    web.edit(replicas=3)
    web.close_first_vm()
    web.region.make_unhealthy(vm(1))
    web.edit(replicas=4)
    web.run(40)
    assert (web.names("delete"), len(web.serving)) == ([vm(1)], 4)


@pytest.mark.parametrize("work", ["replacement", "scale-in"])
def test_drained_vm_is_not_taken_for_dead(work: str) -> None:
    """With `onFailure: Wait`, a VM that a person has drained is not deleted when its hook has closed it and then fails."""
    web = ClosingFleet(replicas=4)
    web.edit(drain=web.spec["drain"] | {"onFailure": "Wait"})
    web.ask(vm(1), action=Action.DRAIN)
    web.close_first_vm()
    web.hooks.scripts["close"] = HookResult.FAILED
    _, begin = WORK[work]
    begin(web)
    web.run(30)
    assert (web.names("delete"), web.stalled) == ([], "DrainStuck")


def test_passed_probe_shows_a_later_death() -> None:
    """A VM that passes its probe after the hook and then dies is not kept for a hook that fails, despite `onFailure: Wait`."""
    web = ClosingFleet(fails_probe=False, replicas=4)
    web.edit(replicas=3, drain=web.spec["drain"] | {"onFailure": "Wait"})
    web.close_first_vm()
    web.run(2)
    web.region.make_unhealthy(vm(1))
    web.hooks.scripts["close"] = HookResult.FAILED
    web.converge()
    assert web.names("delete") == [vm(1)]


def test_failed_hook_keeps_a_closed_vm() -> None:
    """With `onFailure: Wait`, a VM stays if its hook closes it and then fails."""
    web = ClosingFleet(replicas=4)
    web.edit(replicas=3, drain=web.spec["drain"] | {"onFailure": "Wait"})
    web.close_first_vm()
    web.hooks.scripts["close"] = HookResult.FAILED
    web.run(30)
    assert (web.names("delete"), web.stalled) == ([], "DrainStuck")


def test_closed_vm_proves_no_template() -> None:
    """A new VM that dies while it is closed passes no step of the rollout."""
    web = ClosingFleet(update=quick(bake=30))
    web.edit(NEW, drain=web.spec["drain"] | {"onFailure": "Wait"})
    close = web.hooks.scripts["close"]
    web.hooks.scripts["close"] = HookResult.DONE
    web.until(lambda: web.sent("delete"))
    web.run(5)
    web.hooks.scripts["close"] = close
    web.ask(vm(4), action=Action.RESTART)
    web.until(lambda: any(called.call.member == vm(4) for called in web.hooks.called))
    web.region.make_unhealthy(vm(4))
    web.run(45)
    assert "step 1 of 2" in web.said


def test_earlier_failure_is_no_closing() -> None:
    """Single passes delete a VM that was unhealthy before its drain, although its hook fails with `onFailure: Wait`."""
    web = ClosingFleet(replicas=4)
    web.hooks.scripts["close"] = HookResult.FAILED
    web.region.make_unhealthy(vm(1))
    web.edit(replicas=3, drain=web.spec["drain"] | {"onFailure": "Wait"})
    web.from_cron(30)
    assert web.names("delete") == [vm(1)]


class ClosingScalingFleet(ClosingFleet, ScalingFleet):
    """The same with a load that the test sets."""


def test_warm_vm_stays_closed() -> None:
    """A VM that a hook has closed goes into the warm pool, and later waits for `Cancel` without being repaired."""
    web = ClosingScalingFleet(needs=3, autoscale=autoscale(), repair={"graceMinutes": 1})
    web.edit(autoscale=autoscale(warm={"members": 1}))
    web.until(lambda: web.sent("deallocate"))
    web.run(5)
    web.needs, web.cancel = 4, HookResult.PENDING
    web.run(15)
    web.cancel = HookResult.DONE
    web.until(lambda: vm(4) in web.serving)
    assert web.kinds(vm(4)) == ["create", "install", "drain", "deallocate", "start", "restore"]


def test_end_of_a_persons_drain() -> None:
    """A VM that a person has drained is not repaired while its hook takes time for `Cancel`."""
    web = ClosingFleet(repair={"graceMinutes": 1})
    web.ask(vm(1), action=Action.DRAIN)
    web.run(20)
    web.cancel = HookResult.PENDING
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    web.run(10)
    web.cancel = HookResult.DONE
    web.converge()
    assert web.kinds(vm(1)) == ["drain", "restore"]


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
@pytest.mark.parametrize("action", [Action.RESTART, Action.REPLACE])
def test_end_of_a_forced_drain(action: Action, go_on: str) -> None:
    """The only VM was healthy before `drain --force`. When that is cancelled, the floor keeps it from a waiting request."""
    web = ClosingFleet(replicas=1)
    command(web, ActionName.DRAIN, instance=vm(1), force=True)
    getattr(web, go_on)(20)
    web.ask(vm(1), action=action)
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    getattr(web, go_on)(60)
    assert web.kinds(vm(1))[:2] == ["drain", "restore"]
    assert not web.sent("restart")
    assert all(request.serving for request in web.sent("delete"))


def test_forced_drain_gets_its_whole_timeout() -> None:
    """The hooks of `drain --force` get their time from the first pass, however late that comes."""
    web = ClosingFleet(replicas=1)
    command(web, ActionName.DRAIN, instance=vm(1), force=True)
    web.skip(60)
    web.run(4)
    assert web.kinds(vm(1)) == ["drain"]
    assert [work.stage for work in web.plan.disruptions] == [Stage.DRAINING]


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_death_during_a_persons_drain(go_on: str) -> None:
    """A VM that passes its probe despite pending hooks and then dies is repaired, although ``Cancel`` fails."""
    web = ClosingFleet(fails_probe=False, repair={"graceMinutes": 3, "actions": ["Replace"]})
    web.edit(drain=web.spec["drain"] | {"timeoutMinutes": 60, "onFailure": "Wait"})
    command(web, ActionName.DRAIN, instance=vm(1))
    getattr(web, go_on)(25)
    web.region.make_unhealthy(vm(1))
    web.hooks.scripts["close"] = HookResult.FAILED
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    web.run(20)
    assert web.sent("create")


def test_request_right_after_a_forced_drain() -> None:
    """The floor keeps the only VM also if its restart was requested before any pass had seen `drain --force`."""
    web = ClosingFleet(replicas=1)
    command(web, ActionName.DRAIN, instance=vm(1), force=True)
    web.ask(vm(1), action=Action.RESTART)
    web.run(5)
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    web.run(60)
    assert web.kinds(vm(1)) == ["drain", "restore"]


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_restart_of_a_closed_vm_ends(go_on: str) -> None:
    """The restart of a VM that a person keeps drained ends although its hook makes the probe fail, and no repair follows."""
    web = ClosingFleet(repair={"graceMinutes": 1})
    web.ask(vm(1), action=Action.DRAIN)
    web.run(20)
    web.ask(vm(1), action=Action.RESTART)
    getattr(web, go_on)(60)
    assert web.disruption_records[vm(1)].action is Action.DRAIN
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    getattr(web, go_on)(30)
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
@pytest.mark.parametrize("is_cured", [True, False])
def test_vm_that_a_person_cures_while_drained(go_on: str, *, is_cured: bool) -> None:
    """An unhealthy VM that a person drains is judged anew after `Cancel`: it stays if it was cured, and is replaced if not."""
    web = ClosingFleet(repair={"graceMinutes": 5, "actions": ["Replace"]})
    now = web.region.clock.elapsed
    web.region.add(HealthFault(vm(1), since=now, until=now + 1680 if is_cured else inf))
    web.run(2)
    web.ask(vm(1), action=Action.DRAIN)
    getattr(web, go_on)(30)
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    getattr(web, go_on)(90)
    assert (web.names("delete"), len(web.serving)) == ([] if is_cured else [vm(1)], 3)


def outdated_after_a_drain(*, is_cured: bool) -> ClosingFleet:
    """Return a fleet whose only VM was unhealthy when a person drained it. It is outdated, and the drain is just cancelled."""
    web = ClosingFleet(replicas=1, update=quick())
    now = web.region.clock.elapsed
    web.region.add(HealthFault(vm(1), since=now, until=now + 900 if is_cured else inf))
    web.run(2)
    web.ask(vm(1), action=Action.DRAIN)
    web.edit(NEW)
    web.run(30)
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    return web


@pytest.mark.parametrize("is_cured", [True, False])
def test_rollout_lets_a_drained_vm_return(*, is_cured: bool) -> None:
    """After a person's drain, a rollout waits for neither the successor nor the hooks of a VM only if `Cancel` does not bring it back."""
    web = outdated_after_a_drain(is_cured=is_cured)
    web.until(lambda: web.sent("delete"))
    created, deleted = web.sent("create", "delete")
    assert (deleted.minute - created.minute > web.spec["drain"]["timeoutMinutes"]) is is_cured


@pytest.mark.parametrize("is_cured", [True, False])
def test_rollback_lets_a_drained_vm_return(*, is_cured: bool) -> None:
    """A rollback replaces a drained VM that a person has cured like one that works, and a dead one without waiting for its hooks."""
    web = ClosingFleet(update=quick())
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.command("pause")
    web.run(2)
    now = web.region.clock.elapsed
    web.region.add(HealthFault(vm(4), since=now, until=now + 900 if is_cured else inf))
    web.ask(vm(4), action=Action.DRAIN)
    web.run(30)
    web.command("undo")
    web.run(2)
    web.forget()
    command(web, ActionName.DRAIN, instance=vm(4), cancel=True)
    web.until(lambda: web.sent("delete"), 20)
    created, deleted = web.sent("create", "delete")
    assert (deleted.minute - created.minute > web.spec["drain"]["timeoutMinutes"]) is is_cured


def test_single_passes_end_the_wait_for_cancel() -> None:
    """Single passes replace an outdated VM that stays dead after `Cancel`, although each of them sees that as just done."""
    web = outdated_after_a_drain(is_cured=False)
    web.from_cron(60)
    assert web.images == {NEW: 1}


def drained_while_unhealthy(*broken: str, **spec: Any) -> ClosingFleet:
    """Return a fleet with dead VMs, the first of which a person has drained for some time."""
    web = ClosingFleet(repair={"graceMinutes": 5, "actions": ["Replace"]}, **spec)
    for name in broken:
        web.region.make_unhealthy(name)
    web.run(2)
    web.ask(broken[0], action=Action.DRAIN)
    web.run(20)
    return web


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_meltdown_undoes_drain_of_repair(go_on: str) -> None:
    """A VM that a meltdown keeps after repair has drained it gets `Cancel`, so the whole fleet serves again when the outage ends."""
    web = ClosingFleet(repair={"graceMinutes": 2, "actions": ["Replace"]})
    outage = [
        HealthFault(vm(serial), until=web.region.clock.elapsed + 3600) for serial in (1, 2, 3)
    ]
    web.region.add(outage[0])
    web.until(lambda: web.sent("drain"))
    for fault in outage[1:]:
        web.region.add(fault)
    getattr(web, go_on)(50)
    assert web.stalled == "Meltdown"
    getattr(web, go_on)(40)
    assert (web.serving, web.last.converged) == ({vm(1), vm(2), vm(3)}, True)


def test_cancelled_drain_ends_no_meltdown() -> None:
    """An unhealthy VM whose drain is cancelled still counts towards the meltdown that keeps the others."""
    web = drained_while_unhealthy(vm(1), vm(2), vm(3), replicas=10)
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    web.run(40)
    assert not web.names("delete")


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
@pytest.mark.parametrize("cancel", [HookResult.PENDING, HookResult.FAILED])
def test_dead_vm_needs_no_cancel(cancel: HookResult, go_on: str) -> None:
    """A VM that was dead before a person drained it is replaced afterwards, although its hook never completes `Cancel`."""
    web = drained_while_unhealthy(vm(1))
    web.cancel = cancel
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    getattr(web, go_on)(120)
    assert (web.names("delete"), len(web.serving)) == ([vm(1)], 3)


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_slow_cancel_after_lost_tags(go_on: str) -> None:
    """After a loss of tags, repair leaves a drained VM alone while `Cancel` takes longer than the grace period."""
    repair = {"graceMinutes": 3, "actions": ["Replace"]}
    web = ClosingFleet(update=quick(progressDeadlineMinutes=30), repair=repair)
    web.ask(vm(1), action=Action.DRAIN)
    web.close_first_vm()
    web.cancel = HookResult.PENDING
    web.write_tags({})
    getattr(web, go_on)(20)
    web.cancel = HookResult.DONE
    getattr(web, go_on)(30)
    assert (web.names("delete"), vm(1) in web.serving) == ([], True)


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_failing_cancel_after_lost_tags(go_on: str) -> None:
    """After a loss of tags, a VM that the load balancer shows as drained is not repaired because `Cancel` fails to reopen it."""
    web = ClosingFleet(repair={"graceMinutes": 3, "actions": ["Replace"]})
    web.edit(replicas=2)
    web.close_first_vm()
    web.cancel = HookResult.FAILED
    web.write_tags({})
    web.edit(replicas=3)
    getattr(web, go_on)(30)
    assert (web.sent("create", "delete"), web.stalled) == ([], "DrainStuck")
    web.cancel = HookResult.DONE
    web.converge()
    assert web.serving == {vm(1), vm(2), vm(3)}


def test_dead_drained_vm_after_lost_tags() -> None:
    """A drained VM that stays dead after a loss of tags and `Cancel` is replaced."""
    web = ClosingFleet(repair={"graceMinutes": 3, "actions": ["Replace"]})
    web.skip(60)
    web.ask(vm(1), action=Action.DRAIN)
    web.close_first_vm()
    web.region.make_unhealthy(vm(1))
    web.write_tags({})
    web.until(lambda: web.names("delete") == [vm(1)], 30)


def test_removed_hook_ends_its_quarantine() -> None:
    """The hook that drained a VM for its quarantine gets `Cancel` at the end, although the spec no longer has it."""
    web = ClosingFleet(repair={"graceMinutes": 3, "actions": ["Replace"]})
    web.skip(60)
    request_quarantine(web, vm(1), hours=48)
    web.until(lambda: len(web.serving - {vm(1)}) == 3)
    web.converge()
    web.edit(drain=None)
    web.run(2)
    request_quarantine(web, vm(1))
    web.edit(replicas=4)
    web.converge()
    assert (vm(1) in web.serving, web.names("delete")) == (True, [])


def test_dead_vm_among_many_pending_cancels() -> None:
    """After a loss of tags, single passes replace a dead VM although `Cancel` stays pending for more VMs than the tag can list."""
    web = ClosingFleet(replicas=9, repair={"graceMinutes": 5, "actions": ["Replace"]})
    web.cancel = HookResult.PENDING
    web.write_tags({})
    web.region.make_unhealthy(vm(9))
    web.from_cron(120)
    assert web.names("delete") == [vm(9)]


def test_frozen_fleet_gives_up_a_closed_vm() -> None:
    """A frozen fleet gets the VM that it lacks if a closed one does not pass its probe after `Cancel`."""
    web = ClosingScalingFleet(needs=4, autoscale=autoscale())
    web.needs = 3
    web.close_first_vm()
    web.region.make_unhealthy(*web.disruption_records)
    web.fleet, web.needs = replace(web.fleet, is_frozen=True), 4
    web.until(lambda: len(web.serving) == 4)


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_vm_that_a_restart_has_broken(go_on: str) -> None:
    """A VM that is down after its restart is repaired although its hook fails for `Cancel`."""
    web = ClosingFleet(fails_probe=False, repair={"actions": ["Replace"], "graceMinutes": 5})
    web.hooks.scripts["close"] = HookResult.DONE
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.region.make_unhealthy(vm(1))
    web.hooks.scripts["close"] = HookResult.FAILED
    getattr(web, go_on)(120)
    assert (web.names("delete"), len(web.serving)) == ([vm(1)], 3)


def test_death_in_a_persons_drain() -> None:
    """A VM that has passed its probe in a person's drain and then died is repaired when that drain is cancelled."""
    web = ClosingFleet(fails_probe=False, repair={"actions": ["Replace"], "graceMinutes": 5})
    web.ask(vm(1), action=Action.DRAIN)
    web.run(20)
    web.region.make_unhealthy(vm(1))
    web.hooks.scripts["close"] = HookResult.FAILED
    web.run(5)
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    web.converge()
    assert web.names("delete") == [vm(1)]


def test_failure_without_hooks_is_not_kept_warm() -> None:
    """A VM that turns unhealthy in a drain without hooks is deleted, although the warm pool has room."""
    web = ScalingFleet(needs=4, autoscale=autoscale(), drain={"timeoutMinutes": 8})
    web.needs = 3
    web.until(lambda: web.sent("drain"))
    (name,) = web.names("drain")
    web.edit(autoscale=autoscale(warm={"members": 1}))
    web.run(3)
    web.region.make_unhealthy(name)
    web.run(30)
    assert web.kinds(name) == ["drain", "delete"]


def test_short_grace_period_awaits_cancel() -> None:
    """A VM that a restart has cured gets `Cancel` before the next repair, even if the grace period is a minute."""
    web = ClosingFleet(repair={"actions": ["Restart", "Replace"], "graceMinutes": 1})
    web.pass_seconds = 20
    web.region.make_unhealthy(vm(1), cured_by=Cure.RESTART)
    web.until(lambda: web.sent("restore", "delete"))
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]


def test_pending_cancel_outlasts_long_pass() -> None:
    """A VM that a person has drained and cured is not repaired while `Cancel` is pending, however far apart the passes are."""
    web = ClosingFleet(repair={"graceMinutes": 1})
    now = web.region.clock.elapsed
    web.region.add(HealthFault(vm(1), since=now, until=now + 600))
    web.ask(vm(1), action=Action.DRAIN)
    web.run(20)
    web.cancel, web.pass_seconds = HookResult.PENDING, 120
    command(web, ActionName.DRAIN, instance=vm(1), cancel=True)
    web.run(10)
    web.cancel = HookResult.DONE
    web.pass_seconds = 20
    web.converge()
    assert web.kinds(vm(1)) == ["drain", "restore"]


def test_closed_vm_outlasts_a_deallocation() -> None:
    """A VM that is switched off during its drain, and started an hour later, is not taken for broken before `Cancel`."""
    web = ClosingFleet()
    web.ask(vm(1), action=Action.REDEPLOY)
    web.close_first_vm()
    web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    web.run(60)
    web.by_hand(vm(1), PowerOperation.START)
    started = web.minute
    web.until(lambda: web.sent("redeploy"))
    assert web.minute - started >= 8, "the second drain gets its whole timeout"


AGENT = {"name": "agent", "publisher": "Contoso", "type": "Agent", "typeHandlerVersion": "1.0"}


def with_degraded_surplus_vm() -> ClosingFleet:
    """Return a fleet that has begun to drain its second VM for a scale-in. An extension of that VM has failed."""
    web = ClosingFleet(replicas=4, template=template(extensions=[AGENT]))
    fail_agent(web, vm(2))
    web.run(3)
    web.edit(replicas=3)
    web.close_first_vm()
    return web


def fail_agent(web: ClosingFleet, name: str) -> None:
    found = web.vms[name]
    problem = Problem("VMExtensionProvisioningError", "failed", web.region.clock.elapsed)
    extensions = tuple(
        replace(extension, problem=problem) if extension.name == "agent" else extension
        for extension in found.extensions
    )
    web.region.world.store(replace(found, extensions=extensions, etag=found.etag + 1))


def test_degraded_vm_is_drained_once() -> None:
    """A degraded VM that its hook has closed is deleted beside another degraded one, as it would be without the hook."""
    web = with_degraded_surplus_vm()
    fail_agent(web, vm(1))
    web.hold(vm(1))
    web.run(40)
    assert web.kinds(vm(2)) == ["drain", "delete"]


def test_closed_degraded_vm_replaces_none() -> None:
    """A degraded VM that serves is not deleted in place of a closed one, which may be dead."""
    web = with_degraded_surplus_vm()
    web.region.make_unhealthy(vm(2))
    web.cancel = HookResult.PENDING
    fail_agent(web, vm(1))
    web.hold(vm(2))
    web.run(40)
    assert web.serving == {vm(1), vm(3), vm(4)}


def test_degraded_vm_beside_a_silent_pool() -> None:
    """A degraded VM that its hook has closed is drained once, also if another pool has a silent VM."""

    def with_agent(**replicas: int) -> dict[str, Any]:
        spec, changed = pools(**replicas), {"template": template(extensions=[AGENT])}
        return spec | {"pools": [pool | changed for pool in spec["pools"]]}

    web = ClosingFleet(**with_agent(a=3, b=2))
    fail_agent(web, vm(1))
    set_health(web, vm(5), Health.UNKNOWN)
    web.run(25)
    web.edit(**with_agent(a=2, b=2))
    web.run(60)
    assert web.kinds(vm(1)) == ["drain", "delete"]


@pytest.mark.parametrize("new_processes", [False, True])
@pytest.mark.parametrize(("replicas", "work"), [(1, "repair"), (3, "repair"), (3, "operation")])
def test_rollout_awaits_cancel_after_a_restart(
    replicas: int, work: str, *, new_processes: bool
) -> None:
    """A rollout that begins during a restart does not take the VM for broken while its hook makes the probe fail."""
    repair = {"graceMinutes": 3, "actions": ["Restart"]}
    web = ClosingFleet(replicas=replicas, update=quick(), repair=repair)
    if work == "repair":
        web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed, cured_by=Cure.RESTART))
    else:
        web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.edit(NEW)
    web.until(lambda: (new_processes and web.new_process()) or vm(1) in web.serving, minutes=15)
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]


@pytest.mark.parametrize("was_down", [True, False])
def test_operation_outlasts_its_cancel(*, was_down: bool) -> None:
    """A VM gets `Cancel` before a rollout takes it, also if it was down before its restart, or the operation has left the spec."""
    web = ClosingFleet(update=quick())
    if was_down:
        web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed, cured_by=Cure.RESTART))
        web.run(2)
    web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.edit(NEW, operations=web.spec["operations"] if was_down else None)
    web.from_cron(40)
    assert web.kinds(vm(1))[:3] == ["drain", "restart", "restore"]


def test_restart_is_judged_without_a_stored_time() -> None:
    """Single passes replace a VM that its restart has not cured, also if the tag has no room for the time of its failure."""
    repair = {"graceMinutes": 3, "actions": ["Restart"]}
    web = ClosingFleet(replicas=12, update=quick(steps=[], maxSurge="50%"), repair=repair)
    web.region.add(HealthFault(vm(12), since=web.region.clock.elapsed))
    web.until(lambda: web.sent("restart"))
    for serial in range(1, 9):
        web.region.add(HealthFault(vm(serial), since=web.region.clock.elapsed))
        web.hold(vm(serial))
    web.edit(NEW)
    web.from_cron(60)
    assert vm(12) in web.names("delete")


@pytest.mark.parametrize("actions", [["Restart"], ["Restart", "Redeploy"]])
def test_rollout_replaces_what_a_restart_left_broken(actions: list[str]) -> None:
    """A VM that still fails its probe a grace period after `Cancel` gives way to the rollout, without another attempt of the repair."""
    repair = {"graceMinutes": 3, "actions": actions}
    web = ClosingFleet(update=quick(), repair=repair)
    web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed))
    web.until(lambda: web.sent("restart"))
    web.edit(NEW)
    web.until(lambda: vm(1) in web.names("delete"), minutes=12)
    assert "redeploy" not in web.kinds(vm(1))


def test_broken_operation_stalls_at_its_deadline() -> None:
    """After `Cancel`, an operation reports the VM that it has broken at the progress deadline, however long the grace period is."""
    web = ClosingFleet(update=quick(), repair={"graceMinutes": 60})
    web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1), vm(2)]}])
    web.until(lambda: web.sent("restart"))
    web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed))
    web.until(lambda: web.stalled == "NotServing", minutes=15)


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
@pytest.mark.parametrize("is_rolled_out", [False, True])
def test_slow_cancel_after_a_restart(go_on: str, *, is_rolled_out: bool) -> None:
    """Neither repair nor a rollout takes a cured VM for broken while `Cancel` takes longer than the grace period."""
    web = restarted_with_pending_cancel(Cure.RESTART)
    if is_rolled_out:
        web.edit(NEW)
    getattr(web, go_on)(20)
    web.cancel = HookResult.DONE
    web.until(lambda: (go_on == "from_cron" and web.new_process()) or vm(1) in web.serving)
    assert web.kinds(vm(1)) == ["drain", "restart", "restore"]


@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_overdue_cancel_holds_up_no_repair(go_on: str) -> None:
    """A VM that its restart has not cured is replaced although `Cancel` stays pending."""
    web = restarted_with_pending_cancel(None)
    getattr(web, go_on)(90)
    assert web.names("delete") == [vm(1)]


def test_all_hooks_have_one_deadline() -> None:
    """A second hook that is done and pending in turns does not give a dead VM more time."""
    web = restarted_with_pending_cancel(None)
    answers = cycle([HookResult.DONE, HookResult.DONE, HookResult.PENDING])
    web.hooks.scripts["other"] = lambda _: next(answers)
    web.edit(drain=web.spec["drain"] | {"hooks": ["close", "other"]})
    # One long run would pause between passes for more than the grace period.
    for _ in range(120):
        web.run(0.5)
    assert web.names("delete") == [vm(1)]


def test_cancel_stays_overdue_in_new_daemon() -> None:
    """An operation that has stopped at a broken VM stays stopped when the daemon restarts, although `Cancel` is still pending."""
    web = ClosingFleet(replicas=6, update=quick(maxSurge=2))
    web.cancel = HookResult.PENDING
    web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed, after_restart=True))
    web.hold(vm(4))
    web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1), vm(4)]}])
    web.until(lambda: web.stalled and web.sent("restart"))
    web.hold(vm(4), value=None)
    web.run(20)
    web.new_process()
    web.run(30)
    assert (web.names("drain"), web.names("restart")) == ([vm(1)], [vm(1)])


def restarted_with_pending_cancel(cure: Cure | None) -> ClosingFleet:
    repair = {"graceMinutes": 3, "actions": ["Restart", "Replace"]}
    web = ClosingFleet(update=quick(progressDeadlineMinutes=30), repair=repair)
    web.cancel = HookResult.PENDING
    web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed, cured_by=cure))
    web.until(lambda: web.sent("restart"))
    return web


@pytest.mark.parametrize("recovers", ["before the list", "after the list"])
def test_recovery_just_before_the_hook(recovers: str) -> None:
    """A VM that recovers in the pass that calls its hook keeps its job, although the next read already shows it closed."""

    def close(call: HookCall) -> HookResult:
        set_health(web, call.member, Health.UNHEALTHY)
        return HookResult.PENDING

    class RecoversAfterList(Middleware):
        async def on_read[T](self, call: Call, call_next: Callable[[], Awaitable[T]]) -> T:
            answer = await call_next()
            if call is Call.LIST and not web.hooks.called:
                set_health(web, vm(1), Health.HEALTHY)
            return answer

    web = Web(hooks={"close": close}, drain={"hooks": ["close"], "timeoutMinutes": 30})
    # With faster passes the successor would not serve yet, and the drain would be undone before the hook.
    web.pass_seconds = 60
    set_health(web, vm(1), Health.UNHEALTHY)
    web.run(2)
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    if recovers == "before the list":
        set_health(web, vm(1), Health.HEALTHY)
    else:
        web.provider = RecoversAfterList(web.provider)
    web.run(20)
    assert web.hooks.called
    assert not web.names("delete")


@pytest.mark.parametrize("cure", [Cure.RESTART, Cure.REIMAGE])
def test_requested_restart_outlasts_its_cancel(cure: Cure) -> None:
    """A rollout takes a VM that a person has restarted for broken only after `Cancel`, also if the progress deadline is over by then."""
    web = ClosingFleet(update=quick(progressDeadlineMinutes=5))
    web.region.add(HealthFault(vm(1), since=web.region.clock.elapsed, cured_by=cure))
    web.run(2)
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.edit(NEW)
    web.from_cron(90)
    assert web.kinds(vm(1))[:3] == ["drain", "restart", "restore"]
    assert vm(1) in web.names("delete")


@pytest.mark.parametrize("position", [0, 1, 2])
def test_smaller_scale_in_keeps_passing_vms(position: int) -> None:
    """If a scale-in needs two of three drained VMs after all, it deletes the one that has begun to fail its probe."""
    web = ClosingFleet(fails_probe=False, replicas=5, update=quick())
    web.edit(replicas=2)
    web.until(lambda: len(web.sent("drain")) == 3)
    drained = sorted(web.names("drain"))
    broken = max(web.vms.keys() - set(drained))
    web.edit(NEW)
    web.run(2)
    web.region.make_unhealthy(drained[position])
    web.region.make_unhealthy(broken)
    web.until(lambda: set(web.names("delete")) & set(drained))
    assert set(web.names("delete")) - {broken} == {drained[position]}


@pytest.mark.parametrize("replicas", [3, 4])
@pytest.mark.parametrize("go_on", ["run", "from_cron"])
def test_closed_vm_returns_from_quarantine(replicas: int, go_on: str) -> None:
    """After a cancelled quarantine, a fleet sends the same requests whether or not the hook has made the VM's probe fail."""

    def outcome(*, fails_probe: bool) -> object:
        web = ClosingFleet(fails_probe=fails_probe, repair={"graceMinutes": 1})
        request_quarantine(web, vm(1), hours=48)
        web.run(30)
        web.forget()
        request_quarantine(web, vm(1))
        web.edit(replicas=replicas)
        getattr(web, go_on)(5)
        early = web.names("delete")
        getattr(web, go_on)(30)
        return early, [(request.kind, request.name) for request in web.requests], web.stalled

    assert outcome(fails_probe=True) == outcome(fails_probe=False)
