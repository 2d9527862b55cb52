"""Files for state that only their owner can read. They can contain secrets, such as first-boot data of VMs.

What root creates belongs to the owner of the directory, so that a service or a user can continue after a command with sudo.
"""

from __future__ import annotations

import os
import stat
from contextlib import suppress
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

DIRECTORY_MODE = 0o700
FILE_MODE = 0o600
_DEFAULT_NAME = ".evenkeel"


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


def _give_to_owner_of(directory: Path, created: Path | int) -> None:
    if os.geteuid() == 0:
        owner = directory.stat()
        os.chown(created, owner.st_uid, owner.st_gid)


def write_private(path: Path, text: str) -> None:
    """Write a file and wait until it is on the disk. Raises ``OSError``."""
    descriptor = open_private(path, os.O_WRONLY | os.O_TRUNC)
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(descriptor)
