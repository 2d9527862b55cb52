"""Records what commands on simulated regions store."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
from typing import TYPE_CHECKING

from tests.cli.command_line import Shell
from tests.harness.source_files import ROOT
from tests.released.probes.regions import REGION, SPECS
from tests.released.running import read_json

if TYPE_CHECKING:
    from pathlib import Path

_KILLED_AFTER_A_CREATION = """\
import json, os, pathlib, signal, sys
from controller.cli.main import main

def before(event, _arguments):
    region = pathlib.Path("region.json")
    if event == "os.rename" and region.exists() and json.loads(region.read_text())["instances"]:
        os.kill(os.getpid(), signal.SIGKILL)

sys.addaudithook(before)
main()
"""
"""The program, killed when it is about to save a region that already has a VM."""


def keep_only(folder: Path, *names: str) -> None:
    """Delete what was recorded before; ``names`` were written by hand."""
    for one in folder.iterdir():
        if one.name not in names:
            shutil.rmtree(one) if one.is_dir() else one.unlink()


def edit(path: Path, old: str, new: str) -> None:
    """Replace a text that occurs in a file."""
    text = path.read_text()
    assert old in text, f"{path} has no {old!r}"
    path.write_text(text.replace(old, new))


def fleets(folder: Path) -> None:
    """Record a region, its audit trail, an observation, and a plan for two more VMs of ``shop``."""
    keep_only(folder, "specs", "scenario.yaml")
    shell, audit = Shell(folder), ("--audit", "audit.jsonl")
    ending, shop = folder / "specs/ending.yaml", folder / "specs/shop.yaml"
    deleted = "  state: Absent\n  deletionPolicy: Delete\n"
    edit(ending, deleted, "")
    edit(shop, "replicas: 8", "replicas: 6")
    first = ("--scenario", "scenario.yaml", "--until-converged")
    shell.run("reconcile", "specs", *REGION, *audit, *first)
    ending.write_text(ending.read_text() + deleted)
    shell.run("reconcile", "specs", *REGION, *audit)
    edit(shop, "replicas: 6", "replicas: 8")
    observed = shell.run("observe", "specs", *REGION, "-o", "json").out
    (folder / "observed.json").write_text(observed)
    shell.run("reconcile", "specs", *REGION, "--dry-run", "--out", "plan.json")


def approved(folder: Path) -> None:
    """Record a fleet of 12 VMs, and in its spec the token that approves the deletion of 11."""
    keep_only(folder, "specs")
    shell, spec = Shell(folder), folder / "specs/big.yaml"
    approval = next(line for line in spec.read_text().splitlines() if "evenkeel/approve" in line)
    edit(spec, f"{approval}\n", "")
    edit(spec, "replicas: 1\n", "replicas: 12\n")
    shell.run("reconcile", "specs", *REGION, "--until-converged")
    edit(spec, "replicas: 12\n", "replicas: 1\n")
    described = read_json(shell, "describe", "big", *SPECS)
    token = described["plan"]["approval"]["token"]
    edit(spec, "  name: big\n", f'  name: big\n  annotations: {{evenkeel/approve: "{token}"}}\n')


def interrupted(folder: Path) -> None:
    """Record the region of a command that was killed after it had created some of five VMs."""
    keep_only(folder, "specs")
    words = ("reconcile", "specs", *REGION, "--until-converged")
    killed = subprocess.run(  # noqa: S603 -- our own program
        [sys.executable, "-c", _KILLED_AFTER_A_CREATION, *words],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        check=False,
    )
    assert killed.returncode == -signal.SIGKILL, killed.stderr
    assert 0 < len(json.loads((folder / "region.json").read_text())["instances"]) < 5


def completion(folder: Path) -> None:
    """Record the completion script of each shell."""
    for name in ("bash", "zsh", "fish"):
        (folder / f"evenkeel.{name}").write_text(Shell(folder).run("completion", name).out)
