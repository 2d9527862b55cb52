"""Files and links in the tree of one commit."""

from __future__ import annotations

import posixpath
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.sources.directory_tree import MissingFileError
from controller.sources.git_command import GitError, git
from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.sources.git_command import Objects

REGULAR, LINK, FOLDER, SUBMODULE = "file", "link", "folder", "submodule"
_KINDS = {"100644": REGULAR, "100755": REGULAR, "120000": LINK, "040000": FOLDER}
MAX_LINKS = 40
"""Maximum number of links in the path of one file, as in Linux."""
MAX_TARGET_BYTES = 4096


@dataclass(frozen=True, slots=True)
class Entry:
    """An entry of the tree: its kind and the id of its object."""

    kind: str
    object: str


@dataclass(slots=True)
class Tree:
    """The tree of a commit. Paths are relative to the top of the repository, whose own path is empty.

    At first, only what is below ``prefix`` is listed. The rest is listed when a link leads there.
    """

    directory: str
    commit: str
    prefix: str
    objects: Objects
    _entries: dict[str, Entry] = field(default_factory=dict)
    _fully_listed: bool = False

    def load(self) -> None:
        """List everything below the prefix. Raises ``GitError``."""
        self._entries = _listed(self.directory, self.commit, self.prefix)
        self._fully_listed = not self.prefix

    def find(self, path: str) -> Entry | None:
        """Return an entry, without following links; None if it does not exist."""
        if not path:
            return Entry(FOLDER, "")
        is_below_prefix = not self.prefix or f"{path}/".startswith(f"{self.prefix}/")
        if path not in self._entries and not is_below_prefix and not self._fully_listed:
            self._entries = _listed(self.directory, self.commit, "")
            self._fully_listed = True
        return self._entries.get(path)

    def below(self, folder: str) -> Iterator[tuple[str, Entry]]:
        """Yield everything below a folder in git's order, without following links."""
        start = f"{folder}/" if folder else ""
        self.find(folder)
        for path, entry in self._entries.items():
            if path.startswith(start):
                yield path[len(start) :], entry

    def resolve(self, path: str) -> str:
        """Follow all links in ``path``. Raises ``FileRefusedError`` if one of them leaves the repository."""
        done: list[str] = []
        steps = path.split("/")[::-1]
        links = 0
        while steps:
            step = steps.pop()
            if step in {"", "."}:
                continue
            if step == "..":
                if not done:
                    raise FileRefusedError("is reached through a link that leaves the repository")
                done.pop()
                continue
            entry = self.find("/".join([*done, step]))
            if entry is None:
                raise MissingFileError("does not exist in the commit")
            if entry.kind != LINK:
                done.append(step)
                continue
            links += 1
            if links > MAX_LINKS:
                raise FileRefusedError("is reached through a loop of links")
            steps += self._target(entry).split("/")[::-1]
        return "/".join(done)

    def _target(self, link: Entry) -> str:
        content = self.objects.blob(link.object, MAX_TARGET_BYTES)
        target = (content or b"").decode("utf-8", "surrogateescape")
        if not target or posixpath.isabs(target):
            raise FileRefusedError("is reached through a link that leaves the repository")
        return target


def _listed(directory: str, commit: str, path: str) -> dict[str, Entry]:
    pathspec = ["--", path] if path else []
    answer = git(directory, "ls-tree", "-r", "-t", "-z", "--full-tree", commit, *pathspec)
    if answer.code != 0:
        raise GitError(f"git ls-tree failed: {answer.reason}")
    found: dict[str, Entry] = {}
    for line in answer.output.split(b"\0")[:-1]:
        facts, _tab, name = line.partition(b"\t")
        mode, _kind, object_name = facts.decode("ascii").split()
        kind = _KINDS.get(mode, SUBMODULE)
        found[name.decode("utf-8", "surrogateescape")] = Entry(kind, object_name)
    return found
