"""When VMs were last disrupted on schedule, as recorded in a tag of the scale set: ``hu2x0:2 hu2x5:1 !hu2w1``.

Each entry has the end of a period of five minutes, and how many VMs were marked in it. The entry with ``!`` is when a VM that
rebalancing needed could not be created. Entries such as ``?41:hu2w1`` say since when a VM has not served; a process writes them in its
first pass, so that single passes, as from cron, can measure a grace period, and while a zone fails or a wait lasts. Entries such as
``~41:hu2w1`` do the same for a VM whose availability is unknown. Entries such as ``^2:hu2w1`` say
since when a zone with substitutes works again. Entries such as ``*hu2x0:2`` count the VMs whose replacement for an eviction notice
ended in a period. Entries such as ``=41`` name VMs that served after their drain hooks had acted. Those with ``#`` are ``streaks``.
``%41:hu2w1`` is like ``?``, for an unhealthy VM that also shows a failed operation or extension.
The entry ``>5d41aa`` names the process that has last recorded a restart or another request for a VM. Those with ``@`` are ``drain_hooks``.
``&`` says that the drains may have changed backend pools. Entries such as ``+41:hu2w1`` say when a drain was undone.
Entries such as ``<41:hu2w1`` say since when a hook has not finished putting a VM back into service.
Entries such as ``$41`` name VMs that may have served until their drain hooks were called; ``$41:hu2w1`` adds when ``Cancel`` was done.
"""

from __future__ import annotations

import hashlib
import re
from collections import Counter
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from controller.core.disruption.streaks import Streak, parse_streaks
from controller.core.model import tag_values
from controller.core.model.availability import is_also_degraded
from controller.core.model.serials import number_of
from controller.core.model.tags import DISRUPTIONS

if TYPE_CHECKING:
    from controller.core.model.observed import Member, Observed
    from controller.spec.values import Fleet

HOUR = timedelta(hours=1)
_DAY = timedelta(days=1)
_PERIOD_MINUTES = 5
_PERIOD = re.compile(rf"({tag_values.TIME}):(\d{{1,4}})")
_NOTICED = re.compile(rf"\*{_PERIOD.pattern}")
MAX_NOT_SERVING = 8
_NOT_SERVING = re.compile(rf"\?(\d{{1,8}}):({tag_values.TIME})")
_UNHEALTHY = re.compile(rf"%(\d{{1,8}}):({tag_values.TIME})")
_UNKNOWN = re.compile(rf"~(\d{{1,8}}):({tag_values.TIME})")
_RECOVERED = re.compile(rf"\^(\d):({tag_values.TIME})")
_CLOSED = re.compile(r"=(\d{1,8})")
_SENDER = re.compile(r">([0-9a-f]{6})")
_HOOK = re.compile(r"@([A-Za-z0-9_-]{1,63}(?::[\w.,-]+)?)")
_UNDRAINED = re.compile(rf"\+(\d{{1,8}}):({tag_values.TIME})")
_CANCELLING = re.compile(rf"<(\d{{1,8}}):({tag_values.TIME})")
_CLOSING = re.compile(rf"\$(\d{{1,8}})(?::({tag_values.TIME}))?")
_REFUSAL = re.compile(rf"!({tag_values.TIME})")

_Periods = tuple[tuple[datetime, int], ...]


@dataclass(frozen=True, slots=True)
class Pace:
    """The content of ``evenkeel-disruptions``.

    Attributes:
        periods: How many VMs were marked on schedule in each period of the last hour.
        refused_at: When rebalancing last found no capacity.
        not_serving: Since when VMs have not served.
        noticed: How many VMs were replaced for an eviction notice in each period of the last hour.
        recovered: Since when zones work again whose VMs have substitutes.
        unknown: Since when no source has confirmed VMs whose availability is unknown.
        served_closed: The VMs in a drain that were seen to serve after their hooks had acted.
        streaks: How the latest replacements have ended.
        unhealthy: Takes the place of ``not_serving`` for VMs that are also degraded: that time must not shorten a grace period.
        sender: The process that has last recorded a request for a VM, while any such record exists.
        drain_hooks: The hooks that have drained VMs which are not back in service.
        may_have_stopped_traffic: The backend pools could be read since the first of these VMs was drained.
        undrained: When VMs got their connections back, while ``late_stops`` watches them.
        cancelling: Since when hooks have not answered ``Cancel`` as done.
        closing: The VMs whose probe a drain hook may make fail, each with the time at which ``Cancel`` was done.
    """

    periods: _Periods = ()
    refused_at: datetime | None = None
    not_serving: tuple[tuple[int, datetime], ...] = ()
    noticed: _Periods = ()
    recovered: tuple[tuple[str, datetime], ...] = ()
    unknown: tuple[tuple[int, datetime], ...] = ()
    served_closed: tuple[int, ...] = ()
    streaks: tuple[Streak, ...] = ()
    unhealthy: tuple[tuple[int, datetime], ...] = ()
    sender: str = ""
    drain_hooks: tuple[str, ...] = ()
    may_have_stopped_traffic: bool = False
    undrained: tuple[tuple[int, datetime], ...] = ()
    cancelling: tuple[tuple[int, datetime], ...] = ()
    closing: tuple[tuple[int, datetime | None], ...] = ()

    @property
    def count(self) -> int:
        """The number of VMs that were marked in the last hour."""
        return sum(number for _, number in self.periods)

    @property
    def text(self) -> str:
        """The value of ``evenkeel-disruptions``."""
        entries = [f"{tag_values.format_time(end)}:{number}" for end, number in self.periods]
        refusal = [f"!{tag_values.format_time(self.refused_at)}"] if self.refused_at else []
        down = (
            f"{sign}{serial}:{tag_values.format_time(since)}"
            for sign, times in (("?", self.not_serving), ("%", self.unhealthy))
            for serial, since in times
        )
        noticed = (f"*{tag_values.format_time(end)}:{number}" for end, number in self.noticed)
        zones = (f"^{zone}:{tag_values.format_time(since)}" for zone, since in self.recovered)
        unknown = (f"~{serial}:{tag_values.format_time(since)}" for serial, since in self.unknown)
        closed = (f"={serial}" for serial in self.served_closed)
        streaks = (streak.text for streak in self.streaks)
        sender = [f">{self.sender}"] if self.sender else []
        hooks = (f"@{entry}" for entry in self.drain_hooks)
        times = (*entries, *refusal, *down, *noticed, *zones, *unknown)
        traffic = ["&"] if self.may_have_stopped_traffic else []
        undone_drains = (
            f"{sign}{serial}:{tag_values.format_time(since)}"
            for sign, stored in (("+", self.undrained), ("<", self.cancelling))
            for serial, since in stored
        )
        closing = (
            f"${serial}:{tag_values.format_time(since)}" if since else f"${serial}"
            for serial, since in self.closing
        )
        drains = (*hooks, *traffic, *undone_drains, *closing)
        return " ".join((*times, *closed, *streaks, *sender, *drains))

    def down_since(self, member: Member, now: datetime) -> datetime | None:
        """Return the recorded time since which a VM has been down."""
        times = self.unhealthy if is_also_degraded(member.instance, now) else self.not_serving
        return dict(times).get(number_of(member))

    def with_marked(self, number: int, now: datetime) -> Pace:
        """Count VMs that are marked now."""
        return replace(self, periods=_with_more(self.periods, number, now))

    def without_marked(self, number: int) -> Pace:
        """Take back marks that have led to nothing. The oldest go, so that no other ends too early."""
        ends = Counter(sorted(Counter(dict(self.periods)).elements())[number:])
        return replace(self, periods=tuple(ends.items()))

    def with_noticed(self, number: int, now: datetime) -> Pace:
        """Count VMs whose replacement for an eviction notice ends now."""
        return replace(self, noticed=_with_more(self.noticed, number, now))

    def next_free(self, now: datetime) -> datetime:
        """Return when the oldest period no longer counts."""
        return min((end for end, _ in self.periods), default=now) + HOUR


def is_dispensable(value: str) -> bool:
    """Whether a value only has entries without which no work stops: unknown VMs, hung workers, streaks, the sender and drains."""
    return all(
        entry.startswith(("~", "=", "#", ">", "@", "&", "+", "<", "$")) for entry in value.split()
    )


def _with_more(periods: _Periods, number: int, now: datetime) -> _Periods:
    end = tag_values.next_minute(now)
    end += timedelta(minutes=-end.minute % _PERIOD_MINUTES)
    return tuple(sorted((Counter(dict(periods)) + Counter({end: number})).items()))


def _last_hour(pattern: re.Pattern[str], entries: list[str], now: datetime) -> _Periods:
    periods: Counter[datetime] = Counter()
    for entry in filter(None, map(pattern.fullmatch, entries)):
        end = tag_values.parse_time(entry[1]) or now
        # Periods far in the future were written with a wrong clock.
        if now - HOUR < end < now + HOUR:
            periods[end] += int(entry[2])
    return tuple(sorted(periods.items()))


def read_pace(observed: Observed) -> Pace:
    """Read ``evenkeel-disruptions``, without periods that ended more than an hour ago."""
    now, entries = observed.observed_at, tag_values.read(observed, DISRUPTIONS).split()
    if not entries:
        return Pace()
    refusal = next(filter(None, map(_REFUSAL.fullmatch, entries)), None)
    refused_at = tag_values.not_later(tag_values.parse_time(refusal[1]), now) if refusal else None
    down, unhealthy, unknown, undrained, cancelling = (
        tuple((int(serial), since) for serial, since in _times(pattern, entries, now))
        for pattern in (_NOT_SERVING, _UNHEALTHY, _UNKNOWN, _UNDRAINED, _CANCELLING)
    )
    periods, noticed = (_last_hour(one, entries, now) for one in (_PERIOD, _NOTICED))
    recovered = _times(_RECOVERED, entries, now)
    closed = tuple(int(entry[1]) for entry in filter(None, map(_CLOSED.fullmatch, entries)))
    streaks = parse_streaks(entries, now)
    sender = next((entry[1] for entry in filter(None, map(_SENDER.fullmatch, entries))), "")
    hooks = tuple(entry[1] for entry in filter(None, map(_HOOK.fullmatch, entries)))
    # In a fleet that was suspended meanwhile, a person is the more likely cause of a VM without connections.
    undrained = tuple((serial, since) for serial, since in undrained if now - since < _DAY)
    closing = tuple(
        (int(entry[1]), tag_values.not_later(tag_values.parse_time(entry[2]), now))
        for entry in filter(None, map(_CLOSING.fullmatch, entries))
    )
    times = (periods, refused_at, down, noticed, recovered, unknown)
    drains = (hooks, "&" in entries, undrained, cancelling, closing)
    return Pace(*times, closed, streaks, unhealthy, sender, *drains)


def sender_of(fleet: Fleet) -> str:
    """Identify the process that uses a spec; empty if it is unknown. Processes with the same leases differ by their hosts."""
    own = fleet.controller
    if own is None:
        return ""
    return hashlib.sha256(f"{own.id} {own.host} {own.is_lasting}".encode()).hexdigest()[:6]


def _times(
    pattern: re.Pattern[str], entries: list[str], now: datetime
) -> tuple[tuple[str, datetime], ...]:
    found = filter(None, map(pattern.fullmatch, entries))
    return tuple(
        (one[1], tag_values.not_later(tag_values.parse_time(one[2]), now) or now) for one in found
    )
