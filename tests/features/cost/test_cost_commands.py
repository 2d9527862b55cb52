"""What commands say about budgets and paid sizes."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from tests.cli.command_line import Shell
from tests.features.cost.priced import OTHER, price_row

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow


def _with_budget(shell: Shell, *words: str) -> str:
    """Run a command with a budget of three VMs, and return its output on one line."""
    shell.write("prices.json", json.dumps([price_row(0.1), price_row(0.1, "D2s v5 Spot")]))
    shell.write("config.yaml", "{prices: prices.json, budgets: [{match: '', maxHourlyCost: 0.3}]}")
    return " ".join(shell.run("--config", "config.yaml", *words, "--specs", "specs").out.split())


def test_scale_keeps_the_budget(tmp_path: Path) -> None:
    """`scale` names the blocked VMs, and suggests a `reconcile` of all specs: with one, the budget would not count the others."""
    shell = Shell(tmp_path)
    shell.spec(replicas=4)
    said = _with_budget(shell, "scale", "web", "--replicas", "5")
    assert "Blocked: CostLimit: one more" in said
    assert "reconcile specs --until-converged" in said


def test_approval_keeps_the_budget(tmp_path: Path) -> None:
    """The command that `describe` suggests for an approval has all specs, too."""
    shell = Shell(tmp_path)
    shell.converged(replicas=12)
    shell.spec(replicas=1)
    assert "reconcile specs --approve" in _with_budget(shell, "describe", "web")


def test_plan_names_the_paid_size(tmp_path: Path) -> None:
    """The plan says that a VM gets a later entry of `sizes` because it is paid for."""
    shell = Shell(tmp_path)
    shell.write("config.yaml", f"paid: [{{size: {OTHER}, region: westeurope, count: 1}}]")
    ran = shell.run("--config", "config.yaml", "reconcile", shell.spec(), "--dry-run")
    assert " ".join(ran.out.split()).count(f"{OTHER} is paid for") == 1


def test_describe_shows_the_stages(tmp_path: Path) -> None:
    """`describe` names the stages that have changed the count, and has no such line without any."""
    shell = Shell(tmp_path)
    path = shell.folder / shell.spec(replicas=6)
    assert "count:" not in shell.run("describe", "web").out
    path.write_text(path.read_text().replace("replicas: 6", "replicas: 6\n  spare: Zone"))
    said = " ".join(_with_budget(shell, "describe", "web").split())
    assert "count: 6, 9 with spare VMs, 3 within the cost limit" in said


def test_invalid_spec_keeps_its_part(tmp_path: Path) -> None:
    """While a spec is invalid, no other fleet grows into what its VMs may use of a budget."""
    shell = Shell(tmp_path)
    shell.spec(replicas=1)
    assert "CostLimit" not in _with_budget(shell, "describe", "web")
    shell.write("specs/api.yaml", "kind: [Fleet")
    said = _with_budget(shell, "describe", "web")
    assert "cannot be checked: the spec in specs/api.yaml is invalid" in said
