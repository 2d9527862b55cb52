"""Why a VM must not be replaced, restarted or changed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.disruption import reimage
from controller.core.model.availability import Phase, classify
from controller.core.model.reasons import Blocked, Prevented
from controller.core.protection.data_disks import data_disks_deleted_with
from controller.core.protection.deletion_blockers import hold_of
from controller.core.protection.locks import describe_scope, read_only_lock
from controller.spec.values import Action
from providers.base import PowerState

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

LASTING = frozenset(
    {
        Prevented.LOCKED,
        Prevented.HELD,
        Prevented.PROTECTED,
        Prevented.SWITCHED_OFF,
        Prevented.DATA_DISKS,
    }
)
"""Obstacles that a person has put on one VM. A rollout ends without such VMs."""

_ERASING = frozenset({Action.REPLACE, Action.REIMAGE})


def protection(
    context: PlanningContext, member: Member, action: Action, *, is_asked: bool = False
) -> Blocked | None:
    """Return the lock or hold that forbids an action, or what it would lose.

    What protects a VM from deletion does not prevent a restart, except a hold: its owner may want the VM as it is.
    """
    disks = _data_disks(context, member) if action is Action.REPLACE and not is_asked else None
    if context.blockers.may_delete(member.name):
        return reimage.obstacle(context, member) if action is Action.REIMAGE else disks
    ref = context.fleet.ref
    if action in _ERASING:
        found = context.blockers.by_name[member.name]
        if disks and found.reason is Prevented.SUSPENDED:
            return disks  # They outlast the suspension.
        return Blocked(found.reason, found.detail, member.name, found.until)
    if lock := read_only_lock(ref.instance_id(member.name), context.observed.locks):
        words = f"{lock.level} lock {describe_scope(ref, lock.scope)}"
        return Blocked(Prevented.LOCKED, words, member.name)
    held = None if is_asked else hold_of(context.fleet, context.observed, member, context.now)
    return Blocked(held.reason, held.detail, member.name, held.until) if held else None


def _data_disks(context: PlanningContext, member: Member) -> Blocked | None:
    """The disks of the VM count, not those of the spec: it may have an earlier template, or a disk that a person attached."""
    if context.fleet.update.discards_data_disks:
        return None
    disks = data_disks_deleted_with(member.instance)
    if disks is None and member.adopted:
        # No template says which disks it should have.
        return Blocked(
            Prevented.DATA_DISKS, "it is adopted, and its disks are unknown", member.name
        )
    if not disks:
        return None
    words = (
        f"its data disks would be deleted with it ({', '.join(disks)}); "
        "set their deleteOption to Detach on the VM, or allow it with update.dataDisks: Discard"
    )
    return Blocked(Prevented.DATA_DISKS, words, member.name)


def switched_off(context: PlanningContext, member: Member) -> Blocked | None:
    """Return why a VM is left alone because it is off, or because a person has drained it. Its disks may still be needed."""
    record = context.disruption_records.get(member.name)
    if record and record.is_wanted_out:
        verb = "stopped" if record.is_by_person and record.action is not Action.DRAIN else "drained"
        return Blocked(Prevented.SWITCHED_OFF, f"a person has {verb} it", member.name)
    is_running = member.instance.power_state is PowerState.RUNNING
    if is_running or classify(member.instance, context.now) is not Phase.STOPPED:
        return None
    # A redeployment stops the VM for a moment.
    if record and record.is_in_progress(member.instance, context.now):
        return None
    return Blocked(Prevented.SWITCHED_OFF, f"it is {member.instance.power_state}", member.name)


def is_off_on_purpose(context: PlanningContext, member: Member) -> bool:
    """Whether certainly a person has taken a VM out of service. A VM that is only stopped may have shut itself down."""
    record = context.disruption_records.get(member.name)
    if record and record.is_wanted_out:
        return record.has_lasting_drain or (record.is_by_person and not record.waits)
    is_deallocated = member.instance.power_state is PowerState.DEALLOCATED
    return is_deallocated and classify(member.instance, context.now) is Phase.STOPPED
