"""Maintenance windows: days, times of day, dates and time zones."""

import re
from datetime import UTC, datetime, time, timedelta, tzinfo
from difflib import get_close_matches
from functools import cache
from typing import Annotated
from zoneinfo import ZoneInfo, available_timezones

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema

from controller.spec.error_codes import Code
from controller.spec.model.base import ListOf, NonEmptyListOf, SpecModel, field_error

DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
END_OF_DAY = "24:00"
_DAY_NAMES = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_DAY_GROUPS = {"weekdays": "mon-fri", "weekend": "sat-sun", "weekends": "sat-sun"}

_CLOCK = re.compile(r"(\d{1,2}):(\d{2})(?::00)?", re.ASCII)
_DATE = re.compile(r"(\d{4}-\d{2}-\d{2})(?:[Tt ](\d{1,2}:\d{2})(?::00)?)?", re.ASCII)
_WITH_OFFSET = re.compile(r".*:\d\d ?(?:[Zz]|[A-Z]{3,4}|[+-]\d\d(?::?\d\d)?)", re.ASCII)
_OTHER_CLOCK = re.compile(r"(\d{1,2})(?:[:.h]?(\d{2}))? ?(am|pm|h)?", re.ASCII)
_YEARS = range(2000, 3000)

_ZONE = re.compile(r"[A-Z][\w+-]{1,30}(?:/[A-Z][\w+-]{0,30}){0,2}", re.ASCII)
"""Names in the time zone database. Other files beside it, such as ``localtime``, differ between hosts."""
_MISLEADING_ZONES = {"est": "America/New_York", "mst": "America/Denver", "factory": "UTC"}
"""In the database, ``EST`` and ``MST`` have no daylight saving time, which few people intend."""
_ABBREVIATIONS = _MISLEADING_ZONES | {
    "edt": "America/New_York",
    "pst": "America/Los_Angeles",
    "pdt": "America/Los_Angeles",
    "cest": "Europe/Berlin",
    "bst": "Europe/London",
    "jst": "Asia/Tokyo",
    "z": "UTC",
}


def _find_day(text: str) -> str | None:
    start = text.strip().lower()
    named = zip(DAYS, _DAY_NAMES, strict=True)
    return next((day for day, name in named if len(start) > 1 and name.startswith(start)), None)


def _listed_days(text: str) -> list[str]:
    """Return the days that a text such as ``Mon-Fri`` or ``Sat, Sun`` stands for; empty if that is not clear."""
    text = _DAY_GROUPS.get(text.lower(), text)
    ends = re.split(r" ?(?:-|\.\.) ?| to ", text)
    parts = ends if len(ends) == 2 else re.split(r"[, ]+", text)
    days = [day for part in parts if (day := _find_day(part))]
    if len(days) < len(parts):
        return []
    if len(ends) != 2:
        return days
    first, last = (DAYS.index(day) for day in days)
    return [DAYS[(first + step) % 7] for step in range((last - first) % 7 + 1)]


def _day_hint(text: str) -> str:
    if days := _listed_days(text):
        return f"write `days: [{', '.join(days)}]`"
    close = get_close_matches(text.lower(), _DAY_NAMES, n=1, cutoff=0.75)
    if close:
        return f"did you mean `{_find_day(close[0])}`?"
    return f"list some of {', '.join(DAYS)}; without `days`, it applies every day"


def _check_day(text: str) -> str:
    day = _find_day(text)
    if day is None:
        raise field_error(Code.WINDOW, f"`{text}` is not a day of the week", _day_hint(text))
    return day


def _check_days(value: object) -> object:
    if isinstance(value, str):
        raise field_error(Code.WRONG_TYPE, "`days` must be a list", _day_hint(value))
    return value


def is_date(text: str) -> bool:
    """Whether a valid ``from`` or ``until`` has a date, and is not only a time of day."""
    return "-" in text


def time_of_day(text: str) -> time:
    """Return the time of a valid ``from`` or ``until`` without a date. ``24:00`` is midnight."""
    return time(0) if text == END_OF_DAY else time.fromisoformat(text)


def local_time(text: str, *, is_end: bool) -> datetime:
    """Return the time, without a zone, of a valid ``from`` or ``until`` with a date. A date includes its whole day."""
    date, _, clock = text.partition("T")
    clock = clock or (END_OF_DAY if is_end else "00:00")
    day = datetime.fromisoformat(date) + timedelta(days=clock == END_OF_DAY)
    return datetime.combine(day, time_of_day(clock))


def read_clock(text: str) -> str | None:
    """Return a time of day as ``HH:MM``; None if the text is not one."""
    found = _CLOCK.fullmatch(text)
    clock = f"{found[1]:0>2}:{found[2]}" if found else None
    return clock if clock and clock <= END_OF_DAY and clock[3] < "6" else None


def read_date(text: str) -> str | None:
    """Return a date, with or without a time of day, in ISO format; None if the text is not one."""
    found = _DATE.fullmatch(text)
    if found is None or int(text[:4]) not in _YEARS:
        return None
    try:
        datetime.fromisoformat(found[1])
    except ValueError:
        return None
    if found[2] is None:
        return found[1]
    clock = read_clock(found[2])
    return clock and f"{found[1]}T{clock}"


def suggest_clock(text: str) -> str:
    """Return how to correct a text that is almost a time of day; empty if it is not."""
    if _WITH_OFFSET.fullmatch(text):
        return "write the time without an offset, and set `timeZone`"
    if found := _OTHER_CLOCK.fullmatch(text.lower()):
        hour = int(found[1])
        if found[3] in {"am", "pm"}:
            hour = hour % 12 + (12 if found[3] == "pm" else 0)
        # Tools that use YAML 1.1 rewrite 22:00 as 1320, so digits alone have two meanings.
        if (len(text) < 3 or not text.isdigit()) and (
            clock := read_clock(f"{hour}:{found[2] or '00'}")
        ):
            return f'did you mean `"{clock}"`?'
    return ""


def _time_hint(text: str) -> str:
    forms = 'write a time like `"22:00"`, a date like `2026-12-20`, or both: `2026-12-20T22:00`'
    return suggest_clock(text) or forms


def _check_time(text: str) -> str:
    value = read_clock(text.strip()) or read_date(text.strip())
    if value is None:
        raise field_error(Code.WINDOW, f"`{text}` is not a valid time or date", _time_hint(text))
    return value


def time_zone(name: str) -> tzinfo:
    """Return the time zone of a valid ``timeZone``."""
    if name == "UTC":
        return UTC
    return ZoneInfo(name)


@cache
def _zones() -> dict[str, str]:
    """Return the names of all time zones by their lower case. This reads hundreds of files."""
    names = (name for name in sorted(available_timezones()) if _ZONE.fullmatch(name))
    return {name.lower(): name for name in names if name.lower() not in _MISLEADING_ZONES}


def _is_zone(name: str) -> bool:
    if not _ZONE.fullmatch(name) or name.lower() in _MISLEADING_ZONES:
        return False
    try:
        time_zone(name)
    except KeyError, ValueError, OSError:
        return False
    return True


def _zone_hint(folded: str) -> str:
    if folded in _ABBREVIATIONS:
        return f"did you mean `{_ABBREVIATIONS[folded]}`?"
    zones = _zones()
    places = {key.rpartition("/")[2]: name for key, name in zones.items() if "/" in key}
    close = get_close_matches(folded.rpartition("/")[2], places, n=1, cutoff=0.8)
    # The sign of `Etc/GMT+1` is the opposite of what people expect, so offsets get no suggestion.
    if close and not any(letter.isdigit() for letter in folded):
        return f"did you mean `{places[close[0]]}`?"
    return "write `UTC`, or a name from the IANA time zone database, such as `Europe/Berlin`"


def _check_zone(name: str) -> str:
    if _is_zone(name):
        return name
    folded = name.strip().lower().replace(" ", "_")[:100]
    if folded in _zones():
        return _zones()[folded]
    message = f"`{name}` is not the name of a time zone"
    if folded in {"est", "mst"}:
        message = f"`{name}` does not say whether daylight saving time applies"
    raise field_error(Code.WINDOW, message, _zone_hint(folded))


Day = Annotated[
    str, AfterValidator(_check_day), WithJsonSchema({"type": "string", "enum": list(DAYS)})
]
Days = Annotated[NonEmptyListOf[Day], BeforeValidator(_check_days)]
TimeZone = Annotated[str, AfterValidator(_check_zone)]
TimeOrDate = Annotated[str, AfterValidator(_check_time)]


class Window(SpecModel):
    """A time of day on some days of the week, or the time between two dates."""

    days: Days | None = None
    """Days on which the window starts. Absent: every day. Not with dates."""
    start: TimeOrDate | None = Field(default=None, alias="from")
    """Start: a time such as `"22:00"`, a date such as `2026-12-20`, or both, `2026-12-20T22:00`. With `days` and without `from` and `until`, the window is the whole day."""
    until: TimeOrDate | None = None
    """End. A time that is not after `from` is on the next day. A date includes the whole day."""
    time_zone: TimeZone = "UTC"
    """Name from the IANA time zone database, such as `Europe/Berlin`."""


class Windows(SpecModel):
    """When VMs that serve may be replaced or restarted."""

    allow: NonEmptyListOf[Window] | None = None
    """Times at which it is allowed. Windows that overlap or follow each other count as one. Absent: always."""
    deny: ListOf[Window] = ()
    """Times at which it is not allowed, even within `allow`."""
