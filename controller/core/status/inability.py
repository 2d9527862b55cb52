"""Whether a process can act on a fleet, and if not, why. Its claim on the lease, conditions and alerts follow from that."""

from __future__ import annotations

from controller.core.status.conditions import CHANGES_STOPPED, StopCause

DRY_RUN = StopCause(
    "DryRun", "no changes are made, because the daemon runs with --dry-run", lasting=False
)


def find_inability(*, dry_run: bool, problem: str | None, unreachable: str) -> StopCause | None:
    """Return why this process cannot act on a fleet; None if it can. Another process may be able to.

    ``problem`` stops all its changes, such as a state directory that cannot be written. ``unreachable`` is the error
    with which its observations of the fleet keep failing, or empty.
    """
    if dry_run:
        return DRY_RUN
    if problem:
        return StopCause(CHANGES_STOPPED, problem)
    if unreachable:
        words = f"this process cannot read the fleet from Azure: {unreachable}"
        return StopCause("Unreachable", words, lasting=False)
    return None
