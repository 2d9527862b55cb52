"""``diff``, ``apply``, ``pause``, ``resume``, ``approve`` and ``release``."""

from __future__ import annotations

import shlex
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any

import pytest

from controller.engine.setup.leases import this_process
from controller.engine.system.state_directory import locked_directory
from tests.cli.commands.running_fleet import RunningFleet
from tests.harness.thorough import one_in

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow
WEB = "specs/web.yaml"


def text(shell: Shell, file: str = WEB) -> str:
    return (shell.folder / file).read_bytes().decode()


def changes(shell: Shell) -> list[dict[str, Any]]:
    ran = shell.run("audit", "show", ".evenkeel/audit.jsonl", "-o", "json")
    return list(ran.document["changes"])


def count(shell: Shell) -> int:
    return len(shell.run("get", "instances", "-o", "json").document["items"])


def scaled(shell: Shell, replicas: int) -> str:
    return shell.write("new.yaml", text(shell).replace("replicas: 1", f"replicas: {replicas}"))


def daemon(shell: Shell, specs: str = "specs") -> AbstractContextManager[object]:
    """Lock the state directory as a daemon with these specs does."""
    state, root = shell.folder / ".evenkeel", str(shell.folder / specs)
    return locked_directory(state, this_process("run"), specs=[root])


def test_pause_and_resume_restore_the_file(shell: Shell) -> None:
    """A paused fleet gets no VMs; after the resume the file is as before, and the trail has both with the reason."""
    before = text(shell, shell.spec(replicas=1))
    assert "+  suspend: true" in shell.run("pause", "web", "--dry-run").out
    assert (text(shell), (shell.folder / ".evenkeel/audit.jsonl").exists()) == (before, False)
    assert shell.run("pause", "web", "--reason", "outage").code == 0
    assert "is unchanged" in shell.run("pause", "web").out
    shell.run("reconcile", "specs")
    assert count(shell) == 0
    assert ": outage" in shell.run("describe", "web").out.partition("the fleet is paused by ")[2]
    assert "Plan: 1 to add" in shell.run("resume", "web").out
    assert text(shell) == before
    assert [(one["because"][0]["why"], one["result"]["outcome"]) for one in changes(shell)] == [
        ("pauses the fleet: outage", "accepted"),
        ("resumes the fleet", "accepted"),
    ]


def test_pause_needs_no_provider(shell: Shell) -> None:
    """A fleet is paused although its region cannot be read, and in a git checkout the command asks for a commit."""
    shell.spec()
    shell.write("damaged.json", "{")
    (shell.folder / ".git").mkdir()
    ran = shell.run("pause", "web", "--state", "damaged.json")
    assert (ran.code, text(shell).endswith("suspend: true\n")) == (0, True)
    assert "still has to be committed" in ran.out


def test_edits_that_are_refused(shell: Shell) -> None:
    """Nothing is written without a record, over a list of suspensions, to a read-only file, or beside the daemon's specs."""
    before = text(shell, shell.spec())
    assert shell.run("pause", "web", "--audit", "specs").code == 1
    with daemon(shell, "other"):
        assert f"--specs {shell.folder}/other" in " ".join(shell.run("pause", "web").err.split())
    (shell.folder / WEB).chmod(0o444)
    refused = shell.run("pause", "web").err
    assert "is read-only" in refused
    assert "+  suspend: true" in refused
    assert text(shell) == before
    (shell.folder / WEB).chmod(0o644)
    listed = "  suspend: [{process: delete, owner: a, reason: b, until: 2099-01-01}]\n"
    shell.write(WEB, before + listed)
    for command in ("pause", "resume"):
        assert "single processes" in " ".join(shell.run(command, "web").err.split())
    assert text(shell) == before + listed


def test_approve_names_what_it_approves(shell: Shell) -> None:
    """Without a terminal a large deletion is approved only by its own token, which goes into the spec."""
    shell.converged(replicas=12)
    assert "waits for approval" in shell.run("approve", "web").err
    shell.spec(replicas=1)
    asked = shell.run("approve", "web")
    token = asked.err.split()[-1]
    assert (asked.code, "11 to destroy" in asked.out) == (1, True)
    shell.spec(replicas=0)
    refusal = " ".join(shell.run("approve", "web", token).err.split())
    assert "does not match the pending approval of fleet web" in refusal
    shell.spec(replicas=1)
    assert shell.run("approve", "web", token, "--reason", "the sale is over").code == 0
    shell.run("reconcile", "specs", "--until-converged")
    assert count(shell) == 1
    deletion = next(one for one in changes(shell) if one["call"] == "delete")
    assert (deletion["approval"]["token"], deletion["approval"]["from"]) == (token, "spec")


def test_diff_then_apply(shell: Shell) -> None:
    """The command diff has kubectl's exit codes, and apply changes both the spec in use and the VMs."""
    shell.converged(replicas=1)
    new = scaled(shell, 2)
    assert shell.run("diff").code == 0
    shown = shell.run("diff", "-f", new)
    assert (shown.code, "+  replicas: 2" in shown.out, "1 to add" in shown.out) == (1, True, True)
    assert shell.run("apply", "-f", new, "--dry-run").out == shown.out
    assert (count(shell), "replicas: 1" in text(shell)) == (1, True)
    ran = shell.run("apply", "-f", new, "--until-converged", "--reason", "sale")
    assert ran.out.startswith(f"fleet/web: {WEB} configured\n")
    assert (text(shell), count(shell), shell.run("diff", "-f", new).code) == (
        text(shell, new),
        2,
        0,
    )
    assert changes(shell)[0]["because"][0]["why"] == "applies new.yaml: sale"
    invalid = shell.write("new.yaml", text(shell).replace("replicas:", "replica:"))
    assert [shell.run(one, "-f", invalid).code for one in ("diff", "apply")] == [65, 1]
    assert "replicas: 2" in text(shell)


def test_apply_leaves_vms_to_the_daemon(shell: Shell) -> None:
    """Beside a daemon, apply writes the spec and creates no VM itself."""
    shell.converged(replicas=1)
    with daemon(shell):
        ran = shell.run("apply", "-f", scaled(shell, 2))
    assert "The daemon reads this file" in ran.out
    assert ("replicas: 2" in text(shell), count(shell)) == (True, 1)


def test_apply_replaces_single_documents(shell: Shell) -> None:
    """Of a file with CRLF and several fleets only the given ones change, a pause stays, and a new fleet gets a file."""
    api, db, web, new = (
        text(shell, shell.spec(one, replicas=0)) for one in ("api", "db", "web", "new")
    )
    for name in ("api", "db", "new"):
        (shell.folder / f"specs/{name}.yaml").unlink()
    paused = "  suspend: true\n"
    (shell.folder / WEB).write_text(f"{api}---\n{db}{paused}---\n{web}", newline="\r\n")
    api, db = f"# one\n# two\n{api}", db.replace("replicas: 0", "replicas: 3")
    ran = shell.run("apply", "-f", shell.write("all.yaml", f"{api}---\n{new}---\n{db}"))
    assert text(shell) == f"{api}---\n{db}{paused}---\n{web}".replace("\n", "\r\n")
    assert text(shell, "specs/new.yaml") == new
    assert "db stays paused" in ran.out


def test_apply_refuses_doubtful_specs(shell: Shell) -> None:
    """A spec that names another scale set, or first-boot data that the specs in use lack, is not applied."""
    before = text(shell, shell.spec(replicas=1))
    shell.write("boot.sh", "#!/bin/sh\n")
    shell.write("specs/boot.sh", "#!/bin/bash\n")
    cases = {
        before.replace("web-rg", "wbe-rg"): "has another scale set",
        f"{before}    userData: {{file: boot.sh}}\n": "first-boot files of fleet web differ",
    }
    for spec, words in cases.items():
        assert words in shell.run("apply", "-f", shell.write("new.yaml", spec)).err
    assert text(shell) == before


def test_apply_without_a_directory_of_specs(shell: Shell) -> None:
    """In a folder without specs, the file is used as it is, and the reason is recorded."""
    (shell.folder / shell.spec(replicas=1)).rename(shell.folder / "web.yaml")
    (shell.folder / "specs").rmdir()
    assert shell.run("apply", "-f", "web.yaml", "--reason", "first").code == 0
    assert [one["call"] for one in changes(shell)].count("create") == 1
    assert changes(shell)[0]["because"][0]["why"] == "applies web.yaml: first"
    assert not (shell.folder / "specs").exists()


def test_release_removes_a_hold(shell: Shell) -> None:
    """The hold of another owner is released only with --force, and both commands are recorded."""
    shell.converged(replicas=1)
    vm = "web/web-000001"
    shell.run("hold", vm, "--owner", "ana")
    assert "held by ana" in shell.run("release", vm).err
    assert "would be released" in shell.run("release", vm, "--force", "--dry-run").out
    assert (
        shell.run("release", vm, "--force", "--reason", "done").out == f"release {vm}: released\n"
    )
    assert [one["request"]["tags"]["evenkeel-hold"] for one in changes(shell)] == [
        "owner=ana",
        None,
    ]


@pytest.mark.parametrize("more", one_in(2, [(), ("--until-converged",)]))
def test_deletions_of_other_fleets_count(shell: Shell, more: tuple[str, ...]) -> None:
    """The second of two fleets that lose six VMs each waits, and its approval outlasts the next apply."""
    for name in ("api", "web"):
        spec = text(shell, shell.spec(name, replicas=6))
        shell.write(f"{name}.yaml", spec.replace("replicas: 6", "replicas: 0"))
    shell.run("reconcile", "specs", "--until-converged")
    shell.run("apply", "-f", "api.yaml", "--until-converged")
    token = shell.run("apply", "-f", "web.yaml", *more).out.split()[-1]
    assert count(shell) == 6
    assert shell.run("approve", "web").err.split()[-1] == token
    shell.run("approve", "web", token)
    assert shell.run("apply", "-f", "web.yaml", "--until-converged").code == 0
    assert count(shell) == 0


def test_approval_of_a_given_file(shell: Shell) -> None:
    """The command that apply suggests for an approval finds the given file."""
    shell.converged(replicas=11)
    (shell.folder / shell.spec(replicas=0)).rename(shell.folder / "web.yaml")
    (shell.folder / "specs").rmdir()
    command = shell.run("apply", "-f", "web.yaml").out.splitlines()[-1]
    assert shell.run(*shlex.split(command)[1:]).code == 0
    assert "evenkeel/approve" in text(shell, "web.yaml")


def test_apply_loses_no_spec(shell: Shell) -> None:
    """No other fleet is overwritten, no fleet gets a second spec, and no pause ends, whatever the specs in use are."""
    db, web = (text(shell, shell.spec(one, replicas=1)) for one in ("db", "web"))
    (shell.folder / "specs/db.yaml").unlink()
    (shell.folder / WEB).unlink()
    paused, every = "  suspend: true\n", "specs/all.yaml"
    copied = web.replace("name: web", "name: api").replace("web-rg", "web-rg\n    scaleSet: web")
    for in_use, file, given, words in (
        (web, "new.yaml", copied, "belongs to the fleet web"),
        (web + db, "new.yaml", web, "several fleets"),
        (f"[{web}", "new.yaml", web, "may be the spec of fleet web"),
        (web + paused, "new.yaml", f"{web}  suspend: []\n", "is paused"),
        (web, "specs/copy.yaml", web, "several specs"),
    ):
        shell.write(every, in_use)
        assert words in " ".join(shell.run("apply", "-f", shell.write(file, given)).err.split())
        (shell.folder / file).unlink()
        assert [one.read_text() for one in (shell.folder / "specs").iterdir()] == [in_use]
    shell.write(every, f"{web}{paused}  mistake: 1\n")
    shell.run("apply", "-f", shell.write("specs/web.yaml.new", web))
    assert (text(shell, every), count(shell)) == (web + paused, 0)
    assert shell.run("diff").code == 1


def test_pause_in_a_tag_is_resumed(shell: Shell) -> None:
    """Commands say that a tag pauses the fleet, and resume removes it also if the spec suspends single processes."""
    listed = 'suspend: [{process: Repair, owner: bob, reason: test, until: "2099-01-01T00:00:00Z"}]'
    fleet = RunningFleet.create(shell, listed)
    fleet.change_tags(lambda found: found | {"evenkeel-pause": "pause;oana"})
    assert "matches its spec" not in shell.run("reconcile", "specs", "--until-converged").err
    assert "While the fleet is paused" in shell.run("scale", "web", "--replicas", "4").out
    assert shell.run("resume", "web").out.startswith("resume web: recorded")
    assert "is not paused" in shell.run("resume", "web").err


@pytest.mark.parametrize("in_spec", [False, True])
def test_resume_after_lost_tags(shell: Shell, *, in_spec: bool) -> None:
    """If the scale set has lost its tags, and only then, resume says that a daemon may pause the fleet again."""
    fleet = RunningFleet.create(shell)
    assert "pauses the fleet again" not in str(shell.run("resume", "web", "-o", "json").document)
    if in_spec:
        shell.run("pause", "web")
    fleet.change_tags(lambda _: {"cost-center": "7"})
    said = shell.run("resume", "web", "-o", "json").document
    assert (said["changed"], "pauses the fleet again" in said["notes"][-1]) == (in_spec, True)
