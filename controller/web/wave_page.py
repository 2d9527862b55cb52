"""The values for the template of the page of rollouts, and for the link to it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.phrases import counted, time_of_day
from controller.core.model.waves import Policy
from controller.web.wave_changes import Stage, changes_in, changes_of, policy_of

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.engine.daemon.state_store import StateSnapshot
    from controller.web.other_replicas import Elsewhere
    from controller.web.wave_changes import FleetChange

MAX_CHANGES = 10
MAX_NAMED = 8
"""Fleets of a wave that get a line of their own."""


def page_values(
    view: StateSnapshot, now: datetime, elsewhere: Elsewhere, policy: Policy | None
) -> dict[str, object]:
    """Return the values for ``waves.html``. Without a ``policy``, that of the passes is used."""
    policy = policy or policy_of(view)
    changes = changes_of(_all_changes(view, elsewhere), policy, now)
    has_plan = {one.key: one.last_plan_report is not None for one in view.fleets}
    has_plan |= {key: one.has_plan for key, one in elsewhere.summaries.items()}
    return {
        "title": "Rollouts",
        "changes": changes[:MAX_CHANGES],
        "more": len(changes[MAX_CHANGES:]),
        "most": MAX_NAMED,
        "policy": policy,
        "unseen": len(has_plan) - sum(has_plan.values()),
        "time_of_day": time_of_day,
    }


def _all_changes(view: StateSnapshot, elsewhere: Elsewhere) -> Iterator[FleetChange]:
    for state in view.fleets:
        other = elsewhere.summaries.get(state.key)
        yield from other.changes if other else changes_in(state)


def summary(view: StateSnapshot, now: datetime, elsewhere: Elsewhere) -> str:
    """Say how far the largest change of several fleets is; empty if there is none."""
    changes = changes_of(_all_changes(view, elsewhere), Policy(), now)
    found = (one for one in changes if 1 < len(one.fleets) > one.done)
    change = next(found, None)
    if change is None:
        return ""
    others = (f"{count} {stage}" for stage, count in change.counts if stage is not Stage.DONE)
    done = f"{change.done} of {counted(len(change.fleets), 'fleet')} done"
    return f"{change.parts[0]}: {', '.join((done, *others))}"
