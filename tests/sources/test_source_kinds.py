"""The kind of a source is detected from its path, even if the path is created later."""

from __future__ import annotations

from pathlib import Path

import pytest

from controller.engine.setup.sources import AutoSource, SourceKind, open_source
from controller.sources.git_source import GitSource
from controller.sources.plain_source import PlainSource
from controller.sources.symlink_source import LinkSource
from tests.sources.source_setup import (
    Repository,
    ScriptedClock,
    error_of,
    replace_link,
    replicas,
    spec,
    write,
)


def detected_kind(path: Path) -> type:
    source = open_source(str(path), ScriptedClock())
    assert isinstance(source, AutoSource)
    return type(source._chosen())


def test_kind_is_detected(tmp_path: Path) -> None:
    """Repositories, replaced links, ConfigMaps and directories are recognized."""
    repository = Repository(tmp_path / "repository")
    repository.commit(a=1)
    plain = write(tmp_path / "plain" / "a.yaml", spec("a")).parent
    write(tmp_path / "mount" / "..1" / "a.yaml", spec("a"))
    (tmp_path / "mount" / "..data").symlink_to("..1")
    (tmp_path / "current").symlink_to("plain")
    (tmp_path / "home").symlink_to("repository")
    assert detected_kind(repository.path / "specs") is GitSource
    assert detected_kind(plain) is detected_kind(plain / "a.yaml") is PlainSource
    assert detected_kind(tmp_path / "mount") is LinkSource
    assert detected_kind(tmp_path / "current") is LinkSource
    assert detected_kind(tmp_path / "home" / "specs") is GitSource


def test_git_sync_is_a_link(tmp_path: Path) -> None:
    """The directory behind git-sync's link is read directly, because its repository may be inaccessible."""
    repository = Repository(tmp_path / "repository")
    commit = repository.commit(a=1)
    repository.git("worktree", "add", "--quiet", "--detach", str(tmp_path / commit))
    (tmp_path / "current").symlink_to(commit)
    assert detected_kind(tmp_path / "current" / "specs") is LinkSource


@pytest.mark.parametrize(
    ("kind", "made"), [("git", GitSource), ("link", LinkSource), ("plain", PlainSource)]
)
def test_kind_can_be_configured(tmp_path: Path, kind: SourceKind, made: type) -> None:
    """The kind of a source can be configured."""
    assert type(open_source(str(tmp_path), ScriptedClock(), kind=kind)) is made


def test_path_can_be_created_later(tmp_path: Path) -> None:
    """A path that is created after the start is read according to its kind."""
    source = open_source(str(tmp_path / "current"), ScriptedClock())
    error_of(source.read())
    write(tmp_path / "one" / "a.yaml", spec("a", 1))
    write(tmp_path / "two" / "a.yaml", spec("a", 2))
    replace_link(tmp_path / "current", "one")
    assert replicas(source.read()) == {"a": 1}
    replace_link(tmp_path / "current", "two")
    assert replicas(source.read()) == {"a": 2}
    assert tmp_path in source.watched()
