"""Keeps the evidence bundle of each pass that changes something in ``FILE.evidence``, a directory beside the audit trail.

The oldest bundles are deleted at a size limit, so that they cannot take the space that the trail needs.
"""

from __future__ import annotations

import hashlib
import os
import platform
import re
import threading
from collections import deque
from functools import cache
from importlib.metadata import PackageNotFoundError, version
from typing import TYPE_CHECKING

from controller.engine.audit.trail_files import companion_file
from controller.formats.bundle import zip_content
from controller.formats.documents.change_evidence import change_bundle
from providers.private_files import make_private_directory, open_private

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from controller.core.model.observed import Observed
    from controller.core.model.steps import Plan
    from controller.spec.values import Fleet
    from providers.base import Document

MAX_BYTES = 128 * 1024 * 1024
"""The size of all bundles together."""

RESERVE_BYTES = 32 * 1024 * 1024
"""With less free space, no bundle is written."""

_NAME = re.compile(r"\d{8}T\d{6}Z-.+-[0-9a-f]{12}\.zip")
_WRITES_PER_LISTING = 100
"""The directory is listed again after this many bundles, because other processes add some."""


class EvidenceStore:
    """The bundles of one trail. ``free_bytes`` returns the free space in a directory."""

    def __init__(
        self, trail: Path, free_bytes: Callable[[Path], int], max_bytes: int = MAX_BYTES
    ) -> None:
        self._directory = companion_file(trail, "evidence")
        self._free_bytes = free_bytes
        self._max_bytes = max_bytes
        self._lock = threading.Lock()
        self._kept: deque[tuple[Path, int]] = deque()
        self._written = 0

    def keep(self, fleet: Fleet, observed: Observed, plan: Plan) -> Document:
        """Write a bundle. Return its ``file`` and ``sha256`` for the trail, or the ``error``."""
        try:
            if self._free_bytes(self._directory.parent) < RESERVE_BYTES:
                return {"error": f"less than {RESERVE_BYTES // 2**20} MiB are free"}
            content = zip_content(change_bundle(fleet, observed, plan, _versions()))
            digest = hashlib.sha256(content).hexdigest()
            name = f"{observed.observed_at:%Y%m%dT%H%M%SZ}-{fleet.name}-{digest[:12]}.zip"
            with self._lock:
                self._write(self._directory / name, content)
        except OSError as error:
            return {"error": error.strerror or "it cannot be written"}
        return {"file": f"{self._directory.name}/{name}", "sha256": digest}

    def _write(self, path: Path, content: bytes) -> None:
        make_private_directory(self._directory, ignored_by_git=False)
        if self._written % _WRITES_PER_LISTING == 0:
            found = sorted(one for one in self._directory.iterdir() if _NAME.fullmatch(one.name))
            self._kept = deque((one, one.stat().st_size) for one in found)
        self._written += 1
        excess = sum(size for _, size in self._kept) + len(content) - self._max_bytes
        while self._kept and excess > 0:
            oldest, size = self._kept.popleft()
            oldest.unlink(missing_ok=True)
            excess -= size
        with os.fdopen(open_private(path, os.O_WRONLY | os.O_TRUNC), "wb") as file:
            file.write(content)
        self._kept.append((path, len(content)))


@cache
def _versions() -> Document:
    try:
        own: str | None = version("evenkeel")
    except PackageNotFoundError:
        own = None
    return {"python": platform.python_version(), "packages": {"evenkeel": own}}
