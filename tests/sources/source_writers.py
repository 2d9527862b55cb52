"""Change a source continuously, and check that every accepted set of specs is consistent.

In each state all fleets have the same number of replicas, which is the number of the state, and
consecutive states have different fleets. A mixture of two states therefore has two numbers, or a
set of fleets that belongs to no state.
"""

from __future__ import annotations

import base64
import shutil
from collections.abc import Callable, Iterable
from pathlib import Path
from random import Random

from controller.core.acceptance.acceptance import AcceptedSpecs
from tests.sources.source_setup import Repository, replace_link, spec, write

FLEETS = tuple(f"fleet{number:02}" for number in range(12))
USER_DATA = "    os: Linux\n    userData: {{file: boot/{name}.sh}}"


def fleets_of(number: int) -> tuple[str, ...]:
    """Return the fleets of a state: at least half of all."""
    return tuple(name for at, name in enumerate(FLEETS) if at < 6 or (number >> (at % 4)) & 1)


def write_state(directory: Path, number: int, *, step: Callable[[], object] = lambda: None) -> None:
    """Write a state into a directory, file by file. ``step`` is called before each."""
    wanted = fleets_of(number)
    for path in directory.glob("*.yaml"):
        if path.stem not in wanted:
            step()
            path.unlink()
    for name in wanted:
        write(directory / "boot" / f"{name}.sh", f"echo {number}\n")
        step()
        text = spec(name, number).replace("    os: Linux", USER_DATA.format(name=name))
        write(directory / f"{name}.yaml", text)


def check_state(accepted: AcceptedSpecs) -> int | None:
    """Return the state of all active fleets; None if there are none. Fails if they are from different states."""
    active_replicas = [
        one for one in accepted.specs if one.freeze is None and one.fleet is not None
    ]
    if not active_replicas:
        return None
    numbers = {one.fleet.replicas for one in active_replicas if one.fleet is not None}
    assert len(numbers) == 1, f"fleets from several states: {sorted(numbers)}"
    number = numbers.pop()
    present = {one.name for one in active_replicas}
    assert present == set(fleets_of(number)), f"state {number} with the fleets {sorted(present)}"
    assert len({one.revision for one in active_replicas}) == 1
    return number


def check_revisions(accepted_sets: Iterable[AcceptedSpecs]) -> int:
    """Check that all fleets accepted from a revision are from the same state. Return the number of revisions.

    This includes frozen fleets and user data.
    """
    numbers: dict[str, int] = {}
    for one in (
        one for accepted in accepted_sets for one in accepted.specs if one.fleet is not None
    ):
        assert one.fleet is not None
        number = numbers.setdefault(one.revision, one.fleet.replicas)
        assert one.fleet.replicas == number, f"{one.revision} has state {number} and {one}"
        assert one.name in fleets_of(number)
        document = one.fleet.pools[0].template.document
        assert document["userData"] == _encoded(number), "user data of another state"
    return len(numbers)


def _encoded(number: int) -> str:
    return base64.b64encode(f"echo {number}\n".encode()).decode()


class GitWriter:
    """Commits, resets, checkouts of other branches and forced pushes."""

    def __init__(self, path: Path, random: Random) -> None:
        self.specs = path / "work" / "specs"
        self._repository = Repository(path / "work")
        self._other = path / "other"
        self._random = random
        self._number = 0
        self._commit()
        self._repository.git("branch", "side")
        for _times in range(3):
            self._commit()
        self._repository.git("clone", "--quiet", ".", str(self._other))

    def change(self) -> str:
        """Make one change, and return its name."""
        what = self._random.choice(("commit", "commit", "reset", "checkout", "push", "rebase"))
        {
            "commit": self._commit,
            "reset": self._reset,
            "checkout": self._checkout,
            "push": self._push,
            "rebase": self._amend,
        }[what]()
        return what

    def number(self) -> int:
        text = self._repository.git("show", f"HEAD:specs/{FLEETS[0]}.yaml")
        return int(text.partition("replicas: ")[2].split()[0])

    def _commit(self) -> None:
        self._number += 1
        write_state(self.specs, self._number)
        self._repository.commit()

    def _reset(self) -> None:
        back = self._repository.git("rev-list", "--max-count=4", "HEAD").splitlines()[-1]
        self._repository.git("reset", "--quiet", "--hard", back)

    def _checkout(self) -> None:
        here = self._repository.git("rev-parse", "--abbrev-ref", "HEAD")
        self._repository.git("checkout", "--quiet", "side" if here == "main" else "main")

    def _push(self) -> None:
        """Rewrite the branch in another clone, and push it by force into this repository."""
        here = self._repository.git("rev-parse", "--abbrev-ref", "HEAD")
        other = Repository(self._other)
        other.git("fetch", "--quiet", "origin")
        other.git("checkout", "--quiet", "--detach", f"origin/{here}")
        self._number += 1
        write_state(self._other / "specs", self._number)
        other.git("add", "--all")
        other.git("commit", "--quiet", "--amend", "--allow-empty", "--message", "rewritten")
        self._repository.git("config", "receive.denyCurrentBranch", "updateInstead")
        other.git("push", "--quiet", "--force", "origin", f"HEAD:{here}")

    def _amend(self) -> None:
        self._number += 1
        write_state(self.specs, self._number)
        self._repository.git("add", "--all")
        self._repository.git("commit", "--quiet", "--amend", "--message", "amended")


class LinkWriter:
    """Directories that are written separately and activated by a link. Old ones are deleted at once or later."""

    def __init__(self, path: Path, random: Random, pause: Callable[[float], None]) -> None:
        self.specs = path / "current" / "specs"
        self._path = path
        self._pause = pause
        self._random = random
        self._number = 0
        self.change()

    def change(self) -> str:
        self._number += 1
        write_state(self._path / ".worktrees" / f"{self._number}" / "specs", self._number)
        replace_link(self._path / "current", f".worktrees/{self._number}")
        for old in list((self._path / ".worktrees").iterdir()):
            if int(old.name) < self._number and self._random.random() < 0.7:
                shutil.rmtree(old)
        self._pause(self._random.choice((0.0, 0.0, 0.3)))
        return "swap"

    def number(self) -> int:
        return self._number


class DirectoryWriter:
    """Copies, saves by editors, and a directory that is emptied, deleted and created again."""

    def __init__(self, path: Path, random: Random, pause: Callable[[float], None]) -> None:
        self.specs = path / "specs"
        self._random = random
        self._pause = pause
        self._number = 1
        write_state(self.specs, 1)

    def change(self) -> str:
        what = self._random.choice(("copy", "copy", "save", "empty", "remove"))
        if what in {"empty", "remove"}:
            for path in self.specs.rglob("*.*"):
                path.unlink()
                self._pause_sometimes()
            if what == "remove":
                shutil.rmtree(self.specs)
            self._pause_sometimes()
        self._number += 1
        write_state(self.specs, self._number, step=self._pause_sometimes)
        if what == "save":
            self._save(self._random.choice(fleets_of(self._number)))
        self._pause(self._random.choice((0.0, 0.3, 1.5)))
        return what

    def number(self) -> int:
        return self._number

    def _save(self, name: str) -> None:
        """Save a file like an editor: truncate it and write it in parts, or write a new file and rename it."""
        path = self.specs / f"{name}.yaml"
        text = path.read_text()
        if self._random.random() < 0.5:
            with path.open("w") as stream:
                for start in range(0, len(text), 200):
                    stream.write(text[start : start + 200])
                    stream.flush()
                    self._pause_sometimes()
        else:
            path.rename(path.with_suffix(".yaml~"))
            self._pause_sometimes()
            write(self.specs / f".{name}.yaml.swp", text).replace(path)
            path.with_suffix(".yaml~").unlink()

    def _pause_sometimes(self) -> None:
        """Sometimes pause while copying, for much less than the settle time.

        After a longer pause, an incomplete copy cannot be distinguished from a complete one.
        """
        if self._random.random() < 0.1:
            self._pause(self._random.random() * 0.2)
