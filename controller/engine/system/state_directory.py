"""The daemon's state directory: locked by one process, and checked while the daemon runs.

It contains the audit trail and the accepted specs, so no change is made while it is full or cannot
be written.
"""

from __future__ import annotations

import json
import os
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from controller.engine.system.file_locks import read_holder, write_holder
from controller.engine.system.host import HOST
from providers.private_files import lock_file, make_private_directory, open_lock

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.engine.system.host import Host
    from providers.leases import Holder

AUDIT_FILE = "audit.jsonl"
"""Name of the daemon's trail in its state directory."""

LOCK = "daemon.lock"
_PROBE = "probe"
_OWN_FILES = (
    ".gitignore",
    f"{AUDIT_FILE}*",
    LOCK,
    "approvals",
    "locks/",
    "notifications*.json*",
    _PROBE,
    "region.json*",
    "sizes/",
    "sources.json",
    "sources.new",
    "templates/",
)
"""What Evenkeel writes into the directory. Specs can contain first-boot secrets, so git must not add them."""
_MIN_FREE_BYTES = 1024 * 1024
"""Space that must be free, so that the results of changes that were already sent can be recorded."""


class StateDirectoryError(Exception):
    """The directory cannot be used. The message says why and what to do."""


class StateDirectoryHeldError(StateDirectoryError):
    """Another daemon uses the directory."""


@contextmanager
def locked_directory(
    path: Path,
    holder: Holder,
    host: Host = HOST,
    *,
    audit: Path | None = None,
    specs: Sequence[str] = (),
    plain: Sequence[str] = (),
) -> Iterator[StateDirectory]:
    """Lock the directory while the block runs. Raises ``StateDirectoryError``.

    The kernel releases the lock when the process ends, even after a crash. The lock file remains. ``audit`` is the
    trail if it is not in the directory, ``specs`` are the paths by which the daemon changes fleets, and ``plain``
    those of them whose files it reads without a commit.
    """
    try:
        make_private_directory(path, names=_OWN_FILES)
        descriptor = open_lock(path / LOCK)
    except OSError as error:
        raise StateDirectoryError(
            f"{path}: {error.strerror}; use --state-dir to name a writable directory"
        ) from error
    try:
        try:
            lock_file(descriptor)
        except BlockingIOError as error:
            raise StateDirectoryHeldError(
                f"{path} is in use by {read_holder(descriptor)}; stop that process, or use --state-dir to name "
                "another directory"
            ) from error
        more = {"audit": str(audit.absolute())} if audit else {}
        for name, paths in (("specs", specs), ("plain", plain)):
            if paths:
                more[name] = json.dumps([str(Path(one).absolute()) for one in paths])
        write_holder(descriptor, holder, **more)
        yield StateDirectory(path, descriptor, host)
    finally:
        os.close(descriptor)


def prepare_directory(path: Path) -> str | None:
    """Create the directory for a command that records something. Return why it cannot be written, or None."""
    try:
        make_private_directory(path, names=_OWN_FILES)
    except OSError as error:
        return error.strerror or "no reason given"
    return None if os.access(path, os.W_OK | os.X_OK) else "permission denied"


def trail_of(path: Path) -> Path | None:
    """Return the audit trail of the daemon that uses a state directory; None if no daemon has used it."""
    default = path / AUDIT_FILE
    try:
        elsewhere = json.loads((path / LOCK).read_bytes()).get("audit")
    except FileNotFoundError:
        return default if default.exists() else None
    except OSError, ValueError, AttributeError:
        # The disk was full when the file was written.
        return default
    return Path(elsewhere) if isinstance(elsewhere, str) else default


def running_daemon(path: Path, *, only_plain: bool = False) -> tuple[str, ...] | None:
    """Return the specs by which the daemon of a state directory changes fleets; None if none runs, or that is unknown.

    ``only_plain``: only those whose files it reads without a commit.
    """
    name = "plain" if only_plain else "specs"
    try:
        with (path / LOCK).open("rb") as stream:
            try:
                lock_file(stream.fileno(), shared=True)
            except BlockingIOError:
                return tuple(map(str, json.loads(json.load(stream).get(name, "[]"))))
    except OSError, ValueError, AttributeError, TypeError:
        pass
    return None


class StateDirectory:
    """A directory that this process has locked."""

    def __init__(self, path: Path, lock: int, host: Host = HOST) -> None:
        self.path = path
        self.host = host
        self._lock = lock
        self._lock_file = path / LOCK
        self._probe = path / _PROBE

    def problem(self) -> str | None:
        """Return why the directory cannot be written now, or None. Writes a small file to find out."""
        try:
            # If the lock file is not the one that is locked, the directory was replaced.
            if not os.path.samestat(self._lock_file.stat(), os.fstat(self._lock)):
                return self._problem("it was replaced by another directory")
            free = self.host.free_bytes(self.path)
            self._probe.write_bytes(b"evenkeel\n")
        except OSError as error:
            return self._problem(error.strerror or "no reason given")
        finally:
            with suppress(OSError):
                self._probe.unlink(missing_ok=True)
        if free < _MIN_FREE_BYTES:
            return self._problem(f"the disk has only {free} bytes left")
        return None

    def _problem(self, why: str) -> str:
        return f"the state directory {self.path} cannot be written ({why}); no changes are made until it can"
