"""The Dockerfile and the systemd unit."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from controller.cli.output.exit_codes import Exit
from tests.cli.command_line import Shell
from tests.harness.source_files import ROOT

DOCKERFILE = ROOT / "Dockerfile"
UNIT = ROOT / "deploy" / "systemd" / "evenkeel.service"
HADOLINT = Path(sys.executable).with_name("hadolint")


def lint(path: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # noqa: S603 -- hadolint from the virtual environment
        [HADOLINT, path], capture_output=True, text=True, check=False
    )


def test_dockerfile_passes_hadolint() -> None:
    """The linter hadolint reports nothing for the Dockerfile."""
    result = lint(DOCKERFILE)
    assert (result.returncode, result.stdout) == (0, "")


def test_hadolint_finds_unpinned_image(tmp_path: Path) -> None:
    """The same check reports a base image with the tag ``latest``."""
    bad = tmp_path / "Dockerfile"
    bad.write_text("FROM python:latest\n", encoding="utf-8")
    assert "DL3007" in lint(bad).stdout


def test_copied_paths_are_in_build_context() -> None:
    """The Dockerfile copies exactly the paths that ``.dockerignore`` includes."""
    text = DOCKERFILE.read_text(encoding="utf-8")
    copied = {
        word
        for line in re.findall(r"^COPY (?!--from)(.*)$", text, re.MULTILINE)
        for word in line.split()[:-1]
    }
    kept = {
        line[1:]
        for line in (ROOT / ".dockerignore").read_text(encoding="utf-8").splitlines()
        if line.startswith("!")
    }
    assert copied == kept
    assert all((ROOT / path).exists() for path in copied)


def test_image_does_not_run_as_root() -> None:
    """The image runs as user 65532, who owns the state directory."""
    text = DOCKERFILE.read_text(encoding="utf-8")
    assert re.findall(r"^USER (.*)$", text, re.MULTILINE)[-1] == "65532:65532"
    assert "install -d -o 65532 -g 65532 /var/lib/evenkeel" in text


@pytest.mark.parametrize("command", ["run", "reconcile"])
def test_image_has_no_default_provider(tmp_path: Path, command: str) -> None:
    """A container without a provider ends and says what to set, instead of managing a simulated region."""
    assert re.search(r"^ +EVENKEEL_PROVIDER= \\$", DOCKERFILE.read_text(), re.MULTILINE)
    shell = Shell(tmp_path)
    ran = shell.run(command, shell.spec(), env={"EVENKEEL_PROVIDER": ""})
    assert ran.code == Exit.USAGE
    assert "set EVENKEEL_PROVIDER to azure" in ran.err


def test_unit_is_hardened() -> None:
    """The unit runs without privileges and capabilities, and can write only to its state directory."""
    lines = UNIT.read_text(encoding="utf-8").splitlines()
    wanted = {
        "NoNewPrivileges=yes",
        "ProtectSystem=strict",
        "CapabilityBoundingSet=",
        "DynamicUser=yes",
    }
    assert wanted <= set(lines)


def test_unit_passes_systemd_analyze(tmp_path: Path) -> None:
    """``systemd-analyze verify`` reports nothing for the unit."""
    analyse = shutil.which("systemd-analyze")
    if analyse is None:
        text = "systemd-analyze is not installed: the unit is not verified"
        if os.environ.get("EVENKEEL_REQUIRE_ALL") == "1":
            pytest.fail(text)
        pytest.skip(text)
    unit = tmp_path / UNIT.name
    text = UNIT.read_text(encoding="utf-8")
    unit.write_text(text.replace("/opt/evenkeel/bin/evenkeel", "/bin/true"), encoding="utf-8")
    result = subprocess.run(  # noqa: S603 -- systemd-analyze with our unit
        [analyse, "verify", unit], capture_output=True, text=True, check=False
    )
    assert [line for line in result.stderr.splitlines() if UNIT.name in line] == []
