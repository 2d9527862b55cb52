"""Which pool each VM belongs to: by its tag, or assigned together with others after an edit of the pools."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.observed import Member
from controller.core.model.pools import assign_pools
from controller.core.model.tags import FORMER_POOL
from controller.spec.values import Pool, SizeChoice
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import NOW, TEMPLATE, a_fleet, a_member, a_pool

WINDOWS = replace(TEMPLATE, fingerprint="v1:windows")
E2S = (SizeChoice("Standard_E2s_v5", 0),)
OTHER: dict[str, Any] = {"size": "Standard_F2s_v2"}


def pools_of(pools: tuple[Pool, ...], *members: Member) -> dict[str, str]:
    """The pool name of each VM that belongs to a pool."""
    return {
        name: pool.name for name, pool in assign_pools(a_fleet(pools=pools), members, NOW).items()
    }


@pytest.mark.parametrize(
    ("pool", "fingerprint", "size", "found"),
    [
        ("windows", None, "Standard_D2s_v5", "windows"),
        (None, "v1:windows", "Standard_D2s_v5", "windows"),
        ("removed", "v1:windows", "Standard_D2s_v5", "windows"),
        (None, None, "STANDARD_E2S_V5", "windows"),
        (None, None, "Standard_F2s_v2", "linux"),
        ("removed", None, "Standard_F2s_v2", None),
    ],
)
def test_pool_of_one_vm(
    pool: str | None, fingerprint: str | None, size: str, found: str | None
) -> None:
    """The pool follows from the tag, else the template, else the size. A VM of a removed pool may belong to none."""
    pools = (a_pool(2, name="linux"), a_pool(1, name="windows", template=WINDOWS, sizes=E2S))
    member = replace(a_member(size=size), pool=pool, fingerprint=fingerprint)
    assert pools_of(pools, member).get(member.name) == found


@pytest.mark.parametrize("fingerprint", [TEMPLATE.fingerprint, "v1:old", None])
def test_fleet_is_split_into_pools(fingerprint: str | None) -> None:
    """If a fleet of six is split into pools of one and five, each pool gets as many VMs as it should have."""
    members = [replace(a_member(n), fingerprint=fingerprint) for n in range(1, 7)]
    found = pools_of((a_pool(1, name="canary"), a_pool(5, name="main")), *members)
    assert Counter(found.values()) == {"canary": 1, "main": 5}


def test_vms_with_few_choices_come_first() -> None:
    """A VM that fits only one pool gets its place there before a VM that fits two."""
    both = (*E2S, *a_pool().sizes)
    pools = (a_pool(1, name="small"), a_pool(1, name="any", sizes=both))
    members = [
        replace(a_member(1), fingerprint=None),
        replace(a_member(2, size=E2S[0].name), fingerprint=None),
    ]
    assert pools_of(pools, *members) == {"web-000001": "small", "web-000002": "any"}


def test_renamed_pool_keeps_its_vms() -> None:
    """VMs of a removed pool fill another pool only as far as it lacks VMs."""
    members = [replace(a_member(n), pool="old") for n in range(1, 5)]
    assert len(pools_of((a_pool(4, name="new"),), *members)) == 4
    assert len(pools_of((a_pool(3, name="new"),), *members)) == 3
    full = [replace(a_member(n), pool="new") for n in range(5, 8)]
    assert set(pools_of((a_pool(3, name="new"),), *members, *full)) == {one.name for one in full}


def test_serving_vms_are_assigned_first() -> None:
    """If a renamed pool has room for three of four VMs, the stopped one is left out."""
    stopped = a_member(1, power_state=PowerState.STOPPED)
    members = [replace(one, pool="old") for one in (stopped, *map(a_member, (2, 3, 4)))]
    found = pools_of((a_pool(3, name="new"),), *members)
    assert set(found) == {"web-000002", "web-000003", "web-000004"}


def test_surplus_untagged_vms_belong_to_a_pool() -> None:
    """VMs that were never in a pool always belong to one, so that a lower number can delete them."""
    members = [a_member(n, **OTHER) for n in range(1, 5)]
    found = pools_of((a_pool(1, name="a"), a_pool(1, name="b")), *members)
    assert Counter(found.values()) == {"a": 2, "b": 2}


def test_removed_pool_fills_only_new_pools() -> None:
    """A VM of a removed pool with another template does not take the place of a missing VM of the same size."""
    database = replace(a_member(1), pool="db", fingerprint="v1:db")
    moved = replace(a_member(2), pool="front", fingerprint="v1:db")
    front = replace(a_member(3), pool="front")
    pools = (a_pool(3, name="front"),)
    assert pools_of(pools, database) == {"web-000001": "front"}
    assert pools_of(pools, database, moved)["web-000001"] == "front"
    assert "web-000001" not in pools_of(pools, database, front)


def test_pools_with_one_template_differ_in_size() -> None:
    """A VM of a removed pool does not take the place of one with the same template and another size."""
    database = replace(a_member(1, size=E2S[0].name), pool="db")
    moved = replace(a_member(2, size=E2S[0].name), pool="front")
    front = replace(a_member(3), pool="front")
    pools = (a_pool(3, name="front"),)
    assert pools_of(pools, database) == {"web-000001": "front"}
    assert pools_of(pools, database, moved)["web-000001"] == "front"
    assert "web-000001" not in pools_of(pools, database, front)


@pytest.mark.parametrize("is_tagged", [False, True])
def test_vm_of_other_size_follows_siblings(*, is_tagged: bool) -> None:
    """If a pool gets another name and template, a VM whose size it does not list joins it too, unless its template differs."""
    pools = (a_pool(3, name="new", template=WINDOWS),)
    sibling = replace(a_member(1), pool="old")
    if is_tagged:
        sibling = replace(a_member(1, tags={FORMER_POOL: "old"}), pool="new")
    larger = replace(a_member(2, **OTHER), pool="old")
    database = replace(a_member(3, **OTHER), pool="old", fingerprint="v1:db")
    assert pools_of(pools, sibling, larger, database) == {sibling.name: "new", larger.name: "new"}
    assert pools_of(pools, larger) == {}


def test_other_size_follows_only_proven_rename() -> None:
    """A VM of another size stays behind if the pool has VMs of its own, or if nothing tells the templates."""
    pools = (a_pool(3, name="web", template=WINDOWS),)
    sibling, larger = (replace(vm, pool="db") for vm in (a_member(1), a_member(2, **OTHER)))
    assert larger.name not in pools_of(pools, sibling, larger, replace(a_member(3), pool="web"))
    adopted = [replace(vm, fingerprint=None) for vm in (sibling, larger)]
    assert larger.name not in pools_of(pools, *adopted)


def test_evicted_vms_fill_no_place() -> None:
    """An evicted VM does not take the place of a running one."""
    evicted = a_member(1, priority=Priority.SPOT, power_state=PowerState.DEALLOCATED)
    members = [replace(one, pool="old") for one in (evicted, a_member(2))]
    assert pools_of((a_pool(1, name="new"),), *members)["web-000002"] == "new"


def test_old_tag_of_adopted_vm_is_ignored() -> None:
    """A VM that is only being adopted belongs to a pool, even if it has the tag of another fleet's pool."""
    foreign = replace(a_member(1, owned=False, **OTHER), pool="elsewhere")
    assert pools_of((a_pool(0, name="main"),), foreign) == {"web-000001": "main"}


def test_hung_vm_joins_no_other_pool() -> None:
    """A creation that hangs may still run, so it does not count towards another pool when its pool is removed."""
    hung = a_member(
        1,
        provisioning_state=ProvisioningState.CREATING,
        power_state=PowerState.CREATING,
        created_at=NOW - timedelta(hours=1),
    )
    members = [replace(one, pool="old") for one in (hung, a_member(2))]
    assert pools_of((a_pool(1, name="new"),), *members) == {"web-000002": "new"}
