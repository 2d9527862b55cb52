"""Actions of commands that write to Azure themselves. A daemon sees the tags in its next pass."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from controller.cli.handlers.audit_recording import Recording, recorded, start_trail
from controller.cli.handlers.edit_spec import edit_errors, plans_of, plans_text
from controller.cli.handlers.load_specs import load_specs
from controller.cli.handlers.open_provider import open_provider
from controller.cli.handlers.pass_results import exit_code
from controller.cli.handlers.preview import Preview
from controller.cli.handlers.reconcile import with_later_passes
from controller.cli.handlers.reconcile_output import Result, print_result
from controller.cli.output.exit_codes import Exit
from controller.engine.actions import replace as replacement
from controller.engine.actions.changes import Change
from controller.engine.actions.table import ActionName
from controller.engine.actions.writer import Writer
from controller.engine.reconciler import run_pass

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.cli.handlers.load_specs import Loaded
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.options.recording import RecordingOptions
    from controller.cli.output.printer import Printer
    from controller.engine.actions.requests import ActionRequest
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.spec.used_groups import AllowedGroup
    from controller.spec.values import Fleet
    from providers.base import Document

_ALWAYS_RECORDED = frozenset(
    {ActionName.SCALE, ActionName.HOLD, ActionName.RELEASE, ActionName.PAUSE, ActionName.RESUME}
)
"""These start an audit trail if there is none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CommandOptions:
    """The options of all commands that request a single change."""

    paths: tuple[str, ...]
    source: ProviderOptions
    printer: Printer
    recording: RecordingOptions
    allowed_groups: tuple[AllowedGroup, ...] = ()
    dry_run: bool = False

    def load_specs(self, *names: str) -> Loaded:
        """Say which provider is used, read the specs, and report those of the fleets with these names."""
        self.printer.message(f"evenkeel: {self.source.sentence}")
        return load_specs(self.paths, self.printer, self.allowed_groups, names=names)


def act_in_azure(options: CommandOptions, asked: Sequence[tuple[Fleet, ActionRequest]]) -> int:
    """Carry out an action or show its plan, print the result, and return the exit code. Raises ``CommandError``."""
    change, planned = write_or_plan(options, asked)
    printer = options.printer
    if planned and asked[0][1].action is ActionName.REPLACE:
        print_result(planned.result, printer, command="")
        return exit_code(planned.result.reports, broken=False, detailed=False)
    is_text = printer.output == "text"
    plan = {"plan": plans_of(planned)} if planned and not is_text else {}
    print_outcome(printer, change.headline, change.notes, {**change.document, **plan})
    if planned and is_text:
        printer.data(f"\n{plans_text(planned, printer)}")
    return Exit.DONE


def print_outcome(
    printer: Printer, headline: str, notes: Sequence[str], document: Document
) -> None:
    """Print what a command has done, as text or as a document."""
    if printer.output == "text":
        printer.data("\n".join(map(printer.out.wrap, (headline, *notes))))
    else:
        printer.document({**document, "notes": list(notes)})


def write_or_plan(
    options: CommandOptions, asked: Sequence[tuple[Fleet, ActionRequest]]
) -> tuple[Change, Preview | None]:
    """Return the change, and for a dry run its plan. If it is not possible for one fleet, nothing is written."""

    async def work(writer: Writer) -> tuple[Change, Preview | None]:
        decide = partial(writer.decide, dry_run=options.dry_run)
        decided = [await decide(fleet, request) for fleet, request in asked]
        if not options.dry_run:
            return _joined([(await writer.write(one)).change for one in decided], asked), None
        fleets = tuple(fleet for fleet, _ in asked)
        reports = [await writer.foresee(one) for one in decided]
        whole = map(partial(with_later_passes, resumes=False), fleets, reports, strict=True)
        result = Result(fleets, tuple(whole), dry_run=True)
        return _joined([one.change for one in decided], asked), Preview(result)

    with (
        open_provider(options.source, read_only=options.dry_run) as composition,
        _recorded(options, composition, asked[0][1].action) as wrap_provider,
        edit_errors(),
    ):
        return composition.run(work(writer_of(composition, wrap_provider, options.printer)))


def writer_of(
    composition: Composition, wrap_provider: ProviderWrapper | None, printer: Printer
) -> Writer:
    """Return the writer for the provider of a command."""
    clock, services = composition.clock, composition.services
    return Writer(
        composition.provider,
        clock,
        partial(run_pass, clock=clock, dry_run=True, services=services),
        wrap_provider,
        lambda sentence: printer.message(f"evenkeel: {sentence}"),
    )


@contextmanager
def _recorded(
    options: CommandOptions, composition: Composition, action: ActionName
) -> Iterator[ProviderWrapper | None]:
    if options.dry_run:
        yield None
        return
    where, name = options.recording, action.words[0]
    command = f"evenkeel {name}"
    recording = Recording(where.audit, where.state_directory, options.paths, command=command)
    if action in _ALWAYS_RECORDED:
        recording = start_trail(recording, options.printer)
    with recorded(recording, composition, options.printer) as wrap_provider:
        yield wrap_provider


def _joined(changes: Sequence[Change], asked: Sequence[tuple[Fleet, ActionRequest]]) -> Change:
    """Return the output for all fleets. Only ``replace`` can name several."""
    if len(changes) == 1:
        return changes[0]
    names = [f"{fleet.title}/{name}" for fleet, request in asked for name in request.instances]
    return Change(
        what="",
        headline=replacement.headline(names, cancel=asked[0][1].cancel),
        notes=tuple(dict.fromkeys(note for one in changes for note in one.notes)),
        document={**changes[0].document, "instances": [*names]},
    )
