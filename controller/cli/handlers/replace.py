"""The command ``replace``: records in a tag of the scale set which VMs are to be replaced."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.handlers import instance_checks
from controller.cli.handlers.fleet_context import context_of, dry_pass
from controller.cli.handlers.load_specs import select_one
from controller.cli.handlers.observe_fleets import print_errors
from controller.cli.handlers.pass_results import exit_code
from controller.cli.handlers.reconcile_output import Result, print_result
from controller.cli.handlers.scale_set_tags import CommandOptions, TagChange, open_access
from controller.cli.output.exit_codes import CommandError, Exit
from controller.core.disruption import disruption_records, power
from controller.core.later_steps import with_later_steps
from controller.core.model import tag_values
from controller.core.model.reasons import REPLACEMENTS
from controller.core.model.suggestions import suggest
from controller.core.model.tags import LEAVING
from controller.core.plan import plan
from controller.core.protection import disruption_blockers
from controller.core.protection.data_disks import data_disks_deleted_with
from controller.formats.views.phrases import counted
from controller.spec.values import Action

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member, Observed
    from controller.engine.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet
    from providers.base import Document


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplacementRequest(CommandOptions):
    """The options of ``replace``. ``instances`` are pairs of a fleet and a VM."""

    instances: tuple[tuple[str, str], ...]
    cancel: bool = False
    delete_data_disks: bool = False

    @property
    def why(self) -> str:
        """The sentence in the audit trail."""
        what = "withdraws the request to replace" if self.cancel else "requests to replace"
        names = ", ".join(name for _, name in self.instances)
        return self.recording.sentence(f"{what} {names}")


def request_replacement(request: ReplacementRequest) -> int:
    """Run the command, print the result, and return the exit code. Raises ``CommandError``."""
    printer, specs = request.printer, request.load_specs(*(name for name, _ in request.instances))
    chosen: dict[str, Fleet] = {}
    names: dict[str, list[str]] = {}
    for name, instance in request.instances:
        fleet = select_one(specs, name)
        chosen[fleet.ref.id] = fleet
        names.setdefault(fleet.ref.id, []).append(instance)
    fleets = tuple(chosen.values())
    if request.dry_run:
        with open_access(request, "replace") as access:
            reports = access.composition.run(_planned(request, access.composition, fleets, names))
        print_errors(reports, printer)
        print_result(Result(fleets, reports, dry_run=True), printer, command="")
        return exit_code(reports, broken=False, detailed=False)
    notes: dict[str, list[str]] = {}

    def new_tags(context: PlanningContext) -> dict[str, str]:
        members = _members(request, context, names[context.fleet.ref.id])
        notes[context.fleet.ref.id] = list(_notes(request, context, members))
        return _new_tags(request, context, members)

    with open_access(request, "replace") as access:
        access.composition.run(access.change_all(fleets, TagChange(new_tags, request.why)))
    _print(request, list(dict.fromkeys(line for fleet in fleets for line in notes[fleet.ref.id])))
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
        report = await dry_pass(fleet, composition)
        if report.observed is not None:
            context = context_of(fleet, report)
            tags = _new_tags(request, context, _members(request, context, names[fleet.ref.id]))
            observed = _with_tag(report.observed, tags[LEAVING])
            made = plan(fleet, observed, report.memory, observed.observed_at)
            made = with_later_steps(fleet, observed, report.memory, made)
            report = replace(report, observed=observed, plan=made)
        reports.append(report)
    return tuple(reports)


def _members(
    request: ReplacementRequest, context: PlanningContext, names: Sequence[str]
) -> list[Member]:
    if context.observed.scale_set is None:
        raise CommandError(f"the scale set of fleet {context.fleet.title} does not exist")
    # It is too late to keep a VM that is being deleted, and harmless to request its replacement.
    return [instance_checks.find_member(context, name, must_stay=request.cancel) for name in names]


def _new_tags(
    request: ReplacementRequest, context: PlanningContext, members: Sequence[Member]
) -> dict[str, str]:
    present = disruption_records.read_records(context.observed)
    if request.cancel:
        # A VM that a person has stopped or drained stays so.
        kept = _replaced_among(context, members)
        left = power.with_stops(
            disruption_records.withdraw(present, kept), power.stopped_among(kept), context.now
        )
        return {LEAVING: disruption_records.format_records(left)}
    if not request.delete_data_disks:
        for member in members:
            _check_data_disks(member)
    return instance_checks.records_value(context, disruption_records.request(present, members))


def _replaced_among(context: PlanningContext, members: Sequence[Member]) -> list[Member]:
    found = ((one, context.disruption_records.get(one.name)) for one in members)
    return [
        one
        for one, record in found
        if record and record.action is Action.REPLACE and record.reason in REPLACEMENTS
    ]


def _notes(
    request: ReplacementRequest, context: PlanningContext, members: Sequence[Member]
) -> Iterator[str]:
    if request.cancel:
        if context.fleet.update.rolling:
            yield "A rollout still replaces those that are outdated."
        for member in power.stopped_among(_replaced_among(context, members)):
            yield f"{member.name} stays off until {suggest('start', context.fleet.title, member.name)}."
        return
    yield instance_checks.next_pass(context)
    for member in members:
        yield from instance_checks.overridden(context, member, Action.REPLACE)
        if protected := disruption_blockers.protection(context, member, Action.REPLACE):
            yield f"{member.name} is kept for now: {protected.detail}."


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
    tags = tag_values.with_value(observed.scale_set.tags, LEAVING, value)
    return replace(observed, scale_set=replace(observed.scale_set, tags=tags))


def _print(request: ReplacementRequest, notes: Sequence[str]) -> None:
    names = [f"{fleet}/{name}" for fleet, name in request.instances]
    what = "Kept" if request.cancel else f"Requested to replace {counted(len(names), 'instance')}"
    document: Document = {"requested": not request.cancel, "instances": names}
    instance_checks.print_outcome(request.printer, f"{what}: {', '.join(names)}", notes, document)
