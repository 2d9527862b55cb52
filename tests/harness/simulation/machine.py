"""The hosts of a run, on which the controller processes run."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

from tests.harness.simulation.audit_evidence import Evidence
from tests.harness.simulation.process import HostClock
from tests.harness.simulation.spec_repository import Commit

if TYPE_CHECKING:
    from tests.harness.simulation.world import World

NEVER = -1e9
"""The time of an event that has not happened."""
_FREE_BYTES = 1 << 40


class Machine:
    """One host: its clock, its disk and its state directory."""

    def __init__(self, world: World, name: str) -> None:
        self.name = name
        self.clock = HostClock(world.start)
        self.full_until = 0.0
        self.backup: Commit | None = None
        self.old_commit: Commit | None = None
        self.old_until = NEVER
        self.path = world.directory / name
        self.audit = self.path / "audit.jsonl"
        self.path.mkdir(parents=True)
        world.checker.evidence[name] = Evidence(self.audit, name, world.repository.known)

    def checkout_updated_at(self, now: float) -> float:
        """Return when the old checkout of this host was last replaced by the current commit."""
        return self.old_until if self.old_until <= now else NEVER

    def free_bytes(self, _directory: Path) -> int:
        """Return the free disk space."""
        return 0 if self.clock.elapsed < self.full_until else _FREE_BYTES


def scratch() -> Path:
    """Create a temporary directory, in memory if possible, because the controller calls fsync often."""
    memory = Path("/dev/shm")  # noqa: S108 -- the directory gets a random name
    where = memory if os.access(memory, os.W_OK) else None
    return Path(tempfile.mkdtemp(prefix="evenkeel-simulation-", dir=where))
