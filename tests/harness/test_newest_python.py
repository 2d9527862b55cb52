"""Which Python a new development environment gets."""

from __future__ import annotations

import shutil
import subprocess
from typing import TYPE_CHECKING

import pytest

from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from pathlib import Path

WORKS, FAILS = "exit 0", "exit 1"


@pytest.mark.parametrize(
    ("programs", "expected"),
    [
        ({"python3.14": WORKS, "micromamba": WORKS}, "python3.14"),
        ({"python3.14": FAILS, "micromamba": "echo a progress bar"}, "own place/bin/python"),
        ({"micromamba": FAILS}, "python3"),
        ({}, "python3"),
    ],
)
def test_choice_of_python(tmp_path: Path, programs: dict[str, str], expected: str) -> None:
    """A working Python 3.14 is preferred to a download, and python3 is used if there is neither."""
    for name, line in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    command = [str(shutil.which("bash")), ROOT / "tests/harness/newest_python.sh", "own place"]
    run = subprocess.run(  # noqa: S603 -- our own script
        command, env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=True
    )
    assert run.stdout == f"{expected}\n"
