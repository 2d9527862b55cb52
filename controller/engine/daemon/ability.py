"""Keeps ``FleetState.inability`` up to date, also for a fleet that this process has given up because of it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.status.inability import find_inability
from controller.engine.middleware.retry_after import RetryAfterMiddleware
from controller.engine.reconciler import run_pass
from providers.errors import ClockSkew, Forbidden, Throttled, Transient

if TYPE_CHECKING:
    from controller.core.status.conditions import StopCause
    from controller.engine.daemon.state_store import FleetState
    from controller.engine.daemon.worker import Dependencies
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet

_OF_THIS_PROCESS = (Transient, Forbidden, ClockSkew)
"""Errors that may come from the network, the identity or the clock of one process."""


def update_inability(deps: Dependencies, key: str) -> StopCause | None:
    """Store and return why this process cannot act on a fleet now."""
    state = deps.store.fleet(key)
    if state is None:
        return None
    found = find_inability(
        dry_run=deps.store.dry_run, problem=deps.problem(), unreachable=state.unreachable
    )
    if found != state.inability:
        deps.recorder.set_inability(state, found)
    return found


def note_observation(deps: Dependencies, state: FleetState, report: PassReport) -> None:
    """Note whether Azure has answered in a pass. ``state`` is from before it. A single failure moves no fleet."""
    if report.plan is None and isinstance(report.error, Throttled):
        return
    error = _failed_observation(report)
    has_failed_before = bool(state.unreachable or _failed_observation(state.report))
    deps.store.update_fleet(state.key, unreachable=error if has_failed_before else "")


async def probe(deps: Dependencies, state: FleetState, fleet: Fleet) -> None:
    """Find out, without the lease, whether a fleet can be observed again.

    A cheaper read could succeed where a pass fails, and the fleet would move back and forth.
    """
    provider = RetryAfterMiddleware(deps.provider, deps.retry_after, state.key)
    note_observation(deps, state, await run_pass(fleet, provider, deps.clock, dry_run=True))


def _failed_observation(report: PassReport | None) -> str:
    if report is None or report.plan is not None:
        return ""
    return str(report.error) if isinstance(report.error, _OF_THIS_PROCESS) else ""
