"""``evenkeel rollout``, and the rollout that follows an edit of a spec."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def _edit(shell: Shell, path: str, before: str, after: str) -> None:
    file = shell.folder / path
    text = file.read_text(encoding="utf-8")
    assert before in text
    file.write_text(text.replace(before, after), encoding="utf-8")


def _rolling(shell: Shell, replicas: int = 3) -> str:
    """A fleet that exists and has ``update`` in its spec."""
    path = shell.spec(replicas=replicas)
    _edit(shell, path, "  placement:", "  update: {steps: []}\n  placement:")
    assert shell.run("reconcile", path, "--until-converged").code == 0
    return path


def test_edit_replaces_all_vms(shell: Shell) -> None:
    """After an edit of the template, all VMs are replaced, and never fewer than desired run."""
    path = _rolling(shell)
    _edit(shell, path, "sizeGiB: 64", "sizeGiB: 128")
    status = shell.run("rollout", "status", "web", "-o", "json").document
    assert (status["pools"][0]["state"], status["pools"][0]["outdated"]) == ("Rolling", 3)
    ended = shell.run("reconcile", path, "--until-converged")
    assert ended.code == 0
    running = {word for word in ended.err.split() if word.endswith("/3")}
    assert running == {"3/3", "4/3"}
    names = shell.run("get", "instances", "web", "-o", "name").out.split()
    assert names == [f"instance/web-{serial:06d}" for serial in (4, 5, 6)]
    assert "3 of 3 up to date" in shell.run("rollout", "status", "web").out


def test_pause_and_resume(shell: Shell) -> None:
    """A paused rollout replaces no VM, and ``reconcile`` says that a person must continue it."""
    path = _rolling(shell)
    paused = shell.run("rollout", "pause", "web", "--reason", "errors", "--audit", "a.log")
    assert paused.out == "Paused: no other VM of web is replaced until you resume\n"
    assert "rollout pause: errors" in (shell.folder / "a.log").read_text(encoding="utf-8")
    _edit(shell, path, "sizeGiB: 64", "sizeGiB: 128")
    stopped = shell.run("reconcile", path, "--until-converged")
    assert "(2 passes, 1s)" in stopped.out
    assert stopped.code == 1
    assert "paused" in stopped.out
    assert shell.run("rollout", "resume", "web").code == 0
    assert shell.run("reconcile", path, "--until-converged").code == 0
    assert "3 of 3 up to date" in shell.run("rollout", "status", "web").out


def test_restart_replaces_current_vms(shell: Shell) -> None:
    """After a restart, VMs are replaced although nothing was edited."""
    path = _rolling(shell)
    assert shell.run("rollout", "restart", "web").code == 0
    assert shell.run("reconcile", path, "--until-converged").code == 0
    names = shell.run("get", "instances", "web", "-o", "name").out.split()
    assert names == [f"instance/web-{serial:06d}" for serial in (4, 5, 6)]


def test_fleet_without_rollouts(shell: Shell) -> None:
    """Without ``update`` in the spec, the command says what to add."""
    shell.converged(replicas=3)
    refused = shell.run("rollout", "status", "web")
    assert refused.code == 1
    assert "add spec.update" in refused.err


def test_long_observation_is_awaited(shell: Shell) -> None:
    """``--until-converged`` waits for a first VM that must serve for half an hour."""
    path = _rolling(shell)
    _edit(shell, path, "steps: []", "steps: [{members: 1, bakeMinutes: 30}]")
    _edit(shell, path, "sizeGiB: 64", "sizeGiB: 128")
    ended = shell.run("reconcile", path, "--until-converged")
    assert ended.code == 0
    assert "the new VMs must serve until" in " ".join(ended.err.split())


def test_broken_template_stops_the_rollout(shell: Shell) -> None:
    """If the first new VM does not start, the last sentence says that the rollout is stuck, and all old VMs remain."""
    scenario = shell.folder / "broken.yaml"
    scenario.write_text(
        "apiVersion: evenkeel/v1alpha1\nkind: Scenario\nmetadata: {name: broken}\n"
        "spec: {creations: [{outcome: OSProvisioningTimedOut, skip: 3, times: 9}]}\n",
        encoding="utf-8",
    )
    path = shell.spec(replicas=3)
    _edit(shell, path, "  placement:", "  update: {steps: []}\n  placement:")
    assert shell.run("reconcile", path, "--scenario", str(scenario), "--until-converged").code == 0
    _edit(shell, path, "sizeGiB: 64", "sizeGiB: 128")
    ended = shell.run("reconcile", path, "--until-converged")
    assert ended.code == 1
    assert "the rollout of web is stuck" in " ".join(ended.out.split())
    items = shell.run("get", "instances", "web", "-o", "json").document["items"]
    assert [one["replacing"] for one in items] == [True, False, False, False]
    explained = shell.run("explain", "web/web-000001")
    assert "it is being replaced" in " ".join(explained.out.split())


def test_control_characters_are_visible(shell: Shell) -> None:
    """The status shows the escape codes in the reason of a hold, and does not send them to the terminal."""
    _rolling(shell, replicas=1)
    assert shell.run("rollout", "restart", "web").code == 0
    hold = r'"evenkeel-hold": "reason=\u001b[2J", "evenkeel-fleet":'
    _edit(shell, ".evenkeel/region.json", '"evenkeel-fleet":', hold)
    assert r"\x1b[2J" in shell.run("rollout", "status", "web").out


def test_advice_for_equally_named_fleets(shell: Shell) -> None:
    """If two fleets have one name, the suggested restart and its result name the resource group."""
    path = shell.spec(replicas=1)
    assert shell.run("reconcile", path, "--until-converged").code == 0
    text = (shell.folder / path).read_text(encoding="utf-8")
    shell.write("specs/other.yaml", text.replace("web-rg", "other-rg"))
    shell.write(path, text.replace("sizeGiB: 64", "sizeGiB: 128") + "  update: {}\n")
    assert "`evenkeel rollout restart web-rg/web`" in shell.run("explain", "web-rg/web").out
    assert "web-rg/web" in shell.run("rollout", "restart", "web-rg/web").out
