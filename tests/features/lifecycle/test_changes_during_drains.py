"""While a drain is recorded or under way, VMs fail or recover and the count falls."""

from __future__ import annotations

from typing import Any

import pytest

from controller.core.disruption.disruption_records import format_records
from controller.core.disruption.power import records_before_request
from controller.core.gate import commands
from controller.core.model import tags
from controller.core.model.hooks import HookCall, HookPhase, HookResult
from controller.core.plan import observe_context
from controller.spec.values import Action
from providers.base import Health, PowerOperation, Priority
from providers.operations import TagChange
from providers.simulated.world.scenario import BadTemplate
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, template, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow
DRAIN = {"timeoutMinutes": 30, "hooks": ["runner"]}


def test_returning_vm_counts_as_missing() -> None:
    """A VM that recovers after its drain was recorded keeps its connections while another does not have its own back yet."""
    web = RunningFleet(update=quick(maxSurge=2), drain={"timeoutMinutes": 30})
    web.missing = 2
    web.ask(vm(2), action=Action.RESTART)
    web.until(lambda: web.sent("drain"))
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    set_health(web, vm(1), Health.UNHEALTHY)
    web.until(lambda: web.disruption_records[vm(1)].drained_at)
    web.skip(3)
    set_health(web, vm(1), Health.HEALTHY)
    web.run(3)
    assert web.names("drain") == [vm(2)]


def test_recorded_drains_do_not_alternate() -> None:
    """Without a load balancer, one of two recorded drains goes on if the floor leaves room for only one."""
    plain = template()
    del plain["network"]["loadBalancerBackendPools"]
    web = RunningFleet(
        hooks={"runner": HookResult.DONE},
        template=plain,
        placement={"zones": ["1"]},
        update=quick(maxSurge=2),
        drain=DRAIN,
    )
    web.missing = 3
    web.ask(vm(1), vm(2))
    web.until(lambda: sum(bool(one.drained_at) for one in web.disruption_records.values()) == 2)
    set_health(web, vm(3), Health.UNHEALTHY)
    web.until(lambda: web.sent("delete"), minutes=30)


def test_short_failure_excuses_no_hook() -> None:
    """A VM that was unhealthy only while its drain was recorded keeps its job when the hook makes the probe fail."""
    update = quick(maxSurge=0, maxUnavailable=1)
    web = RunningFleet(hooks={"runner": HookResult.PENDING}, update=update, drain=DRAIN)
    web.skip(61.02 - web.minute % 1)
    web.pass_seconds = 5
    set_health(web, vm(1), Health.UNHEALTHY)
    web.ask(vm(1))
    web.until(lambda: web.disruption_records[vm(1)].drained_at)
    set_health(web, vm(1), Health.HEALTHY)
    web.until(lambda: web.hooks.called)
    web.skip(0.1)
    set_health(web, vm(1), Health.UNHEALTHY)
    web.one_pass()
    web.pass_seconds = 60
    web.run(5)
    assert not web.sent("delete")


@pytest.mark.parametrize("action", [Action.REPLACE, Action.RESTART])
def test_scale_in_waits_for_even_spread(action: Action) -> None:
    """A scale-in does not take the only VM of a zone because other work has drained it, but one of the fuller zone afterwards."""
    update = quick(maxSurge=0, maxUnavailable=1)
    web = RunningFleet(replicas=4, update=update, drain={"timeoutMinutes": 10})
    alone = next(name for name, found in web.vms.items() if web.zones[found.zone] == 1)
    web.ask(alone, action=action)
    web.until(lambda: web.sent("drain"))
    web.edit(replicas=3)
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def _draining_lone_vm(action: Action, **more: Any) -> RunningFleet:
    """Return four VMs, of which the only one of its zone, number 2, is being drained for a person's request."""
    update = quick(maxSurge=0, maxUnavailable=1)
    web = RunningFleet(replicas=4, update=update, **{"drain": {"timeoutMinutes": 10}, **more})
    assert web.zones[web.vms[vm(2)].zone] == 1
    web.ask(vm(2), action=action)
    web.until(lambda: web.sent("drain"))
    return web


@pytest.mark.parametrize("action", [Action.REPLACE, Action.RESTART])
def test_named_vm_keeps_its_drain(action: Action) -> None:
    """A drained VM in ``scaleIn.remove`` goes whatever the spread, so it is not restarted and gets no new connections first."""
    web = _draining_lone_vm(action)
    web.edit(replicas=3, scaleIn={"remove": [vm(2)]})
    web.converge()
    assert web.kinds(vm(2)) == ["drain", "delete"]


def test_named_vm_needs_no_cancel() -> None:
    """A hook that cannot undo a drain does not keep a VM in ``scaleIn.remove``."""

    def runner(call: HookCall) -> HookResult:
        return HookResult.FAILED if call.phase is HookPhase.CANCEL else HookResult.PENDING

    web = _draining_lone_vm(Action.REPLACE, hooks={"runner": runner}, drain=DRAIN)
    web.edit(replicas=3, scaleIn={"remove": [vm(2)]})
    web.converge(60)


def test_locked_zone_is_no_better_choice() -> None:
    """If the fuller zone is locked, the scale-in takes the drained VM, and no other one for the same skew."""
    web = _draining_lone_vm(Action.REPLACE)
    for name in [name for name, found in web.vms.items() if web.zones[found.zone] == 2]:
        web.lock(name)
    web.edit(replicas=3)
    web.converge()
    assert web.names("delete") == [vm(2)]


@pytest.mark.parametrize("action", [Action.REPLACE, Action.RESTART])
@pytest.mark.parametrize("replicas", [1, 2])
def test_deep_scale_in_keeps_the_drain(action: Action, replicas: int) -> None:
    """A scale-in that empties a zone anyway takes the drained VM, which is not restarted and gets no new connections first."""
    web = _draining_lone_vm(action)
    web.edit(replicas=replicas)
    web.converge()
    assert web.kinds(vm(2)) == ["drain", "delete"]


def test_drained_pair_keeps_its_zone() -> None:
    """A scale-in by two does not empty a zone because other work has drained both of its VMs."""
    update = quick(maxSurge=0, maxUnavailable=2)
    web = RunningFleet(replicas=7, update=update, drain={"timeoutMinutes": 10})
    zone = web.vms[vm(2)].zone
    web.ask(*(name for name, one in web.vms.items() if one.zone == zone), action=Action.RESTART)
    web.until(lambda: len(web.sent("drain")) == 2)
    web.edit(replicas=5)
    web.converge()
    assert sorted(web.zones.values()) == [1, 2, 2]


def test_broken_voters_leave_before_doubtful_one() -> None:
    """A drained voter whose health is unknown may be needed for the majority, as long as broken voters are members."""
    web = RunningFleet(replicas=5, quorum={}, drain={"timeoutMinutes": 3})
    web.missing = 5
    web.edit(replicas=2)
    web.until(lambda: web.sent("drain"))
    (drained,) = web.names("drain")
    broken = sorted(web.vms.keys() - {drained})[:2]
    set_health(web, drained, Health.UNKNOWN)
    for name in broken:
        set_health(web, name, Health.UNHEALTHY)

    web.until(lambda: len(web.sent("delete")) == 2)

    assert set(web.names("delete")) == set(broken)


def test_broken_successors_do_not_alternate() -> None:
    """The count falls while all successors are broken, and the template is corrected: the scale-in stays with the one it has chosen."""
    update = {"maxSurge": 3, "progressDeadlineMinutes": 60, "steps": []}
    web = RunningFleet(update=update, drain={"timeoutMinutes": 2})
    web.scenario(bad_templates=(BadTemplate(image=NEW),))
    web.edit(NEW)
    web.until(lambda: len(web.sent("create")) == 3)
    web.run(6)
    web.edit(replicas=2)
    web.one_pass()

    web.edit("3.0.0", update=update | {"maxSurge": 1})
    web.converge(60)

    assert web.images == {"3.0.0": 2}


def test_restarted_voter_keeps_its_zone() -> None:
    """A voter that is marked for a restart still counts in its zone, so the scale-in completes the drain that it has begun."""
    update = quick(maxSurge=1, maxUnavailable=1)
    web = RunningFleet(update=update, quorum={}, drain={"timeoutMinutes": 8}, **pools(a=3, b=2))
    web.edit(**pools(a=1, b=2))
    web.until(lambda: web.sent("drain"))
    (victim,) = web.names("drain")

    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.ask(victim, action=Action.RESTART)
    web.until(lambda: web.sent("delete"), 15)

    assert [(one.kind, one.name) for one in web.requests] == [("drain", victim), ("delete", victim)]


def test_recorded_drain_waits_for_other_zone() -> None:
    """A VM is replaced right after its maintenance, while still drained: the VM of another zone keeps its connections meanwhile."""
    update = quick(maxSurge=1, maxUnavailable=1)
    web = RunningFleet(replicas=2, update=update, drain={"timeoutMinutes": 5})
    web.region.offer_maintenance(vm(2))
    web.edit(NEW)

    web.until(lambda: vm(2) in web.names("delete"))

    assert web.kinds(vm(2)) == ["drain", "performMaintenance", "delete"]
    assert web.kinds(vm(1)) == []
    web.converge()


@pytest.mark.parametrize("before", [5, 7])
def test_scale_in_beside_restart_stays_even(before: int) -> None:
    """The count falls during a restart: the substitute goes first, because the VM that it stands in for keeps its zone."""
    web = RunningFleet(replicas=before, update=quick(maxSurge=1), drain={"timeoutMinutes": 2})
    originals = set(web.vms)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("drain"))

    web.ceiling = lambda: before + 1
    web.edit(replicas=3)
    web.converge()

    assert web.vms.keys() <= originals
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_removed_voter_keeps_its_turn() -> None:
    """A restart waits for the voter of a removed pool whose drain has begun, so that this one is drained only once."""
    web = RunningFleet(quorum={}, drain={"timeoutMinutes": 8}, **pools(a=3, b=2))
    web.missing = 1
    web.edit(**pools(a=3))
    web.one_pass()
    web.approve()
    web.until(lambda: web.sent("drain"))
    (removed,) = web.names("drain")

    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.converge(180)

    assert web.kinds(removed) == ["drain", "delete"]
    assert "restore" not in [one.kind for one in web.requests if one.name not in web.vms]


def test_stuck_undo_stops_no_other_drain() -> None:
    """A VM whose earlier drain a hook cannot undo gets new work: the drain in another zone, which the floor allows, still ends."""
    busy = {vm(2)}

    def runner(call: HookCall) -> HookResult:
        is_stuck = call.member == vm(1) and call.phase is HookPhase.CANCEL
        return HookResult.PENDING if is_stuck or call.member in busy else HookResult.DONE

    web = RunningFleet(
        hooks={"runner": runner},
        replicas=6,
        update=quick(maxSurge=0, maxUnavailable=2),
        drain={"timeoutMinutes": 30, "hooks": ["runner"]},
    )
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.run(5)
    web.ask(vm(2))
    web.until(lambda: vm(2) in web.names("drain"))
    web.ask(vm(1))
    web.run(3)
    busy.clear()

    web.until(lambda: vm(2) in web.names("delete"))

    assert web.kinds(vm(2)) == ["drain", "delete"]


@pytest.mark.parametrize("passes", [0, 2], ids=["recorded", "under way"])
def test_drain_keeps_last_proven(passes: int) -> None:
    """The other VM with the earlier template fails during a drain: the last one serves for the bake time."""
    update = quick(maxSurge=2, steps=[{"members": 2, "bakeMinutes": 60}])
    web = RunningFleet(
        replicas=2, placement={"zones": ["1"]}, update=update, drain={"timeoutMinutes": 5}
    )
    web.edit(NEW)
    web.until(lambda: vm(1) in web.disruption_records and web.disruption_records[vm(1)].drained_at)
    web.run(passes)

    set_health(web, vm(2), Health.UNHEALTHY)
    web.run(15)

    assert vm(1) in web.serving
    web.converge()


def test_named_vm_is_not_called_kept() -> None:
    """The VM that is being restarted is named in ``scaleIn.remove``: its substitute goes too, and no plan says that it is kept."""
    web = RunningFleet(replicas=5, update=quick(maxSurge=1), drain={"timeoutMinutes": 2})
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
    web.until(lambda: web.sent("drain"))
    (named,) = web.names("drain")

    web.edit(replicas=4, scaleIn={"remove": [named]})
    web.until(lambda: named in web.names("delete"))

    reasons = {one.why for made in web.passes for one in made.report.plan.disruptions}
    assert f"it was created only for the restart of {named}" in reasons


@pytest.mark.parametrize("is_restarted", [False, True])
def test_replacement_in_scale_in_keeps_base(*, is_restarted: bool) -> None:
    """A person replaces a Regular VM while the count falls: no surplus Spot VM takes its place."""
    web = RunningFleet(
        replicas=5, spot={"baseRegular": 2}, update=quick(maxSurge=1), drain={"timeoutMinutes": 2}
    )
    web.ceiling = lambda: 6
    if is_restarted:
        web.edit(operations=[{"id": "kernel", "do": "Restart", "members": "all"}])
        web.until(lambda: web.sent("drain"))

    web.ask(vm(1))
    web.edit(replicas=2)
    web.converge()

    assert vm(1) not in web.vms
    assert [record.priority for record in web.vms.values()] == [Priority.REGULAR] * 2


def test_marked_vm_keeps_base_in_scale_in() -> None:
    """The count falls after a Regular VM was marked for a replacement: the surplus Spot VM goes first."""
    web = RunningFleet(spot={"baseRegular": 2}, update=quick(maxSurge=0, maxUnavailable=1))
    web.ask(vm(2))
    web.one_pass()

    web.edit(replicas=2)
    web.converge()

    assert vm(2) not in web.vms
    assert [record.priority for record in web.vms.values()] == [Priority.REGULAR] * 2


def test_victim_has_no_successor() -> None:
    """A scale-in drains a VM that still has the substitute of its restart: the rollout takes that for no successor, and both end."""
    web = RunningFleet(replicas=4, update=quick(bake=0, maxSurge=2), drain={"timeoutMinutes": 6})
    web.edit(
        operations=[{"id": "kernel", "do": "Restart", "members": [vm(2)]}],
        placement={"zones": ["1", "2", "3"], "exclude": [web.vms[vm(2)].zone]},
    )
    web.until(lambda: web.sent("restart"))

    web.edit(NEW, replicas=3)
    web.converge()

    assert web.images == {NEW: 3}


def test_deferred_request_keeps_its_place() -> None:
    """A restart is requested for the victim of a scale-in while a rollout begins: they do not take turns for ever."""
    update = quick(bake=0, maxSurge=0, maxUnavailable=1)
    web = RunningFleet(update=update, drain={"timeoutMinutes": 8})
    web.edit(replicas=2)
    web.until(lambda: web.sent("drain"))
    (victim,) = web.names("drain")

    web.ask(victim, action=Action.RESTART)
    web.edit(NEW)
    web.converge()

    assert web.kinds(victim) == ["drain", "delete"]


@pytest.mark.parametrize(("before", "after"), [(2, 3), (4, 6), (5, 7)])
def test_scale_out_beside_restart_is_even(before: int, after: int) -> None:
    """New VMs are spread around a VM that is being restarted, and not around its substitute, which is deleted afterwards."""
    web = RunningFleet(replicas=before, update=quick(maxSurge=1), drain={"timeoutMinutes": 1})
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("drain"))

    web.edit(replicas=after)
    web.converge()

    counts = [web.zones[zone] for zone in "123"]
    assert max(counts) - min(counts) <= 1


@pytest.mark.parametrize(("before", "restarted"), [(4, 1), (5, 1), (5, 2)])
def test_scale_out_beside_restart_keeps_cap(before: int, restarted: int) -> None:
    """A VM that is being restarted counts against ``maxPerZone`` in place of its substitute."""
    web = RunningFleet(
        replicas=before,
        placement={"zones": ["1", "2", "3"], "maxPerZone": 2},
        update=quick(maxSurge=1),
        drain={"timeoutMinutes": 1},
    )
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(restarted)]}])
    web.until(lambda: web.sent("drain"))

    web.edit(replicas=6)
    web.converge()

    assert web.zones == {"1": 2, "2": 2, "3": 2}


@pytest.mark.parametrize(
    ("a", "b", "after", "restarted"), [(1, 1, 2, 1), (2, 2, 4, 2), (2, 3, 4, 1)]
)
def test_other_pool_grows_around_restart(a: int, b: int, after: int, restarted: int) -> None:
    """One pool grows while a VM of another is restarted: the fleet is even when the substitute is gone."""
    web = RunningFleet(**pools(a=a, b=b), update=quick(maxSurge=1), drain={"timeoutMinutes": 1})
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(restarted)]}])
    web.until(lambda: web.sent("drain"))

    web.edit(**pools(a=a, b=after))
    web.converge()

    assert web.zones == dict.fromkeys("123", (a + after) // 3)


def test_earlier_substitute_takes_no_place() -> None:
    """A silent VM and its substitute are both outdated: their one successor stays, and is not deleted and created for ever."""
    web = RunningFleet(
        **pools(a=4, b=1), update=quick(bake=0, maxSurge=2), drain={"timeoutMinutes": 3}
    )
    web.missing = 4
    (silent,) = (name for name, found in web.vms.items() if found.tags[tags.POOL] == "b")
    web.edit(placement={"zones": ["1", "2", "3"], "exclude": ["1"]})
    set_health(web, silent, Health.UNKNOWN)
    web.region.offer_maintenance(silent)
    web.until(lambda: web.sent("performMaintenance"))
    web.run(30)
    web.forget()
    web.scenario(bad_templates=(BadTemplate(image=NEW),))

    web.edit(pools=[*pools(a=4)["pools"], *pools(NEW, b=1)["pools"]])
    web.until(lambda: "RolledBack" in web.states, minutes=90)

    assert len(web.sent("create")) == 2


def test_restart_waits_for_a_scale_in() -> None:
    """A restart that ``maxUnavailable`` allows begins only after the drain of a scale-in, which it would undo."""
    web = RunningFleet(replicas=4, update=quick(maxUnavailable=1), drain={"timeoutMinutes": 8})
    web.edit(replicas=3)
    web.until(lambda: web.sent("drain"))
    (victim,) = web.names("drain")

    other = min(web.serving)
    web.ask(other, action=Action.RESTART)
    web.converge()

    assert web.names("drain", "delete", "restart") == [victim, victim, other, other]


def test_scale_in_without_room_holds_nothing() -> None:
    """Requested restarts fill ``evenkeel-leaving``: they do not wait for the scale-in that waits for room in that tag."""
    web = RunningFleet(replicas=80, update=quick(0, maxUnavailable=70), drain={"timeoutMinutes": 2})
    web.ask(*web.vms, action=Action.RESTART)
    web.edit(replicas=79)

    web.until(lambda: web.sent("delete"), minutes=30)


def test_requested_drain_waits_for_no_scale_in() -> None:
    """A person takes a VM out of service at once, although a scale-in has hours left to drain another."""
    web = RunningFleet(replicas=4, update=quick(maxUnavailable=1), drain={"timeoutMinutes": 600})
    web.missing = 1
    web.edit(replicas=3)
    web.until(lambda: web.sent("drain"))

    other = min(web.serving)
    web.ask(other, action=Action.DRAIN)

    web.until(lambda: other not in web.serving, minutes=15)


def test_surplus_slots_take_no_turns() -> None:
    """Of two surplus slots that are offered maintenance, one must stay for a stopped VM: the other is deleted."""
    disks = [{"lun": 0, "sizeGiB": 32, "storageAccountType": "Premium_LRS"}]
    web = RunningFleet(
        replicas=5,
        identity={},
        template=template(dataDisks=disks),
        update=quick(maxUnavailable=1),
        drain={"timeoutMinutes": 6},
    )
    web.missing = 1
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.edit(replicas=3)
    web.until(lambda: web.sent("drain"))
    web.region.offer_maintenance(vm(4))
    web.region.offer_maintenance(vm(5))

    web.until(lambda: web.sent("delete"))

    assert web.sent("restore") == []


def test_helper_holds_no_zone_for_quorum() -> None:
    """Voters are scaled in during a restart: those that stay are in three zones without the substitute, which is deleted later."""
    web = RunningFleet(
        **pools(a=2, b=3),
        update=quick(maxSurge=1, maxUnavailable=0),
        quorum={"zoneLossSafe": "Warn"},
        drain={"timeoutMinutes": 6},
    )
    web.region.offer_maintenance(vm(2))
    web.until(lambda: web.sent("drain"))

    web.edit(**pools(a=2, b=1))
    web.ask(vm(2), action=Action.RESTART)
    web.converge(minutes=240)

    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_restarted_substitute_holds_no_zone() -> None:
    """A substitute is restarted too while the count falls: the only lasting VM of a zone is not deleted because it is there."""
    web = RunningFleet(replicas=4, update=quick(maxSurge=2), drain={"timeoutMinutes": 1})
    first = {"id": "kernel", "do": "Restart", "members": [vm(1)]}
    web.edit(operations=[first])
    web.until(lambda: web.sent("install"))

    second = {"id": "driver", "do": "Restart", "members": [vm(2), vm(5)]}
    web.edit(replicas=3, operations=[first, second])
    web.converge(minutes=240)

    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_other_pools_substitute_holds_no_zone() -> None:
    """A pool shrinks while the only lasting VM of a zone is to be replaced: the substitute of another pool there is no excuse."""
    web = RunningFleet(**pools(a=2, b=2), update=quick(maxSurge=2), drain={"timeoutMinutes": 6})
    web.region.offer_maintenance(vm(2))
    web.until(lambda: web.sent("install"))

    web.ask(vm(3))
    web.edit(**pools(a=2, b=1))
    web.converge(minutes=240)

    assert (web.zones, vm(3) in web.vms) == ({"1": 1, "2": 1, "3": 1}, False)


def test_silent_victim_becomes_no_substitute() -> None:
    """A scale-in drains a silent VM that is also due for a change in place: a replacement does not take turns with it for ever."""
    web = RunningFleet(
        replicas=4,
        template=template(userData={"inline": "a"}),
        update=quick(bake=0, maxSurge=1),
        drain={"timeoutMinutes": 5},
    )
    web.missing = 1
    set_health(web, vm(4), Health.UNKNOWN)
    web.edit(replicas=3)
    web.until(lambda: web.sent("drain"))

    web.edit(template=template(userData={"inline": "b"}))
    web.ask(vm(1))
    web.converge()

    assert web.kinds(vm(4)) == ["drain", "delete"]


def test_update_takes_no_voters_turn() -> None:
    """New user data arrives while a scale-in drains a voter: that drain is not undone, and each other voter gets the data once."""
    web = RunningFleet(
        replicas=5,
        template=template(userData={"inline": "a"}),
        quorum={"zoneLossSafe": "Warn"},
        update=quick(bake=0),
        drain={"timeoutMinutes": 5},
    )
    web.pass_seconds = 20  # Some passes meet the batch deletion.
    web.edit(replicas=3)
    web.until(lambda: web.sent("drain"))

    web.edit(template=template(userData={"inline": "b"}))
    web.converge()

    assert (web.sent("restore"), len(web.sent("userData"))) == ([], 3)


def test_two_deallocations_beside_a_scale_in() -> None:
    """Two VMs are to be deallocated while the count falls by one: the scale-in does not take over one drain after the other."""
    web = RunningFleet(replicas=5, update=quick(maxSurge=2), drain={"timeoutMinutes": 6})
    web.missing = 1
    web.ask(vm(1), action=Action.DEALLOCATE)
    web.run(1)
    web.edit(replicas=4)
    web.run(2)

    web.ask(vm(2), action=Action.DEALLOCATE)
    web.until(lambda: web.sent("delete") and web.sent("deallocate"))

    assert len(web.serving) == 3


def test_floor_keeps_vm_before_its_deallocation() -> None:
    """A scale-in cannot spare a VM that is drained for its deallocation: it waits until that is off, and undoes no drain."""
    web = RunningFleet(update=quick(maxSurge=1), drain={"timeoutMinutes": 3})
    web.missing = 1
    web.ask(vm(2), action=Action.DRAIN)
    web.until(lambda: web.sent("drain"))
    web.hold(vm(2))
    web.edit(replicas=2)
    web.run(2)

    web.ask(vm(3), action=Action.DEALLOCATE)
    web.until(lambda: web.sent("delete"))

    assert web.kinds(vm(3)) == ["drain", "deallocate", "delete"]


def test_second_successor_leaves_the_regular_base() -> None:
    """Two Regular VMs were created for one that is gone: the second is deleted, although ``baseRegular`` would keep it."""
    web = RunningFleet(replicas=3, spot={"baseRegular": 2})
    for name in (vm(1), vm(2)):
        web.by_hand(name, TagChange({tags.REPLACES: vm(9)}))

    web.edit(replicas=2)
    web.converge()

    assert web.names("delete") == [vm(2)]


def test_no_move_beside_a_helper() -> None:
    """A substitute stays for a stopped voter: the scale-in of another pool creates no further VM beyond the surge."""
    update = quick(maxSurge=1, maxUnavailable=0)
    web = RunningFleet(**pools(a=2, b=3), update=update, quorum={"zoneLossSafe": "Warn"})
    web.missing = 1
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.run(2)
    web.region.offer_maintenance(vm(1))
    web.until(lambda: web.sent("create"))
    web.hold(vm(1))
    web.forget()

    web.edit(**pools(a=2, b=1))
    web.run(30)

    assert web.sent("create") == []


def test_spot_double_goes_before_regular_double() -> None:
    """Of a Regular and a Spot double only one is surplus: ``baseRegular`` keeps the Regular one."""
    web = RunningFleet(replicas=5, spot={"baseRegular": 2})
    for name in (vm(1), vm(2), vm(3)):
        web.by_hand(name, TagChange({tags.REPLACES: vm(9)}))

    web.edit(replicas=4)
    web.converge()

    assert web.names("delete") == [vm(3)]


def test_spot_substitute_goes_before_regular_one() -> None:
    """If only one of two substitutes is surplus, ``baseRegular`` keeps the Regular one."""
    uneven = {"zones": ["1", "2", "3"], "maxSkew": 2}
    web = RunningFleet(replicas=5, spot={"baseRegular": 2}, placement=uneven)
    for substitute, original in ((vm(2), vm(4)), (vm(3), vm(5))):
        web.by_hand(substitute, TagChange({tags.REPLACES: original}))

    web.edit(replicas=4)
    web.converge()

    assert web.names("delete") == [vm(3)]


def test_replacement_waits_for_neighbouring_victim() -> None:
    """While a scale-in drains a silent voter, the other one in its zone is not marked, or they would undo each other's drains."""
    web = RunningFleet(replicas=5, quorum={}, update=quick(maxSurge=1), drain={"timeoutMinutes": 6})
    web.skip(120)
    web.edit(replicas=3)
    web.until(lambda: web.disruption_records)
    (victim,) = web.disruption_records
    zone = web.vms[victim].zone
    (neighbour,) = {name for name, found in web.vms.items() if found.zone == zone} - {victim}
    set_health(web, victim, Health.UNKNOWN)
    web.ask(neighbour)
    web.one_pass()
    web.ask(victim, action=Action.RESTART)
    web.converge()

    assert web.zones == {"1": 1, "2": 1, "3": 1}
    assert not {victim, neighbour} & web.vms.keys()


def test_silent_vm_takes_no_other_successor() -> None:
    """A silent VM whose former substitute is in another zone is not marked in turns with a VM that has its successor."""
    web = RunningFleet(replicas=8, update=quick(0, maxSurge=1), drain={"timeoutMinutes": 3})
    web.skip(2000)
    by_zone = {
        zone: sorted(name for name in web.vms if web.vms[name].zone == zone) for zone in "123"
    }
    fullest, emptiest = max(by_zone.values(), key=len), min(by_zone.values(), key=len)
    web.by_hand(fullest[1], TagChange({tags.REPLACES: fullest[0]}))
    web.by_hand(fullest[2], TagChange({tags.REPLACES: emptiest[0]}))
    set_health(web, emptiest[0], Health.UNKNOWN)
    web.missing = 1
    web.edit(replicas=7)
    web.ask(fullest[0])
    web.one_pass()
    web.ask(emptiest[0])
    web.run(20)

    assert fullest[0] in web.names("delete")


@pytest.mark.parametrize("head_start", [0, 1])
@pytest.mark.parametrize(
    "update", [None, quick(maxSurge=0, maxUnavailable=1)], ids=["surge", "no surge"]
)
def test_named_vm_is_no_successor(update: dict[str, Any] | None, head_start: int) -> None:
    """A scale-in deletes the VM that it names, although another one of that zone is replaced at the same time."""
    web = RunningFleet(replicas=4, drain={"timeoutMinutes": 3}, update=update)
    web.pass_seconds = 60  # The head start is one pass, so no successor exists yet.
    web.ask(vm(1))
    web.run(head_start)
    web.edit(replicas=3, scaleIn={"remove": [vm(4)]})
    web.converge()
    assert list(web.vms) == [vm(2), vm(3), vm(5)]


def test_drained_vm_awaits_no_named_vm() -> None:
    """The scale-in waits for a VM that a person has drained, so the replacement of that VM does not wait for it in turn."""
    web = RunningFleet(replicas=4, drain={"timeoutMinutes": 3})
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.run(6)
    web.edit(replicas=3, scaleIn={"remove": [vm(4)]})
    web.ask(vm(1))
    web.converge()
    assert vm(1) not in web.vms


def test_floor_keeps_vm_whose_drain_is_undone() -> None:
    """A scale-in does not take a VM for drained by a person while the floor undoes that drain."""
    web = RunningFleet(replicas=2)
    web.ask(vm(1), action=Action.DRAIN)
    web.until(lambda: any(one.is_provisional for one in web.disruption_records.values()))
    set_health(web, vm(2), Health.UNKNOWN)
    web.one_pass()
    assert web.disruption_records[vm(1)].restoring
    web.edit(replicas=1, scaleIn={"remove": [vm(1)]})
    web.run(10)
    assert web.serving == {vm(1)}
    set_health(web, vm(2), Health.HEALTHY)
    web.converge()
    assert list(web.vms) == [vm(2)]


@pytest.mark.parametrize(
    ("action", "request_kind"), [(Action.RESTART, "restart"), (Action.REPLACE, "delete")]
)
def test_second_request_keeps_the_floor(action: Action, request_kind: str) -> None:
    """A drain that is only recorded waits for the floor, also if a person has asked for more since."""
    web = RunningFleet(replicas=2, drain={"timeoutMinutes": 3})
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.until(lambda: any(record.is_provisional for record in web.disruption_records.values()))
    web.ask(vm(1), action=action)
    set_health(web, vm(2), Health.UNHEALTHY)
    web.pass_seconds = 60  # No successor serves within three passes.
    web.run(3)
    assert vm(1) in web.serving
    set_health(web, vm(2), Health.HEALTHY)
    web.until(lambda: vm(1) in web.names(request_kind))
    web.run(10)
    assert vm(1) not in web.serving


def test_recorded_drain_awaits_no_successor() -> None:
    """A person's drain goes on although the replacement that was asked for next gets no healthy successor."""
    web = RunningFleet(replicas=4, drain={"timeoutMinutes": 3})
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.until(lambda: any(record.is_provisional for record in web.disruption_records.values()))
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    set_health(web, vm(5), Health.UNHEALTHY)
    web.run(3)
    assert web.serving == {vm(2), vm(3), vm(4)}


def test_force_begins_a_recorded_drain() -> None:
    """A command sees that a VM whose recorded drain waits for the floor still serves, so that ``--force`` has its effect."""
    web = RunningFleet(replicas=2, drain={"timeoutMinutes": 3})
    web.missing = 2
    web.ask(vm(1), action=Action.DRAIN)
    web.until(lambda: any(record.is_provisional for record in web.disruption_records.values()))
    web.ask(vm(1), action=Action.RESTART)
    set_health(web, vm(2), Health.UNHEALTHY)
    web.run(3)
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    (member,) = (one for one in seen.observed.members if one.name == vm(1))
    assert commands.refusal(context, member, Action.DRAIN) == "no other VM would serve"
    forced = records_before_request(context, member, Action.DRAIN)
    web.write_tags(web.tags | {tags.LEAVING: format_records(forced)})
    web.run(3)
    assert web.names("drain") == [vm(1)]
