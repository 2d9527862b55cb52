"""Situations that users met: each folder has the files, the commands, and what a user expects."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.harness.preloaded_program import program_directory
from tests.harness.source_files import ROOT
from tests.harness.thorough import THOROUGH

HERE = Path(__file__).parent
CASES = sorted(file.parent for file in HERE.glob("*/case.toml"))
PROMTOOL = ROOT / ".venv" / "prometheus" / "usr" / "bin"
LIMIT_SECONDS = 120


def cases() -> list[object]:
    """Return the situations of this run. Long ones run only in a thorough run."""
    found = []
    for folder in CASES:
        case = tomllib.loads((folder / "case.toml").read_text(encoding="utf-8"))
        if THOROUGH or not case.get("thorough"):
            found.append(pytest.param(folder, case, id=folder.name))
    return found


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


@pytest.mark.slow
@pytest.mark.parametrize(("folder", "case"), cases())
def test_situation(folder: Path, case: dict[str, object], tmp_path: Path) -> None:
    """The commands of a situation show what a user expects."""
    shutil.copytree(folder, tmp_path / "work", symlinks=True)
    (tmp_path / "work" / "case.toml").unlink()
    variables = environment(tmp_path)
    needs = str(case.get("needs", "sh"))
    if shutil.which(needs, path=variables["PATH"]) is None:
        pytest.skip(f"situations that need {needs} were left out: it is not installed")
    done = subprocess.run(  # noqa: S603 -- the project's own cases
        ["/bin/bash", "-c", str(case["run"])],
        cwd=tmp_path / "work",
        env=variables,
        capture_output=True,
        timeout=LIMIT_SECONDS,
        stdin=subprocess.DEVNULL,
        check=False,
    )
    output = (done.stdout + done.stderr).decode("utf-8", "replace")
    print(case["why"], output, sep="\n\n")
    assert "Traceback (most recent call last)" not in output
    assert "internal error" not in output.lower()
    assert done.returncode == case.get("exit", done.returncode)
    assert unmet(case, output) == []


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
