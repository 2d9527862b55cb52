"""Specs may name only the metrics that the operator allows them."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.cli.command_line import Ran, Shell

if TYPE_CHECKING:
    from pathlib import Path

CONFIG = """\
metrics:
  cpu: {file: "{fleet}.json", perMember: true}
  queue: {file: "{fleet}.json"}
  own: {file: "{set}.json"}
  payments: {file: p.json, fleets: [pay, other-rg/web]}
"""


def write(shell: Shell, metric: str, more: str = "minReplicas: 2", group: str = "web-rg") -> None:
    text = (shell.folder / shell.spec()).read_text().replace("web-rg", group)
    block = f"{{{more}, maxReplicas: 9, metrics: [{{name: {metric}, targetPerMember: 5}}]}}"
    shell.write(f"{group}/web.yaml", text.replace("replicas: 6", f"autoscale: {block}"))


def validate(shell: Shell, *paths: str) -> Ran:
    shell.write("c.yaml", CONFIG)
    return shell.run("--config", "c.yaml", "validate", *paths)


@pytest.mark.parametrize(
    ("metric", "why"), [("cpus", "is not defined"), ("payments", "only for other fleets")]
)
def test_unknown_or_forbidden_metric(tmp_path: Path, metric: str, why: str) -> None:
    """A15: a spec with an unknown or forbidden metric is invalid, and the error lists the allowed names."""
    shell = Shell(tmp_path)
    write(shell, metric)
    ran = validate(shell, "web-rg")
    assert ran.code == 1
    assert f"error[EK0802]: this spec cannot use the metric `{metric}`" in ran.out
    assert why in " ".join(ran.out.split())
    assert "allowed metrics: `cpu`, `queue`, `own`\n" in ran.out + "\n"


def test_metric_for_one_resource_group(tmp_path: Path) -> None:
    """A15: a metric that is allowed for ``GROUP/NAME`` can be used by the fleet in that group."""
    shell = Shell(tmp_path)
    write(shell, "payments", group="other-rg")
    assert validate(shell, "other-rg").code == 0


def test_without_config_file(tmp_path: Path) -> None:
    """Without the operator's metrics, validation says that it has not checked them."""
    shell = Shell(tmp_path)
    write(shell, "cpus")
    ran = shell.run("validate", "web-rg")
    assert ran.code == 0
    assert "its metrics (cpus) were not checked" in ran.err


@pytest.mark.parametrize(("metric", "code"), [("cpu", 1), ("queue", 0)])
def test_growth_from_zero(tmp_path: Path, metric: str, code: int) -> None:
    """A minimum of 0 needs a metric that is known without members."""
    shell = Shell(tmp_path)
    write(shell, metric, "minReplicas: 0")
    ran = validate(shell, "web-rg")
    assert (ran.code, "would never grow again" in ran.out) == (code, bool(code))


def test_learning_needs_history(tmp_path: Path) -> None:
    """A warning says that nothing is learned from a file."""
    shell = Shell(tmp_path)
    write(shell, "queue", "minReplicas: 2, learnWeeks: 2")
    assert "learnWeeks has no effect on metric queue" in validate(shell, "web-rg").err
