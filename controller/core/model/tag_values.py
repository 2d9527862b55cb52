"""Long values and times in the tags of a scale set.

A list that does not fit into one tag continues in ``NAME-2``, ``NAME-3`` and ``NAME-4``. Times are minutes since 1970 in
base 36, which takes five characters.
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import TYPE_CHECKING

from controller.core.model.tags import FLEET, VALUE_LIMIT

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.observed import Observed

MAX_PARTS = 4
TIME = "[0-9a-z]{5}"
"""The pattern of a time."""

_DIGITS = "0123456789abcdefghijklmnopqrstuvwxyz"
_SPECIAL = re.compile(r"[\x00-\x1f\x7f%+;\ud800-\udfff\U00010000-\U0010ffff]|[^\S ]")
_ESCAPED = re.compile(r"(?:%[0-9A-F]{2})+")
_CLOCK_DIFFERENCE = timedelta(minutes=6)


def read(observed: Observed, name: str) -> str:
    """Return the value of a tag of the scale set with its continuations; empty without the tag."""
    return joined(observed.scale_set.tags, name) if observed.scale_set else ""


def may_be_lost(observed: Observed) -> bool:
    """Whether the scale set lacks tags that it must have had. Adoption gives it only the name of the fleet."""
    if observed.serials is not None or not observed.managed:
        return False
    has_name = bool(read(observed, FLEET))
    return not (has_name and all(member.adopted for member in observed.managed))


def joined(tags: Mapping[str, str], name: str) -> str:
    """Return the value of a tag with its continuations."""
    return " ".join(filter(None, map(tags.get, _names(name))))


def with_value(tags: Mapping[str, str], name: str, value: str) -> dict[str, str]:
    """Return the tags with another value of a list. An empty one removes the tag."""
    names = _names(name)
    others = {one: text for one, text in tags.items() if one not in names}
    return others | dict(zip(names, split(value), strict=False))


def split(value: str) -> list[str]:
    """Split a list between its entries into values that fit into a tag."""
    parts: list[str] = []
    for entry in value.split():
        if parts and len(parts[-1]) + 1 + len(entry) <= VALUE_LIMIT:
            parts[-1] += f" {entry}"
        else:
            parts.append(entry)
    return parts


def format_time(moment: datetime) -> str:
    """Format the minute of a time."""
    minutes, text = int(moment.timestamp()) // 60, ""
    for _ in range(5):
        minutes, digit = divmod(minutes, len(_DIGITS))
        text = _DIGITS[digit] + text
    return text


def format_start(moment: datetime) -> str:
    """Format a time with which a duration starts: rounded up."""
    return format_time(next_minute(moment))


def parse_time(text: str | None) -> datetime | None:
    """Parse a text that matches ``TIME``."""
    return datetime.fromtimestamp(int(text, 36) * 60, tz=UTC) if text else None


def next_minute(now: datetime) -> datetime:
    """Round a time up to what a tag can store, so that no duration that starts with it is too short."""
    whole = now.replace(second=0, microsecond=0)
    return whole if whole == now else whole + timedelta(minutes=1)


def key_of_time(subject: str, moment: datetime) -> str:
    """Identify a stored time in ``Memory.exact_times``."""
    return f"{subject} {format_time(moment)}"


def exact(observed: Observed, subject: str, moment: datetime | None) -> datetime | None:
    """Return a stored time to the second, if this process has seen it stored within its minute."""
    if moment is None or not observed.exact_times:
        return moment
    seen = dict(observed.exact_times).get(key_of_time(subject, moment))
    return seen if seen and next_minute(seen) == moment else moment


def not_later(moment: datetime | None, now: datetime) -> datetime | None:
    """Return a stored time, or the present one if a wrong clock has written a time in the future."""
    return next_minute(now) if moment and moment > now + _CLOCK_DIFFERENCE else moment


def escape(text: str, limit: int | None = None) -> str:
    """Write a text without spaces and semicolons, shortened to ``limit`` characters."""
    if limit is not None:
        text = text[:limit]
        while len(escape(text)) > limit:
            text = text[:-1]
    escaped = _SPECIAL.sub(
        lambda one: "".join(f"%{byte:02X}" for byte in one[0].encode(errors="replace")), text
    )
    return escaped.replace(" ", "+")


def unescape(text: str) -> str:
    """Read what ``escape`` has written."""
    return _ESCAPED.sub(
        lambda one: bytes.fromhex(one[0].replace("%", "")).decode(errors="replace"),
        text.replace("+", " "),
    )


@cache
def _names(name: str) -> tuple[str, ...]:
    return (name, *(f"{name}-{number}" for number in range(2, MAX_PARTS + 1)))
