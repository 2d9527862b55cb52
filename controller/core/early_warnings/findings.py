"""Early warnings as notes of a plan and as conditions. A fleet has these conditions only while they are not false."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.model.conditions import WARNING_TYPES, Condition, ConditionStatus

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import date

RETIRING, IMAGE_MISSING, HEADROOM_LOW, CERTIFICATE_EXPIRING = WARNING_TYPES


@dataclass(frozen=True, slots=True)
class Finding:
    """A warning, with the type and reason of its condition. Without ``is_known``, a check could not be made."""

    condition: str
    reason: str
    message: str
    is_known: bool = True


def unknown(condition: str, what: str) -> Finding:
    """Return that something could not be read. This is no warning, and ends none."""
    return Finding(condition, "NotRead", f"{what} could not be read", is_known=False)


def notes_of(findings: Sequence[Finding]) -> Iterator[str]:
    """Yield the notes for a plan."""
    yield from dict.fromkeys(f"warning: {one.message}" for one in findings if one.is_known)


def conditions_of(findings: Sequence[Finding]) -> Iterator[Condition]:
    """Yield one condition for each type, with the reason of its first warning."""
    for name in dict.fromkeys(one.condition for one in findings):
        own = [one for one in findings if one.condition == name]
        known = [one for one in own if one.is_known]
        status = ConditionStatus.TRUE if known else ConditionStatus.UNKNOWN
        message = ". ".join(dict.fromkeys(one.message for one in known or own))
        yield Condition(name, status, (known or own)[0].reason, message)


def by_date(day: date, today: date, coming: str, past: str) -> str:
    """``retires on 2028-05-01``. The remaining time is left out, or the text would change each day."""
    return f"{past if day < today else coming} on {day.isoformat()}"
