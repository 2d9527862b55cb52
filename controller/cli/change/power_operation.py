"""The commands ``start``, ``stop``, ``deallocate``, ``restart`` and ``redeploy``: one operation on one VM."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.change.audit_recording import Recording, recorded
from controller.cli.change.scale_set_tags import failure_code, observed_of
from controller.cli.inspect.load_specs import load_specs, select_one
from controller.cli.inspect.open_provider import open_provider
from controller.cli.terminal.exit_codes import CommandError, Exit
from controller.core.context.planning_context import build_context
from controller.core.model.observed import Memory
from controller.core.model.reasons import Reason
from controller.core.model.steps import Install
from controller.core.replace import power
from controller.core.replace.actions import POWER_OPERATIONS
from controller.engine.reconcile.reconciler import run_pass
from providers.base import PowerOperation
from providers.errors import ProviderError

if TYPE_CHECKING:
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.terminal.printer import Printer
    from controller.core.model.observed import Member
    from controller.engine.reconcile.pass_report import PassReport
    from controller.engine.reconcile.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.sources.allowed_groups import AllowedGroup
    from controller.spec.values import Fleet

_ACTIONS = {operation: action for action, operation in POWER_OPERATIONS.items()}


@dataclass(frozen=True, slots=True)
class PowerRequest:
    """The options of a power operation. ``instance`` is a pair of a fleet and a VM. ``force`` ignores availability."""

    operation: PowerOperation
    instance: tuple[str, str]
    paths: tuple[str, ...]
    source: ProviderOptions
    printer: Printer
    recording: RecordingOptions
    allowed_groups: tuple[AllowedGroup, ...] = ()
    force: bool = False
    dry_run: bool = False

    @property
    def verb(self) -> str:
        """The name of the command."""
        return "stop" if self.operation is PowerOperation.POWER_OFF else self.operation.value


def operate(request: PowerRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    printer, (name, instance) = request.printer, request.instance
    printer.message(f"evenkeel: {request.source.sentence}")
    fleet = select_one(load_specs(request.paths, printer, request.allowed_groups), name)
    recording = Recording(
        request.recording.audit,
        request.recording.state_directory,
        request.paths,
        command=f"evenkeel {request.verb}",
    )
    if request.dry_run:
        with open_provider(request.source, read_only=True) as composition:
            composition.run(_check(request, fleet, composition))
    else:
        with (
            open_provider(request.source) as composition,
            recorded(recording, composition, printer) as wrap_provider,
        ):
            composition.run(_operate(request, fleet, composition, wrap_provider))
    done = "would be accepted" if request.dry_run else "requested"
    if printer.output == "text":
        printer.data(f"{request.verb} {fleet.title}/{instance}: {done}\n")
    else:
        printer.document({"operation": request.verb, "instance": instance, "result": done})
    return Exit.DONE


async def _check(request: PowerRequest, fleet: Fleet, composition: Composition) -> PassReport:
    """Observe the fleet, and raise ``CommandError`` if the operation should not be made."""
    report = await run_pass(
        fleet, composition.provider, composition.clock, dry_run=True, services=composition.services
    )
    observed = observed_of(report)
    context = build_context(fleet, observed, Memory(), observed.observed_at)
    member = _member(fleet, context.observed.members, request.instance[1])
    why = power.refusal(context, member, _ACTIONS[request.operation])
    if why and not request.force:
        raise CommandError(
            f"{member.name} was not changed: {why}", hint="to proceed anyway, add --force"
        )
    return report


def _member(fleet: Fleet, members: tuple[Member, ...], name: str) -> Member:
    found = next((one for one in members if one.name.lower() == name.lower() and one.owned), None)
    if found is None:
        raise CommandError(f"fleet {fleet.title} manages no instance {name}")
    return found


async def _operate(
    request: PowerRequest,
    fleet: Fleet,
    composition: Composition,
    wrap_provider: ProviderWrapper | None,
) -> None:
    report, provider = await _check(request, fleet, composition), composition.provider
    name = request.instance[1]
    if wrap_provider is not None and report.plan is not None:
        # The audit trail takes the reason from the plan.
        why = request.recording.sentence(f"{request.verb} was requested")
        step = Install(name, "", Reason.ASKED, why)
        recorded_plan = replace(report.plan, steps=(step,), approval=None)
        provider = wrap_provider(fleet, replace(report, plan=recorded_plan), provider)
    try:
        await provider.operate(fleet.ref, name, request.operation)
    except ProviderError as error:
        raise CommandError(f"{name}: {error}", code=failure_code(error)) from error
