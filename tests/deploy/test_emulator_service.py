"""The emulator's image and action, without Docker and GitHub."""

from __future__ import annotations

import json
import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.deploy.test_image_and_unit import lint
from tests.docs.transcripts import environment
from tests.harness.preloaded_program import preloaded
from tests.harness.source_files import ROOT

pytestmark = pytest.mark.slow

FOLDER = ROOT / "deploy" / "emulator"


def is_healthy(variables: dict[str, str]) -> bool:
    check = [sys.executable, str(FOLDER / "healthy.py")]
    return subprocess.run(check, env=variables, capture_output=True, check=False).returncode == 0  # noqa: S603 -- our own script


def test_image_passes_hadolint() -> None:
    """The linter hadolint reports nothing for the emulator's Dockerfile."""
    result = lint(FOLDER / "Dockerfile")
    assert (result.returncode, result.stdout) == (0, "")


def test_image_starts_the_emulator(tmp_path: Path) -> None:
    """With the variables of both images, the entry point serves and is healthy until it is stopped."""
    text = (ROOT / "Dockerfile").read_text() + (FOLDER / "Dockerfile").read_text()
    here = {
        "EVENKEEL_HOST": "127.0.0.1",
        "EVENKEEL_PORT": "0",
        "EVENKEEL_CERTIFICATES": str(tmp_path),
    }
    variables = environment(tmp_path) | dict(re.findall(r"(EVENKEEL_\w+)=(\S*)", text)) | here
    words = json.loads(re.findall(r"^ENTRYPOINT (.*)", text, re.MULTILINE)[-1])[1:]
    command = [*preloaded(), *words]
    with subprocess.Popen(command, cwd=tmp_path, env=variables, stdout=subprocess.PIPE) as running:  # noqa: S603 -- our own program
        try:
            assert running.stdout is not None
            variables["EVENKEEL_PORT"] = json.loads(running.stdout.readline())["url"].rpartition(
                ":"
            )[2]
            assert is_healthy(variables)
        finally:
            running.terminate()
    assert not is_healthy(variables)


def start(place: Path, scenario: str) -> subprocess.CompletedProcess[str]:
    program = place / "evenkeel"
    program.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, preloaded()))} "$@"\n')
    program.chmod(0o700)
    variables = environment(place) | {
        "PATH": f"{place}:/usr/bin:/bin",
        "RUNNER_TEMP": str(place),
        "GITHUB_ENV": str(place / "env"),
        "EMULATOR_SPEED": "60",
        "EMULATOR_SCENARIO": scenario,
    }
    return subprocess.run(  # noqa: S603 -- our own script
        [FOLDER / "start.sh"], cwd=place, env=variables, capture_output=True, text=True, check=False
    )


def test_action_starts_the_emulator(tmp_path: Path) -> None:
    """The action's script leaves an emulator running, at the address and with the CA that it exports."""
    assert start(tmp_path, "").returncode == 0
    found = dict(line.split("=", 1) for line in (tmp_path / "env").read_text().splitlines())
    try:
        (tmp_path / "ca.pem").symlink_to(found["SSL_CERT_FILE"])
        host, port = found["ARM_METADATA_HOSTNAME"].split(":")
        assert is_healthy(
            {"EVENKEEL_HOST": host, "EVENKEEL_PORT": port, "EVENKEEL_CERTIFICATES": str(tmp_path)}
        )
    finally:
        os.kill(int(found["AZURE_EMULATOR_PID"]), signal.SIGTERM)


def test_action_reports_a_bad_scenario(tmp_path: Path) -> None:
    """The script fails with the emulator's message, and exports nothing."""
    ran = start(tmp_path, "no such.yaml")
    assert (ran.returncode, (tmp_path / "env").exists()) == (1, False)
    assert "no such.yaml" in ran.stderr
