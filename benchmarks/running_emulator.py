"""An emulator process, and the measurement of a command that uses it."""

from __future__ import annotations

import json
import os
import ssl
import subprocess
import sys
import time
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from http.client import HTTPSConnection
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

BIN = Path(sys.executable).parent
GROUP = "web-rg"
_MIB = 2**20 if sys.platform == "darwin" else 1024
"""In the unit of ``ru_maxrss``."""


@dataclass(frozen=True, slots=True)
class Figure:
    """Time and CPU time of a client in seconds, the peak memory of its largest process, and its requests."""

    seconds: float
    cpu: float
    mib: float
    requests: int = 0


def plain_environment() -> dict[str, str]:
    """Return the caller's environment without proxies, and with bytecode caching, as an installed program has it."""
    return {
        name: value
        for name, value in os.environ.items()
        if "proxy" not in name.lower() and name != "PYTHONDONTWRITEBYTECODE"
    }


def timed(command: list[str], folder: Path, environment: Mapping[str, str]) -> Figure:
    """Run a command. Raises ``RuntimeError`` with its output if it fails."""
    with TemporaryFile("w+") as output:
        started = time.monotonic()
        process = subprocess.Popen(
            command, stdout=output, stderr=output, cwd=folder, env=environment
        )
        _, status, usage = os.wait4(process.pid, 0)
        seconds = time.monotonic() - started
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode:
            output.seek(0)
            raise RuntimeError(f"{' '.join(command)}\n{output.read()[-4000:]}")
    return Figure(seconds, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / _MIB)


@dataclass(frozen=True, slots=True)
class Arm:
    """A running emulator with one resource group. Clients run in ``folder``, with ``variables`` in their environment."""

    url: str
    ca_file: str
    subscription: str
    tenant: str
    folder: Path
    variables: dict[str, str] = field(default_factory=dict)

    def run(self, *commands: list[str]) -> Figure:
        """Run commands one after the other, and return their figures together."""
        before = self._recorded()
        figures = [timed(command, self.folder, self._environment()) for command in commands]
        return Figure(
            sum(one.seconds for one in figures),
            sum(one.cpu for one in figures),
            max(one.mib for one in figures),
            self._recorded() - before,
        )

    def output(self, command: list[str]) -> str:
        """Run a command without measuring it, and return what it prints."""
        return subprocess.check_output(command, text=True, cwd=self.folder, env=self._environment())

    def states(self) -> dict[str, str]:
        """Return the provisioning states of the VMs, by name."""
        found = self._send("GET", "")["value"]
        return {vm["name"]: vm["properties"]["provisioningState"] for vm in found}

    def delete(self, count: int) -> None:
        """Delete some VMs, as a person might, and wait until they no longer exist."""
        names = sorted(self.states())[:count]
        for name in names:
            self._send("DELETE", f"/{name}")
        while self.states().keys() & names:
            time.sleep(5)

    def _send(self, method: str, rest: str) -> Any:
        place = f"/subscriptions/{self.subscription}/resourceGroups/{GROUP}/providers"
        path = f"{place}/Microsoft.Compute/virtualMachines{rest}?api-version=2024-07-01"
        trusted = ssl.create_default_context(cafile=self.ca_file)
        with closing(HTTPSConnection(urlsplit(self.url).netloc, context=trusted)) as connection:
            connection.request(method, path, headers={"Authorization": "Bearer any"})
            answer = connection.getresponse()
            body = answer.read()
        if answer.status >= 300:
            raise RuntimeError(f"{method} {path}: {answer.status} {body[:400]!r}")
        return json.loads(body or "null")

    def _recorded(self) -> int:
        return len(list(self.folder.glob("traffic/*.json")))

    def _environment(self) -> dict[str, str]:
        return {**plain_environment(), **self.variables, "HOME": str(self.folder), "NO_COLOR": "1"}


@contextmanager
def emulator(*, speed: int, seed: int, traffic: bool) -> Iterator[Arm]:
    """Run an emulator for the duration of the context. Only with ``traffic`` are requests counted."""
    with TemporaryDirectory(prefix="evenkeel-clients-") as name:
        folder = Path(name)
        command = [str(BIN / "evenkeel"), "emulator", "--port", "0", "--state", "none"]
        command += ["--speed", str(speed), "--seed", str(seed), "--throttle", "off"]
        command += ["--traffic", "traffic"] if traffic else []
        with subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, cwd=folder
        ) as process:
            try:
                started = json.loads(process.stdout.readline() if process.stdout else "")
                ca_file = str(folder / started["caFile"])
                yield Arm(
                    started["url"], ca_file, started["subscription"], started["tenant"], folder
                )
            finally:
                process.terminate()
