"""The guard's rules about orphaned resources, each broken by a plan that the planner would not make."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tags
from controller.core.model.observed import Observed, Serials
from controller.core.model.reasons import Reason
from controller.core.model.steps import Delete, Sweep, Victim
from controller.spec.values import Limits, Override, Process, Suspension
from providers.base import Health, Lock, LockLevel, OrphanedResource
from tests.core.cleanup.orphan_observations import (
    a_disk,
    an_orphan,
    cleaning_fleet,
    marked_at,
    observed_with,
    planned,
)
from tests.harness.builders import NOW, REF, members_in

NIC = "web-000001-nic"


def a_sweep(one: OrphanedResource, *, marks: bool = False) -> Sweep:
    """A step that marks or deletes an orphaned resource."""
    return Sweep(one.id, one.name[:10], marks, Reason.LEFT_OVER, "")


def violations(seen: Observed, *steps: Sweep, **over: Any) -> str:
    """What the guard reports for a plan with these steps."""
    fleet = cleaning_fleet(**over)
    made = replace(planned(seen, fleet), steps=steps)
    return "; ".join(guard.check(fleet, seen, made, NOW))


def test_valid_steps_pass() -> None:
    """Marking a resource, and deleting one that was marked 30 minutes ago, break no rule."""
    one, other = an_orphan(NIC, 30), a_disk(minutes=None)
    assert violations(observed_with(one, other), a_sweep(one), a_sweep(other, marks=True)) == ""


@pytest.mark.parametrize(
    ("one", "words"),
    [
        (an_orphan(NIC, 600, confirmed=False), "was not read individually"),
        (an_orphan(NIC, 600, used_by="/vm"), "is in use"),
        (an_orphan(NIC, 600, owner_exists=True), "is in use"),
        (an_orphan("web-000005-nic", 600), "no former VM"),
        (an_orphan("web-000011-nic", 600), "no former VM"),
        (an_orphan("web-000000-nic", 600), "no former VM"),
        (an_orphan("db-0000001-nic", 600), "no former VM"),
        (a_disk(more_tags={tags.OWNER: "ek-other"}), "is not managed by this fleet"),
        (
            an_orphan(NIC, 600, more_tags={tags.OWNER: "ek-other"}),
            "is not managed by this fleet",
        ),
        (an_orphan(NIC, 29), "has not been marked for 30 minutes"),
        (an_orphan(NIC), "has not been marked for 30 minutes"),
        (an_orphan(NIC, 600, more_tags={tags.HOLD: "owner=ana"}), "is held by ana"),
    ],
)
def test_undeletable_resources_are_refused(one: OrphanedResource, words: str) -> None:
    """Resources that are unconfirmed, in use, unmanaged, recently marked or held may not be deleted."""
    assert words in violations(observed_with(one), a_sweep(one))


def test_fleet_name_with_hyphens() -> None:
    """The serial number of a VM follows the last hyphen of its name."""
    vm = "web-eu-000001"
    one = an_orphan(f"{vm}-nic", more_tags=marked_at(600, vm), deleted_vm=vm)
    sweep = replace(a_sweep(one), instance=vm)
    assert violations(observed_with(one), sweep, name="web-eu") == ""


@pytest.mark.parametrize(("seconds", "words"), [(1, "is held by ana"), (0, "")])
def test_hold_on_orphan_ends(seconds: int, words: str) -> None:
    """A hold keeps a resource until it ends, but not at that moment."""
    until = (NOW + timedelta(seconds=seconds)).isoformat()
    one = an_orphan(NIC, 600, more_tags={tags.HOLD: f"owner=ana;until={until}"})
    found = violations(observed_with(one), a_sweep(one))
    assert found == (words and f"{NIC} would be deleted but {words}")


def test_untagged_disk_is_refused() -> None:
    """A disk without an owner tag may not even be marked."""
    disk = replace(a_disk(), tags={})
    assert "is not managed by this fleet" in violations(
        observed_with(disk), a_sweep(disk, marks=True)
    )


def test_unobserved_resource_is_refused() -> None:
    """A resource that was not observed may not be deleted."""
    assert "was not read individually" in violations(observed_with(), a_sweep(an_orphan(NIC, 600)))


def test_open_serial_is_refused() -> None:
    """A resource of a VM with an open serial number may not be deleted."""
    one = an_orphan("web-000003-nic", 600)
    assert "no former VM" in violations(observed_with(one, serials=Serials(3, 11)), a_sweep(one))


def test_lock_above_orphan_is_refused() -> None:
    """A lock on the resource group forbids the deletion."""
    one = an_orphan(NIC, 600)
    seen = observed_with(one, locks=(Lock(LockLevel.CAN_NOT_DELETE, REF.resource_group_id),))
    assert "is locked" in violations(seen, a_sweep(one))


@pytest.mark.parametrize("write", [str.upper, str.lower])
@pytest.mark.parametrize("name", [NIC, "web-000001-NIC-X"])
def test_lock_on_orphan_is_refused(name: str, write: Callable[[str], str]) -> None:
    """A lock on the resource forbids its deletion, in upper or lower case; one on a similar name does not."""
    one = an_orphan(name, 600)
    mine, namesake = one.id, one.id[:-1]
    seen = observed_with(one, locks=(Lock(LockLevel.CAN_NOT_DELETE, write(mine)),))
    assert violations(seen, a_sweep(one)) == f"{name} would be deleted but is locked"
    seen = observed_with(one, locks=(Lock(LockLevel.CAN_NOT_DELETE, write(namesake)),))
    assert violations(seen, a_sweep(one)) == ""


def test_unknown_locks_forbid_cleanup() -> None:
    """Nothing is marked or deleted if the locks are unknown or the fleet is suspended or absent."""
    one = an_orphan(NIC)
    mark = a_sweep(one, marks=True)
    words = "orphaned resources would be changed although the fleet is suspended or Absent, or the locks could not be read"
    assert violations(observed_with(one, locks=None), mark) == words
    assert violations(observed_with(one), mark, suspended=True) == words
    assert words in violations(observed_with(one), mark, absent=True)


def test_orphans_count_as_automatic_deletions() -> None:
    """Deletions of orphaned resources above the limit are refused; marks do not count."""
    one, other = an_orphan(NIC, 600), an_orphan("web-000002-nic", 600)
    seen = observed_with(one, other)
    assert "2 VMs and orphaned resources would be deleted automatically" in violations(
        seen, a_sweep(one), a_sweep(other)
    )
    assert violations(seen, a_sweep(one), a_sweep(other), limits=Limits(max_delete=2)) == ""
    assert violations(seen, a_sweep(one), a_sweep(other, marks=True)) == ""


def test_failed_vms_and_orphans_share_limit() -> None:
    """Failed VMs and orphaned resources share the limit of automatic deletions."""
    one = an_orphan(NIC, 600)
    seen = observed_with(one)
    failed = Delete(Reason.FAILED_CREATE, (Victim("web-000005", ""),), inferred=True)
    steps = (failed, a_sweep(one))
    made = replace(planned(seen), steps=steps)
    words = "2 VMs and orphaned resources would be deleted automatically; the limit is 1"
    assert guard.check(cleaning_fleet(), seen, made, NOW) == (words,)


def test_orphan_limit_is_a_tenth() -> None:
    """By default the limit is a tenth of the VMs, orphaned resources included."""
    members = members_in({"1": 7, "2": 7, "3": 6}, first=5)
    one, other = an_orphan(NIC, 600), an_orphan("web-000002-nic", 600)
    seen = observed_with(one, other, members=members, serials=Serials(25, 25))
    assert violations(seen, a_sweep(one), a_sweep(other)) == ""


@pytest.mark.parametrize(
    ("guard_name", "hours", "refused"),
    [("maxDelete", 1, False), ("maxDelete", 0, True), ("meltdown", 1, True)],
)
def test_deletion_limit_can_be_overridden(guard_name: str, hours: int, refused: bool) -> None:
    """An override of maxDelete lifts the limit until it ends."""
    one, other = an_orphan(NIC, 600), an_orphan("web-000002-nic", 600)
    overrides = Limits(overrides=(Override(guard_name, "ops", NOW + timedelta(hours=hours)),))
    found = violations(observed_with(one, other), a_sweep(one), a_sweep(other), limits=overrides)
    assert ("2 VMs and orphaned resources would be deleted automatically" in found) == refused


@pytest.mark.parametrize(
    ("unhealthy", "healthy", "percent", "refused"),
    [
        (2, 8, 20, False),
        (3, 7, 20, True),
        (1, 0, 1, False),
        (3, 0, 67, False),
        (3, 0, 66, True),
    ],
)
def test_unhealthy_share_decides(unhealthy: int, healthy: int, percent: int, refused: bool) -> None:
    """Orphaned resources are kept while more VMs are unhealthy than the tolerated share, rounded up."""
    one = an_orphan(NIC, 600)
    members = members_in({"1": unhealthy}, first=5, health=Health.UNHEALTHY)
    members += members_in({"1": healthy}, first=5 + unhealthy)
    seen = observed_with(one, members=members, serials=Serials(50, 50))
    found = violations(seen, a_sweep(one), limits=Limits(unhealthy_percent=percent))
    assert ("are unhealthy" in found) == refused


@pytest.mark.parametrize(
    ("guard_name", "hours", "refused"),
    [("meltdown", 1, False), ("meltdown", 0, True), ("maxDelete", 1, True)],
)
def test_meltdown_can_be_overridden(guard_name: str, hours: int, refused: bool) -> None:
    """An override of meltdown allows the deletion in an unhealthy fleet until it ends."""
    one = an_orphan(NIC, 600)
    unhealthy = members_in({"1": 2, "2": 2, "3": 2}, first=5, health=Health.UNHEALTHY)
    overrides = Limits(overrides=(Override(guard_name, "ops", NOW + timedelta(hours=hours)),))
    found = violations(observed_with(one, members=unhealthy), a_sweep(one), limits=overrides)
    assert ("are unhealthy" in found) == refused


def test_removed_pool_is_no_meltdown() -> None:
    """The planner's deletion of an orphaned resource passes although the VMs of a removed pool are unhealthy."""
    unhealthy = members_in({"1": 6}, first=5, health=Health.UNHEALTHY, size="Standard_E4s_v5")
    removed = [replace(vm, pool="former", fingerprint="other") for vm in unhealthy]
    seen, fleet = observed_with(an_orphan(NIC, 600), members=removed), cleaning_fleet()
    made = planned(seen, fleet)
    assert (len(made.sweeps), guard.check(fleet, seen, made, NOW)) == (1, ())


def test_unhealthy_fleet_keeps_orphans() -> None:
    """No orphaned resource is deleted while the whole fleet is unhealthy."""
    one = an_orphan(NIC, 600)
    unhealthy = members_in({"1": 2, "2": 2, "3": 2}, first=5, health=Health.UNHEALTHY)
    assert "6 of 6 VMs are unhealthy" in violations(
        observed_with(one, members=unhealthy), a_sweep(one)
    )


@pytest.mark.parametrize("process", [Process.SWEEP, Process.DELETE])
def test_suspended_cleanup_is_refused(process: Process) -> None:
    """Nothing is deleted while the cleanup or deletions are suspended."""
    one = an_orphan(NIC, 600)
    suspended = (Suspension(process, "ana", "audit", NOW + timedelta(hours=1)),)
    words = "orphaned resources would be changed while that is suspended"
    assert violations(observed_with(one), a_sweep(one), suspensions=suspended) == words


@pytest.mark.parametrize("process", [Process.SWEEP, Process.DELETE])
def test_suspension_of_cleanup_ends(process: Process) -> None:
    """From the end of a suspension on, resources can be deleted."""
    one = an_orphan(NIC, 600)
    over = (Suspension(process, "ana", "audit", NOW),)
    assert violations(observed_with(one), a_sweep(one), suspensions=over) == ""


def test_duplicate_step_is_refused() -> None:
    """Marking a resource in two steps is refused."""
    one = an_orphan(NIC)
    mark = a_sweep(one, marks=True)
    assert "2 times" in violations(observed_with(one), mark, mark)
