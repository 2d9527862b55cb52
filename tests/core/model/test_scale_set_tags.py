"""The tags of the scale set: serial numbers are reserved before they are used, and closed afterwards."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.context.scale_set_tags import (
    after_pass,
    initial_tags,
    with_reservation,
    with_tombstone,
)
from controller.core.model import tags
from controller.core.model.observed import Memory, Observed, Serials, UnavailableOffering
from controller.core.model.reasons import Reason
from controller.core.model.steps import MarkSet, Plan
from controller.core.plan import plan
from controller.spec.values import Fleet
from providers.base import Priority
from tests.harness.builders import (
    D2S,
    NOW,
    REF,
    a_fleet,
    a_member,
    a_scale_set,
    members_in,
    observed,
)

LONG_AGO, JUST_NOW = NOW - timedelta(minutes=11), NOW - timedelta(minutes=1)
WITH_UNAVAILABLE = Memory(
    (UnavailableOffering("1", D2S, Priority.SPOT, NOW + timedelta(hours=1), "ZoneFull"),)
)


def an_observation(numbers: tuple[int, ...], floor: int, following: int) -> Observed:
    """An observation of VMs with these numbers, with the tag ``floor/following``. They are set up."""
    members = [replace(a_member(n), set_up=True) for n in numbers]
    found = observed(members, scale_set=a_scale_set(following, floor))
    return replace(found, serials=Serials(floor, following), reserved_at=LONG_AGO)


def planned(fleet: Fleet, seen: Observed) -> Plan:
    return plan(fleet, seen, Memory(), NOW)


def tags_after_pass(
    replicas: int, seen: Observed, refused: frozenset[str] = frozenset()
) -> dict[str, str] | None:
    fleet = a_fleet(replicas)
    return after_pass(fleet, seen, planned(fleet, seen), Memory(), never_created=refused, now=NOW)


def test_initial_tags() -> None:
    """A new scale set has the owner tag, no open serial number, and a first number for its approvals."""
    assert initial_tags(a_fleet(tags={"team": "pay"}), NOW) == {
        "team": "pay",
        tags.OWNER: tags.owner_mark(REF),
        tags.FLEET: "web",
        tags.SERIALS: "1/1",
        tags.APPROVED: f"{tags.first_approval_count(NOW)};;",
    }


@pytest.mark.parametrize(
    ("numbers", "floor", "following", "replicas", "serials", "asked"),
    [
        ((1, 2), 3, 3, 4, "3/5", None),
        ((1, 2), 1, 3, 4, "3/5", None),
        ((1, 3), 1, 4, 5, "1/6", "2 4-5"),
        ((), 1, 1, 0, "1/1", None),
    ],
)
def test_tags_with_reservation(
    numbers: tuple[int, ...],
    floor: int,
    following: int,
    replicas: int,
    serials: str,
    asked: str | None,
) -> None:
    """Before creations the new numbers are written, and those that are requested if earlier numbers stay open."""
    fleet, seen = a_fleet(replicas), an_observation(numbers, floor, following)
    written = with_reservation(fleet, seen, planned(fleet, seen), Memory(), NOW)
    assert (written[tags.SERIALS], written.get(tags.REQUESTED)) == (serials, asked)
    assert written[tags.RESERVED_AT] == "2026-11-21T12:00:00+00:00"
    assert tags.UNAVAILABLE_SIZES not in written


@pytest.mark.parametrize(("floor", "name"), [(1, "web"), (3, "shop")])
def test_open_serials_keep_old_fleet_name(floor: int, name: str) -> None:
    """The tag keeps the old name of a fleet while numbers that were reserved under it are open."""
    fleet, seen = a_fleet(4, name="shop"), an_observation((1,), floor, 3)
    written = with_reservation(fleet, seen, planned(fleet, seen), WITH_UNAVAILABLE, NOW)
    assert written[tags.FLEET] == name
    assert written[tags.UNAVAILABLE_SIZES].startswith("1/D2s_v5/S/Z/")


def test_other_tags_are_kept() -> None:
    """Tags that others put on the scale set are not changed."""
    seen = an_observation((1,), 2, 2)
    assert seen.scale_set is not None
    group = replace(seen.scale_set, tags={**seen.scale_set.tags, "cost": "7", "team": "old"})
    fleet, seen = a_fleet(2, tags={"team": "new"}), replace(seen, scale_set=group)
    written = with_reservation(fleet, seen, planned(fleet, seen), Memory(), NOW)
    assert (written["cost"], written["team"]) == ("7", "new")


@pytest.mark.parametrize(
    ("numbers", "replicas", "refused", "serials"),
    [
        ((1, 2, 3), 3, frozenset(), "4/4"),
        ((1, 2), 2, frozenset(), "4/4"),
        ((1, 2), 3, frozenset({"web-000003"}), "4/4"),
        ((1, 2), 3, frozenset(), None),
        ((1,), 3, frozenset({"web-000003"}), None),
    ],
    ids=["all seen", "not wanted and old", "refused", "just sent", "one of two refused"],
)
def test_serials_are_closed(
    numbers: tuple[int, ...], replicas: int, refused: frozenset[str], serials: str | None
) -> None:
    """Open numbers are closed when each has its VM, was refused, or is old and not needed."""
    written = tags_after_pass(replicas, an_observation(numbers, 1, 4), refused)
    assert (written[tags.SERIALS] if written else None) == serials


def test_late_request_keeps_serials_open() -> None:
    """A number that is no longer needed stays open while its request may still arrive."""
    seen = replace(an_observation((1, 2), 1, 4), reserved_at=JUST_NOW)
    assert tags_after_pass(2, seen) is None


def test_unlisted_vm_keeps_serials_open() -> None:
    """A VM that the list does not show yet keeps its number open, even after a long time."""
    seen = an_observation((1, 2, 3), 1, 4)
    late = (*seen.members[:2], replace(seen.members[2], listed=False))
    assert tags_after_pass(3, replace(seen, members=late)) is None


def test_serials_reserved_in_pass_stay_open() -> None:
    """Numbers that were reserved in the same pass are not closed."""
    fleet, seen = a_fleet(4), an_observation((1, 2), 3, 3)
    made = planned(fleet, seen)
    written = with_reservation(fleet, seen, made, Memory(), NOW)
    assert seen.scale_set is not None
    later = replace(seen, scale_set=replace(seen.scale_set, tags=written))
    assert after_pass(fleet, later, made, Memory(), never_created=frozenset(), now=NOW) is None


@pytest.mark.parametrize("replicas", [3, 5])
def test_no_write_without_change(replicas: int) -> None:
    """A pass that changes no tag does not write, so that two controllers do not overwrite each other."""
    assert tags_after_pass(replicas, an_observation((1, 2, 3), 4, 4)) is None


def test_unavailable_sizes_are_written_and_removed() -> None:
    """Unavailable sizes are written into a tag, which is removed when there are none."""
    fleet, seen = a_fleet(1), an_observation((1,), 2, 2)
    made = planned(fleet, seen)
    written = after_pass(fleet, seen, made, WITH_UNAVAILABLE, never_created=frozenset(), now=NOW)
    assert written is not None
    assert tags.UNAVAILABLE_SIZES in written
    assert seen.scale_set is not None
    later = replace(seen, scale_set=replace(seen.scale_set, tags=written))
    removed = after_pass(fleet, later, made, Memory(), never_created=frozenset(), now=NOW)
    assert removed is not None
    assert tags.UNAVAILABLE_SIZES not in removed


@pytest.mark.parametrize(
    "seen",
    [
        replace(observed(), scale_set=None),
        replace(observed(), exists=False),
        replace(observed(), scale_set=replace(a_scale_set(), tags={})),
        replace(observed(), scale_set=replace(a_scale_set(), tags={tags.SERIALS: "7/3"})),
    ],
    ids=["unseen", "missing", "untagged", "unreadable"],
)
def test_unreadable_scale_set_is_not_written(seen: Observed) -> None:
    """No tags are written after a pass if the scale set was not read or its serial tag is invalid."""
    assert tags_after_pass(0, seen) is None


def test_new_fleet_name_is_written_on_close() -> None:
    """When the last number with the old name is closed, the tag gets the new name of the fleet."""
    fleet = a_fleet(2, name="shop")
    seen = an_observation((1, 2), 1, 3)
    written = after_pass(
        fleet, seen, planned(fleet, seen), Memory(), never_created=frozenset(), now=NOW
    )
    assert written is not None
    assert (written[tags.SERIALS], written[tags.FLEET]) == ("3/3", "shop")


def test_thousand_vms_need_one_reservation() -> None:
    """A thousand new VMs need one reservation."""
    fleet, seen = a_fleet(1000), observed(members_in({}))
    written = with_reservation(fleet, seen, planned(fleet, seen), Memory(), NOW)
    assert written[tags.SERIALS] == "1/1001"


@pytest.mark.parametrize("found", [{}, {tags.TOMBSTONE: "earlier"}])
def test_tombstone_is_added_and_removed(found: dict[str, str]) -> None:
    """The tombstone is added or removed, and no other tag changes."""
    fleet, others = a_fleet(3), {tags.FLEET: "web", "team": "payments"}
    mark = MarkSet(Reason.TOMBSTONE, "", marked=True)
    assert with_tombstone(fleet, {**others, **found}, mark, NOW) == {
        **others,
        tags.TOMBSTONE: tags.tombstone_mark(fleet, NOW),
    }
    removal = MarkSet(Reason.TOMBSTONE_CANCELLED, "", marked=False)
    assert with_tombstone(fleet, {**others, **found}, removal, NOW) == others


def test_rename_alone_writes_no_tags() -> None:
    """If no number is open, a pass does not write tags only because the fleet was renamed."""
    seen = an_observation((1, 2), 3, 3)
    assert seen.scale_set is not None
    former = replace(seen.scale_set, tags={**seen.scale_set.tags, tags.FLEET: "shop"})
    assert tags_after_pass(2, replace(seen, scale_set=former)) is None


def test_number_above_the_tag_is_recorded() -> None:
    """The number of a VM that has arrived after the tags were lost is recorded, so that no later VM gets its name."""
    written = tags_after_pass(3, an_observation((1, 2, 10), 10, 10))
    assert written is not None
    assert written[tags.SERIALS] == "11/11"
