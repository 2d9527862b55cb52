"""The tag ``evenkeel-replicas``: how many VMs each pool should have, and a person's override of that number.

``e3b0=12/16;thu2x1;s0z1a`` is the count of a pool, ``e3b0!12;uhu2y0;c4;oana;rload+test`` its override. Entries begin with the digest
of the pool's name. One that is incomplete is ignored, and so are fields that this version does not know.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import lru_cache
from typing import TYPE_CHECKING, NamedTuple

from controller.core.model import tag_values
from controller.core.model.autoscale import Override, Peak, Startup, State
from controller.core.model.tags import VALUE_LIMIT

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from controller.spec.values import Autoscale

KEPT_STARTUPS = 20
MAX_OWNER = 64
MAX_REASON = 150
"""With the longest owner and all other fields, an override still fits into one tag."""

_ENOUGH_STARTUPS = 5
_STARTUP_UNIT = timedelta(seconds=5)
_DIGITS = "0123456789abcdefghijklmnopqrstuvwxyz"
_COUNT = re.compile(r"([0-9a-f]{4})=([0-9]{1,4})/([0-9]{1,4})((?:;[^;]*)*)")
_OVERRIDE = re.compile(r"([0-9a-f]{4})!([0-9]{1,4})((?:;[^;]*)+)")
_BASIS = re.compile(r"([0-9]{1,4})\.([0-9a-f]{4})")
_EDIT = re.compile(r"([0-9]{1,4})@(.*)")
_PEAK = re.compile(rf"([0-9]{{1,4}})@({tag_values.TIME})")


class Basis(NamedTuple):
    """The rules that a count follows: ``minReplicas``, and a digest of the metrics and schedules."""

    minimum: int
    digest: str

    @classmethod
    def of_replicas(cls, replicas: int) -> Basis:
        """Return the basis of a count that a spec without ``autoscale`` has set."""
        return cls(replicas, "0000")

    def may_need_fewer_than(self, earlier: Basis) -> bool:
        """Whether these rules can give a lower count for the same demand."""
        return self.digest != earlier.digest or self.minimum < earlier.minimum


class Edit(NamedTuple):
    """How many VMs are ``left`` by an edit to these rules."""

    left: int
    basis: Basis


def basis_of(rules: Autoscale) -> Basis:
    """Return what is recorded of these rules. Their order does not matter."""
    parts = [f"{metric.name}={metric.target_per_member:g}" for metric in rules.metrics]
    parts += (
        f"{kind}{plan.min_replicas} {plan.ready_at}-{plan.until} {plan.zone} {sorted(plan.days)} {plan.on}"
        for kind, schedules in ((">", rules.schedules), ("<", rules.off_hours))
        for plan in schedules
    )
    digest = hashlib.sha256("\n".join(sorted(parts)).encode()).hexdigest()
    return Basis(rules.min_replicas, digest[:4])


@dataclass(frozen=True, slots=True)
class PoolCount:
    """The entry of one pool.

    Attributes:
        state: The count, the override, and what limits a scale-in.
        highest: The highest earlier count whose VMs may still exist. Deleting these needs no approval.
        startups: How long the latest new VMs took until they served, the oldest first.
        has_warm_pool: Whether the scale set should have the tag ``evenkeel-warm``.
        is_unconfirmed: A command wrote it from another spec than the daemon has, whose ``replicas`` may still need an approval.
            The daemon adds the ``replicas`` that it first sees, so that a further edit ends the override.
        basis: The rules of ``autoscale`` that the count follows; None if they are unknown.
        edit: What the latest edit of these rules leaves, while the count is higher.
        uncapped: The count before ``maxReplicas`` lowered it, while VMs are left to delete for that; otherwise 0.
    """

    state: State
    highest: int
    startups: tuple[timedelta, ...] = ()
    has_warm_pool: bool = False
    is_unconfirmed: bool = False
    basis: Basis | None = None
    edit: Edit | None = None
    uncapped: int = 0

    @property
    def open_edit(self) -> Edit | None:
        """The edit that the count does not follow yet."""
        return self.edit if self.edit and self.edit.basis != self.basis else None

    @property
    def count(self) -> int:
        """The number of VMs that the pool should have."""
        return self.state.count

    def with_state(self, state: State) -> PoolCount:
        """Return the entry with another state."""
        uncapped = self.uncapped if state.count == self.count else 0
        return replace(self, state=state, highest=max(self.highest, state.count), uncapped=uncapped)

    def changed_to(self, count: int, now: datetime) -> PoolCount:
        """Return the entry with another count."""
        if count == self.count:
            return self
        return self.with_state(replace(self.state, count=count, since=now))

    def capped_at(self, maximum: int, now: datetime) -> PoolCount:
        """Return the entry whose count follows a lower ``maxReplicas``."""
        if maximum >= self.count:
            return self
        return replace(self.changed_to(maximum, now), uncapped=max(self.uncapped, self.count))

    def with_startups(self, more: Sequence[timedelta]) -> PoolCount:
        """Return the entry after more VMs have begun to serve."""
        startups = (*self.startups, *more)[-KEPT_STARTUPS:]
        return replace(
            self, startups=startups, state=replace(self.state, startup=_startup(startups))
        )


def _startup(startups: Sequence[timedelta]) -> Startup:
    """Return the 90th percentile and the slowest. While few are known, neither is below the default."""
    ordered, assumed = sorted(startups), Startup()
    if len(ordered) < _ENOUGH_STARTUPS:
        return replace(assumed, slowest=max([assumed.slowest, *ordered]))
    return Startup(ordered[-(-len(ordered) * 9 // 10) - 1], ordered[-1])


def parse_counts(value: str) -> dict[str, PoolCount]:
    """Parse ``evenkeel-replicas``. The keys are digests of pool names."""
    return dict(_parse(value))


@lru_cache(maxsize=64)
def _parse(value: str) -> Mapping[str, PoolCount]:
    entries = value.split()
    overrides = {one[1]: _override(one) for one in map(_OVERRIDE.fullmatch, entries) if one}
    return {
        one[1]: _count(one, overrides.get(one[1]))
        for one in map(_COUNT.fullmatch, entries)
        if one and int(one[2]) <= int(one[3])
    }


def _count(entry: re.Match[str], override: Override | None) -> PoolCount:
    fields = _fields(entry[4])
    spec, startups = fields.get("r", ""), fields.get("s", "")
    pairs = re.findall("..", startups) if re.fullmatch("[0-9a-z]*", startups) else []
    peaks = ((int(one[1]), _time(one[2])) for one in _PEAK.finditer(fields.get("p", "")))
    state = State(
        count=int(entry[2]),
        since=_time(fields.get("t", "")),
        kept_until=_time(fields.get("k", "")),
        peaks=tuple(Peak(replicas, until) for replicas, until in peaks if until)[:2],
        override=override,
        spec_replicas=_number(spec.removeprefix("?")),
    )
    found = PoolCount(
        state,
        int(entry[3]),
        has_warm_pool="w" in fields,
        is_unconfirmed=spec.startswith("?"),
        basis=_basis(fields.get("b", "")),
        edit=_edit(fields.get("e", "")),
        uncapped=_number(fields.get("x", "")) or 0,
    )
    return found.with_startups([int(one, 36) * _STARTUP_UNIT for one in pairs])


def _basis(text: str) -> Basis | None:
    found = _BASIS.fullmatch(text)
    return Basis(int(found[1]), found[2]) if found else None


def _edit(text: str) -> Edit | None:
    found = _EDIT.fullmatch(text)
    return Edit(int(found[1]), basis) if found and (basis := _basis(found[2])) else None


def _override(entry: re.Match[str]) -> Override | None:
    fields = _fields(entry[3])
    until = _time(fields.get("u", ""))
    if until is None:
        return None
    owner, reason = (tag_values.unescape(fields.get(letter, "")) for letter in "or")
    earlier = _number(fields.get("c", ""))
    return Override(int(entry[2]), until, owner or "unknown", reason, "m" in fields, earlier)


def _number(text: str) -> int | None:
    return int(text) if re.fullmatch("[0-9]{1,4}", text) else None


def _fields(text: str) -> dict[str, str]:
    return {one[0]: one[1:] for one in text.split(";") if one}


def _time(text: str) -> datetime | None:
    return tag_values.parse_time(text) if re.fullmatch(tag_values.TIME, text) else None


def format_counts(counts: Mapping[str, PoolCount], parts: int = tag_values.MAX_PARTS) -> str:
    """Return the value of ``evenkeel-replicas``. If it would need more than ``parts`` tags, fewer start-up times are kept."""
    text = ""
    for kept in (KEPT_STARTUPS, 10, 5, 0):
        text = " ".join(_entries(key, one, kept) for key, one in counts.items())
        if len(tag_values.split(text)) <= parts:
            break
    return text


def _entries(key: str, one: PoolCount, kept: int) -> str:
    state = one.state
    spec = "" if state.spec_replicas is None else str(state.spec_replicas)
    fields = {
        "r": "?" * one.is_unconfirmed + spec,
        "b": _format_basis(one.basis) if one.basis else "",
        "e": f"{one.edit.left}@{_format_basis(one.edit.basis)}" if one.edit else "",
        "x": one.uncapped,
        "t": tag_values.format_time(state.since) if state.since else "",
        "k": _format_end(state.kept_until) if state.kept_until else "",
        "p": ",".join(f"{peak.replicas}@{_format_end(peak.until)}" for peak in state.peaks),
        "s": "".join(map(_format_startup, one.startups[-kept:] if kept else ())),
    }
    text = f"{key}={one.count}/{one.highest}{';w' * one.has_warm_pool}"
    text += "".join(f";{letter}{value}" for letter, value in fields.items() if value)
    return f"{text} {_format_override(key, state.override)}" if state.override else text


def _format_basis(basis: Basis) -> str:
    return f"{basis.minimum}.{basis.digest}"


def _format_end(moment: datetime) -> str:
    return tag_values.format_time(tag_values.next_minute(moment))


def _format_startup(duration: timedelta) -> str:
    units = min(-(-duration // _STARTUP_UNIT), len(_DIGITS) ** 2 - 1)
    return "".join(_DIGITS[digit] for digit in divmod(units, len(_DIGITS)))


def _format_override(key: str, one: Override) -> str:
    start = f"{key}!{one.replicas}{';m' * one.is_minimum};u{_format_end(one.until)}"
    start += "" if one.earlier is None else f";c{one.earlier}"
    start += f";o{tag_values.escape(one.owner, MAX_OWNER)}"
    reason = tag_values.escape(one.reason, VALUE_LIMIT - len(start) - 2)
    return f"{start};r{reason}" if reason else start


def stored_length(text: str) -> int:
    """Return how many characters a text has in ``evenkeel-replicas``."""
    return len(tag_values.escape(text))
