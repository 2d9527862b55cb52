"""Adds early warnings, fallbacks and prices to the report of a pass. They follow the plan, so they cannot alter its steps."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.core.cost.estimate import with_cost
from controller.core.early_warnings.findings import conditions_of, notes_of
from controller.engine.observe.early_warnings import find_warnings

if TYPE_CHECKING:
    from controller.core.early_warnings.findings import Finding
    from controller.core.model.prices import Prices
    from controller.engine.pass_context import PassContext
    from controller.engine.pass_report import PassReport
    from controller.engine.services import Services
    from controller.spec.values import Fleet


async def read_warnings(context: PassContext, fleet: Fleet, report: PassReport) -> PassReport:
    """Add early warnings, if this process looks for them."""
    lookups, observed = context.services.lookups, report.observed
    if lookups is None or observed is None or report.plan is None or report.status is None:
        return report
    forecast, is_changed = report.memory.scaling.forecast, bool(report.outcomes)
    warnings = await find_warnings(
        fleet, context.provider, lookups, observed, forecast=forecast, is_changed=is_changed
    )
    return with_warnings(report, tuple(warnings))


def with_warnings(report: PassReport, warnings: tuple[Finding, ...]) -> PassReport:
    """Add warnings to a report, to the notes of its plan and to the conditions of its status."""
    planned, status = report.plan, report.status
    if not warnings or planned is None or status is None:
        return report
    notes = (*planned.notes, *(note for note in notes_of(warnings) if note not in planned.notes))
    status = replace(status, conditions=(*status.conditions, *conditions_of(warnings)))
    return replace(report, warnings=warnings, plan=replace(planned, notes=notes), status=status)


def with_fallbacks(report: PassReport, services: Services) -> PassReport:
    """Add the fallbacks that the provider has used and no report has yet. Only for a report that users get to see."""
    new = services.new_fallbacks()
    return replace(report, fallbacks=(*report.fallbacks, *new)) if new else report


def with_prices(report: PassReport, fleet: Fleet, prices: Prices | None) -> PassReport:
    """Add the cost of the fleet to the plan of a report, if there are prices."""
    if prices is None or report.plan is None or report.observed is None:
        return report
    return replace(report, plan=with_cost(prices, fleet, report.observed, report.plan))
