"""What commands print while VMs are waiting to be replaced or deleted."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

UNHEALTHY = """apiVersion: evenkeel/v1alpha1
kind: Scenario
metadata: {name: unhealthy}
spec: {foreignEdits: [{at: 1, instance: web-000002, health: Unhealthy}]}
"""


def edit(shell: Shell, path: str, before: str, after: str) -> None:
    """Replace a text in a spec."""
    file = shell.folder / path
    text = file.read_text(encoding="utf-8")
    assert before in text
    file.write_text(text.replace(before, after), encoding="utf-8")


def running(shell: Shell, update: str = "{}") -> str:
    """Return the spec of a fleet of two VMs that exists and has rollouts."""
    path = shell.spec(replicas=2)
    edit(shell, path, "  placement:", f"  update: {update}\n  placement:")
    assert shell.run("reconcile", path, "--until-converged").code == 0
    return path


@pytest.mark.parametrize("cause", ["size", "restart"])
def test_vms_to_replace_are_not_updated(shell: Shell, cause: str) -> None:
    """After an edit of the size or a restart of the rollout, no VM is up to date, and ``describe`` says so once."""
    path = running(shell)
    if cause == "size":
        edit(shell, path, "Standard_D2s_v5", "Standard_D4s_v5")
    else:
        shell.run("rollout", "restart", "web")
    assert shell.run("get", "fleets", "-o", "json").document["items"][0]["updated"] == 0
    described = " ".join(shell.run("describe", "web").out.split())
    assert described.count("0 of 2 VMs are up to date") == 1
    assert "no changes in this pass" in described


def test_unfinished_rollout(shell: Shell) -> None:
    """Commands that end before a healthy rollout does say what is left, and ask for no manual action."""
    path = running(shell, "{steps: [{members: 1, bakeMinutes: 120}]}")
    edit(shell, path, "sizeGiB: 64", "sizeGiB: 128")
    assert "No VM was changed yet" in shell.run("reconcile", path).out
    shell.run("reconcile", path)
    assert (
        "Plan: 1 to add, 0 to change, 2 to destroy."
        in shell.run("reconcile", path, "--dry-run").out
    )
    assert "Timed out" in shell.run("reconcile", path, "--until-converged", "--timeout", "15m").out


def test_repair_is_awaited(shell: Shell) -> None:
    """``explain`` announces the repair of an unhealthy VM, and ``reconcile`` waits for it."""
    path = shell.spec(replicas=6)
    edit(
        shell,
        path,
        "  placement:",
        "  repair: {graceMinutes: 20, actions: [Replace]}\n  placement:",
    )
    edit(shell, path, "  template:", "  template:\n    health: {protocol: tcp, port: 80}")
    (shell.folder / "unhealthy.yaml").write_text(UNHEALTHY, encoding="utf-8")
    shell.run(
        "reconcile", path, "--scenario", "unhealthy.yaml", "--until-converged", "--timeout", "3m"
    )
    assert "unless it recovers" in shell.run("explain", "web/web-000002").out
    assert shell.run("reconcile", path, "--until-converged").code == 0


def test_vm_of_a_deleted_fleet(shell: Shell) -> None:
    """During the hold time of a fleet, ``explain`` says that its VMs will be deleted."""
    path = running(shell)
    edit(shell, path, "  update: {}", "  state: Absent\n  deletionPolicy: Delete")
    shell.run("reconcile", path)
    assert "deleted with the fleet" in shell.run("explain", "web/web-000001").out
    assert "No changes planned" not in shell.run("explain", "web").out


@pytest.mark.parametrize(
    ("scenario", "obstacle"),
    [
        ("{locks: [{level: CanNotDelete, instance: web-000001}]}", "lock on the VM"),
        ("{quotas: {cores: 2}}", "vCPUs left"),
    ],
    ids=["lock", "quota"],
)
def test_blocked_rollout_names_obstacle_once(shell: Shell, scenario: str, obstacle: str) -> None:
    """Each command prints the lock or quota that stops a rollout once."""
    path = shell.spec(replicas=1)
    edit(shell, path, "  placement:", "  update: {}\n  placement:")
    shell.run("reconcile", path, "--until-converged", "--scenario", shell.scenario(scenario))
    edit(shell, path, "sizeGiB: 64", "sizeGiB: 128")
    for words in (
        ("reconcile", path, "--until-converged"),
        ("reconcile", path, "--dry-run"),
        ("describe", "web"),
        ("explain", "web"),
    ):
        text = shell.run(*words).out.partition("Events:")[0]
        assert " ".join(text.split()).count(obstacle) == 1, text
