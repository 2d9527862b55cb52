"""The commands ``diff`` and ``apply``.

The specs in use stay the only description of the fleets: ``apply`` puts the given ones there, and changes VMs itself only
if no daemon does.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.handlers.edit_spec import (
    COMMIT_NOTE,
    check_edit,
    edit_entry,
    edit_errors,
    plans_of,
    plans_text,
    print_diff,
    print_notes,
    write_recorded,
)
from controller.cli.handlers.load_specs import load_specs
from controller.cli.handlers.local_actions import CommandOptions
from controller.cli.handlers.preview import as_daemon_reads, daemon_note, fleets_beside, preview
from controller.cli.handlers.reconcile import ReconcileRequest, reconcile_fleets
from controller.cli.handlers.reconcile_output import document, print_result
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.screen import legible
from controller.cli.output.suggested_command import suggested_command
from controller.core.model.suggestions import suggest
from controller.core.protection.approval_tokens import is_token_of
from controller.formats.views.plan_rows import totals_of
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_edit import SpecEdit
from controller.sources.spec_files import read_sources
from controller.sources.spec_placement import Placement
from controller.spec.compile import compile_specs
from controller.spec.error_codes import Code

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.handlers.leases import LeaseOptions
    from controller.cli.handlers.preview import Preview
    from controller.spec.values import Fleet
    from providers.base import Document

DIFFERENT = 1
"""The exit code of ``diff`` if there are differences, as in kubectl."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplyRequest(CommandOptions):
    """The options of ``apply`` and ``diff``. ``files`` have the new specs, ``paths`` those in use; empty if there are none."""

    files: tuple[str, ...]


def diff(request: ApplyRequest) -> int:
    """Print what ``apply`` would do, and return the exit code. Raises ``CommandError``."""
    edits, notes = _edits(request)
    planned = preview(request, [one.fleet for one in edits])
    _print_preview(request, edits, planned, notes)
    if planned.code is not Exit.DONE:
        raise CommandError("the comparison with the VMs is incomplete", code=planned.code)
    return DIFFERENT if _differs(edits, planned) else Exit.DONE


def apply(request: ApplyRequest, leasing: LeaseOptions, *, until_converged: bool) -> int:
    """Run ``apply``, print the result, and return the exit code. Raises ``CommandError``."""
    edits, notes = _edits(request)
    planned = preview(request, [one.fleet for one in edits])
    for edit in edits:
        _check(request, edit, planned)
    if request.dry_run:
        _print_preview(request, edits, planned, notes)
        return planned.code
    daemons = {one.fleet.title: daemon_note(request, one, planned) for one in edits}
    own = [one.fleet for one in edits if not daemons[one.fleet.title]]
    pending = {plan.fleet for plan in planned.result.plans if not totals_of([plan]).nothing}
    recorded = [
        one for one in edits if one.is_change or (one.fleet in own and one.fleet.title in pending)
    ]
    if recorded:
        write_recorded(request, recorded, "apply", f"applies {', '.join(request.files)}")
    notes += [COMMIT_NOTE] * any(one.is_change and one.needs_commit for one in edits)
    notes += [
        *dict.fromkeys(filter(None, daemons.values())),
        *planned.approval_notes(name_files=not request.paths),
    ]
    if until_converged and len(own) < len(edits):
        names = [name for name, note in daemons.items() if note]
        command = suggested_command("wait", *names, options=["--for", "condition=Ready"])
        notes.append(f"This command does not wait for a daemon. To do so:\n  {command}")
    printer = request.printer
    if printer.output == "text":
        for edit in edits:
            printer.data(_result_line(edit))
    passes: Document = {}
    code: int = Exit.DONE
    if own:
        reconciling = _reconciling(request, leasing, own, until_converged=until_converged)
        result, code = reconcile_fleets(reconciling, own)
        passes = {"plan": document(result)}
        if printer.output == "text":
            printer.line("")
            print_result(result, printer, command="")
    _finish(request, edits, notes, {"plan": plans_of(planned), **passes})
    return code


def _edits(request: ApplyRequest) -> tuple[list[SpecEdit], list[str]]:
    """Return the edit for each given fleet, which changes nothing for a spec that is in its place, and notes."""
    printer = request.printer
    printer.message(f"evenkeel: {request.source.sentence}")
    given = load_specs(request.files, printer, request.allowed_groups)
    if given.has_errors:
        raise CommandError("nothing was changed", hint="fix the errors above")
    contents = {one.path: one.content for one in read_sources(request.files).files}
    placement = _placement(request.paths) if request.paths else None
    edits, notes = [], []
    for fleet in given.fleets:
        file = fleet.source.rpartition(":")[0]
        content = contents[file]
        with edit_errors():
            if placement is None or placement.is_in_place(fleet):
                edits.append(SpecEdit(file, content, content, fleet))
                continue
            edits.append(placement.edit_for(fleet, content))
        if edits[-1].fleet.suspended and not fleet.suspended:
            notes.append(f"{fleet.title} stays paused until {suggest('resume', fleet.title)}.")
    return [as_daemon_reads(request, one) for one in edits], notes


def _placement(paths: Sequence[str]) -> Placement:
    sources = read_sources(paths)
    # A file that cannot be read may have the spec of the same fleet.
    if unread := [one for one in sources.diagnostics if one.code is not Code.NO_SPEC_FILE]:
        raise CommandError(f"{unread[0].message}; nothing was changed", hint=unread[0].help)
    specs = compile_specs(sources.files, read_referenced_file)
    directory = next((one for one in paths if Path(one).is_dir()), None)
    return Placement(specs, sources.files, directory, is_token_of)


def _check(request: ApplyRequest, edit: SpecEdit, planned: Preview) -> None:
    check_edit(request, edit)
    record = planned.daemons.get(edit.fleet.title)
    if record and not request.paths and not record.is_for(edit.fleet.spec_digest):
        raise CommandError(
            f"the daemon on {record.host} manages fleet {edit.fleet.title} with another spec",
            hint="name its specs, or your checkout of them, with --specs",
        )


def _reconciling(
    request: ApplyRequest, leasing: LeaseOptions, fleets: Sequence[Fleet], *, until_converged: bool
) -> ReconcileRequest:
    return ReconcileRequest(
        paths=request.paths or request.files,
        source=request.source,
        printer=request.printer,
        leasing=leasing,
        until_converged=until_converged,
        audit=request.recording.audit,
        program="evenkeel apply",
        beside=fleets_beside(request, fleets),
    )


def _differs(edits: Sequence[SpecEdit], planned: Preview) -> bool:
    # Nothing is planned for a paused fleet, whatever its VMs are.
    is_off = any(one.mismatch for one in planned.result.views)
    is_pending = not totals_of(planned.result.plans).nothing
    return is_off or is_pending or any(one.is_change for one in edits)


def _result_line(edit: SpecEdit) -> str:
    result = "created" if edit.before is None else "configured" if edit.is_change else "unchanged"
    return legible(f"fleet/{edit.fleet.title}: {edit.file} {result}")


def _print_preview(
    request: ApplyRequest, edits: Sequence[SpecEdit], planned: Preview, notes: Sequence[str]
) -> None:
    printer = request.printer
    if printer.output == "text":
        for edit in edits:
            print_diff(edit, printer)
        if any(one.diff for one in edits):
            printer.line("")
        printer.data(plans_text(planned, printer))
    _finish(request, edits, notes, {"plan": plans_of(planned)})


def _finish(
    request: ApplyRequest, edits: Sequence[SpecEdit], notes: Sequence[str], plan: Document
) -> None:
    if request.printer.output == "text":
        print_notes(notes, request.printer)
        return
    specs = [edit_entry(one) for one in edits]
    request.printer.document(
        {"dryRun": request.dry_run, "specs": [*specs], **plan, "notes": [*notes]}
    )
