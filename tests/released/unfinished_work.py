"""Commands on a folder of ``stored/unfinished``: a simulated region in which some work has begun.

Only commands that end by themselves are used. They follow the clock of the region, so nothing expires with the date. A
daemon would first advance that clock to the present.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from tests.cli.command_line import Shell
from tests.released.running import read_json

if TYPE_CHECKING:
    from pathlib import Path

_CONFIG = ("--config", "config.yaml")


@dataclass(frozen=True, slots=True)
class Work:
    """A folder with ``specs``, and a ``config.yaml`` that names its region file and its state directory."""

    folder: Path

    def run(self, *words: str) -> int:
        """Run a command and return its exit code."""
        return Shell(self.folder).run(*_CONFIG, *words).code

    def read(self, *words: str) -> Any:
        """Run a command that succeeds, and return its JSON document."""
        return read_json(Shell(self.folder), *_CONFIG, *words)

    def converge(self, *options: str) -> int:
        """Reconcile until all fleets match their specs or cannot go on; return the exit code."""
        return self.run("reconcile", "specs", "--until-converged", *options)

    def wait(self, seconds: int) -> None:
        """Let time pass in the region while nothing reconciles, by waiting for a condition that stays false."""
        assert self.run("wait", "--for=condition=Frozen", "--timeout", str(seconds)) == 1

    def instances(self) -> dict[str, Any]:
        """Return the VMs of ``get instances`` by name."""
        return {item["name"]: item for item in self.read("get", "instances")["items"]}

    def observed(self, fleet: str = "web") -> Any:
        """Return what ``observe`` shows of a fleet."""
        return self.read("observe", "specs")["fleets"][fleet]

    def plan(self) -> Any:
        """Return the plan of the next pass."""
        return self.read("reconcile", "specs", "--dry-run")
