"""What happens next with a VM that does not work, or what a person can do. Commands are in backticks."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.disruption import disruption_notes
from controller.core.lifecycle import extensions
from controller.core.model.availability import (
    AVAILABLE,
    FAILED_OR_EVICTED,
    Phase,
    classify,
    is_being_stopped,
)
from controller.core.model.disruptions import Stage
from controller.core.model.reasons import Prevented, Reason
from controller.core.model.suggestions import suggest
from controller.core.protection.data_disks import data_disks_deleted_with
from controller.core.status.spec_match import will_change
from providers.base import PowerState

if TYPE_CHECKING:
    from datetime import datetime

    from controller.core.model.disruptions import Disruption, PoolRollout
    from controller.core.model.observed import Member
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet

_COMMON_CAUSE = frozenset({Prevented.MELTDOWN, Prevented.ZONE_SUSPECT})
"""Repairs that wait because many VMs are affected. Evenkeel does nothing until they recover."""

_PASSING = frozenset({Prevented.AVAILABILITY, Prevented.OPEN_SERIAL})

ADVICE_IF_UNHEARD = "look for a common cause, because the source confirms too few VMs"


@dataclass(frozen=True, slots=True)
class Remedy:
    """A sentence about the next step. ``needs_person``: Evenkeel will not take one."""

    words: str
    needs_person: bool = False


def remedy_of(
    fleet: Fleet, plan: Plan, member: Member, now: datetime, *, on_request: bool
) -> Remedy:
    """Return the next step for a VM that does not work. ``on_request``: a person has switched it off with a command."""
    phase = classify(member.instance, now)
    if fleet.absent:
        return Remedy("the spec has `state: Absent`")
    if on_request:
        return Remedy(f"it stays off until {suggest('start', fleet.title, member.name)}")
    if member.name in plan.victims and not _is_held(plan, member.name):
        return Remedy("Evenkeel deletes it")
    if phase in FAILED_OR_EVICTED:
        return _of_leaving(fleet, plan, member.name)
    return _of_kept(fleet, plan, member, phase, now)


def _of_kept(fleet: Fleet, plan: Plan, member: Member, phase: Phase, now: datetime) -> Remedy:
    found = _next_step(plan, member, phase, now)
    if found is not None and not found.needs_person:
        return found
    stuck = _rollout_stopped_by(plan, member, phase)
    if stuck is not None and (found is None or stuck.cause):
        # A restart or replacement would bring the same template again.
        return Remedy(rollout_remedy(fleet.title, stuck), needs_person=True)
    by_hand = _by_hand(fleet, member, phase)
    return Remedy(f"{found.words}. Or {by_hand}" if found else by_hand, needs_person=True)


def rollout_remedy(fleet: str, rollout: PoolRollout) -> str:
    """Return what a person can do about a stuck rollout, and so about the new VMs that stop it."""
    repair = "repair the VMs that do not serve"
    if rollout.is_rolled_back:
        return f"{repair}, or edit the template"
    resume = f" and run {suggest('rollout resume', fleet)}" if rollout.state == "Paused" else ""
    return (
        f"undo the rollout with {suggest('rollout undo', fleet)}, or correct the template. "
        f"If the template is not the cause, {repair}{resume}"
    )


def _rollout_stopped_by(plan: Plan, member: Member, phase: Phase) -> PoolRollout | None:
    """The stuck rollout whose new template a VM has; None if there is none."""
    if phase is Phase.STOPPED or member.adopted or member.name in plan.rolling:
        return None
    stuck = (one for one in plan.rollouts if one.stuck and not one.is_rolled_back)
    return next((one for one in stuck if one.pool == (member.pool or "")), None)


def _next_step(plan: Plan, member: Member, phase: Phase, now: datetime) -> Remedy | None:
    """What Evenkeel does with a VM that it keeps for now; None if nothing helps it."""
    judged = plan.not_available.get(member.name, AVAILABLE)
    if judged.is_unheard and judged.is_overdue(now):
        # No rollout or replacement can end this: the source would confirm no new VM either.
        return Remedy(ADVICE_IF_UNHEARD, needs_person=True)
    work = next((one for one in plan.disruptions if one.instance == member.name), None)
    return _of_work(plan, work, now) if work else _later(plan, member, phase, now)


def _is_held(plan: Plan, name: str) -> bool:
    return any(one.instance == name for step in plan.held for one in step.victims)


def _of_leaving(fleet: Fleet, plan: Plan, name: str) -> Remedy:
    """Failed creations and evicted VMs are deleted, unless something prevents that for an unknown time."""
    if fleet.suspended:
        return Remedy("Evenkeel replaces it when the fleet is resumed")
    obstacle = next((one for one in plan.blocked if one.instance == name), None)
    if obstacle is None:
        return Remedy("Evenkeel replaces it")
    is_next = obstacle.reason is Prevented.MAX_DELETE and fleet.limits.max_delete != 0
    if obstacle.until is not None or obstacle.reason in _PASSING or is_next:
        return Remedy(f"Evenkeel deletes it later: {obstacle.detail}")
    return Remedy(f"remove what prevents its deletion: {obstacle.detail}", needs_person=True)


def _of_work(plan: Plan, work: Disruption, now: datetime) -> Remedy | None:
    """The next step for a VM that is to be repaired, replaced or changed; None if that does not help it."""
    waits = work.waits
    if waits and waits.reason in _COMMON_CAUSE:
        words = f"look for a common cause, because its repair waits: {waits.detail}"
        return Remedy(words, needs_person=True)
    if waits and waits.reason is Prevented.REPAIR_FAILED:
        return Remedy(f"inspect the VM: {work.why}, and its repair has failed", needs_person=True)
    if waits and (work.needs_person or disruption_notes.is_forbidden(work)):
        return Remedy(
            f"remove what blocks its repair or replacement: {waits.detail}", needs_person=True
        )
    is_later = work.stage is Stage.PENDING and work.reason is Reason.DRIFTED
    is_watched = waits is not None and waits.reason is Prevented.GRACE_PERIOD
    if (work.is_outstanding or is_watched) and (will_change(plan) or not is_later):
        return Remedy(f"it {disruption_notes.describe(work, now)}")
    return None


def _later(plan: Plan, member: Member, phase: Phase, now: datetime) -> Remedy | None:
    """The next step for a VM about which a later pass decides; None if none will."""
    if is_being_stopped(member.instance):
        return Remedy("Evenkeel soon checks whether it was evicted")
    is_on_trial = any(
        one.pool == (member.pool or "")
        and one.state == "Rolling"
        and not (one.stuck or one.held or one.idle)
        for one in plan.rollouts
    )
    if is_on_trial and phase is not Phase.STOPPED and not member.adopted:
        return Remedy("the rollout waits for it, and pauses or rolls back if it does not recover")
    judged = plan.not_available.get(member.name, AVAILABLE)
    if judged.is_unconfirmed and not judged.is_overdue(now):
        return Remedy("it may still be confirmed; until then it does not count as available")
    created = member.instance.created_at
    is_new = created is not None and now - created < disruption_notes.PROGRESS_DEADLINE
    if phase is Phase.UNHEALTHY and is_new:
        return Remedy("it is new, and its application may still be starting")
    return None


def _by_hand(fleet: Fleet, member: Member, phase: Phase) -> str:
    has_disks = bool(data_disks_deleted_with(member.instance))
    command = suggest("replace", fleet.title, member.name, more=["--delete-data-disks"] * has_disks)
    replace = f"replace it with {command}{', which deletes its data disks' * has_disks}"
    can_repair = fleet.repair is None and not member.is_exempt(fleet)
    automatic = ". With `spec.repair`, Evenkeel repairs such VMs" if can_repair else ""
    if phase is Phase.RUNNING:
        return f"check the VM and what reports on it: Evenkeel repairs no VM whose availability is unknown. If the VM is broken, {replace}"
    if phase is Phase.UNHEALTHY:
        return f"restart it with {suggest('restart', fleet.title, member.name)}, or {replace}{automatic}"
    failed = [found for found in extensions.failed(member.instance) if not found.is_foreign]
    if phase is Phase.DEGRADED and failed:
        return f"repair extension {failed[0].name} on the VM, or {replace}"
    if phase is Phase.DEGRADED:
        return f"restart it with {suggest('restart', fleet.title, member.name)}, or {replace}"
    is_repairable = phase is Phase.FAILED or member.instance.power_state is PowerState.STOPPED
    return f"start it with {suggest('start', fleet.title, member.name)}, or {replace}{automatic * is_repairable}"
