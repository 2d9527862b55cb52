"""The tag ``evenkeel-hold`` of a VM: its text, and whose hold it would replace."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.tags import HOLD, VALUE_LIMIT, parse_hold
from controller.formats.text import time_text

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.observed import Member
    from controller.spec.values import Hold


def hold_text(hold: Hold) -> str:
    """Return the value of ``evenkeel-hold``."""
    fields = {
        "owner": hold.owner,
        "until": time_text(hold.until) if hold.until else None,
        "reason": hold.reason,
    }
    return ";".join(f"{name}={text}" for name, text in fields.items() if text)


def hold_problem(hold: Hold, owner: str, reason: str) -> str | None:
    """Return why ``evenkeel-hold`` does not fit or would be read as another hold. ``owner`` and ``reason`` name these inputs."""
    value = hold_text(hold)
    if not value.isprintable():
        return f"{owner} and {reason} must be one line without control characters"
    if parse_hold(value) != hold:
        return f"{owner} must not be blank, and neither it nor {reason} may contain ;owner=, ;until= or ;reason="
    if len(value) > VALUE_LIMIT:
        return f"a tag has at most {VALUE_LIMIT} characters: shorten {owner} or {reason} by {len(value) - VALUE_LIMIT}"
    return None


def hold_tags(member: Member, hold: Hold | None) -> dict[str, str | None]:
    """Return the change of a VM's tags that sets or removes its hold."""
    # The tag ``evenkeel-hold`` of a VM has the letter case in which a person first wrote it.
    name = next((one for one in member.instance.tags if one.lower() == HOLD), HOLD)
    return {name: hold_text(hold) if hold else None}


def held_by_other(member: Member, owner: str, now: datetime) -> str | None:
    """Say whose hold on a VM is in force; None if there is none, or it is that of ``owner``."""
    hold = member.hold
    if hold is None or hold.owner == owner or (hold.until is not None and hold.until <= now):
        return None
    return f"{member.name} is held by {hold.owner}{': ' * bool(hold.reason)}{hold.reason}"
