"""Stories about a VM that a person has drained, and the work that follows on it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from controller.core.disruption.disruption_records import format_records
from controller.core.disruption.power import records_before_request
from controller.core.model import tag_values, tags
from controller.core.plan import observe_context
from controller.engine.actions.table import ActionName
from controller.spec.values import Action
from providers.base import Health, PowerOperation, Priority
from providers.errors import Transient
from providers.simulated.world import backend_pools
from providers.simulated.world.scenario import BadTemplate
from tests.features.cost.priced import PricedFleet
from tests.features.lifecycle.test_lifecycle_cases_drains import FailingPool
from tests.features.lifecycle.test_lifecycle_slot_losses import command
from tests.features.lifecycle.test_promises import Web
from tests.harness.running_fleet import NEW, quick, vm
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow


def _drained_by_person(name: str, minutes: int = 2, **spec: Any) -> Web:
    """Return a fleet eight minutes after a person has asked to drain a VM. ``minutes`` is the timeout of drains."""
    web = Web(drain={"timeoutMinutes": minutes}, **spec)
    web.missing = 1
    web.ask(name, action=Action.DRAIN)
    web.run(8)
    web.missing = 0
    return web


def _waiting_for_drained_voter() -> Web:
    """Return three voters, of which the first is drained. The majority keeps the second beside its successor."""
    web = _drained_by_person(vm(1), quorum={})
    web.ask(vm(2))
    web.until(lambda: web.stalled == "Quorum")
    return web


def test_drained_voter_is_replaced_first() -> None:
    """The replacement of a drained voter does not wait for another one that waits for its vote."""
    web = _waiting_for_drained_voter()
    web.ask(vm(1))
    web.converge()
    assert list(dict.fromkeys(web.names("delete"))) == [vm(1), vm(2)]
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_drained_voter_can_be_restarted() -> None:
    """A drained voter is restarted on request while another one has the budget, and stays drained."""
    web = _waiting_for_drained_voter()
    web.ask(vm(1), action=Action.RESTART)
    web.run(20)
    assert web.kinds(vm(1)) == ["drain", "restart"]


def test_drained_voter_keeps_the_surge() -> None:
    """A drained voter stays for as long as its zone refuses its successors, although another is to be replaced too."""
    web = _drained_by_person(vm(1), minutes=15, quorum={})
    web.fill(web.vms[vm(1)].zone, minutes=100)
    web.ask(vm(1), vm(2))
    web.run(95)
    assert (web.stalled, web.kinds(vm(1))) == ("Promise", ["drain"])
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_scale_in_beside_a_drained_voter() -> None:
    """A zone keeps a voter if one of its two is named in a scale-in, and the other is drained and to be replaced."""
    web = _drained_by_person(vm(1), replicas=5, quorum={})
    web.ask(vm(1))
    web.edit(replicas=3, scaleIn={"remove": [vm(4)]})
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}
    assert web.vms.keys().isdisjoint({vm(1), vm(4)})


def test_drained_voter_awaits_its_move() -> None:
    """In a scale-in, a drained voter that is to be replaced stays while its zone is full and has no other."""
    web = _drained_by_person(vm(3), replicas=5, quorum={})
    web.fill(web.vms[vm(3)].zone, minutes=30)
    web.ask(vm(3))
    web.edit(replicas=3)
    web.run(28)
    assert (web.stalled, web.kinds(vm(3))) == ("Promise", ["drain"])
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def _drained_in_base(before: int = 5, after: int = 4, base: int = 2, **spec: Any) -> Web:
    """Return a Spot fleet that is to shrink, and to replace a Regular VM that a person has drained."""
    spot = {"evictionPolicy": "Delete", "baseRegular": base}
    web = _drained_by_person(vm(1), replicas=before, spot=spot, **spec)
    assert web.vms[vm(1)].priority is Priority.REGULAR
    web.ask(vm(1))
    web.edit(replicas=after)
    return web


def _regular(web: Web) -> int:
    return sum(found.priority is Priority.REGULAR for found in web.vms.values())


@pytest.mark.parametrize(("before", "after", "base"), [(5, 4, 2), (2, 1, 1), (6, 3, 1)])
def test_drained_vm_keeps_base_regular(before: int, after: int, base: int) -> None:
    """A drained Regular VM gets a Regular successor, and then the surplus Spot VMs go."""
    web = _drained_in_base(before, after, base)
    web.converge()
    assert (len(web.vms), _regular(web), len(web.sent("create"))) == (after, base, 1)
    assert vm(1) not in web.vms


def test_drained_vm_awaits_regular_successor() -> None:
    """A drained VM of the Regular base stays for as long as its successor is refused."""
    web = _drained_in_base()
    web.fill("1", "2", "3", minutes=60)
    web.run(55)
    assert (web.stalled, web.kinds(vm(1))) == ("Promise", ["drain"])
    web.converge()
    assert (len(web.vms), _regular(web)) == (4, 2)


@pytest.mark.parametrize("is_off", [False, True])
def test_drained_vm_of_the_base_goes_down(*, is_off: bool) -> None:
    """The guard accepts the successor of a drained VM that has stopped working since it was marked."""
    web = _drained_in_base()
    web.one_pass()
    if is_off:
        web.by_hand(vm(1), PowerOperation.DEALLOCATE)
    else:
        web.region.make_unhealthy(vm(1))
    web.converge()
    assert (len(web.vms), _regular(web)) == (4, 2)


def test_two_drained_vms_of_the_base() -> None:
    """Two drained Regular VMs are replaced in turn, although the floor keeps two surplus Spot VMs."""
    web = _drained_by_person(vm(1), replicas=6, spot={"evictionPolicy": "Delete", "baseRegular": 2})
    web.missing = 2
    web.ask(vm(2), action=Action.DRAIN)
    web.run(8)
    web.ask(vm(1), vm(2))
    web.edit(replicas=4)
    web.missing = 0
    web.converge()
    assert (len(web.vms), _regular(web), len(web.sent("create"))) == (4, 2, 2)


def test_drained_vm_of_base_at_cost_limit() -> None:
    """A cost limit that the smaller fleet meets exactly does not block the Regular successor."""
    spot = {"evictionPolicy": "Delete", "baseRegular": 2}
    web = PricedFleet(100, replicas=5, spot=spot, drain={"timeoutMinutes": 2})
    web.ceiling = lambda: 6
    web.missing = 1
    web.ask(vm(1), action=Action.DRAIN)
    web.run(8)
    web.ask(vm(1))
    web.edit(replicas=4)
    web.limit(2.5)
    web.missing = 0
    web.converge()
    assert sorted(found.priority for found in web.vms.values()) == ["Regular"] * 2 + ["Spot"] * 2


def test_drained_vm_awaits_the_approval() -> None:
    """The replacement of a drained VM carries out no part of a large scale-in that is not approved."""
    web = _drained_by_person(vm(1), replicas=15)
    web.ask(vm(1))
    web.edit(replicas=4)
    web.run(30)
    assert (web.stalled, web.names("delete")) == ("ApprovalNeeded", [])


@pytest.mark.parametrize(
    "edit", [{"image": NEW}, {"operations": [{"id": "move", "do": "Redeploy", "members": "all"}]}]
)
def test_restart_exposes_to_no_other_work(edit: dict[str, Any]) -> None:
    """Rollouts and operations pass over a drained VM, also at the end of its restart."""
    web = _drained_by_person(vm(1), update=quick())
    web.missing = 1
    web.edit(**edit)
    web.run(40)
    web.ask(vm(1), action=Action.RESTART)
    web.run(40)
    assert web.kinds(vm(1)) == ["drain", "restart"]


def test_restart_exposes_to_no_repair() -> None:
    """A drained VM that its restart has not cured is not replaced."""
    web = _drained_by_person(vm(1), repair={"actions": ["Replace"]})
    web.ask(vm(1), action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.run(1)
    set_health(web, vm(1), Health.UNHEALTHY)
    web.run(90)
    assert web.kinds(vm(1)) == ["drain", "restart"]


def test_waiting_drain_outlasts_a_restart() -> None:
    """A drain that waits for the floor still holds after a restart that was requested meanwhile."""
    web = Web(update=quick(), drain={"timeoutMinutes": 2})
    web.missing = 1
    set_health(web, vm(2), Health.UNHEALTHY)
    for action in (Action.DRAIN, Action.RESTART):
        web.ask(vm(1), action=action)
        web.run(3)
    assert web.kinds(vm(1)) == []
    set_health(web, vm(2), Health.HEALTHY)
    web.edit(NEW)
    web.run(60)
    assert web.kinds(vm(1)) == ["drain", "restart"]


def _with_waiting_drain(**spec: Any) -> Web:
    """Return a fleet in which the drain of the first VM waits, because the second may not serve."""
    web = Web(drain={"timeoutMinutes": 2}, **spec)
    web.missing = 1
    set_health(web, vm(2), Health.UNKNOWN)
    web.ask(vm(1), action=Action.DRAIN)
    web.run(3)
    return web


def test_waiting_drain_stops_no_replacement() -> None:
    """A VM whose drain waits for one in doubt counts as running, so that one can be replaced first."""
    web = _with_waiting_drain(replicas=2, update=quick(maxSurge=0, maxUnavailable=1))
    web.missing = 0
    web.ask(vm(1), vm(2))
    web.converge()
    assert list(dict.fromkeys(web.names("delete"))) == [vm(2), vm(1)]


def test_drained_victim_is_no_stall() -> None:
    """A drained VM needs no person if a scale-in deletes it when a suspension ends."""
    web = _drained_by_person(vm(1), replicas=4)
    suspension = {"process": "delete", "owner": "ops", "reason": "audit"}
    web.edit(replicas=3, suspend=[suspension | {"until": "2026-11-21T12:40:00Z"}])
    web.run(20)
    assert web.stalled is None
    web.converge()
    assert vm(1) not in web.vms


def test_waiting_drain_keeps_its_vote() -> None:
    """A voter in doubt is replaced first, with the vote of another whose drain waits for it."""
    web = _with_waiting_drain(quorum={})
    web.ask(vm(1), vm(2))
    web.converge()
    assert list(dict.fromkeys(web.names("delete"))) == [vm(2), vm(1)]


def test_forced_drain_gets_its_time() -> None:
    """The time of a drain that has waited long does not begin before a person forces it."""
    web = _with_waiting_drain()
    web.ask(vm(1), action=Action.RESTART)
    web.run(20)
    now = web.region.clock.now
    context = observe_context(web.fleet, web.last.observed, web.memory, now)
    forced = records_before_request(context, context.observed.owned[0], Action.DRAIN)
    web.write_tags(web.tags | {tags.LEAVING: format_records(forced)})
    web.missing = 2
    web.until(lambda: web.sent("drain"), minutes=3)
    assert web.disruption_records[vm(1)].drained_at >= now


def test_zone_outlasts_a_rollback() -> None:
    """If the successors of a drained VM fail, that of another VM does not stay in their place after the rollback."""
    web = _drained_by_person(vm(3), update=quick(maxSurge=2))
    web.region.add(BadTemplate(image=NEW))
    web.ask(vm(3))
    web.edit(NEW)
    web.run(90)
    assert (web.stalled, web.zones) == ("RolledBack", {"1": 1, "2": 1, "3": 1})


def test_waiting_drain_has_the_surge() -> None:
    """A VM in doubt is replaced although the surge is a silent successor, for which a drain waits."""
    web = _with_waiting_drain(update=quick(maxSurge=1))
    web.ask(vm(1))
    web.until(lambda: web.sent("install"))
    set_health(web, vm(4), Health.UNKNOWN)
    web.ask(vm(2))
    web.until(lambda: vm(2) not in web.vms, 40)
    assert vm(1) in web.serving


def test_voter_in_doubt_keeps_its_zone() -> None:
    """A voter in doubt whose zone is full does not go for the successor of another, whose drain waits."""
    web = _with_waiting_drain(quorum={})
    web.fill(web.vms[vm(2)].zone)
    for name in (vm(1), vm(2)):
        web.ask(name)
        web.run(8)
    assert web.kinds(vm(2)) == []


@pytest.mark.parametrize("spec", [{"quorum": {}}, {"update": quick(maxSurge=0, maxUnavailable=1)}])
def test_two_waiting_drains_take_turns(spec: dict[str, Any]) -> None:
    """Two VMs whose replacement is requested before their drain begins do not wait for each other."""
    web = Web(drain={"timeoutMinutes": 2}, **spec)
    web.missing = 1
    web.ask(vm(1), vm(2), action=Action.DRAIN)
    web.ask(vm(1), vm(2))
    web.converge()
    assert web.vms.keys().isdisjoint({vm(1), vm(2)})


def test_waiting_drain_counts_as_serving() -> None:
    """A scale-in deletes the VM in doubt, because the other serves while its drain and restart wait."""
    web = _with_waiting_drain(replicas=2)
    web.ask(vm(1), action=Action.RESTART)
    web.edit(replicas=1)
    web.run(20)
    assert web.vms.keys() == web.serving == {vm(1)}


def test_recorded_drain_waits_again() -> None:
    """If another VM fails just after the commands, a VM counts as ready until that one is back, and is then drained for good."""
    web = Web(update=quick(), drain={"timeoutMinutes": 2})
    _drain_then(web, Action.RESTART)
    set_health(web, vm(2), Health.UNHEALTHY)
    web.run(10)
    assert (web.kinds(vm(1)), web.last.status.ready) == ([], 2)
    set_health(web, vm(2), Health.HEALTHY)
    web.run(30)
    assert web.kinds(vm(1)) == ["drain", "restart"]


def _drain_then(web: Web, action: Action) -> None:
    """Record the drain of the first VM as the command does, and add a request before any pass."""
    seen = web.preview()
    context = observe_context(web.fleet, seen.observed, seen.memory, web.region.clock.now)
    records = records_before_request(context, context.observed.owned[0], Action.DRAIN)
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, format_records(records)))
    web.ask(vm(1), action=action)
    web.missing = 1


def test_blocked_request_stops_no_drain() -> None:
    """A VM is drained although the replacement that was requested next is suspended, and a scale-in then takes that VM."""
    suspension = {"process": "create", "owner": "ops", "reason": "audit", "until": "2099-01-01"}
    web = Web(drain={"timeoutMinutes": 2})
    web.edit(suspend=[suspension])
    _drain_then(web, Action.REPLACE)
    web.run(10)
    assert web.kinds(vm(1)) == ["drain"]
    web.edit(replicas=2)
    web.run(10)
    assert web.vms.keys() == {vm(2), vm(3)}


def test_waiting_drain_undoes_no_other() -> None:
    """The drain of a replaced VM is not begun again because that of another VM has to wait."""
    web = Web(update=quick(), drain={"timeoutMinutes": 10})
    web.ask(vm(2))
    web.run(8)
    start = web.disruption_records[vm(2)].drained_at
    _drain_then(web, Action.RESTART)
    web.run(4)
    assert web.disruption_records[vm(2)].drained_at == start


def test_unread_pool_undoes_no_drain() -> None:
    """A VM that has just lost its connections stays drained if its backend pool cannot be read while another VM is down."""
    web = Web(drain={"timeoutMinutes": 2})
    web.lock(vm(1))
    _drain_then(web, Action.REPLACE)
    web.until(lambda: web.sent("drain"))
    set_health(web, vm(2), Health.UNHEALTHY)
    web.provider = FailingPool(web.provider, on_reading=Transient("Busy", "try again"))
    web.run(5)
    assert web.kinds(vm(1)) == ["drain"]


def test_recorded_drain_keeps_its_turn() -> None:
    """A drain before a waiting request and that of a rollout do not undo each other if the floor allows only one."""
    web = Web(update=quick(steps=[]), drain={"timeoutMinutes": 2})
    web.ask(vm(3))
    web.run(2)
    _drain_then(web, Action.REPLACE)
    set_health(web, vm(3), Health.UNHEALTHY)
    web.hold(vm(3))
    web.edit(NEW)
    web.run(15)
    assert web.kinds(vm(1))[:1] == ["drain"]


def test_forced_drain_outlasts_a_request() -> None:
    """A drain that is forced past the floor stops the connections, although a lock keeps the next request waiting."""
    web = Web(drain={"timeoutMinutes": 2})
    web.lock(vm(1))
    set_health(web, vm(2), Health.UNHEALTHY)
    _drain_then(web, Action.REPLACE)
    web.missing = 2
    web.run(5)
    assert web.kinds(vm(1)) == ["drain"]


def test_scale_in_prefers_a_waiting_drain() -> None:
    """Of two VMs that serve, a scale-in keeps the one that nobody wants drained."""
    web = _with_waiting_drain()
    web.edit(replicas=1)
    web.converge()
    assert web.vms.keys() == {vm(3)}


@pytest.mark.parametrize(
    ("action", "drain"), [(Action.DRAIN, None), (Action.RESTART, {"timeoutMinutes": 2})]
)
def test_request_awaits_a_vm_set_down(action: Action, drain: dict[str, int] | None) -> None:
    """A request stalls the fleet in each pass while somebody else keeps another VM out of the backend pool."""
    web = Web(update=quick(), drain=drain)
    web.skip(70)
    (pool,) = backend_pools.pools_of(web.region.world, web.vms[vm(2)])
    backend_pools.set_down(web.region.world, web.vms[vm(2)], pool, is_down=True)
    web.ask(vm(1), action=action)
    web.run(10)
    assert web.stalls_of_single_passes(3) == ["Availability"] * 3


def _fails_for_a_moment(web: Web) -> None:
    set_health(web, vm(4), Health.UNHEALTHY)
    web.run(2)
    set_health(web, vm(4), Health.HEALTHY)


def _is_held_for_a_while(web: Web) -> None:
    web.hold(vm(4))
    web.run(15)
    web.hold(vm(4), value=None)


def _is_drained_for_a_while(web: Web) -> None:
    web.missing = 1
    web.ask(vm(4), action=Action.DRAIN)
    web.run(10)
    command(web, ActionName.DRAIN, instance=vm(4), cancel=True)


@pytest.mark.parametrize(
    "to_helper",
    [
        lambda _: None,
        _fails_for_a_moment,
        _is_held_for_a_while,
        _is_drained_for_a_while,
        lambda web: web.ask(vm(4)),
    ],
    ids=["nothing", "unhealthy", "held", "drained", "replaced"],
)
def test_helper_leaves_vacancy_open(to_helper: Callable[[Web], None]) -> None:
    """The additional VM of a restart serves for a drained VM that is replaced, but only until the full zone of that VM has room."""
    web = Web(drain={"timeoutMinutes": 2}, update=quick(0, maxSurge=1))
    home = web.vms[vm(3)].zone
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.sent("restart"))
    web.fill(home, minutes=90)
    web.ask(vm(3), action=Action.DRAIN)
    web.until(lambda: vm(3) not in web.serving)
    web.ask(vm(3))
    web.run(20)
    to_helper(web)
    web.run(40)
    assert (web.serving, web.stalled) == ({vm(1), vm(2), vm(4)}, "Promise")
    web.until(lambda: web.new_process() or web.last.converged, 240)
    assert web.zones == {"1": 1, "2": 1, "3": 1}
