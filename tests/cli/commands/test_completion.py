"""Shell completion: scripts for three shells, and fleet names from spec files."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from controller.cli.commands.completion import VARIABLE
from controller.cli.options.fleet_names import names_in
from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

_PROGRAM = "from controller.cli.main import main; main()"


def complete(folder: Path, *words: str, **variables: str) -> list[str]:
    """Return the completions that bash offers for the last of these words."""
    variables_of_bash = {
        VARIABLE: "bash_complete",
        "COMP_WORDS": " ".join(("evenkeel", *words)),
        "COMP_CWORD": str(len(words)),
        "PYTHONPATH": str(Path.cwd()),
    }
    ran = subprocess.run(  # noqa: S603 -- the interpreter that runs this test
        [sys.executable, "-c", _PROGRAM],
        cwd=folder,
        env={**os.environ, **variables_of_bash, **variables},
        capture_output=True,
        check=False,
        text=True,
    )
    assert ran.stderr == ""
    return [line.partition(",")[2] for line in ran.stdout.splitlines() if line]


@pytest.mark.parametrize("shell_name", ["bash", "zsh", "fish"])
def test_script_of_shell(shell: Shell, shell_name: str) -> None:
    """Each shell gets a script that calls the program with its variable."""
    ran = shell.run("completion", shell_name)
    assert ran.code == 0
    assert f"{VARIABLE}={shell_name}_complete" in ran.out


def test_bash_accepts_the_script(shell: Shell) -> None:
    """Bash reads the script without errors and registers the completion."""
    bash = shutil.which("bash")
    assert bash is not None
    script = shell.write("evenkeel.bash", shell.run("completion", "bash").out)
    command = f"source {script} && complete -p evenkeel"
    ran = subprocess.run(  # noqa: S603 -- a script that this program wrote
        [bash, "-c", command], cwd=shell.folder, capture_output=True, check=True, text=True
    )
    assert ran.stdout.startswith("complete ")
    assert ran.stderr == ""


@pytest.mark.parametrize(
    ("words", "offered"),
    [
        (("wa",), ["wait"]),
        (("get", "fl"), ["fleets"]),
        (("describe", ""), ["api", "web"]),
        (("get", "instances", "w"), ["web"]),
        (("explain", "a"), ["api"]),
        (("get", "fleets", "--prov"), ["--provider"]),
        (("get", "fleets", "--provider", "a"), ["azure"]),
    ],
)
def test_completions(shell: Shell, words: tuple[str, ...], offered: list[str]) -> None:
    """Commands, options, their values and fleet names are completed."""
    shell.spec("web")
    shell.spec("api")
    assert complete(shell.folder, *words) == offered


@pytest.mark.slow
def test_names_from_other_paths(shell: Shell) -> None:
    """Fleet names are read from --specs or EVENKEEL_SPECS."""
    shell.spec("web")
    (shell.folder / "specs").rename(shell.folder / "fleets")
    assert complete(shell.folder, "describe", "") == []
    assert complete(shell.folder, "describe", "", EVENKEEL_SPECS="fleets") == ["web"]
    assert complete(shell.folder, "describe", "--specs", "fleets", "") == ["web"]


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("metadata:\n  name: web\n", ["web"]),
        ("metadata:\n  # ours\n  labels:\n    a: b\n\n  name: 'web'  # it\n", ["web"]),
        ("metadata: {labels: x, name: web}\n", ["web"]),
        ("metadata:\n  name: web\n---\nmetadata:\n  name: api\n", ["api", "web"]),
        ("spec:\n  name: no\nmetadata:\n  labels: {}\nspec:\n  name: no\n", []),
        ("\x00\xff not YAML at all: [", []),
    ],
)
def test_names_in_files(tmp_path: Path, text: str, names: list[str]) -> None:
    """Names are found in the text of YAML files, also of invalid ones."""
    (tmp_path / "a.yaml").write_text(text, encoding="latin-1")
    (tmp_path / "b.txt").write_text("metadata:\n  name: ignored\n")
    assert names_in([str(tmp_path), str(tmp_path / "absent.yaml")]) == names


@pytest.mark.slow
def test_completion_with_many_specs(shell: Shell) -> None:
    """Among 300 spec files, completion finds the hundred names with a prefix."""
    for number in range(300):
        shell.spec(f"fleet-{number:03d}")
    assert len(complete(shell.folder, "describe", "fleet-1")) == 100
