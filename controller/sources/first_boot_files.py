"""Read first-boot files that specs name, without following links."""

from __future__ import annotations

import errno
import os
import posixpath
import stat
from typing import TYPE_CHECKING

from controller.sources.file_reading import read_at_most
from controller.sources.rules import MAX_REFERENCED_BYTES, first_boot_path, too_large
from controller.spec.yaml.source import FileRefusedError

if TYPE_CHECKING:
    from controller.spec.yaml.source import SourceFile


def read_referenced_file(source: SourceFile, relative: str) -> bytes:
    """Read a file that ``source`` refers to, by a path relative to the spec.

    The path of the spec itself may contain links, as in a mounted ConfigMap. Below its real
    directory none are followed. Raises ``FileRefusedError`` for anything but a readable regular file
    of the size that Azure accepts.
    """
    folder = posixpath.dirname(os.path.realpath(source.path))
    steps = first_boot_path(folder, relative)[len(folder) :].strip("/").split("/")
    descriptor = _open(folder, os.O_RDONLY | os.O_DIRECTORY)
    for step in steps[:-1]:
        flags = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
        descriptor = _open_below(descriptor, step, flags)
    descriptor = _open_below(descriptor, steps[-1], os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    with os.fdopen(descriptor, "rb") as stream:
        if not stat.S_ISREG(os.fstat(stream.fileno()).st_mode):
            raise FileRefusedError("is not a regular file")
        content = read_at_most(stream, MAX_REFERENCED_BYTES)
    if content is None:
        raise too_large()
    return content


def _open_below(directory: int, name: str, flags: int) -> int:
    try:
        return _open(name, flags, dir_fd=directory)
    finally:
        os.close(directory)


def _open(name: str, flags: int, *, dir_fd: int | None = None) -> int:
    try:
        return os.open(name, flags | os.O_CLOEXEC, dir_fd=dir_fd)
    except FileNotFoundError:
        raise FileRefusedError("does not exist") from None
    except OSError as error:
        raise FileRefusedError(refusal(error)) from None


def refusal(error: OSError) -> str:
    """Return why a file cannot be opened, to complete a sentence that starts with its name."""
    if error.errno in {errno.ELOOP, errno.ENOTDIR}:
        return "is reached through a symbolic link, which is not followed"
    return f"cannot be read: {(error.strerror or 'unknown error').lower()}"
