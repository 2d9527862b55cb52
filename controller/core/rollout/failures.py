"""Which new VMs have failed, and when that stops a rollout."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.availability import (
    Answer,
    AvailabilitySource,
    Phase,
    classify,
    depends_on_unknown_power,
    is_being_stopped,
)
from controller.core.model.reasons import Reason
from controller.core.model.serials import serial_of
from controller.core.protection import disruption_blockers
from controller.core.rollout import members, outage, second_try, versions
from controller.core.rollout.progress import MAX_COUNTED, Pause, State
from controller.spec.values import Action, OnFailure, ReplacePolicy
from providers.azure_errors import AllocationFailure, allocation_failure

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member
    from controller.core.rollout.progress import Progress
    from controller.spec.values import Fleet, Pool

FAILED_PERCENT = 20
_REFUSALS = 4
"""That many in a row take at least three minutes."""
_SUCCESSOR_DEADLINES = 3
DEFAULT_GRACE = timedelta(minutes=10)


def grace_period(fleet: Fleet) -> timedelta:
    """How long a VM may be unhealthy before that counts."""
    return timedelta(minutes=fleet.repair.grace_minutes) if fleet.repair else DEFAULT_GRACE


def progress_deadline(fleet: Fleet) -> timedelta:
    """How long a new or restarted VM may take until it serves."""
    return timedelta(minutes=fleet.update.progress_deadline_minutes)


def _grace_in_rollout(fleet: Fleet) -> timedelta:
    return min(progress_deadline(fleet), grace_period(fleet))


def must_serve_by(fleet: Fleet, started: datetime, missing_since: datetime) -> datetime:
    """When a new VM has had both the time to start and the time to recover."""
    return max(started + progress_deadline(fleet), missing_since + _grace_in_rollout(fleet))


def is_watched(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether new VMs of a pool can fail: its rollout is not done, or its rollback has VMs left to change."""
    if progress.state is State.ROLLED_BACK:
        old = members.outdated(context, pool, progress)
        return any(context.blockers.may_delete(one.name) for one in old)
    return progress.state is State.ROLLING and not progress.waits


def failing(context: PlanningContext, pool: Pool, progress: Progress) -> Mapping[str, datetime]:
    """Return the new VMs that do not serve, each with the time from which it has failed.

    VMs that a person has switched off, that Azure does not show, or that suffer from an outage do not fail, except one that tries
    the template in place of a VM that was down. Creations have a timeout of their own.
    """
    if not is_watched(context, pool, progress):
        return {}
    is_outage, suspect = outage.affects_old_vms(context, pool), outage.failing_domains(context)
    tried = second_try.tried_domains(context, pool)
    return {
        one.name: _fails_at(context, one, is_trial=domain in tried)
        for one in members.updated(context, pool, progress)
        if context.health[one.name] is not Answer.YES
        and classify(one.instance, context.now) is not Phase.CREATING
        and members.is_new(one, progress)
        and not is_excused(context, one)
        and (
            (domain := context.topology.domain_of(one)) in tried
            or not (is_outage or domain in suspect)
        )
    }


def is_excused(context: PlanningContext, member: Member) -> bool:
    """Whether it says nothing about the template that a VM does not serve."""
    found, record = member.instance, context.disruption_records.get(member.name)
    is_restarted = (
        record and record.action is not Action.UPDATE and record.is_in_progress(found, context.now)
    )
    is_unseen = depends_on_unknown_power(found)
    is_off = is_being_stopped(found) or disruption_blockers.is_off_on_purpose(context, member)
    is_unheard = context.availability[member.name].is_unheard
    return bool(is_restarted or is_unseen or is_off or is_unheard)


def _fails_at(context: PlanningContext, member: Member, *, is_trial: bool) -> datetime:
    started = min(member.instance.created_at or context.since(member), context.now)
    after_outage = (
        outage.last_seen(context, member, f"pool {context.pools[member.name].name}") or started
    ) + _grace_in_rollout(context.fleet)
    record = context.disruption_records.get(member.name)
    if record is not None and record.reason is Reason.FAILED:
        return context.now
    due = must_serve_by(context.fleet, started, context.since(member))
    due = _after_reading(context, member, due)
    due = max(due, awaited_until(context, member) or due)
    return due if is_trial else max(due, after_outage)


def _after_reading(context: PlanningContext, member: Member, due: datetime) -> datetime:
    """Put off a deadline that has passed while a worker is only missing among values from before it."""
    jobs = context.observed.jobs
    if (
        jobs is None
        or context.availability[member.name].source is not AvailabilitySource.IDLE_METRIC
    ):
        return due
    measured_at = max((value.at for value in jobs.members.values()), default=context.now)
    return due + jobs.max_age if measured_at < due <= context.now else due


def excused_until(context: PlanningContext) -> datetime | None:
    """Return until when a metric or hook that has an outage may take to confirm VMs again.

    It gets as long as the outage has lasted, at most the grace period. A new process does not know how long that was.
    With the whole period after each failed read, a source that fails now and then would keep every template from failing.
    """
    before, grace = context.memory.excused_until, grace_period(context.fleet)
    # A voter in its quiet time has no ``since``: the hook has just answered.
    times = [one.since or context.now for one in context.availability.values() if one.is_unheard]
    if not times:
        return before
    lasted = grace if context.memory.is_first_pass else context.now - max(times)
    return max(context.now + min(lasted, grace), before or context.now)


def awaited_until(context: PlanningContext, member: Member) -> datetime | None:
    """Return until when a VM may stay unconfirmed after an outage of a metric or hook. That excuses no doubt of another source."""
    sources = {AvailabilitySource.ADMIT_HOOK, AvailabilitySource.IDLE_METRIC}
    is_awaited = context.availability[member.name].source in sources
    return context.memory.excused_until if is_awaited else None


def is_replaceable(context: PlanningContext, progress: Progress, member: Member) -> bool:
    """Whether a failed VM is replaced. One that was updated in place is not: it may have data."""
    # A worker that is only in doubt may have a job, and the replacement of a failed VM does not wait for that.
    if context.fleet.scale_in.idle_metric and context.availability[member.name].is_unconfirmed:
        return False
    if context.fleet.update.replace is ReplacePolicy.NEVER or not members.was_created(
        member, progress
    ):
        return False
    found = disruption_blockers.protection(context, member, Action.REPLACE)
    found = found or disruption_blockers.switched_off(context, member)
    return found is None or found.reason not in disruption_blockers.LASTING


def after_failures(context: PlanningContext, pool: Pool, progress: Progress) -> Progress:
    """Count the VMs that have failed, and roll back or pause if they are too many."""
    if not is_watched(context, pool, progress):
        return progress
    if _is_refused(context, pool, progress):
        return _stopped(context, progress)
    due = failing(context, pool, progress)
    new = [one for one in members.updated(context, pool, progress) if members.is_new(one, progress)]
    failed = [one for one in new if one.name in due and due[one.name] <= context.now]
    never_ran = _failed_creations(context, pool, progress)
    telling = _telling(context, pool, progress, [*failed, *never_ran])
    progress, uncounted = _counted(context, progress, new, telling)
    count = progress.failed + uncounted
    every = len(new) + max(0, count - len(failed))
    # A second VM shows that the first did not fail by chance. If the first must stay, there is no second.
    is_certain = count > 1 or any(not is_replaceable(context, progress, one) for one in failed)
    is_certain = is_certain or _gets_no_successor(context, pool, progress, failed)
    if count and is_certain and 100 * count > FAILED_PERCENT * every:
        return _stopped(context, replace(progress, failed=count))
    return progress


def _telling(
    context: PlanningContext, pool: Pool, progress: Progress, failed: list[Member]
) -> list[Member]:
    """Return the failures that count. Those in one domain where old VMs are down, too, can be the first but never the second."""
    domains = context.domains(failed).keys()
    if len(domains) != 1 or not domains <= second_try.doubtful_domains(context, pool):
        return failed
    return [] if progress.failed else failed[:1]


def _gets_no_successor(
    context: PlanningContext, pool: Pool, progress: Progress, failed: list[Member]
) -> bool:
    """Whether the only new VM has long waited to be replaced, as for an approval, or when broken VMs fill the surge.

    VMs that a person has switched off do not try the template.
    """
    trying = (
        one
        for one in members.updated(context, pool, progress)
        if members.is_healthy(context, one)
        or not disruption_blockers.is_off_on_purpose(context, one)
    )
    if len(failed) != 1 or len(list(trying)) != 1:
        return False
    long_ago = context.now - _SUCCESSOR_DEADLINES * progress_deadline(context.fleet)
    return context.since(failed[0]) <= long_ago


def _is_refused(context: PlanningContext, pool: Pool, progress: Progress) -> bool:
    """Whether no VM has the new template, and Azure has refused it several times in a row, not for capacity or quota."""
    memory = context.memory
    refusals = [one for one in (*memory.unavailable, *memory.half_open) if one.template]
    if (
        not (refusals and progress.is_new)
        or progress.state is not State.ROLLING
        or members.updated(context, pool, progress)
    ):
        return False
    counts: Counter[str] = Counter()
    for one in refusals:
        if pool.template.fingerprint.rpartition(":")[2].startswith(one.template):
            counts[one.size.lower()] = max(counts[one.size.lower()], one.failures)
    return max(counts.values(), default=0) >= _REFUSALS


def _failed_creations(context: PlanningContext, pool: Pool, progress: Progress) -> list[Member]:
    """Return the new VMs that never started, unless Azure had no capacity or quota for them."""
    wanted = members.wanted_version(context, pool, progress)
    if wanted is None or outage.affects_old_vms(context, pool):
        return []
    return [
        one
        for one in context.members_of(pool, context.by_phase.failed)
        if classify(one.instance, context.now) is not Phase.EVICTED
        and members.is_updated(wanted, one, progress.oldest)
        and members.was_created(one, progress)
        and context.topology.domain_of(one) not in outage.failing_domains(context)
        and not lacked_capacity(one)
    ]


def lacked_capacity(member: Member) -> bool:
    """Whether a creation has failed because Azure had no capacity or quota."""
    failure = member.instance.failure
    return failure is not None and allocation_failure(failure.code) is not AllocationFailure.OTHER


def _counted(
    context: PlanningContext, progress: Progress, new: list[Member], failed: list[Member]
) -> tuple[Progress, int]:
    """Count each failed VM once, and no longer if it has recovered. Also return how many ``evenkeel-rollout`` has no room for."""
    recovered = {serial_of(one.name) for one in new if members.is_healthy(context, one)}
    counted = [serial for serial in progress.counted if serial not in recovered]
    count = max(0, progress.failed - (len(progress.counted) - len(counted)))
    more = [serial for one in failed if (serial := serial_of(one.name)) and serial not in counted]
    if len(counted) + len(more) > MAX_COUNTED:
        existing = {serial_of(one.name) for one in context.observed.owned}
        counted = [serial for serial in counted if serial in existing]
    added = more[: MAX_COUNTED - len(counted)]
    return replace(progress, failed=count + len(added), counted=(*counted, *added)), len(
        more
    ) - len(added)


def after_template_is_found(context: PlanningContext, progress: Progress) -> Progress:
    """Roll back if the rollout was paused only because the process that saw it fail lacked the earlier template."""
    is_found = progress.pause is Pause.TEMPLATE_UNKNOWN and members.good_version(context, progress)
    return _stopped(context, progress) if is_found else progress


def _stopped(context: PlanningContext, progress: Progress) -> Progress:
    """Return the progress of a rollout whose template has failed."""
    if progress.state is State.ROLLED_BACK:
        return replace(progress, pause=Pause.ROLLBACK_FAILED)
    is_restart = progress.good in {"", progress.target} and not progress.is_followed
    if context.fleet.update.on_failure is OnFailure.PAUSE or is_restart:
        return replace(progress, pause=Pause.FAILED, serving_since=None)
    obstacle = rollback_obstacle(context, progress)
    if obstacle is Pause.TEMPLATE_UNKNOWN and context.observed.versions_error:
        return progress
    if obstacle:
        return replace(progress, pause=obstacle, serving_since=None)
    return rolled_back(context, progress)


def rollback_obstacle(context: PlanningContext, progress: Progress) -> Pause | None:
    """Return why VMs cannot be created from the last proven template; None if they can."""
    good = members.good_version(context, progress)
    if good is None:
        return Pause.TEMPLATE_UNKNOWN
    image = versions.image_key(versions.image_of(good.template, progress.good_image))
    return Pause.IMAGE_MISSING if image in context.observed.missing_images else None


def rolled_back(context: PlanningContext, progress: Progress) -> Progress:
    """Return the progress at the start of a rollback."""
    return replace(
        progress,
        state=State.ROLLED_BACK,
        pause=None,
        serving_since=None,
        first=context.open_serials.serials.next,
        oldest=0,
        failed=0,
        counted=(),
        is_new=False,
        skipped=() if progress.state is State.DONE else progress.skipped,
    )
