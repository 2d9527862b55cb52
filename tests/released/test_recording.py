"""The next release can be recorded."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

from tests.harness.thorough import THOROUGH
from tests.released.record.__main__ import record_files
from tests.released.releases import FOLDERS, copied

if TYPE_CHECKING:
    from pathlib import Path

__test__ = THOROUGH


@pytest.mark.slow
def test_program_stores_all_files_again(tmp_path: Path) -> None:
    """From the inputs of the last release, the current program stores the same kinds of files, and git sees them."""
    stored = copied(FOLDERS[-1], tmp_path).copy / "stored"
    before = _kinds(stored)
    record_files(stored)
    assert before - _kinds(stored) == set()
    assert list(stored.rglob(".gitignore")) == []


def _kinds(folder: Path) -> set[str]:
    """The paths of all files, without the digests and times in some names."""
    files = [path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()]
    return {re.sub(r"[0-9a-f]{12,}|\d{8}T\d{6}Z", "*", file) for file in files}
