"""The time at which Azure allows the next request, from all formats that 429 answers use."""

from __future__ import annotations

import math
import re
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.azure.http.responses import Fault

DEFAULT_SECONDS = 10.0
"""Delay if Azure gives none."""

LONGEST_SECONDS = 3600.0
"""The longest delay that Azure is known to ask for. Longer ones are considered errors."""

_IN_TEXT = re.compile(r"try again after '(\d+)' seconds", re.IGNORECASE)
_MILLISECONDS = ("retry-after-ms", "x-ms-retry-after-ms")


class _Window(msgspec.Struct, rename="camel"):
    """The JSON text inside ``details[].message`` of a Compute 429."""

    end_time: datetime


def retry_at(headers: Mapping[str, str], fault: Fault, now: datetime) -> datetime:
    """The time before which no request should be sent: the latest one in headers and texts.

    Requests before the end of Compute's window extend it, so its end counts even if ``Retry-After`` is earlier.
    """
    delays = [
        _header_seconds(headers, now),
        *(_window_seconds(level.message, now) for level in fault.levels),
        *(float(match[1]) for match in _IN_TEXT.finditer(fault.text)),
    ]
    seconds = max((each for each in delays if each is not None), default=DEFAULT_SECONDS)
    return now + timedelta(seconds=min(max(seconds, 1.0), LONGEST_SECONDS))


def _header_seconds(headers: Mapping[str, str], now: datetime) -> float | None:
    for name in _MILLISECONDS:
        milliseconds = _number(headers.get(name, ""))
        if milliseconds is not None:
            return milliseconds / 1000
    text = headers.get("retry-after", "").strip()
    seconds = _number(text)
    return seconds if seconds is not None else _date_seconds(text, now)


def _number(text: str) -> float | None:
    try:
        number = float(text)
    except ValueError:
        return None
    return None if math.isnan(number) else number


def parse_date(text: str) -> datetime | None:
    """Parse the value of a header such as ``Date``; None if it is not a date."""
    try:
        moment = parsedate_to_datetime(text)
    except ValueError:
        return None
    return moment if moment.tzinfo else moment.replace(tzinfo=UTC)


def _date_seconds(text: str, now: datetime) -> float | None:
    moment = parse_date(text)
    return None if moment is None else (moment - now).total_seconds()


def _window_seconds(message: str, now: datetime) -> float | None:
    try:
        window = msgspec.json.decode(message, type=_Window)
    except msgspec.MsgspecError:
        return None
    end = window.end_time if window.end_time.tzinfo else window.end_time.replace(tzinfo=UTC)
    return (end - now).total_seconds()
