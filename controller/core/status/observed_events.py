"""Events that one observation and its plan show. The daemon adds what changed between two passes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.cleanup.orphan_deletion import marked_since
from controller.core.disruption import disruption_notes
from controller.core.disruption.disruption_records import records_by_name
from controller.core.lifecycle import extensions
from controller.core.model.availability import Phase, classify
from controller.core.model.disruptions import Stage
from controller.core.model.events import Event, EventReason
from controller.core.model.phrases import counted
from controller.core.model.reasons import Prevented, Reason
from controller.core.rollout.progress import State, key_of_pool, read_progress, word

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.model.disruptions import PoolRollout
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Create, Plan
    from providers.base import Instance

_RUNNING = frozenset({"Rolling", "Paused"})
_NOT_BEGUN = frozenset({Stage.PENDING, Stage.RESTING})


def observed_events(observed: Observed, plan: Plan) -> tuple[Event, ...]:
    """Events of one fleet, the oldest first; those without a time are true now and come last."""
    found = [
        *_of_instances(plan.fleet, observed),
        *blocked_events(plan),
        *_of_orphans(plan.fleet, observed),
    ]
    return tuple(
        sorted(
            found, key=lambda event: (event.at is None, str(event.at), event.subject, event.reason)
        )
    )


def blocked_events(plan: Plan, at: datetime | None = None) -> Iterator[Event]:
    """One event for each change that the plan could not include."""
    for one in dict.fromkeys(plan.blocked):
        subject = one.instance or plan.fleet
        is_warning = one.reason is not Prevented.BUSY
        yield Event(plan.fleet, subject, one.reason, one.detail, warning=is_warning, at=at)


def rollout_events(
    observed: Observed, plan: Plan, before: Plan | None, at: datetime
) -> Iterator[Event]:
    """One event for each rollout whose state has changed since the plan ``before``.

    Without that plan, the state is compared with ``evenkeel-rollout``, so that a new process repeats no event.
    """
    known = {one.pool: (one.target, one.state) for one in before.rollouts} if before else {}
    for one in plan.rollouts:
        target, state = known.get(one.pool) or _recorded_state(observed, one)
        is_new = target != one.target or state not in _RUNNING
        for reason in _transitions(one, state, is_new=is_new):
            is_failure = bool(one.cause) and reason is not EventReason.ROLLOUT_STARTED
            yield Event(plan.fleet, plan.fleet, reason, _rollout_words(one, reason), is_failure, at)


def _recorded_state(observed: Observed, one: PoolRollout) -> tuple[str, str]:
    entry = read_progress(observed).get(key_of_pool(one.pool))
    if entry is None:
        return one.target, one.state
    is_paused = entry.pause and entry.state is not State.ROLLED_BACK
    return entry.target, "Paused" if is_paused else word(entry.state)


def _transitions(one: PoolRollout, before: str, *, is_new: bool) -> Iterator[EventReason]:
    if one.state in _RUNNING and is_new and (one.outdated or one.proving):
        yield EventReason.ROLLOUT_STARTED
    if one.state == before:
        return
    if one.state == "Paused":
        yield EventReason.ROLLOUT_PAUSED
    elif one.is_rolled_back:
        yield EventReason.ROLLED_BACK
    elif one.state == "Done" and before in _RUNNING:
        yield EventReason.ROLLOUT_DONE
    elif one.state == "Rolling" and not is_new:
        yield EventReason.ROLLOUT_RESUMED


def _rollout_words(one: PoolRollout, reason: EventReason) -> str:
    where = f"pool {one.pool}: " if one.pool else ""
    done = f"{min(one.updated, one.desired)} of {counted(one.desired, 'VM')} up to date"
    changes = f": {', '.join(one.changes)}" if one.changes else ""
    why = "new VMs failed" if one.cause else "a person undid the rollout"
    asked = one.pause or "paused by a person"
    pause = one.waits.removeprefix("it is ") if one.cause and one.waits else asked
    words = {
        EventReason.ROLLOUT_STARTED: f"{counted(one.outdated, 'VM')} to update{changes}",
        EventReason.ROLLOUT_PAUSED: f"{pause}; {done}",
        EventReason.ROLLED_BACK: f"returning to the earlier template, because {why}",
    }
    return where + words.get(reason, done)


def disruption_events(
    observed: Observed, plan: Plan, before: Plan | None, at: datetime
) -> Iterator[Event]:
    """One event for each VM whose turn has come since the plan ``before``, and one when its drain begins."""
    if not plan.disruptions:
        return
    records = records_by_name(observed)
    earlier = {one.instance: one for one in before.disruptions} if before else {}
    for one in plan.disruptions:
        record, last = records.get(one.instance), earlier.get(one.instance)
        had_begun = (last and last.stage not in _NOT_BEGUN and last.action is one.action) or (
            record and not record.waits and record.action is one.action
        )
        what = disruption_notes.done_to(one)
        if not had_begun and one.stage not in {*_NOT_BEGUN, Stage.RESTORING}:
            words = f"to be {what}; {one.reason}: {one.why}"
            yield Event(plan.fleet, one.instance, EventReason.MARKED, words, at=at)
        was_draining = (last and last.stage is Stage.DRAINING) or (record and record.drained_at)
        if one.stage is Stage.DRAINING and not was_draining:
            words = "on request" if what == "drained" else f"before it is {what}"
            words = f"taken out of service {words}"
            yield Event(plan.fleet, one.instance, Prevented.DRAINING, words, at=at)


def failure_text(instance: Instance) -> str:
    """Code and message of the failed operation or extension of a VM, in one line; empty if nothing failed."""
    failure = instance.failure or extensions.failure_of(instance)
    return "" if failure is None else f"{failure.code}: {' '.join(failure.message.split())}"


def offering_text(one: Instance | Create) -> str:
    """Priority, size and place of a VM: ``Spot Standard_D2s_v5 in zone 1``."""
    place = f" in zone {one.zone}" if one.zone is not None else ""
    if one.zone is None and one.fault_domain is not None:
        place = f" in FD {one.fault_domain}"
    return f"{one.priority} {one.size}{place}"


def _of_instances(fleet: str, observed: Observed) -> Iterator[Event]:
    for member in observed.members:
        instance = member.instance
        phase = classify(instance, observed.observed_at)
        if instance.created_at is not None:
            words = offering_text(instance)
            yield Event(fleet, instance.name, EventReason.CREATED, words, at=instance.created_at)
        failure = instance.failure or extensions.failure_of(instance)
        if failure is not None:
            words = failure_text(instance)
            yield Event(fleet, instance.name, phase, words, warning=True, at=failure.at)
        if phase is Phase.DELETING:
            yield Event(fleet, instance.name, EventReason.DELETING, "being deleted")


def _of_orphans(fleet: str, observed: Observed) -> Iterator[Event]:
    for one in observed.orphans or ():
        since = marked_since(one, observed.observed_at)
        if since is not None:
            words = f"the VM of this {one.kind} no longer exists"
            yield Event(fleet, one.name, Reason.LEFT_OVER, words, at=since)
