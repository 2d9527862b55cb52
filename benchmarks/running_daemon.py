"""Writes specs and runs a daemon in a process, for the tests in real time."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable


ROOT = Path(__file__).resolve().parent.parent
SUBSCRIPTION = "00000000-0000-0000-0000-000000000000"
SPEC = """\
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata: {{name: {name}}}
spec:
  azure: {{subscription: {subscription}, resourceGroup: many-rg, location: westeurope}}
  replicas: {replicas}
  placement: {{zones: ["1", "2", "3"]}}
  sizes: [Standard_D2s_v5, Standard_D2as_v5]
  template:
    image: {{publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}}
    sshPublicKeys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops]
    network:
      subnet: /subscriptions/{subscription}/resourceGroups/net-rg/providers/Microsoft.Network/virtualNetworks/v/subnets/s
      outbound: natGateway
"""


def write_spec(directory: Path, name: str, replicas: int) -> None:
    """Write the spec of a fleet atomically."""
    text = SPEC.format(name=name, replicas=replicas, subscription=SUBSCRIPTION)
    temporary = directory / f".{name}.new"
    temporary.write_text(text, encoding="utf-8")
    temporary.replace(directory / f"{name}.yaml")


def evenkeel(*args: str) -> list[str]:
    """Return a command that runs Evenkeel from this checkout."""
    return [sys.executable, "-c", "from controller.cli.main import main; main()", *args]


def environment() -> dict[str, str]:
    """Return the environment for Evenkeel from this checkout."""
    return {**os.environ, "PYTHONPATH": str(ROOT), "PYTHONUNBUFFERED": "1"}


@dataclass
class RunningDaemon:
    """A daemon in its own process, with ``args`` after ``evenkeel run``."""

    args: list[str]
    directory: Path
    log: Path
    variables: dict[str, str] = field(default_factory=dict)
    program: list[str] = field(default_factory=evenkeel)
    process: subprocess.Popen[bytes] | None = None
    url: str = ""
    _log_start: int = field(default=0)

    def start(self, timeout_seconds: float = 60.0) -> None:
        """Start the daemon and wait until it listens."""
        self._log_start = self.log.stat().st_size if self.log.exists() else 0
        with self.log.open("ab") as out:
            self.process = subprocess.Popen(
                [
                    *self.program,
                    "run",
                    *self.args,
                    "--listen",
                    "127.0.0.1:0",
                    "--log-format",
                    "json",
                ],
                cwd=self.directory,
                env=environment() | self.variables,
                stderr=out,
                stdout=out,
            )
        self.url = wait_for(self._listening, timeout_seconds, self.output)

    @property
    def pid(self) -> int:
        """The process ID; 0 before the first start."""
        return self.process.pid if self.process else 0

    def _listening(self) -> str:
        for line in self.output().splitlines():
            if line.startswith("evenkeel: status at "):
                return line.rpartition(" ")[2]
        return ""

    def output(self) -> str:
        """Return the output since the last start."""
        with self.log.open("rb") as stream:
            stream.seek(self._log_start)
            return stream.read().decode("utf-8", "replace")

    def get(self, path: str) -> Any:
        """Return a document of the API; None if the daemon does not respond."""
        text = self._read(path, seconds=20)
        return json.loads(text) if text else None

    def _read(self, path: str, *, seconds: float) -> str:
        """Return the body of an answer; empty for an error or none."""
        try:
            with urllib.request.urlopen(self.url + path, timeout=seconds) as answer:  # noqa: S310 -- loopback
                return answer.read().decode()
        except urllib.error.HTTPError as error:
            error.close()
            return ""
        except urllib.error.URLError, ConnectionError, TimeoutError:
            return ""

    def is_ready(self) -> bool:
        """Return whether each fleet has had a pass."""
        return "[+]fleets ok\n" in self.readiness()

    def readiness(self) -> str:
        """Return the checks of ``/readyz``; empty if the daemon is not ready."""
        return self._read("/readyz?verbose", seconds=60)

    def has_converged(self) -> bool:
        """Return whether all fleets are ready and their last passes had nothing to do."""
        fleets = self.get("/api/v1/fleets")
        if not fleets or not fleets["items"]:
            return False
        passes = [fleet["daemon"]["lastPass"] for fleet in fleets["items"]]
        return all(one is not None and one["verdict"] == "nothing to do" for one in passes) and all(
            fleet.get("status") == "Ready" for fleet in fleets["items"]
        )

    def stop(self, signal_number: signal.Signals = signal.SIGTERM) -> int:
        """Stop the daemon and return its exit code."""
        if self.process is None:
            return 0
        self.process.send_signal(signal_number)
        return self.process.wait(timeout=30)


def wait_for[T](
    condition: Callable[[], T], timeout_seconds: float, output: Callable[[], str] = str
) -> T:
    """Wait until ``condition()`` is true and return its value. A timeout ends the program and prints ``output()``."""
    end = time.monotonic() + timeout_seconds
    while time.monotonic() < end:
        if value := condition():
            return value
        time.sleep(0.05)
    sys.exit(f"timeout after {timeout_seconds:.0f} s\n{output()[-3000:]}")
