"""Files that are too large for an audit trail are neither read to their end nor changed."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from controller.engine.audit.trail_files import MAX_RECORD_BYTES
from controller.engine.audit.trail_reader import verify_trail
from tests.engine.audit.trails import a_trail, written


def test_long_lines_are_not_verified(tmp_path: Path) -> None:
    """Verifying a file with a line above the limit is an error that names the limit."""
    path = written(tmp_path / "audit.jsonl")
    os.truncate(path, 2 * MAX_RECORD_BYTES)
    with pytest.raises(OSError, match="line 7 is larger than 16 MiB"):
        verify_trail(path)


def test_large_files_are_not_continued(tmp_path: Path) -> None:
    """A file of 3 GB is refused as a trail, and keeps its size."""
    path = written(tmp_path / "audit.jsonl")
    os.truncate(path, 3 * 2**30)
    assert "larger than 256 MiB" in a_trail(path).problem()
    assert path.stat().st_size == 3 * 2**30
