"""What edited specs would lead to, and who would carry it out."""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.handlers.fleet_context import failure_code
from controller.cli.handlers.load_specs import read_specs
from controller.cli.handlers.open_provider import open_provider
from controller.cli.handlers.reconcile import with_later_passes
from controller.cli.handlers.reconcile_output import Result
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.suggested_command import suggested_command
from controller.core.model import manager
from controller.core.model.interventions import Intervention, pause_of, with_interventions
from controller.core.model.tags import MANAGER
from controller.engine.observe.fleet import observe_scale_set
from controller.engine.observe.other_fleets import fleets_of_command
from controller.engine.reconciler import reconcile_once
from controller.engine.system.state_directory import running_daemon
from controller.sources.spec_edit import is_pipe
from controller.spec.model.fleet import APPROVE
from providers.errors import ProviderError

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.cli.handlers.local_actions import CommandOptions
    from controller.engine.pass_report import PassReport
    from controller.engine.setup.compose import Composition
    from controller.sources.spec_edit import SpecEdit
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True)
class Preview:
    """The plans of some fleets. ``code`` is the exit code for those that have none."""

    result: Result
    code: Exit = Exit.DONE
    daemons: dict[str, manager.ManagerRecord] = field(default_factory=dict)

    def in_force(self, fleet: Fleet) -> Fleet:
        """Return a fleet with the pause that the tags of its scale set have, if they were read."""
        seen = (one.observed for one in self.result.reports if one.fleet == fleet.title)
        observed = next(seen, None)
        return with_interventions(fleet, observed.scale_set if observed else None)

    def approval_notes(self, *, name_files: bool = False) -> Iterator[str]:
        """Yield the command for each plan that waits for approval. ``name_files``: the specs are not in ``--specs``."""
        files = {one.title: one.source.rpartition(":")[0] for one in self.result.fleets}
        for plan in self.result.plans:
            if not plan.approval or plan.approval.given:
                continue
            needed, token = f"This needs an approval: {plan.approval.why}.", plan.approval.token
            if name_files and is_pipe(files[plan.fleet]):
                yield f"{needed} To approve it, add under metadata.annotations:\n  {APPROVE}: {json.dumps(token)}"
                continue
            specs = ["--specs", files[plan.fleet]] * name_files
            command = suggested_command("approve", plan.fleet, token, options=specs)
            yield f"{needed} To approve it:\n  {command}"


def preview(options: CommandOptions, fleets: Sequence[Fleet]) -> Preview:
    """Plan without changing anything. Errors are part of the result: a spec can be edited while Azure is down."""
    try:
        with _reading(options) as opened:
            provider, clock, services = opened.provider, opened.clock, opened.services
            others = fleets_of_command((*fleets, *fleets_beside(options, fleets)), provider, clock)
            reports = opened.run(
                reconcile_once(
                    fleets, provider, clock, dry_run=True, others=others, services=services
                )
            )
    except CommandError as error:
        errors = {one.title: error.message for one in fleets}
        return Preview(Result(tuple(fleets), (), dry_run=True, errors=errors), error.code)
    failed = [one for one in reports if one.plan is None]
    errors = {one.fleet: next(iter(one.error_messages), "not observed") for one in failed}
    whole = tuple(map(with_later_passes, fleets, reports, strict=True))
    return Preview(
        Result(tuple(fleets), whole, dry_run=True, errors=errors),
        failure_code(failed[0].error) if failed else Exit.DONE,
        {one.fleet: record for one in reports if (record := _daemon_record(one))},
    )


def read_pause(options: CommandOptions, fleet: Fleet) -> Intervention | None:
    """Return the pause or resumption in the tags of a scale set; None also if it cannot be read, which the plan reports."""
    with suppress(CommandError, ProviderError), _reading(options) as opened:
        return pause_of(fleet, opened.run(observe_scale_set(fleet, opened.provider, opened.clock)))
    return None


def fleets_beside(options: CommandOptions, fleets: Sequence[Fleet]) -> tuple[Fleet, ...]:
    """Return the other fleets in use. Their deletions and those of ``fleets`` can add up to one that needs approval."""
    own = {one.ref.id.lower() for one in fleets}
    in_use = read_specs(options.paths, options.allowed_groups).fleets if options.paths else ()
    return tuple(one for one in in_use if one.ref.id.lower() not in own)


@contextmanager
def _reading(options: CommandOptions) -> Iterator[Composition]:
    source = options.source
    is_in_use = running_daemon(options.recording.state_directory) is not None
    if not (is_in_use and source.provider == "simulated" and source.state):
        with open_provider(source, read_only=True) as composition:
            yield composition
        return
    # The daemon has locked the file of the simulated region, and saves it after each change.
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder, "region.json")
        if source.state.exists():
            shutil.copyfile(source.state, copy)
        with open_provider(replace(source, state=copy), read_only=True, speed=1.0) as composition:
            yield composition


def _daemon_record(report: PassReport) -> manager.ManagerRecord | None:
    scale_set = report.observed.scale_set if report.observed else None
    record = manager.parse(scale_set.tags.get(MANAGER)) if scale_set else None
    return record if record and not record.is_command and record.is_valid(report.ended_at) else None


def local_sources(options: CommandOptions) -> tuple[str, ...]:
    """Return the specs by which the daemon of the state directory changes fleets; empty if none runs."""
    return running_daemon(options.recording.state_directory) or ()


def is_below(file: str, roots: Sequence[str]) -> bool:
    """Whether a file is one of these paths or is in one, by its name or by where it leads."""
    return any(
        Path(resolve(file)).is_relative_to(resolve(root))
        for root in roots
        for resolve in (os.path.abspath, os.path.realpath)
    )


def as_daemon_reads(options: CommandOptions, edit: SpecEdit) -> SpecEdit:
    """Return the edit with the fact whether the daemon of the state directory uses it without a commit."""
    plain = running_daemon(options.recording.state_directory, only_plain=True) or ()
    return replace(edit, is_watched=is_below(edit.file, plain))


def check_reaches_daemon(options: CommandOptions, edit: SpecEdit) -> None:
    """Raise ``CommandError`` if a daemon runs here that would never see the file. A commit can reach it from any clone."""
    roots = local_sources(options)
    if roots and not edit.needs_commit and not is_below(edit.file, roots):
        raise CommandError(
            f"{edit.file} is not among the specs of the daemon that uses "
            f"{options.recording.state_directory}, so the edit would have no effect",
            hint=f"add --specs {roots[0]}; for fleets of another daemon, add its --state-dir",
        )


def daemon_note(options: CommandOptions, edit: SpecEdit, planned: Preview) -> str:
    """Say which daemon carries out a spec; empty if none is known."""
    if is_below(edit.file, local_sources(options)):
        when = "once it is committed" if edit.needs_commit else "within seconds"
        return f"The daemon reads this file, and uses it {when}."
    record = planned.daemons.get(edit.fleet.title)
    if record is None and not local_sources(options):
        return ""
    daemon = f"The daemon on {record.host}" if record else "The daemon"
    return f"{daemon} manages the fleet. It uses the spec only if this file reaches its own specs."
