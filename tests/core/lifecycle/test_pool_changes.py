"""VMs whose pool was introduced, renamed or removed by an edit."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from controller.core import guard
from controller.core.model.observed import Member, Memory
from controller.core.model.phrases import until_approved
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import Plan, Tag
from controller.core.model.tags import FORMER_POOL, POOL
from controller.core.plan import plan
from controller.core.scaling.batches import delete_batch
from controller.spec.values import Fleet, Placement, Quorum, SizeChoice
from providers.base import PowerState, Priority, ProvisioningState
from tests.harness.builders import (
    D2AS,
    NOW,
    TEMPLATE,
    a_catalog,
    a_fleet,
    a_lock,
    a_member,
    a_pool,
    members_in,
    observed,
)

FRONT = a_pool(3, name="front")
EVICTED: dict[str, Any] = {"priority": Priority.SPOT, "power_state": PowerState.DEALLOCATED}


def of_pool(pool: str | None, zones: dict[str, int], first: int = 1) -> list[Member]:
    return [replace(one, pool=pool) for one in members_in(zones, first=first)]


def planned(fleet: Fleet, members: Sequence[Member], *locked: str) -> Plan:
    """The plan, which the guard must accept."""
    seen = observed(members, locks=[a_lock(name) for name in locked])
    made = plan(fleet, seen, Memory(), NOW)
    assert guard.check(fleet, seen, made, NOW) == ()
    return made


def lost_pool(front: int = 3) -> list[Member]:
    """A fleet whose spec has lost its pool ``db``."""
    there = of_pool("front", {"1": front})
    databases = of_pool("db", {"1": 1, "2": 1, "3": 1}, first=10)
    return [*there, *(replace(one, fingerprint="v1:db") for one in databases)]


def test_removed_pool_is_kept_until_approval() -> None:
    """If an edit removes a pool, its VMs are kept and reported until their deletion is approved."""
    made = planned(a_fleet(pools=(FRONT,)), lost_pool())
    assert (made.steps, made.approval and made.approval.given) == ((), False)
    assert {(one.instance, one.reason) for one in made.blocked} == {
        (f"web-0000{n}", Prevented.APPROVAL) for n in (10, 11, 12)
    }


def test_approved_removal_deletes_only_the_removed_pool() -> None:
    """With the approval, the VMs of the removed pool are deleted."""
    fleet = a_fleet(pools=(FRONT,))
    needed = planned(fleet, lost_pool()).approval
    assert needed is not None
    made = planned(replace(fleet, approval=needed.token), lost_pool())
    assert [(step.reason, step.inferred) for step in made.deletes] == [(Reason.POOL_REMOVED, False)]
    assert made.victims == ("web-000010", "web-000011", "web-000012")
    assert delete_batch(fleet, made) == made.victims


def test_removed_pool_blocks_no_other_scale_in() -> None:
    """An ordinary scale-in in another pool does not wait for the approval."""
    fleet = a_fleet(pools=(FRONT,))
    made = planned(fleet, lost_pool(front=4))
    assert made.approval is not None
    assert (len(made.victims), delete_batch(fleet, made)) == (1, made.victims)
    assert until_approved(made) == f"until then only {made.victims[0]} is deleted"


def test_removed_pool_makes_an_edit_large() -> None:
    """A scale-in that is large together with a removed pool waits too, and one approval covers both."""
    fleet, members = a_fleet(pools=(a_pool(1, name="front"),)), lost_pool(front=9)
    made = planned(fleet, members)
    assert made.approval is not None
    assert (len(made.victims), delete_batch(fleet, made)) == (8, ())
    assert made.approval.why.startswith("11 of 12 VMs would be deleted")
    approved = replace(fleet, approval=made.approval.token)
    assert len(delete_batch(approved, planned(approved, members))) == 11


def test_removed_pool_serves_until_the_others_do() -> None:
    """Even with the approval, as many VMs are kept as other pools lack, except those that do not serve."""
    fleet = a_fleet(pools=(FRONT,))
    needed = planned(fleet, lost_pool()).approval
    assert needed is not None
    stopped = a_member(9, power_state=PowerState.STOPPED)
    stopped = replace(stopped, pool="db", fingerprint="v1:db")
    made = planned(replace(fleet, approval=needed.token), [stopped, *lost_pool(front=1)])
    assert (made.victims, len(made.creates)) == (("web-000009", "web-000012"), 2)
    assert [one.reason for one in made.blocked] == [Prevented.AVAILABILITY] * 2
    waiting = planned(replace(fleet, approval=needed.token), lost_pool(front=0))
    assert waiting.victims == ()
    assert waiting.approved == "", "the approval would end after a day without any deletion"


@pytest.mark.parametrize(
    "doubtful",
    [{"power_state": PowerState.UNKNOWN}, {"provisioning_state": ProvisioningState.FAILED}],
)
def test_removed_pool_keeps_those_that_certainly_serve(doubtful: dict[str, Any]) -> None:
    """VMs that may not serve are not kept instead of VMs that do."""
    fleet = a_fleet(pools=(FRONT,))
    needed = planned(fleet, lost_pool()).approval
    assert needed is not None
    others = members_in({"1": 1, "2": 1, "3": 1}, first=4, **doubtful)
    old = [*lost_pool(front=1), *(replace(one, pool="db", fingerprint="v1:db") for one in others)]
    made = planned(replace(fleet, approval=needed.token), old)
    assert made.victims == ("web-000004", "web-000005", "web-000006", "web-000012")


@pytest.mark.parametrize("state", [{}, {"provisioning_state": ProvisioningState.FAILED}])
@pytest.mark.parametrize(("left", "victims", "creates"), [(6, 1, 0), (5, 0, 1)])
def test_removed_pool_makes_room(
    state: dict[str, Any], left: int, victims: int, creates: int
) -> None:
    """If the quota has no room for the old and the new pool, approved deletions and creations take turns."""
    old = [replace(a_member(n, str(n % 3 + 1), **state), pool="old") for n in range(1, left + 1)]
    seen = observed(old, catalog=a_catalog({"cores": (12, 2 * left)}))
    template = replace(TEMPLATE, fingerprint="v1:new")
    new = a_pool(6, name="new", sizes=(SizeChoice(D2AS, 0),), template=template)
    fleet = a_fleet(pools=(new,))
    needed = plan(fleet, seen, Memory(), NOW).approval
    assert needed is not None
    made = plan(replace(fleet, approval=needed.token), seen, Memory(), NOW)
    assert (len(made.victims), len(made.creates)) == (victims, creates)
    assert guard.check(fleet, seen, made, NOW) == ()


@pytest.mark.parametrize(
    ("last", "reasons", "victims"),
    [
        ({}, set(), 3),
        ({"provisioning_state": ProvisioningState.CREATING}, {Prevented.QUORUM}, 0),
        ({"provisioning_state": ProvisioningState.DELETING}, {Prevented.QUORUM}, 0),
    ],
)
def test_removed_pool_of_voters_keeps_the_quorum(
    last: dict[str, Any], reasons: set[Prevented], victims: int
) -> None:
    """No voter of a removed pool is deleted while another one is being created or deleted."""
    fleet = a_fleet(pools=(FRONT,), quorum=Quorum())
    needed = planned(fleet, lost_pool()).approval
    assert needed is not None
    front = [replace(a_member(n, str(n)), pool="front") for n in (1, 2, 3)]
    changing = [replace(a_member(4, **last), pool="front")] if last else []
    old = lost_pool(front=0)
    made = planned(replace(fleet, approval=needed.token), [*front, *changing, *old])
    assert len(made.victims) == victims
    assert {one.reason for one in made.blocked} == reasons


def test_locked_vm_of_removed_pool_is_reported() -> None:
    """A lock on a VM of a removed pool is reported instead of the missing approval."""
    made = planned(a_fleet(pools=(FRONT,)), lost_pool(), "web-000010")
    assert Prevented.LOCKED in {one.reason for one in made.blocked if one.instance == "web-000010"}


def test_stopped_vms_of_removed_pool_are_kept() -> None:
    """VMs of a removed pool are kept in whatever state they are."""
    stopped = replace(a_member(9, power_state=PowerState.DEALLOCATED), pool="db")
    made = planned(a_fleet(pools=(FRONT,)), [*lost_pool(), stopped])
    assert made.steps == ()


@pytest.mark.parametrize(("before", "after"), [(None, "main"), ("old", "main"), ("old", "")])
def test_kept_vms_get_their_pool_tag(before: str | None, after: str) -> None:
    """VMs of a pool that was introduced, renamed or dissolved are kept, and only their tags are changed."""
    made = planned(
        a_fleet(pools=(a_pool(3, name=after),)), of_pool(before, {"1": 1, "2": 1, "3": 1})
    )
    written = {POOL: after or None} | ({FORMER_POOL: before} if before else {})
    assert [step.tags for step in made.steps if isinstance(step, Tag)] == [written] * 3
    assert len(made.steps) == 3


def test_renamed_pool_replaces_evicted_vms() -> None:
    """When a pool is renamed, its evicted VMs are replaced as usual, as many in a pass as the limit allows."""
    evicted = [replace(one, pool="old") for one in members_in({"1": 2}, first=7, **EVICTED)]
    made = planned(a_fleet(6), [*of_pool("old", {"1": 1, "2": 2, "3": 2}), *evicted])
    assert (len(made.victims), len(made.creates), made.approval) == (1, 1, None)
    assert len([step for step in made.steps if isinstance(step, Tag)]) == 6


@pytest.mark.parametrize("adopt", [(), ("web-000011",)], ids=["unclaimed", "adopted"])
def test_evicted_vm_follows_no_unmanaged_one(adopt: tuple[str, ...]) -> None:
    """An evicted VM of a removed pool waits for the approval, also if a neighbour that has lost its owner counts in another pool."""
    evicted = replace(a_member(10, **EVICTED), pool="db")
    neighbour = replace(a_member(11, owned=False), pool="db")
    fleet = a_fleet(pools=(a_pool(0, name="back"), FRONT), adopt=adopt)
    made = planned(fleet, [*of_pool("front", {"1": 1, "2": 1}), evicted, neighbour])
    assert (made.victims, made.approval and made.approval.removes_pool) == ((), True)


def test_split_fleet_loses_no_vm() -> None:
    """A fleet of six that is split into pools of one and five neither gets nor loses a VM."""
    pools = (a_pool(1, name="canary"), a_pool(5, name="main"))
    made = planned(a_fleet(pools=pools), of_pool(None, {"1": 2, "2": 2, "3": 2}))
    assert (made.creates, made.victims) == ((), ())


def test_deleted_fleet_includes_removed_pools() -> None:
    """``state: Absent`` reports all VMs of the fleet, also those of pools that the spec no longer has."""
    made = plan(a_fleet(pools=(FRONT,), absent=True), observed(lost_pool()), Memory(), NOW)
    assert made.observed == 6
    assert made.approval is None


def test_removed_pool_counts_for_reachable_skew() -> None:
    """VMs of a removed pool that are kept are part of the most even spread, as of the actual one."""
    members = (a_member(1, "1"), replace(a_member(2, "2"), pool="gone"))
    fleet = a_fleet(pools=(a_pool(0),), placement=Placement(zones=("1", "2")))
    made = plan(fleet, observed(members, locks=None), Memory(), NOW)
    assert (made.spread.skew_after, made.spread.reachable_skew) == (0, 0)


def test_interrupted_renaming_keeps_pool_together() -> None:
    """The last VM of a renamed pool follows the others, although an empty pool of the same size lacks more VMs."""
    fleet = a_fleet(pools=(a_pool(2, name="store"), FRONT))
    made = planned(fleet, [*of_pool("store", {"1": 1}), *of_pool("db", {"2": 1}, first=2)])
    assert [step.tags[POOL] for step in made.steps if isinstance(step, Tag)] == ["store"]
