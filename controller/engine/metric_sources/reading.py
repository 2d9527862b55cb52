"""What a source of a metric returns, and the JSON document of files and programs."""

from __future__ import annotations

import json
import math
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Protocol, runtime_checkable

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.metric_samples import Sample

MAX_BYTES = 1024 * 1024
"""The largest file, output or response. The values of 1,000 members need a tenth of it."""

MEMBERS = "members"
"""The key of the values of members in a document."""


class MetricError(Exception):
    """A metric could not be read. The message says why, without secrets."""


class NoDataError(MetricError):
    """The source has answered, but has no value, as for a fleet without VMs."""


@dataclass(frozen=True, slots=True)
class Reading:
    """The newest data of a source: one ``value``, or ``by_label`` those of members. ``at`` is when it was measured."""

    at: datetime
    value: float = math.nan
    by_label: Mapping[str, float] = field(default_factory=dict)


class MetricSource(Protocol):
    """One metric of one fleet."""

    async def read(self, now: datetime) -> Reading:
        """Return the newest data. Raises ``MetricError``."""
        ...


@runtime_checkable
class HistorySource(Protocol):
    """A source that knows its past."""

    async def history(self, start: datetime, end: datetime) -> list[Sample]:
        """Return the total of each minute that has one, with the number of members whose values it adds. Raises ``MetricError``."""
        ...


def parse_document(content: bytes, at: datetime, origin: str, *, per_member: bool) -> Reading:
    """Parse a number, or an object with ``value`` or ``members``; its ``time`` replaces ``at``. Raises ``MetricError``.

    Errors do not quote the content, because the path or the program may be a wrong one with secrets.
    """
    if len(content) > MAX_BYTES:
        raise MetricError(f"{origin} has more than {MAX_BYTES // 1024**2} MiB")
    form = '{"members": {"VM": 12.5}}' if per_member else 'a number or {"value": 12.5}'
    try:
        document = json.loads(content, parse_int=float)
    except (ValueError, RecursionError) as error:
        what = "is not JSON" if content.strip() else "is empty"
        if isinstance(error, json.JSONDecodeError) and content.strip():
            what += f" at line {error.lineno}, column {error.colno}"
        raise MetricError(f"{origin} is malformed: it {what}; expected {form}") from None
    fields = document if isinstance(document, dict) else {"value": document}
    if "time" in fields:
        at = _time(fields["time"], origin)
    found = fields.get(MEMBERS if per_member else "value")
    if per_member and isinstance(found, dict):
        numbers = {name: value for name, value in found.items() if isinstance(value, float)}
        # A VM without a value has null. Anything else in place of all numbers is a mistake of the writer.
        if numbers or all(value is None for value in found.values()):
            return Reading(at, by_label=numbers)
    if not per_member and isinstance(found, float):
        return Reading(at, found)
    raise MetricError(f"{origin} is malformed: it is not in the expected form: {form}")


def _time(value: object, origin: str) -> datetime:
    try:
        if isinstance(value, float):
            return datetime.fromtimestamp(value, UTC)
        if isinstance(value, str) and (found := datetime.fromisoformat(value)).tzinfo:
            return found.astimezone(UTC)
    except ValueError, OverflowError, OSError:
        pass
    raise MetricError(
        f"{origin} is malformed: `time` must be seconds since 1970, or a time such as 2026-11-21T12:00:00Z"
    )
