"""Which files of a trail have passed its retention, the notes that record their removal, and the warning before the disk is full."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from controller.core.model.tags import parse_time
from controller.engine.audit.hash_chain import read_record
from controller.engine.audit.trail_files import closed_files, read_lines

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime
    from pathlib import Path

    from controller.engine.audit.hash_chain import Record

EXPIRED = "expired"
"""The note that names the last record of a file before the file is removed."""

LOW_BYTES = 256 * 1024 * 1024
"""Room for about 300,000 changes."""
LARGE_BYTES = 512 * 1024 * 1024
"""Half of the volume in the Kubernetes manifests. The limit of an ``emptyDir``, like a quota, does not show as free space."""


def expired_files(path: Path, before: datetime) -> Iterator[tuple[Path, str]]:
    """Yield the oldest closed files that have only records from before a time, each with the anchor of its last one.

    The header of the next file has both facts. If it is damaged or does not continue the file, the files are kept as
    evidence. Raises ``OSError``.
    """
    files = closed_files(path)
    for file, following in zip(files, (*files[1:], path), strict=False):
        header = _header_before(following, before)
        if header is None or header.body.get("part") != int(file.suffix[1:]) + 1:
            return
        yield file, f"{header.seq - 1}:{header.prev}"


def began_before(file: Path, before: datetime) -> bool:
    """Whether a file was started before a time. Raises ``OSError``."""
    return _header_before(file, before) is not None


def _header_before(file: Path, before: datetime) -> Record | None:
    _, line = next(read_lines(file), ("", b""))
    header = read_record(line)
    if isinstance(header, str):
        return None
    at = parse_time(str(header.body.get("at")))
    return header if at is not None and at < before else None


def space_warning(path: Path, free_bytes: Callable[[Path], int], *, has_retention: bool) -> str:
    """Return the warning that the volume of a trail fills up; empty if it does not, or if that is unknown."""
    with suppress(OSError):
        size = sum(file.stat().st_size for file in closed_files(path))
        limit = max(LOW_BYTES, size // 4)
        if free_bytes(path.parent) < limit:
            return (
                f"the volume of the audit trail {path} has less than {limit // 2**20} MiB left, and no changes are "
                "made when it is full. Enlarge it, or remove old records with --audit-retention"
            )
        if size >= LARGE_BYTES and not has_retention:
            return (
                f"the audit trail {path} has more than {LARGE_BYTES // 2**20} MiB and grows without a limit, which may "
                "exceed that of its volume. Set --audit-retention, or archive its oldest files"
            )
    return ""
