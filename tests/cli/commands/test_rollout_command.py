"""``evenkeel rollout``, and the rollout that follows an edit of a spec."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import datetime, timedelta
from textwrap import indent
from typing import TYPE_CHECKING

import pytest

from controller.cli.handlers.load_specs import read_specs
from controller.engine.reconciler import run_pass
from controller.spec.values import Controller
from tests.cli.commands.running_fleet import PATH, RunningFleet, words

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
    assert "pauses the rollout: errors" in (shell.folder / "a.log").read_text(encoding="utf-8")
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
    assert (
        "no rollouts, because the spec has no update" in shell.run("rollout", "status", "web").out
    )
    refused = shell.run("rollout", "pause", "web")
    assert refused.code == 1
    assert "add spec.update" in refused.err


def test_long_observation_is_awaited(shell: Shell) -> None:
    """``--until-converged`` waits for a first VM that must serve for twenty minutes."""
    path = _rolling(shell)
    _edit(shell, path, "steps: []", "steps: [{members: 1, bakeMinutes: 20}]")
    _edit(shell, path, "sizeGiB: 64", "sizeGiB: 128")
    ended = shell.run("reconcile", path, "--until-converged")
    assert ended.code == 0
    assert "the new VMs must serve until" in " ".join(ended.err.split())


def test_broken_template_is_rolled_back(shell: Shell) -> None:
    """After an automatic rollback the old VMs remain, ``wait`` fails at once, and no output says that the spec is met (L53)."""
    fleet = RunningFleet.create(shell, "update: {progressDeadlineMinutes: 2}")
    fleet.use("{badTemplates: [{contains: '\"diskSizeGB\": 128'}]}")
    fleet.edit()
    ended = fleet.reconcile()
    assert ended.code == 1
    assert list(fleet.states()) == ["web-000001", "web-000002", "web-000003"]
    waited = shell.run("wait", "web")
    assert (waited.code, "RolledBack" in waited.err, "timed out" in waited.err) == (1, True, False)
    status = shell.run("rollout", "status", "web")
    assert "RolledBack (Failed)" in status.out
    assert "does not match its spec" in status.out
    assert fleet.status()["matchesSpec"] is False
    others = [shell.run(command, "web") for command in ("describe", "explain")]
    for ran in (ended, waited, status, *others, shell.run("reconcile", PATH, "--dry-run")):
        assert not re.search(
            "matches its spec|match their specs|as its spec says", words(ran.out + ran.err)
        ), ran.out
    assert "is tried again" in shell.run("rollout", "restart", "web").out


def test_status_of_a_running_rollout(shell: Shell) -> None:
    """During a drain the status has the numbers, the edit, and both VMs, and ``wait`` does not end early."""
    fleet = RunningFleet.create(shell, "update: {}", "drain: {}")
    fleet.edit()
    fleet.reconcile("--timeout", "150")
    text = words(shell.run("rollout", "status", "web").out)
    for part in (
        "web 3 desired, 4 total, 3 available Rolling template ",
        "step 1 of 2 [######..............] 1 of 3 up to date, 0 failed changes: osDisk.diskSizeGB 64 -> 128",
        "Draining to be replaced its template or size is outdated; existing connections get time to end, until ",
        "Available takes the place of web-00000",
    ):
        assert part in text
    status = fleet.status()
    (drained,) = [one for one in status["instances"] if one["stage"] == "Draining"]
    assert (drained["inPlace"], drained["successor"]) == (
        False,
        {"name": "web-000004", "state": "Available"},
    )
    assert status["pools"][0]["imageVersion"] in text
    assert "timed out" in shell.run("wait", "web", "--timeout", "30").err


def test_promote_and_undo(shell: Shell) -> None:
    """``promote`` ends a bake time and ``undo`` restores the earlier template; each is refused where it has no meaning."""
    fleet = RunningFleet.create(shell, "update: {steps: [{members: 1, bakeMinutes: 600}]}")
    assert "no earlier template" in words(shell.run("rollout", "undo", "web").err)
    assert "no rollout is waiting" in words(shell.run("rollout", "promote", "web", "--dry-run").err)
    assert "is not paused" in shell.run("rollout", "resume", "web").out
    fleet.edit("port: 80", "port: 81")
    fleet.reconcile("--timeout", "300")
    assert "the new VMs must serve until" in words(shell.run("wait", "web", "--timeout", "30").err)
    assert {one["inPlace"] for one in fleet.status()["instances"]} == {True}
    for options, step in ((("--dry-run",), 1), ((), 2)):
        assert shell.run("rollout", "promote", "web", *options).code == 0
        assert fleet.status()["pools"][0]["step"] == step
    assert "--state-dir" in shell.run("rollout", "undo", "web", "--state-dir", "elsewhere").err
    assert shell.run("rollout", "undo", "web").code == 0
    assert "timed out" not in shell.run("wait", "web").err
    fleet.reconcile()
    assert "3 of 3 on the earlier template" in shell.run("rollout", "status", "web").out
    fleet.edit("port: 81", "port: 80")
    assert fleet.reconcile().code == 0


def test_wait_names_a_closed_window(shell: Shell) -> None:
    """A rollout that waits for its window is neither ready nor stalled, and the status says when it continues."""
    fleet = RunningFleet.create(
        shell, "update: {windows: {deny: [{from: 2000-01-01, until: 2000-01-02}]}}"
    )
    last = datetime.fromisoformat(
        shell.run("hold", "web/web-000001", "--for", "2d", "--dry-run", "-o", "json").document[
            "hold"
        ]["until"]
    )
    fleet.edit("2000-01-02", f"{last:%Y-%m-%d}")
    fleet.edit()
    waited = words(shell.run("wait", "web", "--timeout", "30").err)
    assert "timed out" in waited
    assert "the window is closed" in waited
    assert "waiting: the window is closed, until " in words(
        shell.run("rollout", "status", "web").out
    )


def test_older_checkout_changes_no_target(shell: Shell) -> None:
    """With another template than the daemon's, a person can only pause, and the rollout keeps its target."""
    fleet = RunningFleet.create(shell, "update: {}")
    fleet.edit()
    (spec,) = read_specs([str(shell.folder / PATH)]).fleets
    with fleet.opened() as opened:
        daemon = replace(
            spec,
            controller=Controller(
                "abcd1234", "bastion", is_lasting=True, edited_at=opened.clock.now
            ),
        )
        opened.run(run_pass(daemon, opened.provider, opened.clock))
    before = fleet.status()["pools"][0]
    fleet.edit("sizeGiB: 128", "sizeGiB: 32")
    assert (
        "the daemon on bastion uses another template" in shell.run("rollout", "restart", "web").err
    )
    assert shell.run("rollout", "pause", "web").code == 0
    fleet.edit("sizeGiB: 32", "sizeGiB: 128")
    after = fleet.status()["pools"][0]
    assert (after["state"], after["source"], after["target"]) == (
        "Paused",
        before["source"],
        before["target"],
    )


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


def test_one_pool_is_paused(shell: Shell) -> None:
    """With --pool, the other pools are unchanged, and an unknown pool is an error."""
    text = (shell.folder / shell.spec(replicas=1)).read_text(encoding="utf-8")
    head, _, pool = text.replace("  replicas: 1\n", "").partition("  sizes:")
    pools = (
        f"  - name: {name}\n    replicas: 1\n" + indent(f"  sizes:{pool}", "  ") for name in "ab"
    )
    shell.write(PATH, f"{head}  update: {{}}\n  pools:\n{''.join(pools)}")
    fleet = RunningFleet(shell)
    assert fleet.reconcile().code == 0
    assert "no pool c" in shell.run("rollout", "pause", "web", "--pool", "c").err
    assert "web (pool b)" in shell.run("rollout", "pause", "web", "--pool", "b").out
    assert [one["state"] == "Paused" for one in fleet.status()["pools"]] == [False, True]


@pytest.mark.parametrize(
    ("before", "renamed"),
    [({"a": 2}, {"b": 2}), ({"a": 2}, {"b": 1, "c": 1}), ({"a": 1, "c": 1}, {"b": 1, "c": 1})],
    ids=["one", "split", "twin"],
)
def test_command_follows_rename(
    shell: Shell, before: dict[str, int], renamed: dict[str, int]
) -> None:
    """Commands accept a spec with a renamed pool after one pass with it, and not before."""
    text = (shell.folder / shell.spec(replicas=1)).read_text(encoding="utf-8")
    head, _, pool = text.replace("  replicas: 1\n", "").partition("  sizes:")

    def write(counts: dict[str, int]) -> None:
        pools = (
            f"  - name: {name}\n    replicas: {count}\n" + indent(f"  sizes:{pool}", "  ")
            for name, count in counts.items()
        )
        shell.write(PATH, f"{head}  update: {{}}\n  pools:\n{''.join(pools)}")

    write(before)
    assert RunningFleet(shell).reconcile().code == 0
    write(renamed)
    assert shell.run("rollout", "restart", "web").code == 1
    assert shell.run("reconcile", PATH).code == 0
    assert shell.run("rollout", "restart", "web").code == 0


def test_other_spec_without_daemon_keeps_the_record(shell: Shell) -> None:
    """Where a pipeline reconciles, commands with an older checkout neither end a rollback nor pretend to undo something."""
    fleet = RunningFleet.create(shell, "update: {steps: []}", replicas=2)
    fleet.edit()
    fleet.reconcile("--timeout", "1")
    fleet.edit("sizeGiB: 128", "sizeGiB: 256")
    for action in ("undo", "restart", "promote", "resume"):
        ran = shell.run("rollout", action, "web")
        assert (ran.code, "last reconciled with another template" in words(ran.err)) == (1, True)
    fleet.edit("sizeGiB: 256", "sizeGiB: 128")
    assert shell.run("rollout", "undo", "web").code == 0
    fleet.edit("sizeGiB: 128", "sizeGiB: 64")
    assert shell.run("rollout", "pause", "web").code == 0
    fleet.edit()
    assert fleet.status()["pools"][0]["state"] == "RolledBack"
    assert "`evenkeel rollout resume web`" in words(shell.run("rollout", "status", "web").out)
    assert "ends the pause" in shell.run("rollout", "restart", "web").out


def test_rollout_that_cannot_replace(shell: Shell) -> None:
    """With ``replace: Never`` a restart, which could not end, is refused, and no VM is blamed for an edit that is stuck."""
    fleet = RunningFleet.create(shell, "update: {replace: Never}", replicas=2)
    ran = shell.run("rollout", "restart", "web")
    assert (ran.code, "update.replace is Never" in words(ran.err)) == (1, True)
    fleet.edit()
    assert "the rollout of web is stuck and needs your action" in words(fleet.reconcile().out)


def test_closed_window_needs_no_action(shell: Shell) -> None:
    """If the window opens after the timeout, ``--until-converged`` says when, and asks for no action."""
    fleet = RunningFleet.create(
        shell, "update: {windows: {deny: [{from: 2000-01-01, until: 2000-01-02}]}}", replicas=2
    )
    with fleet.opened() as opened:
        last = opened.clock.now + timedelta(days=2)
    fleet.edit("2000-01-02", f"{last:%Y-%m-%d}")
    fleet.edit()
    ended = fleet.reconcile()
    assert (ended.code, "needs your action" in words(ended.out)) == (1, False)
    assert f"window that opens at {last + timedelta(days=1):%Y-%m-%d} 00:00 UTC" in words(ended.out)


def test_hold_time_needs_no_action(shell: Shell) -> None:
    """If the hold time of a fleet's deletion ends after the timeout, ``--until-converged`` says when, and asks for no action."""
    fleet = RunningFleet.create(shell, replicas=1)
    fleet.edit("  placement:", "  state: Absent\n  deletionPolicy: Delete\n  placement:")
    ended = fleet.reconcile("--timeout", "60")
    assert ended.code == 1
    assert re.search(r"Stopped: web waits until \S+ \S+ UTC, after the timeout", words(ended.out))


def test_change_in_place_is_pending(shell: Shell) -> None:
    """``--detailed-exitcode`` reports a rollout in place, although its first pass changes no VM."""
    fleet = RunningFleet.create(shell, "update: {}", replicas=2)
    fleet.edit("port: 80", "port: 81")
    assert shell.run("reconcile", PATH, "--dry-run", "--detailed-exitcode").code == 2


def test_undo_withdraws_a_restart(shell: Shell) -> None:
    """The undo of a restart says that the VMs are kept, and neither names an earlier template nor the end of a pause."""
    RunningFleet.create(shell, "update: {}", replicas=2)
    for action in ("restart", "pause"):
        shell.run("rollout", action, "web")
    assert words(shell.run("rollout", "undo", "web").out) == (
        "Undone: the restart of web is withdrawn, and its remaining VMs are kept "
        "It stays paused until `evenkeel rollout resume web`."
    )


@pytest.mark.parametrize(("block", "has_one"), [("update: {}", True), ("quorum: {}", False)])
def test_plan_names_the_additional_vm(shell: Shell, block: str, *, has_one: bool) -> None:
    """The plan of an operation says so if additional VMs serve meanwhile."""
    fleet = RunningFleet.create(shell)
    spot = "spot: {baseRegular: 2, regularPercentageAboveBase: 50, evictionPolicy: Delete}"
    fleet.edit(spot, f"{block}\n  operations: [{{id: a, do: Restart, members: all}}]")
    said = words(shell.run("reconcile", PATH, "--dry-run").out)
    assert ("3 to change" in said, "additional VMs" in said) == (True, has_one)
