"""A daemon that is killed repeatedly while fleets are scaled in an emulator."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from benchmarks.daemon_kills import kills
from tests.harness.preloaded_program import preloaded

if TYPE_CHECKING:
    from pathlib import Path


@pytest.mark.slow
def test_killed_daemon_is_continued(tmp_path: Path) -> None:
    """After each ``kill -9`` the next process continues: never too many or too few VMs, and a valid audit trail.

    ``make daemon-proof`` repeats this two hundred times.
    """
    assert kills(tmp_path, 3, preloaded())
