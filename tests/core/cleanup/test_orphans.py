"""Orphaned resources: which are found, when they are marked and deleted, and what keeps them."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.cleanup import orphan_deletion, orphans
from controller.core.model import tags
from controller.core.model.observed import Memory, Serials
from controller.core.model.reasons import Prevented
from controller.spec.values import DeletionPolicy, Limits, Override, Process, Suspension
from providers.base import Health, Lock, LockLevel, OrphanedResource, OrphanKind, ProvisioningState
from tests.core.cleanup.orphan_observations import (
    an_orphan,
    cleaning_fleet,
    observed_with,
    planned,
    steps_of,
)
from tests.harness.builders import NOW, REF, a_member, members_in, observed

NIC = "web-000001-nic"


def is_kept(one: OrphanedResource) -> bool:
    """Whether neither the search nor the plan does anything about a resource."""
    names = orphans.orphan_names(cleaning_fleet(), observed_with(one))
    assert names is not None
    found = orphans.find_orphans(cleaning_fleet(), names, (one,), Memory())
    return not planned(observed_with(*found)).sweeps


def test_new_orphan_is_marked() -> None:
    """A new orphaned resource is marked, not deleted, and the step says when it will be deleted."""
    made = planned(observed_with(an_orphan(NIC)))
    assert steps_of(made) == [f"mark {NIC}"]
    assert made.sweeps[0].why == (
        "left behind by web-000001, which no longer exists; marked now, deleted after 30 minutes"
    )
    assert (made.blocked, made.victims) == ((), ())


@pytest.mark.parametrize(("minutes", "deleted"), [(0, False), (29, False), (30, True), (600, True)])
def test_marked_orphan_is_deleted_after_delay(minutes: float, *, deleted: bool) -> None:
    """A resource is deleted 30 minutes after it was marked; until then a note gives the time."""
    made = planned(observed_with(an_orphan(NIC, minutes)))
    assert steps_of(made) == ([f"delete {NIC}"] if deleted else [])
    waits = any("left behind" in note and "deleted after" in note for note in made.notes)
    assert waits is not deleted


@pytest.mark.parametrize("text", ["soon", "", (NOW + timedelta(hours=1)).isoformat()])
def test_invalid_mark_is_replaced(text: str) -> None:
    """A mark that cannot be parsed or lies in the future counts as none."""
    assert steps_of(planned(observed_with(an_orphan(NIC, more_tags={tags.LEFT_OVER: text})))) == [
        f"mark {NIC}"
    ]


@pytest.mark.parametrize("over", [{"confirmed": False}, {"used_by": "/vm"}, {"owner_exists": True}])
def test_resource_in_doubt_is_kept(over: dict[str, Any]) -> None:
    """A resource that was not read individually, is in use or still has its VM is not touched."""
    for minutes in (None, 600):
        assert all(
            step.unmarks for step in planned(observed_with(an_orphan(NIC, minutes, **over))).sweeps
        )


@pytest.mark.parametrize(
    "name",
    [
        "web-000005-nic",
        "web-000011-nic",
        "web-000000-nic",
        "web-000001",
        "web-000001nic",
        "web-1-nic",
        "web-a-000001-nic",
        "db-000001-nic",
        "web-000001-000007-nic",
        "web-000001_OsDisk_1_x",
    ],
)
def test_other_names_are_ignored(name: str) -> None:
    """Resources of existing VMs, unassigned numbers and other fleets, or with other names, are not touched."""
    assert is_kept(an_orphan(name, 600))


@pytest.mark.parametrize("name", ["web-000001-nic", "WEB-000004-storage", "web-000002-web-nic-ip"])
def test_names_of_deleted_vms_match(name: str) -> None:
    """NICs and addresses named after a deleted VM are its own, in upper or lower case."""
    assert not is_kept(an_orphan(name, 600))
    assert not is_kept(an_orphan(name, 600, OrphanKind.ADDRESS))


def test_open_serials_are_ignored() -> None:
    """Resources of a VM with an open serial number are kept, because its creation may be in progress."""
    seen = observed_with(an_orphan("web-000003-nic", 600), serials=Serials(3, 11))
    assert planned(seen).sweeps == ()
    assert steps_of(planned(replace(seen, serials=Serials(11, 11)))) == ["delete web-000003-nic"]


@pytest.mark.parametrize(
    ("over", "words"),
    [
        ({"more_tags": {tags.HOLD: "owner=ana"}}, "held by ana"),
        ({"more_tags": {tags.HOLD: "owner=ana;until=2026-11-21T13:00:00Z"}}, "held by ana"),
    ],
)
def test_hold_keeps_orphan(over: dict[str, Any], words: str) -> None:
    """A hold on an orphaned resource keeps it, and a note names the owner."""
    for minutes in (None, 600):
        made = planned(observed_with(an_orphan(NIC, minutes, **over)))
        assert made.sweeps == ()
        assert any(words in note for note in made.notes)


def test_ended_hold_keeps_nothing() -> None:
    """A hold has no effect after its end."""
    over = {tags.HOLD: "owner=ana;until=2026-11-21T11:00:00Z"}
    assert steps_of(planned(observed_with(an_orphan(NIC, 600, more_tags=over)))) == [
        f"delete {NIC}"
    ]


@pytest.mark.parametrize("level", list(LockLevel))
def test_lock_keeps_orphan(level: LockLevel) -> None:
    """A lock on the resource, its resource group or subscription keeps it; one elsewhere does not."""
    one = an_orphan(NIC, 600)
    for scope in (one.id.upper(), REF.resource_group_id, f"/subscriptions/{REF.subscription}"):
        made = planned(observed_with(one, locks=(Lock(level, scope),)))
        assert made.sweeps == ()
        assert any(f"locked ({level})" in note for note in made.notes)
    elsewhere = Lock(level, f"{one.id}-other")
    assert steps_of(planned(observed_with(one, locks=(elsewhere,)))) == [f"delete {NIC}"]


@pytest.mark.parametrize(
    "seen",
    [
        observed_with(an_orphan(NIC, 600), locks=None),
        observed_with(an_orphan(NIC, 600), serials=None),
        replace(observed_with(an_orphan(NIC, 600)), orphans=None),
    ],
)
def test_incomplete_observation_deletes_nothing(seen: Any) -> None:
    """Nothing is deleted if the locks, the serial numbers or the orphaned resources are unknown."""
    assert planned(seen).sweeps == ()


def test_inactive_fleet_deletes_nothing() -> None:
    """Suspended and absent fleets are not searched, and nothing is deleted for them."""
    ends = cleaning_fleet(absent=True, deletion_policy=DeletionPolicy.DELETE)
    for fleet in (cleaning_fleet(suspended=True), cleaning_fleet(absent=True), ends):
        seen = observed_with(an_orphan(NIC), an_orphan("web-000002-nic", 600))
        assert orphans.orphan_names(fleet, seen) is None
        assert planned(seen, fleet).sweeps == ()


def test_deletion_limit_covers_orphans() -> None:
    """The limit on automatic deletions applies to orphaned resources; those marked first are deleted first."""
    found = [an_orphan(f"web-{serial:06d}-nic", 30 + serial) for serial in (1, 2, 3, 4)]
    assert steps_of(planned(observed_with(*found))) == ["delete web-000004-nic"]
    two = cleaning_fleet(limits=Limits(max_delete=2))
    assert steps_of(planned(observed_with(*found), two)) == [
        "delete web-000004-nic",
        "delete web-000003-nic",
    ]
    assert planned(observed_with(*found), cleaning_fleet(limits=Limits(max_delete=0))).sweeps == ()
    aside = Limits(overrides=(Override("maxDelete", "ana", NOW + timedelta(hours=1)),))
    assert len(planned(observed_with(*found), cleaning_fleet(limits=aside)).sweeps) == 4


def test_meltdown_keeps_orphans() -> None:
    """No resource is deleted while too many VMs are unhealthy, unless the spec overrides the guard."""
    unhealthy = members_in({"1": 2, "2": 2, "3": 2}, first=5, health=Health.UNHEALTHY)
    seen = replace(observed_with(an_orphan(NIC, 600)), members=unhealthy)
    assert planned(seen).sweeps == ()
    aside = Limits(overrides=(Override("meltdown", "ana", NOW + timedelta(hours=1)),))
    assert steps_of(planned(seen, cleaning_fleet(limits=aside))) == [f"delete {NIC}"]


@pytest.mark.parametrize(
    ("process", "expected"),
    [
        (Process.SWEEP, []),
        (Process.DELETE, ["mark web-000002-nic"]),
        (Process.CREATE, [f"delete {NIC}", "mark web-000002-nic"]),
    ],
)
def test_suspension_stops_cleanup(process: Process, expected: list[str]) -> None:
    """While the cleanup is suspended nothing happens; while deletions are suspended resources are only marked."""
    suspended = (Suspension(process, "ana", "audit", NOW + timedelta(hours=1)),)
    seen = observed_with(an_orphan(NIC, 600), an_orphan("web-000002-nic"))
    assert steps_of(planned(seen, cleaning_fleet(suspensions=suspended))) == expected
    over = (replace(suspended[0], until=NOW),)
    assert len(planned(seen, cleaning_fleet(suspensions=over)).sweeps) == 2


def test_orphans_are_not_blocked_changes() -> None:
    """An orphaned resource that is kept does not count as a blocked change of the fleet."""
    made = planned(
        observed_with(
            an_orphan(NIC, 600), locks=(Lock(LockLevel.READ_ONLY, REF.resource_group_id),)
        )
    )
    assert Prevented.LOCKED not in {one.reason for one in made.blocked}


def test_search_waits_for_a_missing_vm() -> None:
    """A complete fleet is not searched at first; one with a missing VM is searched at once."""
    whole = observed(members_in({"1": 2, "2": 2, "3": 2}))
    assert not orphans.is_search_due(cleaning_fleet(), whole, Memory(), NOW)
    lost = replace(whole, members=whole.members[1:])
    assert orphans.is_search_due(cleaning_fleet(), lost, Memory(), NOW)
    names = orphans.orphan_names(cleaning_fleet(), lost)
    assert names is not None
    assert orphans.orphan_query(names).prefix == "web-"


def test_kept_orphans_are_not_confirmed() -> None:
    """Held and locked resources are not read individually."""
    free, held = an_orphan(NIC), an_orphan("web-000002-nic", more_tags={tags.HOLD: "owner=ana"})
    locked = an_orphan("web-000003-nic")
    seen = observed_with(free, held, locked, locks=(Lock(LockLevel.CAN_NOT_DELETE, locked.id),))
    names = orphans.orphan_names(cleaning_fleet(), seen)
    assert names is not None
    assert orphan_deletion.to_confirm(seen, names, NOW) == {free.id: "web-000001"}


@pytest.mark.parametrize(
    ("members", "shown", "complete"),
    [
        ([1, 2], [1, 2, 3], True),
        ([1, 2], [1], False),
        ([1, 2], [], False),
        ([], [3], True),
        ([], [], False),
        ([7], [], False),
    ],
    ids=["all", "one VM missing", "nothing", "no VM listed", "all empty", "only an open number"],
)
def test_complete_searches(members: list[int], shown: list[int], *, complete: bool) -> None:
    """A search is complete if it shows a resource of each VM with a settled number, and is not empty."""
    names = orphans.OrphanNames("web", 7, frozenset())
    found = [an_orphan(f"web-{number:06d}-nic") for number in shown]
    seen = observed([a_member(number) for number in members])
    assert orphans.is_search_complete(names, seen, found) is complete


def test_empty_search_beside_failed_vms() -> None:
    """An empty list is no complete search if the only VM has failed, so it does not show that leftovers were deleted."""
    seen = observed([a_member(1, provisioning_state=ProvisioningState.FAILED)])
    assert not orphans.is_search_complete(orphans.OrphanNames("web", 7, frozenset()), seen, [])


def test_search_with_only_other_resources() -> None:
    """A list that shows only the address of a load balancer does not show that leftovers were deleted."""
    address = replace(an_orphan("web-lb-ip"), kind=OrphanKind.ADDRESS)
    names = orphans.OrphanNames("web", 7, frozenset())
    assert not orphans.is_search_complete(names, observed([]), [address])
