"""``evenkeel replace``: requests that instances are replaced, and the passes that do it."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.running_fleet import words

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def _names(shell: Shell) -> list[str]:
    found = shell.run("get", "instances", "web", "-o", "name")
    return [line.removeprefix("instance/") for line in found.out.split()]


def test_new_vm_takes_the_place(shell: Shell) -> None:
    """The request is recorded with its reason, and the next passes create a VM and delete the old one."""
    path = shell.converged(replicas=3)
    asked = shell.run("replace", "web/web-000002", "--reason", "slow disks", "--audit", "a.log")
    assert asked.code == 0
    assert asked.out.startswith("Requested to replace 1 VM: web/web-000002\n")
    assert len(_names(shell)) == 3
    intent = json.loads((shell.folder / "a.log").read_text(encoding="utf-8").splitlines()[1])
    assert intent["actor"].endswith("evenkeel replace")
    assert intent["because"][0]["why"] == "requests to replace web-000002: slow disks"
    ended = shell.run("reconcile", path, "--until-converged")
    assert ended.code == 0
    assert " 3/3 " in ended.err
    assert _names(shell) == ["web-000001", "web-000003", "web-000004"]


def test_dry_run_shows_the_plan(shell: Shell) -> None:
    """With --dry-run, the creation and the deletion are shown, and nothing is requested."""
    path = shell.converged(replicas=3)
    planned = shell.run("replace", "web/web-000002", "--dry-run")
    assert "Plan: 1 to add, 0 to change, 1 to destroy." in planned.out
    assert "replaces web-000002" in planned.out
    after = shell.run("reconcile", path, "--dry-run", "--detailed-exitcode")
    assert after.code == 0


def test_explain_does_not_deny_a_replacement(shell: Shell) -> None:
    """While a VM waits to be replaced, ``explain`` does not say that no changes are planned."""
    shell.converged(replicas=3)
    assert "No changes planned." in shell.run("explain", "web").out
    shell.run("replace", "web/web-000002")
    assert "No changes in this pass." in shell.run("explain", "web").out


def test_request_is_withdrawn(shell: Shell) -> None:
    """With --cancel, the VM is kept."""
    path = shell.converged(replicas=3)
    shell.run("replace", "web/web-000002")
    assert shell.run("reconcile", path, "--dry-run", "--detailed-exitcode").code == 2
    assert shell.run("replace", "web/web-000002", "--cancel").out == "Kept: web/web-000002\n"
    assert shell.run("reconcile", path, "--dry-run", "--detailed-exitcode").code == 0


def test_unknown_names_change_nothing(shell: Shell) -> None:
    """If one of several names is wrong, none is replaced."""
    path = shell.converged(replicas=3)
    refused = shell.run("replace", "web/web-000002", "web/web-000099")
    assert refused.code == 1
    assert "fleet web has no VM web-000099" in refused.err
    assert shell.run("replace", "web").code == 64
    assert shell.run("replace", "shop/web-000001").code == 1
    assert shell.run("reconcile", path, "--dry-run", "--detailed-exitcode").code == 0


def test_data_disks_need_consent(shell: Shell) -> None:
    """A VM whose data disks are deleted with it is replaced only with --delete-data-disks."""
    path = shell.spec(replicas=3)
    disks = "dataDisks: [{lun: 0, sizeGiB: 64, storageAccountType: Premium_LRS}]"
    file = shell.folder / path
    text = file.read_text(encoding="utf-8")
    file.write_text(text.replace("    osDisk:", f"    {disks}\n    osDisk:"), encoding="utf-8")
    assert shell.run("reconcile", path, "--until-converged").code == 0
    refused = shell.run("replace", "web/web-000002")
    assert refused.code == 1
    assert "its data disks would be deleted with it" in " ".join(refused.err.split())
    assert "--delete-data-disks" in refused.err
    assert shell.run("replace", "web/web-000002", "--delete-data-disks").code == 0


def test_request_waits_for_a_deletion(shell: Shell) -> None:
    """The tag is written after a batch deletion, because a change of the scale set could stop it."""
    path = shell.converged(replicas=3)
    file = shell.folder / path
    text = file.read_text(encoding="utf-8").replace("replicas: 3", "replicas: 2")
    file.write_text(text, encoding="utf-8")
    assert shell.run("reconcile", path).code == 0
    assert len(_names(shell)) == 3
    remaining = shell.run("get", "instances", "web", "-o", "json").document["items"]
    kept = next(one["name"] for one in remaining if one["state"] == "Running")
    asked = shell.run("replace", f"web/{kept}")
    assert asked.code == 0
    assert "waiting for the deletion of web-" in asked.err
    assert len(_names(shell)) == 2


def test_requests_must_fit_the_tag(shell: Shell) -> None:
    """If the tags of the spec leave the disruption records one tag, more requests than it has room for are refused as a whole."""
    path = shell.spec(replicas=60)
    tags = ", ".join(f"t{number}: x" for number in range(36))
    shell.write(path, (shell.folder / path).read_text(encoding="utf-8") + f"  tags: {{{tags}}}\n")
    assert shell.run("reconcile", path, "--until-converged").code == 0
    names = [f"web/web-{serial:06d}" for serial in range(1, 61)]
    assert "the tag evenkeel-leaving is full" in words(shell.run("replace", *names).err)
    assert shell.run("replace", *names[:50]).code == 0
    assert len(shell.run("rollout", "status", "web", "-o", "json").document["instances"]) == 50
