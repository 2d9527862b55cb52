"""VMs that are read by name because the list may not show them."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.lifecycle.unlisted import (
    MAX_NAMES,
    forget_if_outdated,
    names_to_read,
    recent_names,
    remember,
)
from controller.core.model.observed import Memory, Observed, Serials
from providers.base import ProvisioningState
from tests.harness.builders import NOW, a_fleet, a_member, a_scale_set, observed


def listed(*numbers: int, floor: int, following: int | None = None) -> Observed:
    """A list of the VMs with these numbers, with the tag ``floor/following``."""
    serials = Serials(floor, following or floor)
    found = observed(
        [a_member(number) for number in numbers], scale_set=a_scale_set(serials.next, serials.floor)
    )
    return replace(found, serials=serials)


def names(*numbers: int) -> tuple[str, ...]:
    """The VM names of serial numbers."""
    return tuple(a_member(number).name for number in numbers)


@pytest.mark.parametrize(
    ("seen", "memory", "expected"),
    [
        (listed(1, 2, floor=3), Memory(members=names(1, 2), all_known_below=3), ()),
        (listed(1, floor=3), Memory(members=names(1, 2), all_known_below=3), (2,)),
        (listed(1, floor=6), Memory(members=names(1), all_known_below=3), (3, 4, 5)),
        (listed(1, 4, floor=6), Memory(members=names(1), all_known_below=3), (3, 5)),
        (listed(1, floor=4, following=6), Memory(members=names(1), all_known_below=3), (4, 5, 3)),
        (listed(1, floor=4, following=6), Memory(members=names(1), all_known_below=4), (4, 5)),
        (listed(1, floor=6), Memory(members=names(1)), ()),
        (listed(1, floor=6), Memory(members=names(1, 4)), (4,)),
        (listed(1, floor=3), Memory(members=names(7), all_known_below=9), (7, 2)),
        (listed(2, floor=3), Memory(members=names(7), all_known_below=9), (7, 1)),
        (listed(2, floor=3), Memory(members=names(2), all_known_below=3), ()),
    ],
    ids=[
        "all listed",
        "one seen before",
        "numbers assigned since",
        "some of them listed",
        "also open ones",
        "open ones once",
        "never complete",
        "observed, but never complete",
        "scale set created again",
        "its numbers start at one",
        "deleted before",
    ],
)
def test_unlisted_names_are_read(seen: Observed, memory: Memory, expected: tuple[int, ...]) -> None:
    """VMs with open numbers, VMs observed before, and numbers assigned since the last complete observation are read."""
    assert names_to_read(a_fleet(3), seen, memory) == names(*expected)


def test_deleting_vms_are_read() -> None:
    """A VM that the list shows as being deleted may be deleted already, so it is read by name."""
    found = listed(1, floor=3)
    deleting = a_member(2, provisioning_state=ProvisioningState.DELETING)
    seen = replace(found, members=(*found.members, deleting))
    memory = Memory(members=names(1, 2), all_known_below=3)
    assert names_to_read(a_fleet(3), seen, memory) == names(2)


def test_missing_serial_tag() -> None:
    """If the scale set has no serial tag, only VMs that were observed before are read."""
    seen = replace(listed(1, floor=6), serials=None)
    assert names_to_read(a_fleet(3), seen, Memory(members=names(1, 2), all_known_below=3)) == names(
        2
    )


@pytest.mark.parametrize(("assigned", "known"), [(MAX_NAMES, 3), (MAX_NAMES + 1, None)])
def test_outdated_memory_is_forgotten(assigned: int, known: int | None) -> None:
    """After more assigned numbers than a scale set has VMs, a process no longer relies on its memory."""
    seen = listed(1, floor=3 + assigned)
    memory = Memory(members=names(1), all_known_below=3, orphans_searched_at=NOW)
    after = forget_if_outdated(a_fleet(3), seen, memory)
    assert (after.all_known_below, after.orphans_searched_at) == (known, NOW if known else None)


@pytest.mark.parametrize(
    ("seen", "memory", "expected"),
    [
        (listed(2, floor=5), Memory(), (1, 3, 4)),
        (listed(2, floor=5, following=7), Memory(), (1, 3, 4)),
        (listed(2, floor=5), Memory(all_known_below=2), ()),
        (
            listed(MAX_NAMES, floor=MAX_NAMES + 5),
            Memory(),
            (*range(5, MAX_NAMES), *range(1001, 1005)),
        ),
    ],
    ids=["all below the floor", "no open ones", "complete before", "the last thousand"],
)
def test_recent_names(seen: Observed, memory: Memory, expected: tuple[int, ...]) -> None:
    """A process that never saw the complete fleet may read the names with the last 1,000 numbers."""
    assert recent_names(a_fleet(3), seen, memory) == names(*expected)


@pytest.mark.parametrize(
    ("seen", "memory", "known_below"),
    [
        (listed(1, 2, floor=3), Memory(), 3),
        (listed(1, floor=3), Memory(), None),
        (listed(1, floor=3), Memory(all_known_below=2), 3),
        (listed(1, 2, 3, floor=3, following=5), Memory(), 3),
        (replace(listed(1, floor=3), serials=None), Memory(), None),
    ],
    ids=["none missing", "one missing", "complete before", "open numbers", "no numbers"],
)
def test_complete_observations_are_remembered(
    seen: Observed, memory: Memory, known_below: int | None
) -> None:
    """An observation is complete if an earlier one was, or if it shows a VM for each closed number."""
    after = remember(a_fleet(3), seen, memory)
    assert after.all_known_below == known_below
    assert after.members == tuple(member.name for member in seen.members)


def test_closed_serials_are_forgotten() -> None:
    """Requests are remembered only for open numbers."""
    seen = listed(1, 2, 3, 5, floor=4, following=7)
    memory = Memory(created=names(3, 4), answered_creates=names(3, 6))
    after = remember(a_fleet(3), seen, memory)
    assert (after.created, after.answered_creates) == (names(4, 5), names(6))


def test_answers_belong_to_one_reservation() -> None:
    """If another process has reserved the same numbers in a new scale set, its requests may still arrive."""
    seen = replace(listed(floor=1, following=3), reserved_at=NOW)
    own = Memory(answered_creates=names(1, 2), answered_reservation=NOW)
    assert remember(a_fleet(2), seen, own).answered_creates == names(1, 2)
    earlier = replace(own, answered_reservation=NOW - timedelta(minutes=1))
    assert remember(a_fleet(2), seen, earlier).answered_creates == ()


def test_vm_without_tags_is_remembered() -> None:
    """A VM that has lost its tags is read by name when a later list lacks it."""
    short = listed(1, floor=3)
    whole = replace(short, members=(*short.members, a_member(2, owned=False)))
    memory = remember(a_fleet(2), whole, Memory())
    assert names_to_read(a_fleet(2), short, memory) == names(2)
