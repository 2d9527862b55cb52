"""The values for the template of the page of rollouts, and for the link to it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.phrases import counted, time_of_day
from controller.core.rollout.rollout_notes import describe
from controller.web.wave_changes import Stage, changes_of, policy_of

if TYPE_CHECKING:
    from datetime import datetime

    from controller.engine.daemon.state_store import StateSnapshot

MAX_CHANGES = 10
MAX_NAMED = 8
"""Fleets of a wave that get a line of their own."""


def page_values(view: StateSnapshot, now: datetime) -> dict[str, object]:
    """Return the values for ``waves.html``."""
    changes = changes_of(view, now)
    return {
        "title": "Rollouts",
        "changes": changes[:MAX_CHANGES],
        "more": len(changes[MAX_CHANGES:]),
        "most": MAX_NAMED,
        "policy": policy_of(view),
        "unseen": sum(one.last_plan_report is None for one in view.fleets),
        "describe": describe,
        "time_of_day": time_of_day,
    }


def summary(view: StateSnapshot, now: datetime) -> str:
    """Say how far the largest change of several fleets is; empty if there is none."""
    found = (one for one in changes_of(view, now) if 1 < len(one.fleets) > one.done)
    change = next(found, None)
    if change is None:
        return ""
    others = (f"{count} {stage}" for stage, count in change.counts if stage is not Stage.DONE)
    done = f"{change.done} of {counted(len(change.fleets), 'fleet')} done"
    return f"{change.parts[0]}: {', '.join((done, *others))}"
