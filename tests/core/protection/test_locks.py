"""Azure locks at every level: to which resources they apply, and what they prevent."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.model.observed import Memory
from controller.core.model.reasons import Blocked, Prevented
from controller.core.plan import plan
from controller.core.protection.deletion_blockers import scale_set_blocker
from controller.core.protection.locks import creation_lock, describe_scope
from controller.core.scaling import deletion_check
from providers.base import Lock, LockLevel
from tests.harness.builders import NOW, REF, a_fleet, a_lock, a_member, members_in, observed

VM = REF.instance_id("web-000001")
NETWORK = f"{REF.resource_group_id}/providers/Microsoft.Network"
COMPUTE = f"{REF.resource_group_id}/providers/Microsoft.Compute"
SUBSCRIPTION = f"/subscriptions/{REF.subscription}"


@pytest.mark.parametrize(
    ("scope", "words"),
    [
        (VM, "CanNotDelete lock on the VM"),
        (VM.upper(), "CanNotDelete lock on the VM"),
        (f"{VM}/", "CanNotDelete lock on the VM"),
        (
            f"{NETWORK}/networkInterfaces/web-000001-nic",
            "CanNotDelete lock on its NIC web-000001-nic",
        ),
        (
            f"{COMPUTE}/disks/web-000001_OsDisk_1",
            "CanNotDelete lock on its disk web-000001_OsDisk_1",
        ),
        (f"{COMPUTE}/disks/data-x", "CanNotDelete lock on its disk data-x"),
        (f"{COMPUTE}/disks/DATA-X", "CanNotDelete lock on its disk DATA-X"),
        (f"{VM}/extensions/health", "CanNotDelete lock on extensions health"),
        (f"{VM}/providers/Microsoft.Insights/logs/a", "CanNotDelete lock on logs a"),
        (REF.id, "CanNotDelete lock on the scale set"),
        (REF.id.upper(), "CanNotDelete lock on the scale set"),
        (REF.resource_group_id, "CanNotDelete lock on the resource group web-rg"),
        (SUBSCRIPTION, "CanNotDelete lock on the subscription"),
        ("/", "CanNotDelete lock on /"),
        (REF.instance_id("web-0000011"), None),
        (REF.instance_id("web-000002"), None),
        (f"{NETWORK}/networkInterfaces/web-0000011-nic", None),
        (f"{NETWORK}/loadBalancers/web", None),
        (f"{COMPUTE}/virtualMachineScaleSets/web2", None),
        (f"{SUBSCRIPTION}/resourceGroups/web-rg2", None),
        ("/subscriptions/other", None),
        ("/tenant", None),
        (f"{REF.resource_group_id}/providers/Microsoft.Compute", None),
        (f"{REF.resource_group_id}/providers/Microsoft.Compute/virtualMachines", None),
    ],
)
def test_lock_protects_vm(scope: str, words: str | None) -> None:
    """A lock protects the VMs below it and those whose NIC or disk it is on, and no others."""
    instance = a_member().instance
    disk = f"{COMPUTE}/disks/Data-X"
    member = replace(a_member(), instance=replace(instance, resources=(disk,)))
    lock = Lock(LockLevel.CAN_NOT_DELETE, scope)
    made = plan(a_fleet(0), observed([member], locks=[lock]), Memory(), NOW)
    wanted = () if words is None else (Blocked(Prevented.LOCKED, words, "web-000001"),)
    assert made.blocked == wanted
    assert made.victims == (() if words else ("web-000001",))


@pytest.mark.parametrize("is_known", [True, False])
def test_lock_on_another_group_protects_its_vms(is_known: bool) -> None:
    """A VM with a disk in another resource group is kept if that group is locked or its locks are unknown."""
    other = f"{SUBSCRIPTION}/resourceGroups/Data-RG"
    disk = f"{other}/providers/Microsoft.Compute/disks/data"
    first, second = members_in({"1": 2})
    first = replace(first, instance=replace(first.instance, resources=(disk.lower(),)))
    lock = Lock(LockLevel.CAN_NOT_DELETE, other, is_known=is_known)
    made = plan(a_fleet(0), observed([first, second], locks=[lock]), Memory(), NOW)
    assert made.victims == (second.name,)
    where = "on the resource group Data-RG"
    known = Blocked(Prevented.LOCKED, f"CanNotDelete lock {where}", first.name)
    words = f"the locks {where} could not be read, and it has a disk or NIC there"
    unknown = Blocked(Prevented.LOCKS_UNREADABLE, words, first.name)
    assert made.blocked == ((known if is_known else unknown),)


@pytest.mark.parametrize("order", [1, -1])
def test_lock_protects_scale_set(order: int) -> None:
    """A lock above, on or in the scale set protects it, as do unknown locks; a ReadOnly lock is reported first."""
    locks = [
        Lock(LockLevel.CAN_NOT_DELETE, SUBSCRIPTION),
        Lock(LockLevel.READ_ONLY, f"{REF.id}/extensions/a"),
        Lock(LockLevel.READ_ONLY, f"{COMPUTE}/virtualMachineScaleSets/web2"),
    ][::order]
    words = "ReadOnly lock on the scale set forbids deleting the scale set"
    assert scale_set_blocker(REF, observed(locks=locks), NOW) == Blocked(Prevented.LOCKED, words)
    unread = Blocked(
        Prevented.LOCKS_UNREADABLE, "the scale set is kept because the locks could not be read"
    )
    assert scale_set_blocker(REF, observed(locks=None), NOW) == unread
    elsewhere = Lock(LockLevel.READ_ONLY, f"{COMPUTE}/virtualMachineScaleSets/web2")
    assert scale_set_blocker(REF, observed(locks=(elsewhere,)), NOW) is None


@pytest.mark.parametrize("order", [1, -1])
def test_strictest_lock_is_reported(order: int) -> None:
    """Of several locks a ReadOnly one is reported, then the one with the widest scope, in any order."""
    locks = [
        Lock(LockLevel.CAN_NOT_DELETE, SUBSCRIPTION),
        Lock(LockLevel.READ_ONLY, REF.resource_group_id),
        a_lock("web-000001"),
        a_lock("web-000001"),
    ][::order]
    made = plan(a_fleet(0), observed([a_member()], locks=locks), Memory(), NOW)
    assert [one.detail for one in made.blocked] == ["ReadOnly lock on the resource group web-rg"]


def test_unknown_locks_stop_deletions() -> None:
    """If the locks could not be read, nothing is deleted, and each deletion is reported as blocked."""
    made = plan(a_fleet(1), observed(members_in({"1": 3}), locks=None), Memory(), NOW)
    words = "the locks could not be read, so no VM is deleted"
    assert made.steps == ()
    assert [(one.reason, one.detail) for one in made.blocked] == [
        (Prevented.LOCKS_UNREADABLE, words)
    ] * 2
    assert made.notes[0] == words


def test_unknown_locks_allow_creations() -> None:
    """Unknown locks stop no creation, because Azure rejects what a lock forbids."""
    made = plan(a_fleet(2), observed(locks=None), Memory(), NOW)
    assert len(made.creates) == 2


def test_locked_vms_are_not_deleted() -> None:
    """If every VM is locked, no deletion is planned, and each one that was needed is reported."""
    members = members_in({"1": 2, "2": 2})
    locks = [a_lock(member.name) for member in members]
    made = plan(a_fleet(1), observed(members, locks=locks), Memory(), NOW)
    assert (made.deletes, len(made.blocked)) == ((), 3)


def test_resource_group_lock_has_one_note() -> None:
    """A lock on the resource group is reported in one note for all VMs."""
    lock = Lock(LockLevel.CAN_NOT_DELETE, REF.resource_group_id)
    made = plan(a_fleet(6), observed(members_in({"1": 6}), locks=[lock]), Memory(), NOW)
    words = (
        "web-000001, web-000002, web-000003 and 3 more are locked "
        "(CanNotDelete on the resource group web-rg); they do not affect this plan"
    )
    assert [note for note in made.notes if "locked" in note] == [words]


def test_locked_nic_protects_vm() -> None:
    """A lock on a NIC protects its VM, whose deletion would leave the NIC behind."""
    lock = Lock(LockLevel.CAN_NOT_DELETE, f"{NETWORK}/networkInterfaces/web-000001-nic-1")
    made = plan(a_fleet(0), observed([a_member(1), a_member(2)], locks=[lock]), Memory(), NOW)
    assert made.victims == ("web-000002",)


@pytest.mark.parametrize(
    ("level", "scope", "found"),
    [
        (LockLevel.READ_ONLY, SUBSCRIPTION, True),
        (LockLevel.READ_ONLY, REF.resource_group_id.upper(), True),
        (LockLevel.READ_ONLY, REF.id, True),
        (LockLevel.READ_ONLY, VM, False),
        (LockLevel.READ_ONLY, f"{COMPUTE}/virtualMachineScaleSets/web2", False),
        (LockLevel.CAN_NOT_DELETE, REF.id, False),
    ],
)
def test_read_only_stops_creations(level: LockLevel, scope: str, found: bool) -> None:
    """A ReadOnly lock on or above the scale set forbids creations; other locks do not."""
    lock = Lock(level, scope)
    assert (creation_lock(REF, (lock,)) is lock) == found
    made = plan(a_fleet(1), observed(locks=[lock]), Memory(), NOW)
    assert len(made.creates) == (0 if found else 1)


def test_read_only_lock_is_reported() -> None:
    """A creation that a ReadOnly lock forbids is reported with the scope of the lock."""
    lock = Lock(LockLevel.READ_ONLY, REF.resource_group_id)
    made = plan(a_fleet(2), observed(locks=[lock]), Memory(), NOW)
    words = "ReadOnly lock on the resource group web-rg forbids creating VMs"
    assert made.blocked == (Blocked(Prevented.LOCKED, words),) * 2


def test_read_only_lock_stops_scale_set() -> None:
    """Under a ReadOnly lock a missing scale set is not created, and the plan says why."""
    lock = Lock(LockLevel.READ_ONLY, REF.resource_group_id)
    made = plan(a_fleet(2), observed(exists=False, scale_set=None, locks=[lock]), Memory(), NOW)
    assert (made.steps, len(made.blocked)) == ((), 2)


@pytest.mark.parametrize(
    ("scope", "words"),
    [
        ("", "on "),
        ("/subscriptions/x/resourceGroups/y/providers/Microsoft.Web/sites/z", "on sites z"),
        ("/tenant", "on the scope tenant"),
    ],
)
def test_unknown_scopes_are_shown(scope: str, words: str) -> None:
    """A scope of an unknown form is shown as it is."""
    assert describe_scope(REF, scope) == words


def test_lock_after_the_plan() -> None:
    """A lock that is set after the plan protects its VM, and the others are deleted."""
    fleet, members = a_fleet(1), members_in({"1": 3})
    made = plan(fleet, observed(members), Memory(), NOW)
    assert made.victims == ("web-000001", "web-000002")
    fresh = observed(members, locks=[a_lock("WEB-000001")])
    verdict = deletion_check.confirm_victims(fleet, made, fresh, made.victims, NOW)
    assert verdict.confirmed == ("web-000002",)
    assert verdict.kept == {"web-000001": "CanNotDelete lock on the VM"}


def test_lock_without_effect_is_a_note() -> None:
    """A locked VM that did not have to be deleted is reported in a note, not as a blocked change."""
    made = plan(
        a_fleet(2), observed(members_in({"1": 2}), locks=[a_lock("web-000001")]), Memory(), NOW
    )
    assert made.blocked == ()
    assert "web-000001 is locked (CanNotDelete); it does not affect this plan" in made.notes
