"""Situations that users met: each folder has the files, the commands, and what a user expects."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness.preloaded_program import program_directory
from tests.harness.source_files import ROOT

HERE = Path(__file__).parent
CASES = sorted(file.parent for file in HERE.glob("*/case.toml"))
PROMTOOL = ROOT / ".venv" / "prometheus" / "usr" / "bin"
LIMIT_SECONDS = 120
PORTS = ("PORT1", "PORT2", "PORT3", "PORT4")


def case_of(folder: Path) -> dict[str, object]:
    """Read the commands and expectations of a situation."""
    return tomllib.loads((folder / "case.toml").read_text(encoding="utf-8"))


def environment(home: Path) -> dict[str, str]:
    """Return the environment of the commands: no settings of the machine, and the program on the path."""
    kept = {
        key: value
        for key, value in os.environ.items()
        if not key.startswith(("EVENKEEL", "AZURE", "PYTHON"))
    }
    path = os.pathsep.join(
        [
            str(program_directory()),
            str(Path(sys.executable).parent),
            str(HERE / "programs"),
            str(PROMTOOL),
            kept["PATH"],
        ]
    )
    return kept | {
        "PATH": path,
        "HOME": str(home),
        "NO_COLOR": "1",
        "COLUMNS": "200",
        "LC_ALL": "C.UTF-8",
    }


@pytest.fixture
def ports() -> Iterator[dict[str, str]]:
    """Variables with free ports. These stay bound but do not listen, so that a server can take them and nothing else gets them."""
    with contextlib.ExitStack() as stack:
        found = {}
        for name in PORTS:
            reserved = stack.enter_context(socket.socket())
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            found[name] = str(reserved.getsockname()[1])
        yield found


@pytest.mark.slow
@pytest.mark.parametrize("folder", CASES, ids=lambda folder: folder.name)
def test_situation(folder: Path, tmp_path: Path, ports: dict[str, str]) -> None:
    """The commands of a situation show what a user expects."""
    case = case_of(folder)
    shutil.copytree(folder, tmp_path / "work", symlinks=True)
    (tmp_path / "work" / "case.toml").unlink()
    variables = environment(tmp_path) | ports
    needs = str(case.get("needs", "sh"))
    if shutil.which(needs, path=variables["PATH"]) is None:
        pytest.skip(f"situations that need {needs} were left out: it is not installed")
    status, output = run(str(case["run"]), tmp_path, variables)
    print(case["why"], output, sep="\n\n")
    assert "Traceback (most recent call last)" not in output
    assert "internal error" not in output.lower()
    assert "gave up waiting" not in output
    assert status == case.get("exit", status)
    assert unmet(case, output) == []


def run(commands: str, home: Path, variables: dict[str, str]) -> tuple[int, str]:
    """Return the exit status and output of commands. Servers that they leave behind are ended."""
    with subprocess.Popen(  # noqa: S603 -- the project's own cases
        ["/bin/bash", "-c", commands],
        cwd=home / "work",
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        process_group=0,
    ) as shell:
        try:
            output = b"".join(shell.communicate(timeout=LIMIT_SECONDS))
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    return shell.returncode, output.decode("utf-8", "replace")


def test_no_fixed_ports_or_waits() -> None:
    """No situation names a port, stops the emulator after some time, or sleeps outside of a loop that waits for a condition."""
    wrong = []
    for folder in CASES:
        commands = str(case_of(folder)["run"])
        without_loops = re.sub(r"(?s)\b(for i in \$\(seq|until )\b.*?\bdone\b", "", commands)
        fixed = re.findall(r"(?:(?://|--listen )127\.0\.0\.1:|--port )[1-9]\d{3,}", commands)
        fixed += re.findall(r"\bsleep [\d.]+", without_loops)
        fixed += re.findall(r"\btimeout [\w -]+ evenkeel emulator", commands)
        wrong += [f"{folder.name}: {one}" for one in fixed]
    assert wrong == []


def unmet(case: dict[str, object], output: str) -> list[str]:
    """Return the expectations that the output does not meet."""

    def patterns(key: str) -> list[str]:
        found = case.get(key, [])
        assert isinstance(found, list)
        return [str(pattern) for pattern in found]

    flags = re.IGNORECASE | re.DOTALL
    missing = [one for one in patterns("shows") if not re.search(one, output, flags)]
    shown = [one for one in patterns("hides") if re.search(one, output, flags)]
    return [f"not shown: {one}" for one in missing] + [f"shown: {one}" for one in shown]
