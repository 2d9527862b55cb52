"""The condition ``Stalled``: the first of all reasons for which a fleet makes no progress without a person."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.model.conditions import OBSERVE_ONLY, ROLLED_BACK, Condition, ConditionStatus
from controller.core.model.events import EventReason
from controller.core.model.reasons import REFUSED, SELF_ENDING, Prevented
from controller.core.protection.limits import is_observe_only
from controller.core.rollout import rollout_notes
from controller.core.status.lasting_waits import awaits_job, goes_on, replaced_later
from controller.core.status.spec_match import (
    APPROVAL_NEEDED,
    DRAINED,
    INSTANCES_NEED_PERSON,
    UNHEALTHY,
    is_moving,
    keeps_changing,
)
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.model.disruptions import PoolRollout
    from controller.core.model.reasons import Blocked
    from controller.core.model.steps import Plan
    from controller.core.status.spec_match import Mismatch
    from controller.spec.values import Fleet

_PASSING = SELF_ENDING | {
    Prevented.AVAILABILITY,
    Prevented.QUORUM,
    Prevented.PROMISE,
    Prevented.MAX_DELETE,
    Prevented.NOT_ADMITTED,
    Prevented.IN_PROGRESS,
}
"""Obstacles that may end without a person, at an unknown time. ``lasting_waits`` finds those that do not."""

_LACK_OF_ROOM = frozenset(
    {
        Prevented.QUOTA,
        Prevented.SUBNET_FULL,
        Prevented.NO_NAT_PORT,
        Prevented.SET_LIMIT,
        Prevented.DOMAIN_CAP,
        Prevented.SPREAD,
        Prevented.COST_LIMIT,
        Prevented.OVERSHOOT,
    }
)
"""Obstacles that may end when another VM of the fleet is gone or serves."""

_BROKEN_VMS = frozenset(
    {
        *INSTANCES_NEED_PERSON,
        UNHEALTHY,
        Prevented.NOT_SERVING,
        Prevented.REPAIR_FAILED,
    }
)
"""Mismatches that end if other work deletes or replaces their VMs. ``NeedsAttention`` names these VMs meanwhile."""

_UNTIL_VMS_CHANGE = _BROKEN_VMS | (_LACK_OF_ROOM - REFUSED)

ROLLOUT_STUCK = "RolloutStuck"
"""A VM with the new template has not served for long, or too many VMs are unhealthy, so the rollout replaces no other."""

_STUCK_CAUSES = {name: name for name in ("ImageMissing", "NeedsReplacement")}
"""Causes of a pause that have a remedy of their own."""

_STUCK_WAITS = (Prevented.DRAIN_STUCK, Prevented.SLOT)
"""Waits of single VMs that have one, too."""

_ROOT_CAUSES = frozenset({Prevented.NO_PROGRESS, Prevented.SLOT})
"""Reasons for which a VM stays unhealthy or a rollout stays stuck."""

_FORBIDDING = frozenset({Prevented.LOCKED, Prevented.NEEDS_REPLACEMENT})

REPLACEMENT_STUCK = Prevented.REPLACEMENT_STUCK.value
"""A new VM has not served for long, so the VM that it should replace is kept."""


def stalled_condition(
    fleet: Fleet, plan: Plan, mismatches: Sequence[Mismatch], now: datetime
) -> Condition:
    """Return whether a fleet is stalled, and why."""
    if is_observe_only(fleet):
        # A suspended or released fleet must not change, and its owner may have stopped VMs or started another controller.
        words = "the spec asks for no changes"
        return Condition("Stalled", ConditionStatus.FALSE, OBSERVE_ONLY, words)
    for reason, words in _stalls(plan, mismatches, now):
        return Condition("Stalled", ConditionStatus.TRUE, reason, words)
    words = "no change waits for manual action"
    if any(rollout.held and not rollout.is_rolled_back for rollout in plan.rollouts):
        words = "the rollout was stopped on purpose"
    return Condition("Stalled", ConditionStatus.FALSE, "Moving", words)


def _stalls(plan: Plan, mismatches: Sequence[Mismatch], now: datetime) -> Iterator[tuple[str, str]]:
    """Yield each reason with its message. A cause comes before what follows from it."""
    if plan.approval is not None and plan.awaits_approval and not plan.surplus_is_leaving:
        yield APPROVAL_NEEDED, f"waiting for approval: {plan.approval.why}"
    continues = goes_on(plan, now)
    for blocked in () if plan.steps else plan.obstacles:
        has_no_end = blocked.until is None and blocked.reason not in _PASSING
        if (has_no_end or blocked.stalls) and not _may_be_cleared(
            blocked, plan, continues=continues
        ):
            yield blocked.reason.value, blocked.message
    if continues:
        mismatches = [
            found
            for found in mismatches
            if not (found.ends_with_vm or found.reason in _UNTIL_VMS_CHANGE)
        ]
    stalling = [
        (found.reason, found.message)
        for found in mismatches
        if found.stalls or (found.reason == ROLLED_BACK and found.lasting)
    ]
    yield from (stall for stall in stalling if stall[0] in _ROOT_CAUSES)
    yield from _stuck_rollouts(plan)
    yield from stalling
    stopped = [
        found
        for found in mismatches
        if found.lasting and found.reason in {*INSTANCES_NEED_PERSON, DRAINED}
    ]
    if stopped and not keeps_changing(plan):
        yield stopped[0].reason, "; ".join(found.message for found in stopped)
    yield from _forbidden_work(plan)


def _may_be_cleared(blocked: Blocked, plan: Plan, *, continues: bool) -> bool:
    """Whether other work may free the room, replace this VM, or let another go in place of it."""
    if blocked.reason is Prevented.APPROVAL and plan.approval and plan.approval.given:
        # A plan asks for one approval at a time, so there is none to give until the approved deletion has ended.
        return True
    if blocked.reason not in _LACK_OF_ROOM:
        is_replaced = blocked.instance in replaced_later(plan)
        return is_replaced or (continues and blocked.instance is not None)
    if plan.observed >= plan.desired:
        return continues or awaits_job(plan) or _deletes_later(plan)
    # Missing VMs are reported at once, unless a VM is about to go.
    is_draining = any(
        work.is_in_flight and work.action is Action.REPLACE for work in plan.disruptions
    )
    is_recorded = plan.leaving is not None
    return bool(plan.deleting or is_draining or is_recorded or plan.creating or plan.unsettled)


def _deletes_later(plan: Plan) -> bool:
    """Whether a scale-in continues when a suspension ends."""
    return any(
        blocked.reason is Prevented.SUSPENDED and blocked.instance for blocked in plan.obstacles
    )


def _forbidden_work(plan: Plan) -> Iterator[tuple[str, str]]:
    """Unlike a pause, a lock or ``replace: Never`` is not meant for the work that it stops, so its owner has to be asked."""
    left = [work for work in plan.disruptions if work.is_outstanding]
    waits = [work.waits for work in left if work.waits and work.waits.reason in _FORBIDDING]
    if left and len(waits) == len(left) and not (is_moving(plan) or plan.continues_at):
        yield waits[0].reason.value, f"{left[0].instance}: {waits[0].detail}"


def _stuck_rollouts(plan: Plan) -> Iterator[tuple[str, str]]:
    for rollout in plan.rollouts:
        is_paused_by_lost_tags = (
            rollout.state == "Paused" and rollout.cause == EventReason.TAGS_LOST
        )
        if is_paused_by_lost_tags and rollout.held and rollout.desired:
            # Unlike a pause that a person has asked for, nobody knows that it has to be ended.
            yield Prevented.PAUSED.value, rollout_notes.describe_all(plan)
        elif rollout.stuck:
            is_queued = rollout.state == rollout_notes.WAITING
            reason = Prevented.WAVE.value if is_queued else _stuck_reason(plan, rollout)
            yield reason, rollout_notes.describe_all(plan)


def _stuck_reason(plan: Plan, rollout: PoolRollout) -> str:
    """``replace: Never`` is the reason only if the rollout itself waits for that: allowing replacements cures no failure."""
    waits = [work.waits for work in plan.disruptions if work.waits]
    reasons = {wait.reason for wait in waits}
    own = {wait.reason for wait in waits if wait.detail == rollout.waits}
    forbidden = Prevented.NEEDS_REPLACEMENT
    usual = forbidden.value if forbidden in own else ROLLOUT_STUCK
    of_vms = next((reason.value for reason in _STUCK_WAITS if reason in reasons), usual)
    return _STUCK_CAUSES.get(rollout.cause, of_vms)
