"""Gives a command the facts by which the planner decides about one fleet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.handlers.open_provider import FAILURE_CODES
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.plan import observe_context
from controller.engine.pass_report import failure_verdict
from controller.engine.reconciler import run_pass

if TYPE_CHECKING:
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.engine.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet
    from providers.errors import ProviderError


async def dry_pass(fleet: Fleet, composition: Composition) -> PassReport:
    """Observe and plan a fleet, with the templates that are stored for it."""
    return await run_pass(
        fleet, composition.provider, composition.clock, dry_run=True, services=composition.services
    )


def failure_code(error: ProviderError | None) -> Exit:
    """Return the exit code of a command whose request has failed."""
    return FAILURE_CODES.get(failure_verdict(error), Exit.ERROR) if error else Exit.ERROR


def observed_of(report: PassReport) -> Observed:
    """Return the observation of a pass. Raises ``CommandError`` if it failed."""
    if report.observed is None:
        reason = next(iter(report.error_messages), "it could not be observed")
        raise CommandError(
            f"{report.fleet}: {reason}; nothing was changed", code=failure_code(report.error)
        )
    return report.observed


def context_of(fleet: Fleet, report: PassReport) -> PlanningContext:
    """Return the input of the plan of a pass. Raises ``CommandError`` if its observation failed."""
    observed = observed_of(report)
    return observe_context(fleet, observed, report.memory, observed.observed_at)
