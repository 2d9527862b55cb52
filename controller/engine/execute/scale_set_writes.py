"""Updates of the scale set: creation, reserved serial numbers, deletion mark, tags after a pass, deletion.

Each update is conditional on the etag, or on the scale set not existing, so concurrent updates are
refused. The scale set is not updated during a batch deletion, because that could stop the deletion.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.context import scale_set_tags
from controller.core.lifecycle import gone_record
from controller.core.model import manager, tag_values, tags
from controller.core.model.existing_set import zones_to_write
from controller.core.model.reasons import Reason
from controller.core.model.snapshots import parse_serials, read_snapshot
from controller.core.model.steps import Create, Delete, DeleteSet, EnsureSet, MarkSet, Tag, Traffic
from controller.core.protection import approval_tokens, deletion_blockers, limits
from controller.core.requeue import polling
from controller.core.scaling import deletion_check
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb, accepted, not_sent, refused
from controller.engine.observe.fleet import observe_members, observe_scale_set
from providers.base import ProvisioningState, ScaleSetRequest
from providers.errors import Conflict, OutcomeUnknown, ProviderError, Rejected

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Step
    from controller.engine.execute.outcome import ExecutionContext, Outcome, Progress
    from providers.base import ScaleSet

READY_SECONDS = 120.0
"""A new scale set has no VMs and is ready within seconds. After two minutes the pass stops waiting."""

_BATCH_IN_PROGRESS = "a batch deletion is in progress, and updating the scale set could stop it"
_UPDATES = frozenset({Verb.MARK, Verb.RESERVE, Verb.APPROVE, Verb.SETTLE})
"""Actions that update the tags of an existing scale set."""
_ENDED = frozenset({ProvisioningState.FAILED, ProvisioningState.CANCELED})
_COUNT_NOT_RECORDED = "it waits until the tags of the scale set are updated"
_NOT_RECORDED = "it gets its tags after those of the scale set are updated"
_NOT_READY = "the scale set is not ready yet; the next pass continues"
_ENDS_THE_PASS = (Conflict, OutcomeUnknown, *PASS_ENDING_ERRORS)
_CHANGED_MEANWHILE = "the scale set was changed by another process; the next pass observes it again"


def is_overtaken(outcome: Outcome) -> bool:
    """Whether the scale set was not updated because another process has changed it since the observation."""
    return outcome.verb in _UPDATES and outcome.has_old_etag


async def ensure_set(work: ExecutionContext, progress: Progress) -> Progress:
    """Create the scale set if the plan says so, with the first serial numbers reserved, and wait until it is ready."""
    step = next((step for step in work.plan.steps if isinstance(step, EnsureSet)), None)
    if step is None:
        return progress
    # Reserving numbers with the creation saves a second update and the seconds that it takes.
    needed = work.plan.reservation.needed
    first = (
        _reservation_tags(work, progress)
        if needed
        else scale_set_tags.initial_tags(work.fleet, work.clock.now)
    )
    first = manager.with_record(work.fleet, first, work.clock.now)
    request = ScaleSetRequest(step.zones, step.fault_domain_count, first)
    try:
        scale_set = await work.provider.put_group(work.fleet.ref, request, etag=None)
        ready = await _await_ready(work, scale_set)
    except ProviderError as error:
        return progress.stopped_with(refused(Verb.ENSURE_SET, None, error))
    outcome = accepted(Verb.ENSURE_SET, None, f"created the scale set {work.fleet.ref.name}")
    if ready is None:
        late = not_sent(Verb.ENSURE_SET, None, _NOT_READY)
        return progress.stopped_with(outcome, late)
    return replace(progress.with_outcomes(outcome), scale_set=ready, reserved=True)


async def mark_set(work: ExecutionContext, progress: Progress) -> Progress:
    """Add or remove the mark of a fleet that is being deleted, if the plan says so."""
    step = next((step for step in work.plan.steps if isinstance(step, MarkSet)), None)
    if step is None or progress.stopped:
        return progress
    if progress.deleting:
        return progress.with_outcomes(
            not_sent(Verb.MARK, None, f"the deletion mark is updated later: {_BATCH_IN_PROGRESS}")
        )
    if progress.scale_set is None:
        return progress.with_outcomes(not_sent(Verb.MARK, None, "the scale set was not observed"))
    wanted = scale_set_tags.with_tombstone(
        work.fleet, progress.scale_set.tags, step, work.clock.now
    )
    try:
        scale_set = await _write_tags(work, progress.scale_set, wanted)
    except ProviderError as error:
        noted = progress.with_outcomes(refused(Verb.MARK, None, error))
        return replace(noted, stopped=isinstance(error, _ENDS_THE_PASS))
    return replace(progress.with_outcomes(accepted(Verb.MARK, None, step.why)), scale_set=scale_set)


async def record_deletion(work: ExecutionContext, progress: Progress) -> Progress:
    """Record a requested deletion and its approval in the tags of the scale set, unless an earlier update did so."""
    plan, scale_set = work.plan, progress.scale_set
    records = {tags.APPROVED: plan.approved, tags.SCALED_IN: plan.scaled_in}
    new = {name: value for name, value in records.items() if value}
    if scale_set is None or all(scale_set.tags.get(name) == new[name] for name in new):
        return progress
    verb = Verb.APPROVE if plan.approved else Verb.SETTLE
    try:
        written = await _write_tags(work, scale_set, {**scale_set.tags, **new})
    except ProviderError as error:
        # Without the record, the approval would count again, and other fleets would not count this deletion.
        return progress.stopped_with(refused(verb, None, error))
    sentence = "recorded the number of VMs before the deletion"
    if plan.approved:
        approval = plan.approval
        sentence = f"recorded the approval {approval.token}" if approval else "closed the approval"
    return replace(progress.with_outcomes(accepted(verb, None, sentence)), scale_set=written)


async def record_counts(
    work: ExecutionContext, progress: Progress
) -> tuple[ExecutionContext, Progress]:
    """Record a changed count or warm pool before a VM is created, drained or deleted for it. If that fails, the returned plan does none of these."""
    # The entry of a renamed pool is found by the tags of its VMs, so it is moved before these change.
    needs_counts = any(_needs_count(step) or isinstance(step, Tag) for step in work.plan.steps)
    if progress.stopped or not needs_counts:
        return work, progress
    if not has_counts(work, progress):
        progress = await write_settled(work, progress)
    if has_counts(work, progress):
        return work, progress
    drained = (one.instance for one in work.plan.traffic if one.stops)
    unsent = (
        *(not_sent(Verb.DELETE, name, _COUNT_NOT_RECORDED) for name in work.plan.victims),
        *(not_sent(Verb.CREATE, one.instance, _COUNT_NOT_RECORDED) for one in work.plan.creates),
        *(not_sent(Verb.TRAFFIC, name, _COUNT_NOT_RECORDED) for name in drained),
    )
    others = tuple(step for step in work.plan.steps if not _needs_count(step))
    return replace(work, plan=replace(work.plan, steps=others)), progress.with_outcomes(*unsent)


def _needs_count(step: Step) -> bool:
    return isinstance(step, Create | Delete) or (isinstance(step, Traffic) and step.stops)


def has_counts(work: ExecutionContext, progress: Progress) -> bool:
    """Whether the scale set has the counts and the warm pool of the plan."""
    found = progress.scale_set.tags if progress.scale_set else {}
    needed = {tags.REPLICAS, tags.WARM}
    # A VM that is deleted before the record for its hooks has its name would never be cleaned up.
    gone = gone_record.parse_record(tag_values.joined(found, tags.GONE), work.plan.reservation.next)
    if gone is None or not all(map(gone.covers, work.plan.victims)):
        needed.add(tags.GONE)
    if tags.VACATED in found or len(found) < tags.TAG_LIMIT:
        needed.add(tags.VACATED)
    wanted = (one for one in work.plan.records if one[0] in needed)
    return all(tag_values.joined(found, name) == value for name, value in wanted)


async def record_before_tags(
    work: ExecutionContext, progress: Progress
) -> tuple[ExecutionContext, Progress]:
    """Record what no later pass could tell once VMs have their new tags. If that fails, the returned plan leaves these tags alone."""
    if _awaiting_records(work, progress):
        progress = await write_settled(work, progress)
    waiting = _awaiting_records(work, progress)
    if not waiting:
        return work, progress
    unsent = (not_sent(Verb.TAG, step.instance, _NOT_RECORDED) for step in waiting)
    others = tuple(step for step in work.plan.steps if step not in waiting)
    return replace(work, plan=replace(work.plan, steps=others)), progress.with_outcomes(*unsent)


def _awaiting_records(work: ExecutionContext, progress: Progress) -> list[Tag]:
    """Return the steps that wait: an approval still in use would cover an adopted VM, and a VM in its new pool would start no rollout."""
    plan, found = work.plan, progress.scale_set.tags if progress.scale_set else {}
    in_use = approval_tokens.parse(found.get(tags.APPROVED)).in_use(work.clock.now)
    has_open_approval = bool(in_use) and plan.approved not in {"", found.get(tags.APPROVED)}
    lacks_rollout = plan.rollout not in {None, tag_values.joined(found, tags.ROLLOUT)}
    steps = [step for step in plan.steps if isinstance(step, Tag)]
    moves = [step for step in steps if lacks_rollout and step.reason is Reason.POOL_CHANGED]
    adoptions = [step for step in steps if step.reason is Reason.ADOPT and tags.OWNER in step.tags]
    # A renamed pool takes over its VMs only while it is new, so no adopted VM may get its name first.
    return moves + adoptions if moves or has_open_approval else []


async def delete_set(work: ExecutionContext, progress: Progress) -> Progress:
    """Delete the scale set of a deleted fleet, after checking its locks and its mark again."""
    if progress.stopped or not any(isinstance(step, DeleteSet) for step in work.plan.steps):
        return progress
    try:
        seen = await observe_members(work.fleet, work.provider, work.clock, names=())
        why = _deletion_refusal(work, read_snapshot(work.fleet.ref, seen))
        if why:
            return progress.with_outcomes(
                not_sent(Verb.DELETE_SET, None, f"the scale set is kept: {why}")
            )
        await work.provider.delete_group(work.fleet.ref)
    except ProviderError as error:
        return progress.stopped_with(refused(Verb.DELETE_SET, None, error))
    sentence = f"the scale set {work.fleet.ref.name} is being deleted"
    return replace(
        progress.with_outcomes(accepted(Verb.DELETE_SET, None, sentence)), scale_set=None
    )


def _deletion_refusal(work: ExecutionContext, fresh: Observed) -> str:
    obstacle = deletion_blockers.scale_set_blocker(work.fleet.ref, fresh, work.clock.now)
    if obstacle is not None:
        return obstacle.detail
    return deletion_check.why_cancelled(work.fleet, fresh, work.clock.now)


async def reserve(work: ExecutionContext, progress: Progress) -> Progress:
    """Reserve serial numbers before any of them is used, and add the zones of new VMs to the scale set."""
    is_needed = work.plan.reservation.needed or _lacks_zone(work, progress.scale_set)
    if progress.stopped or progress.reserved or not is_needed:
        return progress
    if progress.deleting:
        return progress.with_outcomes(
            not_sent(Verb.RESERVE, None, f"creations wait: {_BATCH_IN_PROGRESS}")
        )
    if progress.scale_set is None:
        return progress.with_outcomes(
            not_sent(Verb.RESERVE, None, "the scale set was not observed")
        )
    try:
        scale_set = await _write_tags(work, progress.scale_set, _reservation_tags(work, progress))
        ready = await _await_ready(work, scale_set)
    except ProviderError as error:
        noted = progress.with_outcomes(refused(Verb.RESERVE, None, error))
        return replace(noted, stopped=isinstance(error, _ENDS_THE_PASS))
    progress = progress.with_outcomes(accepted(Verb.RESERVE, None, _reservation_message(work)))
    if ready is None:
        return progress.stopped_with(not_sent(Verb.RESERVE, None, _NOT_READY))
    return replace(progress, scale_set=ready, reserved=True)


def _lacks_zone(work: ExecutionContext, scale_set: ScaleSet | None) -> bool:
    """Whether a new VM is planned in a zone that the scale set does not have yet."""
    zones = scale_set.zones if scale_set else ()
    return bool(zones) and any(one.zone and one.zone not in zones for one in work.plan.creates)


def _reservation_message(work: ExecutionContext) -> str:
    one = work.plan.reservation
    if one.reserve_to == one.next:
        return "recorded that pending serial numbers are tried again"
    return f"reserved serial numbers up to {one.reserve_to - 1}"


async def write_settled(work: ExecutionContext, progress: Progress) -> Progress:
    """Update the tags of the scale set after a pass: resolved serial numbers and refused sizes."""
    is_skipped = (
        (limits.is_observe_only(work.fleet) and not work.observed.has_lost_pause)
        or work.plan.scale_set_deleting
        or work.plan.is_managed_elsewhere
    )
    if progress.stopped or progress.scale_set is None or is_skipped or _update_failed(progress):
        return progress
    wanted = _settled_tags(work, progress, progress.scale_set)
    if wanted is None:
        return progress
    if progress.deleting:
        return progress.with_outcomes(
            not_sent(
                Verb.SETTLE, None, f"the scale set tags are updated later: {_BATCH_IN_PROGRESS}"
            )
        )
    try:
        scale_set = await _write_tags(work, progress.scale_set, wanted)
    # The pass continues, because the next one can still make this update.
    except ProviderError as error:
        outcome = refused(Verb.SETTLE, None, error)
        if outcome.has_old_etag:
            outcome = replace(outcome, sentence=_CHANGED_MEANWHILE, error=None)
        return progress.with_outcomes(outcome)
    sentence = "updated the scale set tags"
    return replace(
        progress.with_outcomes(accepted(Verb.SETTLE, None, sentence)), scale_set=scale_set
    )


def _settled_tags(
    work: ExecutionContext, progress: Progress, scale_set: ScaleSet
) -> Mapping[str, str] | None:
    # The plan of a paused fleet has no records, so the other lost tags are written after the pause.
    if work.observed.has_lost_pause:
        return scale_set.tags
    return scale_set_tags.after_pass(
        work.fleet,
        _with_scale_set(work.observed, scale_set),
        work.plan,
        progress.memory,
        never_created=progress.never_created,
        now=work.clock.now,
    )


def _update_failed(progress: Progress) -> bool:
    """Whether an update of the scale set has failed in this pass, so that another one would probably fail as well.

    For example, the identity may lack the permission. The next pass tries again, after a pause that grows.
    """
    return any(
        one.verb in _UPDATES and not one.accepted and (one.error or one.verb is Verb.SETTLE)
        for one in progress.outcomes
    )


def _with_scale_set(observed: Observed, scale_set: ScaleSet) -> Observed:
    """Return the observation with the scale set as updated in this pass, so that the reservation is kept."""
    return replace(
        observed,
        exists=True,
        scale_set=scale_set,
        serials=parse_serials(scale_set.tags.get(tags.SERIALS)),
        reserved_at=tags.parse_time(scale_set.tags.get(tags.RESERVED_AT)),
        retried_at=tags.parse_time(scale_set.tags.get(tags.RETRIED_AT)),
    )


def _reservation_tags(work: ExecutionContext, progress: Progress) -> Mapping[str, str]:
    # The observed tags would undo what this pass has written, such as the removal of the deletion mark.
    latest = progress.scale_set
    observed = _with_scale_set(work.observed, latest) if latest else work.observed
    return scale_set_tags.with_reservation(
        work.fleet, observed, work.plan, progress.memory, work.clock.now
    )


async def _write_tags(
    work: ExecutionContext, scale_set: ScaleSet, wanted: Mapping[str, str]
) -> ScaleSet:
    zones = zones_to_write(work.fleet, scale_set)
    own = work.fleet.controller
    wanted = manager.with_record(work.fleet, wanted, work.clock.now)
    if work.is_finished and own is not None and own.is_converging:
        # The command is done with this fleet, and would otherwise end its claim with another update.
        wanted = manager.without_record(work.fleet, wanted) or wanted
    request = ScaleSetRequest(zones, scale_set.fault_domain_count, wanted)
    return await work.provider.put_group(work.fleet.ref, request, etag=scale_set.etag)


async def _await_ready(work: ExecutionContext, scale_set: ScaleSet) -> ScaleSet | None:
    """Return the scale set once it is Succeeded; None after a timeout, or if it was deleted.

    Raises ``Rejected`` if the update failed after Azure had accepted it.
    """
    waited, written = 0.0, scale_set
    while waited < READY_SECONDS:
        if scale_set.provisioning_state is ProvisioningState.SUCCEEDED:
            # The plan does not know what others have recorded meanwhile. With the old etag, it cannot overwrite that.
            known = scale_set if scale_set.tags == written.tags else written
            return replace(known, provisioning_state=ProvisioningState.SUCCEEDED)
        if scale_set.provisioning_state in _ENDED:
            name, state = work.fleet.ref.name, scale_set.provisioning_state
            raise Rejected(
                f"ScaleSet{state}",
                f"Azure accepted the last change of {name}, but it ended in state {state}; see Azure's activity log",
            )
        # How Azure handles the creation of a VM during an update of its scale set is not documented.
        suggested = work.services.suggested_wait()
        seconds = polling.ready_seconds(suggested, waited, is_new=not work.observed.exists)
        await work.clock.sleep(seconds)
        waited += seconds
        seen = await observe_scale_set(work.fleet, work.provider, work.clock)
        if seen is None:
            return None
        scale_set = seen
    return None
