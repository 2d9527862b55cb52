"""The program as a whole: help, exit codes, imports, and errors without tracebacks."""

from __future__ import annotations

import os
import resource
import signal
import subprocess
import sys
from pathlib import Path

import click
import pytest

from controller.cli.main import exit_code_of
from controller.cli.output.exit_codes import CommandError, Exit
from tests.cli.command_line import INTERRUPTIBLE, Shell

pytestmark = pytest.mark.slow

COMMANDS = (
    "validate",
    "reconcile",
    "observe",
    "get",
    "describe",
    "explain",
    "wait",
    "schema",
    "completion",
    "demo",
    "simulate",
)
_IMPORTS = """
import sys
from controller.cli.main import cli
try:
    cli.main({words!r})
except SystemExit as ended:
    print("code", ended.code, file=sys.stderr)
print("loaded", *sorted({names!r} & {{name.partition(".")[0] for name in sys.modules}}), file=sys.stderr)
"""
_HEAVY = {"azure", "aiohttp", "cryptography", "structlog"}


def _python(folder: Path, *words: str) -> subprocess.Popen[str]:
    env = dict(os.environ, PYTHONPATH=str(Path.cwd()))
    pipe = subprocess.PIPE
    return subprocess.Popen(  # noqa: S603 -- the interpreter that runs this test
        [sys.executable, *words], cwd=folder, env=env, stdout=pipe, stderr=pipe, text=True
    )


def _program(folder: Path, *words: str) -> subprocess.Popen[str]:
    return _python(folder, "-c", INTERRUPTIBLE, *words)


def _cpu_seconds(folder: Path, *words: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    _program(folder, *words).communicate()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (after.ru_utime + after.ru_stime) - (before.ru_utime + before.ru_stime)


def test_help_lists_commands(shell: Shell) -> None:
    """The help has all commands and exit codes in 80 columns."""
    ran = shell.run("--help")
    assert ran.code == 0
    assert [name for name in COMMANDS if f"\n  {name} " not in ran.out] == []
    assert "69   the provider cannot be reached" in ran.out
    assert max(map(len, ran.out.splitlines())) <= 80


@pytest.mark.parametrize("command", COMMANDS)
def test_help_of_command(shell: Shell, command: str) -> None:
    """The help of each command has an example and the exit codes in 80 columns."""
    ran = shell.run(command, "--help")
    assert ran.code == 0
    assert f"evenkeel {command}" in ran.out.partition("Example")[2]
    assert "Exit codes:" in ran.out
    assert max(map(len, ran.out.splitlines())) <= 80


def test_version_is_shown(shell: Shell) -> None:
    """``--version`` prints the version of the package."""
    assert shell.run("--version").out == "evenkeel 0.3.0\n"


@pytest.mark.parametrize(
    "words",
    [
        (),
        ("bogus",),
        ("--bogus",),
        ("validate",),
        ("get",),
        ("get", "nodes"),
        ("get", "fleets", "--provider", "aws"),
        ("reconcile", "specs", "-o", "xml"),
        ("reconcile", "specs", "--timeout", "-1", "--until-converged"),
        ("reconcile", "specs", "--timeout", "5"),
        ("reconcile", "specs", "--observed", "seen.json"),
        ("reconcile", "specs", "--out", "plan.json"),
        ("reconcile", "specs", "--dry-run", "--until-converged"),
        ("reconcile", "specs", "--dry-run", "--apply", "plan.json"),
        ("reconcile", "specs", "--until-converged", "--apply", "plan.json"),
    ],
)
def test_usage_errors(shell: Shell, words: tuple[str, ...]) -> None:
    """Invalid usage exits with code 64 and shows the usage."""
    ran = shell.run(*words)
    assert (ran.code, ran.out) == (64, "")
    assert "Usage: evenkeel" in ran.err


@pytest.mark.parametrize(
    ("raised", "code", "message"),
    [
        (click.UsageError("no such option"), 64, "no such option"),
        (CommandError("busy", code=Exit.THROTTLED), 75, "busy"),
        (click.ClickException("odd"), 1, "odd"),
        (KeyboardInterrupt(), 130, "interrupted"),
        (click.Abort(), 130, "interrupted"),
        (
            ZeroDivisionError("division by zero"),
            1,
            "internal error: ZeroDivisionError at",
        ),
        (OSError(36, "File name too long", "specs/x"), 1, "evenkeel: specs/x: File name too long"),
    ],
)
def test_exceptions_become_exit_codes(
    raised: BaseException, code: int, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    """Any exception becomes an exit code and a message without a traceback."""

    def failing() -> int:
        raise raised

    assert exit_code_of(failing) == code
    printed = capsys.readouterr().err
    assert message in printed
    assert "Traceback" not in printed


@pytest.mark.slow
@pytest.mark.parametrize("words", [["--help"], ["validate", "specs"], ["schema"]])
def test_imports_of_simple_commands(shell: Shell, words: list[str]) -> None:
    """Help, validate and schema import none of the large libraries that they do not need."""
    shell.spec()
    script = _IMPORTS.format(words=words, names=_HEAVY)
    errors = _python(shell.folder, "-c", script).communicate()[1]
    assert errors.splitlines()[-2:] == ["code 0", "loaded"]


@pytest.mark.slow
@pytest.mark.parametrize(("sent", "code"), [(signal.SIGTERM, 143), (signal.SIGINT, 130)])
def test_signals(shell: Shell, sent: signal.Signals, code: int) -> None:
    """A signal ends the command with its exit code and a message, and the state file stays valid."""
    shell.spec(replicas=400)
    running = _program(shell.folder, "reconcile", "specs", "--until-converged")
    assert running.stderr is not None
    running.stderr.readline()
    running.send_signal(sent)
    errors = running.communicate()[1]
    assert running.returncode == code
    assert "Changes that were already accepted continue" in errors
    assert "Traceback" not in errors
    assert shell.run("get", "fleets").code == 0


@pytest.mark.slow
def test_closed_pipe(shell: Shell) -> None:
    """If the reader closes the pipe, the command ends without a message."""
    running = _program(shell.folder, "schema")
    assert running.stdout is not None
    assert running.stderr is not None
    running.stdout.close()
    errors = running.stderr.read()
    running.stderr.close()
    assert (running.wait(), errors) == (141, "")
