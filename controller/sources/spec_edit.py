"""Edit spec files: the result is validated first, and replaces the file in one step."""

from __future__ import annotations

import difflib
import os
import shutil
import stat
import tempfile
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from controller.sources.first_boot_files import read_referenced_file
from controller.sources.git_activity import find_repository
from controller.sources.links import CONFIG_MAP_LINK, links_on
from controller.spec.compile import compile_specs
from controller.spec.model.fleet import PAUSE_REASON, PAUSED_BY
from controller.spec.yaml.edit import EditError, set_value
from controller.spec.yaml.secrets import MASK, SpecLines
from controller.spec.yaml.source import SourceFile
from controller.spec.yaml.text import MAX_BYTES, split_lines
from providers.encodings import decode_text, read_limited
from providers.private_files import Sync, lock_file, replace_file

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import Fleet
    from controller.spec.yaml.edit import Value
    from controller.spec.yaml.nodes import Path as FieldPath
    from controller.spec.yaml.source import ReadFile


@dataclass(frozen=True, slots=True)
class SpecEdit:
    """A change of a spec file that is valid, but not yet written. ``fleet`` is the result; ``before`` None: a new file.

    ``is_watched``: a daemon reads the file as it is, even in a git checkout.
    """

    file: str
    before: bytes | None
    after: bytes
    fleet: Fleet
    is_watched: bool = False

    @property
    def is_change(self) -> bool:
        """Whether the file does not have this content yet."""
        return self.before != self.after

    @property
    def needs_commit(self) -> bool:
        """Whether the file is in a git checkout, of which a daemon reads only commits."""
        real = Path(os.path.realpath(self.file))
        return not self.is_watched and find_repository(real) is not None

    @property
    def diff(self) -> str:
        """The change as a unified diff with one line of context, without secrets."""
        return "\n".join(_diff_lines(self))


def is_pipe(file: str) -> bool:
    """Whether a spec was read from standard input, or from a file that the shell has opened."""
    return file == "-" or file.startswith(("/dev/fd/", "/dev/stdin", "/proc/"))


def pause_annotations(person: str, reason: str) -> tuple[tuple[FieldPath, Value], ...]:
    """Return the fields that say who has paused a fleet, and why. An empty text removes its field."""
    texts = {PAUSED_BY: person, PAUSE_REASON: reason}
    return tuple(
        (("metadata", "annotations", name), _one_line(text) or None) for name, text in texts.items()
    )


def _one_line(text: str) -> str:
    return " ".join("".join(letter if letter.isprintable() else " " for letter in text).split())


def edit_value(
    fleet: Fleet, path: FieldPath, value: Value, *more: tuple[FieldPath, Value]
) -> SpecEdit:
    """Return the edit that sets a value in the spec of a fleet, and ``more``; None removes one. Raises ``EditError``."""
    file = fleet.source.rpartition(":")[0]
    if is_pipe(file):
        raise EditError("a spec from a pipe cannot be edited", "name its file with --specs")
    return edit_source(read_spec_file(file), fleet, path, value, read_referenced_file, *more)


def read_spec_file(file: str) -> SourceFile:
    """Return a spec file as it is now. Raises ``EditError``."""
    try:
        return SourceFile(file, read_limited(Path(file), MAX_BYTES))
    except OSError as error:
        raise EditError(f"{file} cannot be read: {error.strerror}") from error


def edit_source(
    source: SourceFile,
    fleet: Fleet,
    path: FieldPath,
    value: Value,
    read: ReadFile,
    *more: tuple[FieldPath, Value],
) -> SpecEdit:
    """Like ``edit_value``, for a file that was already read, such as one of a commit."""
    try:
        after, line = source.content, _line_of(source, fleet, read)
        for field, wanted in ((path, value), *more):
            after = set_value(after, line, field, wanted)
        edited = compiled_fleet(
            SourceFile(source.path, after), fleet, read, "the spec would be invalid"
        )
    except EditError as error:
        raise EditError(f"{source.path} was not edited: {error.message}", error.hint) from error
    return SpecEdit(source.path, source.content, after, edited)


def _line_of(source: SourceFile, fleet: Fleet, read: ReadFile) -> int:
    current = compiled_fleet(source, fleet, read, "its spec is invalid")
    if current.spec_digest != fleet.spec_digest:
        raise EditError("it has changed since it was read", "try again")
    return int(current.source.rpartition(":")[2])


def compiled_fleet(source: SourceFile, fleet: Fleet, read: ReadFile, otherwise: str) -> Fleet:
    """Return a fleet as a file describes it. Raises ``EditError``, with ``otherwise`` before an error of its spec."""
    specs = compile_specs([source], read)
    for one in specs.fleets_by_scale_set:
        if one.ref.id.lower() == fleet.ref.id.lower():
            return replace(one, label=fleet.label)
    own = [one.line for one in specs.broken if one.scale_set_id == fleet.ref.id.lower()]
    error = next((one for one in specs.errors if one.line >= min(own, default=0)), None)
    if error is None:
        raise EditError(f"it no longer describes fleet {fleet.title}", "try again")
    raise EditError(f"{otherwise}: line {error.line}: {error.message} [{error.code}]", error.help)


def check_writable(file: str) -> None:
    """Raise ``EditError`` unless a spec file may be replaced or created."""
    real = Path(os.path.realpath(file))
    links = (*links_on(Path(file)), *links_on(Path(file).parent))
    if any(link.name == CONFIG_MAP_LINK for link in links):
        raise EditError(
            f"{file} is in a mounted ConfigMap, which cannot be edited here",
            "make the edit where the ConfigMap comes from, or with `kubectl edit configmap`",
        )
    # Replacing a file needs no permission for it, and root has all permissions.
    if real.exists() and not (os.access(real, os.W_OK) and real.stat().st_mode & 0o222):
        raise EditError(f"{file} is read-only", "make it writable, or edit the original")
    if not os.access(real.parent, os.W_OK | os.X_OK):
        raise EditError(
            f"{file} cannot be written, because its directory is read-only",
            "run the command as a user who may write there, or edit the original",
        )


def write_edit(edit: SpecEdit) -> None:
    """Replace the file, unless it has changed since it was read. A link to it stays a link. Raises ``EditError``."""
    if not edit.is_change:
        return
    check_writable(edit.file)
    real = Path(os.path.realpath(edit.file))
    try:
        directory = os.open(real.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            # Two commands must not overwrite each other's edit. Not all file systems have locks.
            with suppress(OSError):
                lock_file(directory, wait_seconds=None)
            _replace(real, edit)
            with suppress(OSError):
                os.fsync(directory)
        finally:
            os.close(directory)
    except OSError as error:
        raise EditError(f"{edit.file} cannot be written: {error.strerror}") from error


def _replace(real: Path, edit: SpecEdit) -> None:
    # Sources ignore names that start with a dot.
    descriptor, name = tempfile.mkstemp(prefix=".evenkeel-", suffix=".tmp", dir=real.parent)

    def opened(temporary: Path, _flags: int) -> int:
        try:
            _copy_permissions(real, temporary)
        except OSError:
            os.close(descriptor)
            raise
        return descriptor

    def check_unchanged() -> None:
        if (real.read_bytes() if real.exists() else None) != edit.before:
            raise EditError(
                f"{edit.file} was not edited: it has changed since it was read", "try again"
            )

    replace_file(
        real,
        edit.after,
        temporary=Path(name),
        sync=Sync.CONTENT,
        opener=opened,
        check=check_unchanged,
        clean_up=True,
    )


def _copy_permissions(real: Path, temporary: Path) -> None:
    """Give the new file the owner and permissions of the old one, or else let all read it who can read its directory."""
    exists = real.exists()
    status = (real if exists else real.parent).stat()
    for owner in (status.st_uid, -1):
        with suppress(PermissionError):
            os.chown(temporary, owner, status.st_gid)
            break
    if exists:
        shutil.copystat(real, temporary)
    else:
        temporary.chmod(stat.S_IMODE(status.st_mode) & 0o644 | 0o600)


def _diff_lines(edit: SpecEdit) -> Iterator[str]:
    old, new = (_lines(one) for one in (edit.before or b"", edit.after))
    groups = difflib.SequenceMatcher(
        None, old.lines, new.lines, autojunk=False
    ).get_grouped_opcodes(1)
    for number, group in enumerate(groups):
        if number == 0:
            yield from (f"--- {edit.file}", f"+++ {edit.file}")
        (_, first, _, start, _), (_, _, last, _, end) = group[0], group[-1]
        yield f"@@ -{first + (last > first)},{last - first} +{start + 1},{end - start} @@"
        for kind, old_from, old_to, new_from, new_to in group:
            sign = " " if kind == "equal" else "-"
            yield from (sign + _masked(old, at) for at in range(old_from, old_to))
            if kind != "equal":
                yield from ("+" + _masked(new, at) for at in range(new_from, new_to))


def _lines(content: bytes) -> SpecLines:
    lines = split_lines(decode_text(content))
    return SpecLines(lines if lines[-1] else lines[:-1])


def _masked(text: SpecLines, index: int) -> str:
    hidden = text.hidden_from(index + 1)
    line = text.lines[index]
    return line if hidden is None else f"{line[: hidden - 1]} {MASK}"
