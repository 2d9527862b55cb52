"""Records the changes of a command in an audit trail."""

from __future__ import annotations

import os
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.output.exit_codes import CommandError, Exit
from controller.engine.audit.auditor import Auditor
from controller.engine.audit.trail import Trail, TrailError, TrailHeldError, Writer
from controller.engine.system.state_directory import AUDIT_FILE, prepare_directory, trail_of
from controller.engine.system.users import actor_of
from controller.sources.git_command import GitError, git
from controller.sources.links import nearest_directory

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from controller.cli.output.printer import Printer
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.engine.system.clock import Clock
    from providers.base import Json


@dataclass(frozen=True, slots=True)
class Recording:
    """What a command records, and where.

    ``audit`` is the file of ``--audit``. Without it, changes are recorded in the trail of the daemon that uses
    ``state_directory``, if there is one. ``paths`` are those of the specs. ``tokens`` were given with ``--approve``;
    those in ``spec_tokens`` are in the specs, and others come from the plan ``saved``. ``command`` is the program.
    """

    audit: Path | None
    state_directory: Path
    paths: tuple[str, ...]
    tokens: tuple[str, ...] = ()
    spec_tokens: frozenset[str] = frozenset()
    saved: Path | None = None
    command: str = "evenkeel reconcile"

    @property
    def path(self) -> Path | None:
        """The file of the trail; None if nothing is recorded."""
        return self.audit or trail_of(self.state_directory)

    def approval_origin(self, token: str, actor: str) -> Mapping[str, Json] | None:
        """Return how an approval was given; None if it is in a spec."""
        if token in self.tokens:
            return {"from": "--approve", "by": actor}
        if self.saved is not None and token not in self.spec_tokens:
            return {"from": f"saved plan {self.saved}", "by": actor}
        return None


@contextmanager
def recorded(
    recording: Recording, composition: Composition, printer: Printer
) -> Iterator[ProviderWrapper | None]:
    """Yield a wrapper that records each change before it is sent; None if nothing is to be recorded.

    Raises ``CommandError`` if the trail cannot be written; then nothing is changed.
    """
    actor = actor_of(recording.command, os.environ)
    with open_trail(recording, actor, composition.clock, printer) as trail:
        if trail is None:
            yield None
            return
        yield Auditor(
            trail,
            actor,
            simulated=composition.region is not None,
            revision=commit_of(recording.paths),
            approval_origin=lambda token: recording.approval_origin(token, actor),
        )


def start_trail(recording: Recording, printer: Printer) -> Recording:
    """Return the recording with a trail in the state directory if it has none. If that is impossible, say so."""
    if recording.path is not None:
        return recording
    directory = recording.state_directory
    if problem := prepare_directory(directory):
        printer.message(
            f"evenkeel: warning: nothing is recorded, because {directory} cannot be written ({problem}); "
            "set --state-dir or --audit"
        )
        return recording
    return replace(recording, audit=directory / AUDIT_FILE)


@contextmanager
def open_trail(
    recording: Recording, actor: str, clock: Clock, printer: Printer
) -> Iterator[Trail | None]:
    """Yield the open trail, or None if there is none, and print its anchor at the end. Raises ``CommandError``."""
    path = recording.path
    if path is None:
        yield None
        return
    trail = Trail(path, Writer(actor, recording.paths), lambda: clock.now)
    _open(trail, recording)
    before = trail.head
    try:
        yield trail
    finally:
        head = trail.head
        trail.close()
        for sentence in trail.messages:
            printer.message(f"evenkeel: {sentence}")
        if recording.audit is not None or head != before:
            printer.message(f"evenkeel: audit trail {path}, head {head}")


def commit_of(paths: tuple[str, ...]) -> str:
    """Return the git commits that specs are read from, such as ``git:9f86d0… with changes``; empty without git."""
    return ", ".join(dict.fromkeys(filter(None, map(_commit, paths))))


def _commit(path: str) -> str:
    if path == "-":
        return ""
    file = Path(path).absolute()
    directory = str(nearest_directory(file))
    try:
        ignored = "traditional" if file.is_file() else "no"
        head = git(directory, "rev-parse", "--verify", "--quiet", "HEAD")
        changes = git(directory, "status", "--porcelain", f"--ignored={ignored}", "--", str(file))
    except GitError, OSError:
        return ""
    if head.code or changes.code:
        return ""
    return f"git:{head.output.decode().strip()}{' with changes' if changes.output else ''}"


def _open(trail: Trail, recording: Recording) -> None:
    try:
        trail.open()
    except TrailHeldError as error:
        raise CommandError(str(error), code=Exit.THROTTLED) from error
    except TrailError as error:
        hint = (
            f"if a daemon uses {recording.state_directory}, run the command as its user or as root; if not, set "
            "EVENKEEL_STATE_DIR to a writable directory"
        )
        if recording.audit is not None:
            hint = "to run without an audit trail, leave out --audit"
        raise CommandError(str(error), hint="" if error.permanent else hint) from error
