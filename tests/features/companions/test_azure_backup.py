"""Protection of VMs by Azure Backup, in whole passes."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.companions import CompanionPlan, CompanionStep
from providers.base import TagChange
from providers.companions import BackupItem, Protect, Protection, StopProtection
from providers.operations import SingleDelete
from providers.simulated import backup
from providers.simulated.provider import SimulatedProvider
from tests.features.companions.companion_fleet import ARM_FIRST, BACKUP, BOTH, VAULT, CompanionFleet
from tests.harness.running_fleet import NEW, quick, vm
from tests.providers.region_setup import a_request

pytestmark = pytest.mark.slow

OTHER = VAULT.replace("/main", "/other")
DAILY = dict.fromkeys((vm(1), vm(2), vm(3)), "daily")


def scale_in(fleet: CompanionFleet) -> str:
    """Delete one of three VMs, and return its name."""
    fleet.edit(replicas=2)
    fleet.until(lambda: fleet.sent("delete") and not fleet.region.vm(fleet.names("delete")[0]))
    return fleet.names("delete")[0]


def protect(fleet: CompanionFleet, name: str, policy: str) -> None:
    """Protect a VM without Evenkeel."""
    item = BackupItem(
        fleet.fleet.ref.instance_id(name), Protection.ACTIVE, f"{VAULT}/backupPolicies/{policy}"
    )
    backup.change(fleet.region.world, VAULT, item)
    fleet.skip(1)


@BOTH
def test_new_vm_is_protected_once(connect: Any) -> None:
    """B1: A new VM is protected by exactly one request, and another policy reaches all VMs."""
    fleet = CompanionFleet(connect, backup=BACKUP)
    assert fleet.backups() == DAILY
    fleet.edit(replicas=4)
    fleet.run(30)
    assert fleet.names("companion") == [vm(4)]
    fleet.edit(backup={**BACKUP, "policy": "weekly"})
    fleet.converge()
    assert list(fleet.backups().values()) == ["weekly"] * 4


@ARM_FIRST
@pytest.mark.parametrize("state", ["BackupsSuspended", "ProtectionStopped"])
def test_scale_in_stops_protection(connect: Any, state: str) -> None:
    """B2: Half an hour after a scale-in, the protection of the deleted VM is stopped and its item stays, in both kinds of vault."""
    fleet = CompanionFleet(connect, backup=BACKUP)
    fleet.scenario(immutable_vaults=("main",) * (state == "BackupsSuspended"))
    name = scale_in(fleet)
    fleet.run(29)
    assert fleet.backups() == DAILY
    fleet.run(15)
    assert fleet.backups() == DAILY | {name: state}
    assert fleet.names("companion") == [name]
    assert ("keeps and bills" in fleet.said) is (state == "ProtectionStopped")
    assert "evenkeel-backup-missing" not in fleet.tags


def test_unknown_vault_kind_is_tried() -> None:
    """B2: If the vault's settings cannot be read, the suspension is tried first, and the stop after Azure's refusal."""

    class WithoutSettings(SimulatedProvider):
        async def vault(self, ref: Any, vault: str) -> Any:
            return replace(await super().vault(ref, vault), is_immutable=None)

    fleet = CompanionFleet(WithoutSettings, backup=BACKUP)
    name = scale_in(fleet)
    fleet.run(50)
    assert (fleet.backups()[name], fleet.names("companion")) == ("ProtectionStopped", [name] * 2)


def test_new_processes_stop_protection() -> None:
    """B3: After a crash behind the deletion, protection is stopped even if each later pass is a new process."""
    fleet = CompanionFleet(backup=BACKUP)
    fleet.edit(replicas=2)
    while not fleet.sent("delete"):
        assert fleet.crash_after(1, 5)
    for _ in range(7):
        fleet.skip(10)
        fleet.new_process()
        fleet.one_pass()
    assert fleet.backups() == DAILY | {fleet.names("delete")[0]: "ProtectionStopped"}


@BOTH
def test_failed_list_stops_no_protection(connect: Any) -> None:
    """B3: While the vault cannot be listed, nothing is stopped; afterwards it is."""
    fleet = CompanionFleet(connect, backup=BACKUP)
    name = scale_in(fleet)
    fleet.fail("unavailable")
    fleet.run(50)
    assert not fleet.sent("companion")
    assert "backup vault main cannot be read" in fleet.said
    fleet.fail(None)
    fleet.until(lambda: fleet.backups()[name] == "ProtectionStopped", 15)


@ARM_FIRST
@pytest.mark.parametrize("problem", ["writeForbidden", "operationFails"])
def test_refusing_vault_blocks_nothing(connect: Any, problem: str) -> None:
    """B4: A vault that refuses requests, at once or later, is reported and blocks neither a creation nor the fleet's deletion."""
    fleet = CompanionFleet(connect, backup=BACKUP, replicas=1)
    fleet.fail(problem)
    fleet.edit(replicas=2)
    fleet.run(12)
    assert (len(fleet.serving), fleet.last.status.mismatch) == (2, "")
    assert f"backup vault main has failed for {vm(2)}" in fleet.said
    assert (
        "AuthorizationFailed" if problem == "writeForbidden" else "CloudInternalError"
    ) in fleet.said
    delete_fleet(fleet)
    fleet.fail(None)
    fleet.until(lambda: fleet.backups() == {vm(1): "ProtectionStopped"}, 20)


@BOTH
def test_new_process_shows_a_failed_stop(connect: Any) -> None:
    """B4: A process that did not send the request says why the backups of a deleted VM were not stopped."""
    fleet = CompanionFleet(connect, backup=BACKUP)
    name = scale_in(fleet)
    fleet.fail("operationFails")
    fleet.until(lambda: fleet.sent("companion"))
    fleet.skip(1)
    (problem,) = fleet.preview().plan.companions.problems
    assert f"has failed for {name}, which is tried again: CloudInternalError" in problem


def delete_fleet(fleet: CompanionFleet) -> None:
    fleet.missing = 10
    fleet.edit(state="Absent", deletionPolicy="Delete")
    fleet.run(2)
    if fleet.plan.approval:
        fleet.approve()
    fleet.until(lambda: not fleet.tags)


@BOTH
def test_deleted_fleet_stops_first(connect: Any) -> None:
    """B2: When a fleet is deleted, each protection is stopped after the hold time and before any VM is deleted."""
    fleet = CompanionFleet(connect, backup=BACKUP)
    start = fleet.minute
    delete_fleet(fleet)
    assert [one.kind for one in fleet.sent("companion", "delete")] == ["companion"] * 3 + [
        "delete"
    ] * 3
    assert fleet.sent("companion")[0].minute >= start + 10
    assert set(fleet.backups().values()) == {"ProtectionStopped"}


@BOTH
def test_other_vms_are_never_changed(connect: Any) -> None:
    """B5: The items of an adopted VM, of a VM with a member's name outside the scale set, and of other VMs stay as they are."""
    fleet = CompanionFleet(connect)
    name = scale_in(fleet)
    adopted, own = sorted(fleet.vms)
    fleet.by_hand(adopted, TagChange({"evenkeel-adopted": adopted}))
    outside, strangers = replace(fleet.fleet.ref, name=""), ("db-000001", vm(99))
    for one in (name, *strangers):
        fleet.region.create_standalone(outside, a_request(one))
    for one in (name, adopted, *strangers):
        protect(fleet, one, "yearly")
    fleet.skip(10)
    for one in strangers:
        fleet.region.delete_one(outside, one)
    fleet.edit(backup=BACKUP)
    fleet.run(60)
    assert not any(map(fleet.region.vm, strangers))
    assert fleet.backups() == dict.fromkeys((name, adopted, *strangers), "yearly") | {own: "daily"}


def test_without_block_nothing_ends() -> None:
    """B5: Removing `backup` from the spec stops no protection, not even that of a VM that is deleted later."""
    fleet = CompanionFleet(backup=BACKUP)
    fleet.edit(backup=None)
    scale_in(fleet)
    fleet.run(50)
    assert fleet.backups() == DAILY


def test_other_vault_is_for_new_vms() -> None:
    """B1: Another vault protects only new VMs; the others are named, and stopped in their own vault after their deletion."""
    fleet = CompanionFleet(backup=BACKUP, replicas=1)
    fleet.edit(backup={**BACKUP, "vault": OTHER}, replicas=2)
    fleet.new_process()
    fleet.converge()
    assert (fleet.backups(), fleet.backups(OTHER)) == ({vm(1): "daily"}, {vm(2): "daily"})
    assert f"stay in vault main: {vm(1)}" in fleet.said
    fleet.edit(replicas=1, scaleIn={"remove": [vm(1)]})
    fleet.run(55)
    assert fleet.backups() == {vm(1): "ProtectionStopped"}
    assert fleet.tags["evenkeel-companions"] == "v:ops/other"


@pytest.mark.parametrize(
    "change",
    [
        StopProtection(vm(1), VAULT, Protection.STOPPED),
        Protect(vm(1), VAULT, f"{VAULT}/backupPolicies/short"),
        Protect("db-000001", VAULT, f"{VAULT}/backupPolicies/daily"),
    ],
)
def test_guard_rejects_wrong_steps(change: Any) -> None:
    """B5: The guard rejects a stop for a VM that stays, another policy than that of the spec, and a VM of others."""
    fleet = CompanionFleet(backup=BACKUP, replicas=1)
    plan = replace(fleet.plan, companions=CompanionPlan((CompanionStep(change, "", ""),)))
    observed = fleet.last.observed
    (violation,) = guard.check(fleet.fleet, observed, plan, observed.observed_at)
    assert violation.endswith(f"for {change.instance}, which the spec does not allow")


def test_frozen_fleet_only_protects() -> None:
    """A frozen fleet backs up the VM that replaces a lost one, and stops the backups of that only when its spec is valid again."""
    fleet = CompanionFleet(backup=BACKUP)
    fleet.edit(replicas=None, autoscale={"minReplicas": 3, "maxReplicas": 3})
    fleet.provider = SimulatedProvider(fleet.region)
    fleet.run(2)
    fleet.fleet = replace(fleet.fleet, is_frozen=True)
    fleet.by_hand(vm(1), SingleDelete())
    fleet.run(60)
    assert fleet.backups() == DAILY | {vm(4): "daily"}
    fleet.edit()
    fleet.until(lambda: fleet.backups()[vm(1)] != "daily", 60)


def rename(fleet: CompanionFleet, image: str | None = None, **spec: Any) -> None:
    """Call the fleet ``shop``. It keeps its scale set."""
    fleet.metadata["name"] = "shop"
    fleet.edit(image, azure=fleet.spec["azure"] | {"scaleSet": "web"}, **spec)


def test_renamed_fleet_stops_earlier_backups() -> None:
    """After a rename, the backups of deleted VMs with the earlier name are stopped, also when none of these is left."""
    fleet = CompanionFleet(SimulatedProvider, backup=BACKUP, update=quick(0))
    rename(fleet, NEW)
    fleet.run(90)
    stopped = {name for name, state in fleet.backups().items() if state == "ProtectionStopped"}
    assert (stopped, "evenkeel-backup-missing" in fleet.tags) == (DAILY.keys(), False)


def test_next_owner_of_name_keeps_backups() -> None:
    """A VM of others with the earlier name of the fleet, and a number that it never gave out under it, is not the fleet's."""
    fleet = CompanionFleet(backup=BACKUP, update=quick(0))
    rename(fleet, NEW)
    fleet.run(20)
    outside = replace(fleet.fleet.ref, name="")
    fleet.region.create_standalone(outside, a_request(vm(5)))
    protect(fleet, vm(5), "yearly")
    fleet.run(90)
    is_recorded = "evenkeel-backup-missing" in fleet.tags
    fleet.region.delete_one(outside, vm(5))
    fleet.run(70)
    assert (fleet.backups()[vm(5)], is_recorded) == ("yearly", False)


def test_rename_while_vault_is_unread() -> None:
    """The earlier name is recorded also if no VM has it and the vault cannot be read in that pass."""
    fleet = CompanionFleet(backup=BACKUP, replicas=1)
    fleet.missing = 1
    fleet.edit(replicas=0)
    fleet.run(10)
    fleet.fail("unavailable")
    fleet.new_process()
    rename(fleet, replicas=1)
    fleet.run(5)
    fleet.fail(None)
    fleet.run(90)
    assert fleet.backups()[vm(1)] == "ProtectionStopped"
