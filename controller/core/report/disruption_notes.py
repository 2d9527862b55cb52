"""Sentences about VMs that are replaced, drained or restarted, and about what that waits for."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.disruptions import Stage
from controller.core.model.phase import Answer
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.tags import REPLACES
from controller.core.records.marks import without_traffic
from controller.core.report.phrases import some, time_of_day
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.disruptions import Disruption

PROGRESS_DEADLINE = timedelta(minutes=10)
"""How long VMs may take to become ready when there is nothing to change, as in a Deployment of Kubernetes."""

_DONE_TO = {
    Action.REPLACE: "replaced",
    Action.RESTART: "restarted",
    Action.REDEPLOY: "redeployed",
    Action.PERFORM_MAINTENANCE: "moved to a maintained host",
    Action.INSTALL_PATCHES: "patched",
    Action.UPDATE: "updated in place",
    Action.REIMAGE: "reimaged",
    Action.START: "started",
    Action.STOP: "stopped",
    Action.DEALLOCATE: "deallocated",
    Action.DRAIN: "drained",
}
_SCALE_IN = frozenset({Reason.SCALE_IN, Reason.POOL_REMOVED})
_REPAIRS = frozenset({Reason.UNHEALTHY, Reason.STOPPED})


def done_to(one: Disruption) -> str:
    """Return what happens to a VM, as the word after "is": ``replaced``, ``restarted``."""
    return "deleted" if one.reason in _SCALE_IN else _DONE_TO[one.action]


def describe(one: Disruption, now: datetime | None, *, plural: bool = False) -> str:
    """Say what happens to a VM and what that waits for, without its name: ``is being replaced; ...``."""
    verb, waits = "are" if plural else "is", _waits(one, now)
    if one.stage is Stage.RESTORING:
        return f"{verb} being put back into service{waits}"
    if one.stage is Stage.RESTING:
        is_asked = one.reason is Reason.ASKED
        return (
            f"{verb} {done_to(one)}{waits}"
            if is_asked
            else f"{'were' if plural else 'was'} {done_to(one)}{waits}"
        )
    if one.stage is Stage.DRAINING and one.action is not Action.DRAIN:
        return f"{verb} being drained, to be {done_to(one)}{waits}"
    if one.stage is not Stage.PENDING:
        is_next = one.stage is Stage.MARKED and one.action is not Action.REPLACE
        return f"{verb} {'next to be' if is_next else 'being'} {done_to(one)}{waits}"
    if one.reason in _REPAIRS:
        return _repair(one, now, plural=plural)
    return f"{verb} {done_to(one)} later ({one.reason}){waits}"


def _waits(one: Disruption, now: datetime | None) -> str:
    if one.waits is None:
        return ""
    until = one.waits.until
    return f"; {one.waits.detail}" + (
        f", until {time_of_day(until, now)}" if until and (now is None or until > now) else ""
    )


def _repair(one: Disruption, now: datetime | None, *, plural: bool) -> str:
    verb, subject = ("are", "they") if plural else ("is", "it")
    state = f"{verb} stopped" if one.reason is Reason.STOPPED else f"{verb} unhealthy"
    if one.waits and one.waits.reason is Prevented.GRACE_PERIOD and one.waits.until:
        recovers, when = "recover" if plural else "recovers", time_of_day(one.waits.until, now)
        when = f", starting at {when}" if plural else f" at {when}"
        return f"{state}; unless {subject} {recovers}, {subject} {verb} {done_to(one)}{when}"
    return f"{state}, and {verb} {done_to(one)} later{_waits(one, now)}"


def notes(context: PlanningContext, draft: PlanDraft) -> Iterator[str]:
    """Describe the VMs that wait, those with the same reasons together. A rollout has one note for all its later VMs."""
    blocked = {one.instance for one in draft.blocked}
    groups: dict[tuple[object, ...], list[Disruption]] = {}
    for one in draft.disruptions:
        is_later = one.stage is Stage.PENDING and one.reason is Reason.DRIFTED
        if one.waits and not is_later and one.instance not in blocked:
            key = (one.stage, one.reason, one.action, one.waits.reason, one.waits.detail)
            groups.setdefault(key, []).append(one)
    for group in groups.values():
        first = min(group, key=lambda one: (one.waits and one.waits.until) or context.now)
        names = sorted(one.instance for one in group)
        yield f"{some(names)} {describe(first, context.now, plural=len(group) > 1)}"
    if others := sorted(without_traffic(context.observed) - context.marks.keys()):
        yield f"a load balancer sends no connections to {some(others)}, which Evenkeel has not drained"


def find_broken_successors(context: PlanningContext, draft: PlanDraft) -> tuple[str, ...]:
    """Return new VMs that have not served for long, and that keep the VMs which they should replace."""
    kept = {
        one.instance
        for one in draft.disruptions
        if one.stage is Stage.MARKED and one.waits and one.reason is not Reason.DRIFTED
    }
    if not kept or draft.steps or context.by_phase.creating or context.by_phase.deleting:
        return ()
    handled = {one.instance for one in draft.disruptions if not one.needs_person}
    long_ago = context.now - PROGRESS_DEADLINE
    return tuple(
        one.name
        for one in context.by_phase.staying
        if one.instance.tags.get(REPLACES) in kept
        and one.name not in handled
        and context.health[one.name] is not Answer.YES
        and (one.instance.created_at or long_ago) <= long_ago
    )
