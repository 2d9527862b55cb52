"""Check again, immediately before a delete request, that each victim may still be deleted."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.cleanup import fleet_deletion
from controller.core.disruption.disruption_records import key_of
from controller.core.disruption.quarantine_record import read_entries
from controller.core.model import serials
from controller.core.model.availability import (
    FAILED_OR_EVICTED,
    NOT_SERVING,
    Answer,
    Phase,
    classify,
    serves,
)
from controller.core.model.disruptions import Stage
from controller.core.model.interventions import with_interventions
from controller.core.model.observed import Serials
from controller.core.model.reasons import REPLACEMENTS, Reason
from controller.core.protection import deletion_blockers, suspension, takeover
from controller.core.scaling.batches import delete_batch
from controller.core.warm_pool.record import is_deallocated
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from datetime import datetime

    from controller.core.model.observed import Member, Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

MAX_COUNT_AGE = timedelta(seconds=30)
"""A scale-in relies on the observed number of VMs for this long, and for the time that reading them takes.

Azure may take half a minute for the write before a deletion, and others can delete VMs in the meantime.
"""

_DEPEND_ON_COUNT = REPLACEMENTS | {Reason.SCALE_IN, Reason.POOL_REMOVED}
"""Deletions that are right only while enough other VMs exist."""
_YIELD_TO_QUARANTINE = REPLACEMENTS | {Reason.SCALE_IN, Reason.POOL_REMOVED}

READ_TIME = timedelta(seconds=1) / 25
"""Time to read one VM by name: Azure allows 25 reads per second in a subscription."""


@dataclass(frozen=True, slots=True)
class ConfirmedVictims:
    """Victims that may still be deleted, and the reasons why the others are kept, by name."""

    confirmed: tuple[str, ...]
    kept: Mapping[str, str]


def needs_fresh_observation(fleet: Fleet, plan: Plan) -> bool:
    """Whether to read every VM by name before this plan is carried out.

    A list may still show VMs that no longer exist. An edit that counts them would delete too many. This does
    not matter while nothing can be deleted, because a batch is still running or an approval is missing.
    """
    is_counted = any(step.reason in _DEPEND_ON_COUNT for step in plan.deletes)
    return (is_counted and bool(delete_batch(fleet, plan))) or _takes_out_of_service(plan)


def is_disruptive(plan: Plan) -> bool:
    """Whether a plan deletes, drains or stops a VM, or changes one in place."""
    operates = any(step.action is not Action.START for step in plan.operations)
    return bool(plan.deletes or plan.migrations) or operates or _takes_out_of_service(plan)


def _takes_out_of_service(plan: Plan) -> bool:
    """Whether a VM that may serve is about to be drained or restarted."""
    restarts = any(
        step.action not in {Action.UPDATE, Action.START} and step.reason is not Reason.UNHEALTHY
        for step in plan.operations
    )
    begins = plan.leaving is not None and any(
        one.stage is Stage.DRAINING for one in plan.disruptions
    )
    migrates = any(step.action == "stopTraffic" for step in plan.migrations)
    return restarts or begins or migrates or any(step.stops for step in plan.traffic)


def confirm_victims(
    fleet: Fleet, plan: Plan, fresh: Observed, names: Sequence[str], now: datetime
) -> ConfirmedVictims:
    """Check victims against an observation made immediately before the delete request.

    A victim is kept if it no longer exists, is already being deleted, is not managed, is locked or held, runs
    again although it was to be deleted as failed, or belongs to a fleet that was paused or whose deletion was cancelled.
    """
    obstacle = takeover.block(fleet, fresh, now)
    pause = suspension.describe_pause(with_interventions(fleet, fresh.scale_set))
    if obstacle is not None or pause:
        return ConfirmedVictims((), dict.fromkeys(names, obstacle.detail if obstacle else pause))
    window = serials.OpenSerials("", Serials(1, 1), (), ())
    blockers = deletion_blockers.find_deletion_blockers(fleet, fresh, window, now)
    by_name = {member.name.lower(): member for member in fresh.members}
    reasons = {one.instance: step.reason for step in plan.deletes for one in step.victims}
    kept: dict[str, str] = {}
    for name in names:
        member = by_name.get(name.lower())
        blocker = blockers.by_name.get(member.name) if member else None
        why = blocker.detail if blocker else _why_unsuitable(member, reasons.get(name), now)
        if not why and reasons.get(name) is Reason.TOMBSTONE:
            why = why_cancelled(fleet, fresh, now)
        if not why and reasons.get(name) is Reason.QUARANTINE:
            why = _why_still_kept(fresh, name, now)
        if not why and member and reasons.get(name) in _YIELD_TO_QUARANTINE:
            why = _why_wanted(fresh, member)
        if why:
            kept[name] = why
    return ConfirmedVictims(tuple(name for name in names if name not in kept), kept)


def recovered(plan: Plan, observed: Observed, fresh: Observed) -> frozenset[str]:
    """Return the victims that may serve now, and did not when the plan was made. No floor was checked for them."""
    counted = {
        victim.instance
        for step in plan.deletes
        if step.reason in _DEPEND_ON_COUNT
        for victim in step.victims
    }

    def answers(seen: Observed) -> dict[str, Answer]:
        victims = (vm for vm in seen.members if vm.name in counted)
        return {vm.name: serves(vm.instance, seen.observed_at) for vm in victims}

    before, now = answers(observed), answers(fresh)
    return frozenset(
        name for name in now if before.get(name) is Answer.NO and now[name] is not Answer.NO
    )


def _why_still_kept(fresh: Observed, name: str, now: datetime) -> str:
    entry = read_entries(fresh).get(str(serials.serial_of(name)))
    is_due = entry is not None and not entry.is_draining and entry.until <= now
    return "" if is_due else "its quarantine was extended or cancelled"


def _why_wanted(fresh: Observed, member: Member) -> str:
    return "its quarantine was requested" * (key_of(member) in read_entries(fresh))


def is_count_outdated(
    plan: Plan, observed: Observed, victims: Collection[str], counted_at: datetime, now: datetime
) -> bool:
    """Whether ``victims`` include VMs whose deletion depends on a count of VMs that is too old.

    If the clock was set back, the age is unknown and the count is outdated.
    """
    if timedelta() <= now - counted_at <= MAX_COUNT_AGE + len(observed.owned) * READ_TIME:
        return False
    return any(
        one.instance in victims
        for step in plan.deletes
        if step.reason in _DEPEND_ON_COUNT
        for one in step.victims
    )


def members_to_count(
    plan: Plan, observed: Observed, victims: Sequence[str], now: datetime
) -> tuple[str, ...]:
    """Return the names of the VMs to read again before ``victims`` are deleted; none if their count is recent.

    These are all other managed VMs: if some were lost in the meantime, the scale-in would leave too few.
    """
    if not is_count_outdated(plan, observed, victims, observed.observed_at, now):
        return ()
    return tuple(
        member.name
        for member in observed.owned
        if member.name not in victims
        and classify(member.instance, observed.observed_at) is not Phase.DELETING
    )


def how_outdated(
    observed: Observed, fresh: Observed, names: Sequence[str], victims: Collection[str]
) -> str:
    """Describe how the observation of a plan is outdated by a ``fresh`` one of these VMs; empty if it is not."""
    before, seen = ({vm.name.lower(): vm for vm in found.members} for found in (observed, fresh))
    for name in names:
        member = seen.get(name.lower())
        if member is None:
            return f"the VM list still shows {name}, which no longer exists; nothing is deleted until it is current"
        if classify(member.instance, fresh.observed_at) is Phase.DELETING:
            return f"{name} is already being deleted, which the VM list does not show yet"
        if name in victims:
            continue
        served = serves(before[name.lower()].instance, observed.observed_at) is Answer.YES
        has_stopped = served and serves(member.instance, fresh.observed_at) is not Answer.YES
        if has_stopped or not member.owned:
            return f"{name} no longer counts: it has stopped serving, or lost its tags"
    return ""


def why_cancelled(fleet: Fleet, fresh: Observed, now: datetime) -> str:
    """Return why a fleet is no longer to be deleted, or an empty text if it still is."""
    if fleet_deletion.is_due(fleet, fresh, now):
        return ""
    return "the scale set is no longer marked for deletion"


def _why_unsuitable(member: Member | None, reason: Reason | None, now: datetime) -> str:
    if member is None:
        return "it no longer exists"
    if not member.owned:
        return "it is not managed by this fleet"
    phase = classify(member.instance, now)
    if phase is Phase.DELETING:
        return "it is already being deleted"
    has_started = reason is Reason.WARM_POOL and not is_deallocated(member)
    if has_started or (
        reason in {Reason.FAILED_CREATE, Reason.EVICTED} and phase not in FAILED_OR_EVICTED
    ):
        return f"its state has changed ({phase.value})"
    if reason is Reason.UNHEALTHY and phase not in NOT_SERVING:
        return "it serves again"
    return ""
