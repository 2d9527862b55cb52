"""Serving VMs are kept during a scale-in until enough others serve."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.model import tag_values, tags
from controller.core.model.observed import Member, Memory, Observed, Serials
from controller.core.model.reasons import Prevented
from controller.core.model.snapshots import update_members
from controller.core.plan import plan
from controller.spec.values import ScaleIn
from providers.base import Extension, Health, PowerState, ProvisioningState, ScaleSetSnapshot
from tests.harness.builders import (
    NOW,
    REF,
    TEMPLATE,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    a_scale_set,
    members_in,
    observed,
    with_extensions,
)


def growing(running: int, coming: int, *, listed: bool = False) -> Observed:
    """Running VMs, and VMs with open serial numbers that are being created, spread over three zones."""
    old = [a_member(serial, str(serial % 3 + 1)) for serial in range(1, running + 1)]
    new = [
        replace(
            a_member(
                serial,
                str(serial % 3 + 1),
                provisioning_state=ProvisioningState.CREATING,
                power_state=PowerState.CREATING,
                created_at=NOW,
            ),
            listed=listed,
        )
        for serial in range(running + 1, running + coming + 1)
    ]
    floor, following = running + 1, running + coming + 1
    return observed(
        [*old, *new],
        serials=Serials(floor, following),
        scale_set=a_scale_set(following, floor),
        reserved_at=NOW,
    )


@pytest.mark.parametrize(
    ("running", "coming", "wanted", "victims"),
    [
        (3, 6, 4, 0),
        (3, 3, 3, 0),
        (6, 3, 6, 0),
        (6, 3, 5, 1),
        (6, 3, 2, 4),
        (3, 0, 2, 1),
    ],
)
def test_running_vms_are_kept(running: int, coming: int, wanted: int, victims: int) -> None:
    """While VMs are being created, only running VMs above the desired number are deleted."""
    decided = plan(a_fleet(wanted), growing(running, coming), Memory(), NOW)
    assert len(decided.victims) == victims


def test_kept_vms_are_reported() -> None:
    """Each VM that is kept for availability is reported as blocked, with the numbers."""
    decided = plan(a_fleet(pools=POOLS), observed(blue_and_green(0)), Memory(), NOW)
    words = "6 VMs serve, and 6 are needed; more must serve before one is deleted"
    assert {one.detail for one in decided.blocked} == {words}
    assert {one.reason for one in decided.blocked} == {Prevented.AVAILABILITY}
    assert len(decided.blocked) == 6


def test_next_pass_is_soon_during_creations() -> None:
    """A scale-in that waits for new VMs is continued soon."""
    decided = plan(a_fleet(4), growing(3, 6), Memory(), NOW)
    assert (decided.victims, len(decided.blocked), decided.next_pass_seconds) == ((), 5, 15)


def test_confirmed_new_vms_can_be_deleted() -> None:
    """New VMs that Azure lists can be deleted themselves, so no running VM has to wait."""
    decided = plan(a_fleet(3), growing(3, 3, listed=True), Memory(), NOW)
    assert set(decided.victims) == {"web-000004", "web-000005", "web-000006"}


def test_vm_not_found_by_name_is_deleted() -> None:
    """A VM that is listed but not found by name does not exist."""
    seen = observed(members_in({"1": 1, "2": 1}))
    found = ScaleSetSnapshot(NOW, seen.scale_set, (seen.members[1].instance,), (), complete=False)
    settled = update_members(REF, seen, found, [member.name for member in seen.members])
    assert [(member.name, member.listed) for member in settled.members] == [("web-000002", True)]


def test_locked_new_vm_delays_deletions() -> None:
    """While a new VM is locked and does not serve yet, no serving VM is deleted in its place."""
    for listed in (False, True):
        seen = replace(growing(3, 1, listed=listed), locks=(a_lock("web-000004"),))
        assert plan(a_fleet(3), seen, Memory(), NOW).victims == ()


POOLS = (a_pool(0, name="blue"), a_pool(6, name="green"))


def blue_and_green(new: int, **state: Any) -> list[Member]:
    """Six VMs of the pool that is replaced, and this many of the new pool, in the given state."""
    blue = [replace(one, pool="blue") for one in members_in({"1": 2, "2": 2, "3": 2})]
    green = [replace(a_member(10 + n, str(n % 3 + 1), **state), pool="green") for n in range(new)]
    return [*blue, *green]


@pytest.mark.parametrize(
    ("new", "state", "victims"),
    [
        (0, {}, 0),
        (4, {}, 4),
        (6, {}, 6),
        (6, {"provisioning_state": ProvisioningState.CREATING}, 0),
        (6, {"health": Health.INITIALIZING}, 0),
        (6, {"health": Health.UNHEALTHY}, 0),
        (6, {"power_state": PowerState.UNKNOWN}, 0),
        (6, {"provisioning_state": ProvisioningState.FAILED}, 0),
    ],
)
def test_old_pool_is_deleted_as_new_serves(new: int, state: dict[str, Any], victims: int) -> None:
    """If one edit replaces a pool by another, each old VM is kept until a new one certainly serves."""
    seen = observed(blue_and_green(new, **state))
    made = plan(a_fleet(pools=POOLS), seen, Memory(), NOW)
    assert (len(made.victims), len(made.creates)) == (victims, 6 - new)


def test_new_pool_serves_only_with_its_extensions() -> None:
    """New VMs that lack an extension of their template do not replace old ones yet."""
    pools = (POOLS[0], a_pool(6, name="green", template=with_extensions(TEMPLATE, "app")))
    seen = observed(blue_and_green(6, extensions=()))
    assert plan(a_fleet(pools=pools), seen, Memory(), NOW).victims == ()


def test_failure_on_all_vms_removes_no_protection() -> None:
    """If one extension has failed on every VM, a scale-in still leaves the desired number."""
    pools = (a_pool(0, name="blue"), a_pool(3, name="green"))
    members = blue_and_green(0, extensions=())
    broken = (Extension("agent", ProvisioningState.FAILED),)
    members = [replace(one, instance=replace(one.instance, extensions=broken)) for one in members]
    assert len(plan(a_fleet(pools=pools), observed(members), Memory(), NOW).victims) == 3


def test_running_vms_are_kept_beside_stopped_ones() -> None:
    """A scale-in from six to four keeps the two running VMs while the stopped ones are locked."""
    members = [a_member(n, str(n % 3 + 1), power_state=PowerState.DEALLOCATED) for n in range(1, 5)]
    locks = [a_lock(member.name) for member in members]
    seen = observed([*members, *members_in({"1": 1, "2": 1}, first=5)], locks=locks)
    assert plan(a_fleet(4), seen, Memory(), NOW).victims == ()


def test_vms_without_power_state_are_no_substitutes() -> None:
    """VMs without a power state are not deleted in place of running VMs that are kept."""
    dark = members_in({"2": 2}, first=5, power_state=PowerState.UNKNOWN)
    made = plan(a_fleet(3), observed([*members_in({"1": 2, "3": 2}), *dark]), Memory(), NOW)
    assert len(made.victims) == 2
    assert len({"web-000005", "web-000006"} & set(made.victims)) == 1


def test_vm_with_unanswered_deletion_is_not_counted() -> None:
    """A VM with an unanswered delete request is deleted, and no other one that is needed."""
    unanswered = Memory(unanswered_deletes=(("web-000006", None),))
    seen = observed(members_in({"1": 2, "2": 2, "3": 2}))
    assert plan(a_fleet(5), seen, unanswered, NOW).victims == ("web-000006",)


def test_needed_vm_with_unanswered_deletion_is_kept() -> None:
    """While new VMs are being created, a VM with an unanswered delete request is not deleted again if it is needed."""
    unanswered = Memory(unanswered_deletes=(("web-000003", None),))
    assert plan(a_fleet(3), growing(3, 2), unanswered, NOW).victims == ()


def test_failed_creation_does_not_stop_replacement() -> None:
    """The failed creation of an old pool, for which Azure shows no power state, is deleted, and new VMs are created."""
    failed = {"provisioning_state": ProvisioningState.FAILED, "power_state": PowerState.UNKNOWN}
    blue = [a_member(1, "1"), a_member(2, "2"), a_member(3, "3", created_at=NOW, **failed)]
    seen = observed([replace(one, pool="blue") for one in blue])
    fleet = a_fleet(pools=(a_pool(0, name="blue"), a_pool(6, name="green")))
    made = plan(fleet, seen, Memory(), NOW)
    assert (made.victims, len(made.creates)) == (("web-000003",), 6)
    assert guard.check(fleet, seen, made, NOW) == ()


@pytest.mark.parametrize("seen", [3, 6, 8, 9])
def test_vm_without_power_state_replaces_none(seen: int) -> None:
    """While Azure shows no power state for some VMs, which may be off, a scale-in waits if the others are too few."""
    unseen = {"power_state": PowerState.UNKNOWN}
    members = [a_member(n, str(n % 3 + 1), **({} if n <= seen else unseen)) for n in range(1, 10)]
    made = plan(a_fleet(8), observed(members), Memory(), NOW)
    assert len(made.victims) == (seen == 9)


@pytest.mark.parametrize(
    "blue",
    [
        {"extensions": (Extension("monitor", ProvisioningState.FAILED),)},
        {"power_state": PowerState.UNKNOWN},
    ],
)
@pytest.mark.parametrize(("health", "deleted"), [(Health.INITIALIZING, 0), (Health.HEALTHY, 3)])
def test_starting_pool_replaces_no_vm(blue: dict[str, Any], health: Health, deleted: int) -> None:
    """VMs that probably serve are kept while those of the pool that replaces them are still starting."""
    fleet = a_fleet(pools=(a_pool(0, name="blue"), a_pool(3, name="green")))
    old = [replace(one, pool="blue") for one in members_in({"1": 3}, **blue)]
    new = [replace(one, pool="green") for one in members_in({"1": 3}, first=4, health=health)]
    assert len(plan(fleet, observed([*old, *new]), Memory(), NOW).victims) == deleted


def test_degraded_vm_replaces_no_unseen_one() -> None:
    """A VM is not deleted in favour of a degraded one just because Azure shows no power state for it."""
    unseen = a_member(1, power_state=PowerState.UNKNOWN)
    degraded = a_member(2, provisioning_state=ProvisioningState.FAILED)
    for other, victims in ((degraded, []), (a_member(2), [unseen.name])):
        seen = observed([unseen, other], locks=[a_lock(other.name)])
        assert list(plan(a_fleet(1), seen, Memory(), NOW).victims) == victims


@pytest.mark.parametrize(("is_locked", "victims"), [(True, ()), (False, ("web-000002",))])
def test_degraded_vm_replaces_no_starting_one(victims: tuple[str], *, is_locked: bool) -> None:
    """A scale-in keeps a VM that is starting rather than a degraded one, whatever the spread, and waits if that one is locked."""
    degraded = a_member(2, "2", provisioning_state=ProvisioningState.FAILED)
    starting = a_member(3, "1", health=Health.INITIALIZING, created_at=NOW)
    members = [a_member(1, "1"), degraded, starting]
    seen = observed(members, locks=[a_lock(degraded.name)] if is_locked else [])
    assert plan(a_fleet(2), seen, Memory(), NOW).victims == victims
    named = plan(a_fleet(2, scale_in=ScaleIn(remove=("web-000003",))), seen, Memory(), NOW)
    assert named.blocked[0].detail.startswith("2 VMs are known to run besides 1 that cannot")


def test_overdue_vm_goes_before_degraded_one() -> None:
    """A VM that has been starting for days is not kept in place of a degraded one that reports health."""
    long_ago = NOW - timedelta(days=3)
    degraded = a_member(2, "2", provisioning_state=ProvisioningState.FAILED, health=Health.HEALTHY)
    overdue = a_member(3, "1", health=Health.INITIALIZING, created_at=long_ago)
    seen = observed([a_member(1, "1"), degraded, overdue])
    assert plan(a_fleet(2), seen, Memory(), NOW).victims == (overdue.name,)


@pytest.mark.parametrize("record", ["1a/r+{}", "1a/r@{0}+{0}"])
@pytest.mark.parametrize(
    ("third", "is_deleted"), [(Health.UNHEALTHY, False), (Health.HEALTHY, True)]
)
def test_restart_opens_no_way_around_floor(record: str, third: Health, *, is_deleted: bool) -> None:
    """A named VM that is only being restarted is deleted if enough others serve, and not otherwise."""
    vms = [a_member(1, "1"), a_member(2, "2"), a_member(3, "3", health=third)]
    leaving = {tags.LEAVING: record.format(tag_values.format_time(NOW))}
    scale_set = a_scale_set(4)
    seen = observed(vms, scale_set=replace(scale_set, tags={**scale_set.tags, **leaving}))
    made = plan(a_fleet(2, scale_in=ScaleIn(remove=(vms[0].name,))), seen, Memory(), NOW)
    assert made.victims == (vms[0].name,) * is_deleted
