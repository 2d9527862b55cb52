"""Deletes VMs: at most one batch per pass, after observing each VM and the locks again.

This observation reads each VM by name, so it does not lag. If it shows that the VM list was
outdated, nothing is deleted in this pass, because other VMs in the list may no longer exist either,
and the planned number would be wrong. If the VMs were counted too long ago, all of them are read.

The serial number of a VM is resolved in the tags of the scale set before the VM is deleted, so its
name is never used again.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.cleanup import owned_by_deleted
from controller.core.context.pending_deletions import note_unanswered_deletes
from controller.core.disruption import disruption_records
from controller.core.lifecycle.extensions import as_owned_by
from controller.core.model import tags
from controller.core.model.availability import Phase, classify
from controller.core.model.serials import serial_of
from controller.core.model.snapshots import parse_serials, read_snapshot
from controller.core.scaling import batches, deletion_check
from controller.engine.execute.outcome import PASS_ENDING_ERRORS, Verb, accepted, not_sent, refused
from controller.engine.execute.scale_set_writes import record_deletion, write_settled
from controller.engine.observe.fleet import observe_members
from controller.spec.values import DeletionMode
from providers.base import SingleDelete
from providers.errors import BATCH_REFUSED, OutcomeUnknown, ProviderError

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.engine.execute.outcome import ExecutionContext, Outcome, Progress
    from providers.base import ScaleSet

_PENDING_SERIAL = "its serial number is still pending; the next pass resolves it first"
_STOPPED = "not sent: the pass was stopped earlier"
_OLD_COUNT = "the VMs were counted too long ago; the next pass counts them again"
_BATCH_IN_PROGRESS = "an earlier batch deletion is still in progress, and another one would stop it"


def batch_may_run(work: ExecutionContext) -> bool:
    """Whether VMs are being deleted, possibly by a batch that an update of the scale set would stop.

    A VM with a pending serial number is not in a batch of this controller, which resolves numbers
    first: it was evicted or deleted by someone else. VMs whose deletion does not end are ignored.
    """
    deleting = [
        member.name
        for member in work.observed.members
        if classify(member.instance, work.clock.now) is Phase.DELETING
        and member.name not in work.plan.stuck
    ]
    return len(deleting) > len(_pending_names(work.observed.scale_set, deleting))


async def delete_members(work: ExecutionContext, progress: Progress) -> Progress:
    """Send the deletions that are due."""
    names = () if progress.stopped else batches.delete_batch(work.fleet, work.plan)
    if not names:
        return progress
    if progress.deleting:
        return progress.with_outcomes(
            *(not_sent(Verb.DELETE, name, _BATCH_IN_PROGRESS) for name in names)
        )
    if work.plan.requested_deletions:
        progress = await record_deletion(work, progress)
        if progress.stopped:
            return progress
    # The scale set cannot be updated during a batch deletion, which may take half an hour, so what is due comes first.
    if work.fleet.deletion is DeletionMode.BATCH or _pending_names(progress.scale_set, names):
        progress = await write_settled(work, progress)
        still_pending = _pending_names(progress.scale_set, names)
        progress = progress.with_outcomes(
            *(not_sent(Verb.DELETE, name, _PENDING_SERIAL) for name in still_pending)
        )
        names = tuple(name for name in names if name not in still_pending)
    return await _observe_and_send(work, progress, names) if names else progress


async def _observe_and_send(
    work: ExecutionContext, progress: Progress, names: tuple[str, ...]
) -> Progress:
    others = deletion_check.members_to_count(work.plan, work.observed, names, work.clock.now)
    fresh, counted_at = work.observed, work.clock.now if others else work.observed.observed_at
    # The VMs to be deleted are read last: reading a thousand others takes longer than an observation of them is valid.
    for observed_names in filter(None, (others, names)):
        try:
            fresh = await _observe(work, observed_names)
        except ProviderError as error:
            return progress.stopped_with(*(refused(Verb.DELETE, name, error) for name in names))
        # If the list is outdated for one VM, it may be outdated for others, and too many VMs would be counted. So
        # the whole batch waits (decision 0018).
        outdated = deletion_check.how_outdated(work.observed, fresh, observed_names, names)
        if outdated:
            unsent = tuple(not_sent(Verb.DELETE, name, outdated) for name in names)
            return _postpone(work, progress, fresh, unsent)
    # The last read may have waited for a Retry-After time, while other VMs were lost. They are counted again only once,
    # so that a fleet still shrinks if all reads are slow.
    now = work.clock.now
    if not others and deletion_check.members_to_count(work.plan, work.observed, names, now):
        return await _observe_and_send(work, progress, names)
    return await _send_confirmed(work, progress, fresh, names, counted_at)


async def _send_confirmed(
    work: ExecutionContext,
    progress: Progress,
    fresh: Observed,
    names: tuple[str, ...],
    counted_at: datetime,
) -> Progress:
    verdict = _confirm(work, fresh, names)
    kept = [
        not_sent(Verb.DELETE, name, f"{name} is kept: {why}") for name, why in verdict.kept.items()
    ]
    progress = progress.with_outcomes(*kept)
    # Never send an empty list, because Azure may delete all VMs then.
    if not verdict.confirmed:
        return progress
    if work.fleet.deletion is DeletionMode.SINGLE or progress.memory.is_batch_refused:
        return await _delete_singly(work, progress, fresh, verdict.confirmed, counted_at)
    return await _delete_batch(work, progress, fresh, verdict.confirmed)


def _pending_names(scale_set: ScaleSet | None, names: Sequence[str]) -> tuple[str, ...]:
    """Return the names whose serial numbers are pending in the tags of the scale set.

    If such a VM were deleted, its number would look unused and would be used again.
    """
    serials = parse_serials(scale_set.tags.get(tags.SERIALS)) if scale_set else None
    if serials is None:
        return ()
    return tuple(name for name in names if serials.floor <= (serial_of(name) or 0) < serials.next)


def _postpone(
    work: ExecutionContext, progress: Progress, fresh: Observed, unsent: tuple[Outcome, ...]
) -> Progress:
    """Delete nothing in this pass. A deletion that the list did not show may be a batch in progress."""
    deleting = any(
        classify(member.instance, work.clock.now) is Phase.DELETING for member in fresh.members
    )
    batch = deleting and work.fleet.deletion is DeletionMode.BATCH
    return replace(progress.with_outcomes(*unsent), deleting=progress.deleting or batch)


async def _delete_batch(
    work: ExecutionContext, progress: Progress, fresh: Observed, names: tuple[str, ...]
) -> Progress:
    try:
        await work.provider.delete(work.fleet.ref, names)
    except PASS_ENDING_ERRORS as error:
        return progress.stopped_with(*(refused(Verb.DELETE, name, error) for name in names))
    except ProviderError as error:
        if error.code == BATCH_REFUSED:
            singly = replace(progress, memory=replace(progress.memory, is_batch_refused=True))
            return await _observe_and_send(work, singly, names)
        outcomes = [refused(Verb.DELETE, name, error) for name in names]
        # A batch without an answer may be in progress, so the scale set is not updated in this pass.
        unknown = isinstance(error, OutcomeUnknown)
        noted = _with_unanswered(work, progress, error, fresh, names)
        return replace(noted.with_outcomes(*outcomes), deleting=progress.deleting or unknown)
    outcomes = [accepted(Verb.DELETE, name, f"{name} is being deleted") for name in names]
    noted = _with_owned_resources(progress, fresh, names)
    return replace(noted.with_outcomes(*outcomes), deleting=True)


async def _delete_singly(
    work: ExecutionContext,
    progress: Progress,
    fresh: Observed,
    names: tuple[str, ...],
    counted_at: datetime,
) -> Progress:
    """Delete VMs one by one, each after observing it again. The first is in ``fresh``."""
    for position, name in enumerate(names):
        rest = names[position:]
        if progress.stopped:
            return progress.with_outcomes(*(not_sent(Verb.DELETE, left, _STOPPED) for left in rest))
        try:
            # Each request takes a while, so the next VM may have a new hold or lock.
            fresh = await _observe(work, (name,)) if position else fresh
            if position and deletion_check.is_count_outdated(
                work.plan, work.observed, rest, counted_at, work.clock.now
            ):
                return progress.with_outcomes(
                    *(not_sent(Verb.DELETE, left, _OLD_COUNT) for left in rest)
                )
            why = _refusal(work, fresh, name)
            if why:
                progress = progress.with_outcomes(
                    not_sent(Verb.DELETE, name, f"{name} is kept: {why}")
                )
                continue
            await work.provider.operate(work.fleet.ref, name, SingleDelete())
        except PASS_ENDING_ERRORS as error:
            return progress.stopped_with(*(refused(Verb.DELETE, left, error) for left in rest))
        except ProviderError as error:
            noted = _with_unanswered(work, progress, error, fresh, (name,))
            progress = noted.with_failure(refused(Verb.DELETE, name, error))
        else:
            noted = _with_owned_resources(progress, fresh, (name,))
            progress = noted.with_outcomes(accepted(Verb.DELETE, name, f"{name} is being deleted"))
    return progress


def _with_unanswered(
    work: ExecutionContext,
    progress: Progress,
    error: ProviderError,
    fresh: Observed,
    names: Sequence[str],
) -> Progress:
    """Remember the deletions without an answer, because they may still arrive."""
    if not isinstance(error, OutcomeUnknown):
        return progress
    noted = _with_owned_resources(progress, fresh, names)
    return replace(noted, memory=note_unanswered_deletes(noted.memory, names, work.clock.now))


def _with_owned_resources(progress: Progress, fresh: Observed, names: Collection[str]) -> Progress:
    """Remember what Azure deletes together with these VMs. ``fresh`` was read immediately before."""
    deleted = (member for member in fresh.members if member.name in names)
    return replace(progress, memory=owned_by_deleted.note_deletions(progress.memory, deleted))


async def _observe(work: ExecutionContext, names: Sequence[str]) -> Observed:
    """Observe these VMs again. Raises ``ProviderError``."""
    snapshot = await observe_members(work.fleet, work.provider, work.clock, names=names)
    return as_owned_by(work.fleet, read_snapshot(work.fleet.ref, snapshot, work.observed.catalog))


def _refusal(work: ExecutionContext, fresh: Observed, name: str) -> str:
    """Why a VM must not be deleted; empty if it may."""
    return _confirm(work, fresh, (name,)).kept.get(name, "")


def _confirm(
    work: ExecutionContext, fresh: Observed, names: Sequence[str]
) -> deletion_check.ConfirmedVictims:
    """Check which VMs may still be deleted. Those stay that have begun to serve meanwhile, or whose replacement was withdrawn."""
    recovered = deletion_check.recovered(work.plan, work.observed, fresh)
    withdrawn = disruption_records.withdrawn(work.plan, fresh)
    spared = dict.fromkeys(recovered, "it may serve now") | dict.fromkeys(
        withdrawn, "its replacement was withdrawn"
    )
    left = [name for name in names if name not in spared]
    verdict = deletion_check.confirm_victims(work.fleet, work.plan, fresh, left, work.clock.now)
    why = {name: spared[name] for name in names if name in spared}
    return replace(verdict, kept={**verdict.kept, **why})
