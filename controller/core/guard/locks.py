"""Checks the changes of locks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.base import LockChange
from providers.managed_locks import locked_instance

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.guard.proposal import Proposal
    from providers.base import Lock


def check(proposal: Proposal) -> Iterator[str]:
    """A lock is created only on a managed VM that the spec wants locked, and only Evenkeel's own is removed from any other."""
    fleet, observed = proposal.fleet, proposal.observed
    for step in proposal.plan.lock_changes:
        name = step.instance.lower()
        ends = [hold.until for held, hold in fleet.holds.items() if held.lower() == name]
        is_wanted = fleet.manage_locks and any(end is None or end > proposal.now for end in ends)
        if step.request is LockChange.ADD:
            if not (is_wanted and any(one.name.lower() == name for one in observed.managed)):
                yield f"{step.instance} would be locked but is no managed VM that the spec wants locked"
        elif is_wanted:
            yield f"the lock of {step.instance} would be removed although its protection has not ended"
        elif not any(_owner(proposal, lock) == name for lock in observed.locks or ()):
            yield f"a lock of {step.instance} would be removed that Evenkeel has not created"


def remaining(proposal: Proposal) -> list[Lock]:
    """Return the locks that the plan does not remove."""
    steps = proposal.plan.lock_changes
    unlocked = {step.instance.lower() for step in steps if step.request is LockChange.REMOVE}
    found = proposal.observed.locks or ()
    return [one for one in found if not unlocked or _owner(proposal, one) not in unlocked]


def _owner(proposal: Proposal, lock: Lock) -> str:
    return (locked_instance(proposal.fleet.ref, lock) or "").lower()
