"""The old VMs of a migration count for the approval of an edit."""

from __future__ import annotations

import asyncio
import json
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.autoscale.overrides import needed_consent
from controller.core.model.autoscale import Override
from controller.core.plan import observe_context
from controller.engine.observe.other_fleets import OtherFleets, SourcedFleet
from controller.engine.reconciler import run_pass
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.simulated.provider import SimulatedProvider
from tests.harness.migrating_fleet import UNIFORM, MigratingFleet
from tests.harness.scaling_fleet import ScalingFleet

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


def test_shared_removal_needs_one_approval() -> None:
    """A migration to fewer VMs needs no second approval while the edit of another fleet, with which it is large, goes and comes."""
    web = MigratingFleet(16, replicas=8, update={"maxSurge": 1})
    provider, clock = SimulatedProvider(web.region), web.region.clock
    asyncio.run(run_pass(_neighbour(web, 12), provider, clock))
    specs = {"api": _neighbour(web, 2)}
    web.others = OtherFleets(
        provider, clock, lambda: [SourcedFleet("", fleet) for fleet in (web.fleet, specs["api"])]
    )
    web.run(3)
    assert web.stalled == "ApprovalNeeded"
    web.approve()
    web.until(lambda: web.old_names("deallocate"))
    specs["api"] = _neighbour(web, 12)
    web.run(3)
    specs["api"] = _neighbour(web, 2)
    web.converge()
    assert (web.old_on, len(web.serving)) == (set(), 8)


def test_reverted_edit_waits_for_other_fleets() -> None:
    """VMs that a migration has got for more replicas are not deleted under its approval when the edit is reverted."""
    web = MigratingFleet(16, replicas=8, update={"maxSurge": 1})
    web.least = 0
    provider, clock = SimulatedProvider(web.region), web.region.clock
    asyncio.run(run_pass(_neighbour(web, 12), provider, clock))
    shrunken = SourcedFleet("", _neighbour(web, 2))
    web.others = OtherFleets(provider, clock, lambda: [SourcedFleet("", web.fleet), shrunken])
    web.run(3)
    web.approve()
    web.until(lambda: len(web.vms) >= 5)
    web.edit(replicas=16)
    web.until(lambda: len(web.vms) >= 12)
    web.edit(replicas=8)
    web.run(20)
    assert (web.sent("delete"), web.stalled) == ([], "ApprovalNeeded")


def test_approval_covers_no_added_old_vms() -> None:
    """If the owner adds many VMs to the old set during an approved migration, none is switched off without another approval."""
    web = MigratingFleet(16, replicas=4, update={"maxSurge": 1})
    web.least = 0
    web.run(2)
    web.approve()
    web.until(lambda: len(web.old_on) <= 8)
    web.run(1)
    web.owner.send("PATCH", UNIFORM, {"sku": {"name": "Standard_D2s_v5", "capacity": 46}})
    web.owner.settle()
    on = web.old_on
    web.run(15)
    assert (web.old_on, web.stalled) == (on, "ApprovalNeeded")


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
