"""``evenkeel hold``: the tag that keeps a VM."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.running_fleet import RunningFleet, words

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow
VM = "web/web-000001"


def test_hold_keeps_a_vm(shell: Shell) -> None:
    """A held VM is not replaced until the hold is removed, and the trail has the tag with its text unchanged."""
    fleet = RunningFleet.create(shell, replicas=1)
    reason = "a; b=c <$(d)> ü"
    held = shell.run(
        "hold",
        VM,
        "--owner",
        "ana",
        "--until",
        "2099-01-01",
        "--reason",
        reason,
        "--audit",
        "a.log",
    )
    assert held.out == f"hold {VM}: set\nana holds it until 2099-01-02 00:00 UTC.\n"
    assert fleet.intents()[0]["request"]["tags"] == {
        "evenkeel-hold": f"owner=ana;until=2099-01-02T00:00:00Z;reason={reason}"
    }
    assert f"is kept for now: held by ana: {reason}" in words(shell.run("replace", VM).out)
    fleet.reconcile()
    assert list(fleet.states()) == ["web-000001"]
    assert "held by ana" in shell.run("hold", VM, "--cancel", "--owner", "bob").err
    assert (
        shell.run("hold", VM, "--cancel", "--owner", "bob", "--force").out
        == f"hold {VM}: removed\n"
    )
    assert fleet.reconcile().code == 0
    assert list(fleet.states()) == ["web-000002"]


def test_hold_ends_after_its_time(shell: Shell) -> None:
    """A hold with --for delays a replacement, and one with --dry-run is not set."""
    fleet = RunningFleet.create(shell, replicas=1)
    assert shell.run("hold", VM, "--dry-run").out.startswith(f"hold {VM}: would be set\n")
    assert shell.run("hold", VM, "--cancel").out.startswith(f"hold {VM}: unchanged\n")
    until = shell.run("hold", VM, "--for", "5m", "-o", "json").document["hold"]["until"]
    shell.run("replace", VM)
    assert fleet.status()["instances"][0]["waits"]["until"] == until
    assert fleet.reconcile().code == 0


def test_bad_holds_are_refused(shell: Shell) -> None:
    """Times that are unclear or past, and texts that the tag would change, are usage errors and set no hold."""
    RunningFleet.create(shell, replicas=1)
    cases = {
        ("--for", "2"): "is not a duration",
        ("--until", "tomorrow"): "is not a date or time",
        ("--until", "2001-01-01"): "is in the past",
        ("--for", "1h", "--cancel"): "only one of",
        ("--reason", "x; until=2001-01-01"): "may contain",
        ("--owner", " "): "must not be blank",
        ("--reason", "a\nb"): "one line",
        ("--owner", "a", "--reason", "x" * 250): "by 9",
    }
    for options, message in cases.items():
        refused = shell.run("hold", VM, *options)
        assert (refused.code, message in words(refused.err)) == (64, True), refused.err
    assert "unchanged" in shell.run("hold", VM, "--cancel").out
