"""Serial numbers of VMs: each VM gets a name that was never used before, even if requests are lost or late.

The tag ``evenkeel-serials`` of the scale set has the value ``floor/next``. The numbers in ``[floor, next)`` are open:
they were reserved, and their VMs may still appear. If an open number has no VM, its creation is requested again under
the same name, as create-only, so that a late first request does no harm. VMs with open numbers are not deleted. When
each open number has a VM in the list, or certainly never gets one, ``floor`` is set to ``next``.

A repeated creation can leave two requests for one name. If the VM of the first is deleted before the second arrives,
the second creates it again. So the tag ``evenkeel-retried-at`` is written before a creation is repeated, and the
numbers stay open until no earlier request can arrive any more, even if all their VMs exist.
"""

from __future__ import annotations

import re
import zlib
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import lru_cache
from itertools import groupby
from typing import TYPE_CHECKING

from controller.core.model import tags
from controller.core.model.observed import MAX_OPEN_SERIALS, MAX_SERIAL, Serials

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable
    from datetime import datetime

    from controller.core.model.observed import Member, Memory, Observed
    from controller.spec.values import Fleet

LATE_REQUEST = timedelta(minutes=10)
"""How long after it was sent a request may still arrive: ten times the longest request timeout."""

_RANGE = re.compile(r"(\d{1,9})(?:-(\d{1,9}))?")
_FIRST_OF_ADOPTED, _ADOPTED_NUMBERS = 50_000_000, 50_000_000


@dataclass(frozen=True, slots=True)
class OpenSerials:
    """The open serial numbers in one pass.

    Attributes:
        prefix: The fleet name under which they were reserved.
        serials: The numbers of ``evenkeel-serials``.
        missing: Open numbers without a VM. Their creation may be requested again.
        unlisted: Open numbers whose VM exists but is not in the list yet.
        late_retries_until: Until when a second request for one of them may arrive; None if there is none.
    """

    prefix: str
    serials: Serials
    missing: tuple[int, ...]
    unlisted: tuple[int, ...]
    late_retries_until: datetime | None = None

    @property
    def can_close(self) -> bool:
        """Whether ``floor`` may be set to ``next``: all VMs are listed, and no request is on its way."""
        return self.all_listed and self.late_retries_until is None

    @property
    def all_listed(self) -> bool:
        """Whether the list contains a VM for each open number."""
        return not self.missing and not self.unlisted

    @property
    def closed(self) -> bool:
        """Whether no number is open."""
        return self.serials.floor == self.serials.next

    def is_open(self, name: str) -> bool:
        """Whether the serial number of a VM is open."""
        return self.serials.floor <= (serial_of(name) or 0) < self.serials.next

    def name(self, serial: int) -> str:
        """The VM name of an open number."""
        return member_name(self.prefix, serial)


def member_name(fleet: str, serial: int) -> str:
    """Return a VM name such as ``web-000007``. At least six digits, so that names sort by number."""
    # Twice as fast as a format.
    return f"{fleet}-{str(serial).zfill(6)}"


# Each plan asks several times for each VM. A larger cache is slower for many fleets.
@lru_cache(maxsize=2048)
def serial_of(name: str) -> int | None:
    """Return the serial number in a VM name, or None if the name has another format."""
    _, hyphen, digits = name.rpartition("-")
    return int(digits) if hyphen and 6 <= len(digits) <= 9 and digits.isdecimal() else None


def number_of(member: Member) -> int:
    """Return the number by which ``evenkeel-disruptions`` names a VM.

    An adopted VM has no serial number. It gets one from its name, in a range that no fleet reaches.
    """
    if member.adopted:
        return _FIRST_OF_ADOPTED + zlib.crc32(member.name.lower().encode()) % _ADOPTED_NUMBERS
    return serial_of(member.name) or 0


def read_open_serials(fleet: Fleet, observed: Observed) -> OpenSerials:
    """Read the open numbers from ``evenkeel-serials``. Without the tag none is open, and the next is above all VM names.

    If the fleet was renamed in its spec, open numbers keep the old name as their prefix.
    """
    serials = _current_serials(fleet, observed)
    if serials.floor >= serials.next:
        return OpenSerials(fleet.vm_prefix, serials, (), (), None)
    scale_set = observed.scale_set
    prefix = tags.vm_prefix(fleet, scale_set.tags if scale_set else {})
    by_name = {member.name.lower(): member for member in observed.members}
    # A higher number that has no VM is probably that of a deleted one, so it is not requested.
    reserved_to = (observed.serials or serials).next
    missing: list[int] = []
    unlisted: list[int] = []
    for serial in range(serials.floor, serials.next):
        member = by_name.get(member_name(prefix, serial).lower())
        if member is None and serial < reserved_to:
            missing.append(serial)
        elif member and not member.listed:
            unlisted.append(serial)
    retries_until = late_retries_until(observed, observed.observed_at)
    return OpenSerials(prefix, serials, tuple(missing), tuple(unlisted), retries_until)


def missing_names(fleet: Fleet, observed: Observed) -> tuple[str, ...]:
    """Return the VM names of open numbers that the list does not show, to be read by name before planning."""
    window = read_open_serials(fleet, observed)
    return tuple(window.name(serial) for serial in window.missing)


def seen_names(fleet: Fleet, observed: Observed, before: Iterable[str]) -> tuple[str, ...]:
    """Return the VM names of open numbers that exist now or are in ``before``, the names seen earlier."""
    window = read_open_serials(fleet, observed)
    missing, known = set(window.missing), {name.lower() for name in before}
    numbers = range(window.serials.floor, window.serials.next)
    names = ((serial, window.name(serial)) for serial in numbers)
    return tuple(name for serial, name in names if serial not in missing or name.lower() in known)


def late_requests_until(observed: Observed, now: datetime) -> datetime | None:
    """Return until when the first request for an open number may arrive; None if that time is over."""
    return _latest_arrival(observed.reserved_at, observed, now)


def late_retries_until(observed: Observed, now: datetime) -> datetime | None:
    """Return until when a repeated request for an open number may arrive; None if there is none."""
    return _latest_arrival(observed.retried_at, observed, now)


def last_requested(observed: Observed, now: datetime) -> frozenset[int]:
    """Return the open numbers that any controller requested last. Empty if no such request can still arrive."""
    if observed.scale_set is None or late_requests_until(observed, now) is None:
        return frozenset()
    return parse_ranges(observed.scale_set.tags.get(tags.REQUESTED, ""))


def parse_ranges(text: str) -> frozenset[int]:
    """Parse numbers such as ``2 9-40``. Anything else is ignored."""
    ends = (_RANGE.fullmatch(word) for word in text.split())
    ranges = ((int(one[1]), int(one[2] or one[1])) for one in ends if one)
    return frozenset(
        number
        for first, last in ranges
        if last - first <= MAX_OPEN_SERIALS
        for number in range(first, last + 1)
    )


def format_requested(names: Iterable[str]) -> str:
    """Format the numbers of VM names as a tag value such as ``2 9-40``, shortened to what fits into a tag."""
    return format_ranges({serial_of(name) or 0 for name in names}, tags.VALUE_LIMIT)


def format_ranges(numbers: Iterable[int], limit: int) -> str:
    """Format numbers as ``2 9-40``. Ranges that exceed ``limit`` characters are left out, the highest first."""
    runs = groupby(enumerate(sorted(numbers)), key=lambda one: one[1] - one[0])
    found = [[number for _, number in run] for _, run in runs]
    words = " ".join(f"{one[0]}-{one[-1]}" if len(one) > 1 else f"{one[0]}" for one in found)
    return words if len(words) <= limit else words[: limit + 1].rpartition(" ")[0]


def note_answers(memory: Memory, reserved: Iterable[str], unanswered: Collection[str]) -> Memory:
    """Remember for which open numbers no request is on its way.

    These are the ones that were just ``reserved`` or remembered before, except those that are ``unanswered``. An unanswered
    request may still arrive, so it no longer matters that an earlier VM had its name.
    """
    known = dict.fromkeys((*memory.answered_creates, *reserved))
    if not known and not unanswered:
        return memory
    return replace(
        memory,
        answered_creates=tuple(name for name in known if name not in unanswered),
        created=tuple(name for name in memory.created if name not in unanswered),
    )


def _latest_arrival(sent: datetime | None, observed: Observed, now: datetime) -> datetime | None:
    since = observed.clock_since
    if sent is not None and since is not None and not since <= sent <= now:
        # Another clock wrote this time. The request was sent before the current clock was adopted, at the latest.
        sent = since
    # Ignore times far in the future: they would keep the numbers open forever.
    if sent is None or abs(now - sent) >= LATE_REQUEST:
        return None
    return sent + LATE_REQUEST


def next_serial(names: Iterable[str]) -> int:
    """Return the lowest number above all numbers in ``names``, or 1.

    Numbers above ``MAX_SERIAL`` were not assigned by Evenkeel and are ignored.
    """
    found = [serial_of(name) or 0 for name in names]
    return 1 + max((serial for serial in found if serial <= MAX_SERIAL), default=0)


def _current_serials(fleet: Fleet, observed: Observed) -> Serials:
    """Return the numbers of ``evenkeel-serials``, with ``next`` raised above the numbers of all managed VMs."""
    serials = observed.serials
    if serials is None or not serials.is_plausible:
        return _none_open(next_serial(member.name for member in observed.members))
    # Usually no VM has a number that was not reserved.
    if observed.cached("highest serial", lambda: _highest_serial(observed)) < serials.next:
        return serials
    prefix = f"{fleet.vm_prefix}-".lower()
    higher = [one.name for one in observed.managed if (serial_of(one.name) or 0) >= serials.next]
    named = [name for name in higher if name.lower().startswith(prefix)]
    following = max(serials.next, next_serial(named))
    if serials.floor == serials.next:
        return _none_open(following)
    # The higher numbers join the open ones, so their VMs are not deleted before the tag has them.
    extended = Serials(serials.floor, following)
    return extended if extended.is_plausible else serials


def _highest_serial(observed: Observed) -> int:
    return max([serial_of(one.name) or 0 for one in observed.managed], default=0)


def _none_open(following: int) -> Serials:
    return Serials(following, following)
