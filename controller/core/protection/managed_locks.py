"""With ``protection.manageLocks``, each VM that the spec protects has a lock of Evenkeel's, and no other VM has one.

Nothing is recorded: the locks themselves show what is left to do. Whether one is removed depends only on the spec and the time,
so a list that lacks the VM removes none.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from controller.core.context import memory_updates
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import SetLock
from controller.core.protection.limits import is_observe_only
from providers.base import LockChange, ProvisioningState
from providers.managed_locks import locked_instance, managed_lock

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from controller.core.context.plan_draft import PlanDraft
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Memory, Observed
    from controller.spec.values import Fleet, Hold

RETRY_AFTER = timedelta(minutes=5)
"""How long a refused change of a lock is not requested again. A new role takes about as long to apply."""


def being_unlocked(
    fleet: Fleet, observed: Observed, memory: Memory, now: datetime
) -> frozenset[str]:
    """Return the VMs, in lower case, whose lock is removed before any deletion of this pass.

    Plans take them for unlocked: otherwise a scale-in would delete another VM in place of one whose protection has just ended.
    """
    if is_observe_only(fleet) or fleet.is_frozen:
        return frozenset()
    return frozenset(
        name.lower()
        for name in unwanted_locks(fleet, observed, now)
        if memory_updates.refusal_of_lock(memory, name) is None
    )


def plan_locks(context: PlanningContext, draft: PlanDraft) -> None:
    """Add the steps that create and remove locks."""
    fleet, observed = context.fleet, context.observed
    if observed.locks is None:
        if observed.exists and _wanted(fleet, context.now):
            words = "the locks could not be read, so none is created for protection.manageLocks"
            draft.blocked.append(Blocked(Prevented.LOCKS_UNREADABLE, words))
        return
    for step in (*_creations(context, draft), *_removals(context)):
        refusal = memory_updates.refusal_of_lock(context.memory, step.instance)
        if refusal and context.now < refusal.at + RETRY_AFTER:
            draft.blocked.append(Blocked(Prevented.REFUSED, refusal.detail, step.instance))
        else:
            draft.add_step(step)


def report_kept_locks(context: PlanningContext, draft: PlanDraft) -> None:
    """Say how to remove the locks that stay because the fleet is not changed."""
    for name in unwanted_locks(context.fleet, context.observed, context.now):
        lock = managed_lock(context.fleet.ref, name)
        draft.notes.append(
            f"{name} keeps its lock while the fleet is not changed; to remove it: "
            f"az lock delete --ids '{lock.scope}/providers/Microsoft.Authorization/locks/{lock.name}'"
        )


def _creations(context: PlanningContext, draft: PlanDraft) -> Iterator[SetLock]:
    wanted = _wanted(context.fleet, context.now)
    if not wanted:
        return
    present = {(one.scope.lower(), one.name): one for one in context.observed.locks or ()}
    for member in context.observed.managed:
        hold = wanted.get(member.name.lower())
        if hold is None or member.instance.provisioning_state is ProvisioningState.DELETING:
            continue
        own = managed_lock(context.fleet.ref, member.name)
        found = present.get((own.scope.lower(), own.name))
        if found is None:
            why = f"create a CanNotDelete lock: protected by {hold.owner}: {hold.reason}"
            yield SetLock(member.name, LockChange.ADD, Reason.PROTECTION, why)
        elif locked_instance(context.fleet.ref, found) is None:
            draft.notes.append(
                f"someone has edited the lock {own.name} on {member.name}, so Evenkeel will not remove it"
            )


def _removals(context: PlanningContext) -> Iterator[SetLock]:
    fleet = context.fleet
    cause = "its protection has ended" if fleet.manage_locks else "protection.manageLocks is off"
    for name in unwanted_locks(fleet, context.observed, context.now):
        why = f"remove Evenkeel's lock: {cause}"
        yield SetLock(name, LockChange.REMOVE, Reason.PROTECTION_ENDED, why)


def _wanted(fleet: Fleet, now: datetime) -> dict[str, Hold]:
    """Return the protections that ask for a lock, by VM name in lower case."""
    return {
        name.lower(): hold
        for name, hold in fleet.holds.items()
        if fleet.manage_locks and (hold.until is None or hold.until > now)
    }


def unwanted_locks(fleet: Fleet, observed: Observed, now: datetime) -> list[str]:
    """Return the VMs that have a lock of Evenkeel's without such a protection. They may be gone."""
    locked = {locked_instance(fleet.ref, lock) for lock in observed.locks or ()}
    wanted = _wanted(fleet, now)
    return sorted(name for name in locked if name and name.lower() not in wanted)
