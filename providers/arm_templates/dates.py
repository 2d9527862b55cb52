"""Template functions for dates, with the format strings of .NET's invariant culture."""

from __future__ import annotations

import calendar
import re
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from providers.arm_templates.values import integer, text

if TYPE_CHECKING:
    from collections.abc import Callable

COMPACT = "yyyyMMddTHHmmssZ"
_ISO = "yyyy-MM-ddTHH:mm:ssZ"
_STANDARD = {
    "d": "MM/dd/yyyy",
    "D": "dddd, dd MMMM yyyy",
    "f": "dddd, dd MMMM yyyy HH:mm",
    "g": "MM/dd/yyyy HH:mm",
    "G": "MM/dd/yyyy HH:mm:ss",
    "s": "yyyy-MM-ddTHH:mm:ss",
    "t": "HH:mm",
    "T": "HH:mm:ss",
    "u": "yyyy-MM-dd HH:mm:ssZ",
    **dict.fromkeys("FU", "dddd, dd MMMM yyyy HH:mm:ss"),
    **dict.fromkeys("mM", "MMMM dd"),
    **dict.fromkeys("oO", "yyyy-MM-ddTHH:mm:ss.fffffffZ"),
    **dict.fromkeys("rR", "ddd, dd MMM yyyy HH:mm:ss 'GMT'"),
    **dict.fromkeys("yY", "yyyy MMMM"),
}
_FORMS = (
    (r"\d{8}T\d{6}Z", COMPACT),
    (r"[\d-]{10} [\d:]{8}Z", "u"),
    (r"[\d-]{10}T[\d:]{8}", "s"),
    (r"[\d-]{10}T[\d:]{8}\.\d+Z", "o"),
    (r"[\d-]{10}", "yyyy-MM-dd"),
)
_FIELD = re.compile(r"""([yMdHhmsfFtzK])\1*|'[^']*'|"[^"]*"|\\.|%""")
_DURATION = re.compile(
    r"(-?)P(?=.)(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)W)?(?:(\d+)D)?"
    r"(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?"
)
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def formatted(moment: datetime, form: str) -> str:
    """Format a time in UTC with a standard or custom format string."""
    if len(form) == 1 and form not in _STANDARD:
        raise ValueError(f"'{form}' is not a date format")
    return _FIELD.sub(lambda found: _field(moment, found[0]), _STANDARD.get(form, form))


def _field(moment: datetime, field: str) -> str:
    letter, width = field[0], len(field)
    if letter in "Md" and width > 2:
        name = moment.strftime("%B" if letter == "M" else "%A")
        return name[:3] if width == 3 else name
    numbers = {
        "y": moment.year if width > 2 else moment.year % 100,
        "M": moment.month,
        "d": moment.day,
        "H": moment.hour,
        "h": moment.hour % 12 or 12,
        "m": moment.minute,
        "s": moment.second,
    }
    if letter in numbers:
        return str(numbers[letter]).zfill(width if letter == "y" else min(width, 2))
    fraction = f"{moment.microsecond:06d}0"[:width]
    return {
        "f": fraction,
        "F": fraction.rstrip("0"),
        "t": ("AM" if moment.hour < 12 else "PM")[:width],
        "z": "+00:00" if width > 2 else "+" + "0" * width,
        "K": "Z",
        "\\": field[1:],
    }.get(letter, field[1:-1])


def _parsed(value: object) -> datetime:
    american = re.fullmatch(r"(\d\d)/(\d\d)/(\d{4})(.*)", text(value))
    moment = datetime.fromisoformat(american.expand(r"\3-\1-\2\4") if american else text(value))
    return moment.astimezone(UTC) if moment.tzinfo else moment.replace(tzinfo=UTC)


def _add(base: object, duration: object, form: object = None) -> str:
    found = _DURATION.fullmatch(text(duration))
    if found is None:
        raise ValueError(f"'{duration}' is not an ISO 8601 duration")
    sign = -1 if found[1] else 1
    years, months, weeks, days, hours, minutes, seconds = (
        sign * float(part or 0) for part in found.groups()[1:]
    )
    moment = _parsed(base)
    year, month = divmod(moment.year * 12 + moment.month - 1 + int(years * 12 + months), 12)
    day = min(moment.day, calendar.monthrange(year, month + 1)[1])
    moment = moment.replace(year=year, month=month + 1, day=day) + timedelta(
        weeks=weeks, days=days, hours=hours, minutes=minutes, seconds=seconds
    )
    # The reference: without a format, that of the base value is used.
    usual = next((one for pattern, one in _FORMS if re.fullmatch(pattern, text(base))), _ISO)
    return formatted(moment, usual if form is None else text(form))


FUNCTIONS: dict[str, Callable[..., object]] = {
    "dateTimeAdd": _add,
    "dateTimeFromEpoch": lambda value: formatted(_EPOCH + timedelta(seconds=integer(value)), _ISO),
    "dateTimeToEpoch": lambda value: int(_parsed(value).timestamp()),
}
