"""The check of each victim immediately before it is deleted."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from controller.core.model import tags
from controller.core.model.observed import Member, Memory
from controller.core.plan import plan
from controller.core.scaling.deletion_check import (
    confirm_victims,
    members_to_count,
    needs_fresh_observation,
)
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_lock, a_member, members_in, observed

EVICTED: dict[str, Any] = {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}


@pytest.mark.parametrize(
    ("change", "kept"),
    [
        ({}, None),
        ({"owned": False}, "it is not managed by this fleet"),
        (
            {"provisioning_state": ProvisioningState.DELETING},
            "it is already being deleted",
        ),
        ({"protected": True}, "its protection policy forbids scale-in"),
        ({"name": "web-000009"}, "it no longer exists"),
    ],
)
def test_unsuitable_victims_are_kept(change: dict[str, Any], kept: str | None) -> None:
    """A victim that is now missing, being deleted, protected or not managed is not deleted."""
    fleet = a_fleet(0)
    made = plan(fleet, observed([a_member(1)]), Memory(), NOW)
    checked = confirm_victims(fleet, made, observed([a_member(1, **change)]), made.victims, NOW)
    assert checked.confirmed == (() if kept else ("web-000001",))
    assert checked.kept == ({"web-000001": kept} if kept else {})


@pytest.mark.parametrize(("seconds", "all_vms"), [(0, False), (30, False), (31, True), (-1, True)])
def test_outdated_count_reads_all_vms(seconds: int, all_vms: bool) -> None:
    """All other VMs that are not being deleted are read if the count is over 30 seconds old or of unknown age."""
    deleting = a_member(9, provisioning_state=ProvisioningState.DELETING)
    seen = observed([*members_in({"1": 3}), deleting])
    made = plan(a_fleet(2), seen, Memory(), NOW)
    victims = made.victims
    names = members_to_count(made, seen, victims, NOW + timedelta(seconds=seconds))
    assert victims
    assert set(names) == ({f"web-{n:06}" for n in (1, 2, 3)} - set(victims) if all_vms else set())


def test_large_fleet_may_be_counted_slowly() -> None:
    """The count of a thousand VMs is valid for longer, because reading them takes 40 seconds."""
    seen = observed(members_in({"1": 1000}))
    made = plan(a_fleet(999), seen, Memory(), NOW)
    assert members_to_count(made, seen, made.victims, NOW + timedelta(seconds=65)) == ()
    assert len(members_to_count(made, seen, made.victims, NOW + timedelta(seconds=75))) == 999


def test_evicted_vms_need_no_count() -> None:
    """An evicted VM is deleted without reading the other VMs, even if the count is old."""
    seen = observed([*members_in({"1": 2}), a_member(3, **EVICTED)])
    made = plan(a_fleet(3), seen, Memory(), NOW)
    assert made.victims == ("web-000003",)
    assert members_to_count(made, seen, made.victims, NOW + timedelta(hours=1)) == ()


def test_unreadable_locks_keep_all_victims() -> None:
    """No victim is deleted if its locks cannot be read."""
    fleet, members = a_fleet(0), members_in({"1": 2})
    made = plan(fleet, observed(members), Memory(), NOW)
    checked = confirm_victims(fleet, made, observed(members, locks=None), made.victims, NOW)
    assert (checked.confirmed, set(checked.kept.values())) == (
        (),
        {"the locks could not be read, so no VM is deleted"},
    )


@pytest.mark.parametrize(
    ("after", "kept"),
    [
        (EVICTED, None),
        ({**EVICTED, "power_state": PowerState.RUNNING}, "its state has changed (Running)"),
        ({**EVICTED, "power_state": PowerState.STARTING}, "its state has changed (Running)"),
        (
            {**EVICTED, "provisioning_state": ProvisioningState.UPDATING},
            "its state has changed (Stopped)",
        ),
    ],
)
def test_restarted_evicted_vm_is_kept(after: dict[str, Any], kept: str | None) -> None:
    """An evicted VM that has been started since the plan is not deleted."""
    fleet = a_fleet(1)
    made = plan(fleet, observed([a_member(1, **EVICTED)]), Memory(), NOW)
    fresh = observed([a_member(1, **after)])
    checked = confirm_victims(fleet, made, fresh, made.victims, NOW)
    assert checked.kept == ({"web-000001": kept} if kept else {})


def test_victim_names_ignore_case() -> None:
    """A victim is found under its name in any case, and its lock keeps it."""
    fleet = a_fleet(0)
    made = plan(fleet, observed([a_member(1)]), Memory(), NOW)
    fresh: list[Member] = [a_member(1, name="WEB-000001", tags={tags.SERIAL: "1"})]
    seen = observed(fresh, locks=[a_lock("web-000001")])
    checked = confirm_victims(fleet, made, seen, made.victims, NOW)
    assert checked.kept == {"web-000001": "CanNotDelete lock on the VM"}


def test_only_scale_in_needs_fresh_observation() -> None:
    """All VMs are read again before a scale-in, and not before a scale-out."""
    fleet, members = a_fleet(1), members_in({"1": 3})
    assert needs_fresh_observation(fleet, plan(fleet, observed(members), Memory(), NOW))
    growing = a_fleet(5)
    assert not needs_fresh_observation(growing, plan(growing, observed(members), Memory(), NOW))


def test_no_fresh_observation_without_deletion() -> None:
    """VMs are not read again while a batch is running or an approval is missing."""
    deleting = a_member(9, provisioning_state=ProvisioningState.DELETING)
    fleet = a_fleet(1)
    running = plan(fleet, observed([*members_in({"1": 3}), deleting]), Memory(), NOW)
    assert (len(running.victims), needs_fresh_observation(fleet, running)) == (2, False)
    unapproved = plan(fleet, observed(members_in({"1": 12})), Memory(), NOW)
    assert unapproved.approval is not None
    assert not needs_fresh_observation(fleet, unapproved)
