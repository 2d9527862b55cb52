"""Specs behind links that are replaced: each reading has one target, and new targets are accepted at once."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from controller.sources.base import SourceErrorCode
from controller.sources.plain_source import ROUNDS
from controller.sources.symlink_source import ATTEMPTS, LinkSource, _Reading, _ResolvedPath
from tests.sources.source_setup import (
    ScriptedClock,
    error_of,
    replace_link,
    replicas,
    snapshot,
    spec,
    write,
)
from tests.spec.spec_texts import WEB


def config_map(path: Path, **fleets: int) -> Path:
    """Create a mounted ConfigMap: its files are links into the directory behind ``..data``."""
    path.mkdir(parents=True)
    update_config_map(path, **fleets)
    for name in fleets:
        (path / f"{name}.yaml").symlink_to(f"..data/{name}.yaml")
    return path


def update_config_map(path: Path, **fleets: int) -> None:
    """Change the content of a ConfigMap like the kubelet."""
    fresh = f"..2026_11_25_{len(list(path.iterdir()))}"
    for name, number in fleets.items():
        write(path / fresh / f"{name}.yaml", spec(name, number))
    replace_link(path / "..data", fresh)


def sync_tree(path: Path, commit: str, **fleets: int) -> Path:
    """Update a link to a directory that is named after its commit, like git-sync."""
    for name, number in fleets.items():
        write(path / ".worktrees" / commit / "specs" / f"{name}.yaml", spec(name, number))
    replace_link(path / "current", f".worktrees/{commit}")
    return path / "current" / "specs"


def test_config_map_is_read_once(tmp_path: Path) -> None:
    """Each file of a ConfigMap is read once, and new content is accepted without waiting."""
    mount = config_map(tmp_path / "mount", a=1, b=2)
    clock = ScriptedClock()
    source = LinkSource(str(mount), clock)
    assert (replicas(source.read()), len(clock.pauses)) == ({"a": 1, "b": 2}, 1)
    update_config_map(mount, a=3, b=4)
    found = snapshot(source.read())
    assert (replicas(found), len(clock.pauses)) == ({"a": 3, "b": 4}, 1)
    assert [one.path for one in found.files] == [str(mount / "a.yaml"), str(mount / "b.yaml")]


def test_file_of_a_config_map(tmp_path: Path) -> None:
    """A single file of a ConfigMap can be the source."""
    mount = config_map(tmp_path / "mount", a=1, b=2)
    source = LinkSource(str(mount / "a.yaml"), ScriptedClock())
    assert replicas(source.read()) == {"a": 1}
    update_config_map(mount, a=3, b=4)
    assert replicas(source.read()) == {"a": 3}


def test_new_link_target_is_accepted_at_once(tmp_path: Path) -> None:
    """A new link target is accepted at once, and the revision contains its name."""
    clock = ScriptedClock()
    source = LinkSource(str(sync_tree(tmp_path, "aaaa", a=1)), clock)
    source.read()
    sync_tree(tmp_path, "bbbb", a=2)
    found = snapshot(source.read())
    assert (replicas(found), len(clock.pauses)) == ({"a": 2}, 1)
    assert found.revision.id.startswith("bbbb@")


def test_link_replaced_while_reading(tmp_path: Path) -> None:
    """If the link is replaced and the old directory deleted while reading, only the new one is used."""
    root = sync_tree(tmp_path, "aaaa", a=1, b=1)

    def happens() -> None:
        sync_tree(tmp_path, "bbbb", a=2, c=2)
        shutil.rmtree(tmp_path / ".worktrees" / "aaaa")

    assert replicas(LinkSource(str(root), ScriptedClock(happens)).read()) == {"a": 2, "c": 2}


def test_edit_of_known_target_must_settle(tmp_path: Path) -> None:
    """If a known target is edited in place, it must settle like a plain directory."""
    root = sync_tree(tmp_path, "aaaa", a=1)
    clock = ScriptedClock()
    source = LinkSource(str(root), clock)
    source.read()
    write(root / "a.yaml", spec("a", 5))
    assert (replicas(source.read()), len(clock.pauses)) == ({"a": 5}, 2)
    edits = [lambda n=n: write(root / "a.yaml", spec("a", n)) for n in range(10, 10 + ROUNDS)]
    write(root / "a.yaml", spec("a", 9))
    changing = LinkSource(str(root), ScriptedClock(*edits))
    assert error_of(changing.read()).code is SourceErrorCode.UNSETTLED


def test_recreated_directory_must_settle(tmp_path: Path) -> None:
    """A directory that is deleted and created again behind the same link must settle."""
    root = sync_tree(tmp_path, "aaaa", a=1)
    clock = ScriptedClock()
    source = LinkSource(str(root), clock)
    source.read()
    # It is renamed instead of deleted, so that the new directory gets a different inode.
    (tmp_path / ".worktrees" / "aaaa").rename(tmp_path / "aside")
    sync_tree(tmp_path, "aaaa", a=2)
    assert (replicas(source.read()), len(clock.pauses)) == ({"a": 2}, 2)


class InterruptedSource(LinkSource):
    """A link that is replaced after its target was read, once for each action."""

    actions: tuple[Callable[[], object], ...] = ()

    def _read(self, resolved: _ResolvedPath) -> _Reading:
        reading = super()._read(resolved)
        if self.actions:
            action, *rest = self.actions
            self.actions = tuple(rest)
            action()
        return reading


def test_outdated_reading_is_discarded(tmp_path: Path) -> None:
    """If the link was replaced while reading, the result is discarded."""
    source = InterruptedSource(str(sync_tree(tmp_path, "aaaa", a=1)), ScriptedClock())
    source.read()
    sync_tree(tmp_path, "bbbb", a=2)
    source.actions = (lambda: sync_tree(tmp_path, "cccc", a=3),)
    assert replicas(source.read()) == {"a": 3}
    source.actions = tuple(
        partial(sync_tree, tmp_path, f"d{number}", a=number) for number in range(ATTEMPTS)
    )
    assert error_of(source.read()).code is SourceErrorCode.UNSETTLED


def test_referenced_file_is_from_the_same_tree(tmp_path: Path) -> None:
    """User data comes from the same directory as its spec."""
    text = WEB.replace("    os: Linux", "    os: Linux\n    userData: {file: boot/first.sh}")
    root = sync_tree(tmp_path, "aaaa", a=1)
    write(root / "web.yaml", text)
    write(root / "boot" / "first.sh", "echo a\n")
    found = snapshot(LinkSource(str(root), ScriptedClock()).read())
    sync_tree(tmp_path, "bbbb", a=1)
    assert list(found.referenced.values()) == [b"echo a\n"]


@pytest.mark.parametrize("target", ["../../../outside", "/etc", "loop"])
def test_link_to_outside_is_rejected(tmp_path: Path, target: str) -> None:
    """A link that leaves the directory or forms a loop is an error and is not followed."""
    write(tmp_path / "outside" / "x.yaml", spec("x"))
    root = sync_tree(tmp_path / "git", "aaaa", a=1)
    (root / "loop.yaml").symlink_to("loop.yaml" if target == "loop" else target)
    found = snapshot(LinkSource(str(root), ScriptedClock()).read())
    assert [fleet.name for fleet in found.specs.fleets] == ["a"]
    assert len(found.specs.errors) == len(found.specs.broken) == 1


def test_missing_link_target_is_an_error(tmp_path: Path) -> None:
    """A link without a target, or to an empty directory, is an error."""
    root = sync_tree(tmp_path, "aaaa", a=1)
    source = LinkSource(str(root), ScriptedClock())
    source.read()
    shutil.rmtree(tmp_path / ".worktrees" / "aaaa")
    assert error_of(source.read()).code is SourceErrorCode.MISSING
    (tmp_path / ".worktrees" / "cccc" / "specs").mkdir(parents=True)
    replace_link(tmp_path / "current", ".worktrees/cccc")
    assert error_of(source.read()).code is SourceErrorCode.EMPTY
    nowhere = LinkSource(str(tmp_path / "none"), ScriptedClock())
    assert error_of(nowhere.read()).code is SourceErrorCode.MISSING
