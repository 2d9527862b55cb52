"""Directories that are edited in place: content is accepted when it has not changed for some time."""

from __future__ import annotations

import os
from datetime import UTC, datetime
from pathlib import Path

import pytest

from controller.sources.base import Snapshot, SourceErrorCode, SourceReadError
from controller.sources.file_cache import MAX_KEPT_SECONDS, FileCache
from controller.sources.plain_source import ROUNDS, SETTLE_SECONDS, STEP_SECONDS, PlainSource
from tests.sources.source_setup import Repository, ScriptedClock, write
from tests.spec.spec_texts import WEB


def create_specs(tmp_path: Path) -> Path:
    specs = tmp_path / "specs"
    specs.mkdir()
    (specs / "web.yaml").write_text(WEB)
    return specs


def names(found: Snapshot | SourceReadError) -> list[str]:
    assert isinstance(found, Snapshot), found
    return [fleet.name for fleet in found.specs.fleets]


def test_unchanged_directory_settles_once(tmp_path: Path) -> None:
    """An unchanged directory has to settle only once."""
    pause = ScriptedClock()
    source = PlainSource(str(create_specs(tmp_path)), pause)
    assert (names(source.read()), pause.elapsed) == (["web"], SETTLE_SECONDS)
    assert (names(source.read()), pause.elapsed) == (["web"], SETTLE_SECONDS)


@pytest.mark.parametrize(
    ("age", "waited"), [(60, STEP_SECONDS), (1, SETTLE_SECONDS), (-60, SETTLE_SECONDS)]
)
def test_old_files_have_settled(tmp_path: Path, age: int, waited: float) -> None:
    """At the start, only files that were changed recently have to settle. Later edits always do."""
    specs, clock = create_specs(tmp_path), ScriptedClock()
    now = datetime.fromtimestamp((specs / "web.yaml").stat().st_ctime + age, UTC)
    source = PlainSource(str(specs), clock, now=lambda: now)
    assert (names(source.read()), clock.elapsed) == (["web"], waited)
    (specs / "web.yaml").write_text(WEB.replace(": 6", ": 5"))
    assert (names(source.read()), clock.elapsed) == (["web"], waited + 1)


def test_edit_between_readings_restarts_wait(tmp_path: Path) -> None:
    """A change between two readings restarts the wait."""
    specs = create_specs(tmp_path)
    half = WEB[: len(WEB) // 2]
    pause = ScriptedClock(
        lambda: (specs / "web.yaml").write_text(half), lambda: (specs / "web.yaml").write_text(WEB)
    )
    found = PlainSource(str(specs), pause).read()
    assert (names(found), pause.elapsed) == (["web"], SETTLE_SECONDS + 2 * STEP_SECONDS)


def test_partial_write_delays_briefly(tmp_path: Path) -> None:
    """If the first reading finds a partially written file, the wait restarts as soon as the file is complete."""
    specs = create_specs(tmp_path)
    (specs / "web.yaml").write_text(WEB[: len(WEB) // 2])
    clock = ScriptedClock(lambda: (specs / "web.yaml").write_text(WEB))
    assert names(PlainSource(str(specs), clock).read()) == ["web"]
    assert clock.elapsed < 2.5


def test_late_change_restarts_wait(tmp_path: Path) -> None:
    """A change at the end of the settle time restarts the wait."""
    specs = create_specs(tmp_path)
    quiet = [lambda: None] * round(SETTLE_SECONDS / STEP_SECONDS - 1)
    clock = ScriptedClock(*quiet, lambda: write(specs / "web.yaml", WEB.replace(": 6", ": 7")))
    found = PlainSource(str(specs), clock).read()
    assert isinstance(found, Snapshot)
    assert [fleet.replicas for fleet in found.specs.fleets] == [7]
    assert clock.elapsed == 2 * SETTLE_SECONDS


def test_constant_changes_are_an_error(tmp_path: Path) -> None:
    """A directory that never stops changing gives a transient error."""
    specs = create_specs(tmp_path)
    writes = [
        lambda number=number: (specs / "web.yaml").write_text(f"{WEB}# {number}\n")
        for number in range(100)
    ]
    clock = ScriptedClock(*writes)
    found = PlainSource(str(specs), clock).read()
    assert isinstance(found, SourceReadError)
    assert (found.code, found.is_transient) == (SourceErrorCode.UNSETTLED, True)
    assert clock.elapsed == ROUNDS * SETTLE_SECONDS + STEP_SECONDS


@pytest.mark.parametrize("sign", ["index.lock", "MERGE_HEAD", "rebase-merge", "BISECT_LOG"])
def test_git_operation_delays_reading(tmp_path: Path, sign: str) -> None:
    """A directory is not accepted while git is changing it, and is accepted afterwards."""
    repository = Repository(tmp_path)
    repository.commit(a=1)
    lock = write(tmp_path / ".git" / sign, "")
    source = PlainSource(str(tmp_path / "specs"), ScriptedClock())
    found = source.read()
    assert isinstance(found, SourceReadError)
    assert (found.code, str(lock) in found.message) == (SourceErrorCode.UNSETTLED, True)
    lock.unlink()
    assert names(source.read()) == ["a"]


def test_short_git_lock_is_waited_for(tmp_path: Path) -> None:
    """A short git lock delays reading, and is not an error."""
    Repository(tmp_path).commit(a=1)
    lock = write(tmp_path / ".git" / "index.lock", "")
    quiet = [lambda: None] * round(SETTLE_SECONDS / STEP_SECONDS)
    clock = ScriptedClock(*quiet, lock.unlink)
    assert names(PlainSource(str(tmp_path / "specs"), clock).read()) == ["a"]


def test_git_write_restarts_wait(tmp_path: Path) -> None:
    """If git has written between two equal readings, the wait restarts."""
    Repository(tmp_path).commit(a=1)
    clock = ScriptedClock(lambda: write(tmp_path / ".git" / "index", "rewritten"))
    assert names(PlainSource(str(tmp_path / "specs"), clock).read()) == ["a"]
    assert clock.elapsed == SETTLE_SECONDS + STEP_SECONDS


def test_linked_work_tree_has_its_own_locks(tmp_path: Path) -> None:
    """A linked work tree has its own lock, in the repository that it belongs to."""
    repository = Repository(tmp_path / "main")
    repository.commit(a=1)
    repository.git("worktree", "add", "--quiet", "--detach", str(tmp_path / "linked"))
    write(tmp_path / "main" / ".git" / "worktrees" / "linked" / "index.lock", "")
    found = PlainSource(str(tmp_path / "linked" / "specs"), ScriptedClock()).read()
    assert isinstance(found, SourceReadError)
    assert names(PlainSource(str(tmp_path / "main" / "specs"), ScriptedClock()).read()) == ["a"]


def test_missing_directory_is_an_error(tmp_path: Path) -> None:
    """A directory that is missing, empty or without fleets is an error."""
    source = PlainSource(str(tmp_path / "specs"), ScriptedClock())
    missing = source.read()
    (tmp_path / "specs").mkdir()
    empty = source.read()
    write(tmp_path / "specs" / "x.yaml", "apiVersion: evenkeel/v1alpha1\nkind: Scenario\n")
    idle = source.read()
    codes = [
        one.code if isinstance(one, SourceReadError) else one for one in (missing, empty, idle)
    ]
    assert codes == [SourceErrorCode.MISSING, SourceErrorCode.EMPTY, SourceErrorCode.EMPTY]


def test_rescan_reads_only_changed_files(tmp_path: Path) -> None:
    """A rescan keeps the content of old files until they change, or until five minutes have passed."""
    specs, clock = create_specs(tmp_path), ScriptedClock()
    web, other = specs / "web.yaml", specs / "other.yaml"
    other.write_text(WEB.replace("name: web", "name: other"))
    now = datetime.fromtimestamp(web.stat().st_ctime + 60, UTC)
    source = PlainSource(str(specs), clock, now=lambda: now)
    first = source.read()
    before = web.stat()
    web.with_suffix(".new").write_text(WEB.replace(": 6", ": 7"))
    os.utime(web.with_suffix(".new"), ns=(before.st_atime_ns, before.st_mtime_ns))
    web.with_suffix(".new").replace(web)
    second = source.read()
    assert [one.replicas for one in second.specs.fleets] == [6, 7]
    assert second.files[0].content is first.files[0].content
    assert second.specs.fleets[0] is first.specs.fleets[0]
    clock.wait(MAX_KEPT_SECONDS)
    web.write_text(WEB.replace(": 6", ": 80"))
    assert source.read().files[0].content is not first.files[0].content


def test_young_file_is_always_read(tmp_path: Path) -> None:
    """The content of a file that was just written is not kept, because a second write may not change its times."""
    path = create_specs(tmp_path) / "web.yaml"
    cache = FileCache(lambda: path.stat().st_ctime + 1, lambda: 0.0)
    cache.keep(str(path), path.stat(), b"old")
    assert cache.find(str(path)) is None
