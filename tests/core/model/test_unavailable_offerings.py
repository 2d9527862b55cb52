"""Refused VM sizes: what a refusal applies to, how long, and how it is stored in a tag."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controller.core.model.observed import Member, Memory, UnavailableOffering
from controller.core.model.tags import VALUE_LIMIT
from controller.core.model.unavailable_offerings import (
    HALF_OPEN_TIME,
    FailedCreation,
    decode,
    describe,
    encode,
    find_unavailable,
    half_open_for,
    learn,
    learn_from_failures,
    place_of,
    remember,
    within,
)
from controller.core.plan import plan
from controller.spec.values import Placement, Spot
from providers.azure_errors import AllocationFailure
from providers.base import (
    Catalog,
    Document,
    Failure,
    PowerState,
    Priority,
    ProvisioningState,
    SizeFacts,
)
from tests.harness.builders import D2S, NOW, a_fleet, a_member, observed

SPOT, REGULAR = Priority.SPOT, Priority.REGULAR
MINUTE, HOUR = timedelta(minutes=1), timedelta(hours=1)
D4S = "Standard_D4s_v5"


CATALOG = Catalog(
    "westeurope",
    3,
    {
        D2S: SizeFacts(D2S, "dsv5", 2, 8.0, frozenset()),
        D4S: SizeFacts(D4S, "dsv5", 4, 16.0, frozenset()),
        "Standard_D2ds_v5": SizeFacts("Standard_D2ds_v5", "dsv5", 2, 8.0, frozenset()),
        "Standard_D4as_v5": SizeFacts("Standard_D4as_v5", "dasv5", 4, 16.0, frozenset()),
    },
    {},
)


def unavailable(zone: str | None = "1", size: str = D2S, **over: Any) -> UnavailableOffering:
    """A refusal that lasts one more hour."""
    return replace(UnavailableOffering(zone, size, REGULAR, NOW + HOUR, "Other"), **over)


def a_failure(code: str = "ZoneFull", **over: Any) -> FailedCreation:
    """A Spot VM that was requested a minute ago and has failed now."""
    return replace(
        FailedCreation(code, "1", D2S, SPOT, "v1:abcdef0123456789", NOW - MINUTE, NOW), **over
    )


@pytest.mark.parametrize(
    ("refusal", "zone", "larger", "template"),
    [
        (AllocationFailure.ZONE_FULL, "1", True, ""),
        (AllocationFailure.REGION_FULL, "1", False, ""),
        (AllocationFailure.OVERCONSTRAINED_ZONE, "1", False, ""),
        (AllocationFailure.OVERCONSTRAINED, "1", False, ""),
        (AllocationFailure.NOT_AVAILABLE, "1", False, ""),
        (AllocationFailure.QUOTA, None, True, ""),
        (AllocationFailure.OTHER, "1", False, "abcdef01"),
    ],
)
def test_failure_applies_to_what_was_requested(
    refusal: AllocationFailure, zone: str | None, larger: bool, template: str
) -> None:
    """A failure applies to its zone, size and priority; a quota to all zones, an unknown cause to one template."""
    wanted = UnavailableOffering(zone, D2S, SPOT, NOW, refusal.value, larger, template=template)
    assert learn(Memory(), a_failure(refusal.value), NOW).half_open == (wanted,)


def test_delay_doubles() -> None:
    """The first failure delays nothing, and each further one doubles the delay from 1 minute to 1 hour."""
    memory, now, delays = Memory(), NOW, []
    for _ in range(9):
        memory = learn(memory, a_failure("Unlisted", requested_at=now, failed_at=now + MINUTE), now)
        (one,) = (*memory.unavailable, *memory.half_open)
        delays.append((one.until - now - MINUTE) // MINUTE)
        now = one.until + MINUTE
        memory = remember(Memory(), decode(encode(memory), now), now)
    assert delays == [0, 1, 2, 4, 8, 16, 32, 60, 60]


def test_failures_of_one_pass_count_once() -> None:
    """Creations that were requested before the first of them failed are one failure, however often they are seen."""
    memory = learn(Memory(), a_failure(), NOW)
    assert learn(memory, a_failure(failed_at=NOW + MINUTE), NOW + MINUTE) == memory


@pytest.mark.parametrize(
    ("one", "zone", "size", "priority", "covered"),
    [
        (unavailable(), "1", D2S, REGULAR, True),
        (unavailable(), "1", D2S.upper(), REGULAR, True),
        (unavailable(), "2", D2S, REGULAR, False),
        (unavailable(), None, D2S, REGULAR, False),
        (unavailable(zone=None), "2", D2S, REGULAR, True),
        (unavailable(zone=None), None, D2S, REGULAR, True),
        (unavailable(), "1", D2S, SPOT, False),
        (unavailable(priority=None), "1", D2S, SPOT, True),
        (unavailable(), "1", D4S, REGULAR, False),
        (unavailable(includes_larger=True), "1", D4S, REGULAR, True),
        (unavailable(size=D4S, includes_larger=True), "1", D2S, REGULAR, False),
        (unavailable(includes_larger=True), "1", "Standard_D2ds_v5", REGULAR, True),
        (unavailable(includes_larger=True), "1", "Standard_D4as_v5", REGULAR, False),
        (unavailable(includes_larger=True), "1", "Standard_F64", REGULAR, False),
    ],
)
def test_refusal_applies_to_size_and_zone(
    one: UnavailableOffering, zone: str | None, size: str, priority: Priority, covered: bool
) -> None:
    """A refusal applies to its zone, size and priority, and to larger sizes of the family if it includes them."""
    found = find_unavailable(Memory((one,)), CATALOG, zone=zone, size=size, priority=priority)
    assert found == (one if covered else None)


PROXIMITY = {"proximityPlacementGroup": {"id": "/ppg/A"}}
RESERVED = {"capacityReservation": {"capacityReservationGroup": {"id": "/crg/a"}}}


@pytest.mark.parametrize(
    ("refused", "applies"),
    [
        ({}, ["", "proximity"]),
        (PROXIMITY, ["proximity"]),
        (RESERVED, ["reserved"]),
        (RESERVED | PROXIMITY, ["both"]),
    ],
)
def test_refusal_applies_to_group(refused: Document, applies: list[str]) -> None:
    """A full proximity placement group or reservation says nothing about the region, nor the region about a reservation."""
    memory = learn(Memory(), a_failure(within=within(refused)), NOW)
    memory = remember(Memory(), decode(encode(memory), NOW), NOW)
    asked = {
        "": {},
        "proximity": {"proximityPlacementGroup": {"id": "/PPG/a"}},
        "reserved": RESERVED,
        "both": RESERVED | PROXIMITY,
    }
    found = [
        name
        for name, document in asked.items()
        if half_open_for(memory, None, zone="1", size=D2S, priority=SPOT, within=within(document))
    ]
    assert found == applies


def test_refusal_applies_to_fault_domain() -> None:
    """A refusal in one fault domain leaves the others open; without a requested one it applies to all."""
    memory = learn(Memory(), a_failure(zone=place_of(None, 0)), NOW)
    tried = [
        bool(half_open_for(memory, None, zone=place, size=D2S, priority=SPOT))
        for place in ("fd0", "fd1", None, "0")
    ]
    assert tried == [True, False, False, False]
    assert [describe(place) for place in ("fd0", "1", None)] == [
        " in fault domain 0",
        " in zone 1",
        "",
    ]


def test_larger_sizes_need_catalog() -> None:
    """Without a catalog a refusal applies only to its own size."""
    memory = Memory((unavailable(includes_larger=True),))
    assert find_unavailable(memory, None, zone="1", size=D4S, priority=REGULAR) is None


def test_refusal_that_ends_last_is_returned() -> None:
    """If several refusals apply, the one that ends last is returned."""
    rows = (unavailable(until=NOW + MINUTE), unavailable(zone=None, until=NOW + HOUR))
    found = find_unavailable(Memory(rows), None, zone="1", size=D2S, priority=REGULAR)
    assert found == rows[1]


@pytest.mark.parametrize(
    ("old", "new", "kept"),
    [
        ([MINUTE], [HOUR], [HOUR]),
        ([HOUR], [MINUTE], [HOUR]),
        ([timedelta(0)], [], []),
        ([-MINUTE], [HOUR], [HOUR]),
    ],
)
def test_later_end_counts(
    old: list[timedelta], new: list[timedelta], kept: list[timedelta]
) -> None:
    """Of two equal refusals the later end counts, and expired ones are removed."""
    memory = Memory(tuple(unavailable(until=NOW + end) for end in old), overshoot_frozen=True)
    after = remember(memory, [unavailable(until=NOW + end) for end in new], NOW)
    assert [one.until - NOW for one in after.unavailable] == kept
    assert after.overshoot_frozen


def test_refusals_of_different_scope_are_kept() -> None:
    """A refusal of one size does not replace one that includes larger sizes."""
    narrow, wide = (
        unavailable(until=NOW + HOUR),
        unavailable(until=NOW + MINUTE, includes_larger=True),
    )
    assert set(remember(Memory(), [narrow, wide], NOW).unavailable) == {narrow, wide}


@pytest.mark.parametrize(
    ("failed_ago", "created_ago", "since"),
    [
        (10 * MINUTE, 20 * MINUTE, 10 * MINUTE),
        (None, 20 * MINUTE, 20 * MINUTE),
        (None, None, 0 * MINUTE),
        (7 * HOUR, None, None),
    ],
)
def test_refusal_starts_at_failure(
    failed_ago: timedelta | None, created_ago: timedelta | None, since: timedelta | None
) -> None:
    """The failure that a VM shows is as old as its error, else as the VM."""
    failed_at = None if failed_ago is None else NOW - failed_ago
    created = None if created_ago is None else NOW - created_ago
    failure = Failure(AllocationFailure.REGION_FULL.value, "There is no capacity.", failed_at)
    failed = a_member(
        provisioning_state=ProvisioningState.FAILED, failure=failure, created_at=created
    )
    memory = learn_from_failures(Memory(), observed([failed]), NOW)
    assert [NOW - one.until for one in memory.half_open] == ([] if since is None else [since])


FAILED, CREATING = ProvisioningState.FAILED, ProvisioningState.CREATING
OFF, DEALLOCATED = PowerState.STOPPED, PowerState.DEALLOCATED


@pytest.mark.parametrize(
    ("member", "code"),
    [
        (
            a_member(
                provisioning_state=FAILED,
                power_state=OFF,
                failure=Failure("Unlisted", "It failed.", NOW),
                created_at=NOW - MINUTE,
            ),
            "Unlisted",
        ),
        (
            a_member(provisioning_state=FAILED, power_state=OFF, created_at=NOW - MINUTE),
            "ProvisioningFailed",
        ),
        (
            a_member(
                provisioning_state=CREATING,
                power_state=PowerState.UNKNOWN,
                created_at=NOW - 31 * MINUTE,
            ),
            "ProvisioningTimedOut",
        ),
        (
            a_member(priority=SPOT, power_state=DEALLOCATED, created_at=NOW - 59 * MINUTE),
            "Evicted",
        ),
        (a_member(priority=SPOT, power_state=DEALLOCATED, created_at=NOW - 61 * MINUTE), None),
        (a_member(failure=Failure("OSProvisioningTimedOut", "It failed.")), None),
        (a_member(owned=False, failure=Failure("ZoneFull", "It is full.")), None),
    ],
    ids=["unlisted", "without error", "hanging", "evicted early", "late", "started", "not managed"],
)
def test_failed_creations_are_remembered(member: Member, code: str | None) -> None:
    """Each VM whose creation failed counts, whatever its error, and so does a Spot VM evicted in its first hour."""
    found = learn_from_failures(Memory(), observed([member]), NOW).half_open
    assert [one.code for one in found] == ([code] if code else [])


def test_first_timeout_delays_nothing() -> None:
    """The successor of a hanging creation may try the same zone, also within the second in which the timeout has ended."""
    now = NOW + timedelta(milliseconds=300)
    hanging = a_member(
        provisioning_state=CREATING,
        power_state=PowerState.UNKNOWN,
        created_at=now - 30 * MINUTE - timedelta(milliseconds=100),
    )
    learned = learn_from_failures(Memory(), observed([hanging]), now)
    assert (len(learned.half_open), learned.unavailable) == (1, ())


def test_refusal_among_other_vms_is_found() -> None:
    """Healthy VMs and other failures do not hide the refusal that one VM shows."""
    members = [
        a_member(1),
        a_member(2, failure=Failure("OSProvisioningTimedOut", "It failed.")),
        a_member(
            3, "2", failure=Failure(AllocationFailure.ZONE_FULL.value, "The zone is full.", NOW)
        ),
    ]
    (one,) = learn_from_failures(Memory(), observed(members), NOW).half_open
    assert (one.zone, one.code) == ("2", AllocationFailure.ZONE_FULL.value)


HALF_OPEN = unavailable(until=NOW - MINUTE)


@pytest.mark.parametrize(
    ("one", "member", "ended"),
    [
        (HALF_OPEN, a_member(created_at=NOW), True),
        (HALF_OPEN, a_member(created_at=HALF_OPEN.until - 5 * MINUTE), True),
        (HALF_OPEN, a_member(created_at=HALF_OPEN.until - 6 * MINUTE), False),
        (HALF_OPEN, a_member(created_at=None), False),
        (HALF_OPEN, a_member(1, "2", created_at=NOW), False),
        (HALF_OPEN, a_member(created_at=NOW, owned=False), False),
        (HALF_OPEN, a_member(created_at=NOW, power_state=PowerState.STOPPED), False),
        (HALF_OPEN, a_member(created_at=NOW, size=D4S), False),
        (replace(HALF_OPEN, includes_larger=True), a_member(created_at=NOW, size=D4S), True),
    ],
    ids=[
        "created since",
        "within clock skew",
        "created before",
        "of unknown age",
        "in another zone",
        "not managed",
        "not running",
        "of another size",
        "of an included larger size",
    ],
)
def test_running_vm_ends_half_open_refusal(
    one: UnavailableOffering, member: Member, ended: bool
) -> None:
    """A half-open refusal is removed as soon as a VM of that size runs that was created after the refusal ended."""
    seen = observed([member], catalog=CATALOG)
    after = learn_from_failures(Memory(half_open=(one,)), seen, NOW)
    assert after.half_open == (() if ended else (one,))


@pytest.mark.parametrize("code", [AllocationFailure.ZONE_FULL, AllocationFailure.QUOTA])
def test_earlier_vm_shows_no_room(code: AllocationFailure) -> None:
    """A VM that got the last room a minute before a refusal does not end it; one that was created after it does."""
    memory = Memory(half_open=(replace(HALF_OPEN, code=code.value),))
    before, after = (
        observed([a_member(created_at=HALF_OPEN.until + step)]) for step in (-MINUTE, MINUTE)
    )
    assert learn_from_failures(memory, before, NOW).half_open == memory.half_open
    assert learn_from_failures(memory, after, NOW).half_open == ()


@pytest.mark.parametrize(
    ("zone", "size", "found"),
    [("1", D2S, True), ("2", D2S, False), (None, D2S, False), ("1", D4S, True)],
)
def test_half_open_refusal_keeps_its_scope(zone: str | None, size: str, found: bool) -> None:
    """A half-open refusal applies to the same zone and sizes as before."""
    one = replace(HALF_OPEN, includes_larger=True)
    memory = Memory(half_open=(one,))
    covering = half_open_for(memory, CATALOG, zone=zone, size=size, priority=REGULAR)
    assert covering == ((one,) if found else ())


@pytest.mark.parametrize(
    ("one", "text"),
    [
        (unavailable(), "1/D2s_v5/R/X/6921b4c0"),
        (unavailable(zone=None, priority=None), "*/D2s_v5/*/X/6921b4c0"),
        (unavailable(priority=SPOT, includes_larger=True), "1/D2s_v5/S/X+/6921b4c0"),
        (unavailable(size="Basic_A1", code="ZoneFull"), "1/Basic_A1/R/Z/6921b4c0"),
        (unavailable(failures=3, includes_larger=True), "1/D2s_v5/R/X3+/6921b4c0"),
        (unavailable(template="abcdef01"), "1/D2s_v5/R/X/6921b4c0/abcdef01"),
    ],
)
def test_tag_format(one: UnavailableOffering, text: str) -> None:
    """The tag has the zone, size, priority, error and end of a refusal in a short form."""
    hour = format(int((NOW + HOUR).timestamp()), "x")
    assert encode(Memory((one,))) == text.replace("6921b4c0", hour)


ENDS = st.integers(1, 400 * 24 * 3600).map(lambda seconds: NOW + timedelta(seconds=seconds))
REFUSALS = st.builds(
    UnavailableOffering,
    zone=st.sampled_from([None, "1", "2", "3"]),
    size=st.sampled_from([D2S, D4S, "Basic_A1", "Standard_E104ids_v5", "standard_d2s_v5"]),
    priority=st.sampled_from([None, *Priority]),
    until=ENDS,
    code=st.sampled_from([refusal.value for refusal in AllocationFailure]),
    includes_larger=st.booleans(),
)


@pytest.mark.slow
@settings(deadline=None, derandomize=True)
@given(st.lists(REFUSALS, max_size=30, unique=True))
def test_tag_is_read_back(rows: list[UnavailableOffering]) -> None:
    """Refusals are read back from the tag. If not all fit, the ones that end first are left out."""
    text = encode(Memory(tuple(rows)))
    found = decode(text, NOW)
    assert len(text) <= VALUE_LIMIT
    assert {folded(one) for one in found} <= {folded(one) for one in rows}
    dropped = {folded(one) for one in rows} - {folded(one) for one in found}
    ends = [one.until for one in found]
    assert all(row.until <= min(ends) for row in rows if folded(row) in dropped)
    assert dropped == set() or len(text) > VALUE_LIMIT - 64


def folded(one: UnavailableOffering) -> tuple[object, ...]:
    return (one.zone, one.size.lower(), one.priority, one.until, one.code, one.includes_larger)


@pytest.mark.parametrize(
    "text",
    [
        "",
        None,
        "garbage",
        "1/D2s_v5/R/X",
        "1/D2s_v5/Q/X/6a000000",
        "1/D2s_v5/R/X/never",
        "1/D2s_v5/R/X/ffffffffffffffffffff",
        "1/D2s_v5/R/X/1",
        ",,,",
    ],
)
def test_invalid_tag_is_ignored(text: str | None) -> None:
    """Invalid or expired refusals in a tag are ignored."""
    assert decode(text, NOW) == ()


@pytest.mark.parametrize(("beyond", "kept"), [(0, True), (1, False)])
def test_tag_length_limit(beyond: int, kept: bool) -> None:
    """A value with exactly the maximum length is written; a longer one is left out."""
    empty = len(encode(Memory((unavailable(size="Basic_"),))))
    one = unavailable(size="Basic_" + "A" * (VALUE_LIMIT - empty + beyond))
    assert decode(encode(Memory((one,))), NOW) == ((one,) if kept else ())


@pytest.mark.parametrize(("later", "known"), [(timedelta(seconds=-1), True), (0 * MINUTE, False)])
@pytest.mark.parametrize(("code", "kept"), [("Other", 6 * HOUR), ("Evicted", HALF_OPEN_TIME)])
def test_refusal_is_forgotten(code: str, kept: timedelta, later: timedelta, known: bool) -> None:
    """A refusal is forgotten six hours after its delay and an eviction one hour after it, in the tag as in memory."""
    one, then = unavailable(code=code), NOW + HOUR + kept + later
    assert decode(encode(Memory((one,))), then) == ((one,) if known else ())
    assert remember(Memory((one,)), [], then).half_open == ((one,) if known else ())


def test_late_failure_continues_the_series() -> None:
    """A size whose next attempt fails after its half-open time gets the next longer delay, also from a new process."""
    then = NOW + 2 * HOUR
    stored = encode(learn(Memory(), a_failure(), NOW))
    memory = remember(Memory(), decode(stored, then), then)
    again = a_failure(requested_at=then - MINUTE, failed_at=then)
    assert [one.failures for one in learn(memory, again, then).unavailable] == [2]


def test_unknown_error_is_read() -> None:
    """A refusal with an error that only a later version knows counts as an unknown error."""
    (one,) = decode("1/D2s_v5/R/K/70000000", NOW)
    assert (one.code, one.size, one.priority) == ("Other", D2S, REGULAR)


@pytest.mark.parametrize(
    ("lifetimes", "delays"),
    [([10] * 9, [0, 1, 2, 4, 8, 16, 32, 60, 60]), ([10, 10, 70, 10], [0, 1, 0, 0])],
)
def test_early_evictions_increase_the_delay(lifetimes: list[int], delays: list[int]) -> None:
    """The delay grows until a Spot VM survives its first hour, also if each pass is made by a new process."""
    tag, created, found = "", NOW, []
    for minutes in lifetimes:
        for age, power in ((2, PowerState.RUNNING), (minutes, PowerState.DEALLOCATED)):
            now = created + age * MINUTE
            seen = observed([a_member(1, priority=SPOT, power_state=power, created_at=created)])
            memory = learn_from_failures(remember(Memory(), decode(tag, now), now), seen, now)
            tag = encode(memory)
        end = max((one.until for one in memory.unavailable), default=now)
        found.append((end - now) // MINUTE)
        created = end + MINUTE
    assert found == delays


def test_others_follow_a_running_spot_vm() -> None:
    """An eviction that is remembered delays no creation once a new VM of that size runs."""
    eviction = UnavailableOffering("1", D2S, SPOT, NOW - 3 * MINUTE, "Evicted", failures=3)
    seen = observed([a_member(1, "1", priority=SPOT, created_at=NOW - 2 * MINUTE)])
    fleet = replace(a_fleet(4, spot=Spot()), placement=Placement(zones=("1",)))
    assert len(plan(fleet, seen, Memory(half_open=(eviction,)), NOW).creates) == 3
