"""A system on which the commands of the documentation are run, with substitutes for programs that need a network or root.

Substitutes record their calls. Directories such as ``/etc`` are replaced with directories of the test.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from tests.harness.fakes.daemon_process import Process
from tests.harness.preloaded_program import preloaded
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

SUBSTITUTED = (
    "az",
    "chown",
    "docker",
    "install",
    "kubectl",
    "make",
    "python3",
    "systemctl",
    "useradd",
)
HERE = {"EVENKEEL_LISTEN": "127.0.0.1:0"}
"""Tests use any free port."""
_BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.DOTALL | re.MULTILINE)
_SYSTEM_PATH = re.compile(r"(?<![\w./])/(etc|opt|var)/")
_SUBSTITUTE = """\
#!{python} -I
import json, os, pathlib, sys
name, args = pathlib.Path(sys.argv[0]).name, sys.argv[1:]
with open({calls!r}, "a") as calls:
    print(json.dumps([name, *args]), file=calls)
if args[:2] == ["-m", "venv"]:
    programs = pathlib.Path(args[2], "bin")
    programs.mkdir(parents=True)
    (programs / "pip").symlink_to(sys.argv[0])
elif name == "install":
    # The group does not exist here.
    at = args.index("-g") if "-g" in args else len(args)
    os.execv("/usr/bin/install", ["install", *args[:at], *args[at + 2 :]])
elif name == "az" and args[:2] == ["aks", "show"]:
    print("https://issuer.example/")
"""


def blocks(page: Path, heading: str) -> list[str]:
    """Return the shell commands in the section of a page."""
    text = page.read_text(encoding="utf-8").partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return _BLOCK.findall(text)


@dataclass(frozen=True)
class BareSystem:
    """``root`` takes the place of ``/``; ``source`` is a copy of the sources."""

    root: Path

    @classmethod
    def create(cls, root: Path) -> BareSystem:
        """Copy the sources and create the substitutes."""
        shutil.copytree(ROOT / "deploy", root / "source" / "deploy")
        shutil.copytree(ROOT / "specs", root / "source" / "specs")
        (root / "etc" / "systemd" / "system").mkdir(parents=True)
        (root / "programs").mkdir()
        for name in SUBSTITUTED:
            program = root / "programs" / name
            program.write_text(_SUBSTITUTE.format(python=sys.executable, calls=str(root / "calls")))
            program.chmod(0o755)
        return cls(root)

    @property
    def source(self) -> Path:
        """The directory in which commands are run."""
        return self.root / "source"

    @property
    def calls(self) -> list[list[str]]:
        """All calls of substitutes, in order."""
        return [json.loads(line) for line in (self.root / "calls").read_text().splitlines()]

    def here(self, text: str) -> str:
        """Replace the directories of the system in a text with those of the test."""
        return _SYSTEM_PATH.sub(rf"{self.root}/\1/", text)

    def run(self, commands: str) -> None:
        """Run commands as a user would. Each has to succeed."""
        path = os.pathsep.join([str(self.root / "programs"), os.environ["PATH"]])
        ran = subprocess.run(  # noqa: S603 -- the project's own documentation
            ["/bin/bash", "-eu", "-c", self.here(commands)],
            cwd=self.source,
            env={"PATH": path},
            capture_output=True,
            text=True,
            check=False,
        )
        assert ran.returncode == 0, ran.stderr


@contextmanager
def started(
    arguments: Sequence[str], environment: Mapping[str, str], directory: Path
) -> Iterator[Process]:
    """Run Evenkeel with only these variables and arguments, as a service manager or a container does."""
    running = subprocess.Popen(  # noqa: S603 -- our own program
        [*preloaded(), *arguments],
        cwd=directory,
        env={**environment, "PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE if arguments[0] == "emulator" else subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        yield Process(running)
    finally:
        running.kill()
        running.communicate()


def variables(text: str) -> dict[str, str]:
    """Parse ``NAME=value`` words, as in a unit or an environment file."""
    lines = [line for line in text.splitlines() if not line.startswith("#")]
    return dict(word.split("=", 1) for word in shlex.split(" ".join(lines)))


@contextmanager
def started_service(system: BareSystem) -> Iterator[Process]:
    """Run the installed service as its unit says."""
    etc, state = system.root / "etc", system.root / "var" / "lib" / "evenkeel"
    unit = system.here((etc / "systemd" / "system" / "evenkeel.service").read_text())
    settings = dict(re.findall(r"^(\w+)=(.*)$", unit, re.MULTILINE))
    state.mkdir(parents=True, exist_ok=True)
    environment = {
        **variables(settings["Environment"]),
        **variables(Path(settings["EnvironmentFile"].lstrip("-")).read_text()),
        "STATE_DIRECTORY": str(state),
        **HERE,
    }
    command = re.sub(r"\$\{(\w+)\}", lambda found: environment[found[1]], settings["ExecStart"])
    program, *arguments = shlex.split(command)
    assert program == f"{system.root}/opt/evenkeel/bin/evenkeel"
    with started(arguments, environment, state) as service:
        yield service


@contextmanager
def emulated_azure(directory: Path) -> Iterator[str]:
    """Run the emulator of Azure and yield its URL. VMs are created in seconds."""
    arguments = "emulator --http --port 0 --state none --throttle off --speed 60"
    with started(arguments.split(), {}, directory) as process:
        assert process.running.stdout is not None
        yield str(json.loads(process.running.stdout.readline())["url"])
