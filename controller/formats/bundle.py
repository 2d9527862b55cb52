"""Writes a support bundle as a zip file or a directory. The same documents always give the same bytes."""

from __future__ import annotations

import hashlib
import io
import os
import zipfile
from typing import TYPE_CHECKING

from controller.formats.redact import redact
from controller.formats.text import json_text
from providers.private_files import FILE_MODE, Sync, replace_file

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from providers.base import Document, Json

MANIFEST = "manifest.json"
_EPOCH = (1980, 1, 1, 0, 0, 0)
"""The earliest time that a zip file can store, so that bundles are reproducible."""


def bundle_files(documents: Mapping[str, Document], about: Document) -> dict[str, bytes]:
    """Return the files of a bundle by name: the documents without secrets, and a manifest with their digests."""
    files = {f"{name}.json": _text(document) for name, document in sorted(documents.items())}
    listed: list[Json] = [
        {"name": name, "bytes": len(text), "sha256": hashlib.sha256(text).hexdigest()}
        for name, text in files.items()
    ]
    return {MANIFEST: _text({**about, "files": listed}), **files}


def write_zip(path: Path, files: Mapping[str, bytes]) -> None:
    """Write a bundle as a zip file atomically. Raises OSError."""
    temporary = path.with_name(f"{path.name}.part")
    replace_file(path, zip_content(files), temporary=temporary, sync=Sync.NOTHING, opener=_open)


def zip_content(files: Mapping[str, bytes]) -> bytes:
    """Return a bundle as the content of a zip file."""
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in files.items():
            entry = zipfile.ZipInfo(name, _EPOCH)
            entry.external_attr = 0o600 << 16
            entry.compress_type = zipfile.ZIP_DEFLATED
            archive.writestr(entry, text)
    return buffer.getvalue()


def write_directory(path: Path, files: Mapping[str, bytes]) -> None:
    """Write a bundle into a new or empty directory. Raises OSError."""
    path.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        file = path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        with os.fdopen(_open(file, os.O_WRONLY | os.O_TRUNC), "wb") as stream:
            stream.write(text)


def _open(path: Path, flags: int) -> int:
    """Open a file that only its creator can read. Unlike state, root does not give it to the owner of the directory."""
    return os.open(path, flags | os.O_CREAT, FILE_MODE)


def _text(document: Document) -> bytes:
    clean = redact(document)
    return json_text(clean if isinstance(clean, dict) else {}).encode()
