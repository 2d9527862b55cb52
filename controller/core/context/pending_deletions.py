"""VMs whose deletion is in progress, makes no progress, or was requested without a response.

Azure does not show when a deletion started, so a process remembers when it first observed each one. While VMs are being
deleted, no other batch is sent and the scale set is not written, because both could interrupt the deletion. After 30
minutes the deletion counts as stuck: it is reported, and other changes no longer wait for it.

A delete request without a response may still arrive minutes later, and nothing can prevent that. So its VM counts as
being deleted: it is requested again first, and no other VM is deleted in its place.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.model.reasons import Blocked, Prevented
from controller.core.model.serials import LATE_REQUEST
from providers.base import ProvisioningState

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Pool

STUCK_AFTER = timedelta(minutes=30)
"""The slowest deletion that users of Azure have reported took 20 minutes."""


def remember(memory: Memory, observed: Observed, now: datetime) -> Memory:
    """Remember since when each VM is being deleted, and which delete requests may still arrive."""
    known = dict(memory.deleting_since)
    names = sorted(
        member.name
        for member in observed.members
        if not member.is_normal and member.instance.provisioning_state is ProvisioningState.DELETING
    )
    if not (names or known or memory.unanswered_deletes):
        return memory
    return replace(
        memory,
        deleting_since=tuple((name, known.get(name, now)) for name in names),
        unanswered_deletes=_still_unanswered(memory, observed, now),
    )


def arrival_deadlines(memory: Memory) -> list[datetime]:
    """Return when each unanswered delete request can no longer arrive, so that its VM counts again."""
    return [sent + LATE_REQUEST for _, sent in memory.unanswered_deletes if sent]


def note_unanswered_deletes(memory: Memory, names: Iterable[str], now: datetime) -> Memory:
    """Remember VMs whose delete request got no response."""
    return replace(
        memory,
        unanswered_deletes=tuple(
            {**dict(memory.unanswered_deletes), **dict.fromkeys(names, now)}.items()
        ),
    )


def after_interrupted_pass(memory: Memory, victims: Iterable[str], now: datetime) -> Memory:
    """Return the memory after a pass that was interrupted while it made changes.

    Delete requests for all ``victims`` may have been sent, and creation requests for all open serial numbers.
    """
    return replace(note_unanswered_deletes(memory, victims, now), answered_creates=())


def after_clock_change(memory: Memory, epoch: int, now: datetime) -> Memory:
    """Return the memory without its times if the clock has been set since, because they cannot be compared."""
    if memory.epoch == epoch:
        return memory
    unanswered = tuple((name, None) for name, _ in memory.unanswered_deletes)
    known = memory.companions
    return replace(
        memory,
        companions=known
        and replace(known, down_since=dict.fromkeys(known.down_since, now), up_at={}),
        deleting_since=(),
        not_serving_since=(),
        unconfirmed_since=(),
        health_reports=(),
        outages=(),
        excused_until=None,
        hook_answers=(),
        images=(),
        orphans_searched_at=None,
        epoch=epoch,
        clock_since=now,
        unanswered_deletes=unanswered,
        failed_deletes=(),
        waits=(),
        round_held_since=None,
        exact_times=(),
    )


def stuck_names(memory: Memory, now: datetime) -> frozenset[str]:
    """Return the VMs whose deletion is stuck."""
    return frozenset(name for name, since in memory.deleting_since if now - since >= STUCK_AFTER)


def _still_unanswered(
    memory: Memory, observed: Observed, now: datetime
) -> tuple[tuple[str, datetime | None], ...]:
    """Return the VMs that are not being deleted and whose delete request may still arrive."""
    if not memory.unanswered_deletes:
        return ()
    not_deleting = {
        member.name
        for member in observed.members
        if member.instance.provisioning_state is not ProvisioningState.DELETING
    }
    requests = ((name, at or now) for name, at in memory.unanswered_deletes if name in not_deleting)
    return tuple((name, at) for name, at in requests if abs(now - at) < LATE_REQUEST)


def may_return(context: PlanningContext, pool: Pool) -> tuple[Blocked, ...]:
    """Return an entry for each VM that is being deleted and may be created again, so that it is not replaced yet.

    Something else deletes or evicts them while a repeated creation request may still arrive. Once they are deleted,
    their creation is requested under the same names, so that each exists only once whatever arrives.
    """
    if context.open_serials.late_retries_until is None:
        return ()
    words = "it is being deleted, and a late request may create it again, so it is not replaced yet"
    return tuple(
        Blocked(Prevented.OPEN_SERIAL, words, member.name)
        for member in context.members_of(pool, context.by_phase.deleting)
        if context.open_serials.is_open(member.name)
    )


def stuck_deletions(context: PlanningContext) -> tuple[Blocked, ...]:
    """Return an entry for each managed VM whose deletion is stuck."""
    since = dict(context.memory.deleting_since)
    return tuple(
        Blocked(
            Prevented.STUCK,
            f"it has been Deleting since {since[member.name]:%Y-%m-%d %H:%M} UTC; other changes no longer "
            "wait for it. See Azure's activity log for the cause",
            member.name,
        )
        for member in context.by_phase.stuck_deleting
    )


def report_stuck(context: PlanningContext, draft: PlanDraft) -> None:
    """Report the deletions that Azure has not completed in time."""
    draft.blocked += stuck_deletions(context)
