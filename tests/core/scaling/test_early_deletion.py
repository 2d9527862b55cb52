"""A few VMs are deleted before others serve in their place, if these need the room."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.observed import Member, Memory
from controller.core.model.steps import Plan
from controller.core.plan import plan
from controller.spec.values import Placement, SizeChoice, Spot
from providers.base import Health, PowerState, Priority, ProvisioningState
from tests.harness.builders import (
    D2AS,
    D2S,
    NOW,
    a_catalog,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    observed,
)

FAMILY = "standardDSv5Family"


def replaced(
    quota: tuple[int, int],
    *,
    old: int = 6,
    new: int = 0,
    wanted: int = 6,
    family: str = FAMILY,
    size: str = "Standard_D2s_v5",
    idle: Mapping[str, Any] | None = None,
    cap: int | None = None,
) -> Plan:
    """The plan while pool ``green`` replaces pool ``blue``. ``quota`` has the limit and the vCPUs in use.

    ``idle`` is the state of a VM in a third pool.
    """
    pools = (
        a_pool(0, name="blue"),
        a_pool(wanted, name="green", sizes=(SizeChoice(size, 0),)),
        a_pool(int(idle is not None), name="other"),
    )
    names = ["blue"] * old + ["green"] * new
    members: list[Member] = [
        replace(a_member(n, str(n % 3 + 1)), pool=pool) for n, pool in enumerate(names, 1)
    ]
    if idle is not None:
        members.append(replace(a_member(90, "1", **idle), pool="other"))
    fleet = a_fleet(pools=pools, placement=Placement(("1", "2", "3"), max_per_domain=cap))
    seen = observed(members, catalog=a_catalog({family: quota}))
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


@pytest.mark.parametrize(
    ("old", "new", "used", "victims", "creates"),
    [(6, 0, 12, 1, 0), (5, 0, 10, 0, 1), (5, 1, 12, 1, 0), (1, 5, 12, 1, 0)],
)
def test_one_vm_makes_room_for_the_next(
    old: int, new: int, used: int, victims: int, creates: int
) -> None:
    """With a quota for six VMs, one old VM is deleted, then a new one is created, and so on."""
    made = replaced((12, used), old=old, new=new)
    assert (len(made.victims), len(made.creates)) == (victims, creates)


def test_room_for_some_is_used_first() -> None:
    """While there is quota for a new VM, none is deleted early that is not needed."""
    made = replaced((24, 12))
    assert (len(made.victims), len(made.creates)) == (0, 6)


def test_none_is_deleted_early_beside_creations() -> None:
    """With room for two of forty new VMs, these are created first, and no VM is deleted before they serve."""
    made = replaced((84, 80), old=40, wanted=40)
    assert (len(made.victims), len(made.creates)) == (0, 2)


def test_other_quota_gains_nothing() -> None:
    """If the new VMs have another quota, which is used up, deleting old ones would not help."""
    assert replaced((0, 0), family="standardDASv5Family", size=D2AS).victims == ()


@pytest.mark.parametrize("first", ["intel", "amd"])
def test_room_of_the_right_family_is_made(first: str) -> None:
    """If two pools are replaced by one, a VM is deleted whose quota the new VMs can use."""
    amd = a_pool(0, name="amd", sizes=(SizeChoice(D2AS, 0),))
    old = sorted((amd, a_pool(0, name="intel")), key=lambda pool: pool.name != first)
    members = [
        replace(a_member(n, str(n % 3 + 1), size=size), pool=pool)
        for n, (size, pool) in enumerate([(D2AS, "amd")] * 3 + [(D2S, "intel")] * 3, 1)
    ]
    seen = observed(members, catalog=a_catalog({FAMILY: (6, 6), "standardDASv5Family": (6, 6)}))
    made = plan(a_fleet(pools=(*old, a_pool(6, name="green"))), seen, Memory(), NOW)
    assert made.victims == ("web-000005",)


def test_room_of_the_right_priority_is_made() -> None:
    """If Regular VMs replace a pool with Spot VMs, a Regular one makes room for the first."""
    members = [
        replace(a_member(n, str(n % 3 + 1), priority=priority), pool="blue")
        for n, priority in enumerate([Priority.REGULAR] * 2 + [Priority.SPOT] * 4, 1)
    ]
    quotas = {"cores": (4, 4), "lowPriorityCores": (100, 8)}
    pools = (a_pool(0, name="blue", spot=Spot()), a_pool(6, name="green"))
    seen = observed(members, catalog=a_catalog(quotas))
    made = plan(a_fleet(pools=pools), seen, Memory(), NOW)
    assert made.victims == ("web-000002",)


def test_last_serving_vm_is_kept() -> None:
    """A fleet of one VM is not deleted early."""
    assert replaced((2, 2), old=1, wanted=1).victims == ()


def test_one_in_twenty_is_deleted_early() -> None:
    """Of forty VMs, two are deleted early."""
    assert len(replaced((80, 80), old=40, wanted=40).victims) == 2


@pytest.mark.parametrize(
    "idle", [{"power_state": PowerState.STOPPED}, {"health": Health.UNHEALTHY}]
)
def test_idle_vm_in_another_pool_blocks_nothing(idle: dict[str, Any]) -> None:
    """A VM in another pool that does not serve does not prevent the replacement."""
    assert len(replaced((12, 12), idle=idle).victims) == 1


def test_hung_creation_is_deleted_first() -> None:
    """A hung creation of the old pool is deleted before VMs that serve, because this makes room, too."""
    pools = (a_pool(0, name="blue"), a_pool(6, name="green"))
    blue = [replace(a_member(n, str(n % 3 + 1)), pool="blue") for n in range(1, 6)]
    hung = a_member(
        6,
        "1",
        provisioning_state=ProvisioningState.CREATING,
        power_state=PowerState.CREATING,
        created_at=NOW - timedelta(hours=1),
    )
    seen = observed([*blue, replace(hung, pool="blue")], catalog=a_catalog({FAMILY: (12, 12)}))
    made = plan(a_fleet(pools=pools), seen, Memory(), NOW)
    assert guard.check(a_fleet(pools=pools), seen, made, NOW) == ()
    assert made.victims == ("web-000006",)


def test_cap_makes_no_room_for_both() -> None:
    """If a cap has no room for both pools, one VM is deleted early, too."""
    assert len(replaced((100, 12), cap=2).victims) == 1


@pytest.mark.parametrize(
    "broken", [{"health": Health.UNHEALTHY}, {"power_state": PowerState.STOPPED}]
)
def test_old_vms_stay_if_new_ones_fail(broken: dict[str, Any]) -> None:
    """If the first new VM does not serve, no second old one is deleted for another new VM."""
    pools = (a_pool(0, name="blue"), a_pool(6, name="green"))
    blue = [replace(a_member(n, str(n % 3 + 1)), pool="blue") for n in range(1, 6)]
    green = replace(a_member(7, "1", **broken), pool="green")
    seen = observed([*blue, green], catalog=a_catalog({FAMILY: (12, 12)}))
    made = plan(a_fleet(pools=pools), seen, Memory(), NOW)
    assert made.victims == ()


def test_broken_vms_allow_no_more_deletions() -> None:
    """Old VMs that do not serve, which are deleted anyway, are no reason to delete several that do."""
    pools = (a_pool(0, name="blue"), a_pool(6, name="green"))
    blue = [
        replace(
            a_member(n, str(n % 3 + 1), health=Health.HEALTHY if n <= 6 else Health.UNHEALTHY),
            pool="blue",
        )
        for n in range(1, 11)
    ]
    seen = observed(blue, catalog=a_catalog({FAMILY: (20, 20)}))
    made = plan(a_fleet(pools=pools), seen, Memory(), NOW)
    assert guard.check(a_fleet(pools=pools), seen, made, NOW) == ()
    assert sum(name <= "web-000006" for name in made.victims) <= 1


@pytest.mark.parametrize("left", [6, 5])
def test_pool_of_broken_vms_allows_no_more(left: int) -> None:
    """If all new VMs are unhealthy, the old ones stay, although another pool waits for their room."""
    pools = (a_pool(0, name="blue"), a_pool(6, name="green"), a_pool(1, name="red"))
    blue = [replace(a_member(n, str(n % 3 + 1)), pool="blue") for n in range(1, left + 1)]
    green = [
        replace(a_member(n, str(n % 3 + 1), health=Health.UNHEALTHY), pool="green")
        for n in range(7, 13)
    ]
    seen = observed([*blue, *green], catalog=a_catalog({FAMILY: (24, 24)}))
    made = plan(a_fleet(pools=pools), seen, Memory(), NOW)
    assert guard.check(a_fleet(pools=pools), seen, made, NOW) == ()
    assert len(made.victims) == left - 5


def test_stopped_vm_allows_no_second_deletion() -> None:
    """A stopped VM in another pool is no reason to delete two at once while the old pool has one more than needed."""
    made = replaced((14, 14), old=7, idle={"power_state": PowerState.STOPPED})
    assert len(made.victims) == 1


def test_failed_creation_allows_no_second() -> None:
    """While a failed creation that cannot be deleted yet leaves one VM missing, no other is deleted early."""
    failed = {
        "provisioning_state": ProvisioningState.FAILED,
        "power_state": PowerState.UNKNOWN,
        "created_at": NOW,
    }
    pools = (a_pool(0, name="blue"), a_pool(3, name="green"), a_pool(1, name="other"))
    blue = [replace(a_member(n, str(n)), pool="blue") for n in (1, 2, 3)]
    vms = [*blue, replace(a_member(4, "1", **failed), pool="other")]
    seen = observed(vms, catalog=a_catalog({FAMILY: (8, 8)}), locks=[a_lock("web-000004")])
    assert plan(a_fleet(pools=pools), seen, Memory(), NOW).victims == ()
