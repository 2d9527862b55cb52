"""``evenkeel run`` as a separate process, followed through its log on stderr."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import urllib.request
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from tests.cli.test_three_hundred_fleets import SPEC
from tests.harness.builders import SUBSCRIPTION
from tests.harness.preloaded_program import preloaded
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

EVENKEEL = [sys.executable, "-c", "from controller.cli.main import main; main()"]
AS_SERVICE = (
    ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"]
    if os.geteuid() == 0
    else []
)
"""Runs a program that cannot read and write all files, even if the tests are run by root."""


def write_spec(directory: Path, name: str, replicas: int) -> None:
    """Write a fleet's spec into a directory in one step."""
    directory.mkdir(exist_ok=True)
    text = SPEC.format(
        name=name,
        replicas=replicas,
        subscription=SUBSCRIPTION,
        zones='["1", "2", "3"]',
        cap="",
        spot="",
    )
    draft = directory / f".{name}.new"
    draft.write_text(text)
    draft.replace(directory / f"{name}.yaml")


@dataclass
class Process:
    """A running Evenkeel process. ``lines`` are the log lines read so far."""

    running: subprocess.Popen[str]
    lines: list[str] = field(default_factory=list)

    def until(self, words: str) -> str:
        """Read the log until a line contains this text, and return that line."""
        assert self.running.stderr is not None
        for line in self.running.stderr:
            self.lines.append(line)
            if words in line:
                return line
        raise AssertionError(f"the process ended without logging {words!r}:\n{''.join(self.lines)}")

    def event(self, name: str, **facts: object) -> dict[str, Any]:
        """Read the log until an event with this name and these fields, and return it."""
        while True:
            line: dict[str, Any] = json.loads(self.until(f'"event": "{name}"'))
            if all(line.get(key) == value for key, value in facts.items()):
                return line

    def url(self) -> str:
        """Return the address of the status page."""
        return self.until("status at ").split()[-1]

    def end(self, signal_number: int) -> int:
        """Send a signal, wait for the process to end, and return its exit code."""
        self.running.send_signal(signal_number)
        return self.wait()

    def wait(self) -> int:
        """Wait for the process to end, and return its exit code."""
        _, rest = self.running.communicate(timeout=60)
        self.lines += rest.splitlines(keepends=True)
        return self.running.returncode

    @property
    def output(self) -> str:
        return "".join(self.lines)


@contextmanager
def daemon(
    directory: Path, *words: str, program: Sequence[str] = (), **variables: str
) -> Iterator[Process]:
    """Run ``evenkeel run`` in a directory, and kill it after the block.

    ``program`` is another way to start it, such as ``EVENKEEL``, which has the process ID of ``running``.
    """
    command = [*(program or preloaded()), "run", *words, "--log-format", "json"]
    if "--listen" not in words:
        command += ["--listen", "127.0.0.1:0"]
    running = subprocess.Popen(  # noqa: S603 -- runs Evenkeel
        command,
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT), **variables},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        yield Process(running)
    finally:
        running.kill()
        running.communicate()


def get_json(url: str) -> Any:
    """Return a JSON document from this URL."""
    with urllib.request.urlopen(url, timeout=10) as answer:  # noqa: S310 -- loopback
        return json.load(answer)


def run_command(directory: Path, *words: str) -> subprocess.CompletedProcess[str]:
    """Run another Evenkeel command and return its result."""
    return subprocess.run(  # noqa: S603 -- runs Evenkeel
        [*preloaded(), *words],
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
