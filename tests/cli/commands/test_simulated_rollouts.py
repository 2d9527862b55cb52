"""``evenkeel simulate --rollout``: the rollout of a user's spec in a simulated region."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.sources.git_command import git

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def _spec(shell: Shell, update: str, *, port: int = 80, name: str = "web.yaml") -> str:
    text = (shell.folder / shell.spec(replicas=2)).read_text(encoding="utf-8")
    return shell.write(
        name, f"{text}    health: {{protocol: tcp, port: {port}}}\n  update: {{{update}}}\n"
    )


@pytest.mark.parametrize(
    ("budget", "lowest", "highest"), [("", 2, 3), (", maxSurge: 0, maxUnavailable: 1", 1, 2)]
)
def test_all_vms_are_replaced(shell: Shell, budget: str, lowest: int, highest: int) -> None:
    """Without an earlier spec all VMs are replaced, and the lowest and highest numbers follow the budget."""
    ran = shell.run("simulate", _spec(shell, f"steps: []{budget}"), "--rollout")
    assert ran.code == 0
    assert ": 2 VMs created, 2 VMs deleted." in ran.out
    assert (
        f"Lowest number of serving VMs: {lowest} of 2. Highest number of VMs: {highest}." in ran.out
    )


@pytest.mark.parametrize(
    ("earlier", "lowest", "in_place"), [((), 2, 0), (("--from", "old.yaml"), 1, 1)]
)
def test_failing_template_is_rolled_back(
    shell: Shell, earlier: tuple[str, ...], lowest: int, in_place: int
) -> None:
    """A failing template costs no serving VM if VMs are replaced, and one if they are changed in place."""
    _spec(shell, "", port=81, name="old.yaml")
    ran = shell.run(
        "simulate", _spec(shell, "progressDeadlineMinutes: 3"), "--failing", *earlier, "-o", "json"
    )
    (fleet,) = ran.document["fleets"]
    assert (ran.code, fleet["result"], fleet["lowestServing"], fleet["updatedInPlace"]) == (
        0,
        "RolledBack",
        lowest,
        in_place,
    )


def test_edit_since_a_commit(shell: Shell) -> None:
    """The edit since a commit is rolled out, and the length includes the wait for Tuesday's window."""
    update = "steps: [], windows: {allow: [{days: [Tue]}]}"
    path = _spec(shell, update)
    identity = ("-c", "user.name=a", "-c", "user.email=a@example.com")
    for command in (("init",), ("add", path), (*identity, "commit", "-m", "first")):
        assert git(str(shell.folder), *command).code == 0
    assert (
        "its templates and sizes are unchanged" in shell.run("simulate", path, "--base", "HEAD").err
    )
    (fleet,) = shell.run(
        "simulate", _spec(shell, update, port=81), "--base", "HEAD", "-o", "json"
    ).document["fleets"]
    assert (fleet["result"], fleet["updatedInPlace"], round(fleet["seconds"] / 3600)) == (
        "Done",
        2,
        15,
    )


def test_nothing_to_simulate(shell: Shell) -> None:
    """A spec without update, and a rollout that does not end in the given hours, are errors that say why."""
    ran = shell.run("simulate", shell.spec(), "--rollout")
    assert (ran.code, "add `update: {}`" in ran.err) == (1, True)
    ran = shell.run("simulate", _spec(shell, ""), "--rollout", "--hours", "0.05")
    assert (ran.code, "Unfinished after" in ran.out) == (1, True)


def test_unfinished_rollout_lasts_all_the_hours(shell: Shell) -> None:
    """A rollout that is still in its bake time at the end has taken all the simulated time."""
    path = _spec(shell, "steps: [{members: 1, bakeMinutes: 600}]")
    assert "Unfinished after 12m" in shell.run("simulate", path, "--rollout", "--hours", "0.2").out


def test_failure_without_health(shell: Shell) -> None:
    """Without ``health``, the simulated rollback comes with the warning that a failing application causes none."""
    text = (shell.folder / shell.spec(replicas=2)).read_text(encoding="utf-8")
    path = shell.write("web.yaml", text + "  update: {progressDeadlineMinutes: 3}\n")
    said = " ".join(shell.run("simulate", path, "--failing").out.split())
    assert "If only the application fails, there is no rollback" in said
