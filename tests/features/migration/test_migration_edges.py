"""Migrations whose old VMs, records or numbers are not as they were at the beginning."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import tags
from controller.spec.values import Action
from providers.base import LockLevel, PowerOperation
from providers.operations import SingleDelete
from providers.simulated.world.companions import FailedProbe
from providers.simulated.world.scenario import CapacityLimit, Cure
from tests.harness.fakes.fake_arm import Reply
from tests.harness.migrating_fleet import AVAILABILITY_SET, CONSENT, UNIFORM, MigratingFleet
from tests.harness.running_fleet import NEW, OLD, pools, quick, template, vm

if TYPE_CHECKING:
    from collections.abc import Callable
from tests.harness.scaling_fleet import ScalingFleet

pytestmark = pytest.mark.slow


def lose_record(fleet: MigratingFleet) -> None:
    fleet.write_tags({name: text for name, text in fleet.tags.items() if "migration" not in name})


def alter_answers(fleet: MigratingFleet, path: str, alter: Callable[[Any], Any]) -> None:
    """Change the answers to GET requests for a path. If ``alter`` returns None, the answer is 404."""

    def altered(sent: Any) -> Reply:
        reply = fleet.cloud._answer(sent)
        if sent.method != "GET" or not sent.path.endswith(path):
            return reply
        body = alter(json.loads(reply.content))
        missing = {"error": {"code": "ResourceNotFound", "message": "gone"}}
        return Reply(200 if body else 404, json.dumps(body or missing).encode(), reply.headers)

    fleet.cloud.transport.answer = altered


@pytest.mark.parametrize("has_begun", [False, True])
def test_no_replicas_take_no_old_vm(*, has_begun: bool) -> None:
    """A fleet with no replicas replaces nothing, so the old VMs stay on and the plan says why."""
    fleet = MigratingFleet(4)
    if has_begun:
        fleet.until(lambda: fleet.vms)
    fleet.least = 0
    fleet.edit(replicas=0)
    fleet.run(20)
    assert (len(fleet.old_serving), fleet.old_requests) == (4, [])
    assert "the fleet has no replicas" in fleet.said


def test_override_of_zero_is_named() -> None:
    """If an override leaves no VM that could replace the old ones, the remedy is to cancel it."""
    fleet = MigratingFleet(2)
    fleet.one_pass()
    fleet.least = 0
    ScalingFleet.scale(fleet, 0)
    fleet.run(10)
    assert (fleet.stalled, "cancel the override" in fleet.said) == ("OldSet", True)


def test_only_old_vm_gets_a_successor() -> None:
    """The last old VM stays until a new one serves, so that one is created although the spec allows no surge."""
    fleet = MigratingFleet(1, update={"maxSurge": 0, "maxUnavailable": 1})
    fleet.least = 1
    fleet.converge(30)
    assert (len(fleet.serving), len(fleet.old_serving)) == (1, 0)


def test_failed_vm_may_serve() -> None:
    """An old VM with a failed extension may serve, so an unhealthy one goes before it, and the guard has no objection."""
    fleet = MigratingFleet(through_sdk=True)
    fleet.region.make_unhealthy("legacy_1")

    def with_failure(body: Any) -> Any:
        first = body["value"][0]["properties"]
        first["provisioningState"] = "Failed"
        first["instanceView"]["statuses"][0]["code"] = "ProvisioningState/failed/ExtensionError"
        return body

    alter_answers(fleet, "legacy/virtualMachines", with_failure)
    fleet.converge()
    assert fleet.old_names("deallocate") == ["legacy_1", "legacy_0", "legacy_2"]


def test_locked_unhealthy_vm_keeps_only_itself() -> None:
    """An old VM that neither serves nor may be deallocated does not hold up the others."""
    fleet = MigratingFleet()
    fleet.region.make_unhealthy("legacy_0")
    fleet.region.add_lock(LockLevel.CAN_NOT_DELETE, f"{UNIFORM}/virtualMachines/0")
    fleet.run(60)
    assert (fleet.old_on, len(fleet.serving), fleet.stalled) == ({"legacy_0"}, 3, "Locked")


def test_way_back_starts_a_stopped_vm() -> None:
    """An old VM that was shut down during the migration is started like a deallocated one."""
    fleet = MigratingFleet(2)
    fleet.until(lambda: fleet.vms)
    fleet.owner.send("POST", f"{UNIFORM}/virtualMachines/1/powerOff")
    fleet.owner.settle()
    fleet.converge()
    fleet.edit(migration="Back")
    fleet.converge(60)
    assert (len(fleet.old_serving), fleet.vms) == (2, {})


@pytest.mark.parametrize(
    ("deleted", "needed"), [(UNIFORM, 3), (f"{UNIFORM}/virtualMachines/0", 1)], ids=["set", "vm"]
)
def test_way_back_replaces_needed_vms(deleted: str, needed: int) -> None:
    """New VMs for which no old one can return are replaced when they are lost, and the plan says that old ones are missing."""
    fleet = MigratingFleet()
    fleet.converge()
    fleet.owner.send("DELETE", deleted)
    fleet.owner.settle()
    fleet.edit(migration="Back")
    fleet.run(30)
    fleet.by_hand(min(fleet.vms), SingleDelete())
    fleet.run(20)
    assert (len(fleet.serving), fleet.stalled, fleet.plan.migration.state) == (
        needed,
        "OldSet",
        "Back",
    )


each_move = pytest.mark.parametrize(
    "left", [{"a": 0}, {"a": 1}, {}], ids=["emptied", "smaller", "removed"]
)


def move(fleet: MigratingFleet, left: dict[str, int], total: int, **more: Any) -> None:
    """Give the replicas that are not ``left`` to a new pool, which no existing VM fits."""
    other = {"name": "b", "sizes": ["Standard_D4s_v5"], "template": template(NEW)}
    moved = other | {"replicas": total - sum(left.values())}
    fleet.edit(pools=[*pools(**left)["pools"], moved], **more)
    if not left:
        fleet.one_pass()
        fleet.approve()


@each_move
def test_way_back_during_a_move(left: dict[str, int]) -> None:
    """VMs that an edit takes from their pool serve until old VMs do, and the way back ends without them."""
    fleet = MigratingFleet(**pools(a=3))
    fleet.converge()
    move(fleet, left, 3, migration="Back")
    fleet.converge(60)
    assert (fleet.lowest, len(fleet.old_serving), fleet.vms) == (3, 3, {})


@each_move
@pytest.mark.parametrize("consent", [CONSENT, {}], ids=["paused", "waiting"])
def test_move_at_the_beginning(left: dict[str, int], consent: dict[str, str]) -> None:
    """A fleet keeps its size if the edit that adds a migration also moves its replicas."""
    fleet = MigratingFleet(2, migrateFrom=None, **pools(a=2))
    fleet.owner.uniform(2, consent)
    fleet.converge()
    fleet.least = 4
    move(fleet, left, 4, migrateFrom=UNIFORM, migration="Paused" if consent else None)
    fleet.run(20)
    assert (len(fleet.vms), fleet.serving_by_pool()["b"]) == (2, 2 - sum(left.values()))


@each_move
def test_move_during_a_pause(left: dict[str, int]) -> None:
    """A VM that serves in place of an unhealthy old one gets a successor in the other pool."""
    fleet = MigratingFleet(**pools(a=3))
    fleet.until(lambda: len(fleet.vms) == 3)
    fleet.edit(migration="Paused")
    fleet.run(10)
    fleet.region.make_unhealthy(min(fleet.old_on))
    move(fleet, left, 3)
    fleet.run(20)
    assert (len(fleet.vms), fleet.serving_by_pool()["b"]) == (3, 3 - sum(left.values()))


@each_move
def test_move_after_the_way_back(left: dict[str, int]) -> None:
    """The additional VMs of a move do not resume the way back, which would start VMs that their owner has switched off."""
    fleet = MigratingFleet(2, migrateFrom=None, **pools(a=2))
    fleet.converge()
    fleet.edit(migrateFrom=UNIFORM, migration="Back", **pools(a=4))
    fleet.converge()
    fleet.owner.send("POST", f"{UNIFORM}/deallocate")
    fleet.owner.settle()
    move(fleet, left, 4)
    fleet.converge(30)
    assert (fleet.old_requests, len(fleet.vms)) == ([], 2)


@each_move
def test_way_back_during_a_move_without_quota(left: dict[str, int]) -> None:
    """No VM is deleted early to make room for one that the way back would delete as well."""
    fleet = MigratingFleet(**pools(a=3))
    fleet.converge()
    fleet.scenario(quotas={"standardDSv5Family": 14})
    move(fleet, left, 3, migration="Back")
    fleet.converge(60)
    assert (fleet.lowest, len(fleet.old_serving), fleet.vms) == (3, 3, {})


def test_way_back_needs_a_removed_pool() -> None:
    """The VM of a removed pool stays while the old one is unhealthy and the new pool has no quota."""
    fleet = MigratingFleet(1, **pools(a=1))
    fleet.until(lambda: fleet.vms)
    fleet.edit(migration="Paused")
    fleet.run(10)
    fleet.region.make_unhealthy("legacy_0")
    fleet.scenario(quotas={"standardDSv5Family": 4})
    move(fleet, {}, 1, migration="Back")
    fleet.run(20)
    assert (len(fleet.serving), fleet.plan.migration.state) == (1, "Back")


def test_way_back_passes_a_failed_start() -> None:
    """An old VM that finds no host is reported and tried again later, and the others are started meanwhile."""
    fleet = MigratingFleet(2)
    fleet.converge()
    fleet.scenario(capacity=(CapacityLimit(0, fleet.region.vm("legacy_0").zone),))
    fleet.edit(migration="Back")
    fleet.run(15)
    assert fleet.old_names("start") == ["legacy_0", "legacy_1"]
    assert (len(fleet.serving), fleet.waits) == (1, {"RequestRefused"})
    fleet.scenario(capacity=())
    fleet.skip(60)
    fleet.converge(15)
    assert (len(fleet.old_serving), fleet.vms) == (2, {})


def test_undone_migration_keeps_the_earlier_vms() -> None:
    """After the way back, a lost VM of those that the fleet had before the migration is replaced."""
    fleet = MigratingFleet(2, migrateFrom=None)
    fleet.converge()
    fleet.edit(migrateFrom=UNIFORM, replicas=4)
    fleet.until(lambda: len(fleet.vms) == 3)
    fleet.edit(migration="Back")
    fleet.converge()
    fleet.by_hand(min(fleet.vms), SingleDelete())
    fleet.run(20)
    assert len(fleet.serving) == 2


def test_old_set_is_handed_back() -> None:
    """After the way back, the owner may deallocate and delete old VMs: none is started, and the fleet does not grow."""
    fleet = MigratingFleet()
    fleet.until(lambda: len(fleet.old_on) == 2)
    fleet.edit(migration="Back")
    fleet.converge()
    fleet.owner.send("POST", f"{UNIFORM}/virtualMachines/1/deallocate")
    fleet.owner.send("DELETE", f"{UNIFORM}/virtualMachines/2")
    fleet.run(15)
    assert (fleet.old_on, fleet.vms, fleet.last.converged) == ({"legacy_0"}, {}, True)
    fleet.edit(migration="Forward")
    fleet.converge()
    assert (fleet.old_on, len(fleet.serving)) == (set(), 3)


def test_lost_record_of_a_large_set() -> None:
    """If the record is lost when all of more than 50 old VMs are off, the fleet gets its VMs."""
    fleet = MigratingFleet(51, replicas=1)
    fleet.owner.send("POST", f"{UNIFORM}/deallocate")
    fleet.owner.settle()
    fleet.converge(20)
    assert len(fleet.serving) == 1


def test_way_back_without_a_record() -> None:
    """If the record is lost after the migration, the way back starts nothing, and says so."""
    fleet = MigratingFleet(2)
    fleet.converge()
    lose_record(fleet)
    fleet.converge()
    fleet.edit(migration="Back")
    fleet.run(5)
    assert (fleet.last.converged, fleet.stalled, len(fleet.serving)) == (False, "OldSet", 2)
    assert "start the old VMs yourself" in fleet.said


def test_way_back_names_what_it_leaves() -> None:
    """After a record was lost halfway, the way back says which old VMs stay off."""
    fleet = MigratingFleet(4)
    fleet.until(lambda: len(fleet.old_on) == 3)
    lose_record(fleet)
    fleet.edit(migration="Back")
    fleet.converge()
    assert "1 old VM that was off when the migration was first recorded" in fleet.said


@pytest.mark.parametrize(
    "alter",
    [lambda _: None, lambda body: body | {"properties": {"virtualMachines": []}}],
    ids=["missing", "empty"],
)
def test_one_wrong_answer_does_not_end_it(alter: Callable[[Any], Any]) -> None:
    """If Azure shows no old set or no VMs for one pass, the drain that had begun is not forgotten."""
    fleet = MigratingFleet(2, AVAILABILITY_SET, through_sdk=True, drain={"timeoutMinutes": 5})
    fleet.until(lambda: fleet.old_requests)
    alter_answers(fleet, "availabilitySets/legacy", alter)
    fleet.one_pass()
    fleet.cloud.transport.answer = fleet.cloud._answer
    fleet.edit(migration="Paused")
    fleet.run(5)
    assert (fleet.plan.migration.state, fleet.old_serving) == ("Paused", {"legacy_0", "legacy_1"})


def test_deleting_the_fleet_warns_of_old_vms() -> None:
    """The plan that deletes a migrating fleet says that this starts no old VM."""
    fleet = MigratingFleet()
    fleet.until(lambda: len(fleet.old_on) == 2)
    fleet.run(1)
    fleet.edit(state="Absent", deletionPolicy="Delete")
    fleet.one_pass()
    assert "deleting the fleet does not put old VMs back into service" in fleet.said


def test_drain_with_the_nic_ids_of_azure() -> None:
    """Azure has the NICs of a Uniform scale set below its VMs, and the drain finds them in the backend pool."""
    fleet = MigratingFleet(1, through_sdk=True, drain={"timeoutMinutes": 1})
    (row,) = fleet.owner.send("GET", f"{UNIFORM}/virtualMachines")["value"]
    emulated = row["properties"]["networkProfile"]["networkInterfaces"][0]["id"].encode()
    real = f"{UNIFORM}/virtualMachines/0/networkInterfaces/nic".encode()

    def translated(sent: Any) -> Reply:
        reply = fleet.cloud._answer(replace(sent, content=sent.content.replace(real, emulated)))
        return Reply(reply.status, reply.content.replace(emulated, real), reply.headers)

    fleet.cloud.transport.answer = translated
    fleet.until(lambda: fleet.old_requests)
    assert fleet.last.observed.old_set.vms[0].nics == (real.decode(),)
    assert (fleet.old_on, fleet.old_serving) == ({"legacy_0"}, set())


@pytest.mark.parametrize("on", [0, 1], ids=["complete", "halfway"])
def test_way_back_keeps_added_replicas(on: int) -> None:
    """Two old VMs take back the work of two new ones. Replicas that were added since stay, and are replaced if they are lost."""
    fleet = MigratingFleet(2)
    fleet.until(lambda: len(fleet.old_on) == on)
    fleet.edit(replicas=6)
    fleet.until(lambda: fleet.total_serving >= 6)
    fleet.least = 6
    fleet.edit(migration="Back")
    fleet.converge()
    assert (len(fleet.serving), len(fleet.old_serving)) == (4, 2)
    fleet.by_hand(min(fleet.vms), SingleDelete())
    fleet.converge()
    assert (len(fleet.serving), fleet.plan.migration.state) == (4, "Undone")


@pytest.mark.parametrize("cause", ["consent", "autoscale", "typo"])
def test_waiting_fleet_replaces_lost_vms(cause: str) -> None:
    """While its migration cannot begin, a fleet keeps the size that it had, and the way back returns to that size."""
    fleet = MigratingFleet(2, migrateFrom=None)
    fleet.converge()
    fleet.owner.send("PATCH", UNIFORM, {"tags": {} if cause == "consent" else CONSENT})
    fleet.owner.autoscale(enabled=cause == "autoscale")
    fleet.edit(migrateFrom=UNIFORM + "x" * (cause == "typo"), replicas=4)
    fleet.run(2)
    fleet.by_hand(min(fleet.vms), SingleDelete())
    fleet.new_process()
    fleet.run(10)
    assert (len(fleet.serving), len(fleet.vms), fleet.plan.migration.state) == (2, 2, "Waiting")
    fleet.by_hand(min(fleet.vms), SingleDelete())
    fleet.owner.send("PATCH", UNIFORM, {"tags": CONSENT})
    fleet.owner.autoscale(enabled=False)
    fleet.edit(migrateFrom=UNIFORM, migration="Back")
    fleet.converge()
    assert (len(fleet.serving), len(fleet.old_serving)) == (2, 2)


def test_size_of_a_waiting_fleet_is_forgotten() -> None:
    """A typo in `migrateFrom` keeps the record of the migration, and without the field no size stays recorded."""
    fleet = MigratingFleet(1)
    fleet.converge()
    record = fleet.tags["evenkeel-migration"]
    fleet.edit(migrateFrom=f"{UNIFORM}x")
    fleet.run(2)
    assert fleet.tags["evenkeel-migration"] == f"{record} =1"
    fleet.edit(migrateFrom=None)
    fleet.run(2)
    assert fleet.tags["evenkeel-migration"] == record


def test_old_vms_stay_for_unreachable_ones() -> None:
    """E6: No old VM is deallocated for a new one that fails the probe of the load balancer, and the wait is reported."""
    fleet = MigratingFleet(2)
    fleet.scenario(failed_probes=(FailedProbe(image=OLD),))
    fleet.until(lambda: fleet.stalled or fleet.old_requests, 60)
    assert (fleet.old_requests, fleet.stalled) == ([], "NotServing")
    assert "check the probe and the network rules" in fleet.said
    fleet.scenario(failed_probes=())
    fleet.converge()


@pytest.mark.parametrize("drain", [None, {"timeoutMinutes": 1}])
def test_way_back_deletes_unreachable_vms_first(drain: Any) -> None:
    """The way back keeps the new VMs that pass the probe of the load balancer until old ones serve in their place."""
    fleet = MigratingFleet(3, drain=drain)
    fleet.until(lambda: len(fleet.old_on) == 2 and len(fleet.vms) == 2)
    fleet.scenario(failed_probes=(FailedProbe(instance=vm(1)),))
    fleet.run(5)
    fleet.edit(migration="Back")

    def is_undone() -> bool:
        assert len(fleet.old_serving) + len(set(fleet.serving) - {vm(1)}) >= 3
        return fleet.last.converged

    fleet.until(is_undone)


def test_drained_vm_fails_no_probe() -> None:
    """A migration that waits for a VM which a person has drained does not blame the load balancer."""
    fleet = MigratingFleet(2, drain={"timeoutMinutes": 1})
    fleet.until(lambda: len(fleet.old_on) == 1 and len(fleet.vms) == 2)
    fleet.least = 0
    fleet.ask(vm(1), action=Action.DRAIN)
    fleet.run(25)
    assert f"{vm(1)} is drained" in fleet.said
    assert "check the probe" not in fleet.said


def test_stopped_migration_reports_its_last_work() -> None:
    """While an old VM is still being deallocated, the fleet is reconciling, also if the migration cannot go on."""
    fleet = MigratingFleet(4)
    fleet.until(lambda: fleet.old_requests)
    fleet.edit(migration="Paused")
    report = fleet.one_pass()
    assert report.status is not None
    assert (report.in_flight, report.status.summary) == (True, "Reconciling")


def test_repaired_vm_counts_as_serving() -> None:
    """A new VM that serves after a restart takes the place of an old one, although its repair is still on record."""
    fleet = MigratingFleet(2, repair={"actions": ["Restart"], "graceMinutes": 30})
    fleet.until(lambda: fleet.serving)
    fleet.edit(migration="Paused")
    fleet.region.make_unhealthy(min(fleet.serving), cured_by=Cure.RESTART)
    fleet.until(lambda: any(found.acted_at for found in fleet.disruption_records.values()))
    fleet.edit(migration=None)
    fleet.until(lambda: not fleet.old_serving, 30)


def test_empty_pool_hides_no_stall() -> None:
    """A migration that waits for a deallocated VM is stalled, although a pool that is still empty has a new template to prove."""
    fleet = MigratingFleet(**pools(a=2, b=1), update=quick(maxSurge=1))
    fleet.until(lambda: fleet.sent("install"))
    fleet.skip(5)
    fleet.by_hand(vm(1), PowerOperation.DEALLOCATE)
    fleet.edit(**pools(NEW, a=2, b=1))
    fleet.run(30)
    assert fleet.stalled == "InstancesStopped"


def test_restarts_under_a_new_lock_end() -> None:
    """Restarts whose additional VMs exist when the resource group is locked are carried out, and the migration is stalled."""
    fleet = MigratingFleet(4, update=quick(maxSurge=2, maxUnavailable=1))
    fleet.least, fleet.missing = 3, 2
    fleet.until(lambda: fleet.serving)
    fleet.edit(operations=[{"id": "restart-1", "do": "Restart", "members": "all"}])
    fleet.until(lambda: any(tags.REPLACES in found.tags for found in fleet.vms.values()))
    group = fleet.fleet.ref.id.partition("/providers/")[0]
    fleet.region.add_lock(LockLevel.CAN_NOT_DELETE, group)
    fleet.run(40)
    assert {vm(1), vm(2)} <= set(fleet.names("restart"))
    assert fleet.stalled == "Locked"
