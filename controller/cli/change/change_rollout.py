"""The command ``rollout``: shows, pauses, continues or restarts the rollouts of a fleet."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.cli.change.audit_recording import Recording
from controller.cli.change.scale_set_tags import TagChange, change_tags, observed_of
from controller.cli.inspect.load_specs import load_specs, select_one
from controller.cli.inspect.open_provider import open_provider
from controller.cli.terminal.exit_codes import CommandError, Exit
from controller.cli.terminal.screen import legible
from controller.core.model.observed import Memory
from controller.core.model.tags import ROLLOUT
from controller.core.plan import observe_context
from controller.core.rollout import control
from controller.engine.reconcile.reconciler import run_pass

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.terminal.printer import Printer
    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.engine.reconcile.pass_report import PassReport
    from controller.sources.allowed_groups import AllowedGroup
    from controller.spec.values import Fleet
    from providers.base import Json

_DONE = {
    control.Command.PAUSE: "Paused: no other VM of {} is replaced until you resume",
    control.Command.RESUME: "Resumed: the rollout of {} continues",
    control.Command.RESTART: "Restarted: all VMs of {} are replaced, a few at a time",
}
_BAR = 20


@dataclass(frozen=True, slots=True)
class RolloutRequest:
    """The options of ``rollout``. ``action`` None: only show the rollout."""

    fleet: str
    action: control.Command | None
    paths: tuple[str, ...]
    source: ProviderOptions
    printer: Printer
    recording: RecordingOptions
    allowed_groups: tuple[AllowedGroup, ...] = ()
    dry_run: bool = False


def change_rollout(request: RolloutRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    printer, action = request.printer, request.action
    printer.message(f"evenkeel: {request.source.sentence}")
    fleet = select_one(load_specs(request.paths, printer, request.allowed_groups), request.fleet)
    if not fleet.update.rolling:
        raise CommandError(
            f"fleet {fleet.title} has no rollouts",
            hint="add spec.update to its spec, such as: update: {}",
        )
    if action is None:
        return _show(request, fleet)

    def values(fleet: Fleet, observed: Observed) -> dict[str, str]:
        if observed.scale_set is None:
            raise CommandError(f"the scale set of fleet {fleet.title} does not exist")
        return {ROLLOUT: control.after_command(_context(fleet, observed), action)}

    if request.dry_run:
        values(fleet, observed_of(_dry_pass(request, fleet)))
        if printer.output == "text":
            printer.data(f"rollout {action.value} {fleet.title}: would be accepted\n")
        else:
            printer.document({"fleet": fleet.title, "action": action.value, "dryRun": True})
        return Exit.DONE
    why = request.recording.sentence(f"rollout {action.value}")
    recording = Recording(
        request.recording.audit,
        request.recording.state_directory,
        request.paths,
        command="evenkeel rollout",
    )
    change_tags((fleet,), TagChange(values, why), recording, request.source, printer)
    if printer.output == "text":
        printer.data(_DONE[action].format(fleet.title) + "\n")
    else:
        printer.document({"fleet": fleet.title, "action": action.value})
    return Exit.DONE


def _context(fleet: Fleet, observed: Observed) -> PlanningContext:
    return observe_context(fleet, observed, Memory(), observed.observed_at)


def _dry_pass(request: RolloutRequest, fleet: Fleet) -> PassReport:
    with open_provider(request.source, read_only=True) as composition:
        return composition.run(
            run_pass(
                fleet,
                composition.provider,
                composition.clock,
                dry_run=True,
                services=composition.services,
            )
        )


def _show(request: RolloutRequest, fleet: Fleet) -> int:
    report = _dry_pass(request, fleet)
    observed_of(report)
    if report.plan is None:
        raise CommandError(f"fleet {fleet.title} could not be planned")
    rows = _rows(report.plan)
    if request.printer.output == "text":
        request.printer.data(_text(fleet, rows, report.plan))
    else:
        replacing = [{"name": one.instance, "why": one.detail} for one in report.plan.waiting]
        document: dict[str, Json] = {
            "fleet": fleet.title,
            "pools": [*rows],
            "replacing": [*replacing],
        }
        request.printer.document(document)
    return Exit.DONE


def _rows(plan: Plan) -> list[dict[str, Json]]:
    """Return the rollout of each pool."""
    return [
        {
            "pool": one.pool,
            "state": one.state,
            "step": one.step,
            "steps": one.steps,
            "updated": one.updated,
            "outdated": one.outdated,
            "desired": one.desired,
            "waits": one.waits,
        }
        for one in plan.rollouts
    ]


def _text(fleet: Fleet, rows: list[dict[str, Json]], plan: Plan) -> str:
    lines = [f"{fleet.title}   {plan.desired} desired, {plan.observed} current"]
    for row in rows:
        updated, desired = int(str(row["updated"])), int(str(row["desired"]))
        filled = _BAR * min(updated, desired) // max(1, desired)
        pool = f"pool {row['pool']}: " if row["pool"] else ""
        step = f", step {row['step']} of {row['steps']}" if row["outdated"] else ""
        lines.append(f"  {pool}{row['state']}{step}")
        lines.append(
            f"  [{'#' * filled}{'.' * (_BAR - filled)}]  {updated} of {desired} up to date"
        )
        if row["waits"]:
            lines.append(f"  waiting: {row['waits']}")
    lines += [f"  -/+ {one.instance}: {one.detail}" for one in plan.waiting]
    return legible("\n".join(lines)) + "\n"
