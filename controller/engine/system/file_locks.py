"""Locks between processes on one host: a small file for each fleet, locked by the kernel.

The kernel releases a lock when its process ends, even after a crash. A paused process keeps it. The
content of the file names the holder, for people. A lock counts only while its file exists: after
the file has been deleted, another process can create and lock a new one.
"""

from __future__ import annotations

import hashlib
import json
import os
import stat
from contextlib import suppress
from typing import TYPE_CHECKING

from providers.leases import Holder
from providers.private_files import lock_file, make_private_directory, open_lock

if TYPE_CHECKING:
    from pathlib import Path

_MAX_BYTES = 256 * 1024
_ATTEMPTS = 5
"""How often a lock is acquired if its file is deleted between opening and locking it."""


class HostLocks:
    """The locks of one process in one directory.

    ``scope`` distinguishes clouds: two emulators may have scale sets with the same id.
    """

    def __init__(self, directory: Path, holder: Holder, *, scope: str = "") -> None:
        self._directory = directory
        self._holder = holder
        self._scope = scope
        self._open: dict[str, int] = {}
        self._others: dict[str, str] = {}

    def problem(self) -> str | None:
        """Return why no lock can be created in the directory, or None."""
        try:
            self._create_directory()
            probe = _open(self._directory / "probe.lock")
        except OSError as error:
            return f"locks cannot be created in {self._directory} ({error.strerror})"
        os.close(probe)
        return None

    def take(self, key: str) -> str | None:
        """Acquire the lock of a fleet, or keep it. Return None on success, else the reason."""
        path = self._path(key)
        for _ in range(_ATTEMPTS):
            if key in self._open and _is_file_at(path, self._open[key]):
                return None
            self._release(key)
            refusal = self._lock(key, path)
            if refusal is not None:
                return refusal
        return f"the lock file {path} is deleted again and again"

    def lost(self, key: str) -> str | None:
        """Return why an acquired lock is no longer valid, or None. ``take`` acquires it again."""
        path = self._path(key)
        if key not in self._open or _is_file_at(path, self._open[key]):
            return None
        return (
            f"the lock file {path} was deleted, so another process may be working on this fleet; "
            "nothing more is changed in this pass"
        )

    def _create_directory(self) -> None:
        """Create the directory, and close it to other users: read access to a lock file is enough to lock it."""
        make_private_directory(self._directory.parent)
        make_private_directory(self._directory, ignored_by_git=False)
        mode = stat.S_IMODE(self._directory.stat().st_mode)
        if mode & stat.S_IRWXO:
            with suppress(PermissionError):
                self._directory.chmod(mode & ~stat.S_IRWXO)

    def _lock(self, key: str, path: Path) -> str | None:
        try:
            self._create_directory()
            descriptor = _open(path)
        except OSError as error:
            return (
                f"the lock file {path} cannot be opened ({error.strerror}), so another process may be working on "
                "this fleet; use a writable state directory"
            )
        try:
            lock_file(descriptor)
        except BlockingIOError:
            holder = read_holder(descriptor)
            os.close(descriptor)
            self._others[key] = holder
            return f"{holder} is working on this fleet"
        except OSError as error:
            os.close(descriptor)
            return f"the lock {path} cannot be acquired ({error.strerror})"
        self._open[key] = descriptor
        self._others.pop(key, None)
        write_holder(descriptor, self._holder)
        return None

    def holder_of(self, key: str) -> str | None:
        """Describe the process that holds a fleet's lock: this one, or the one that held it at the last attempt."""
        return self._holder.words if key in self._open else self._others.get(key)

    def release(self) -> None:
        """Release all locks. The files remain, because another process may be opening one."""
        for key in tuple(self._open):
            self._release(key)

    def _release(self, key: str) -> None:
        descriptor = self._open.pop(key, None)
        if descriptor is not None:
            os.close(descriptor)

    def _path(self, key: str) -> Path:
        name = hashlib.sha256(f"{self._scope}\n{key}".encode()).hexdigest()[:24]
        return self._directory / f"{name}.lock"


def _open(path: Path) -> int:
    """Open a lock file. Locking it needs no permission to write, which files of another user may not grant."""
    try:
        return open_lock(path)
    except PermissionError:
        return os.open(path, os.O_RDONLY | os.O_CLOEXEC)


def _is_file_at(path: Path, descriptor: int) -> bool:
    """Whether the open file is still the one at the path."""
    try:
        return os.path.samestat(path.stat(), os.fstat(descriptor))
    except OSError:
        return False


def write_holder(descriptor: int, holder: Holder, **more: str) -> None:
    """Write the holder into the lock file, and ``more`` facts. A full disk only prevents that, not the lock."""
    text = json.dumps(
        {
            "id": holder.id,
            "host": holder.host,
            "pid": holder.pid,
            "role": holder.role,
            "since": holder.since,
            **more,
        }
    )
    # Emptying the file first would make ext4 wait for the disk: seconds for a thousand locks.
    written = 0
    with suppress(OSError):
        written = os.pwrite(descriptor, text.encode(), 0)
    with suppress(OSError):
        os.ftruncate(descriptor, written)


def read_holder(descriptor: int) -> str:
    """Describe the holder that a lock file names."""
    try:
        found = json.loads(os.pread(descriptor, _MAX_BYTES, 0))
        holder = Holder(
            id=str(found["id"]),
            host=str(found["host"]),
            pid=int(found["pid"]),
            role=str(found["role"]),
            since=str(found["since"]),
        )
    except OSError, ValueError, LookupError, TypeError:
        return "another process on this host"
    return holder.words
