"""Files for state: who can read them, and whether git adds them."""

from __future__ import annotations

import os
import subprocess
from typing import TYPE_CHECKING

import pytest

from providers.private_files import (
    Sync,
    lock_file,
    make_private_directory,
    open_lock,
    open_private,
    replace_file,
    write_private,
)

if TYPE_CHECKING:
    from pathlib import Path


def added(repository: Path) -> list[str]:
    """Return the files that ``git add -A`` would add."""
    for command in (["init", "-q"], ["add", "-A"], ["ls-files"]):
        ran = subprocess.run(  # noqa: S603 -- git in a directory of the test
            ["git", *command],  # noqa: S607
            cwd=repository,
            capture_output=True,
            text=True,
            check=True,
        )
    return ran.stdout.splitlines()


def test_state_is_not_added_to_git(tmp_path: Path) -> None:
    """``git add -A`` adds no file of a state directory, also if an earlier version created the directory."""
    (tmp_path / "spec.yaml").touch()
    (tmp_path / ".evenkeel").mkdir()
    make_private_directory(tmp_path / ".evenkeel")
    make_private_directory(tmp_path / "state" / "daemon")
    for directory in (".evenkeel", "state/daemon"):
        write_private(tmp_path / directory / "region.json", "secret")
    assert added(tmp_path) == ["spec.yaml"]


def test_directories_of_the_user_are_unchanged(tmp_path: Path) -> None:
    """In an existing directory with another name, nothing is hidden from git."""
    make_private_directory(tmp_path)
    write_private(tmp_path / "region.json", "")
    assert added(tmp_path) == ["region.json"]


def test_only_the_owner_can_read_state(tmp_path: Path) -> None:
    """New directories and files have no permissions for others."""
    directory = tmp_path / "state"
    make_private_directory(directory)
    write_private(directory / "region.json", "secret")
    assert directory.stat().st_mode & 0o777 == 0o700
    assert (directory / "region.json").stat().st_mode & 0o777 == 0o600


def test_other_users_cannot_lock(tmp_path: Path) -> None:
    """Lock files are closed to other users, also those of an earlier version. The group keeps its permissions."""
    (tmp_path / "daemon.lock").touch(mode=0o644)
    (tmp_path / "daemon.lock").chmod(0o664)
    for name in ("daemon.lock", "new.lock"):
        os.close(open_lock(tmp_path / name))
    modes = {one.name: one.stat().st_mode & 0o777 for one in tmp_path.iterdir()}
    assert modes == {"daemon.lock": 0o660, "new.lock": 0o600}


def test_files_belong_to_the_service(tmp_path: Path) -> None:
    """What root creates in the directory of another user belongs to that user, who must be able to write it."""
    directory = tmp_path / "service"
    directory.mkdir()
    if os.geteuid() == 0:
        os.chown(directory, 12345, 12345)
    make_private_directory(directory / "locks")
    os.close(open_private(directory / "audit.jsonl", os.O_WRONLY))
    owners = {file.stat().st_uid for file in directory.iterdir()}
    assert owners == {directory.stat().st_uid}


@pytest.mark.parametrize("sync", Sync)
def test_replaced_file_is_private(tmp_path: Path, sync: Sync) -> None:
    """A replaced file has the new content and no permissions for others, and the temporary file is gone."""
    path = tmp_path / "state"
    path.write_bytes(b"old and longer")
    replace_file(path, b"new", temporary=tmp_path / "state.new", sync=sync)
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (b"new", 0o600)
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize("clean_up", [False, True])
def test_failed_check_keeps_the_file(tmp_path: Path, *, clean_up: bool) -> None:
    """After a failed check the file is unchanged, and the temporary file is deleted only on request."""
    path, temporary = tmp_path / "state", tmp_path / "state.new"
    path.write_bytes(b"old")

    def refuse() -> None:
        raise PermissionError

    with pytest.raises(PermissionError):
        replace_file(
            path, b"new", temporary=temporary, sync=Sync.CONTENT, check=refuse, clean_up=clean_up
        )
    assert (path.read_bytes(), temporary.exists()) == (b"old", not clean_up)


def test_only_shared_locks_coexist(tmp_path: Path) -> None:
    """A file can have two shared locks, and an exclusive one only when the other holder has closed it."""
    path = tmp_path / "daemon.lock"
    path.touch()
    with path.open("rb") as second:
        with path.open("rb") as first:
            lock_file(first.fileno(), shared=True)
            lock_file(second.fileno(), shared=True)
            with pytest.raises(BlockingIOError):
                lock_file(second.fileno())
        lock_file(second.fileno(), wait_seconds=None)
