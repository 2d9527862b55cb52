"""Documents as files in the state directory, which only their owner can read."""

from __future__ import annotations

import os
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from providers.errors import Transient
from providers.private_files import Sync, make_private_directory, replace_file

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


@dataclass(frozen=True, slots=True)
class DocumentFiles:
    """A document store in a directory. Reading creates nothing."""

    directory: Path

    def place_of(self, name: str) -> str:
        """Return the path of a document."""
        return str(self.directory / name)

    async def read_document(self, name: str) -> bytes | None:
        """Return the content of the file; None if there is none."""
        with self._errors("read", name), suppress(FileNotFoundError):
            return (self.directory / name).read_bytes()
        return None

    async def write_document(self, name: str, content: bytes) -> None:
        """Replace the file in one step, after its new content is on disk."""
        path = self.directory / name
        # Two processes without a lease must not write into the same file.
        temporary = path.with_suffix(f".{os.getpid()}.new")
        with self._errors("write", name):
            make_private_directory(self.directory)
            make_private_directory(path.parent)
            replace_file(
                path, content, temporary=temporary, sync=Sync.CONTENT_AND_NAME, clean_up=True
            )

    async def delete_document(self, name: str) -> None:
        """Delete the file if it exists."""
        with self._errors("delete", name):
            (self.directory / name).unlink(missing_ok=True)

    async def close(self) -> None:
        """Do nothing: no file stays open."""

    @contextmanager
    def _errors(self, verb: str, name: str) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            sentence = f"cannot {verb} {self.place_of(name)}: {error.strerror}"
            raise Transient("StateDirectoryUnusable", sentence) from error
