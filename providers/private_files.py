"""Files for state that only their owner can read. They can contain secrets, such as first-boot data of VMs.

What root creates belongs to the owner of the directory, so that a service or a user can continue after a command with sudo.
All files that Evenkeel replaces or locks, also those of users, go through ``replace_file`` and ``lock_file``.
"""

from __future__ import annotations

import fcntl
import os
import stat
import threading
from contextlib import suppress
from enum import Enum, auto
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from pathlib import Path

DIRECTORY_MODE = 0o700
FILE_MODE = 0o600
_DEFAULT_NAME = ".evenkeel"
_OVERWRITE = os.O_WRONLY | os.O_TRUNC
_LOCK_PAUSE_SECONDS = 0.01


class Sync(Enum):
    """What is on the disk when a file has been replaced, and so survives a power failure."""

    NOTHING = auto()
    CONTENT = auto()
    """The file is whole, but may be the old one."""
    CONTENT_AND_NAME = auto()
    """The file is the new one."""


def make_private_directory(
    path: Path, *, ignored_by_git: bool = True, names: Iterable[str] = ()
) -> None:
    """Create a directory, with a ``.gitignore`` if wanted. Raises ``OSError``.

    An existing directory may contain files of the user, so only ``names`` are ignored there.
    """
    exists = path.is_dir()
    path.mkdir(parents=True, exist_ok=True, mode=DIRECTORY_MODE)
    if not exists:
        _give_to_owner_of(path.parent, path)
    # Earlier versions created the default directory without this file.
    is_own = not exists or path.name == _DEFAULT_NAME
    patterns = ("*",) if is_own else tuple(f"/{name}" for name in names)
    if ignored_by_git and patterns:
        with suppress(OSError), (path / ".gitignore").open("x", encoding="utf-8") as file:
            file.write("".join(f"{one}\n" for one in patterns))
            _give_to_owner_of(path, file.fileno())


def open_private(path: Path, flags: int) -> int:
    """Open a file, and create it if necessary. Raises ``OSError``."""
    flags |= os.O_CLOEXEC
    try:
        descriptor = os.open(path, flags | os.O_CREAT | os.O_EXCL, FILE_MODE)
    except FileExistsError:
        return os.open(path, flags | os.O_CREAT, FILE_MODE)
    _give_to_owner_of(path.parent, descriptor)
    return descriptor


def open_lock(path: Path) -> int:
    """Open a file that processes lock. Read access is enough to lock it, so it is closed to other users.

    Version 0.1.0 created lock files that all users can read. Raises ``OSError``.
    """
    descriptor = open_private(path, os.O_RDWR)
    mode = os.fstat(descriptor).st_mode
    if mode & stat.S_IRWXO:
        with suppress(PermissionError):
            os.fchmod(descriptor, stat.S_IMODE(mode) & ~stat.S_IRWXO)
    return descriptor


def lock_file(descriptor: int, *, shared: bool = False, wait_seconds: float | None = 0) -> None:
    """Lock an open file or directory until it is closed. ``wait_seconds`` None waits without a limit.

    Raises ``BlockingIOError`` if another process keeps its lock, and ``OSError`` if the file system has no locks.
    """
    operation = fcntl.LOCK_SH if shared else fcntl.LOCK_EX
    if wait_seconds is not None:
        operation |= fcntl.LOCK_NB
        for _ in range(int(wait_seconds / _LOCK_PAUSE_SECONDS)):
            with suppress(BlockingIOError):
                fcntl.flock(descriptor, operation)
                return
            threading.Event().wait(_LOCK_PAUSE_SECONDS)
    fcntl.flock(descriptor, operation)


def _give_to_owner_of(directory: Path, created: Path | int) -> None:
    if os.geteuid() == 0:
        owner = directory.stat()
        os.chown(created, owner.st_uid, owner.st_gid)


def write_private(path: Path, text: str) -> None:
    """Write a file and wait until it is on the disk. Raises ``OSError``."""
    _write(open_private(path, _OVERWRITE), text.encode(), sync=True)


def replace_file(
    path: Path,
    content: bytes,
    *,
    temporary: Path,
    sync: Sync,
    opener: Callable[[Path, int], int] = open_private,
    check: Callable[[], None] | None = None,
    clean_up: bool = False,
) -> None:
    """Replace a file in one step, so that readers see its old content or the new one. Raises ``OSError``.

    Args:
        path: The file. If it is a link, the link is replaced.
        content: Its new content.
        temporary: The file in the same directory that is written first, and then renamed.
        sync: What must be on the disk before this returns.
        opener: Creates ``temporary`` and opens it with these flags, and so chooses its owner and permissions.
        check: Called directly before the renaming, which it can prevent with an exception.
        clean_up: Whether ``temporary`` is deleted after a failure. Otherwise the next attempt overwrites it.
    """
    try:
        _write(opener(temporary, _OVERWRITE), content, sync=sync is not Sync.NOTHING)
        if check is not None:
            check()
        temporary.replace(path)
    finally:
        if clean_up:
            temporary.unlink(missing_ok=True)
    if sync is Sync.CONTENT_AND_NAME:
        directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)


def _write(descriptor: int, content: bytes, *, sync: bool) -> None:
    with os.fdopen(descriptor, "wb") as file:
        file.write(content)
        if sync:
            file.flush()
            os.fsync(descriptor)
