"""Bugs in spec sources, and for each a scenario with real directories and repositories that detects it."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from controller.sources import git_source, plain_source, symlink_source
from controller.sources.base import Revision, SourceErrorCode
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.git_source import GitSource
from controller.sources.links import links_on
from controller.sources.plain_source import PlainSource
from controller.sources.snapshots import RecordingReader, compile_revision, to_snapshot
from controller.sources.spec_files import read_sources
from controller.sources.symlink_source import LinkSource
from tests.harness.simulation.bugs.bug import Bug
from tests.sources.source_setup import (
    Repository,
    ScriptedClock,
    error_of,
    replace_link,
    replicas,
    snapshot,
    spec,
    write,
)


@dataclass(frozen=True, slots=True)
class SourceBug:
    """A bug, and a scenario that fails with an ``AssertionError`` if the bug is present."""

    bug: Bug
    scenario: Callable[[Path], None]


def _read_work_tree(self: Any, _place: Any, commit: str) -> Any:
    found = read_sources([self.root])
    specs = compile_revision(
        found.files, found.diagnostics, RecordingReader(read_referenced_file), self._cache
    )
    return to_snapshot(self.root, Revision("git", commit), found.files, specs, {})


def _read_without_check(self: Any) -> Any:
    return self._read(symlink_source._resolve(Path(self.root), links_on(Path(self.root))))


def _accept_at_once(self: Any) -> Any:
    return self._result(self._read_once())


def _without_errors(paths: Any, *more: Any) -> Any:
    return replace(read_sources(paths, *more), diagnostics=())


# ---- scenarios


def _uncommitted_edit(path: Path) -> None:
    repository = Repository(path)
    repository.commit(a=1, b=2)
    write(path / "specs" / "a.yaml", spec("a", 9))
    (path / "specs" / "b.yaml").unlink()
    assert replicas(GitSource(str(path / "specs")).read()) == {"a": 1, "b": 2}


def _rewritten_branch(path: Path) -> None:
    repository = Repository(path)
    first = repository.commit(a=1)
    older = repository.commit(a=2)
    source = GitSource(str(path / "specs"))
    source.read()
    repository.git("reset", "--quiet", "--hard", first)
    newer = repository.commit(a=3)
    source.read()
    assert source.descends(Revision("git", first), Revision("git", newer)) is True
    assert source.descends(Revision("git", older), Revision("git", newer)) is False


def _sync(path: Path, tree: str, **fleets: int) -> Path:
    for name, number in fleets.items():
        write(path / ".worktrees" / tree / f"{name}.yaml", spec(name, number))
    replace_link(path / "current", f".worktrees/{tree}")
    return path / "current"


class _InterruptedSource(LinkSource):
    """A link that is replaced once, just after its target was read."""

    action: Callable[[], object] | None = None

    def _read(self, resolved: symlink_source._ResolvedPath) -> symlink_source._Reading:
        reading = super()._read(resolved)
        action, self.action = self.action, None
        if action is not None:
            action()
        return reading


def _link_replaced_while_reading(path: Path) -> None:
    source = _InterruptedSource(str(_sync(path, "one", a=1, b=1)), ScriptedClock())
    source.read()
    _sync(path, "two", a=2, b=2)
    source.action = partial(_sync, path, "three", a=3)
    assert replicas(source.read()) == {"a": 3}


def _edit_behind_link(path: Path) -> None:
    root = _sync(path, "one", a=1, b=1)
    LinkSource(str(root), ScriptedClock()).read()
    write(root / "a.yaml", spec("a", 2))
    rest = ScriptedClock(lambda: write(root / "b.yaml", spec("b", 2)))
    assert replicas(LinkSource(str(root), rest).read()) == {"a": 2, "b": 2}


def _interrupted_copy(path: Path) -> None:
    write(path / "a.yaml", spec("a", 2))
    rest = ScriptedClock(lambda: write(path / "b.yaml", spec("b", 2)))
    assert replicas(PlainSource(str(path), rest).read()) == {"a": 2, "b": 2}


def _interrupted_checkout(path: Path) -> None:
    Repository(path).commit(a=1, b=1)
    write(path / ".git" / "index.lock", "")
    write(path / "specs" / "a.yaml", spec("a", 2))
    found = error_of(PlainSource(str(path / "specs"), ScriptedClock()).read())
    assert found.code is SourceErrorCode.UNSETTLED


def _large_file_then_empty_directory(path: Path) -> None:
    write(path / "specs" / "a.yaml", spec("a", 1))
    write(path / "specs" / "b.yaml", spec("b", 1) + "# padding\n" * 30_000)
    source = PlainSource(str(path / "specs"), ScriptedClock())
    assert len(snapshot(source.read()).specs.broken) == 1, (
        "the missing spec counts as a removed one"
    )
    shutil.rmtree(path / "specs")
    (path / "specs").mkdir()
    assert error_of(source.read()).code is SourceErrorCode.EMPTY


BUGS: Mapping[str, SourceBug] = {
    "work-tree-is-read": SourceBug(
        Bug(
            "files are read from the work tree of a repository, whether committed or not",
            ((GitSource, "_read_commit", _read_work_tree),),
        ),
        _uncommitted_edit,
    ),
    "every-commit-descends": SourceBug(
        Bug(
            "the history is ignored: every commit counts as a descendant",
            ((git_source, "_is_ancestor", lambda *_: True),),
        ),
        _rewritten_branch,
    ),
    "swap-not-noticed": SourceBug(
        Bug(
            "the link is not checked again after its target was read",
            ((LinkSource, "_read_once", _read_without_check),),
        ),
        _link_replaced_while_reading,
    ),
    "edit-behind-link-at-once": SourceBug(
        Bug(
            "an edit behind a link is accepted before it has settled",
            ((LinkSource, "read", _accept_at_once),),
        ),
        _edit_behind_link,
    ),
    "one-reading-is-enough": SourceBug(
        Bug(
            "a directory is accepted after the first reading",
            ((PlainSource, "_stays_unchanged", lambda *_: True),),
        ),
        _interrupted_copy,
    ),
    "git-at-work-ignored": SourceBug(
        Bug(
            "a directory is read while git is in the middle of a checkout",
            ((plain_source, "operation_in_progress", lambda _: None),),
        ),
        _interrupted_checkout,
    ),
    "left-out-in-silence": SourceBug(
        Bug(
            "files that cannot be read are ignored, and an empty directory has no fleets",
            ((plain_source, "read_sources", _without_errors),),
        ),
        _large_file_then_empty_directory,
    ),
}
"""Bugs by name."""
