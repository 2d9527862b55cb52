"""Deletes a whole fleet whose spec has ``state: Absent`` and ``deletionPolicy: Delete``.

1. The first pass marks the scale set with the time, in the tag ``evenkeel-tombstone``.
2. After the hold time (``deletionHoldMinutes``) the VMs are deleted, if the spec has asked for it all the time.
3. When no VM is left, the scale set is deleted.

``state: Present``, ``deletionPolicy: Retain`` or a suspension removes the mark. The hold time starts again if the spec was
missing or invalid for a while. Other edits do not matter.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.gate.gate import Gate
from controller.core.gate.proposal import Kind, Proposal
from controller.core.model import tags
from controller.core.model.fleet_intent import is_deletion_requested
from controller.core.model.phrases import some
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import DeleteSet, MarkSet
from controller.core.protection import deletion_blockers, suspension
from controller.spec.values import Process
from providers.base import ProvisioningState
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.spec.values import Fleet

MARK_VALIDITY = timedelta(hours=24)
"""How long a mark is valid after the hold time. Later it is unknown whether the spec has asked for it all the time."""
MAX_CLOCK_SKEW = timedelta(minutes=5)
"""A mark that lies further in the future is from a wrong clock, and is invalid."""


def marked_since(fleet: Fleet, observed: Observed, now: datetime) -> datetime | None:
    """When the scale set was marked for deletion; None without a valid mark.

    A mark is invalid if the spec has been missing or invalid since. After the system clock was corrected, the hold
    time of an older mark counts from the correction.
    """
    mark = _mark_of(fleet, observed)
    if mark is None or _is_interrupted(fleet, mark):
        return None
    is_valid = mark.since - MAX_CLOCK_SKEW <= now <= mark.since + hold_time(fleet) + MARK_VALIDITY
    return max(mark.since, observed.clock_since or mark.since) if is_valid else None


def hold_time(fleet: Fleet) -> timedelta:
    """Time between the mark and the deletion of the VMs."""
    return timedelta(minutes=fleet.deletion_hold_minutes)


def is_due(fleet: Fleet, observed: Observed, now: datetime) -> bool:
    """Whether the hold time is over, so that the VMs may be deleted."""
    since = marked_since(fleet, observed, now)
    return is_deletion_requested(fleet) and since is not None and now >= since + hold_time(fleet)


def cancel_deletion(context: PlanningContext, draft: PlanDraft) -> None:
    """Remove the mark if the spec no longer asks for the deletion, so that a later one has its full hold time."""
    scale_set = context.observed.scale_set
    if (
        is_deletion_requested(context.fleet)
        or scale_set is None
        or not scale_set.tags.get(tags.TOMBSTONE)
    ):
        return
    why = "the spec no longer asks for the deletion of the fleet, so its deletion mark is removed"
    draft.add_step(MarkSet(Reason.TOMBSTONE_CANCELLED, why, marked=False))


def delete_fleet(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the next step of the deletion: mark the scale set, delete the VMs, or delete the scale set."""
    if not context.observed.exists or is_set_deleting(context):
        return
    fleet, now = context.fleet, context.now
    since = marked_since(fleet, context.observed, now)
    gate = Gate.for_clean_up(context, draft)
    victims = [each for each in _proposals(context, since or now) if gate.admit_or_report(each)]
    draft.blocked += _unmanaged(context)
    if since is None:
        draft.add_step(MarkSet(Reason.TOMBSTONE, _mark_reason(context), marked=True))
    due = (since or now) + hold_time(fleet)
    if now < due:
        begin = f"{_beginning(victims, is_emptied=not draft.blocked)} {_hold_words(fleet)} after the mark"
        words = f"{begin}; state: Present cancels that"
        draft.blocked.append(Blocked(Prevented.TOMBSTONE_HOLD, words, until=due))
        return
    gate.delete(victims)
    if not context.observed.members:
        _delete_scale_set(context, draft)


def is_set_deleting(context: PlanningContext) -> bool:
    """Whether Azure is deleting the scale set of a fleet that is being deleted."""
    scale_set = context.observed.scale_set
    is_deleting = (
        scale_set is not None and scale_set.provisioning_state is ProvisioningState.DELETING
    )
    return is_deleting and is_deletion_requested(context.fleet)


def notes(context: PlanningContext) -> Iterator[str]:
    """The note about the deletion or retention of the fleet, if its spec says ``state: Absent``."""
    if not context.fleet.absent or context.fleet.suspended:
        return
    if not is_deletion_requested(context.fleet):
        yield "state: Absent with deletionPolicy: Retain: the fleet is no longer managed, and its VMs are kept"
        drained = [
            name
            for name, record in context.disruption_records.items()
            if record.has_no_traffic and not record.is_wanted_out
        ]
        if drained:
            yield f"warning: nothing ends the drain of {some(drained)}; to do that, set state: Present until it has ended"
        return
    since = marked_since(context.fleet, context.observed, context.now)
    if not context.observed.exists:
        yield "the fleet is deleted: it has neither VMs nor a scale set"
    elif is_set_deleting(context):
        yield "the fleet is being deleted: its scale set is being deleted"
    elif since is not None:
        yield f"the fleet has been marked for deletion since {since:%Y-%m-%d %H:%M:%S} UTC"


def _mark_of(fleet: Fleet, observed: Observed) -> tags.Tombstone | None:
    """The mark on the scale set, if it is for this fleet."""
    mark = tags.parse_tombstone(
        observed.scale_set.tags.get(tags.TOMBSTONE) if observed.scale_set else None
    )
    return mark if mark is not None and mark.is_for(fleet) else None


def _is_interrupted(fleet: Fleet, mark: tags.Tombstone) -> bool:
    """Whether the spec was missing or invalid, or did not ask for the deletion, at some time since the mark."""
    return fleet.in_force_since is not None and mark.since < fleet.in_force_since


def _mark_reason(context: PlanningContext) -> str:
    hours = MARK_VALIDITY // timedelta(hours=1)
    hold = f"VMs are deleted after {_hold_words(context.fleet)}, if a pass runs in the {hours} hours after that"
    mark = _mark_of(context.fleet, context.observed)
    if mark is not None and _is_interrupted(context.fleet, mark):
        return (
            "marked for deletion again, because the spec was missing, invalid or different since the last mark; "
            f"{hold}"
        )
    if mark is not None and mark.since < context.now:
        return f"marked for deletion again, because the last mark of {mark.since:%Y-%m-%d %H:%M} UTC has expired; {hold}"
    return (
        f"marked for deletion because the spec has state: Absent and deletionPolicy: Delete; {hold}"
    )


def _proposals(context: PlanningContext, since: datetime) -> list[Proposal]:
    why = f"the fleet is being deleted: state: Absent since {since:%Y-%m-%d %H:%M:%S} UTC"
    return [Proposal(vm, Kind.CLEAN_UP, Reason.TOMBSTONE, why) for vm in context.by_phase.live]


def _unmanaged(context: PlanningContext) -> Iterator[Blocked]:
    for member in context.by_phase.unmanaged:
        words = "it is not managed by Evenkeel, so it and the scale set are kept"
        yield Blocked(Prevented.NOT_OURS, words, member.name)


def _delete_scale_set(context: PlanningContext, draft: PlanDraft) -> None:
    """Delete the empty scale set, unless a creation may still arrive or a lock or suspension forbids it."""
    if not context.open_serials.closed:
        return
    blocker = deletion_blockers.scale_set_blocker(
        context.fleet.ref, context.observed, context.now
    ) or suspension.block(context.fleet, Process.DELETE, context.now)
    if blocker:
        draft.blocked.append(blocker)
        return
    why = "the fleet is being deleted and has no VMs left"
    draft.add_step(DeleteSet(Reason.TOMBSTONE, why))


def _hold_words(fleet: Fleet) -> str:
    """``10 minutes``."""
    minutes = fleet.deletion_hold_minutes
    return f"{minutes} minute" if minutes == 1 else f"{minutes} minutes"


def _beginning(victims: Sequence[Proposal], *, is_emptied: bool) -> str:
    """``3 VMs and the scale set will be deleted``. A VM that is kept keeps the scale set, too."""
    vms = f"{len(victims)} VM{'' if len(victims) == 1 else 's'}"
    if not is_emptied:
        return f"{vms} will be deleted" if victims else "the deletion of the fleet will begin"
    return (
        f"{vms} and the scale set will be deleted"
        if victims
        else "the empty scale set will be deleted"
    )


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
