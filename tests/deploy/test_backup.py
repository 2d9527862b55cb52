"""The instructions of docs/guides/deploy.md: a daemon is copied while it runs, and continues on another host."""

from __future__ import annotations

import shutil
import signal
from typing import TYPE_CHECKING

import pytest

from controller.engine.audit.trail_reader import verify_trail
from tests.deploy.bare_system import BareSystem, blocks, emulated_azure, started_service
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

PAGE = ROOT / "docs" / "guides/deploy.md"


def installed(root: Path) -> BareSystem:
    """Install the service as docs/guides/deploy.md says, without starting it."""
    system = BareSystem.create(root)
    system.run(blocks(PAGE, "systemd")[0])
    return system


def test_restored_service_continues(tmp_path: Path) -> None:
    """A service that is copied while it runs continues on another host, with the same specs and one audit trail.

    A spec that was removed between two backups does not come back.
    """
    old, new = installed(tmp_path / "old"), installed(tmp_path / "new")
    (back_up,) = blocks(PAGE, "Back up")
    stop, restore = blocks(PAGE, "Move to another host")
    with emulated_azure(tmp_path) as azure:
        (old.root / "etc/evenkeel/evenkeel.env").write_text(f"EVENKEEL_ARM_URL={azure}\n")
        with started_service(old) as service:
            assert service.event("pass", fleet="web")["creates"] == 6
            old.run(back_up)
            (old.root / "etc/evenkeel/specs/workers.yaml").unlink()
            service.end(signal.SIGTERM)
        old.run(stop)
        earlier = set((old.root / "var/backups").iterdir())
        old.run(back_up)
        (newest,) = set((old.root / "var/backups").iterdir()) - earlier
        shutil.copytree(newest, new.root / "var/backups/evenkeel")
        new.run(restore)
        specs = {one.name for one in (new.root / "etc/evenkeel/specs").iterdir()}
        assert specs == {"quorum.yaml", "web.yaml"}
        web = new.root / "etc/evenkeel/specs/web.yaml"
        web.write_text(web.read_text().replace("replicas: 6", "replicas: 8"))
        with started_service(new) as service:
            assert service.event("pass", fleet="web", creates=2)
    trail = verify_trail(new.root / "var/lib/evenkeel/audit.jsonl")
    assert trail.breaks == ()


def test_backups_in_the_same_second(tmp_path: Path) -> None:
    """Two backups at the same time get two directories, which only their owner can read."""
    system = installed(tmp_path / "host")
    (system.root / "var/lib/evenkeel").mkdir(parents=True, exist_ok=True)
    (back_up,) = blocks(PAGE, "Back up")
    for _ in range(2):
        system.run("date() { echo 20260101-000000; }\n" + back_up)
    modes = [one.stat().st_mode & 0o777 for one in (system.root / "var/backups").iterdir()]
    assert modes == [0o700, 0o700]
