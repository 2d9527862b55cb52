"""VM sizes whose creation failed, and when to request them again.

Failures are taken from refused requests and failed VMs, and stored in a tag of the scale set. The first one delays
nothing, each further one in a row doubles the delay. After it a failure is half-open: one creation tries the size again,
and others follow when that VM runs.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from math import ceil
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.availability import CREATION_TIMEOUT, Phase, classify
from controller.core.model.observed import Memory, UnavailableOffering
from controller.core.model.tags import PLACE, UNAVAILABLE_SIZES, VALUE_LIMIT
from providers.azure_errors import AllocationFailure, allocation_failure
from providers.base import PowerState, Priority, ProvisioningState
from providers.documents import mapping_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.core.model.observed import Member, Observed
    from providers.base import Catalog, Document, SizeFacts

FIRST_DELAY = timedelta(minutes=1)
LONGEST_DELAY = timedelta(hours=1)
HALF_OPEN_TIME = timedelta(hours=1)
"""How long a failure is half-open. By then the creation that tries the size has succeeded or failed, or hangs."""
REMEMBERED_TIME = timedelta(hours=6)
"""How long after its delay a failure still counts for the next. With rare passes and many sizes, its turn may come late."""
EARLY_EVICTION = timedelta(hours=1)
"""A Spot VM that is evicted within this time after its creation counts as a failed creation."""
_FAULT_DOMAIN = "fd"
_RESERVED = "r"
_PLACED = frozenset({"capacityReservation", "proximityPlacementGroup"})
"""Fields of a template that restrict where its VMs can be."""
_CLOCK_SKEW = timedelta(minutes=5)
"""Possible difference between Azure's clock and the local one."""
_LETTERS = {
    AllocationFailure.ZONE_FULL: "Z",
    AllocationFailure.REGION_FULL: "R",
    AllocationFailure.OVERCONSTRAINED_ZONE: "O",
    AllocationFailure.OVERCONSTRAINED: "C",
    AllocationFailure.NOT_AVAILABLE: "N",
    AllocationFailure.QUOTA: "Q",
    AllocationFailure.OTHER: "X",
}
EVICTED, HUNG = "Evicted", "ProvisioningTimedOut"
_OWN_LETTERS = {EVICTED: "E", HUNG: "H"}
"""Failures for which Azure has no error. Earlier versions read a letter that they do not know as ``X``."""
_CODES = {letter: str(code) for code, letter in (*_LETTERS.items(), *_OWN_LETTERS.items())}


@dataclass(frozen=True, slots=True)
class FailedCreation:
    """One creation that failed: what was requested and when, and when it failed.

    ``zone`` is a place as returned by ``place_of``. ``template`` is the fingerprint of the VM's template, ``within`` what
    else restricts it (``within``). ``requested_at`` None: unknown.
    """

    code: str
    zone: str | None
    size: str
    priority: Priority
    template: str | None
    requested_at: datetime | None
    failed_at: datetime
    within: str = ""


def place_of(zone: str | None, fault_domain: str | int | None) -> str | None:
    """Return the place that was requested: a zone, a fault domain of the region (``fd0``), or None for any."""
    if zone is not None or fault_domain is None:
        return zone
    return f"{_FAULT_DOMAIN}{fault_domain}"


def zone_in(place: str | None) -> str | None:
    """Return the zone of a place; None if it is a fault domain."""
    return None if place is None or place.startswith(_FAULT_DOMAIN) else place


def describe(place: str | None) -> str:
    """Return `` in zone 1`` or `` in fault domain 0``; empty for any place."""
    if place is None:
        return ""
    noun = "zone" if zone_in(place) else "fault domain"
    return f" in {noun} {place.removeprefix(_FAULT_DOMAIN)}"


def within(template: Document | None) -> str:
    """Identify the proximity placement group and the capacity reservation that restrict a VM; empty without both.

    Capacity in a reservation does not depend on that of the region.
    """
    if not template or _PLACED.isdisjoint(template):
        return ""
    reservation = mapping_in(
        mapping_in(template, "capacityReservation"), "capacityReservationGroup"
    )
    proximity = mapping_in(template, "proximityPlacementGroup")
    ids = [str(one.get("id", "")).lower() for one in (reservation, proximity)]
    if not any(ids):
        return ""
    return (_RESERVED if ids[0] else "p") + hashlib.sha256(" ".join(ids).encode()).hexdigest()[:7]


def delay(failures: int) -> timedelta:
    """Return how long a size is not requested after a number of failures in a row: 0, 1, 2, 4 … 60 minutes."""
    if failures < 2:
        return timedelta(0)
    # A large exponent would be a huge number.
    return min(LONGEST_DELAY, FIRST_DELAY * (1 << min(failures - 2, 10)))


def last_failure(refusal: UnavailableOffering) -> datetime:
    """Return when the last creation of a series failed."""
    return refusal.until - delay(refusal.failures)


def learn(memory: Memory, failed: FailedCreation, now: datetime) -> Memory:
    """Add a failed creation to the memory.

    Several creations that were requested before the first of them failed count as one failure.
    """
    # Rounded up to what ``evenkeel-scarcity`` stores, so that no failure counts twice.
    failed_at = datetime.fromtimestamp(ceil(failed.failed_at.timestamp()), UTC)
    new = _scope(replace(failed, failed_at=failed_at))
    known = next(
        (one for one in (*memory.unavailable, *memory.half_open) if _key(one) == _key(new)), None
    )
    if known is not None:
        if (failed.requested_at or failed_at) <= last_failure(known):
            return memory
        failures = known.failures + 1
        new = replace(new, failures=failures, until=failed_at + delay(failures))
    return remember(memory, (new,), now)


def _scope(failed: FailedCreation) -> UnavailableOffering:
    """Return what a failure applies to: what was requested, and what must fail for the same reason.

    A quota is that of the region. Without a known lack of capacity, the template may be the cause, so that the failure
    does not apply to other templates.
    """
    refusal = allocation_failure(failed.code)
    return UnavailableOffering(
        zone=None if refusal is AllocationFailure.QUOTA else failed.zone,
        size=failed.size,
        priority=failed.priority,
        until=failed.failed_at,
        code=failed.code,
        includes_larger=refusal in {AllocationFailure.QUOTA, AllocationFailure.ZONE_FULL},
        template=_digits(failed.template) if refusal is AllocationFailure.OTHER else "",
        within="" if refusal is AllocationFailure.QUOTA else failed.within,
    )


def _digits(fingerprint: str | None) -> str:
    """Return the part of a template's fingerprint that is stored in ``evenkeel-scarcity``."""
    return (fingerprint or "").rpartition(":")[2][:8]


def _key(one: UnavailableOffering) -> tuple[str, ...]:
    return (
        one.zone or "",
        one.size.lower(),
        one.priority or "",
        str(one.includes_larger),
        one.template,
        one.within,
    )


def remember(memory: Memory, new: Iterable[UnavailableOffering], now: datetime) -> Memory:
    """Add refusals to the memory. Of two equal ones the later end counts.

    Refusals that are over become half-open, and are forgotten after ``REMEMBERED_TIME``.
    """
    latest: dict[tuple[str, ...], UnavailableOffering] = {}
    refusals = (*memory.unavailable, *memory.half_open, *new)
    # The usual case.
    if not refusals:
        return memory
    for one in refusals:
        key = _key(one)
        if _is_remembered(one, now) and (key not in latest or latest[key].until < one.until):
            latest[key] = one
    ordered = [latest[key] for key in sorted(latest)]
    return replace(
        memory,
        unavailable=tuple(one for one in ordered if one.until > now),
        half_open=tuple(one for one in ordered if one.until <= now),
    )


def restricts(one: UnavailableOffering, now: datetime) -> bool:
    """Whether the delay of a failure or its half-open time still lasts."""
    return one.until + HALF_OPEN_TIME > now


def _is_remembered(one: UnavailableOffering, now: datetime) -> bool:
    # No running VM ends a series of evictions, so only time can.
    return restricts(one, now) if one.code == EVICTED else one.until + REMEMBERED_TIME > now


def learn_from_failures(memory: Memory, observed: Observed, now: datetime) -> Memory:
    """Add the failures that VMs show, and remove half-open ones if a VM of that size has started since.

    Evictions stay: if that VM is evicted early, too, it is the next failure in a row.
    """
    known = remember(memory, (), now)
    # A warm VM that is off was not evicted, but its creation can fail like any other.
    never_ran = {Phase.FAILED_CREATE, Phase.HUNG}
    warm = (vm for vm in observed.warm if classify(vm.instance, now) in never_ran)
    for member in (*observed.abnormal, *warm):
        failed = _failed_creation(member, now)
        if failed is not None:
            known = learn(known, failed, now)
    if not known.half_open:
        return known
    half_open = tuple(
        one
        for one in known.half_open
        if one.code == EVICTED or not _is_available_again(one, observed)
    )
    return replace(known, half_open=half_open)


def in_effect(memory: Memory, observed: Observed, now: datetime) -> Memory:
    """Return the memory with the failures that restrict a plan: without old ones, and evictions after which a new VM runs."""
    known = learn_from_failures(memory, observed, now)
    if not known.half_open:
        return known
    half_open = tuple(
        one
        for one in known.half_open
        if restricts(one, now) and not _is_available_again(one, observed)
    )
    return replace(known, half_open=half_open)


def _failed_creation(member: Member, now: datetime) -> FailedCreation | None:
    """Return the failed creation that a VM shows, or None."""
    found = member.instance
    failure, created = found.failure, found.created_at
    phase = classify(found, now)
    code, failed_at = "", (failure.at if failure else None) or created or now
    if failure and (phase is Phase.FAILED_CREATE or _lacks_capacity(failure.code)):
        code = failure.code
    elif phase is Phase.FAILED_CREATE:
        code = "ProvisioningFailed"
    elif phase is Phase.HUNG and created:
        # Rounded up, the time could be ahead of the pass that sees the timeout, and its successor would go to another zone.
        code, failed_at = HUNG, created.replace(microsecond=0) + CREATION_TIMEOUT
    elif phase is Phase.EVICTED and created and now - created <= EARLY_EVICTION:
        code, failed_at = EVICTED, now
    if not code:
        return None
    return FailedCreation(
        code=code,
        zone=place_of_member(member),
        size=found.size,
        priority=found.priority,
        template=member.fingerprint,
        requested_at=created,
        failed_at=failed_at,
        within=within(found.document),
    )


def place_of_member(member: Member) -> str | None:
    """Return the place that was requested for a VM. Azure also shows fault domains that it chose itself."""
    return place_of(member.instance.zone, member.instance.tags.get(PLACE) or None)


def _lacks_capacity(code: str) -> bool:
    return allocation_failure(code) is not AllocationFailure.OTHER


def in_trial(memory: Memory, observed: Observed) -> frozenset[UnavailableOffering]:
    """Return the half-open refusals that a creation in progress is already trying."""
    return frozenset(
        one
        for one in memory.half_open
        if any(
            member.instance.provisioning_state is ProvisioningState.CREATING
            for member in _trials(one, observed)
        )
    )


def half_open_for(
    memory: Memory,
    catalog: Catalog | None,
    *,
    zone: str | None,
    size: str,
    priority: Priority,
    template: str | None = None,
    within: str = "",
) -> tuple[UnavailableOffering, ...]:
    """Return the half-open refusals that apply to a size in a zone."""
    return tuple(
        one
        for one in memory.half_open
        if applies_to(
            one, catalog, zone=zone, size=size, priority=priority, template=template, within=within
        )
    )


def _is_available_again(one: UnavailableOffering, observed: Observed) -> bool:
    """Whether a new VM runs. One from just before the failure shows that the template works, but may have got the last room."""
    failed_at = last_failure(one)
    return any(
        member.instance.provisioning_state is ProvisioningState.SUCCEEDED
        and member.instance.power_state is PowerState.RUNNING
        and (created := member.instance.created_at) is not None
        and (created >= failed_at or not _lacks_capacity(one.code))
        for member in _trials(one, observed)
    )


def is_scarce(memory: Memory, observed: Observed, place: str | None) -> bool:
    """Whether a place has lacked capacity for some size, and no VM of any size has been created there since."""
    failures = [
        last_failure(refusal)
        for refusal in (*memory.unavailable, *memory.half_open)
        if refusal.zone == place and is_for_capacity(refusal.code)
    ]
    in_place = (member for member in observed.managed if place_of_member(member) == place)
    return bool(failures) and not has_new_vm(in_place, max(failures))


def has_new_vm(members: Iterable[Member], since: datetime) -> bool:
    """Whether one of these VMs was created successfully since a time."""
    return any(
        member.instance.created_at and member.instance.created_at >= since
        for member in members
        if member.instance.provisioning_state is ProvisioningState.SUCCEEDED
    )


def _trials(one: UnavailableOffering, observed: Observed) -> Iterator[Member]:
    """Yield the VMs that were requested after the end of a refusal, including VMs of unknown age."""
    for member in observed.managed:
        found = member.instance
        recent = found.created_at is None or found.created_at >= one.until - _CLOCK_SKEW
        if recent and covers(one, observed.catalog, member):
            yield member


def find_unavailable(
    memory: Memory,
    catalog: Catalog | None,
    *,
    zone: str | None,
    size: str,
    priority: Priority,
    template: str | None = None,
    within: str = "",
) -> UnavailableOffering | None:
    """Return the refusal that applies to a size in a zone and ends last, or None if there is none."""
    found = [
        one
        for one in memory.unavailable
        if applies_to(
            one, catalog, zone=zone, size=size, priority=priority, template=template, within=within
        )
    ]
    return max(found, key=lambda one: one.until, default=None)


def applies_to(
    one: UnavailableOffering,
    catalog: Catalog | None,
    *,
    zone: str | None,
    size: str,
    priority: Priority,
    template: str | None,
    within: str,
) -> bool:
    """Whether a failure applies to a VM with these properties."""
    same_place = one.zone in {None, zone} and one.priority in {None, priority}
    same_template = is_for_template(one, template)
    # What a proximity placement group lacks is only there; what the region lacks is there, too.
    outside = not one.within and not within.startswith(_RESERVED)
    same_place = same_place and (outside or one.within == within)
    return same_place and same_template and _applies_to_size(one, size, catalog)


def is_for_template(refusal: UnavailableOffering, fingerprint: str | None) -> bool:
    """Whether a failure applies to this template, or to all."""
    return refusal.template in {"", _digits(fingerprint)}


def covers(refusal: UnavailableOffering, catalog: Catalog | None, member: Member) -> bool:
    """Whether a failure applies to VMs like this one."""
    found = member.instance
    return applies_to(
        refusal,
        catalog,
        zone=place_of_member(member),
        size=found.size,
        priority=found.priority,
        template=member.fingerprint,
        within=within(found.document),
    )


def is_for_capacity(code: str) -> bool:
    """Whether an error says that Azure has no host for a VM."""
    return allocation_failure(code) not in {AllocationFailure.QUOTA, AllocationFailure.OTHER}


def _applies_to_size(one: UnavailableOffering, size: str, catalog: Catalog | None) -> bool:
    if one.size.lower() == size.lower():
        return True
    refused, asked = _facts(catalog, one.size), _facts(catalog, size)
    if not one.includes_larger or refused is None or asked is None:
        return False
    return refused.family == asked.family and asked.vcpus >= refused.vcpus


def _facts(catalog: Catalog | None, size: str) -> SizeFacts | None:
    return catalog.sizes.get(size) if catalog else None


def encode(memory: Memory) -> str:
    """Format refusals as a tag value: ``zone/size/priority/refusal/end``, separated by commas.

    The refusal is a letter, the number of failures in a row if there were several, and ``+`` if it includes larger
    sizes. If it applies to one template, the first digits of its fingerprint follow, and then the digest of ``within``.
    Version 0.1.0 ignores the number, and refusals of one template.

    If the value gets too long, the refusals that end first are left out. Each costs one more refused request.
    """
    kept: list[str] = []
    known = (*memory.unavailable, *memory.half_open)
    for one in sorted(known, key=lambda one: (one.until, one.size), reverse=True):
        piece = "/".join(
            (
                one.zone or "*",
                short_size(one.size),
                (one.priority or "*")[0],
                _format_refusal(one),
                format(int(one.until.timestamp()), "x"),
                *([one.template] if one.template or one.within else []),
                *([one.within] if one.within else []),
            )
        )
        if len(",".join([*kept, piece])) > VALUE_LIMIT:
            break
        kept.append(piece)
    return ",".join(sorted(kept))


def _format_refusal(one: UnavailableOffering) -> str:
    failures = str(one.failures) if one.failures > 1 else ""
    letter = _OWN_LETTERS.get(one.code) or _LETTERS[allocation_failure(one.code)]
    return letter + failures + ("+" if one.includes_larger else "")


def short_size(size: str) -> str:
    """Return the name of a size as it is stored."""
    prefix = "standard_"
    return size[len(prefix) :] if size.lower().startswith(prefix) else size


def full_size(short: str) -> str:
    """Return Azure's name of a stored size."""
    return short if short.lower().startswith("basic_") else f"Standard_{short}"


def read_record(observed: Observed) -> Memory:
    """Return the failures that the scale set records, all as ``unavailable``."""
    value = tag_values.read(observed, UNAVAILABLE_SIZES)
    return Memory(unavailable=decode(value, observed.observed_at))


def decode(value: str | None, now: datetime) -> tuple[UnavailableOffering, ...]:
    """Parse the value of ``encode``, without refusals that are invalid or over."""
    found = (_decode_one(piece) for piece in (value or "").split(",") if piece)
    return tuple(one for one in found if one is not None and _is_remembered(one, now))


def _decode_one(piece: str) -> UnavailableOffering | None:
    parts = piece.split("/")
    if not 5 <= len(parts) <= 7:
        return None
    zone, size, priority, code, end, template, within, *_ = [*parts, "", ""]
    try:
        until = datetime.fromtimestamp(int(end, 16), UTC)
    except ValueError, OverflowError, OSError:
        return None
    priorities = {"R": Priority.REGULAR, "S": Priority.SPOT, "*": None}
    if priority not in priorities:
        return None
    return UnavailableOffering(
        zone=None if zone == "*" else zone,
        size=full_size(size),
        priority=priorities[priority],
        until=until,
        code=_CODES.get(code[:1], AllocationFailure.OTHER.value),
        includes_larger=code.endswith("+"),
        failures=int(number) if (number := code[1:].rstrip("+")).isdecimal() else 1,
        template=template,
        within=within,
    )
