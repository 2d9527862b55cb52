"""Lets the audit trail record what a pass has observed, before and after its changes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, runtime_checkable

from controller.engine.pass_errors import attempt

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from controller.engine.pass_report import PassReport
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet
    from providers.base import Provider


@runtime_checkable
class PassHistory(Protocol):
    """A ``ProviderWrapper`` that also records what passes have observed."""

    async def before_changes(
        self, fleet: Fleet, report: PassReport, provider: Provider
    ) -> PassReport:
        """Record the observation of a planned pass."""
        ...

    async def after_changes(self, fleet: Fleet, report: PassReport) -> PassReport:
        """Return the report of a pass that has ended, with what earlier passes have recorded."""
        ...


async def record_pass(
    fleet: Fleet,
    planned: PassReport,
    provider: Provider,
    clock: Clock,
    history: object,
    change: Callable[[PassReport], Awaitable[PassReport]] | None = None,
) -> PassReport:
    """Make the changes of a planned pass, if any, and record the pass if ``history`` is a ``PassHistory``. Nothing is raised."""
    if not isinstance(history, PassHistory):
        return await change(planned) if change else planned
    report = await attempt(history.before_changes(fleet, planned, provider), planned, clock)
    report = await change(report) if change else report
    return await attempt(history.after_changes(fleet, report), report, clock)
