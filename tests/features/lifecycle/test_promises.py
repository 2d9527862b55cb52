"""Stories about the promises of a spec in replacements and scale-ins, and about new templates in zones with unhealthy VMs."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.hooks import HookResult
from controller.core.model.serials import serial_of
from controller.core.placement.vacated import read_vacated
from controller.spec.values import Action
from providers.base import Health, PowerOperation, Priority, TagChange
from providers.simulated.world.lifecycle import Phase
from providers.simulated.world.records import Problem
from providers.simulated.world.scenario import (
    BadTemplate,
    Call,
    CallFailure,
    CallFault,
    CapacityLimit,
    HealthFault,
    TemplateOutcome,
)
from tests.harness.running_fleet import NEW, OLD, RunningFleet, pools, quick, template, vm
from tests.harness.scaling_fleet import ScalingFleet
from tests.harness.tangled_fleet import set_health

pytestmark = pytest.mark.slow

EVEN = {"1": 2, "2": 2, "3": 2}
TWO_SIZES = ["Standard_D2s_v5", "Standard_D2as_v5"]
TWO_AT_ONCE = quick(maxSurge=1, maxUnavailable=1, steps=[])
WITH_FALLBACK = {"evictionPolicy": "Delete", "fallbackToRegular": True}
TWO_ZONES, THREE_ZONES = {"zones": ["1", "2"]}, {"zones": ["1", "2", "3"]}


class Web(RunningFleet):
    """A fleet whose zones can run out of capacity, and which may have more VMs than its replicas."""

    def ceiling(self) -> int:
        """How many VMs may run."""
        return 3 * super().ceiling()

    def fill(self, *zones: str, room: int = 0, minutes: float = 6000) -> None:
        """Leave some zones capacity for only so many VMs, from now on."""
        now = self.region.clock.elapsed
        limits = (CapacityLimit(room, zone, since=now, until=now + 60 * minutes) for zone in zones)
        self.scenario(capacity=tuple(limits))

    @property
    def fullest(self) -> int:
        """The most VMs that were ever running in one zone after a pass."""
        return max(max(done.zones.values()) for done in self.passes)


@pytest.mark.parametrize(
    "spec",
    [
        {"replicas": 6, "update": quick()},
        {"replicas": 6, "update": quick(maxSurge=3)},
        {**pools(a=3, b=3), "update": quick()},
    ],
)
def test_rollout_does_not_crowd_one_zone(spec: Any) -> None:
    """With spare capacity only in zone 2, a fleet of 2/2/2 is updated there, waits elsewhere, and ends when there is room."""
    web = Web(**spec)
    web.fill("1", "3", room=2, minutes=60)
    web.edit(**(pools(NEW, a=3, b=3) if "pools" in spec else {"image": NEW}))
    web.run(55)
    assert {request.zone for request in web.sent("delete") if request.name <= vm(6)} == {"2"}
    assert web.images[OLD] == 4
    web.converge(180)
    assert (web.zones, web.images) == (EVEN, {NEW: 6})


@pytest.mark.parametrize("update", [{"maxSurge": 0}, {"maxSurge": 1}])
@pytest.mark.parametrize("room", [0, 2])
def test_late_successor_is_not_relaxed(update: Any, room: int) -> None:
    """With maxUnavailable, each successor returns to a zone that lacks a VM, also if every pass is made by a new process."""
    web = Web(replicas=6, update=quick(maxUnavailable=1, **update))
    web.fill("1", "3", room=room, minutes=30)
    web.edit(NEW)
    web.until(lambda: web.new_process() or web.last.converged, 240)
    assert (web.zones, web.images) == (EVEN, {NEW: 6})
    assert web.fullest <= 3
    assert tags.VACATED not in web.tags


def test_vacated_place_in_a_full_zone() -> None:
    """Without a surge, a full zone costs one VM and no more; the fleet says so, and the remedy that it names ends the wait."""
    web = Web(replicas=6, update=quick(maxUnavailable=1, maxSurge=0))
    web.fill("1", "2", "3")
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    (full,) = {request.zone for request in web.sent("delete")}
    web.fill(full)
    web.run(90)
    assert (len(web.serving), web.stalled, "placement.exclude" in web.said) == (5, "Promise", True)
    web.edit(placement={**THREE_ZONES, "exclude": [full]})
    web.converge()
    assert web.images == {NEW: 6}


def test_late_deletion_leaves_a_vacated_place() -> None:
    """If a deletion without an answer arrives after its zone has refused the successor, the successor still waits for that zone."""
    web = Web(update=quick(maxUnavailable=1, maxSurge=1))
    web.edit(NEW)
    first = web.one_pass().plan.disruptions
    (marked,) = (work.instance for work in first if work.stage == "Marked")
    zone = web.vms[marked].zone
    web.fill(zone, minutes=60)
    web.scenario(failures=(CallFault(Call.DELETE, CallFailure.OUTCOME_UNKNOWN),))
    web.run(3)
    web.region.delete_one(web.fleet.ref, marked)
    web.converge(180)
    assert (web.zones, web.images) == ({"1": 1, "2": 1, "3": 1}, {NEW: 3})


def test_additional_vm_fills_no_vacated_place() -> None:
    """While a deleted VM has no successor, a restart gets no additional VM, which would stay in that place."""
    web = Web(replicas=6, update=quick(maxUnavailable=1, maxSurge=1))
    web.ask(vm(1))
    web.fill("1", "2", "3")
    web.until(lambda: web.sent("delete"))
    web.fill(web.sent("delete")[0].zone, minutes=20)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(2)]}])
    web.converge(180)
    assert web.zones == EVEN


def test_restart_yields_to_a_vacated_place() -> None:
    """A silent VM whose restart gets no additional VM leaves its turn to the replacement of the silent successor in a vacated place."""
    unbalanced = {"network": template()["network"] | {"loadBalancerBackendPools": []}}
    web = Web(
        replicas=6, template=template(**unbalanced), update=quick(maxUnavailable=1, maxSurge=0)
    )
    web.missing = 3
    web.edit(template=template(NEW, **unbalanced))
    web.until(lambda: web.sent("create"))
    web.command("pause")
    successor, restarted = max(web.vms), min(web.vms)
    web.skip(3)
    for name in (successor, restarted):
        set_health(web, name, Health.UNKNOWN)
    web.edit(update=quick(maxUnavailable=0, maxSurge=1))
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [restarted]}])
    web.run(3)
    assert (tags.VACATED in web.tags, list(web.disruption_records)) == (True, [restarted])
    web.command("undo")
    web.command("resume")
    web.until(lambda: successor not in web.vms, 60)


def test_place_is_vacant_until_successor_works() -> None:
    """While the successor of a deleted VM has never worked, a restart gets no additional VM, which would stay if that one is deleted."""
    web = Web(update=quick(maxUnavailable=1, maxSurge=1))
    web.missing = 1
    web.fill("1", "2", "3")
    web.ask(vm(1))
    web.until(lambda: web.sent("delete"))
    web.fill()
    web.until(lambda: vm(1) not in web.vms and len(web.vms) == 3)
    successor = max(web.vms)
    web.region.make_unhealthy(successor)
    web.run(5)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(2)]}])
    web.run(20)
    web.ask(successor)
    web.converge(180)
    assert web.zones == Counter("123")


def test_additional_vm_that_has_stayed() -> None:
    """An additional VM that has got a place of its own is no longer the first to go in a scale-in."""
    web = Web(replicas=4, update=quick())
    (crowded, _), (scarce, _), _ = web.zones.most_common()
    original = min(name for name, one in web.vms.items() if one.zone == scarce)
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [original]}])
    web.until(lambda: web.sent("create"))
    web.edit(replicas=5, operations=None)
    web.converge()
    web.run(5)
    assert (web.zones[scarce], web.zones[crowded]) == (2, 2)
    web.edit(replicas=4)
    web.converge()
    assert vm(5) in web.vms


def test_refused_untagging_waits() -> None:
    """If Azure refuses to untag an additional VM that stays, the request is not repeated in each pass."""
    web = Web(update=quick())
    web.edit(operations=[{"id": "kernel", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: vm(4) in web.serving)
    web.scenario(failures=(CallFault(Call.OPERATE, CallFailure.FORBIDDEN, 99, instance=vm(4)),))
    web.edit(replicas=4, operations=None)
    web.run(8)
    assert sum(bool(done.report.error_messages) for done in web.passes) == 1


def test_slot_returns_to_its_zone() -> None:
    """A slot without disks waits for capacity in its own zone, although its next VM could be created in another."""
    web = Web(identity={"keep": ["address"]}, update=quick())
    web.missing = 1
    web.fill("2", minutes=30)
    web.edit(NEW)
    web.converge(200)
    assert (web.zones, web.images) == (Counter("123"), {NEW: 3})


def test_no_vm_tries_a_full_zone() -> None:
    """Without a surge, a VM is not deleted while the only zone for its successor has refused the last VM; the wait has an end."""
    web = Web(update=quick(0, maxSurge=0, maxUnavailable=1))
    web.fill(web.vms[vm(1)].zone, room=1)
    web.edit(replicas=6)
    web.run(8)
    web.edit(replicas=3)
    web.run(8)
    assert (len(web.vms), len(web.memory.half_open)) == (3, 1)
    web.ask(vm(1))
    web.run(5)
    (work,) = web.plan.disruptions
    assert (vm(1) in web.serving, work.waits.reason) == (True, "Promise")
    assert "another attempt only after an hour" in work.waits.detail
    web.skip((work.waits.until - web.region.clock.now).total_seconds() / 60)
    web.until(lambda: vm(1) not in web.vms, 5)


def test_voter_in_full_zone_is_kept() -> None:
    """The wait for a full zone is reported as stalled, and the remedy that it names ends it."""
    web = Web(quorum={}, update=quick())
    web.fill("2")
    web.edit(NEW)
    web.run(120)
    assert [found.zone for found in web.vms.values() if found.image_version == OLD] == ["2"]
    web.until(lambda: web.stalled == "Promise", 60)
    assert "placement.exclude" in web.said
    web.edit(placement={**THREE_ZONES, "exclude": ["2"]})
    web.converge()
    assert web.images == {NEW: 3}


def test_successor_may_move_within_max_skew() -> None:
    """With maxSkew 2, one VM of a full zone is replaced in another zone, and the second is kept."""
    web = Web(replicas=6, update=quick(), placement={**THREE_ZONES, "maxSkew": 2})
    web.fill("2")
    web.edit(NEW)
    web.run(60)
    assert (web.zones["2"], web.images[OLD]) == (1, 1)


def test_guard_refuses_a_weaker_spread() -> None:
    """A plan that is right for maxSkew 2 breaks a rule of the guard if the spec allows only 1."""
    web = Web(replicas=6, update=quick(), placement={**THREE_ZONES, "maxSkew": 2})
    web.fill("2")
    web.edit(NEW)
    web.until(
        lambda: any(request.zone == "2" and request.name <= vm(6) for request in web.sent("delete"))
    )
    web.edit(placement=THREE_ZONES)
    (violation,) = guard.check(web.fleet, web.last.observed, web.plan, web.last.ended_at)
    assert "weakens the spread" in violation


def test_guard_counts_a_kept_vm() -> None:
    """If only one of two VMs may move to the same zone, the guard lets it go in the pass that withdraws the other's replacement."""
    placement = {**THREE_ZONES, "maxSkew": 2}
    web = Web(
        replicas=5, update=quick(maxSurge=2), placement=placement, drain={"timeoutMinutes": 20}
    )
    fullest = [web.vms[vm(1)].zone, web.vms[vm(2)].zone]
    web.edit(placement={**placement, "exclude": fullest})
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.ask(vm(2))
    web.until(lambda: vm(7) in web.serving)
    web.skip(30)
    web.fill(*fullest)
    web.edit(placement=THREE_ZONES)
    web.run(60)
    assert web.vms.keys() & {vm(1), vm(2)} == {vm(2)}
    assert sorted(Counter(web.vms[name].zone for name in web.serving).values()) == [1, 2, 2]


def test_guard_counts_an_undrained_vm() -> None:
    """A VM may move to another zone while the drain of a second one, whose replacement was cancelled, is being undone."""
    placement = {**THREE_ZONES, "maxSkew": 2}
    web = Web(
        replicas=5, update=quick(maxSurge=2), placement=placement, drain={"timeoutMinutes": 20}
    )
    web.edit(placement={**placement, "exclude": [web.vms[vm(1)].zone, web.vms[vm(2)].zone]})
    web.ask(vm(1))
    web.until(lambda: web.sent("drain"))
    web.ask(vm(2))
    web.until(lambda: vm(7) in web.serving)
    web.skip(30)
    # The third VM takes over the surplus successor, so no scale-in interferes.
    records = f"{web.disruption_records[vm(1)].text} 2c- 3a"
    web.write_tags({**web.tags, tags.LEAVING: records})
    web.edit(placement=THREE_ZONES)
    web.one_pass()
    assert web.names("delete") == [vm(1)]


def test_guard_keeps_quorum_in_scale_in() -> None:
    """A plan that empties a zone breaks a rule of the guard if the VMs are voters."""
    web = Web(replicas=4)
    alone = [name for name, found in web.vms.items() if web.zones[found.zone] == 1]
    web.edit(replicas=3, scaleIn={"remove": alone[:1]})
    seen = web.preview()
    web.edit(scaleIn=None, quorum={})
    (violation,) = guard.check(web.fleet, seen.observed, seen.plan, seen.ended_at)
    assert "the loss of one zone would leave 1" in violation


def test_broken_vm_is_replaced_anywhere() -> None:
    """Repair is not voluntary, so its new VM leaves a full zone."""
    web = Web(replicas=6, repair={"actions": ["Replace"], "graceMinutes": 2})
    broken = next(name for name, found in web.vms.items() if found.zone == "2")
    web.fill("2")
    web.region.make_unhealthy(broken)
    web.until(lambda: broken not in web.vms and len(web.serving) == 6)
    assert web.zones["2"] == 1


@pytest.mark.parametrize("edit", [{}, {"image": NEW}])
def test_scale_in_moves_vms_first(edit: Any) -> None:
    """After a third zone is added, 6/6/0 becomes 3/3/3, and six VMs would survive the loss of a zone all the time."""
    web = Web(replicas=6, spare="Zone", placement=TWO_ZONES, update=quick())
    web.edit(placement=THREE_ZONES, **edit)
    web.converge(180)
    assert web.zones == {"1": 3, "2": 3, "3": 3}
    assert all(done.zones.total() - max(done.zones.values()) >= 6 for done in web.passes)
    conditions = (found for done in web.passes for found in done.report.status.conditions)
    assert not any(found.type == "Stalled" and found.status == "True" for found in conditions)


def test_moves_that_fail_are_reported() -> None:
    """If each VM that a scale-in creates first turns unhealthy, the attempts are counted and end in a stall."""
    repair = {"graceMinutes": 1, "actions": ["Replace"]}
    web = Web(replicas=5, quorum={}, placement=TWO_ZONES, repair=repair)
    web.region.add(HealthFault(zone="3"))
    web.edit(replicas=3, placement=THREE_ZONES)
    for _ in range(4):
        web.run(15)
        web.skip(50)
    web.until(lambda: web.stalled == "NoProgress", 30)


def test_slow_repair_of_moves_is_reported() -> None:
    """The vain moves of a scale-in end in a stall also if repair takes more than two hours to replace a VM."""
    web = Web(replicas=5, quorum={}, placement=TWO_ZONES, repair={"graceMinutes": 45})
    web.region.add(HealthFault(zone="3"))
    web.edit(replicas=3, placement=THREE_ZONES)
    stalls = set()
    for _ in range(48):
        web.run(4)
        stalls.add(web.stalled)
        web.skip(11)
    assert "NoProgress" in stalls


def test_scale_in_waits_for_needed_zone() -> None:
    """Five voters in two zones become three only when the third zone has capacity for one."""
    web = Web(replicas=5, quorum={}, placement=TWO_ZONES)
    web.fill("3", minutes=30)
    web.edit(replicas=3, placement=THREE_ZONES)
    web.until(lambda: web.stalled == "Promise", 25)
    assert len(web.serving) == 4
    assert "give zone 3 up" in web.said
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}


@pytest.mark.parametrize("order", ["ab", "ba"])
def test_voter_moves_in_another_pool(order: str) -> None:
    """If the only voter of a zone is in a pool that shrinks to 0, the other pool gets one there before it goes."""
    web = Web(quorum={}, placement=TWO_ZONES, **pools(a=3))
    web.edit(placement=THREE_ZONES, **pools(**{name: {"a": 3, "b": 2}[name] for name in order}))
    web.converge()
    web.edit(**pools(**{name: {"a": 3, "b": 0}[name] for name in order}))
    web.forget()
    web.converge()
    assert (web.zones, len(web.sent("create"))) == (Counter("123"), 1)
    assert all(len(done.zones) == 3 for done in web.passes)


def test_removed_pool_keeps_the_quorum() -> None:
    """If the voters of a new pool have found one zone full, the removed pool keeps its voter there until one has moved."""
    web = Web(quorum={}, **pools(blue=3, green=0))
    web.fill("2", room=1, minutes=40)
    web.edit(**pools(blue=3, green=3))
    web.converge()
    web.edit(**pools(green=3))
    web.one_pass()
    web.approve()
    web.until(lambda: web.stalled == "Promise", 30)
    web.converge()
    assert (web.zones, web.serving_by_pool()["green"]) == (Counter("123"), 3)
    assert all(len(done.zones) == 3 for done in web.passes)


def test_scale_in_moves_only_needed_vms() -> None:
    """A scale-in from 3/3/0 to five VMs creates one in the empty zone, although the surge and that zone have room for two."""
    web = Web(replicas=3, spare="Zone", placement=TWO_ZONES, update=quick(maxSurge=3))
    web.edit(placement=THREE_ZONES)
    web.converge()
    assert (sorted(web.zones.values()), len(web.sent("create"))) == ([1, 2, 2], 1)


def test_restarted_vm_needs_no_move() -> None:
    """A scale-in from 4/2/2 to 2/2/2 creates no VM in the last zone just because one there is being restarted."""
    web = Web(replicas=8, spare="Zone", update=quick(maxSurge=2))
    first, second, third = ([name for name in web.vms if web.vms[name].zone == at] for at in "123")
    web.ask(first[0])
    web.edit(operations=[{"id": "once", "do": "Restart", "members": third[:1]}])
    web.until(lambda: len(web.disruption_records) == 2, 5)
    for name in (*second[2:], *third[2:]):
        web.region.delete_one(web.fleet.ref, name)
    web.edit(replicas=4)
    web.skip(15)
    web.converge(30)
    assert (web.zones, web.sent("create")) == (EVEN, [])


def test_lower_count_empties_no_zone() -> None:
    """If the count falls while VMs wait for successors that a full zone cannot get, the VMs that go leave the zones even."""
    web = Web(replicas=6, update=quick(maxSurge="100%", steps=[]))
    web.fill("1", "2", "3")
    web.edit(NEW)
    web.until(lambda: len(web.disruption_records) > 1)
    web.edit(replicas=3)
    web.until(lambda: len(web.serving) == 3, 20)
    assert Counter(web.vms[name].zone for name in web.serving) == Counter("123")


@pytest.mark.parametrize("drain", [None, {"timeoutMinutes": 1}], ids=["plain", "drained"])
def test_scale_in_waits_for_a_restart(drain: Any) -> None:
    """The only VM of a zone is not deleted for being in the middle of a restart."""
    web = Web(replicas=4, drain=drain)
    web.missing = 1
    alone = next(name for name, found in web.vms.items() if web.zones[found.zone] == 1)
    web.ask(alone, action=Action.RESTART)
    web.until(lambda: web.sent("restart"))
    web.edit(replicas=3)
    web.converge(15)
    assert web.zones == Counter("123")


def test_new_template_reaches_a_suspect_zone() -> None:
    """If the unhealthy VMs of one zone are cured by a new image, one VM tries it and the others follow."""
    web = Web(replicas=9, update=quick(), repair={"graceMinutes": 2})
    for name in [name for name, found in web.vms.items() if found.zone == "2"]:
        web.region.make_unhealthy(name)
    web.run(5)
    web.edit(NEW)
    web.converge(180)
    assert (web.images, web.zones) == ({NEW: 9}, {"1": 3, "2": 3, "3": 3})


@pytest.mark.parametrize("replicas", [6, 9])
def test_one_vm_tries_a_failed_zone(replicas: int) -> None:
    """If the new VM in a suspect zone is unhealthy, too, it is replaced in another zone and no other VM is deleted."""
    web = Web(replicas=replicas, update=quick(), repair={"graceMinutes": 2})
    web.region.make_unhealthy(zone="2")
    web.run(5)
    web.edit(NEW)
    web.run(60)
    assert [request.zone == "2" for request in web.sent("create")] == [True, False]
    assert [name > vm(replicas) for name in web.names("delete")] == [False, True]
    assert "RolledBack" not in web.states


@pytest.mark.parametrize(
    "spec",
    [
        {"update": quick()},
        {"update": quick(), "replicas": 6},
        {"update": quick(), "quorum": {}},
        {"update": quick(maxSurge=0, maxUnavailable=1)},
    ],
)
def test_unhealthy_zone_causes_no_rollback(spec: Any) -> None:
    """A new VM that fails in a zone whose old VMs are unhealthy is tried in another zone, and the rollout ends."""
    web = Web(**spec)
    web.missing = 2
    web.region.make_unhealthy(zone="2", seconds=5400)
    web.run(12)
    web.edit(NEW)
    web.converge(360)
    assert "RolledBack" not in web.states
    assert set(web.images) == {NEW}


def test_vacated_place_yields_to_second_try() -> None:
    """If a zone fails after a VM there was deleted first, its successor is tried in another zone."""
    web = Web(replicas=6, update=quick(maxSurge=0, maxUnavailable=1))
    web.missing = 2
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    (deletion,) = web.sent("delete")
    web.region.make_unhealthy(zone=deletion.zone)
    web.run(40)
    assert [request.zone == deletion.zone for request in web.sent("create")[:2]] == [True, False]


def test_rollout_continues_when_its_zone_recovers() -> None:
    """Successors that fail in an unhealthy zone are few, and do not make the rollout wait for longer than the outage lasts."""
    web = Web(replicas=6, update=quick(maxSurge=0, maxUnavailable=1))
    web.missing = 2
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.region.make_unhealthy(zone=web.sent("delete")[0].zone, seconds=90 * 60)
    web.run(85)
    assert (web.stalled, len(web.sent("create"))) == ("NoProgress", 6)
    web.converge(30)
    assert (web.images, web.zones) == ({NEW: 6}, EVEN)


def test_proven_template_keeps_a_vacated_place() -> None:
    """Once new VMs serve, a successor waits for its zone through an outage, so that the spare zone holds afterwards."""
    web = Web(replicas=4, spare="Zone", update=quick(maxSurge=0, maxUnavailable=1))
    web.missing = 2
    web.edit(NEW)
    web.until(lambda: len(web.sent("delete")) == 5)
    web.region.make_unhealthy(zone=web.sent("delete")[-1].zone, seconds=3000)
    web.converge(300)
    assert web.zones == EVEN


def test_bad_template_fails_its_second_try() -> None:
    """The second try is made in another zone, and its failure counts."""
    web = Web(update=quick())
    web.missing = 1
    web.region.make_unhealthy(vm(2))
    web.run(12)
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.settle("RolledBack", 180)
    assert len({request.zone for request in web.sent("create")[:2]}) == 2
    assert web.zones == Counter("123")


def test_no_move_while_creations_are_stopped() -> None:
    """A VM stays unmarked in an excluded zone if locked failures keep its substitute from being created."""
    web = Web()
    web.fill("1", "2", "3")
    web.edit(replicas=15)
    web.one_pass()
    for serial in range(4, 16):
        web.lock(vm(serial))
    web.scenario(capacity=())
    web.edit(replicas=3, rebalance={}, placement={**THREE_ZONES, "exclude": ["2"]})
    web.run(90)
    assert not any(done.disruption_records for done in web.passes)


def test_helpers_take_no_place_in_the_spread() -> None:
    """A VM that is replaced during an operation gets a successor that suits the fleet without the operation's helpers."""
    web = Web(replicas=5, update=quick(maxSurge=3), drain={"timeoutMinutes": 2})
    web.edit(operations=[{"id": "restart-1", "do": "Restart", "members": "all"}])
    web.one_pass()
    web.skip(1)
    web.ask(vm(4))
    web.converge(240)
    assert sorted(web.zones.values()) == [1, 2, 2]


def test_helper_does_not_empty_a_full_zone() -> None:
    """The helper of an operation does not take the place of a VM in another zone, which could get no new one."""
    web = Web(update=quick(maxSurge=1), drain={"timeoutMinutes": 2})
    web.fill("3")
    web.edit(operations=[{"id": "restart-1", "do": "Restart", "members": "all"}])
    web.run(3)
    web.ask(vm(3))
    web.run(20)
    assert vm(3) in web.vms


def test_successor_of_another_vm_frees_no_place() -> None:
    """A VM whose own successor has found no capacity is not deleted in exchange for the successor of one in another zone."""
    web = RunningFleet(
        sizes=["Standard_D2s_v5", "Standard_D2as_v5"],
        update={"maxSurge": "100%", "steps": [{"members": "50%", "bakeMinutes": 2}]},
    )
    web.scenario(capacity=(CapacityLimit(0, zone="1"),))
    web.edit(NEW)
    web.run(8)
    assert (web.images[NEW] > 0, vm(2) in web.serving) == (True, True)


def test_kept_vm_in_wrong_zone_stays_off() -> None:
    """A kept VM that once stood in for another is not started as its successor if that would weaken the spread."""
    three = {"minReplicas": 3, "maxReplicas": 3}
    web = ScalingFleet(autoscale=three, scaleIn={"how": "Deallocate"}, update=quick(maxSurge=2))
    web.scenario(capacity=(CapacityLimit(0, zone=web.vms[vm(1)].zone),))
    web.edit(operations=[{"id": "once", "do": "Restart", "members": [vm(1)]}])
    web.until(lambda: web.deallocated and web.last.converged)
    web.scenario(capacity=())
    web.skip(120)
    web.ask(vm(1))
    web.until(lambda: vm(1) not in web.vms, 30)
    assert {web.vms[name].zone for name in web.serving} == {"1", "2", "3"}


def test_broken_surplus_lowers_no_floor() -> None:
    """A surplus VM that never booted waits for no scale-in, and no VM that works is deleted as if it were missing."""
    steps = [{"members": "50%", "bakeMinutes": 0}]
    update = quick(maxSurge="100%", onFailure="Pause", steps=steps)
    web = Web(replicas=2, spare="Zone", update=update)
    web.region.add(BadTemplate(image="3.0.0", outcome=TemplateOutcome.PROVISIONING_FAILS))
    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.edit("3.0.0")
    web.until(lambda: web.rollout.state == "Paused")
    web.edit("4.0.0")
    web.converge()
    assert min(request.serving for request in web.sent("delete")) == 3


@pytest.mark.parametrize("is_full", [False, True], ids=["free", "full"])
def test_silent_voter_keeps_its_zone(is_full: bool) -> None:
    """In a scale-in with a rollout, the only voter of a zone reports no health. It stays until another one serves there."""
    web = Web(replicas=5, quorum={}, update=quick(0))
    web.skip(2000)
    alone, zone = next(
        (name, found.zone) for name, found in web.vms.items() if web.zones[found.zone] == 1
    )
    set_health(web, alone, Health.UNKNOWN)
    web.run(20)
    web.fill(*[str(zone)] * is_full)
    web.edit(NEW, replicas=3)
    if is_full:
        web.until(lambda: web.stalled, 60)
        web.fill()
    web.until(lambda: alone not in web.vms)
    assert zone in {web.vms[name].zone for name in web.serving}
    web.converge()
    assert min(request.serving for request in web.sent("delete")) == 3
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_failed_creation_keeps_no_spread() -> None:
    """A silent VM is kept beside a successor that breaks a lowered maxSkew, but not once Azure shows that its creation has failed."""
    placement, drain = {**THREE_ZONES, "maxSkew": 2}, {"timeoutMinutes": 10, "hooks": ["node"]}
    web = Web({"node": HookResult.PENDING}, placement=placement, update=quick(0), drain=drain)
    web.fill(str(web.vms[vm(1)].zone))
    web.ask(vm(1))
    web.until(lambda: vm(1) in web.disruption_records and web.disruption_records[vm(1)].drained_at)
    web.edit(placement=THREE_ZONES)
    web.hooks.scripts["node"] = HookResult.DONE
    set_health(web, vm(1), Health.UNKNOWN)
    web.until(lambda: web.stalled, 60)
    first, serving = web.vms[vm(1)], web.serving

    problem = Problem("OSProvisioningTimedOut", "", first.created_at + 60)
    web.region.world.begin(
        replace(first, problem=problem), Phase.DEGRADED, web.region.clock.elapsed
    )
    web.converge()

    assert (set(web.vms), len(serving)) == (serving, 3)


def _failed_beside_successor(health: Health) -> Web:
    """Return a fleet whose first VM has a failed creation and is being drained. Its zone is full, and its successor is elsewhere."""
    placement, drain = {**THREE_ZONES, "maxSkew": 2}, {"timeoutMinutes": 10, "hooks": ["node"]}
    web = Web({"node": HookResult.PENDING}, placement=placement, update=quick(0), drain=drain)
    web.fill(str(web.vms[vm(1)].zone))
    web.ask(vm(1))
    web.until(lambda: vm(1) in web.disruption_records and web.disruption_records[vm(1)].drained_at)
    first = web.vms[vm(1)]
    problem = Problem("VMExtensionProvisioningError", "", first.created_at + 60)
    web.region.world.begin(
        replace(first, problem=problem), Phase.DEGRADED, web.region.clock.elapsed
    )
    set_health(web, vm(1), health)
    return web


def test_reporting_failed_creation_keeps_spread() -> None:
    """A VM that passes its probe is kept for a lowered maxSkew, although an extension has failed at its creation."""
    web = _failed_beside_successor(Health.HEALTHY)
    web.edit(placement=THREE_ZONES)
    web.hooks.scripts["node"] = HookResult.DONE
    web.run(20)
    assert vm(1) in web.serving


def test_former_helper_frees_no_successor() -> None:
    """A successor that a scale-out has given its own place does not let the next one break maxSkew."""
    web = _failed_beside_successor(Health.UNKNOWN)
    web.missing = 1
    web.withdraw(vm(1))
    web.edit(replicas=4, placement=THREE_ZONES)
    web.ask(vm(1))
    web.hooks.scripts["node"] = HookResult.DONE
    web.run(20)
    assert (vm(1) in web.vms, len(web.zones)) == (True, 3)


def test_silent_voter_with_misplaced_successor() -> None:
    """A VM has a successor in another zone when it becomes a voter and falls silent. The fleet rests as stalled until it reports."""
    placement, drain = {**THREE_ZONES, "maxSkew": 2}, {"timeoutMinutes": 10, "hooks": ["node"]}
    web = Web(
        {"node": HookResult.PENDING}, replicas=3, placement=placement, update=quick(0), drain=drain
    )
    web.missing = 1
    web.skip(2000)
    web.fill(str(web.vms[vm(1)].zone))
    web.ask(vm(1))
    web.until(lambda: vm(1) in web.disruption_records and web.disruption_records[vm(1)].drained_at)
    web.edit(quorum={})
    web.hooks.scripts["node"] = HookResult.DONE
    set_health(web, vm(1), Health.UNKNOWN)
    web.until(lambda: web.stalled, 60)
    for _ in range(2):
        web.one_pass()
        assert (web.plan.leaving, web.plan.steps) == (None, ())
    web.fill()
    set_health(web, vm(1), Health.HEALTHY)
    web.converge(200)
    assert (vm(1) in web.vms, web.zones) == (False, {"1": 1, "2": 1, "3": 1})


@pytest.mark.parametrize("surplus", [(), (vm(5), vm(6))], ids=["exact", "held-surplus"])
def test_slots_wait_for_their_full_zone(surplus: tuple[str, ...]) -> None:
    """A slot without disks waits for its full zone, and no further VM there is deleted, also not while the zone is tried again."""
    update = quick(0, maxUnavailable=2)
    web = Web(replicas=4 + len(surplus), identity={"keep": ["address"]}, update=update)
    web.hold(*surplus)
    web.edit(replicas=4)
    others = set(web.vms) - {vm(1)}
    assert web.vms[vm(1)].zone == web.vms[vm(4)].zone
    web.fill(web.vms[vm(1)].zone)
    web.ask(vm(1))
    web.run(12)
    web.ask(vm(4))
    web.run(8)
    assert web.serving == others


def test_surplus_slot_stops_no_rollout() -> None:
    """While a hold keeps the VM of a surplus slot, the other slots get the new template."""
    web = Web(replicas=4, identity={}, update=quick(0))
    web.missing = 1
    web.hold(vm(4))
    web.edit(NEW, replicas=3)
    web.until(lambda: web.images == {NEW: 3, OLD: 1}, 20)


@pytest.mark.parametrize(
    "outcome", [TemplateOutcome.NEVER_HEALTHY, TemplateOutcome.PROVISIONING_FAILS]
)
def test_silent_voter_outlasts_a_bad_image(outcome: TemplateOutcome) -> None:
    """The only voter of a zone reports no health, and stays because the VMs that are created in its place fail."""
    web = Web(replicas=5, quorum={}, update=quick(0))
    web.skip(2000)
    alone = next(name for name, found in web.vms.items() if web.zones[found.zone] == 1)
    set_health(web, alone, Health.UNKNOWN)
    web.region.add(BadTemplate(image=NEW, outcome=outcome))
    web.skip(20)
    web.edit(NEW, replicas=3)
    web.until(lambda: web.rollout.is_rolled_back and NEW not in web.images, 60)
    assert alone in web.vms


def test_block_allows_a_successor_at_home() -> None:
    """With ``Block``, a VM of an uneven pool is replaced in its own zone if the emptiest one would make the fleet uneven."""
    web = Web(**pools(a=0, b=0), update=quick())
    for full, counts in (
        ("13", (2, 0)),
        ("12", (3, 0)),
        ("23", (3, 3)),
        ("13", (3, 4)),
        ("12", (3, 6)),
    ):
        web.fill(*full)
        web.edit(**pools(a=counts[0], b=counts[1]))
        web.converge()
        web.skip(120)
    web.fill()
    web.edit(placement={**THREE_ZONES, "whenUnsatisfiable": "Block"})
    old = next(name for name, found in web.vms.items() if found.zone == "2")
    web.ask(old)
    web.until(lambda: old not in web.vms, 15)
    assert web.zones == {"1": 3, "2": 3, "3": 3}


def test_stall_outlasts_each_attempt() -> None:
    """A fleet whose vacated place stays full is stalled also while that is tried again, until a creation succeeds."""
    web = Web(replicas=6, update=quick(maxUnavailable=1, maxSurge=1))
    web.ask(vm(1))
    web.fill("1", "2", "3")
    web.until(lambda: web.stalled)
    web.forget()
    web.until(lambda: not web.stalled or len(web.sent("create")) > 2)
    assert web.stalled
    web.fill()
    web.converge()


def test_broken_surplus_gets_a_successor() -> None:
    """If a scale-in meets the replacement of a zone's only VM, which is broken, that zone still gets the VM that its promise needs."""
    web = Web(replicas=4, update=quick())
    alone = next(name for name, found in web.vms.items() if web.zones[found.zone] == 1)
    web.region.make_unhealthy(alone)
    web.ask(alone)
    web.until(lambda: not web.disruption_records[alone].waits)
    web.edit(replicas=2, spare="Zone")
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}


PROMISES = {"quorum": {"quorum": {}, "replicas": 3}, "spare": {"spare": "Zone", "replicas": 2}}
"""Specs for three VMs that need three zones."""


def only_vm_of_a_zone(web: Web) -> tuple[str, str]:
    """The name and the zone of a VM that has no other beside it."""
    return next((name, str(one.zone)) for name, one in web.vms.items() if web.zones[one.zone] == 1)


@pytest.mark.parametrize("promise", PROMISES)
@pytest.mark.parametrize("is_full", [False, True], ids=["free", "full"])
def test_move_follows_a_broken_vm(promise: str, is_full: bool) -> None:
    """A scale-in that deletes the broken only VM of a zone moves another there afterwards, also with new processes."""
    web = Web(replicas=4)
    alone, zone = only_vm_of_a_zone(web)
    web.region.make_unhealthy(alone)
    web.run(20)
    web.fill(*[zone] * is_full, minutes=40)
    web.edit(**PROMISES[promise])
    web.until(lambda: alone not in web.vms, 5)
    if is_full:
        web.until(lambda: web.stalled, 30)
        assert len(web.serving) == 3
    web.until(lambda: web.new_process() or (web.last.converged and tags.VACATED not in web.tags))
    assert web.zones == Counter("123")
    assert {request.zone for request in web.sent("create")} == {zone}


@pytest.mark.parametrize("regular", [10, 90], ids=["Spot", "Regular"])
def test_owed_move_in_a_spot_mix(regular: int) -> None:
    """A move that waits for a full zone stalls its fleet, although the zone has refused only the priority that the mix wants."""
    web = Web(replicas=4, spot={"regularPercentageAboveBase": regular})
    alone, zone = only_vm_of_a_zone(web)
    web.region.make_unhealthy(alone)
    web.run(20)
    web.fill(zone, minutes=60)
    web.edit(spare="Zone", replicas=2)
    web.until(lambda: web.sent("create"))
    web.until(lambda: web.stalled or web.last.converged, 50)
    assert web.stalled == "Promise"
    web.converge()
    assert web.zones == Counter("123")


def test_lower_count_keeps_a_needed_vacancy() -> None:
    """If the count falls while a full zone lacks the successor of its only voter, that zone gets a voter when it has capacity."""
    web = Web(replicas=4, quorum={}, update=quick(maxUnavailable=1, maxSurge=0))
    alone, zone = only_vm_of_a_zone(web)
    web.fill(zone, minutes=40)
    web.ask(alone)
    web.until(lambda: web.stalled)
    web.edit(replicas=3)
    web.converge()
    assert web.zones == Counter("123")


def test_owed_move_delays_no_missing_vm() -> None:
    """While a move waits for a full zone, a VM that is lost gets a successor elsewhere, and the move still follows."""
    web = Web(replicas=4, quorum={})
    alone, zone = only_vm_of_a_zone(web)
    web.region.make_unhealthy(alone)
    web.run(20)
    web.fill(zone, minutes=60)
    web.edit(replicas=3)
    web.run(10)
    web.region.delete_one(web.fleet.ref, min(web.serving))
    web.until(lambda: len(web.serving) == 3, 30)
    web.converge()
    assert web.zones == Counter("123")


def test_owed_move_survives_reordered_pools() -> None:
    """A move that waits for a full zone still follows after the pools of the voters have changed their order in the spec."""
    web = Web(**pools(a=2, b=2), quorum={})
    alone, zone = only_vm_of_a_zone(web)
    counts = {"a": 2, "b": 2} | {web.vms[alone].tags[tags.POOL]: 1}
    web.region.make_unhealthy(alone)
    web.run(20)
    web.fill(zone, minutes=15)
    web.edit(**pools(**counts))
    web.until(lambda: web.stalled, 10)
    web.edit(**pools(b=counts["b"], a=counts["a"]))
    web.converge()
    assert web.zones == Counter("123")


@pytest.mark.parametrize("promise", PROMISES)
def test_withdrawn_successor_ends_no_vacancy(promise: str) -> None:
    """If a successor stays beside its held VM while a full zone lacks one, that zone gets its VM later, and the successor goes."""
    web = Web(**PROMISES[promise], update=quick(maxUnavailable=1, maxSurge=1))
    zone = str(web.vms[vm(1)].zone)
    web.ask(vm(1))
    web.fill("1", "2", "3")
    web.until(lambda: web.sent("delete"))
    web.fill(zone, minutes=40)
    web.until(lambda: vm(1) not in web.vms and not (web.plan.deleting or web.plan.deletes))
    web.ask(vm(2))
    web.until(lambda: any(one.tags.get(tags.REPLACES) == vm(2) for one in web.vms.values()))
    web.hold(vm(2))
    web.run(120)
    assert web.zones == Counter("123")
    assert {vm(2), vm(3)} < web.vms.keys()
    assert tags.VACATED not in web.tags


def test_replacement_moves_no_other_voter() -> None:
    """Without a lower count, voters that found a zone full stay where they are when another one is replaced."""
    web = Web(replicas=3, quorum={}, update=quick(maxUnavailable=1, maxSurge=0))
    web.fill("3", room=1, minutes=20)
    web.edit(replicas=7)
    web.converge()
    web.skip(600)
    web.forget()
    old = min(name for name, one in web.vms.items() if one.zone == "1")
    web.ask(old)
    web.run(30)
    assert (web.names("delete"), tags.VACATED in web.tags) == ([old], False)


@pytest.mark.parametrize(("before", "after"), [((1, 2), (2, 1)), ((2, 1), (1, 2))])
def test_voter_changes_pool_at_the_cap(before: tuple[int, int], after: tuple[int, int]) -> None:
    """With one voter in each zone and no room for more, a voter of another pool joins in the zone of the one that then leaves."""
    placement = {"zones": ["1", "2", "3"], "maxPerZone": 1}
    quorum = {"zoneLossSafe": "Require"}
    web = RunningFleet(quorum=quorum, placement=placement, **pools(a=before[0], b=before[1]))
    web.edit(**pools(a=after[0], b=after[1]))
    web.converge(20)
    created, deleted = web.sent("create", "delete")
    assert (created.kind, created.zone, deleted.serving) == ("create", deleted.zone, 3)


def test_voters_pass_the_cap_one_by_one() -> None:
    """If all voters change their pool while one zone has no capacity, each zone keeps its one voter."""
    placement = {"zones": ["1", "2", "3"], "maxPerZone": 1}
    web = RunningFleet(quorum={"zoneLossSafe": "Require"}, placement=placement, **pools(a=3, b=0))
    web.scenario(capacity=(CapacityLimit(0, zone="3"),))
    web.edit(update={"maxSurge": 3}, **pools(a=0, b=3))
    web.run(20)
    assert sorted(web.vms[name].zone for name in web.serving) == ["1", "2", "3"]
    web.scenario(capacity=())
    web.converge()
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_broken_voters_free_the_cap() -> None:
    """If the first two voters of another pool fail, they make room for those that the rollback creates."""
    placement = {"zones": ["1", "2", "3"], "maxPerZone": 1}
    web = Web(quorum={}, placement=placement, update=quick(0, maxSurge=1), **pools(a=3, b=0))
    web.region.add(BadTemplate(image=NEW))
    web.edit(**pools(NEW, a=0, b=3))
    web.until(lambda: web.serving_by_pool()["b"] == 3)
    assert web.images[NEW] == 0


@pytest.mark.parametrize(("quorum", "left"), [({}, 0), ({}, 1), (None, 0)])
def test_request_keeps_no_broken_vm(quorum: dict[str, Any] | None, left: int) -> None:
    """At the cap, a requested replacement in a shrinking pool does not keep the broken VM of a growing one."""
    placement = {"zones": ["1", "2", "3"], "maxPerZone": 1}
    web = Web(quorum=quorum, placement=placement, update=quick(0, maxSurge=1), **pools(a=3, b=0))
    web.missing = int(quorum is None)
    web.region.add(BadTemplate(image=NEW))
    web.ask(vm(1))
    web.edit(**pools(NEW, a=3, b=0))
    web.until(lambda: web.sent("create"), 5)
    web.edit(**pools(NEW, a=left, b=3 - left))
    web.until(lambda: web.serving_by_pool()["b"] == 3 - left and web.images == {OLD: 3})


def test_growing_group_keeps_the_cap() -> None:
    """A surplus voter that has to stay until the group has grown counts against the cap of its zone."""
    placement = {"zones": ["1", "2", "3"], "maxPerZone": 2}
    web = RunningFleet(quorum={"zoneLossSafe": "Warn"}, placement=placement, **pools(a=2, b=1))
    web.scenario(capacity=(CapacityLimit(0, zone="2"), CapacityLimit(0, zone="3")))
    web.edit(update={"maxSurge": 3}, **pools(a=0, b=5))
    web.run(20)
    assert web.zones == {"1": 2, "2": 1, "3": 1}


def _growing_in_a_rollout(*, full: str) -> Web:
    """Return a fleet with two sizes and two marked VMs that grows from three VMs to five. The zone of the VM ``full`` has no capacity."""
    web = Web(update=TWO_AT_ONCE, sizes=TWO_SIZES)
    web.fill(web.vms[full].zone)
    web.edit(NEW)
    web.one_pass()
    web.edit(replicas=5)
    web.pass_seconds = 120
    return web


@pytest.mark.parametrize("name", [vm(1), vm(2)], ids=["for the scale-out", "for its successor"])
def test_no_vm_goes_first_after_refusal(name: str) -> None:
    """A VM does not go first where Azure has just refused one of two sizes, so the fleet is even when its count falls again."""
    web = _growing_in_a_rollout(full=name)
    web.until(lambda: {vm(1), vm(2)} - web.vms.keys())
    web.edit(replicas=3)
    web.run(30)
    assert name in web.serving
    assert Counter(web.vms[found].zone for found in web.serving) == {"1": 1, "2": 1, "3": 1}


def test_stall_outlasts_next_attempt() -> None:
    """A fleet stays stalled while it tries a full zone again, and not once that zone is given up."""
    web = _growing_in_a_rollout(full=vm(3))
    web.run(90)
    web.until(lambda: web.stalled)
    web.forget()
    web.until(lambda: len(web.sent("delete")) == 3 or not web.stalled, 180)
    assert web.stalled == "Promise"
    web.run(3)
    web.edit(placement={**THREE_ZONES, "exclude": [web.vms[vm(3)].zone]})
    web.until(lambda: web.stalled or web.last.converged)
    assert web.stalled is None, web.said


def test_attempt_elsewhere_ends_stall() -> None:
    """If a full zone is given up just when the next attempt there is due, the creation in another zone ends the stall."""
    web = Web(update=quick(steps=[]))
    full = web.vms[vm(1)].zone
    web.fill(full)
    web.edit(NEW)
    web.run(50)
    web.until(lambda: web.stalled and not (web.last.in_flight or web.plan.steps))
    web.skip((web.plan.lasting_wait.until - web.region.clock.now).total_seconds() / 60)
    web.edit(placement={**THREE_ZONES, "exclude": [full]})
    web.until(lambda: web.plan.creates)
    assert web.stalled is None, web.said


def test_vm_goes_first_for_its_quota() -> None:
    """If one size has no quota for a surge and the other no capacity, VMs still go first, and the rollout ends."""
    web = Web(update=TWO_AT_ONCE, sizes=TWO_SIZES)
    web.scenario(capacity=(CapacityLimit(0, size=TWO_SIZES[1]),), quotas={"standardDSv5Family": 6})
    web.edit(NEW)
    web.converge(60)
    assert web.images == {NEW: 3}


@pytest.mark.parametrize("update", [TWO_AT_ONCE, quick()], ids=["deleted first", "created first"])
def test_successor_falls_back_to_regular(update: Any) -> None:
    """A successor is Regular if the only zone that keeps the spread has no Spot capacity, although others have some."""
    web = Web(update=update, spot=WITH_FALLBACK)
    web.scenario(capacity=(CapacityLimit(0, "2", priority=Priority.SPOT),))
    web.edit(NEW)
    web.converge()
    priorities = {found.zone: found.priority for found in web.vms.values()}
    assert priorities == {"1": Priority.SPOT, "2": Priority.REGULAR, "3": Priority.SPOT}


def test_quota_of_another_pool() -> None:
    """A VM does not go first in a full zone because another pool lacks the quota of another family."""

    def spec(image: str, a: int, b: int) -> dict[str, Any]:
        first = pools(image, a=a)["pools"][0] | {"sizes": TWO_SIZES}
        second = pools(b=b)["pools"][0] | {"sizes": ["Standard_E2s_v5"]}
        return pools() | {"pools": [first, second]}

    web = Web(update=quick(maxSurge=1, maxUnavailable=2, steps=[]), **spec(OLD, 3, 3))
    # With quicker passes, the VM has its turn before its zone has refused anything, and may go first.
    web.pass_seconds = 60
    web.fill(web.vms[vm(3)].zone)
    web.scenario(quotas={"standardESv5Family": 6})
    web.edit(**spec(NEW, 3, 4))
    web.one_pass()
    web.edit(**spec(NEW, 5, 4))
    web.run(20)
    assert vm(3) in web.serving


def test_no_regular_beside_spot_trial() -> None:
    """A successor waits for the VM that tries Spot again in its zone."""
    web = Web(replicas=6, update=quick(maxSurge=2, steps=[]), spot=WITH_FALLBACK)
    web.scenario(capacity=(CapacityLimit(0, "2", priority=Priority.SPOT),))
    web.edit(NEW)
    web.until(lambda: any(request.zone == "2" for request in web.sent("create")))
    web.skip(1)
    web.region.world.run_due_events()
    web.scenario(capacity=())
    web.converge()
    assert {found.priority for found in web.vms.values()} == {Priority.SPOT}


def test_stall_without_regular_quota() -> None:
    """Without Spot capacity in a zone and without Regular quota, a stall outlasts the next attempts."""
    web = Web(update=TWO_AT_ONCE, spot=WITH_FALLBACK)
    limit = CapacityLimit(0, "3", priority=Priority.SPOT)
    web.scenario(capacity=(limit,), quotas={"standardDSv5Family": 0})
    web.edit(NEW)
    web.run(25)
    web.until(lambda: web.stalled)
    web.until(lambda: web.minute > 120 or not web.stalled)
    assert web.stalled == "Promise"


def test_misplaced_successor_replaces_no_other() -> None:
    """A successor whose zone is wrong for its own VM does not take the place of another VM of that VM's zone."""
    web = Web(replicas=7, update=quick(maxSurge=2))
    (fullest, _), (full, _), _ = web.zones.most_common()
    successor = max(name for name, found in web.vms.items() if found.zone == fullest)
    other, own = sorted(name for name, found in web.vms.items() if found.zone == full)
    web.by_hand(successor, TagChange({tags.REPLACES: own}))
    marks = " ".join(f"{serial_of(name)}a" for name in (other, own))
    web.write_tags(web.tags | {tags.LEAVING: marks})
    web.fill(full)
    web.edit(replicas=6)
    web.run(20)
    assert Counter(web.vms[name].zone for name in web.serving) == EVEN


def test_misplaced_and_unhealthy_successor() -> None:
    """A VM whose successor is unhealthy is not deleted because the misplaced successor of another serves."""
    web = Web(replicas=8, update=quick(maxSurge=2, maxUnavailable=0))
    *old, sick, misplaced = sorted(web.vms)
    first, second = (name for name in old if web.vms[name].zone == web.vms[sick].zone)
    third = next(name for name in old if web.vms[name].zone == web.vms[misplaced].zone)
    web.by_hand(sick, TagChange({tags.REPLACES: second}))
    web.by_hand(misplaced, TagChange({tags.REPLACES: first}))
    leaving = sorted((first, second, third))
    web.write_tags(web.tags | {tags.LEAVING: " ".join(f"{serial_of(name)}a" for name in leaving)})
    web.ask(*leaving)
    web.region.make_unhealthy(sick)
    web.fill("1", "2", "3")
    web.edit(replicas=6)
    web.run(40)
    serving = Counter(web.vms[name].zone for name in web.serving)
    assert serving >= Counter(EVEN), (serving, web.names("delete"))
    web.fill()
    web.ask(*web.vms.keys() & {sick})
    web.converge(180)
    assert web.zones == EVEN


def test_successor_fills_only_one_place() -> None:
    """Without quota for a surge, the first new VM fills the zone of the VM that went first; that of the second gets one, however late."""
    web = Web(update=TWO_AT_ONCE)
    web.scenario(default_quota=6)
    web.ask(vm(1), vm(2))
    web.until(lambda: web.sent("delete"))
    (second,) = {vm(1), vm(2)} - {*web.names("delete")}

    web.fill(str(web.vms[second].zone), minutes=60)
    web.converge(240)

    assert web.zones == Counter("123")


def test_vacated_place_outlasts_more_quota() -> None:
    """If more quota lets two VMs be created at once and the full zone refuses its one, the other does not take that place."""
    web = Web(replicas=7, update=quick(maxSurge=2, maxUnavailable=1, steps=[]))
    web.scenario(default_quota=14)
    web.fill("1", minutes=60)
    web.edit(NEW)
    web.run(25)

    web.scenario(default_quota=100)
    web.converge(240)

    assert sorted(web.zones.values()) == [2, 2, 3]


def test_returning_vm_succeeds_no_other() -> None:
    """A VM of a full zone is not given up for one that has filled a vacated place, of which no record is left by then."""
    web = Web(replicas=6, update=quick(maxSurge=2, maxUnavailable=2))
    web.scenario(default_quota=12)
    web.fill("3", minutes=40)

    web.ask(*web.vms)
    web.converge(240)

    assert web.zones == EVEN


def test_unfinished_vm_keeps_no_promise() -> None:
    """The only VM of a pool in a full zone does not go first while the successor of another is being created there."""

    def spec(image: str, replicas: int) -> dict[str, Any]:
        first = pools(image, a=replicas)["pools"][0] | {"sizes": TWO_SIZES}
        second = pools(b=3)["pools"][0] | {"sizes": ["Standard_E2s_v5"]}
        return pools() | {"pools": [first, second]}

    web = Web(update=quick(maxSurge=1, maxUnavailable=2, steps=[]), **spec(OLD, 3))
    # A pass has to see the creation before it fails.
    web.pass_seconds = 20
    web.fill(web.vms[vm(3)].zone)
    web.edit(**spec(NEW, 3))
    web.one_pass()
    web.edit(**spec(NEW, 5))
    web.run(20)
    assert vm(3) in web.serving


def test_replaced_vm_and_successor_count_once() -> None:
    """A scale-in beside a replacement deletes the VM that is off, not a serving one for which the replaced VM seems to make up."""
    web = RunningFleet(update=quick(0, maxSurge=1), scaleIn={"order": "SpreadFirst"})
    web.missing = 1
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.ask(vm(3))
    web.until(lambda: web.sent("install"))
    web.skip(5)
    web.edit(replicas=2, placement={"zones": ["1", "2", "3"], "exclude": [web.vms[vm(1)].zone]})
    web.run(10)
    assert web.serving == {vm(1), vm(4)}


def test_starting_successor_outlasts_stopped_vm() -> None:
    """A successor that only may serve counts once with the replaced VM too, so a scale-in does not end with the loss of both."""
    web = RunningFleet(update=quick(0, maxSurge=1), scaleIn={"order": "SpreadFirst"})
    web.by_hand(vm(2), PowerOperation.DEALLOCATE)
    web.ask(vm(3))
    web.until(lambda: web.sent("create"))
    web.pass_seconds = 60  # The next pass finds the successor running.
    web.edit(replicas=2, placement={**THREE_ZONES, "exclude": [web.vms[vm(4)].zone]})
    web.run(10)
    assert web.serving == {vm(1), vm(4)}


def test_starting_successor_delays_no_other_pool() -> None:
    """The replaced VM serves meanwhile, so the surplus of another pool goes at once."""
    web = RunningFleet(**pools(a=3, b=2), update=quick(0, maxSurge=1))
    web.ask(vm(3))
    web.until(lambda: web.sent("create"))
    web.edit(**pools(a=3, b=1))
    web.run(1)
    assert web.names("delete") == [vm(5)]


def _draining_first(*faults: BadTemplate) -> tuple[Web, str]:
    """Return a fleet with two sizes whose rollout may drain a VM before its successor serves, and that VM."""
    update = quick(maxSurge=2, maxUnavailable=1)
    web = Web(update=update, sizes=TWO_SIZES, drain={"timeoutMinutes": 8})
    for fault in faults:
        web.region.add(fault)
    web.edit(NEW)
    web.one_pass()
    (name,) = web.passes[-1].disruption_records
    return web, name


def test_refusal_stops_a_recorded_drain() -> None:
    """A VM keeps its traffic when its zone refuses the first size for its successor."""
    web, name = _draining_first()
    web.pass_seconds = 60  # The refusal comes between the record of the drain and its request.
    web.fill(web.vms[name].zone)
    web.run(30)
    assert web.kinds(name) == []


def test_broken_successor_keeps_no_place() -> None:
    """A VM is not deleted together with its broken successor after their zone has refused the next one."""
    web, name = _draining_first(BadTemplate(image=NEW))
    web.until(lambda: web.sent("install"))
    web.fill(web.vms[name].zone)
    web.run(60)
    assert name in web.serving


def test_place_outlasts_a_broken_successor() -> None:
    """If a VM is deleted while its successor starts, and that fails, the next one still belongs into its zone."""
    web, name = _draining_first(BadTemplate(image=NEW))
    zone = web.vms[name].zone
    web.edit(drain={"timeoutMinutes": 1})
    web.until(lambda: name not in web.vms)
    web.fill(zone, minutes=60)
    web.run(180)
    assert web.zones == {"1": 1, "2": 1, "3": 1}


def test_closed_vm_keeps_its_zone() -> None:
    """A VM whose drain hook makes its probe fail gets its successor in its own zone, when that has room again."""
    drain = {"timeoutMinutes": 20, "hooks": ["leave"], "onFailure": "Continue"}
    hooks = {"leave": HookResult.FAILED}
    web = Web(hooks, replicas=6, update=TWO_AT_ONCE, sizes=TWO_SIZES, drain=drain)
    web.ask(vm(1), vm(4))
    web.run(6)
    set_health(web, vm(4), Health.UNHEALTHY)
    web.fill(web.vms[vm(4)].zone, minutes=40)
    web.run(150)
    assert web.zones == EVEN


def test_successor_that_fills_a_lost_place() -> None:
    """A VM whose successor has made up for a lost VM of its zone is not marked again and again, and is replaced in its turn."""
    web = Web(replicas=7, update=quick(maxSurge=2))
    ((fullest, _),) = web.zones.most_common(1)
    waiting, lost, _ = (name for name, found in web.vms.items() if found.zone == fullest)
    first, broken, *_ = (name for name, found in web.vms.items() if found.zone != fullest)
    web.missing = 2
    set_health(web, broken, Health.UNHEALTHY)
    web.ask(first)
    web.until(lambda: vm(8) in web.serving)
    web.fill(fullest)
    web.ask(waiting)
    web.until(lambda: len(web.serving) == 8)
    web.fill()
    web.region.delete_one(web.fleet.ref, lost)
    web.run(10)
    web.forget()
    web.run(20)
    assert all(done.disruption_records.keys() == {first} for done in web.passes)
    set_health(web, broken, Health.HEALTHY)
    web.converge()
    assert not {first, waiting} & web.vms.keys()
    assert sorted(web.zones.values()) == [2, 2, 3]


@pytest.mark.parametrize(("replicas", "unavailable"), [(3, 0), (2, 1)])
def test_silent_vms_roll_back_after_growth(replicas: int, unavailable: int) -> None:
    """If a fleet grows with an image that never reports, the rollback deletes the silent successors first and keeps the spare zone."""
    update = quick(steps=[], maxSurge="50%", maxUnavailable=unavailable)
    web = Web(replicas=replicas, spare="Zone", drain={"timeoutMinutes": 2}, update=update)
    proven, web.missing = web.serving, 3

    def is_rolled_back() -> bool:
        for name in (name for name, found in web.vms.items() if found.image_version == NEW):
            set_health(web, name, Health.UNKNOWN)
        return web.rollout.state == "RolledBack" and web.last.settled and not web.images[NEW]

    web.edit(NEW, replicas=replicas + 2)
    web.until(is_rolled_back, 70)
    assert proven <= web.serving
    assert not web.sent("restore")
    assert len(web.serving) - max(web.zones.values()) == replicas + 2


@pytest.mark.parametrize(("silent", "drain"), [((6, 9), {"timeoutMinutes": 2}), ((6, 8, 9), None)])
def test_move_into_the_zone_of_a_helper(silent: tuple[int, ...], drain: Any) -> None:
    """After an undone image, the guard lets a move go to a zone whose only other VM beyond the promise is a surplus successor."""
    update = quick(steps=[], maxSurge="50%", maxUnavailable=1)
    web = Web(spare="Zone", drain=drain, update=update)
    web.missing = 3

    def silence() -> None:
        for name in web.vms.keys() & map(vm, silent):
            set_health(web, name, Health.UNKNOWN)

    web.edit(NEW)
    web.until(lambda: web.sent("create"))
    web.edit(replicas=4)
    silence()
    web.run(1)
    web.edit(OLD)
    web.until(lambda: silence() or web.last.converged)
    assert (web.zones, web.images) == (EVEN, {OLD: 6})


def test_undeleted_vm_makes_no_zone_suspect() -> None:
    """The only VM of a zone is down, and does not count twice because its deletion for a rollout was recorded and has failed."""
    web = RunningFleet(update=quick(maxSurge=0, maxUnavailable=1))
    web.region.make_unhealthy(vm(3))
    web.run(15)
    web.scenario(failures=(CallFault(Call.DELETE, CallFailure.FORBIDDEN, times=99),))
    web.edit(NEW)
    web.until(lambda: "!" in web.tags.get(tags.VACATED, ""))
    web.scenario(failures=())
    web.new_process()
    web.one_pass()
    assert (web.names("delete"), "ZoneSuspect" in web.waits) == ([vm(3)], False)


@pytest.mark.parametrize(("entry", "down"), [("2!", {"2"}), ("2!9", {"2"}), ("2!1", set())])
def test_sign_of_outage_needs_deleted_vm(entry: str, down: set[str]) -> None:
    """An entry of ``evenkeel-vacated`` counts unless it names a VM that still exists. Earlier versions name none."""
    web = RunningFleet()
    web.write_tags({**web.tags, tags.VACATED: entry})
    found = read_vacated(web.preview().observed)
    assert (found.down, found.text) == (down, entry)


@pytest.mark.parametrize(
    ("promise", "before", "base"),
    [({"quorum": {}}, 5, 3), ({"quorum": {}}, 5, 2), ({"spare": "Zone"}, 4, 3)],
)
def test_scale_in_moves_the_regular_base(promise: Any, before: int, base: int) -> None:
    """If the third zone has only Spot VMs, a scale-in to three VMs keeps both `baseRegular` and its promise."""
    spot = {"evictionPolicy": "Delete", "baseRegular": base}
    web = Web(replicas=base, spot=spot, placement={"zones": ["1"] if base == 2 else ["1", "2"]})
    web.edit(replicas=before, placement=THREE_ZONES, **promise)
    web.converge()
    web.edit(replicas=2 if "spare" in promise else 3)
    web.forget()
    web.converge(180)
    regular = [found for found in web.vms.values() if found.priority is Priority.REGULAR]
    assert (web.zones, len(regular), len(web.sent("create"))) == (Counter("123"), base, 1)
    assert all(len(done.zones) == 3 for done in web.passes)


@pytest.mark.parametrize("cause", ["raised base", "named", "broken"])
def test_moves_fill_an_incomplete_base(cause: str) -> None:
    """If fewer voters than `baseRegular` are Regular and all of those share a zone, the scale-in still ends with one in each."""
    base = 2 if cause == "raised base" else 3
    spot = {"evictionPolicy": "Delete", "baseRegular": base}
    web = Web(replicas=base, spot=spot, placement={"zones": ["1"]})
    web.missing = 2
    web.edit(replicas=5, placement=THREE_ZONES, quorum={})
    web.converge()
    if cause == "broken":
        web.region.make_unhealthy(vm(1))
        web.run(3)
    named = {"remove": [vm(1)]} if cause == "named" else None
    web.edit(replicas=3, spot=spot | {"baseRegular": 3}, scaleIn=named)
    web.converge(240)
    assert web.zones == Counter("123")


def test_move_follows_a_broken_regular_vm() -> None:
    """If a scale-in takes a broken VM of an incomplete Regular base, a move restores `spare: Zone`."""
    spot = {"evictionPolicy": "Delete"}
    web = Web(replicas=3, spot=spot | {"baseRegular": 3}, placement={"zones": ["2"]})
    web.missing = 3
    web.edit(replicas=5, spot=spot | {"baseRegular": 5}, placement=TWO_ZONES)
    web.converge()
    web.edit(replicas=7, placement=THREE_ZONES)
    web.converge()
    web.region.make_unhealthy(vm(4))
    web.run(3)
    web.edit(replicas=4, spare="Zone", spot=spot | {"baseRegular": 6})
    web.converge(240)
    assert web.zones == EVEN


def test_held_original_stops_no_rollout() -> None:
    """A silent VM in a full zone, once created for a VM that is held, does not keep the other zones from being updated."""
    web = Web(update=quick(maxSurge=2))
    web.missing = 3
    web.ask(vm(1))
    web.until(lambda: web.sent("create"))
    web.hold(vm(1))
    web.edit(replicas=6)
    web.run(20)
    web.skip(120)
    set_health(web, vm(4), Health.UNKNOWN)
    web.fill(web.vms[vm(4)].zone)
    web.run(2)
    web.edit(NEW)
    web.run(600)
    assert web.images[NEW] >= 3


@pytest.mark.parametrize("restarted", ["all", [vm(7), vm(8)]])
def test_helper_frees_no_vm_with_stopped_successor(restarted: Any) -> None:
    """The only VM that serves in its zone outlasts the additional VMs of restarts there, also one named after a deleted VM."""
    web = Web(replicas=5, update=quick(maxSurge="100%", steps=[]), drain={"timeoutMinutes": 5})
    web.missing = 3
    web.ask(vm(1), vm(2), vm(3))
    web.until(lambda: vm(8) in web.serving)
    for name in (vm(1), vm(6)):
        web.by_hand(name, PowerOperation.POWER_OFF)
        web.ask(name, action=Action.STOP)
    web.edit(operations=[{"id": "restart-1", "do": "Restart", "members": restarted}])
    web.run(40)
    assert [request.zone for request in web.sent("create")].count("3") > 1
    assert (web.vms[vm(3)].zone, web.vms[vm(6)].zone) == ("3", "3")
    assert vm(3) in web.serving


def test_needed_second_successor_stops_no_rollout() -> None:
    """A rollout does not wait for the deletion of an additional VM that serves for a deallocated one."""
    update = quick(maxSurge=3, maxUnavailable=1, steps=[])
    repair = {"graceMinutes": 2, "zoneLoss": "Grow"}
    web = RunningFleet(replicas=5, update=update, repair=repair, drain={"timeoutMinutes": 5})
    web.missing = 5
    web.region.make_unhealthy(zone="3", seconds=900)
    web.run(7)
    web.by_hand(vm(5), PowerOperation.DEALLOCATE)
    web.run(3)
    web.edit(NEW)
    web.run(25)
    web.ask(vm(6), vm(7))
    web.run(2)
    web.edit("3.0.0")
    web.run(3)
    web.ask(vm(6))
    web.run(2)
    web.hold(vm(11))
    web.run(600)
    assert web.images["3.0.0"] == 3, web.said
