"""Read a directory tree through an open descriptor, so that changes to its path have no effect.

Links are followed only inside the tree. Each link is checked before it is followed, so that nothing
outside can be read.
"""

from __future__ import annotations

import contextlib
import os
import posixpath
import stat
from typing import TYPE_CHECKING

from controller.sources.file_reading import read_at_most
from controller.sources.first_boot_files import refusal
from controller.sources.rules import (
    MAX_REFERENCED_BYTES,
    check_link_target,
    first_boot_path,
    is_other_json,
    is_spec_name,
    may_lead_to_specs,
    too_large,
)
from controller.spec.error_codes import Code
from controller.spec.yaml.secrets import SpecLines
from controller.spec.yaml.source import FileRefusedError, Problem, SourceFile, to_diagnostic
from controller.spec.yaml.text import MAX_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from controller.spec.diagnostic import Diagnostic

MAX_LINKS = 40


class TreeRemovedError(Exception):
    """The directory tree is being deleted while it is read."""


class MissingFileError(FileRefusedError):
    """The file does not exist."""


class DirectoryTree:
    """Spec files below ``prefix`` in the directory of ``descriptor``.

    ``shown`` is the path that messages use for ``prefix``.
    """

    def __init__(self, descriptor: int, prefix: str, shown: Path) -> None:
        self.files: list[SourceFile] = []
        self.errors: list[Diagnostic] = []
        self._top = descriptor
        self._prefix = prefix
        self._displayed_root = shown
        self._real_paths: dict[str, str] = {}
        self._visited: set[str] = set()

    def collect(self) -> None:
        """Read all spec files. Raises ``TreeRemovedError``, or ``FileRefusedError`` if there is nothing to read."""
        real, mode = self._resolve(self._prefix)
        self._prefix = real
        if stat.S_ISDIR(mode):
            self._walk(real, "")
        elif stat.S_ISREG(mode):
            self._prefix = posixpath.dirname(real)
            self._read_spec(real, str(self._displayed_root))
        else:
            raise FileRefusedError("is neither a directory nor a regular file")
        self.files.sort(key=lambda one: one.path)

    def referenced(self, source: SourceFile, relative: str) -> bytes:
        """Read a first-boot file that a spec names. No link is followed."""
        folder = posixpath.dirname(self._real_paths[source.path])
        path = first_boot_path(folder, relative)
        content = self._content(path, MAX_REFERENCED_BYTES)
        if content is None:
            raise too_large()
        return content

    def _walk(self, folder: str, shown: str) -> None:
        if folder in self._visited:  # already read, through another path or a loop of links
            return
        self._visited.add(folder)
        flags = os.O_RDONLY | os.O_DIRECTORY
        with self._open(folder, flags) as descriptor, os.scandir(descriptor) as entries:
            names = sorted(entry.name for entry in entries)
        for name in names:
            if not name.startswith("."):
                self._visit(posixpath.join(folder, name), posixpath.join(shown, name))

    def _visit(self, path: str, shown: str) -> None:
        is_spec = is_spec_name(path)
        try:
            real, mode = self._resolve(path)
            if stat.S_ISDIR(mode):
                self._walk(real, shown)
            elif is_spec and stat.S_ISREG(mode):
                check_link_target(real)
                self._read_spec(real, str(self._displayed_root / shown))
            elif is_spec:
                self._report(shown, "is neither a directory nor a regular file")
        except MissingFileError as absent:
            if may_lead_to_specs(path):
                self._report(shown, str(absent))
        except FileRefusedError as error:
            self._report(shown, str(error))

    def _read_spec(self, path: str, shown: str) -> None:
        if path in self._visited:  # already read through another path
            return
        self._visited.add(path)
        content = self._content(path, MAX_BYTES)
        if is_other_json(path, content):
            return
        if content is None:
            problem = Problem(
                Code.FILE_TOO_LARGE,
                f"the file exceeds {MAX_BYTES:,} bytes",
                help="put each fleet into a separate file",
            )
            self.errors.append(to_diagnostic(problem, shown, SpecLines()))
            return
        self._real_paths[shown] = path
        self.files.append(SourceFile(shown, content))

    def _content(self, path: str, most: int) -> bytes | None:
        """Read a regular file; None if it exceeds ``most`` bytes."""
        with self._open(path, os.O_RDONLY | os.O_NONBLOCK) as descriptor:
            if not stat.S_ISREG(os.fstat(descriptor).st_mode):
                raise FileRefusedError("is not a regular file")
            with os.fdopen(os.dup(descriptor), "rb") as stream:
                return read_at_most(stream, most)

    def _resolve(self, path: str) -> tuple[str, int]:
        """Follow the links in a path. Return the path without links, and the mode of the file."""
        done: list[str] = []
        steps = [step for step in path.split("/") if step][::-1]
        links, mode = 0, stat.S_IFDIR
        while steps:
            step = steps.pop()
            if step == "..":
                if not done:
                    raise FileRefusedError("is reached through a link that leaves the directory")
                done.pop()
                mode = stat.S_IFDIR
                continue
            mode, target = self._stat("/".join([*done, step]))
            if target is None:
                done.append(step)
                continue
            links += 1
            if links > MAX_LINKS:
                raise FileRefusedError("is reached through a loop of links")
            if posixpath.isabs(target):
                raise FileRefusedError("is reached through a link that leaves the directory")
            steps += [one for one in target.split("/") if one not in {"", "."}][::-1]
        return "/".join(done), mode

    def _stat(self, path: str) -> tuple[int, str | None]:
        """Return the mode of a file, and its target if it is a link."""
        parent, name = posixpath.split(path)
        with self._open(parent, os.O_RDONLY | os.O_DIRECTORY) as descriptor:
            try:
                mode = os.stat(name, dir_fd=descriptor, follow_symlinks=False).st_mode
                if stat.S_ISLNK(mode):
                    return mode, os.readlink(name, dir_fd=descriptor)
            except FileNotFoundError:
                raise MissingFileError("does not exist") from None
            except OSError as error:
                raise FileRefusedError(refusal(error)) from None
        return mode, None

    @contextlib.contextmanager
    def _open(self, path: str, flags: int) -> Iterator[int]:
        """Open a path step by step, without following links."""
        steps = [step for step in path.split("/") if step]
        descriptor = os.dup(self._top)
        try:
            for number, step in enumerate(steps, start=1):
                above = descriptor
                wanted = flags if number == len(steps) else os.O_RDONLY | os.O_DIRECTORY
                descriptor = os.open(step, wanted | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=above)
                os.close(above)
            yield descriptor
        except FileNotFoundError:
            self._check_removed()
            raise MissingFileError("does not exist") from None
        except OSError as error:
            raise FileRefusedError(refusal(error)) from None
        finally:
            os.close(descriptor)

    def _check_removed(self) -> None:
        """Raise ``TreeRemovedError`` if the whole tree was deleted, because then a missing file means nothing."""
        if os.fstat(self._top).st_nlink == 0:
            raise TreeRemovedError

    def _report(self, shown: str, reason: str) -> None:
        path = str(self._displayed_root / shown)
        problem = Problem(
            Code.PATH_UNREADABLE, f"`{path}` {reason}", help="use a regular file instead"
        )
        self.errors.append(to_diagnostic(problem, path, SpecLines()))
