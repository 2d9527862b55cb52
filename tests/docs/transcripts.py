"""Runs the transcripts on the pages: commands after ``$``, followed by their output.

``…`` matches any lines if it is alone in a line, and otherwise any text. Each block runs in its own directory, which
contains only copies of ``specs`` and ``examples``.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from tests.docs.pages import PAGES, ROOT, Block, blocks
from tests.harness.preloaded_program import INSTALLED, program_directory

if TYPE_CHECKING:
    from collections.abc import Iterator

RUNS = "runs"
SECONDS = 240
"""Ends a command that hangs. On a slow, busy machine a simulated day takes more than a minute."""


@dataclass(frozen=True, slots=True)
class Exchange:
    """One command and the lines that it should print."""

    command: str
    lines: tuple[str, ...]


def marked(mark: str) -> list[Block]:
    """Return the blocks of all pages with this mark."""
    return [block for page in PAGES for block in blocks(page) if block.mark == mark]


def exchanges(block: Block) -> Iterator[Exchange]:
    """Yield the commands of a transcript with their output."""
    for part in re.split(r"^\$ ", block.text, flags=re.MULTILINE)[1:]:
        command, *lines = part.splitlines()
        yield Exchange(command, tuple(lines))


def run(command: str, place: Path) -> str:
    """Run a command in a shell and return its output."""
    shell = shutil.which("bash")
    assert shell is not None
    ran = subprocess.run(  # noqa: S603 -- commands from our own pages
        [shell, "-c", command],
        cwd=place,
        env=environment(place),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=SECONDS,
        check=False,
        text=True,
    )
    return ran.stdout


def environment(place: Path) -> dict[str, str]:
    """Return the environment of a user whose home is ``place``, with this checkout's program on the path."""
    paths = f"{program_directory()}{os.pathsep}{INSTALLED}{os.pathsep}{os.environ['PATH']}"
    found = {"PATH": paths, "HOME": str(place), "LANG": "C.UTF-8", "NO_COLOR": "1"}
    return {**found, "PYTHONPATH": str(ROOT)}


def copy_specs(place: Path) -> Path:
    """Copy the specs to the directory in which a block runs."""
    shutil.copytree(ROOT / "specs", place / "specs")
    shutil.copytree(ROOT / "examples", place / "examples")
    return place


def matches(printed: str, lines: tuple[str, ...]) -> bool:
    """Whether the output of a command matches the page."""
    pattern = "".join(
        r"(?:.*\n)*?" if line == "…" else re.escape(line).replace("…", ".*?") + r"\s*?\n"
        for line in lines
    )
    return re.fullmatch(pattern + r"\s*", printed.rstrip("\n") + "\n") is not None
