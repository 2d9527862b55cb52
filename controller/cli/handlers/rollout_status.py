"""The command ``rollout status``: how far the rollouts of a fleet are, and which VMs are replaced, drained or restarted."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.handlers.fleet_context import context_of, dry_pass, observed_of
from controller.cli.handlers.open_provider import open_provider
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.rollout_text import RolloutStatus, status_document, status_lines
from controller.cli.output.template_history import print_history
from controller.core.cost.estimate import with_cost
from controller.core.later_steps import with_later_steps
from controller.engine.actions.rollout import daemon_with_other_template
from controller.formats.documents.rollout_history import history_document

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.engine.pass_report import PassReport
    from controller.spec.values import Fleet


def show_rollout(fleet: Fleet, source: ProviderOptions, printer: Printer) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    with open_provider(source, read_only=True) as composition:
        status = status_of(fleet, composition.run(dry_pass(fleet, composition)))
    if host := daemon_with_other_template(status.context):
        words = f"the daemon on {host} uses another template than this spec has; this shows what the spec would lead to"
        printer.message(printer.err.wrap(f"evenkeel: warning: {words}", "  ", first=""))
    if printer.output == "text":
        printer.data("\n".join(status_lines(status, printer.out)))
    else:
        printer.document(status_document(status))
    return Exit.DONE


def show_history(fleet: Fleet, source: ProviderOptions, printer: Printer) -> int:
    """Run ``rollout history``, and return the exit code. Raises ``CommandError``."""
    with open_provider(source, read_only=True) as composition:
        observed = observed_of(composition.run(dry_pass(fleet, composition)))
    print_history(history_document(fleet, observed), printer)
    return Exit.DONE


def status_of(fleet: Fleet, report: PassReport) -> RolloutStatus:
    """Return the status after a pass. Raises ``CommandError`` if the pass has failed."""
    context = context_of(fleet, report)
    if report.plan is None or report.status is None:
        raise CommandError(f"fleet {fleet.title} could not be planned")
    plan = report.plan
    if plan.cost and report.observed:
        # What the fleet costs when the rollout has ended, not after the next pass.
        whole = with_later_steps(fleet, report.observed, report.memory, plan)
        plan = with_cost(plan.cost.prices, fleet, report.observed, whole)
    return RolloutStatus(context, plan, report.status)
