"""Find and read spec files. A missing file or directory is always an error.

An empty, missing or unreadable directory must never look like "no fleets", because then all VMs
would seem to be unwanted. Names that start with a dot are skipped, such as ``.git`` and the
``..data`` copies in a mounted ConfigMap. A file that can be reached through several paths is read
once.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from controller.sources.file_reading import read_at_most
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.git_activity import find_repository
from controller.sources.rules import (
    check_link_target,
    is_json,
    is_other_json,
    is_spec_name,
    may_lead_to_specs,
)
from controller.spec.compile import BrokenSpec, SpecSet, compile_specs
from controller.spec.diagnostic import Diagnostic, sort_diagnostics
from controller.spec.error_codes import Code
from controller.spec.yaml.secrets import SpecLines
from controller.spec.yaml.source import FileRefusedError, Problem, SourceFile, to_diagnostic
from controller.spec.yaml.text import MAX_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.sources.file_cache import FileCache

STANDARD_INPUT = "-"
_OPEN_FILES = ("/dev/fd/", "/dev/stdin", "/proc/self/fd/")
"""Files that the shell has opened for the program, such as those of ``<(helm template chart)``."""
_LEAVES = "is reached through a link that leaves the directory"


@dataclass(frozen=True, slots=True)
class SpecFiles:
    """The files that were read. If there are diagnostics, some are missing, so that a missing spec means nothing."""

    files: tuple[SourceFile, ...]
    diagnostics: tuple[Diagnostic, ...]


@dataclass(slots=True)
class _Reading:
    files: dict[str, SourceFile] = field(default_factory=dict)
    problems: list[Diagnostic] = field(default_factory=list)
    cache: FileCache | None = None

    def report(self, path: Path, code: Code, message: str, remedy: str) -> None:
        self.problems.append(
            to_diagnostic(Problem(code, message, help=remedy), str(path), SpecLines())
        )


def read_sources(paths: Sequence[str], cache: FileCache | None = None) -> SpecFiles:
    """Read the spec files in ``paths``, which can be files, directories or ``-``, sorted by path.

    A file that is given directly can have any suffix. Never raises, whatever is on the disk.
    """
    reading = _Reading(cache=cache)
    for text in paths:
        path = Path(text)
        if text == STANDARD_INPUT or text.startswith(_OPEN_FILES):
            _read_open_file(reading, path)
            continue
        try:
            mode = path.stat().st_mode
        except OSError as error:
            _report_path(reading, path, error)
            continue
        if stat.S_ISDIR(mode):
            _read_directory(reading, path)
        elif stat.S_ISREG(mode):
            _read_file(reading, path)
        else:
            _report_kind(reading, path)
    files = sorted(reading.files.values(), key=lambda source: source.path)
    return SpecFiles(tuple(files), sort_diagnostics(reading.problems))


def _report_path(reading: _Reading, path: Path, error: OSError) -> None:
    if isinstance(error, FileNotFoundError) and path.is_symlink():
        message = f"`{path}` is a link to something that does not exist"
        reading.report(path, Code.PATH_MISSING, message, "restore its target, or remove the link")
    elif isinstance(error, FileNotFoundError):
        reading.report(
            path,
            Code.PATH_MISSING,
            f"`{path}` does not exist",
            "check the path and the current directory",
        )
    else:
        reason = (error.strerror or "unknown error").lower()
        reading.report(
            path,
            Code.PATH_UNREADABLE,
            f"`{path}` cannot be read: {reason}",
            "check the permissions of the file and of the directories above it",
        )


def _report_kind(reading: _Reading, path: Path) -> None:
    reading.report(
        path,
        Code.NOT_A_SPEC_FILE,
        f"`{path}` is neither a directory nor a regular file",
        "specify a spec file, or a directory of spec files",
    )


def _report_refused(reading: _Reading, path: Path, reason: str) -> None:
    reading.report(path, Code.PATH_UNREADABLE, f"`{path}` {reason}", "use a regular file instead")


def _open_nonblocking(path: str, flags: int) -> int:
    """Open without blocking. Otherwise, a named pipe without a writer would block forever."""
    return os.open(path, flags | os.O_NONBLOCK | os.O_CLOEXEC)


def _read_directory(reading: _Reading, directory: Path) -> None:
    problems = len(reading.problems)
    real = Path(os.path.realpath(directory))
    bound = find_repository(real) or real
    found = [
        _read_file(reading, path, bound, real)
        for path, real in _spec_files(reading, directory, bound)
    ]
    if not any(found) and len(reading.problems) == problems:
        reading.report(
            directory,
            Code.NO_SPEC_FILE,
            f"`{directory}` contains no spec files",
            "spec files end in .yaml, .yml or .json; an empty directory does not mean that fleets "
            "were removed",
        )


def _spec_files(
    reading: _Reading, directory: Path, bound: Path
) -> Iterator[tuple[Path, str | None]]:
    """Yield each spec file, and its real path unless it is a link."""

    def report(error: OSError) -> None:
        _report_path(reading, Path(str(error.filename)), error)

    seen: set[str] = set()
    for above, below, names in os.walk(directory, onerror=report, followlinks=True):
        real = os.path.realpath(above)
        if real in seen:  # a link to a parent directory would lead to an endless loop
            below.clear()
            continue
        seen.add(real)
        if not Path(real).is_relative_to(bound):
            _report_refused(reading, Path(above), _LEAVES)
            below.clear()
            continue
        below[:] = sorted(name for name in below if not name.startswith("."))
        for name in sorted(one for one in names if not one.startswith(".")):
            path = Path(above, name)
            if is_spec_name(name):
                yield path, None if path.is_symlink() else f"{real}/{name}"
            elif may_lead_to_specs(name) and path.is_symlink():
                _check_target(reading, path)


def _check_target(reading: _Reading, link: Path) -> None:
    try:
        link.stat()
    except OSError as error:
        _report_path(reading, link, error)


def _read_file(
    reading: _Reading, path: Path, bound: Path | None = None, real: str | None = None
) -> bool:
    """Read a file. Return whether it is a spec file.

    ``bound`` is the directory that links must not leave, ``real`` the real path if it is known.
    """
    try:
        if real is None:
            real = os.path.realpath(path, strict=True)
            _check_link(path, Path(real), bound)
        if real in reading.files:
            return True
        is_regular, content = _content(path, real, reading.cache)
        if not is_regular:
            _report_kind(reading, path)
            return True
    except FileRefusedError as refused:
        _report_refused(reading, path, str(refused))
        return True
    except OSError as error:
        if bound is None or not is_json(path.name):
            _report_path(reading, path, error)
        return True
    if bound is not None and is_other_json(path.name, content):
        return False
    _add(reading, real, path, content)
    return True


def _content(path: Path, real: str, known: FileCache | None) -> tuple[bool, bytes | None]:
    """Return whether it is a regular file, and its content unless it is too large. Raises ``OSError``."""
    if known is not None and (content := known.find(real)) is not None:
        return True, content
    with open(path, "rb", opener=_open_nonblocking) as stream:
        status = os.fstat(stream.fileno())
        if not stat.S_ISREG(status.st_mode):
            return False, None
        content = read_at_most(stream, MAX_BYTES)
    if known is not None and content is not None:
        known.keep(real, status, content)
    return True, content


def _check_link(path: Path, real: Path, bound: Path | None) -> None:
    if path.is_symlink() and real.suffix != path.suffix:
        check_link_target(real.name)
    if bound is not None and not real.is_relative_to(bound):
        raise FileRefusedError(_LEAVES)


def _add(reading: _Reading, key: str, path: Path, content: bytes | None) -> None:
    if content is not None:
        reading.files[key] = SourceFile(str(path), content)
        return
    reading.report(
        path,
        Code.FILE_TOO_LARGE,
        f"the file exceeds {MAX_BYTES:,} bytes",
        "put each fleet into a separate file",
    )


def _read_open_file(reading: _Reading, path: Path) -> None:
    try:
        _add(reading, str(path), path, _read_stream(str(path)))
    except OSError as error:
        _report_path(reading, path, error)


@cache
def _read_stream(path: str) -> bytes | None:
    """Read standard input or a file that the shell has opened. It can be read only once, so the content is kept."""
    if path == STANDARD_INPUT:
        if sys.stdin is None:
            raise OSError(errno.EBADF, "standard input is closed")
        return read_at_most(sys.stdin.buffer, MAX_BYTES)
    with Path(path).open("rb") as stream:
        return read_at_most(stream, MAX_BYTES)


def load_specs(paths: Sequence[str]) -> SpecSet:
    """Read and compile the specs in ``paths``. A file that cannot be read counts as a broken spec."""
    sources = read_sources(paths)
    specs = compile_specs(sources.files, read_referenced_file)
    problems = sources.diagnostics or missing_fleet(paths, sources, specs)
    unread = tuple(BrokenSpec(None, None, problem.file, 0) for problem in problems)
    return SpecSet(
        fleets=specs.fleets,
        broken=specs.broken + unread,
        diagnostics=sort_diagnostics(specs.diagnostics + problems),
    )


def missing_fleet(
    paths: Sequence[str], sources: SpecFiles, specs: SpecSet
) -> tuple[Diagnostic, ...]:
    """Return the error for files that describe no fleet at all."""
    if not sources.files or specs.fleets or specs.broken or sources.diagnostics:
        return ()
    problem = Problem(
        Code.NO_SPEC_FILE,
        "the files contain no fleet",
        help="a fleet is a document with `kind: Fleet`; a missing fleet does not mean that it was removed",
    )
    return (to_diagnostic(problem, paths[0], SpecLines()),)
