"""Disks left behind by an earlier VM whose name is in use again."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core import guard
from controller.core.cleanup import orphan_deletion, orphans, owned_by_deleted
from controller.core.model import tags
from controller.core.model.observed import Memory, Observed
from controller.core.model.reasons import Reason
from controller.core.model.steps import Sweep
from providers.base import OrphanedResource, OrphanKind, ScaleSetSnapshot
from tests.core.cleanup.orphan_observations import (
    DIGITS,
    an_orphan,
    cleaning_fleet,
    observed_with,
    planned,
    steps_of,
)
from tests.harness.builders import NOW, REF, a_member, a_scale_set, members_in, observed

NAME = f"web-000005_OsDisk_1_{DIGITS}"
CREATED = NOW - timedelta(days=1)
"""When the builders' members were made."""
HAS = (
    f"{REF.resource_group_id}/providers/Microsoft.Compute/disks/web-000005_OsDisk_1_{DIGITS[::-1]}"
)


def a_disk(minutes: float | None = 31, **over: Any) -> OrphanedResource:
    """An unused disk named after web-000005, which exists; the disk is an hour older than that VM."""
    times = {"created_at": CREATED - timedelta(hours=1), "owner_created_at": CREATED}
    return an_orphan(NAME, minutes, OrphanKind.DISK, **{"owner_exists": True, **times, **over})


def with_disks(seen: Observed, *ids: str) -> Observed:
    """The observation, with these NICs and disks as those of every VM."""
    shown = tuple(
        replace(one, instance=replace(one.instance, resources=ids)) for one in seen.members
    )
    return replace(seen, members=shown)


def violations(seen: Observed, one: OrphanedResource) -> str:
    """What the guard reports for the deletion of a disk."""
    step = Sweep(one.id, "web-000005", False, Reason.LEFT_OVER, "")  # noqa: FBT003 -- a field of a value
    made = replace(planned(seen), steps=(step,))
    return "; ".join(guard.check(cleaning_fleet(), seen, made, NOW))


def test_disk_of_earlier_vm_is_deleted() -> None:
    """It is marked and deleted 30 minutes later, and the step says that an earlier VM left it behind."""
    made = planned(with_disks(observed_with(a_disk(None)), HAS))
    assert steps_of(made) == [f"mark {NAME}"]
    assert made.sweeps[0].why.startswith("left behind by an earlier web-000005;")
    seen = with_disks(observed_with(a_disk()), HAS)
    assert steps_of(planned(seen)) == [f"delete {NAME}"]
    assert violations(seen, a_disk()) == ""


def test_one_minute_older_is_enough() -> None:
    """Planner and guard both delete a disk that is one minute older than the VM of its name."""
    one = a_disk(created_at=CREATED - orphan_deletion.MIN_AGE_DIFFERENCE)
    seen = with_disks(observed_with(one), HAS)
    assert steps_of(planned(seen)) == [f"delete {NAME}"]
    assert violations(seen, one) == ""


def test_disk_of_present_vm_has_no_note() -> None:
    """A held disk that may belong to the present VM is not called left behind."""
    hold = {tags.HOLD: "owner=ana"}
    own, lost = (
        a_disk(created_at=CREATED, more_tags=hold),
        an_orphan("web-000001-nic", more_tags=hold),
    )
    notes = planned(with_disks(observed_with(own, lost), HAS)).notes
    assert [note for note in notes if "left behind" in note] == [
        "web-000001-nic was left behind by a deleted VM and is kept: held by ana"
    ]


@pytest.mark.parametrize(
    "over",
    [
        {"created_at": None},
        {"owner_created_at": None},
        {"created_at": CREATED + timedelta(seconds=5)},
        {"created_at": CREATED - timedelta(seconds=59)},
        {"used_by": "/vm"},
        {"confirmed": False},
        {"more_tags": {tags.OWNER: "ek-other"}},
    ],
)
def test_other_disks_with_the_name_stay(over: dict[str, Any]) -> None:
    """A disk is kept if it may belong to the present VM, has no age, is in use or has another owner."""
    for minutes in (None, 600):
        one = a_disk(minutes, **over)
        seen = with_disks(observed_with(one), HAS)
        names = orphans.orphan_names(cleaning_fleet(), seen)
        assert names is not None
        found = orphans.find_orphans(cleaning_fleet(), names, (one,), Memory())
        made = planned(with_disks(observed_with(*found), HAS))
        assert all(step.unmarks for step in made.sweeps)
        assert not any("left behind" in note for note in made.notes)
        assert violations(seen, one) != ""


def test_nics_of_earlier_vms_stay() -> None:
    """NICs have no creation time, so none is deleted while the name is in use."""
    times: dict[str, Any] = {
        "created_at": CREATED - timedelta(hours=1),
        "owner_created_at": CREATED,
    }
    one = an_orphan("web-000005-nic", 600, owner_exists=True, **times)
    seen = with_disks(observed_with(one), HAS)
    assert planned(seen).sweeps == ()
    assert "no former VM" in violations(seen, one)


def test_attached_disk_is_no_orphan() -> None:
    """Disks that Azure shows as those of a VM are not orphaned."""
    one = a_disk(None)
    for seen, asked in (
        (with_disks(observed_with(one), HAS), True),
        (with_disks(observed_with(one), HAS, one.id.upper()), False),
        (observed_with(one), False),
    ):
        names = orphans.orphan_names(cleaning_fleet(), seen)
        assert names is not None
        memory = Memory(owned_by_deleted=((one.id.lower(), "web-000005"),))
        assert (orphans.find_orphans(cleaning_fleet(), names, (one,), memory) == (one,)) is asked
        assert orphans.unlisted_owners(names, (one,)) == ()


@pytest.mark.parametrize(("hours_older", "is_certain"), [(1, True), (0, False)])
def test_name_returns_before_the_search(hours_older: int, *, is_certain: bool) -> None:
    """The disk of a deleted VM does not count as detached because a later VM with its name lacks it."""
    disk, created = a_disk(None), CREATED - timedelta(hours=hours_older)
    deleted = a_member(5, created_at=created, owned_resources=(disk.id,))
    seen = with_disks(observed_with(disk), HAS)
    memory = owned_by_deleted.note_deletions(Memory(), [deleted])
    memory = owned_by_deleted.after_observation(memory, seen)
    names = orphans.orphan_names(cleaning_fleet(), seen)
    (found,) = orphans.find_orphans(cleaning_fleet(), names, (disk,), memory)
    assert (found.deleted_vm == deleted.name) is is_certain


def test_guard_uses_the_age_of_the_vm() -> None:
    """The guard refuses the deletion if the VM is not younger than the disk, unmanaged or without an age."""
    one = a_disk()
    for created, owned in ((one.created_at, True), (None, True), (CREATED, False)):
        member = a_member(5, owned=owned, created_at=created)
        seen = observed_with(one)
        seen = with_disks(replace(seen, members=(member, *seen.members[1:])), HAS)
        assert "no former VM" in violations(seen, one)
    held = with_disks(observed_with(one), HAS, one.id)
    assert "no former VM" in violations(held, one)


@pytest.mark.parametrize(
    ("over", "why"),
    [
        ({}, ""),
        ({"created_at": CREATED}, "web-000005 exists"),
        ({"owner_created_at": None}, "web-000005 exists"),
        ({"used_by": "/vm"}, "/vm uses it"),
    ],
)
def test_recheck_compares_ages_again(over: dict[str, Any], why: str) -> None:
    """Before the deletion the ages of the disk and the VM are compared again."""
    one = a_disk(**over)
    step = Sweep(one.id, "web-000005", False, Reason.LEFT_OVER, "")  # noqa: FBT003 -- a field of a value
    sure = ScaleSetSnapshot(NOW, a_scale_set(), (), (), complete=False, orphans=(one,))
    assert orphan_deletion.recheck(cleaning_fleet(), sure, step, NOW) == why


@pytest.mark.parametrize(
    ("missing", "minutes", "due"),
    [
        (False, None, False),
        (False, 59, False),
        (False, 60, True),
        (True, None, True),
        (True, 9, False),
        (True, 10, True),
    ],
)
def test_complete_fleets_are_searched_hourly(
    minutes: float | None, *, missing: bool, due: bool
) -> None:
    """A fleet with a missing VM is searched every ten minutes, a complete one every hour."""
    members = members_in({"1": 2, "2": 2, "3": 2})
    seen = observed(members)
    seen = replace(seen, members=members[1:]) if missing else seen
    searched = None if minutes is None else NOW - timedelta(minutes=minutes)
    memory = Memory(orphans_searched_at=searched)
    assert orphans.is_search_due(cleaning_fleet(), seen, memory, NOW) is due
