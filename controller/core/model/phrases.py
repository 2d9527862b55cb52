"""Short phrases that several reports share."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.reasons import Prevented, Reason
from controller.core.model.steps import (
    Create,
    EnsureSet,
    Install,
    MarkSet,
    Operate,
    Sweep,
    Tag,
    Traffic,
)

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from controller.core.model.steps import Plan

_SHOWN = 3


def counted(number: int, word: str) -> str:
    """``1 VM``, ``2 VMs``."""
    return f"{number} {word}" if number == 1 else f"{number} {word}s"


def some(names: Sequence[str]) -> str:
    """The first names and the number of others."""
    if len(names) <= _SHOWN:
        return ", ".join(names)
    return f"{', '.join(names[:_SHOWN])} and {len(names) - _SHOWN} more"


def time_of_day(moment: datetime, now: datetime | None) -> str:
    """``14:05 UTC``, with the date unless that is known to be today."""
    day = "" if now and moment.date() == now.date() else f"{moment:%Y-%m-%d} "
    return f"{day}{moment:%H:%M} UTC"


def until_approved(plan: Plan) -> str:
    """Say what happens before a plan is approved. Some VMs are deleted without approval, such as failed creations."""
    held = {victim.instance for step in plan.held for victim in step.victims}
    others = [name for name in plan.victims if name not in held]
    # The next passes delete these, also without approval.
    others += [
        one.instance for one in plan.blocked if one.instance and one.reason is Prevented.MAX_DELETE
    ]
    if not others:
        return "no VM is deleted until then"
    return f"until then only {some(others)} {'is' if len(others) == 1 else 'are'} deleted"


def planned_changes(plan: Plan) -> str:
    """``2 VMs to create, 6 to delete``: the changes that the next pass makes; empty if there are none."""
    held = {victim.instance for step in plan.held for victim in step.victims}
    # Copies of records change as little as the records themselves.
    steps = [step for step in plan.steps if step.reason is not Reason.RECORD_COPIED]
    rest = [step for step in steps if type(step) is not Create]
    changed = {step.instance for step in rest if isinstance(step, (Tag, Install, Operate, Traffic))}
    changed |= {step.instance for step in plan.lock_changes} - set(plan.victims)
    counts = (
        (len(steps) - len(rest), "to create"),
        (len(set(plan.victims) - held), "to delete"),
        (len(changed) + len(plan.migrations), "to change"),
    )
    found = [(count, words) for count, words in counts if count]
    if found:
        (count, words), *others = found
        return ", ".join(
            [f"{counted(count, 'VM')} {words}", *(f"{n} {what}" for n, what in others)]
        )
    if slots := {step.slot for step in plan.preparations}:
        return f"{counted(len(slots), 'slot')} to prepare"
    if any(isinstance(step, Sweep) for step in plan.steps):
        return f"{counted(len(plan.sweeps), 'orphaned resource')} to clean up"
    if any(isinstance(step, EnsureSet) for step in plan.steps):
        return "the scale set is to be created"
    if any(isinstance(step, MarkSet) for step in plan.steps):
        return "the deletion mark of the scale set is to be changed"
    return "the scale set is to be deleted" if set(steps) - set(plan.held) else ""


def of_pool(pool: str, text: str) -> str:
    """Return a text that names its pool, if the fleet has pools."""
    return f"pool {pool}: {text}" if pool else text


def paused_by(person: str, reason: str) -> str:
    """``paused by ana: errors``, on one line. Backticks are replaced, because in messages they mark commands."""
    text = f"paused{f' by {person}' * bool(person)}{f': {reason}' * bool(reason)}"
    return " ".join(text.replace("`", "'").split())
