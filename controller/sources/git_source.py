"""Specs from one commit of a git repository.

The commit is resolved once, and all files are read from the object store, including those that
specs refer to. The work tree is only compared with it, so that a checkout, rebase or pull in progress
has no effect.
"""

from __future__ import annotations

import os
import re
import shlex
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

from controller.sources.base import Revision, Snapshot, SourceErrorCode, SourceReadError
from controller.sources.commit_files import CommitFiles
from controller.sources.commit_tree import Tree
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.git_activity import find_repository, operation_in_progress
from controller.sources.git_command import GitError, GitNotFoundError, GitResult, git, open_objects
from controller.sources.links import links_on, nearest_directory
from controller.sources.snapshots import (
    RecordingReader,
    compile_revision,
    no_fleets_error,
    to_snapshot,
)
from controller.sources.spec_files import read_sources
from controller.spec.compile import CompileCache
from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from controller.spec.yaml.source import SourceFile

_COMMIT = re.compile(r"[0-9a-f]{40}(?:[0-9a-f]{24})?")
_ANCESTRY_TIMEOUT_SECONDS = 10.0
MAX_WATCHED = 256
"""Maximum number of watched directories with branches and tags. Changes elsewhere are seen at a rescan."""
ATTEMPTS = 2
"""A commit can be pruned after a forced push while it is being read. Then the new one is read."""


@dataclass(frozen=True, slots=True)
class RepositoryPaths:
    """Paths of a repository. ``top`` is the top of the work tree, or the repository itself if it is bare.

    ``prefix`` is the source's path below it, empty for the whole repository. ``git_directory``
    contains ``HEAD`` and ``common_directory`` the branches; they differ for a linked work tree.
    """

    top: str
    prefix: str
    git_directory: str
    common_directory: str


class _ReadError(Exception):
    def __init__(self, code: SourceErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message


class GitSource:
    """A repository, or a directory or file in it. ``ref`` is the branch, tag or commit to read."""

    def __init__(self, path: str, *, ref: str = "HEAD", saved: CompileCache | None = None) -> None:
        self.root = path
        self._cache = CompileCache(saved)
        self._ref = ref
        self._repository: str | None = None
        self._last: tuple[RepositoryPaths, Snapshot | SourceReadError] | None = None

    def read(self) -> Snapshot | SourceReadError:
        """Resolve the commit and read it. A commit that was already read is not read again."""
        reason = ""
        for _attempt in range(ATTEMPTS):
            try:
                return self._compared(self._read())
            except _ReadError as error:
                return SourceReadError(self.root, error.code, error.message)
            except GitNotFoundError:
                return SourceReadError(
                    self.root,
                    SourceErrorCode.GIT_MISSING,
                    f"{self.root} is in a git repository, but git was not found. Install git, or "
                    "read the files in the work tree with `--source plain`",
                )
            except GitError as error:
                reason = str(error)
        directory = nearest_directory(Path(self.root))
        check = f"git -C {shlex.quote(str(directory))} fsck"
        message = (
            f"{self.root} cannot be read from git: {reason}. Check the repository with `{check}`"
        )
        top = _partial_clone(directory)
        if top:
            message = (
                f"{self.root} cannot be read from git: the repository was cloned with `--filter` and "
                "lacks the content of some files, and Evenkeel does not use the network to read it. Run "
                f"`git -C {shlex.quote(str(top))} fetch --refetch --no-filter`, or clone it without `--filter`"
            )
        return SourceReadError(self.root, SourceErrorCode.UNREADABLE, message)

    def watched(self) -> tuple[Path, ...]:
        """Return the directories that a commit or checkout changes, and the parents of links in the path."""
        links = tuple(link.parent for link in links_on(Path(self.root)))
        if self._last is None:
            return (*links, nearest_directory(Path(self.root)))
        place = self._last[0]
        # An edit in the work tree changes no fleet, but has to be reported.
        return (
            *links,
            nearest_directory(Path(self.root)),
            Path(place.top),
            *_git_directories(place),
        )

    def descends(self, older: Revision, newer: Revision) -> bool | None:
        """Check the history. In a shallow clone, only a step back can be recognized with certainty."""
        if self._last is None or not all(
            one.kind == "git" and _COMMIT.fullmatch(one.id) for one in (older, newer)
        ):
            return None
        top = self._last[0].top
        try:
            if _is_ancestor(top, older, newer):
                return True
            shallow = git(top, "rev-parse", "--is-shallow-repository").output.strip() != b"false"
            return None if shallow and not _is_ancestor(top, newer, older) else False
        except GitError:
            return None

    def _compared(self, found: Snapshot | SourceReadError) -> Snapshot | SourceReadError:
        """Add the work tree and what differs in it, unless another revision than the checked-out one was chosen."""
        if isinstance(found, SourceReadError) or self._ref != "HEAD" or self._last is None:
            return found
        place = self._last[0]
        top = "" if place.top == place.git_directory else place.top
        return replace(found, uncommitted=uncommitted_files(found), work_tree=top)

    def _read(self) -> Snapshot | SourceReadError:
        place = self._locate()
        commit = self._commit(place)
        if self._last is not None and self._last[0] == place:
            last = self._last[1]
            if isinstance(last, Snapshot) and last.revision.id == commit:
                return last
        found = self._read_commit(place, commit)
        self._last = (place, found)
        return found

    def _locate(self) -> RepositoryPaths:
        named = Path(os.path.realpath(self.root))
        start = nearest_directory(named)
        git_directory, common_directory, inside, prefix = self._rev_parse(start)
        if inside == "true":
            top = _work_tree_top(start, prefix)
            steps = [*prefix.split("/"), *named.relative_to(start).parts]
        else:
            top = Path(git_directory)
            steps = (
                list(named.relative_to(git_directory).parts)
                if named.is_relative_to(git_directory)
                else []
            )
        if self._repository not in {None, common_directory}:
            raise _ReadError(
                SourceErrorCode.MISSING,
                f"{self.root} was in the repository {self._repository} and is now in "
                f"{common_directory}. Restore the first one, or restart Evenkeel to use the other",
            )
        self._repository = common_directory
        return RepositoryPaths(
            str(top), "/".join(step for step in steps if step), git_directory, common_directory
        )

    def _rev_parse(self, start: Path) -> list[str]:
        """Return the git directory, the common directory, whether there is a work tree, and the path in it."""
        questions = (
            "--absolute-git-dir",
            "--git-common-dir",
            "--is-inside-work-tree",
            "--show-prefix",
        )
        answer = git(str(start), "rev-parse", "--path-format=absolute", *questions)
        if answer.code != 0:
            raise self._no_repository(answer, start)
        lines = answer.output.decode("utf-8", "surrogateescape").split("\n")
        if len(lines) < len(questions) or not lines[0].startswith("/"):
            raise _ReadError(
                SourceErrorCode.GIT_REFUSED,
                f"git 2.31 or newer is required to read {self.root}",
            )
        return lines[: len(questions)]

    def _no_repository(self, answer: GitResult, start: Path) -> _ReadError:
        reason = answer.reason
        if "dubious ownership" in reason or "unsafe repository" in reason:
            return _ReadError(
                SourceErrorCode.GIT_REFUSED,
                f"git does not trust {self.root}, because it belongs to another user than the "
                f"current one (uid {os.geteuid()}). Change its owner to root or this user, or run `git "
                f"config --system --add safe.directory {_shown(start)}` as root",
            )
        if not Path(self.root).exists():
            return _ReadError(
                SourceErrorCode.MISSING,
                f"{self.root} does not exist. Check the path, and whether it has been mounted or "
                "cloned",
            )
        return _ReadError(
            SourceErrorCode.GIT_REFUSED,
            f"{self.root} cannot be read as a git repository: {reason or 'unknown error'}",
        )

    def _commit(self, place: RepositoryPaths) -> str:
        wanted = f"{self._ref}^{{commit}}"
        answer = git(place.top, "rev-parse", "--verify", "--quiet", "--end-of-options", wanted)
        commit = answer.output.decode("ascii", "replace").strip()
        if answer.code != 0 or not _COMMIT.fullmatch(commit):
            raise _ReadError(
                SourceErrorCode.EMPTY,
                f"`{self._ref}` is not a commit in the repository of {self.root}. Create a commit, "
                "or specify an existing branch. Without a commit, no fleet is changed",
            )
        return commit

    def _not_in_commit(self, reason: str, commit: str) -> _ReadError:
        return _ReadError(
            SourceErrorCode.NOT_IN_COMMIT,
            f"{self.root} {reason} ({commit[:12]}). Commit it, check out the right branch, or read "
            "the files in the work tree with `--source plain`",
        )

    def _read_commit(self, place: RepositoryPaths, commit: str) -> Snapshot | SourceReadError:
        with open_objects(place.top) as objects:
            tree = Tree(place.top, commit, place.prefix, objects)
            tree.load()
            files = CommitFiles(self.root, tree)
            try:
                files.collect()
            except FileRefusedError as error:
                raise self._not_in_commit(str(error), commit) from None
            if not files.files and not files.errors:
                return no_fleets_error(self.root)
            recorder = RecordingReader(files.referenced)
            specs = compile_revision(files.files, files.errors, recorder, self._cache)
            revision = Revision("git", commit)
            return to_snapshot(self.root, revision, files.files, specs, recorder.referenced)


def _partial_clone(directory: Path) -> str:
    """Return the directory if git may omit the content of files in its repository; otherwise nothing."""
    try:
        answer = git(str(directory), "config", "--get-regexp", r"remote\..*\.promisor")
    except GitError:
        return ""
    return str(directory) if b"true" in answer.output else ""


def _is_ancestor(top: str, older: Revision, newer: Revision) -> bool:
    answer = git(
        top,
        "merge-base",
        "--is-ancestor",
        older.id,
        newer.id,
        timeout_seconds=_ANCESTRY_TIMEOUT_SECONDS,
    )
    return answer.code == 0


def _work_tree_top(start: Path, prefix: str) -> Path:
    depth = len([step for step in prefix.split("/") if step])
    return start.parents[depth - 1] if depth else start


def _git_directories(place: RepositoryPaths) -> Iterator[Path]:
    git_directory, common_directory = Path(place.git_directory), Path(place.common_directory)
    yield git_directory
    yield from (
        path
        for path in (git_directory / "logs", common_directory, common_directory / "reftable")
        if path.is_dir()
    )
    for above, _below, _names in islice(os.walk(common_directory / "refs"), MAX_WATCHED):
        yield Path(above)


def _shown(start: Path) -> str:
    found = find_repository(start)
    return shlex.quote(str(found if found is not None else start))


def uncommitted_files(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the spec files, and files that specs name, whose content differs from the commit, sorted by path.

    The files are only read: git itself could run filter programs that the repository configures. The result is empty
    while git is changing the files, and without a work tree.
    """
    found = _by_path(read_sources([snapshot.root]).files)
    if not found or operation_in_progress(Path(snapshot.root)) is not None:
        return ()
    committed = _by_path(snapshot.files)
    differing = {
        path
        for path in found.keys() | committed.keys()
        if path not in found
        or path not in committed
        or not _is_same(found[path].content, committed[path].content)
    }
    for (path, relative), content in snapshot.referenced.items():
        source = found.get(str(Path(path)))
        if isinstance(content, str) or source is None:
            continue
        if not _is_same(_referenced(source, relative), content):
            differing.add(str(Path(path).parent / relative))
    return tuple(sorted(differing))


def _by_path(files: Iterable[SourceFile]) -> dict[str, SourceFile]:
    return {str(Path(one.path)): one for one in files}


def _referenced(source: SourceFile, relative: str) -> bytes:
    try:
        return read_referenced_file(source, relative)
    except FileRefusedError:
        return b""


def _is_same(one: bytes, other: bytes) -> bool:
    """Compare without regard to line ends, which git can be configured to convert."""
    return one.replace(b"\r\n", b"\n") == other.replace(b"\r\n", b"\n")
