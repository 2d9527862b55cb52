"""The old VMs of a migration count for the approval of an edit."""

from __future__ import annotations

import asyncio
import json
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.autoscale.overrides import needed_consent
from controller.core.migration.record import read_record
from controller.core.model.autoscale import Override
from controller.core.model.tags import MIGRATION
from controller.core.plan import observe_context
from controller.engine.observe.other_fleets import OtherFleets, SourcedFleet
from controller.engine.reconciler import run_pass
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.base import LockLevel
from providers.simulated.provider import SimulatedProvider
from tests.harness.migrating_fleet import AVAILABILITY_SET, UNIFORM, MigratingFleet
from tests.harness.running_fleet import NEW, quick
from tests.harness.scaling_fleet import ScalingFleet
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow


def consent_for(web: MigratingFleet, replicas: int) -> str:
    """Return why an override needs consent after the next pass; empty if it needs none."""
    seen, now = web.one_pass(), web.region.clock.now
    context = observe_context(web.fleet, seen.observed, seen.memory, now)
    wanted = Override(replicas, now + timedelta(hours=1))
    return needed_consent(context, context.fleet.pools[0], wanted) or ""


def test_edit_during_a_migration() -> None:
    """After an edit from 16 replicas to 2, no further old VM is switched off until that is approved."""
    web = MigratingFleet(16)
    web.until(lambda: web.old_names("deallocate"))
    assert not any(one.report.plan.approval for one in web.passes)
    on = web.old_on
    web.edit(replicas=2)
    web.run(10)
    assert (web.old_on, web.sent("delete"), web.stalled) == (on, [], "ApprovalNeeded")
    web.least = 2
    web.approve()
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 2)


def test_migration_to_far_fewer_vms() -> None:
    """A migration from 16 VMs to 2 begins after one approval, and needs no second one."""
    web = MigratingFleet(16, replicas=2)
    web.run(10)
    assert (web.old_requests, web.stalled) == ([], "ApprovalNeeded")
    web.approve()
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 2)


@pytest.mark.parametrize(("replicas", "override"), [(2, 15), (16, 2)])
def test_override_counts_old_vms(replicas: int, override: int) -> None:
    """An override needs consent if it, or its end, leaves far fewer VMs than the old scale set has."""
    web = MigratingFleet(16, replicas=replicas)
    assert consent_for(web, override).startswith("14 of 16 VMs would be deleted")


@pytest.mark.parametrize("direction", ["Paused", "Back"])
@pytest.mark.parametrize("old_on", [20, 14])
def test_override_of_a_stopped_migration(direction: str, old_on: int) -> None:
    """While a migration does not go forward, an override needs consent only after an edit that will need an approval."""
    web = MigratingFleet(20, update={"maxSurge": 2})
    web.until(lambda: web.vms and len(web.old_on) <= old_on)
    web.edit(migration=direction)
    web.run(5)
    assert consent_for(web, 20) == ""
    web.least = 6
    web.edit(replicas=6)
    assert "would be deleted when the migration continues" in consent_for(web, 20)


def test_low_override_is_corrected() -> None:
    """During a pause, an override of 2 can be raised to the 16 replicas without consent."""
    web = MigratingFleet(16, migration="Paused")
    web.run(2)
    ScalingFleet.scale(web, 2)
    assert consent_for(web, 16) == ""


def test_way_back() -> None:
    """The way back deletes none of 12 new VMs before its approval, although it would delete few at a time."""
    web = MigratingFleet(12, update={"maxSurge": 4})
    web.converge()
    web.edit(migration="Back")
    web.run(8)
    assert (len(web.vms), web.stalled) == (12, "ApprovalNeeded")
    web.approve()
    web.converge()
    assert (web.vms, len(web.old_serving)) == ({}, 12)
    assert len(web.sent("delete")) == 12


@pytest.mark.parametrize("directions", [["Back"], ["Paused", "Back"]])
def test_way_back_has_its_own_approval(directions: list[str]) -> None:
    """The approval to deallocate 30 old VMs for 15 new ones does not allow the way back to delete those."""
    web = MigratingFleet(30, replicas=15, update={"maxSurge": 12})
    web.run(2)
    web.approve()
    web.until(lambda: len(web.vms) == 12)
    for direction in directions:
        web.edit(migration=direction)
        web.run(10)
    assert (len(web.vms), web.stalled) == (12, "ApprovalNeeded")
    web.approve()
    web.converge()
    assert (web.vms, len(web.old_serving)) == ({}, 30)


def _neighbour(web: MigratingFleet, replicas: int) -> Fleet:
    """Return the spec of another fleet in the resource group."""
    document = json.loads(web.text) | {"metadata": {"name": "api"}}
    own = {name: web.spec[name] for name in ("azure", "sizes", "template")}
    document["spec"] = own | {"replicas": replicas}
    (fleet,) = compile_specs([SourceFile("api.yaml", json.dumps(document).encode())]).fleets
    return fleet


def _beside_neighbour(web: MigratingFleet, replicas: int) -> None:
    """Give the spec of the other fleet, which has 12 VMs, these replicas."""
    provider, clock = SimulatedProvider(web.region), web.region.clock
    if web.others is None:
        asyncio.run(run_pass(_neighbour(web, 12), provider, clock))
    other = SourcedFleet("", _neighbour(web, replicas))
    web.others = OtherFleets(provider, clock, lambda: [SourcedFleet("", web.fleet), other])


def _approved_with_neighbour(**spec: Any) -> MigratingFleet:
    """A migration from 16 VMs to 8 that was approved because another fleet shrinks too."""
    web = MigratingFleet(16, **{"replicas": 8, "update": {"maxSurge": 1}, **spec})
    _beside_neighbour(web, 2)
    web.run(3)
    assert web.stalled == "ApprovalNeeded"
    web.approve()
    return web


def _grow_old_set(web: MigratingFleet, capacity: int) -> None:
    web.owner.send("PATCH", UNIFORM, {"sku": {"name": "Standard_D2s_v5", "capacity": capacity}})
    web.owner.settle()


def _has_asked(web: MigratingFleet) -> bool:
    return any(one.report.plan.awaits_approval for one in web.passes)


def test_shared_removal_needs_one_approval() -> None:
    """A migration to fewer VMs needs no second approval while the edit of another fleet, with which it is large, goes and comes."""
    web = _approved_with_neighbour()
    web.until(lambda: web.old_names("deallocate"))
    _beside_neighbour(web, 12)
    web.run(3)
    _beside_neighbour(web, 2)
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 8)


def test_rollout_needs_no_second_approval() -> None:
    """The additional VM of a rollout does not make an approved migration wait for another fleet again."""
    web = _approved_with_neighbour(update=quick(maxSurge=1))
    web.until(lambda: len(web.serving) >= 4)
    web.forget()
    web.edit(NEW)
    web.converge()
    assert (web.old_on, web.images, _has_asked(web)) == (set(), {NEW: 8}, False)


def test_begun_migration_removes_no_more() -> None:
    """A migration that needed no approval when it began is no part of a large removal that another fleet begins later."""
    web = MigratingFleet(16, replicas=8, update={"maxSurge": 1})
    _beside_neighbour(web, 12)
    web.until(lambda: len(web.old_on) <= 12)
    _beside_neighbour(web, 2)
    web.converge()
    assert (web.old_on, _has_asked(web)) == (set(), False)


def test_reverted_edit_waits_for_other_fleets() -> None:
    """VMs that a migration has got for more replicas are not deleted under its approval when the edit is reverted."""
    web = _approved_with_neighbour()
    web.least = 0
    web.until(lambda: len(web.vms) >= 5)
    web.edit(replicas=16)
    web.until(lambda: len(web.vms) >= 12)
    web.edit(replicas=8)
    web.run(20)
    assert (web.sent("delete"), web.stalled) == ([], "ApprovalNeeded")


def test_repeated_edit_needs_another_approval() -> None:
    """An approved edit from 24 replicas to 2 that is reverted during the migration waits again when it comes back."""
    web = MigratingFleet(24, update={"maxSurge": 1})
    web.least = 0
    web.until(lambda: web.old_names("deallocate"))
    web.edit(replicas=2)
    web.run(1)
    web.approve()
    web.run(1)
    web.edit(replicas=24)
    web.run(3)
    on = web.old_on
    web.edit(replicas=2)
    web.run(10)
    assert (web.old_on, web.stalled) == (on, "ApprovalNeeded")


def test_way_back_ends_the_approval() -> None:
    """An approved migration that is undone needs a new approval when it begins again."""
    web = _approved_with_neighbour()
    web.until(lambda: web.old_names("deallocate"))
    _beside_neighbour(web, 12)
    web.edit(migration="Back")
    web.converge()
    _beside_neighbour(web, 2)
    web.edit(migration="Forward")
    web.run(20)
    assert (len(web.old_on), web.stalled) == (16, "ApprovalNeeded")


@pytest.mark.parametrize("passes", [0, 1, 10])
def test_approval_covers_no_other_old_set(passes: int) -> None:
    """The approval of a migration, used or not, switches off no VM of another old set of the same size."""
    web = MigratingFleet(16, replicas=4, update={"maxSurge": 1})
    web.least = 0
    other = AVAILABILITY_SET.replace("legacy", "second")
    web.owner.availability_set(16, path=other)
    web.run(2)
    web.approve()
    web.run(passes)
    web.old_requests.clear()
    web.edit(migrateFrom=other)
    web.run(15)
    assert (web.old_requests, web.stalled) == ([], "ApprovalNeeded")


@pytest.mark.parametrize("minutes", [0, 1, *one_in(2, range(4, 12))])
def test_approval_covers_no_added_old_vms(minutes: int) -> None:
    """If the owner adds many VMs to the old set at any time after an approval, none is switched off without another one."""
    web = MigratingFleet(16, replicas=4, update={"maxSurge": 1})
    web.least = 0
    web.run(2)
    web.approve()
    web.run(minutes)
    _grow_old_set(web, 46)
    on = web.old_on
    web.run(15)
    assert (web.old_on, web.stalled) == (on, "ApprovalNeeded")
    web.approve()
    web.until(lambda: web.old_on < on)


def test_added_old_vms_need_an_approval() -> None:
    """A migration that has needed no approval waits for one if the old set grows by many VMs while one of its VMs is marked."""
    web = MigratingFleet(8, update={"maxSurge": 1})
    web.until(lambda: len(web.old_on) < 8 and " " not in web.tags[MIGRATION])
    web.until(lambda: " " in web.tags[MIGRATION])
    _grow_old_set(web, 46)
    on = web.old_on
    web.run(20)
    assert (web.old_on, web.stalled) == (on, "ApprovalNeeded")


def test_added_vms_replace_no_deallocated_ones() -> None:
    """If the owner adds as many old VMs as an approved migration has switched off, these wait for another approval."""
    web = MigratingFleet(16, replicas=4, update={"maxSurge": 1})
    web.run(2)
    web.approve()
    web.until(lambda: len(web.old_on) <= 4)
    _grow_old_set(web, 32 - len(web.old_on))
    web.run(20)
    assert (len(web.old_on), web.stalled) == (16, "ApprovalNeeded")


def test_approval_of_zero_covers_no_old_vms() -> None:
    """The approval of `replicas: 0`, which switches no old VM off, does not allow that for two replicas later."""
    web = MigratingFleet(30, update={"maxSurge": 3})
    web.least = 0
    web.until(lambda: len(web.vms) >= 12)
    web.edit(replicas=0)
    web.run(2)
    web.approve()
    web.until(lambda: not web.vms)
    on = web.old_on
    web.edit(replicas=2)
    web.run(15)
    assert (web.old_on, web.stalled) == (on, "ApprovalNeeded")


def test_full_tags_hide_no_stall() -> None:
    """An approved migration whose accepted numbers have no room among 50 tags is still stalled by a lock on the old set."""
    web = MigratingFleet(16, replicas=4, update={"maxSurge": 1})
    web.run(2)
    web.write_tags(web.tags | {f"x{number}": "1" for number in range(50 - len(web.tags))})
    web.approve()
    web.run(8)
    web.region.add_lock(LockLevel.CAN_NOT_DELETE, UNIFORM)
    web.until(lambda: web.stalled == "Locked", minutes=60)


def test_complete_migration_changes_no_token() -> None:
    """The approval to delete a fleet holds if the `migrateFrom` of its complete migration is removed in the same edit."""
    web = MigratingFleet(12, update={"maxSurge": 6})
    web.least = 0
    web.converge()
    web.edit(state="Absent", deletionPolicy="Delete")
    web.run(1)
    web.approve()
    web.edit(migrateFrom=None)
    web.until(lambda: not web.vms)


def _just_begun(old: int, replicas: int, surge: int = 1) -> MigratingFleet:
    """A migration that has marked its first old VM."""
    web = MigratingFleet(old, replicas=replicas, update={"maxSurge": surge})
    web.least = 0
    web.until(lambda: " " in web.tags.get(MIGRATION, ""))
    return web


@pytest.mark.parametrize("with_pause", [False, True])
def test_beginning_and_edit_add_up(with_pause: bool) -> None:
    """A migration from 20 VMs to 10 needs no approval, but an edit to 2 replicas just after it has begun does, even after a pause."""
    web = _just_begun(20, 10)
    if with_pause:
        web.edit(migration="Paused")
        web.one_pass()
    web.edit(migration="Forward", replicas=2)
    web.run(45)
    assert (len(web.old_on), web.stalled) == (20, "ApprovalNeeded")


@pytest.mark.parametrize("stop", [{}, {"migration": "Paused"}, {"migrateFrom": None}], ids=str)
def test_deletions_amid_migration_add_up(stop: dict[str, str | None]) -> None:
    """Edits that delete 7 and then 10 of 22 new VMs within minutes need an approval, also if the second stops the migration."""
    web = MigratingFleet(24, update={"maxSurge": 2})
    web.least = 0
    web.until(lambda: len(web.vms) == 22)
    hold = {"evenkeel-migrate-to": "web-rg/web", "evenkeel-hold": "owner=ops;reason=x"}
    web.owner.send("PATCH", web.source, {"tags": hold})
    web.run(40)
    web.edit(replicas=15)
    web.until(lambda: len(web.vms) == 15, 20)
    web.edit(replicas=5, **stop)
    web.run(10)
    assert (len(web.vms), web.stalled) == (15, "ApprovalNeeded")


@pytest.mark.parametrize(
    "edit", [{"state": "Absent", "deletionPolicy": "Delete"}, {"replicas": 0}], ids=str
)
def test_giving_up_deletes_only_new_vms(edit: dict[str, object]) -> None:
    """Deleting the four new VMs of a migration that has just begun needs no approval: the old ones stay."""
    web = _just_begun(14, 10, surge=4)
    web.edit(**edit)
    web.run(10)
    assert (len(web.old_on), _has_asked(web)) == (14, False)


def test_former_old_set_is_not_gone() -> None:
    """After `migrateFrom` is corrected to a smaller set, the VMs of the first one do not count as deleted."""
    web = _just_begun(20, 12)
    other = AVAILABILITY_SET.replace("legacy", "second")
    web.owner.availability_set(6, path=other)
    web.edit(migrateFrom=other, replicas=5)
    web.run(10)
    assert not _has_asked(web)


def test_complete_migration_adds_up_with_next() -> None:
    """The old VMs of a complete migration count as gone, also if `migrateFrom` then names the next set."""
    web = MigratingFleet(20, replicas=10, update={"maxSurge": 10})
    web.least = 0
    other = AVAILABILITY_SET.replace("legacy", "second")
    web.owner.availability_set(2, path=other)
    web.converge(20)
    web.edit(migrateFrom=other, replicas=2)
    web.run(5)
    assert (len(web.vms), web.stalled) == (10, "ApprovalNeeded")


@pytest.mark.parametrize(("own", "direction"), [(0, "Forward"), (4, "Paused")])
def test_record_is_steady_under_override(own: int, direction: str) -> None:
    """An override of an unapproved migration without new replicas does not make each pass write the record."""
    web = MigratingFleet(20, replicas=own, migrateFrom=None, update={"maxSurge": 1})
    web.least = 0
    web.run(10)
    web.edit(migrateFrom=web.source, migration="Paused")
    web.run(2)
    ScalingFleet.scale(web, own + 4, 120)
    web.edit(migration=direction)
    web.run(15)
    record = web.tags[MIGRATION]
    web.one_pass()
    assert web.tags[MIGRATION] == record


def test_wrong_replicas_are_corrected() -> None:
    """If `replicas` is corrected instead of approved, the migration keeps its surge and needs no approval."""
    web = MigratingFleet(16, replicas=2, update={"maxSurge": 1})
    web.run(2)
    assert web.stalled == "ApprovalNeeded"
    web.least = 16
    web.edit(replicas=16)
    web.converge()
    assert (web.old_on, len(web.serving), web.highest) == (set(), 16, 17)


def test_wrong_replicas_are_corrected_while_paused() -> None:
    """If a waiting migration is paused to correct `replicas`, it keeps its surge and needs no approval afterwards."""
    web = MigratingFleet(16, replicas=2, update={"maxSurge": 1})
    web.run(2)
    web.edit(migration="Paused")
    web.run(2)
    web.edit(replicas=16)
    web.run(5)
    web.edit(migration="Forward")
    web.run(10)
    assert (web.stalled, web.highest) == (None, 17)


def test_paused_migration_can_scale_out() -> None:
    """Replicas that are added during a pause are created at once, also before any old VM is marked."""
    web = MigratingFleet(6, migration="Paused")
    web.run(2)
    web.edit(replicas=10)
    web.run(5)
    assert (len(web.old_serving), len(web.serving)) == (6, 4)


@pytest.mark.parametrize(("direction", "surge"), [("Forward", 1), ("Paused", 0)])
def test_override_adds_vms_before_approval(direction: str, surge: int) -> None:
    """An override adds its VMs at once to a migration that needs an approval."""
    web = MigratingFleet(16, replicas=4, migration=direction, update={"maxSurge": 1})
    web.run(2)
    ScalingFleet.scale(web, 8, 30)
    web.run(4)
    assert len(web.vms) == 4 + surge


@pytest.mark.parametrize("old_on", [13, 0])
def test_small_way_back_needs_no_approval(old_on: int) -> None:
    """The way back from a migration of 14 VMs to 10 does not take the old VMs for deleted ones."""
    web = MigratingFleet(14, replicas=10, update={"maxSurge": 4})
    web.until(lambda: len(web.old_on) <= old_on)
    web.edit(migration="Back")
    web.converge()
    assert (web.vms, len(web.old_serving), _has_asked(web)) == ({}, 14, False)


def test_approval_amid_deallocations_covers_all() -> None:
    """After an approval that comes while old VMs are being deallocated, none of the others counts as added."""
    web = MigratingFleet(40, replicas=30, update={"maxSurge": 8})
    web.least = 0
    web.until(lambda: len(web.old_on) < 40)
    web.edit(replicas=8)
    web.one_pass()
    web.approve()
    web.one_pass()
    web.edit(migration="Paused")
    web.run(5)
    record = read_record(web.preview().observed)
    assert record.accepted.on == len(web.old_on)


def test_restarted_old_vms_stay_approved() -> None:
    """Old VMs that their owner deallocates and starts during a pause need no second approval."""
    web = MigratingFleet(16, replicas=4, update={"maxSurge": 1})
    web.least = 0
    web.run(2)
    web.approve()
    web.run(2)
    web.edit(migration="Paused")
    web.run(3)
    numbers = [name.rpartition("_")[2] for name in web.old_on]
    for operation in ("deallocate", "start"):
        for number in numbers:
            web.owner.send("POST", f"{UNIFORM}/virtualMachines/{number}/{operation}")
        web.run(5)
    web.edit(migration="Forward")
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 4)


def test_approval_outlasts_the_migration() -> None:
    """An approved scale-in that holds delay until the migration is complete needs no second approval."""
    web = MigratingFleet(16, update={"maxSurge": 4})
    web.least = 0
    web.until(lambda: len(web.vms) == 16)
    held = list(web.vms)
    web.hold(*held)
    web.edit(replicas=4)
    web.run(1)
    web.approve()
    web.until(lambda: web.plan.migration.state == "Complete")
    web.run(2)
    web.hold(*held, value=None)
    web.converge()
    assert len(web.vms) == 4


def test_pause_keeps_the_approval() -> None:
    """An approved migration from 18 VMs to 6 continues after a pause."""
    web = MigratingFleet(18, replicas=6, update={"maxSurge": 1})
    web.run(2)
    web.approve()
    web.until(lambda: web.vms)
    web.edit(migration="Paused")
    web.run(10)
    web.edit(migration="Forward")
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 6)


def test_way_back_stays_approved_after_pause() -> None:
    """The approved deletion of 14 new VMs continues after a pause."""
    web = MigratingFleet(14, update={"maxSurge": 7})
    web.converge()
    web.edit(migration="Back", update={"maxSurge": 1})
    web.run(2)
    web.approve()
    web.until(lambda: len(web.vms) < 14)
    web.edit(migration="Paused")
    web.run(10)
    assert len(web.vms) > 10
    web.edit(migration="Back")
    web.converge()
    assert (web.vms, len(web.old_serving)) == ({}, 14)


@pytest.mark.parametrize(
    "edit", [{"migration": "Paused"}, {"migration": None, "migrateFrom": None}], ids=str
)
def test_wait_outlasts_the_direction(edit: dict[str, str | None]) -> None:
    """A lower count that waits for an approval with the way back still waits without that."""
    web = MigratingFleet(12, update={"maxSurge": 6})
    web.converge()
    web.edit(replicas=2, migration="Back")
    web.run(2)
    web.edit(**edit)
    web.run(10)
    assert (len(web.vms), web.stalled) == (12, "ApprovalNeeded")


def test_scale_in_during_a_pause() -> None:
    """The approval to delete 12 new VMs during a pause does not switch 28 old ones off afterwards."""
    web = MigratingFleet(28, update={"maxSurge": 14})
    web.until(lambda: len(web.vms) == 14)
    web.edit(migration="Paused", replicas=2)
    web.run(5)
    web.approve()
    web.until(lambda: len(web.vms) == 2)
    web.edit(migration="Forward")
    web.run(15)
    assert (len(web.old_on), web.stalled) == (28, "ApprovalNeeded")


def test_migration_during_a_scale_in() -> None:
    """The approval to delete 12 VMs does not cover a migration that is added meanwhile."""
    web = MigratingFleet(30, replicas=14, migrateFrom=None)
    web.converge()
    web.edit(replicas=2)
    web.run(1)
    web.approve()
    web.one_pass()
    web.edit(migrateFrom=web.source)
    web.run(20)
    assert (len(web.old_on), web.stalled) == (30, "ApprovalNeeded")


def test_wait_outlasts_a_pause() -> None:
    """The way back still waits after a pause, although a lost VM has made its deletion small."""
    web = MigratingFleet(11, update={"maxSurge": 6})
    web.converge()
    web.edit(migration="Back")
    web.run(2)
    web.region.delete_one(web.fleet.ref, min(web.vms))
    web.run(5)
    web.edit(migration="Paused")
    web.run(3)
    web.edit(migration="Back")
    web.run(15)
    assert (web.sent("delete"), web.stalled) == ([], "ApprovalNeeded")
