"""The command ``replace``: records in a tag of the scale set which VMs are to be replaced."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.change.audit_recording import Recording
from controller.cli.change.reconcile_output import Result, print_result
from controller.cli.change.scale_set_tags import TagChange, change_tags
from controller.cli.inspect.load_specs import load_specs, select_one
from controller.cli.inspect.observe_fleets import print_errors
from controller.cli.inspect.open_provider import open_provider
from controller.cli.inspect.pass_results import exit_code
from controller.cli.terminal.exit_codes import CommandError, Exit
from controller.core.later_steps import with_later_steps
from controller.core.model.tags import LEAVING, VALUE_LIMIT
from controller.core.plan import plan
from controller.core.protection.data_disks import data_disks_deleted_with
from controller.core.records import marks
from controller.engine.reconcile.reconciler import run_pass
from controller.formats.views.phrases import counted

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.terminal.printer import Printer
    from controller.core.model.observed import Member, Observed
    from controller.engine.reconcile.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.sources.allowed_groups import AllowedGroup
    from controller.spec.values import Fleet

_ATTEMPTS = 5
"""How often the tag is written if another process changes the scale set at the same time."""


@dataclass(frozen=True, slots=True)
class ReplacementRequest:
    """The options of ``replace``. ``instances`` are pairs of a fleet and a VM."""

    instances: tuple[tuple[str, str], ...]
    paths: tuple[str, ...]
    source: ProviderOptions
    printer: Printer
    recording: RecordingOptions
    allowed_groups: tuple[AllowedGroup, ...] = ()
    cancel: bool = False
    dry_run: bool = False
    delete_data_disks: bool = False

    @property
    def why(self) -> str:
        """The sentence in the audit trail."""
        what = "withdraws the request to replace" if self.cancel else "requests to replace"
        names = ", ".join(name for _, name in self.instances)
        return self.recording.sentence(f"{what} {names}")


def request_replacement(request: ReplacementRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    printer = request.printer
    printer.message(f"evenkeel: {request.source.sentence}")
    specs = load_specs(request.paths, printer, request.allowed_groups)
    chosen: dict[str, Fleet] = {}
    names: dict[str, list[str]] = {}
    for name, instance in request.instances:
        fleet = select_one(specs, name)
        chosen[fleet.ref.id] = fleet
        names.setdefault(fleet.ref.id, []).append(instance)
    fleets = tuple(chosen.values())
    if request.dry_run:
        with open_provider(request.source, read_only=True) as composition:
            reports = composition.run(_planned(request, composition, fleets, names))
        print_errors(reports, printer)
        print_result(Result(fleets, reports, dry_run=True), printer, command="")
        return exit_code(reports, broken=False, detailed=False)

    def values(fleet: Fleet, observed: Observed) -> dict[str, str]:
        return {LEAVING: _new_value(request, fleet, observed, names[fleet.ref.id])}

    recording = Recording(
        request.recording.audit,
        request.recording.state_directory,
        request.paths,
        command="evenkeel replace",
    )
    change_tags(fleets, TagChange(values, request.why), recording, request.source, printer)
    _print(request, is_rolling=any(fleet.update.rolling for fleet in fleets))
    return Exit.DONE


async def _planned(
    request: ReplacementRequest,
    composition: Composition,
    fleets: Sequence[Fleet],
    names: Mapping[str, Sequence[str]],
) -> tuple[PassReport, ...]:
    """Return the plans that the request leads to."""
    reports: list[PassReport] = []
    for fleet in fleets:
        report = await run_pass(
            fleet,
            composition.provider,
            composition.clock,
            dry_run=True,
            services=composition.services,
        )
        if report.observed is not None:
            value = _new_value(request, fleet, report.observed, names[fleet.ref.id])
            observed = _with_tag(report.observed, value)
            made = plan(fleet, observed, report.memory, observed.observed_at)
            made = with_later_steps(fleet, observed, report.memory, made)
            report = replace(report, observed=observed, plan=made)
        reports.append(report)
    return tuple(reports)


def _new_value(
    request: ReplacementRequest, fleet: Fleet, observed: Observed, names: Sequence[str]
) -> str:
    """Return the new value of the tag. Raises ``CommandError`` for VMs that the fleet does not manage."""
    if observed.scale_set is None:
        raise CommandError(f"the scale set of fleet {fleet.title} does not exist")
    members = [_member(fleet, observed, name) for name in names]
    present = marks.read_marks(observed)
    if request.cancel:
        return marks.format_marks(marks.withdraw(present, members))
    if not request.delete_data_disks:
        for member in members:
            _check_data_disks(member)
    found = marks.request(present, members)
    if len(marks.format_marks(found)) > VALUE_LIMIT:
        raise CommandError(
            f"too many instances of {fleet.title} are to be replaced: the tag {LEAVING} is full",
            hint="wait until some are replaced, then request the others",
        )
    return marks.format_marks(found)


def _member(fleet: Fleet, observed: Observed, name: str) -> Member:
    found = next((one for one in observed.members if one.name.lower() == name.lower()), None)
    if found is None:
        raise CommandError(f"fleet {fleet.title} has no instance {name}")
    if not found.owned:
        raise CommandError(
            f"{name} is in the scale set of fleet {fleet.title}, but is not managed by it",
            hint=f"to manage it, add it to spec.adopt of {fleet.title}",
        )
    return found


def _check_data_disks(member: Member) -> None:
    """Raise ``CommandError`` if the data disks of a VM would be deleted with it."""
    disks = data_disks_deleted_with(member.instance)
    if disks == ():
        return
    words = (
        f"its data disks would be deleted with it: {', '.join(disks)}"
        if disks
        else "its disks are unknown"
    )
    raise CommandError(
        f"{member.name} is not replaced, because {words}",
        hint="to delete these disks and their data, add --delete-data-disks",
    )


def _with_tag(observed: Observed, value: str) -> Observed:
    if observed.scale_set is None:
        return observed
    tags = {**observed.scale_set.tags, LEAVING: value}
    return replace(observed, scale_set=replace(observed.scale_set, tags=tags))


def _print(request: ReplacementRequest, *, is_rolling: bool) -> None:
    names = [f"{fleet}/{name}" for fleet, name in request.instances]
    if request.printer.output != "text":
        request.printer.document({"requested": not request.cancel, "instances": list(names)})
        return
    if request.cancel:
        request.printer.data(f"Kept: {', '.join(names)}\n")
        if is_rolling:
            request.printer.data("A rollout still replaces those that are outdated.\n")
        return
    what = counted(len(names), "instance")
    request.printer.data(
        f"Requested to replace {what}: {', '.join(names)}\n"
        "The daemon starts within a minute. Without a daemon, run evenkeel reconcile with --until-converged.\n"
    )
