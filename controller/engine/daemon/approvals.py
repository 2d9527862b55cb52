"""Approvals given outside of specs: on the command line, or in a file in the state directory.

An annotation can approve a change of its own fleet. It cannot approve a return to an older
revision, because that revision was written before. A line in the file can, while the daemon runs.

Only files of root and of the daemon's user count: others may be able to write to the directory.
"""

from __future__ import annotations

import os
import re
import stat
from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.engine.system.users import name_of_user

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from pathlib import Path

    from providers.base import Json

FILE_NAME = "approvals"
"""One token per line; text after ``#`` is a comment."""

_TOKEN = re.compile(r"[0-9a-f]{12}")
_MAX_BYTES = 64 * 1024


@dataclass(frozen=True, slots=True)
class _FileContent:
    """The tokens in the file, its owner, and why it is ignored, if it is."""

    tokens: frozenset[str] = frozenset()
    owner: str = ""
    problem: str = ""


class Approvals:
    """The valid tokens: those that ``actor`` gave at the start, and those in the file. Call it to read the file.

    ``user`` is the id of the daemon's user.
    """

    def __init__(
        self,
        given: Iterable[str],
        directory: Path | None,
        actor: str = "",
        user: int | None = None,
    ) -> None:
        self._given = frozenset(token for token in given if _TOKEN.fullmatch(token))
        self._path = directory and directory / FILE_NAME
        self._actor = actor
        self._user = os.geteuid() if user is None else user
        self._file = _FileContent()

    def __call__(self) -> frozenset[str]:
        """Read the file, and return all tokens."""
        if self._path is not None:
            self._file = _read(self._path, self._user)
        return self._given | self._file.tokens

    def add(self, token: str, comment: str) -> None:
        """Append a token to the file. Raises ``OSError``."""
        if self._path is None:
            raise OSError("the daemon has no state directory")
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK
        with os.fdopen(os.open(self._path, flags, 0o600), "w", encoding="utf-8") as stream:
            # The last line may have no end.
            stream.write(f"\n{token}  # {comment}\n")
            stream.flush()
            os.fsync(stream.fileno())
        if token not in self():
            raise OSError(self.problem or f"{self._path} is too long")

    @property
    def problem(self) -> str:
        """Why the file is ignored; empty if it is not."""
        return self._file.problem

    def origin(self, token: str) -> Mapping[str, Json] | None:
        """Return how a token was given, and by whom; None if it was not given here."""
        if token in self._given:
            return {"from": "--approve", "by": self._actor}
        if token in self._file.tokens:
            return {"from": f"file {self._path}", "by": self._file.owner}
        return None


def _read(path: Path, user: int) -> _FileContent:
    """Read the file. A missing or unreadable file approves nothing."""
    try:
        # A pipe in its place must not block the daemon.
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
        with os.fdopen(descriptor, "rb") as stream:
            facts = os.fstat(descriptor)
            problem = _problem(path, facts, path.lstat(), user)
            text = b"" if problem else stream.read(_MAX_BYTES) or b""
    except OSError:
        return _FileContent()
    words = (
        line.partition("#")[0].strip() for line in text.decode("utf-8", "replace").splitlines()
    )
    tokens = frozenset(word for word in words if _TOKEN.fullmatch(word))
    return _FileContent(tokens, name_of_user(facts.st_uid), problem)


def _problem(path: Path, facts: os.stat_result, link: os.stat_result, user: int) -> str:
    """Return why a file could be from a user who may not approve anything."""
    trusted = {0, user}
    untrusted = next((one.st_uid for one in (facts, link) if one.st_uid not in trusted), None)
    if untrusted is not None:
        whose = f"it belongs to {name_of_user(untrusted)}"
    elif not stat.S_ISREG(facts.st_mode):
        whose = "it is not a file"
    elif facts.st_mode & stat.S_IWOTH:
        whose = "every user can write to it"
    else:
        return ""
    return (
        f"the approvals in {path} are ignored, because {whose}. Create it as root or as "
        f"{name_of_user(user)}, and let no other user write to it"
    )
