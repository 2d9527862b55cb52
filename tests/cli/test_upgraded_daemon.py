"""A daemon whose installation is upgraded or removed while it runs."""

from __future__ import annotations

import signal
import urllib.request
from typing import TYPE_CHECKING

import pytest

from tests.harness.fakes.daemon_process import EVENKEEL, daemon, write_spec
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from pathlib import Path


@pytest.mark.slow
def test_daemon_works_without_its_files(tmp_path: Path) -> None:
    """After its installation is removed, a daemon still scales a fleet in and shows its page."""
    installation, specs = tmp_path / "installation", tmp_path / "specs"
    installation.symlink_to(ROOT)
    write_spec(specs, "web", 3)
    with daemon(
        tmp_path, "specs", "--speed", "300", program=EVENKEEL, PYTHONPATH=str(installation)
    ) as process:
        url = process.url()
        process.event("pass", observed=3)
        installation.unlink()
        write_spec(specs, "web", 2)
        while '"deletes": 1' not in (line := process.until('"event"')):
            assert '"level": "error"' not in line
        with urllib.request.urlopen(f"{url}/fleets/web", timeout=20) as answer:  # noqa: S310 -- loopback
            assert "web" in answer.read().decode()
        assert process.end(signal.SIGTERM) == 0
