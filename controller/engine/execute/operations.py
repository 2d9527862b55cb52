"""Sends the requests for VMs that stay: changes in place, changes of load balancers, restarts and other operations.

A restart is sent only after the scale set has recorded it, so that no process ever repeats it. The other requests can be repeated
without harm, so they are recorded afterwards, or observed.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context import failed_requests, memory_updates
from controller.core.disruption import disruption_records
from controller.core.disruption.pace import sender_of
from controller.core.guard import migration
from controller.core.guard.proposal import Proposal
from controller.core.migration.old_vm import failure_kind, failure_subject
from controller.core.model import tag_values
from controller.core.model.observed import FailedRequest
from controller.core.model.reasons import Reason
from controller.core.model.serials import LATE_REQUEST
from controller.core.model.snapshots import update_members
from controller.core.model.tags import LEAVING
from controller.core.placement.network_preflight import backend_pools_in
from controller.core.rollout.versions import known_templates
from controller.engine.execute.instance_requests import add_password
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb, accepted, not_sent, refused
from controller.engine.execute.scale_set_writes import has_counts, write_settled
from controller.engine.observe.fleet import observe_members, read_old_set
from controller.spec.values import Action
from providers.base import TagChange, TrafficChange
from providers.errors import (
    Forbidden,
    Locked,
    OfferingError,
    OutcomeUnknown,
    ProviderError,
    QuotaExceeded,
    Rejected,
)
from providers.migration import OldVmAction, old_set_control
from providers.traffic import TrafficControl

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.core.model.disruptions import Migrate
    from controller.core.model.steps import Operate, Traffic
    from controller.engine.execute.outcome import ExecutionContext, Progress

_STOPPED = "not sent: the pass was stopped earlier"
_NOT_RECORDED = "it waits until the scale set has recorded it"
_AFTER_BATCH = "it waits until the batch deletion has ended"
_STILL_TAGGED = "it waits until the tags of the VM have been changed"
_REFUSALS = (Forbidden, Locked, Rejected)


async def update_in_place(
    work: ExecutionContext, progress: Progress
) -> tuple[ExecutionContext, Progress]:
    """Send the next request of each change in place. The returned plan has disruption records that count the accepted ones."""
    counted: set[str] = set()
    for step in (one for one in work.plan.operations if one.action is Action.UPDATE):
        needs_record = not isinstance(step.request, TagChange)
        if needs_record and progress.deleting:
            # The scale set cannot count it now, so each pass would send it again.
            progress = progress.with_outcomes(not_sent(Verb.OPERATE, step.instance, _AFTER_BATCH))
            continue
        progress = await _send(work, progress, step)
        if needs_record and progress.outcomes[-1].accepted:
            counted.add(step.instance)
    if not counted:
        return work, progress
    before = (
        work.plan.leaving
        if work.plan.leaving is not None
        else tag_values.read(work.observed, LEAVING)
    )
    leaving = disruption_records.with_progress(
        before, (one for one in work.observed.owned if one.name in counted)
    )
    return replace(work, plan=replace(work.plan, leaving=leaving)), progress


async def operate_members(
    work: ExecutionContext, progress: Progress
) -> tuple[ExecutionContext, Progress]:
    """Record the restarts and other operations of the plan on the scale set, then send them.

    The returned plan takes back the record of those that certainly were not carried out.
    """
    steps = [one for one in work.plan.operations if one.action is not Action.UPDATE]
    if not steps:
        return work, progress
    progress = await write_settled(work, progress)
    written = tag_values.joined(progress.scale_set.tags, LEAVING) if progress.scale_set else None
    is_recorded = work.plan.leaving in {None, written} and has_counts(work, progress)
    was_stopped = progress.stopped
    # Otherwise a time that the disruption record has later was written by another process, which has sent the request.
    may_have_arrived = any(
        one.instance is None and isinstance(one.error, OutcomeUnknown) for one in progress.outcomes
    )
    for step in steps:
        if is_recorded:
            progress = await _send(work, progress, step)
        else:
            noted = _doubt(work, progress, step) if may_have_arrived else progress
            progress = noted.with_outcomes(not_sent(Verb.OPERATE, step.instance, _NOT_RECORDED))
    if not is_recorded:
        return work, progress
    work = replace(
        work, plan=failed_requests.without_failed(work.plan, work.observed, progress.memory)
    )
    if progress.stopped and not was_stopped:
        # The next process would take the requests as made. Azure throttles scale sets separately from VMs.
        progress = await write_settled(work, replace(progress, stopped=False))
        progress = replace(progress, stopped=True)
    return work, progress


async def _send(work: ExecutionContext, progress: Progress, step: Operate) -> Progress:
    name = step.instance
    if progress.stopped:
        noted = _remember(work, progress, name, step.action, None)
        return noted.with_outcomes(not_sent(Verb.OPERATE, name, _STOPPED))
    if step.reason is Reason.OPERATION and (tag_error := _tag_error(progress, name)):
        # Its tag would still ask for the operation, which could then be repeated.
        noted = _remember(work, progress, name, step.action, tag_error)
        return noted.with_outcomes(not_sent(Verb.OPERATE, name, _STILL_TAGGED))
    progress = replace(progress, memory=memory_updates.after_request(progress.memory, name, None))
    try:
        await work.provider.operate(work.fleet.ref, name, add_password(step.request))
    except ProviderError as error:
        if not isinstance(error, OutcomeUnknown):
            progress = _remember(work, progress, name, step.action, error)
        elif step.action is Action.UPDATE and not isinstance(step.request, TagChange):
            memory = memory_updates.after_unanswered_update(progress.memory, name, work.clock.now)
            progress = replace(progress, memory=memory)
        outcome = refused(Verb.OPERATE, name, error)
        return (
            progress.stopped_with(outcome)
            if isinstance(error, PASS_ENDING_ERRORS)
            else progress.with_failure(outcome)
        )
    return progress.with_outcomes(accepted(Verb.OPERATE, name, f"{name}: requested to {step.what}"))


def _tag_error(progress: Progress, name: str) -> ProviderError | None:
    tagging = (outcome for outcome in progress.outcomes if outcome.verb is Verb.TAG)
    return next((one.error for one in tagging if one.instance == name and one.error), None)


def _remember(
    work: ExecutionContext,
    progress: Progress,
    subject: str,
    action: Action,
    error: ProviderError | None,
) -> Progress:
    """Remember that a request was certainly not carried out."""
    now, is_refusal = work.clock.now, isinstance(error, _REFUSALS)
    failure = FailedRequest(
        subject,
        action,
        at=now,
        until=now + memory_updates.retry_delay(action) if is_refusal else now,
        detail=str(error or ""),
        is_refusal=is_refusal,
        is_forbidden=isinstance(error, Forbidden | Locked),
        sender=sender_of(work.fleet),
    )
    return replace(progress, memory=memory_updates.after_request(progress.memory, subject, failure))


def _doubt(work: ExecutionContext, progress: Progress, step: Operate) -> Progress:
    """Remember that a request was not sent, although the scale set may have recorded it."""
    now = work.clock.now
    failure = FailedRequest(
        step.instance,
        step.action,
        at=now,
        until=now,
        is_doubtful=True,
        sender=sender_of(work.fleet),
    )
    memory = memory_updates.after_request(progress.memory, step.instance, failure)
    return replace(progress, memory=memory)


async def change_traffic(work: ExecutionContext, progress: Progress) -> Progress:
    """Change each backend pool with one request for all its VMs."""
    by_pool: dict[str, list[Traffic]] = {}
    for step in work.plan.traffic:
        for pool in step.backend_pools:
            by_pool.setdefault(pool, []).append(step)
    for pool, steps in by_pool.items():
        if progress.stopped:
            progress = progress.with_outcomes(
                *(not_sent(Verb.TRAFFIC, one.instance, _STOPPED) for one in steps)
            )
        else:
            progress = await _change_pool(work, progress, pool, steps)
    return progress


async def _change_pool(
    work: ExecutionContext, progress: Progress, pool: str, steps: Sequence[Traffic]
) -> Progress:
    resources = {one.name: one.instance.resources for one in work.observed.owned}
    templates = known_templates(work.fleet, work.observed)
    written = (
        one for template in templates for one in backend_pools_in(template) if one.lower() == pool
    )
    change = TrafficChange(
        next(written, pool),
        stop={one.instance: resources[one.instance] for one in steps if one.stops},
        restore={one.instance: resources[one.instance] for one in steps if not one.stops},
    )
    try:
        if isinstance(work.provider, TrafficControl):
            await work.provider.change_traffic(work.fleet.ref, change)
    except ProviderError as error:
        noted, now = _remember(work, progress, pool, Action.DRAIN, error), work.clock.now
        for name in change.stop if isinstance(error, OutcomeUnknown) else ():
            memory = memory_updates.after_unconfirmed_traffic(
                noted.memory, name, now, until=now + LATE_REQUEST
            )
            noted = replace(noted, memory=memory)
        outcomes = [refused(Verb.TRAFFIC, one.instance, error) for one in steps]
        return (
            noted.stopped_with(*outcomes)
            if isinstance(error, PASS_ENDING_ERRORS)
            else noted.with_outcomes(*outcomes)
        )
    name = pool.rpartition("/")[2]
    return progress.with_outcomes(
        *(
            accepted(
                Verb.TRAFFIC,
                one.instance,
                f"{one.instance} gets {'no new connections' if one.stops else 'connections again'} from backend pool {name}",
            )
            for one in steps
        )
    )


async def change_old_vms(work: ExecutionContext, progress: Progress) -> Progress:
    """Send the steps for old VMs. Before one is deallocated, both sets are read and checked again.

    Each request can be repeated, so a crash or a second process does no harm.
    """
    steps, objection = work.plan.migrations, ""
    if not progress.stopped and any(one.action is OldVmAction.DEALLOCATE for one in steps):
        try:
            objection = await _objection(work)
        except ProviderError as error:
            return progress.stopped_with(
                *(refused(Verb.MIGRATE, one.instance, error) for one in steps)
            )
    for step in steps:
        if progress.stopped or objection:
            why = f"not sent: {objection or 'the pass was stopped earlier'}"
            progress = progress.with_outcomes(not_sent(Verb.MIGRATE, step.instance, why))
        else:
            progress = await _send_to_old(work, progress, step)
    return progress


async def _objection(work: ExecutionContext) -> str:
    """Hooks may have taken minutes since the observation, and another process may have undone the drain."""
    fleet, names = work.fleet, [member.name for member in work.observed.owned]
    seen = await observe_members(fleet, work.provider, work.clock, names=names)
    fresh = update_members(fleet.ref, work.observed, seen, names)
    fresh = replace(fresh, scale_set=seen.scale_set, old_set=None)
    fresh = await read_old_set(fleet, work.provider, work.clock, fresh)
    return next(migration.check(Proposal(fleet, fresh, work.plan, fresh.observed_at)), "")


async def _send_to_old(work: ExecutionContext, progress: Progress, step: Migrate) -> Progress:
    name = step.instance
    try:
        await old_set_control(work.provider).change_old_vm(work.fleet.ref, step.request)
    except ProviderError as error:
        outcome = refused(Verb.MIGRATE, name, error)
        if isinstance(error, PASS_ENDING_ERRORS):
            return progress.stopped_with(outcome)
        if isinstance(error, (*_REFUSALS, OfferingError, QuotaExceeded)):
            progress = _remember_old(work, progress, step, error)
        return progress.with_failure(outcome)
    if step.action is OldVmAction.START:
        # Azure accepts a start before it looks for a host.
        progress = _remember_old(work, progress, step, None)
    return progress.with_outcomes(
        accepted(Verb.MIGRATE, name, f"{name} of the old set: requested to {step.what}")
    )


def _remember_old(
    work: ExecutionContext, progress: Progress, step: Migrate, error: ProviderError | None
) -> Progress:
    action, now = failure_kind(step.action), work.clock.now
    subject, until = (
        failure_subject(step.request.vm, action),
        now + memory_updates.retry_delay(action),
    )
    words = f"Azure refused to {step.what}: {error}" if error else "its start has failed"
    failure = FailedRequest(subject, action, now, until, words, is_refusal=error is not None)
    return replace(progress, memory=memory_updates.after_request(progress.memory, subject, failure))
