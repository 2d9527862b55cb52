"""Serial numbers: which are open, which is next, and that no VM name is used twice."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.model import serials, tags
from controller.core.model.observed import MAX_OPEN_SERIALS, MAX_SERIAL, Memory, Observed, Serials
from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.serials import (
    LATE_REQUEST,
    late_requests_until,
    member_name,
    missing_names,
    note_answers,
    read_open_serials,
    serial_of,
)
from controller.core.model.snapshots import parse_serials, read_snapshot, update_members
from controller.core.model.steps import Reservation
from controller.core.plan import plan
from controller.core.protection.deletion_blockers import DeletionBlocker, find_deletion_blockers
from controller.spec.values import ScaleIn
from providers.base import ProvisioningState, ScaleSetSnapshot
from tests.harness.builders import (
    NOW,
    REF,
    a_fleet,
    a_lock,
    a_member,
    a_scale_set,
    an_instance,
    members_in,
    observed,
)

if TYPE_CHECKING:
    from collections.abc import Sequence


def observed_with(*numbers: int, floor: int, following: int, **over: Any) -> Observed:
    """An observation that lists the VMs with these numbers, with the tag ``floor/following``."""
    found = observed(
        [a_member(number) for number in numbers], scale_set=a_scale_set(following, floor)
    )
    return replace(found, serials=Serials(floor, following), **over)


@pytest.mark.parametrize(
    ("text", "numbers"),
    [
        ("1/1", Serials(1, 1)),
        ("3/7", Serials(3, 7)),
        (f"1/{MAX_OPEN_SERIALS + 1}", Serials(1, MAX_OPEN_SERIALS + 1)),
        (f"{MAX_SERIAL}/{MAX_SERIAL}", Serials(MAX_SERIAL, MAX_SERIAL)),
        (None, None),
        ("", None),
        ("7", None),
        ("7/", None),
        ("7/3", None),
        ("0/3", None),
        ("-1/3", None),
        ("1/3/5", None),
        ("one/two", None),
        (f"1/{MAX_OPEN_SERIALS + 2}", None),
        (f"1/{MAX_SERIAL + 1}", None),
        (f"1/{10**18}", None),
    ],
)
def test_serial_tag_is_parsed(text: str | None, numbers: Serials | None) -> None:
    """A tag value that no controller can have written counts as missing, also one with a billion open numbers."""
    assert parse_serials(text) == numbers


@pytest.mark.parametrize(
    ("name", "serial"),
    [
        ("web-000007", 7),
        ("web-12-000007", 7),
        ("WEB-1234567", 1_234_567),
        ("web-00007", None),
        ("web-1234567890", None),
        ("web_000007", None),
        ("web-000007-nic", None),
    ],
)
def test_serial_is_read_from_name(name: str, serial: int | None) -> None:
    """The serial number of a VM is the part after the last hyphen, with at least six digits."""
    assert serial_of(name) == serial


@pytest.mark.parametrize(("serial", "name"), [(7, "web-000007"), (1_234_567, "web-1234567")])
def test_name_is_made_from_serial(serial: int, name: str) -> None:
    """Serial numbers are padded to six digits and may be longer."""
    assert member_name("web", serial) == name


@pytest.mark.parametrize(
    ("numbers", "floor", "following", "missing", "can_close"),
    [
        ((), 1, 1, (), True),
        ((1, 2), 3, 3, (), True),
        ((1, 2), 1, 3, (), True),
        ((1, 3), 1, 4, (2,), False),
        ((), 5, 8, (5, 6, 7), False),
    ],
)
def test_open_serials_without_vm_are_missing(
    numbers: tuple[int, ...],
    floor: int,
    following: int,
    missing: tuple[int, ...],
    can_close: bool,
) -> None:
    """An open number without a VM is missing. If none is missing, the open numbers can be closed."""
    window = read_open_serials(a_fleet(), observed_with(*numbers, floor=floor, following=following))
    assert (window.missing, window.can_close) == (missing, can_close)
    assert window.closed == (floor == following)


@pytest.mark.parametrize(
    ("names", "following"),
    [
        ((), 1),
        (("web-000004", "web-000009"), 10),
        (("old-000041",), 42),
        (("web-999999999", "web-000004"), 5),
    ],
)
def test_next_serial_without_tag(names: tuple[str, ...], following: int) -> None:
    """Without the tag the next number is above all numbers in VM names that Evenkeel could have assigned."""
    members = [a_member(name=name) for name in names]
    window = read_open_serials(a_fleet(), observed(members, serials=None, scale_set=None))
    assert window.serials == Serials(following, following)


@pytest.mark.parametrize(
    ("name", "owned", "first"),
    [
        ("web-000009", True, "web-000010"),
        ("WEB-000009", True, "web-000010"),
        ("web-000003", False, "web-000004"),
        ("WEB-000003", False, "web-000004"),
        ("web-000009", False, "web-000003"),
        ("other-000009", True, "web-000003"),
        ("web-000002", True, "web-000003"),
    ],
)
def test_new_names_are_unused(name: str, owned: bool, first: str) -> None:
    """If the tag is behind the existing VM names, new VMs still get unused names."""
    found = replace(observed([a_member(name=name, owned=owned)]), serials=Serials(3, 3))
    made = plan(a_fleet(2), found, Memory(), NOW)
    assert made.creates[0].instance == first
    assert made.reservation.reserve_to > int(made.creates[-1].instance[-6:])


def test_missing_serials_are_reused_first() -> None:
    """Missing VMs are created again under their names before new names are used."""
    made = plan(a_fleet(4), observed_with(1, 3, floor=2, following=4), Memory(), NOW)
    assert [(step.instance, step.retry) for step in made.creates] == [
        ("web-000002", True),
        ("web-000004", False),
    ]
    assert made.reservation == Reservation(floor=2, next=4, floor_to=2, reserve_to=5, retried=True)


@pytest.mark.parametrize(
    ("numbers", "replicas", "wanted"),
    [
        ((1, 2, 3), 3, Reservation(1, 4, 4, 4)),
        ((1, 2, 3), 5, Reservation(1, 4, 4, 6)),
        ((1, 3), 3, Reservation(1, 4, 1, 4, retried=True)),
    ],
)
def test_reservation_moves_floor(
    numbers: tuple[int, ...], replicas: int, wanted: Reservation
) -> None:
    """The floor rises once each open number has its VM. The tag is written before new names and repeated requests."""
    made = plan(a_fleet(replicas), observed_with(*numbers, floor=1, following=4), Memory(), NOW)
    assert made.reservation == wanted
    needed = wanted.reserve_to > 4 or wanted.retried
    assert (made.reservation.needed, made.reservation.open) == (needed, True)


def test_answered_creations_are_repeated_without_note() -> None:
    """No tag is written before a repeated creation if this process sent all earlier requests and got their responses."""
    seen = observed_with(1, 3, floor=2, following=4)
    known = note_answers(Memory(), ["web-000002"], ())
    assert plan(a_fleet(3), seen, known, NOW).reservation.retried is False
    lost = note_answers(known, (), {"web-000002"})
    assert plan(a_fleet(3), seen, lost, NOW).reservation.retried is True
    busy = replace(seen, retried_at=NOW - timedelta(minutes=1))
    assert plan(a_fleet(3), busy, known, NOW).reservation.retried is True


@pytest.mark.parametrize(
    ("retried", "can_close"),
    [
        (None, True),
        (LATE_REQUEST, True),
        (LATE_REQUEST - timedelta(minutes=3), False),
        (-timedelta(days=365), True),
    ],
    ids=["never", "long ago", "minutes ago", "by a wrong clock"],
)
def test_late_retry_keeps_serials_open(retried: timedelta | None, can_close: bool) -> None:
    """While a repeated request may arrive, its VM is not deleted, its number stays open, and the next pass is later."""
    moment = None if retried is None else NOW - retried
    seen = observed_with(1, 2, 3, floor=3, following=4, retried_at=moment)
    made = plan(a_fleet(3), seen, Memory(), NOW)
    shrunk = plan(a_fleet(2, scale_in=ScaleIn(remove=("web-000003",))), seen, Memory(), NOW)
    assert read_open_serials(a_fleet(3), seen).can_close is can_close
    assert (made.steps, made.unsettled, shrunk.unsettled) == ((), can_close, True)
    assert (shrunk.victims == ("web-000003",)) is can_close
    assert made.next_pass_seconds == (15 if can_close else 180)


def test_scale_in_waits_for_new_victim() -> None:
    """A scale-in does not empty a zone because the VM that it would choose in a fuller one is still being created."""
    vms = [
        a_member(1, zone="2", protected=True),
        a_member(2, zone="1"),
        a_member(3, zone="3"),
        a_member(4, zone="2"),
    ]
    seen = replace(observed(vms, scale_set=a_scale_set(5, 4)), serials=Serials(4, 5))
    waiting = plan(a_fleet(3), replace(seen, retried_at=NOW), Memory(), NOW)
    assert waiting.victims == ()
    assert [(one.reason, one.instance) for one in waiting.blocked] == [
        (Prevented.OPEN_SERIAL, "web-000004")
    ]
    assert plan(a_fleet(3), seen, Memory(), NOW).victims == ("web-000004",)


def test_late_retry_is_reported_as_blocker() -> None:
    """The reason why a VM with a repeated request is not deleted is reported, with its end time."""
    seen = observed_with(1, 2, 3, floor=3, following=4, retried_at=NOW - timedelta(minutes=1))
    blockers = find_deletion_blockers(a_fleet(2), seen, read_open_serials(a_fleet(2), seen), NOW)
    words = "an earlier creation request may still arrive and would create it again"
    until = NOW - timedelta(minutes=1) + LATE_REQUEST
    assert blockers.by_name == {"web-000003": DeletionBlocker(Prevented.OPEN_SERIAL, words, until)}


def test_no_replacement_while_vm_may_return() -> None:
    """A VM that is being deleted is not replaced while a late request may create it again. Later it is created under its name."""
    recent = {"retried_at": NOW - timedelta(minutes=1)}
    deleting = a_member(3, provisioning_state=ProvisioningState.DELETING)
    whole = observed_with(1, 2, floor=3, following=4, **recent)
    during = plan(a_fleet(3), replace(whole, members=(*whole.members, deleting)), Memory(), NOW)
    assert during.creates == ()
    words = "it is being deleted, and a late request may create it again, so it is not replaced yet"
    assert during.blocked == (Blocked(Prevented.OPEN_SERIAL, words, "web-000003"),)
    after = plan(a_fleet(3), whole, Memory(created=("web-000003",)), NOW)
    assert [(step.instance, step.retry) for step in after.creates] == [("web-000003", True)]


def test_vm_missing_in_list_is_not_recreated() -> None:
    """A new VM that the list does not show yet is found by name, and not created a second time."""
    listed = [an_instance(1), an_instance(2)]
    tagged = [replace(one, tags={tags.OWNER: tags.owner_mark(REF)}) for one in listed]
    snapshot = ScaleSetSnapshot(NOW, a_scale_set(4, 1), tuple(tagged), ())
    seen = read_snapshot(REF, snapshot)
    assert missing_names(a_fleet(3), seen) == ("web-000003",)
    late = replace(an_instance(3), tags={tags.OWNER: tags.owner_mark(REF)})
    updated = update_members(REF, seen, replace(snapshot, instances=(late,), complete=False))
    assert plan(a_fleet(3), updated, Memory(), NOW).steps == ()


def test_unlisted_vm_keeps_serials_open() -> None:
    """A VM that was found only by name is counted, and no VM with an open number is deleted."""
    found = observed_with(1, 2, 3, floor=2, following=4)
    members = (*found.members[:2], replace(found.members[2], listed=False))
    made = plan(a_fleet(1), replace(found, members=members), Memory(), NOW)
    assert made.victims == ("web-000001",)
    assert [(one.instance, one.reason) for one in made.blocked] == [
        ("web-000002", Prevented.OPEN_SERIAL)
    ]
    assert made.blocked[0].detail == "its creation may still be in progress"


def test_no_open_serials_can_close() -> None:
    """If no number is open, an earlier repeated request does not matter."""
    seen = observed_with(1, 2, floor=3, following=3, retried_at=NOW - timedelta(minutes=1))
    assert read_open_serials(a_fleet(2), seen).can_close


def test_adopted_name_has_no_open_serial() -> None:
    """An adopted VM whose name has no serial number never counts as open."""
    window = read_open_serials(a_fleet(3), observed_with(1, floor=1, following=4))
    assert [window.is_open(name) for name in ("legacy", "web-000001", "web-000004")] == [
        False,
        True,
        False,
    ]


def test_only_open_serials_block_deletion() -> None:
    """VMs with numbers below the open ones may be deleted. A higher number joins the open ones."""
    found = observed_with(1, 3, 4, floor=2, following=4)
    blockers = find_deletion_blockers(a_fleet(1), found, read_open_serials(a_fleet(1), found), NOW)
    assert set(blockers.by_name) == {"web-000003", "web-000004"}


@pytest.mark.parametrize(
    ("names", "following"),
    [
        ([], 1),
        (["legacy"], 1),
        (["web-000003", "web-000007"], 8),
        ([f"web-{MAX_SERIAL}"], MAX_SERIAL + 1),
        (["web-000003", f"web-{MAX_SERIAL + 1}"], 4),
    ],
)
def test_next_serial(names: list[str], following: int) -> None:
    """The next number is above all numbers that Evenkeel can have assigned; other names do not count."""
    assert serials.next_serial(names) == following


def test_renamed_fleet_names_new_vms() -> None:
    """After a rename, new VMs get the new name as soon as all open numbers have their VMs."""
    found = observed_with(1, 2, 3, floor=2, following=4)
    made = plan(a_fleet(4, name="new"), found, Memory(), NOW)
    assert [one.instance for one in made.creates] == ["new-000004"]


def test_renamed_fleet_keeps_open_names() -> None:
    """VMs with numbers that were reserved before a rename are created under the old name."""
    renamed = a_fleet(4, name="shop")
    found = observed_with(1, 2, floor=1, following=4)
    made = plan(renamed, found, Memory(), NOW)
    assert [step.instance for step in made.creates] == ["web-000003", "web-000004"]


def test_rename_without_open_serials() -> None:
    """If no number is open, new VMs of a renamed fleet get its new name, and existing VMs stay."""
    made = plan(a_fleet(3, name="shop"), observed_with(1, 2, floor=3, following=3), Memory(), NOW)
    assert ([step.instance for step in made.creates], made.victims) == (["shop-000003"], ())


@pytest.mark.parametrize(
    ("minutes", "may"), [(None, False), (0, True), (9, True), (10, False), (60, False)]
)
def test_late_request_ends(minutes: int | None, may: bool) -> None:
    """A creation may arrive until ten minutes after its number was reserved."""
    since = None if minutes is None else NOW - timedelta(minutes=minutes)
    end = late_requests_until(observed(reserved_at=since), NOW)
    assert (end is not None) == may
    assert end is None or end - NOW == serials.LATE_REQUEST - timedelta(minutes=minutes or 0)


def test_new_scale_set_starts_at_one() -> None:
    """The first VMs of a new scale set get the numbers from 1."""
    made = plan(a_fleet(2), observed(exists=False, scale_set=None, serials=None), Memory(), NOW)
    assert [step.instance for step in made.creates] == ["web-000001", "web-000002"]


def test_lock_is_reported_before_open_serial() -> None:
    """For a VM that is locked and has an open number, the lock is reported, because it lasts longer."""
    found = observed_with(
        1, 2, floor=1, following=4, locks=(a_lock("web-000001"), a_lock("web-000002"))
    )
    made = plan(a_fleet(1), found, Memory(), NOW)
    assert [one.reason for one in made.blocked] == [Prevented.LOCKED]


def test_thousand_vms_get_unused_names() -> None:
    """A thousand VMs get different names that were not used before."""
    made = plan(a_fleet(1000), observed(members_in({"1": 1})), Memory(), NOW)
    names = [step.instance for step in made.creates]
    assert (names[0], names[-1], len(set(names))) == ("web-000002", "web-001000", 999)


@pytest.mark.parametrize("year", [2027, 9999])
def test_reservation_in_future_is_ignored(year: int) -> None:
    """A reservation time far in the future keeps no number open and causes no error."""
    since = datetime(year, 12, 31, 23, 59, tzinfo=UTC)
    assert late_requests_until(observed(reserved_at=since), NOW) is None


@pytest.mark.parametrize(
    ("noted", "left"),
    [
        pytest.param(timedelta(hours=-1), 7, id="by a clock that was behind"),
        pytest.param(timedelta(days=365), 7, id="by a clock that was ahead"),
        pytest.param(timedelta(minutes=-2), 8, id="by the present one"),
        pytest.param(None, None, id="never"),
    ],
)
def test_request_time_of_another_clock(noted: timedelta | None, left: int | None) -> None:
    """For ten minutes after the clock was set, a time written by another clock counts as the time of that change."""
    sent = None if noted is None else NOW + noted
    seen = observed(retried_at=sent, clock_since=NOW - timedelta(minutes=3))
    end = serials.late_retries_until(seen, NOW)
    assert end == (None if left is None else NOW + timedelta(minutes=left))


def test_last_requested_serials_come_first() -> None:
    """Open numbers that were requested last are requested again first, as long as such a request may arrive."""
    recent = observed_with(1, floor=1, following=5, reserved_at=NOW - timedelta(minutes=1))
    seen = with_requested(recent, "3-4")
    assert [step.instance for step in plan(a_fleet(2), seen, Memory(), NOW).creates] == [
        "web-000003"
    ]
    later = replace(seen, reserved_at=NOW - LATE_REQUEST)
    assert [step.instance for step in plan(a_fleet(2), later, Memory(), NOW).creates] == [
        "web-000002"
    ]


@pytest.mark.parametrize(
    ("numbers", "words"),
    [
        ([3], "3"),
        ([2, 9, 10, 11], "2 9-11"),
        (range(1, 1001), "1-1000"),
        (range(100, 400, 2), " ".join(str(number) for number in range(100, 228, 2))),
    ],
    ids=["one", "a run", "a thousand", "more than a tag has room for"],
)
def test_requested_serials_fit_into_tag(numbers: Sequence[int], words: str) -> None:
    """Requested numbers are written as ranges, shortened to the length of a tag, and can be read back."""
    assert serials.format_requested(member_name("web", one) for one in numbers) == words
    recent = observed_with(1, floor=1, following=5, reserved_at=NOW)
    read = serials.last_requested(with_requested(recent, words), NOW)
    assert sorted(read) == list(numbers)[: len(read)]
    assert read


@pytest.mark.parametrize("words", ["", "x", "3-", "-3", "1-999999999", "9-2", "1.5"])
def test_invalid_requested_serials_are_ignored(words: str) -> None:
    """An invalid value of the tag names no number."""
    recent = observed_with(1, floor=1, following=5, reserved_at=NOW)
    assert serials.last_requested(with_requested(recent, words), NOW) == frozenset()


def with_requested(seen: Observed, numbers: str) -> Observed:
    """The same observation with these numbers in the tag of requested ones."""
    assert seen.scale_set is not None
    named = {**seen.scale_set.tags, tags.REQUESTED: numbers}
    return replace(seen, scale_set=replace(seen.scale_set, tags=named))


def test_seen_serials_come_last() -> None:
    """An open number whose VM existed once is requested after those whose first request may still arrive."""
    seen = observed_with(1, 3, floor=1, following=5)
    first = plan(a_fleet(3), seen, Memory(), NOW)
    assert [step.instance for step in first.creates] == ["web-000002"]
    names = serials.seen_names(a_fleet(3), seen, ("web-000002", "web-000900"))
    assert names == ("web-000001", "web-000002", "web-000003")
    later = plan(a_fleet(3), seen, Memory(created=names), NOW)
    assert [step.instance for step in later.creates] == ["web-000004"]


def test_unanswered_serial_comes_first() -> None:
    """A number whose VM existed once, and that was requested again without an answer, is repeated before others."""
    seen = observed_with(1, 3, floor=1, following=5)
    memory = serials.note_answers(Memory(created=("web-000002",)), (), {"web-000002"})
    assert [step.instance for step in plan(a_fleet(3), seen, memory, NOW).creates] == ["web-000002"]


def test_open_numbers_are_recorded_again() -> None:
    """Before a process requests open numbers that no request can reach late, it records them, but not as a retry."""
    seen = observed_with(1, 3, floor=1, following=5)
    memory = Memory(answered_creates=("web-000002", "web-000004"))
    made = plan(a_fleet(3), replace(seen, reserved_at=NOW - timedelta(minutes=1)), memory, NOW)
    assert [one.instance for one in made.creates] == ["web-000002"]
    assert (made.reservation.retried, made.reservation.needed) == (False, True)
