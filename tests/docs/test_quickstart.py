"""The quickstart works if its blocks are pasted into a shell in a new clone, from top to bottom.

Only the network is replaced: the clone comes from a local repository with the same files, and a hook provides an
environment in which the packages are already installed.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.pages import DOCS, ROOT, Block, blocks
from tests.harness.preloaded_program import program_directory

PAGE = DOCS / "getting-started/quickstart.md"
PASTED = "pasted"
SECONDS = 240
_NEEDED = ("controller", "providers", "specs", "Makefile", "pyproject.toml", "requirements.lock")
_PROGRAM = """\
#!/bin/sh
case "$1" in
  demo | run) PYTHONPATH="{clone}" exec "{python}" -c 'from controller.cli.main import main; main()' "$@" ;;
  *) exec "{preloaded}" "$@" ;;
esac
"""
"""Starts two commands from the clone, and the many others in forks of a process with the same files."""
_HOOK = """\
#!/bin/sh
clone=$(git rev-parse --show-toplevel)
unset GIT_DIR
"{python}" -m venv --without-pip "$clone/.venv"
sed "s|@CLONE@|$clone|" "{program}" > "$clone/.venv/bin/evenkeel"
chmod +x "$clone/.venv/bin/evenkeel"
touch -d 2100-01-01 "$clone/.venv/.runtime"
"""


def pasted() -> list[Block]:
    return [block for block in blocks(PAGE) if block.mark == PASTED]


def git(*words: str, place: Path) -> None:
    program = shutil.which("git")
    assert program is not None
    identity = ("-c", "user.name=Test", "-c", "user.email=test@example.com")
    subprocess.run([program, *identity, *words], cwd=place, check=True, capture_output=True)  # noqa: S603 -- fixed arguments


def make_origin(place: Path) -> Path:
    """Create a repository with the files that a clone needs."""
    origin = place / "origin"
    origin.mkdir()
    for name in _NEEDED:
        source = ROOT / name
        if source.is_dir():
            ignored = shutil.ignore_patterns("__pycache__")
            shutil.copytree(source, origin / name, ignore=ignored)
        else:
            shutil.copy(source, origin / name)
    git("init", "--quiet", place=origin)
    git("add", ".", place=origin)
    git("commit", "--quiet", "-m", "all", place=origin)
    return origin


def environment_in(place: Path) -> dict[str, str]:
    """Return the environment of a new user: an own home directory, and a repository to clone."""
    home, template = place / "home", place / "template"
    home.mkdir()
    (template / "hooks").mkdir(parents=True)
    program = place / "program"
    program.write_text(
        _PROGRAM.format(
            clone="@CLONE@", python=sys.executable, preloaded=program_directory() / "evenkeel"
        )
    )
    hook = template / "hooks" / "post-checkout"
    hook.write_text(_HOOK.format(python=sys.executable, program=program))
    hook.chmod(0o755)
    return {
        "HOME": str(home),
        "PATH": os.environ["PATH"],
        "LANG": "C.UTF-8",
        "GIT_TEMPLATE_DIR": str(template),
        "ORIGIN": make_origin(place).as_uri(),
    }


def script() -> str:
    """Return all blocks as a script that prints a line before each block, and one for each failed command."""
    parts = [
        "trap 'echo \"::failed:: $BASH_COMMAND\"' ERR",
        'git clone "$ORIGIN" clone && cd clone',
    ]
    for number, block in enumerate(pasted()):
        parts += [f"echo '::block:: {number}'", block.text]
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    # The default port may be in use.
    text = "\n".join(parts).replace("127.0.0.1:8080", f"127.0.0.1:{port}")
    return text.replace("--speed 60", f"--speed 60 --listen 127.0.0.1:{port}")


def paste(place: Path) -> str:
    """Run the script in a new directory and return its output."""
    bash = shutil.which("bash")
    assert bash is not None
    env = environment_in(place)
    running = subprocess.Popen(  # noqa: S603 -- commands from our own page
        [bash, "-c", script()],
        cwd=env["HOME"],
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
        text=True,
    )
    try:
        return running.communicate(timeout=SECONDS)[0]
    finally:
        if running.poll() is None:
            os.killpg(running.pid, signal.SIGKILL)


@pytest.mark.slow
def test_all_blocks_work(tmp_path: Path) -> None:
    """Every command succeeds, except the last one of each block that is marked as failing."""
    shown = paste(tmp_path)
    outputs = re.split(r"^::block:: \d+\n", shown, flags=re.MULTILINE)[1:]
    assert len(outputs) == len(pasted()), shown
    for block, text in zip(pasted(), outputs, strict=True):
        failed = re.findall(r"^::failed:: (.*)$", text, re.MULTILINE)
        wanted = [block.text.splitlines()[-1]] if block.argument == "fails" else []
        assert failed == wanted, f"{block.page}:{block.line}\n{text}"
    assert "Traceback" not in shown


def test_all_blocks_are_marked() -> None:
    """Each block of commands on the page is marked to be run."""
    assert [block.line for block in blocks(PAGE) if block.language == "sh"] == [
        block.line for block in pasted()
    ]
    assert {block.argument for block in pasted()} == {"", "fails"}
