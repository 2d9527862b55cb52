"""Spec files of one commit, and the files that they refer to."""

from __future__ import annotations

import posixpath
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from controller.sources.commit_tree import FOLDER, LINK, REGULAR, SUBMODULE, Entry, Tree
from controller.sources.directory_tree import MissingFileError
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
    from controller.spec.diagnostic import Diagnostic


class CommitFiles:
    """Spec files below a path in a commit. ``errors`` has the files that could not be read."""

    def __init__(self, root: str, tree: Tree) -> None:
        self.files: list[SourceFile] = []
        self.errors: list[Diagnostic] = []
        self._root = root
        self._tree = tree
        self._real_paths: dict[str, str] = {}
        self._visited: set[str] = set()

    def collect(self) -> None:
        """Read all spec files. Raises ``FileRefusedError`` if the path is not in the commit."""
        top = self._tree.resolve(self._tree.prefix)
        entry = self._tree.find(top)
        if entry is not None and entry.kind == REGULAR:
            self._read_spec(self._root, top, entry)
        else:
            self._walk(top, "")
        self.files.sort(key=lambda one: one.path)

    def referenced(self, source: SourceFile, relative: str) -> bytes:
        """Read a first-boot file that a spec names, from this commit. No link is followed."""
        folder = posixpath.dirname(self._real_paths[source.path])
        path = first_boot_path(folder, relative)
        steps = path.split("/")
        for end in range(1, len(steps) + 1):
            entry = self._tree.find("/".join(steps[:end]))
            if entry is not None and entry.kind == LINK:
                raise FileRefusedError("is reached through a symbolic link, which is not followed")
        entry = self._tree.find(path)
        if entry is None:
            raise MissingFileError("does not exist in the commit")
        if entry.kind != REGULAR:
            raise FileRefusedError("is not a regular file")
        content = self._tree.objects.blob(entry.object, MAX_REFERENCED_BYTES)
        if content is None:
            raise too_large()
        return content

    def _walk(self, folder: str, shown: str) -> None:
        if folder in self._visited:  # already read, through another path or a loop of links
            return
        self._visited.add(folder)
        for relative, entry in list(self._tree.below(folder)):
            if any(step.startswith(".") for step in relative.split("/")):
                continue
            path = f"{folder}/{relative}" if folder else relative
            self._visit(path, posixpath.join(shown, relative), entry)

    def _visit(self, path: str, shown: str, entry: Entry) -> None:
        is_spec = is_spec_name(path)
        if entry.kind == REGULAR and is_spec:
            self._read_spec(self._shown(shown), path, entry)
        elif entry.kind == LINK:
            self._follow(path, shown, is_spec=is_spec)
        elif entry.kind == SUBMODULE:
            self._report(
                shown,
                "is a submodule, whose files are not in the commits of this repository",
                "use the submodule as a separate source, or specify directories without it",
            )

    def _follow(self, path: str, shown: str, *, is_spec: bool) -> None:
        try:
            real = self._tree.resolve(path)
            entry = self._tree.find(real)
            if is_spec and entry is not None and entry.kind == REGULAR:
                check_link_target(real)
        except MissingFileError as error:
            if may_lead_to_specs(path):
                self._report(shown, str(error), "use a regular file instead")
            return
        except FileRefusedError as error:
            self._report(shown, str(error), "use a regular file instead")
            return
        target = self._tree.find(real)
        if target is not None and target.kind == FOLDER:
            self._walk(real, shown)
        elif target is not None and target.kind == REGULAR and is_spec:
            self._read_spec(self._shown(shown), real, target)

    def _read_spec(self, shown: str, path: str, entry: Entry) -> None:
        if path in self._visited:  # already read through another path
            return
        self._visited.add(path)
        content = self._tree.objects.blob(entry.object, MAX_BYTES)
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

    def _shown(self, relative: str) -> str:
        return str(PurePosixPath(self._root) / relative)

    def _report(self, shown: str, reason: str, remedy: str) -> None:
        path = self._shown(shown)
        problem = Problem(Code.PATH_UNREADABLE, f"`{path}` {reason}", help=remedy)
        self.errors.append(to_diagnostic(problem, path, SpecLines()))
