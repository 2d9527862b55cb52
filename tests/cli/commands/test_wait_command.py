"""``wait``: ends when the condition is met, when a fleet is stalled, or at the timeout."""

from __future__ import annotations

import pytest

from controller.cli.options.wait_conditions import parse_goal
from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def test_waits_for_running_changes(shell: Shell) -> None:
    """Changes that a pass has started complete while the command waits, without taking real time."""
    path = shell.spec()
    assert shell.run("reconcile", path).code == 0
    assert shell.run("get", "fleets", "-o", "jsonpath={.items[0].ready}").out == "0\n"
    ran = shell.run("wait", "web", "--for=jsonpath={.ready}=6")
    assert (ran.code, ran.out) == (0, "fleet/web condition met: jsonpath={.ready}=6\n")
    assert shell.run("get", "fleets", "-o", "jsonpath={.items[0].ready}").out == "6\n"


def test_timeout(shell: Shell) -> None:
    """At the timeout, the current condition of each fleet is reported."""
    shell.spec()
    ran = shell.run("wait", "--timeout", "60")
    assert (ran.code, ran.out) == (1, "")
    assert "timed out after 60s waiting for Ready" in ran.err
    assert "fleet web: Ready is False (NotAsDesired)" in ran.err


@pytest.mark.parametrize(
    ("goal", "code"),
    [
        ("condition=Ready=false", 1),
        ("condition=ready", 0),
        ("condition=Stalled=False", 0),
        ("jsonpath={.ready}=6", 0),
        ("jsonpath={.oldestAt}", 0),
        ("jsonpath={.nothing}", 1),
    ],
)
def test_conditions(shell: Shell, goal: str, code: int) -> None:
    """A converged fleet meets these conditions; with a timeout of zero they are checked once."""
    shell.converged()
    assert shell.run("wait", "web", f"--for={goal}", "--timeout", "0").code == code


def spec_with_deletion(shell: Shell) -> str:
    """Write the spec of ``web`` so that the fleet is deleted."""
    path = shell.spec()
    text = (shell.folder / path).read_text(encoding="utf-8")
    deletion = "spec:\n  state: Absent\n  deletionPolicy: Delete"
    return shell.write(path, text.replace("spec:", deletion, 1))


@pytest.mark.slow
def test_waits_for_deletion(shell: Shell) -> None:
    """``create`` is met while the scale set exists, and ``delete`` when it does not."""
    shell.converged()
    assert shell.run("wait", "web", "--for=create", "--timeout", "0").code == 0
    early = shell.run("wait", "web", "--for=delete", "--timeout", "0")
    assert (early.code, early.out) == (1, "")
    assert "timed out after 0s waiting for delete\n  fleet web: its scale set exists" in early.err
    ended = shell.run(
        "reconcile", spec_with_deletion(shell), "--until-converged", "--timeout", "36000"
    )
    assert ended.code == 0, ended.err
    gone = shell.run("wait", "web", "--for=delete", "--timeout", "0")
    assert (gone.code, gone.out) == (0, "fleet/web condition met: delete\n")
    assert shell.run("wait", "web", "--for=create", "--timeout", "0").code == 1


def test_unknown_fleet_is_not_deleted(shell: Shell) -> None:
    """A fleet that could not be observed does not count as deleted."""
    shell.broken_spec("db")
    ran = shell.run("wait", "--for=delete", "--timeout", "0")
    assert (ran.code, ran.out) == (1, "")


def test_stalled_fleet_fails_at_once(shell: Shell) -> None:
    """If a fleet needs manual action, the command fails at once."""
    group = "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg"
    scenario = shell.scenario(f"{{locks: [{{level: CanNotDelete, scope: {group}}}]}}")
    shell.run("reconcile", shell.spec(), "--until-converged", "--scenario", scenario)
    shell.spec(replicas=3)
    ran = shell.run("wait", "web", "--timeout", "3000000")
    assert ran.code == 1
    assert "fleet web is stalled and needs manual action: Locked" in ran.err
    assert shell.run("wait", "web", "--for=condition=Stalled").code == 0
    assert shell.run("wait", "web", "--for=condition=Ready=false").code == 0


def test_suspended_fleet_fails_at_once(shell: Shell) -> None:
    """A suspended fleet that does not match its spec is not waited for, because nothing is changed."""
    path = shell.converged(replicas=3)
    text = (shell.folder / path).read_text(encoding="utf-8")
    shell.write(path, text.replace("  replicas: 3", "  replicas: 5\n  suspend: true"))
    ran = shell.run("wait", "web", "--timeout", "3000000")
    assert ran.code == 1
    assert "fleet web is stalled and needs manual action: Suspended" in ran.err


def test_invalid_spec_is_stalled(shell: Shell) -> None:
    """A fleet with an invalid spec counts as stalled."""
    shell.converged()
    shell.broken_spec("db")
    ran = shell.run("wait")
    assert (ran.code, ran.out) == (1, "fleet/web condition met: Ready\n")
    assert "fleet db is stalled" in ran.err


def test_no_fleet_to_wait_for(shell: Shell) -> None:
    """Waiting for no fleet, or for an unknown one, is an error."""
    shell.converged()
    assert "no fleets found" in shell.run("wait", "-l", "team=none").err
    assert shell.run("wait", "nosuch").code == 1


@pytest.mark.parametrize(
    "goal",
    [
        "Ready",
        "condition=",
        "condition=Bogus",
        "condition=Ready=maybe",
        "jsonpath={.a[}=1",
        "delete=web",
    ],
)
def test_invalid_condition_is_usage_error(shell: Shell, goal: str) -> None:
    """An invalid condition is a usage error."""
    assert shell.run("wait", "web", f"--for={goal}").code == 64
    with pytest.raises(ValueError, match=r"[a-z]"):
        parse_goal(goal)


@pytest.mark.parametrize(
    ("metadata", "code"),
    [
        ("labels: {team: pay}", 1),
        ("labels: {team: shop}", 0),
        ("annotations: {}", 0),
        ("lables: {team: shop}", 1),
        ("labels: [team: shop]", 1),
        ("labels: {team: shop", 1),
    ],
)
def test_invalid_spec_may_have_the_label(shell: Shell, metadata: str, code: int) -> None:
    """A wait by label fails for an invalid spec, unless its labels can be read and do not match."""
    for name, line in ((shell.spec(), "labels: {team: pay}"), (shell.broken_spec(), metadata)):
        text = (shell.folder / name).read_text()
        shell.write(name, text.replace("metadata:\n", f"metadata:\n  {line}\n"))
    shell.run("reconcile", "specs/web.yaml", "--until-converged")
    assert shell.run("wait", "-l", "team=pay", "--timeout", "0").code == code


def test_unread_path_ends_the_wait(shell: Shell) -> None:
    """A path that cannot be read may have fleets, so only a wait for a named fleet succeeds."""
    shell.converged()
    (shell.folder / "specs/prod").symlink_to("../gone")
    assert [shell.run("wait", *names).code for names in ((), ("web",))] == [1, 0]
