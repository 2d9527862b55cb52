"""Edits a spec for a command: checks the edit, records and writes it, and says what follows."""

from __future__ import annotations

import os
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from controller.cli.config.loaded_fleets import paths_to_reconcile
from controller.cli.handlers.audit_recording import Recording, commit_of, open_trail, start_trail
from controller.cli.handlers.fleet_context import failure_code
from controller.cli.handlers.preview import (
    as_daemon_reads,
    check_reaches_daemon,
    daemon_note,
    preview,
)
from controller.cli.output.action_text import painted_diff
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.plan_text import plan_text
from controller.cli.output.screen import legible
from controller.cli.output.suggested_command import suggested_command
from controller.core.model.interventions import may_have_lost_pause
from controller.engine.actions.requests import ActionError, BadRequestError
from controller.engine.actions.spec_changes import EditRecorder
from controller.engine.system import event_loop
from controller.engine.system.clock import WallClock
from controller.engine.system.users import actor_of
from controller.formats.documents.plan_document import plan_document
from controller.formats.views.plan_rows import blocked_sentences, totals_of
from controller.sources.spec_edit import check_writable, edit_value, write_edit
from controller.spec.yaml.edit import EditError

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.cli.handlers.local_actions import CommandOptions
    from controller.cli.handlers.preview import Preview
    from controller.cli.output.printer import Printer
    from controller.cli.output.screen import Screen
    from controller.engine.actions.spec_changes import SpecChange
    from controller.sources.spec_edit import SpecEdit
    from controller.spec.values import Fleet
    from providers.base import Document

COMMIT_NOTE = (
    "The file is in a git checkout, and the change still has to be committed: "
    "a daemon reads commits, not edited files."
)
_MAY_BE_RESUMED = "The scale set cannot be read. If the fleet was resumed through a daemon, it is not paused; repeat this command later."
_MAY_BE_PAUSED = (
    "The scale set has no tags of Evenkeel. If it has lost them during a pause, "
    "the daemon pauses the fleet again in its next pass; repeat this command then."
)


@contextmanager
def edit_errors() -> Iterator[None]:
    """Raise ``CommandError`` in place of ``EditError`` and ``ActionError``."""
    try:
        yield
    except ActionError as error:
        code = Exit.USAGE if isinstance(error, BadRequestError) else failure_code(error.cause)
        raise CommandError(error.message, hint=error.hint, code=code) from error
    except EditError as error:
        raise CommandError(error.message, hint=error.hint) from error


def edit_spec(options: CommandOptions, fleet: Fleet, change: SpecChange) -> int:
    """Change one value of a spec, print the result, and return the exit code. Raises ``CommandError``."""
    with edit_errors():
        edit = as_daemon_reads(options, edit_value(fleet, change.path, change.value, *change.more))
    if not change.is_needed:
        edit = replace(edit, before=edit.after, fleet=fleet)
    check_edit(options, edit)
    # The file and its line come first, so that a pause does not wait for Azure.
    if edit.is_change and not options.dry_run:
        write_recorded(options, [edit], change.action, change.what)
    printer = options.printer
    if printer.output == "text":
        _print_edit(options, change, edit)
    planned = preview(options, [edit.fleet])
    edit = replace(edit, fleet=planned.in_force(edit.fleet))
    notes = [*planned.approval_notes(), *_next_steps(options, edit, planned)]
    if change.action == "pause" and not edit.is_change and planned.result.errors:
        notes.append(_MAY_BE_RESUMED)
    if change.action == "resume" and _may_have_lost_pause(planned):
        notes.append(_MAY_BE_PAUSED)
    if printer.output != "text":
        printer.document(
            {
                "action": change.action,
                "dryRun": options.dry_run,
                **edit_entry(edit),
                "plan": plans_of(planned),
                "notes": list(notes),
            }
        )
        return Exit.DONE
    if options.dry_run:
        printer.data(f"\n{plans_text(planned, printer)}")
    else:
        print_notes(list(_summary(edit.fleet, planned)), printer)
    print_notes(notes, printer)
    return Exit.DONE


def _may_have_lost_pause(planned: Preview) -> bool:
    """Only a daemon remembers such a pause, so a command cannot end it."""
    seen = (report.observed for report in planned.result.reports)
    return any(observed and may_have_lost_pause(observed) for observed in seen)


def _print_edit(options: CommandOptions, change: SpecChange, edit: SpecEdit) -> None:
    result = "would be edited" if options.dry_run else "edited"
    result = result if edit.is_change else "is unchanged"
    options.printer.data(legible(f"{change.action} {edit.fleet.title}: {edit.file} {result}"))
    print_diff(edit, options.printer)
    if edit.is_change and edit.needs_commit and not options.dry_run:
        print_notes([COMMIT_NOTE], options.printer)


def check_edit(options: CommandOptions, edit: SpecEdit) -> None:
    """Raise ``CommandError`` if an edit cannot be written, with the change to make by hand, or would have no effect."""
    check_reaches_daemon(options, edit)
    try:
        if edit.is_change:
            check_writable(edit.file)
    except EditError as error:
        options.printer.message(diff_text(edit, options.printer.err))
        raise CommandError(error.message, hint=error.hint) from error


def write_recorded(
    options: CommandOptions, edits: Sequence[SpecEdit], action: str, what: str
) -> None:
    """Write edits, each after its record in the audit trail. Raises ``CommandError``."""
    where, printer = options.recording, options.printer
    command = f"evenkeel {action}"
    recording = Recording(where.audit, where.state_directory, options.paths, command=command)
    recording = start_trail(recording, printer)
    actor = actor_of(command, os.environ)

    async def write(edit: SpecEdit) -> None:
        write_edit(edit)

    with edit_errors(), open_trail(recording, actor, WallClock(), printer) as trail:
        recorder = trail and EditRecorder(trail, actor, commit_of(options.paths))
        for edit in edits:
            if recorder:
                why = where.sentence(what)
                event_loop.run(recorder.record(edit, action, why, partial(write, edit)))
            else:
                write_edit(edit)


def _summary(fleet: Fleet, planned: Preview) -> Iterator[str]:
    if fleet.suspended:
        yield "While the fleet is paused, it is observed but not changed. Changes that Azure has accepted continue."
    elif planned.result.plans:
        yield totals_of(planned.result.plans).line
        for plan in (one for one in planned.result.plans if not one.awaits_approval):
            yield from (f"Blocked: {one}" for one in blocked_sentences(plan))
    else:
        yield f"The plan is not known: {planned.result.errors[fleet.title]}"


def _next_steps(options: CommandOptions, edit: SpecEdit, planned: Preview) -> Iterator[str]:
    if options.dry_run or not edit.is_change:
        return
    if edit.needs_commit and options.printer.output != "text":
        yield COMMIT_NOTE
    if note := daemon_note(options, edit, planned):
        yield note
        return
    # With only this file, reconcile would not see the deletions of other fleets that need the approval.
    is_waiting = edit.fleet.suspended or any(one.awaits_approval for one in planned.result.plans)
    if not (is_waiting or totals_of(planned.result.plans).nothing):
        command = suggested_command(
            "reconcile", *paths_to_reconcile(edit.file), options=["--until-converged"]
        )
        yield f"No daemon was found. To make the changes:\n  {command}"


def edit_entry(edit: SpecEdit) -> Document:
    """Return an edit as JSON."""
    return {
        "fleet": edit.fleet.title,
        "file": edit.file,
        "changed": edit.is_change,
        "needsCommit": edit.is_change and edit.needs_commit,
        "diff": edit.diff,
    }


def plans_of(planned: Preview) -> Document:
    """Return the plans as ``reconcile --dry-run -o json`` prints them."""
    result = planned.result
    return plan_document(result.plans, result.errors, result.fleets)


def plans_text(planned: Preview, printer: Printer) -> str:
    """Return the plans as ``reconcile --dry-run`` prints them."""
    result, verbose = planned.result, printer.verbose > 0
    return plan_text(
        result.views, printer.out, unplanned=result.unplanned, command="", verbose=verbose
    )


def diff_text(edit: SpecEdit, screen: Screen) -> str:
    """Return the diff of an edit, in colours if the screen has them."""
    return painted_diff(edit.diff, screen)


def print_diff(edit: SpecEdit, printer: Printer) -> None:
    """Print the diff of an edit, if there is one."""
    if edit.diff:
        printer.data(diff_text(edit, printer.out))


def print_notes(notes: Sequence[str], printer: Printer) -> None:
    """Print sentences. A command in their second line is not wrapped, so that it can be copied."""
    for note in notes:
        sentence, line_break, command = note.partition("\n")
        printer.data(printer.out.wrap(sentence) + line_break + command)
