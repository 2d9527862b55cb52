"""The commands ``audit verify``, ``audit show`` and ``reconcile --audit``."""

from __future__ import annotations

import getpass
from typing import Any

import pytest

from controller.engine.audit.trail import Trail, Writer
from controller.engine.setup.leases import this_process
from controller.engine.system.state_directory import locked_directory
from tests.cli.command_line import Shell
from tests.harness.builders import NOW
from tests.sources.source_setup import Repository

pytestmark = pytest.mark.slow

TRAIL = "state/audit.jsonl"


def a_fleet_with_trail(shell: Shell) -> str:
    """Create a fleet of three VMs with an audit trail, and return stderr."""
    shell.spec("web", replicas=3)
    ran = shell.run("reconcile", "specs/web.yaml", "--audit", TRAIL)
    assert ran.code == 0, ran.err
    return ran.err


def test_changes_are_recorded(shell: Shell) -> None:
    """The trail of a pass is intact and has each change with its reason; stderr has its last hash."""
    messages = a_fleet_with_trail(shell)
    anchor = messages.rpartition(f"audit trail {TRAIL}, head ")[2].strip()
    ran = shell.run("audit", "verify", TRAIL, "--head", anchor)
    assert (ran.code, ran.out.splitlines()[1]) == (0, f"head {anchor}")
    assert ran.out.startswith("intact: ")
    shown = shell.run("audit", "show", TRAIL, "--fleet", "web", "--instance", "web-000002")
    assert shown.code == 0
    assert "create web-000002  accepted" in shown.out
    assert "ScaleOut: no zone has fewer VMs than zone" in shown.out
    assert "web-000001" not in shown.out
    assert "by " in shown.out
    none = shell.run("audit", "show", TRAIL, "--fleet", "db", "-o", "json")
    assert none.document["changes"] == []


def test_author_and_commit_are_recorded(shell: Shell) -> None:
    """A record names the person behind sudo and the git commit of the specs, and says if they were edited since."""
    repository = Repository(shell.folder)
    shell.spec("web", replicas=1)
    commit = repository.commit()
    as_ana = {"SUDO_USER": "ana.lopez", "EVENKEEL_AUDIT": TRAIL}
    shell.run("reconcile", "specs/web.yaml", env=as_ana)
    shell.spec("web", replicas=2)
    shell.run("reconcile", "specs/web.yaml", env=as_ana)
    changes = recorded_changes(shell, TRAIL)
    assert all(one["actor"].startswith("ana.lopez as ") for one in changes)
    revisions = [one["revision"] for one in changes if one["call"] == "create"]
    assert revisions == [f"git:{commit}", f"git:{commit} with changes"]


@pytest.mark.slow
@pytest.mark.parametrize("way", ["--approve", "saved plan", "spec"])
def test_approval_is_recorded(shell: Shell, way: str) -> None:
    """A deletion that needed an approval is recorded with the token, how it was given and by whom."""
    shell.converged(replicas=20)
    spec = shell.spec("web", replicas=2)
    token = shell.run("describe", "web", "-o", "jsonpath={.plan.approval.token}").out.strip()
    options = ["--approve", token]
    if way == "saved plan":
        shell.run("reconcile", spec, "--dry-run", "--out", "plan.json", *options)
        options = ["--apply", "plan.json"]
    elif way == "spec":
        text = (shell.folder / spec).read_text()
        annotated = f'metadata:\n  annotations: {{evenkeel/approve: "{token}"}}'
        shell.write(spec, text.replace("metadata:", annotated))
        options = []
    assert shell.run("reconcile", spec, *options, "--audit", TRAIL).code == 0
    deletions = [one for one in recorded_changes(shell, TRAIL) if one["call"] == "delete"]
    approval = deletions[0]["approval"]
    assert approval["token"] == token
    assert approval["from"].startswith(way)
    assert "18 of 20 VMs would be deleted" in approval["why"]
    assert (getpass.getuser() in approval.get("by", "")) == (way != "spec")
    assert f"approval from {way}" in " ".join(shell.run("audit", "show", TRAIL).out.split())


def test_changes_beside_a_daemon_are_recorded(shell: Shell) -> None:
    """Changes by hand with the state directory of a daemon are recorded in the daemon's trail."""
    trail = Trail(shell.folder / ".evenkeel/audit.jsonl", Writer("evenkeel run"), lambda: NOW)
    trail.open()
    assert shell.run("reconcile", shell.spec("web", replicas=2)).code == 0
    changes = recorded_changes(shell, ".evenkeel/audit.jsonl")
    assert [one["call"] for one in changes].count("create") == 2
    assert trail.problem() == ""
    trail.close()


@pytest.mark.slow
@pytest.mark.parametrize("audit", [None, "elsewhere/audit.jsonl"])
def test_trail_of_a_daemon_is_found(shell: Shell, audit: str | None) -> None:
    """Changes by hand start a new trail where the daemon writes it, also after its files were moved away."""
    elsewhere = shell.folder / audit if audit else None
    with locked_directory(shell.folder / ".evenkeel", this_process("run"), audit=elsewhere):
        assert shell.run("reconcile", shell.spec("web", replicas=2)).code == 0
    changes = recorded_changes(shell, audit or ".evenkeel/audit.jsonl")
    assert [one["call"] for one in changes].count("create") == 2


def recorded_changes(shell: Shell, trail: str) -> list[dict[str, Any]]:
    """The changes in a trail."""
    return list(shell.run("audit", "show", trail, "-o", "json").document["changes"])


def test_dry_run_writes_no_trail(shell: Shell) -> None:
    """A dry run, or a pass without --audit, writes no trail."""
    shell.spec("web", replicas=3)
    shell.run("reconcile", "specs/web.yaml", "--dry-run", env={"EVENKEEL_AUDIT": TRAIL})
    shell.run("reconcile", "specs/web.yaml")
    assert not (shell.folder / "state").exists()


def test_all_modes_are_recorded(shell: Shell) -> None:
    """``--until-converged`` and ``--apply`` record their changes as single passes do."""
    shell.spec("web", replicas=2)
    env = {"EVENKEEL_AUDIT": TRAIL}
    assert shell.run("reconcile", "specs/web.yaml", "--until-converged", env=env).code == 0
    shell.spec("web", replicas=3)
    shell.run("reconcile", "specs/web.yaml", "--dry-run", "--out", "plan.json")
    assert shell.run("reconcile", "specs/web.yaml", "--apply", "plan.json", env=env).code == 0
    changes = shell.run("audit", "show", TRAIL, "-o", "json").document["changes"]
    assert [one["call"] for one in changes].count("create") == 3
    assert {one["result"]["outcome"] for one in changes} == {"accepted"}


def test_tampering_is_detected(shell: Shell) -> None:
    """A modified trail fails verification, and the fleet is not changed until that is resolved."""
    a_fleet_with_trail(shell)
    file = shell.folder / TRAIL
    file.write_bytes(file.read_bytes().replace(b"web-000002", b"web-000009", 1))
    ran = shell.run("audit", "verify", TRAIL)
    assert (ran.code, ran.out.splitlines()[0][:20]) == (1, "MODIFIED OR DAMAGED:")
    assert "was modified: its hash does not match" in ran.out
    found = shell.run("audit", "verify", TRAIL, "-o", "json").document
    assert (found["whole"], len(found["breaks"])) == (False, 1)
    assert shell.run("audit", "show", TRAIL).code == 1
    shell.spec("web", replicas=5)
    refused = shell.run("reconcile", "specs/web.yaml", "--audit", TRAIL)
    assert refused.code == 1
    assert "No changes are made until" in " ".join(refused.err.split())
    plan = shell.run("reconcile", "specs/web.yaml", "--dry-run", "-o", "json").document
    assert plan["summary"]["create"] == 2


def test_invalid_usage(shell: Shell) -> None:
    """A missing trail and an invalid anchor are reported."""
    absent = shell.run("audit", "verify", "nothing.jsonl")
    assert (absent.code, "nothing.jsonl cannot be read: No such file" in absent.err) == (1, True)
    assert shell.run("audit", "verify", TRAIL, "--head", "41").code == 64
    shell.write("state", "a file in the way")
    shell.spec("web", replicas=1)
    ran = shell.run("reconcile", "specs/web.yaml", "--audit", TRAIL)
    assert ran.code == 1
    assert "cannot be written (File exists)" in " ".join(ran.err.split())
