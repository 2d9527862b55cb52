"""The GitHub action and the pre-commit hook.

The tests run the steps of ``action.yml`` in order and with their conditions, against a fake GitHub API. Only pip is
replaced, because it needs the network.
"""

from __future__ import annotations

import json
import sys
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from tests.cli.command_line import Shell
from tests.deploy.github import ACTION, COMMIT, Api, Runner, serving
from tests.deploy.yaml_files import documents
from tests.harness.preloaded_program import INSTALLED
from tests.harness.source_files import ROOT
from tests.sources.source_setup import Repository, run

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.slow

PYTHON = f"""\
#!/bin/sh
if [ "$1 $2 $3" = "-I -m venv" ]; then
  mkdir -p "$4/bin" && cp "$0" "$4/bin/python"
elif [ "$1 $2 $3" = "-I -m pip" ]; then
  echo "$@" >> "$RUNNER_TEMP/installed"
else
  exec {sys.executable} "$@"
fi
"""
"""A wrapper of Python that records calls of pip instead of running them."""

_PULL_REQUEST = {"GITHUB_BASE_REF": "main", "GITHUB_REF": "refs/pull/7/merge"}
SIMULATED = {"provider": "simulated", "arguments": "--state none"}


@pytest.fixture(name="runner")
def _runner(tmp_path: Path) -> Iterator[Runner]:
    home, work = tmp_path / "runner", tmp_path / "checkout"
    (home / "bin").mkdir(parents=True)
    work.mkdir()
    (home / "bin" / "python3").write_text(PYTHON)
    (home / "bin" / "python3").chmod(0o755)
    other_comments = [
        {"id": 1, "user": {"type": "User"}, "body": "<!-- evenkeel-plan: specs/ -->\nby a person"},
        {"id": 2, "user": {"type": "Bot"}, "body": "<!-- evenkeel-plan: other/ -->\nother specs"},
    ]
    api = Api(other_comments)
    with serving(api) as url:
        runner = Runner(Shell(work), home, url, api)
        runner.event()
        yield runner


def test_install_uses_locked_dependencies(runner: Runner) -> None:
    """Evenkeel is installed from the action's checkout with locked dependencies, and is on the path of later steps."""
    runner.shell.spec()
    assert runner.run_action()["Install"].returncode == 0
    installed = (runner.home / "installed").read_text().splitlines()
    assert [
        line.endswith(f"--require-hashes -r {ROOT / 'requirements.lock'}") for line in installed
    ] == [True, False]
    assert installed[1].endswith(f"--no-deps --no-build-isolation {ROOT}")
    assert (runner.home / "path").read_text() == f"{runner.home}/evenkeel-venv/bin\n"


def test_pull_request_is_not_run_as_code(runner: Runner) -> None:
    """No step imports Python modules from the checkout of the pull request."""
    runner.shell.spec()
    for name in ("venv", "pip", "json", "urllib", "controller"):
        runner.shell.write(f"{name}.py", "raise SystemExit('a module of the pull request was run')")
    ran = replace(runner, program=INSTALLED).run_action(**SIMULATED)
    assert [one.returncode for one in ran.values()] == [0] * 5, ran


def test_valid_specs_pass(runner: Runner) -> None:
    """Valid specs cause no output, and an empty SARIF file that clears earlier results."""
    runner.shell.spec()
    ran = runner.run_action()
    assert list(ran) == ["Set up Python", "Install", "Validate"]
    assert (ran["Validate"].returncode, ran["Validate"].stdout, runner.summary) == (0, "", "")
    assert json.loads(Path(runner.outputs["sarif"]).read_text())["runs"][0]["results"] == []


def test_errors_are_annotated(runner: Runner) -> None:
    """An error becomes an annotation, a SARIF result and text in the summary. No plan is made."""
    path = runner.shell.broken_spec()
    ran = runner.run_action(**SIMULATED, sarif="true")
    assert list(ran) == ["Set up Python", "Install", "Validate", "Upload errors", "Comment"]
    assert ran["Validate"].returncode == 1
    assert ran["Comment"].stdout == "no plan and no earlier comment\n"
    assert ran["Validate"].stdout.startswith(f"::error file={path},line=")
    (result,) = json.loads(Path(runner.outputs["sarif"]).read_text())["runs"][0]["results"]
    place = result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"]
    assert place == path
    assert "    error[EK" in runner.summary


def test_paths_are_not_executed(runner: Runner) -> None:
    """Shell syntax in the input ``paths`` has no effect."""
    runner.shell.spec()
    ran = runner.run_action(paths="specs/ $(touch${IFS}hacked) `id`")
    assert ran["Validate"].returncode == 1
    assert not (runner.shell.folder / "hacked").exists()


def test_plan_is_posted_as_comment(runner: Runner) -> None:
    """The plan is posted as a comment and in the summary. Planned changes do not fail the job."""
    runner.shell.spec()
    ran = runner.run_action(**SIMULATED)
    assert [one.returncode for one in ran.values()] == [0] * 5, ran
    assert runner.outputs["changes"] == "true"
    assert "### Plan: 6 to add" in runner.summary
    assert ran["Comment"].stdout == "created comment\n"
    bodies = [str(one["body"]) for one in runner.api.comments]
    assert [text.splitlines()[1] for text in bodies[:2]] == ["by a person", "other specs"]
    assert bodies[2] == f"{runner.summary}\nCommit {COMMIT}\n"
    assert bodies[2].startswith("<!-- evenkeel-plan: specs/ -->\n")


def test_comment_is_updated(runner: Runner) -> None:
    """The next push updates the same comment and no other."""
    runner.shell.spec()
    assert runner.run_action(**SIMULATED)["Comment"].stdout == "created comment\n"
    runner.shell.spec(replicas=4)
    assert runner.run_action(**SIMULATED)["Comment"].stdout == "updated comment\n"
    assert len(runner.api.comments) == 3
    assert "### Plan: 4 to add" in runner.api.comments[2]["body"]


def test_outdated_plan_is_replaced(runner: Runner) -> None:
    """If the next push has an invalid spec, the comment shows its errors instead of the earlier plan."""
    runner.shell.spec()
    runner.run_action(**SIMULATED)
    (runner.home / "output").unlink()
    runner.shell.broken_spec()
    assert runner.run_action(**SIMULATED)["Comment"].stdout == "updated comment\n"
    text = runner.api.comments[2]["body"]
    assert text.startswith("<!-- evenkeel-plan: specs/ -->\n\n### No plan\n")
    assert "unknown field `replica`" in text
    assert "Plan:" not in text


def test_removed_specs_are_shown(runner: Runner) -> None:
    """The plan names a fleet whose spec is removed. The checkout is a shallow clone of GitHub's merge commit."""
    upstream = Repository(runner.home / "upstream")
    upstream.commit(web=3, db=3)
    upstream.git("checkout", "--quiet", "-b", "tidy")
    (upstream.path / "specs" / "db.yaml").unlink()
    upstream.commit()
    upstream.git("checkout", "--quiet", "main")
    upstream.git("merge", "--quiet", "--no-ff", "tidy", "--message", "merge")
    run(
        "git",
        *("clone", "--quiet", "--depth=1"),
        f"file://{upstream.path}",
        str(runner.shell.folder),
    )
    merge = upstream.git("rev-parse", "HEAD")
    runner.variables.update(_PULL_REQUEST, GITHUB_SHA=merge)
    runner.run_action(**SIMULATED)
    assert runner.outputs["changes"] == "true"
    assert "1 spec removed." in runner.summary
    assert "**db**: its spec has been removed from specs/" in runner.summary


def test_removal_of_the_last_spec_is_shown(runner: Runner) -> None:
    """Without any spec the validation fails, and the comment names the fleet that loses its spec."""
    repository = Repository(runner.shell.folder)
    repository.commit(web=3)
    repository.git("rm", "--quiet", "-r", "specs")
    repository.git("commit", "--quiet", "--message", "tidy")
    runner.variables.update(_PULL_REQUEST)
    ran = runner.run_action(**SIMULATED)
    assert (ran["Validate"].returncode, ran["Comment"].stdout) == (1, "created comment\n")
    text = runner.api.comments[2]["body"]
    assert "**web**: its spec has been removed from specs/" in text
    assert "No changes" not in text


def test_unknown_base_is_reported(runner: Runner) -> None:
    """If the base cannot be read, the plan says that removed specs are not shown."""
    Repository(runner.shell.folder).commit(web=3)
    runner.variables.update(_PULL_REQUEST, GITHUB_SHA="0" * 40)
    ran = runner.run_action(**SIMULATED)["Plan"]
    assert ran.returncode == 0
    assert "Removed specs are not shown" in runner.summary


def test_comment_is_found_among_many(runner: Runner) -> None:
    """The comment is found on the third page of a long discussion."""
    others = [{"id": 5 + at, "user": {"type": "User"}, "body": "+1"} for at in range(200)]
    existing = {"id": 4711, "user": {"type": "Bot"}, "body": "<!-- evenkeel-plan: specs/ -->\nold"}
    runner.api.comments += [*others, existing]
    runner.shell.spec()
    assert runner.run_action(**SIMULATED)["Comment"].stdout == "updated comment\n"
    assert runner.api.calls[-1] == "PATCH /repos/ours/fleets/issues/comments/4711"
    assert len(runner.api.calls) == 4


def test_missing_permission_is_reported(runner: Runner) -> None:
    """If the token cannot write comments, the error names the missing permission."""
    runner.api.forbidden = True
    runner.shell.spec()
    ran = runner.run_action(**SIMULATED)["Comment"]
    assert ran.returncode == 1
    assert "pull-requests: write" in ran.stderr
    assert "Traceback" not in ran.stderr


def test_comment_can_be_disabled(runner: Runner) -> None:
    """With ``comment: false`` the plan is only in the summary."""
    runner.shell.spec()
    ran = runner.run_action(**SIMULATED, comment="false")
    assert list(ran) == ["Set up Python", "Install", "Validate", "Plan"]
    assert (runner.api.calls, "### Plan" in runner.summary) == ([], True)


def test_saved_observation_needs_no_provider(runner: Runner) -> None:
    """The plan can be made from a saved observation."""
    shell = runner.shell
    shell.write("seen.json", shell.run("observe", shell.converged(), "-o", "json").out)
    assert runner.run_action(observed="seen.json")["Plan"].returncode == 0
    assert runner.outputs["changes"] == "false"
    assert "### No changes." in runner.summary


def test_missing_fleet_fails_the_plan(runner: Runner) -> None:
    """If the observation lacks a fleet, the step fails, and the summary has the plan of the others."""
    shell = runner.shell
    shell.write("seen.json", shell.run("observe", shell.converged(), "-o", "json").out)
    shell.spec("db")
    ran = runner.run_action(observed="seen.json")
    assert ran["Plan"].returncode == 1
    assert "changes" not in runner.outputs
    assert "**db** could not be planned" in runner.summary
    assert "**db** could not be planned" in runner.api.comments[2]["body"]


@pytest.mark.parametrize("fork", [True, False])
def test_no_comment_without_permission(runner: Runner, fork: bool) -> None:
    """No comment is posted for a pull request from a fork, or without a pull request."""
    runner.event(fork=fork, none=not fork)
    runner.shell.spec()
    ran = runner.run_action(**SIMULATED)["Comment"]
    assert (ran.returncode, len(runner.api.comments)) == (0, 2)
    assert "only in the job summary" in ran.stdout


def test_largest_plan_fits_a_comment(runner: Runner) -> None:
    """The plan of 40 fleets of 100 VMs has less than 65,536 characters, GitHub's limit for comments."""
    for number in range(40):
        runner.shell.spec(f"fleet-{number:02d}", replicas=100)
    runner.run_action(**SIMULATED)
    text = (runner.home / "evenkeel-plan.md").read_text()
    assert 40_000 < len(text) < 65_536
    assert text.count("<b>fleet-") == 40
    assert "Plan: 4000 to add" in text


def test_runner_with_an_older_python(runner: Runner) -> None:
    """The action installs with the Python that it has set up, and without one says which version the runner lacks."""
    runner.shell.spec()
    own = runner.home / "bin" / "python3"
    set_up = own.rename(runner.home / "python3.15")
    own.write_text("#!/bin/sh\nexit 1\n")
    own.chmod(0o755)
    refused = runner.run_action()["Install"]
    assert refused.returncode == 1
    assert "needs Python 3.15" in refused.stdout
    ran = replace(runner, outputs_of_actions={"python-path": str(set_up)}).run_action()
    assert ran["Install"].returncode == 0


def test_action_uses_existing_scripts() -> None:
    """Each step runs an existing script, and no input is inserted into a command."""
    (action,) = documents(ACTION / "action.yml")
    assert action["runs"]["using"] == "composite"
    runs = [step["run"] for step in action["runs"]["steps"] if "run" in step]
    assert len(runs) == 4
    for line in runs:
        assert "${{" not in line
        (name,) = [word for word in line.replace('"', "").split() if "GITHUB_ACTION_PATH/" in word]
        assert (ACTION / name.rpartition("/")[2]).exists()
    assert all(one["description"] for one in action["inputs"].values())


def test_hook_checks_all_specs(tmp_path: Path) -> None:
    """The hook's command accepts valid specs and fails for invalid ones."""
    (hooks,) = compose((ROOT / ".pre-commit-hooks.yaml").read_text()).documents
    assert hooks.root is not None
    found: Any = to_python(hooks.root)
    (hook,) = found
    assert (hook["language"], hook["pass_filenames"]) == ("python", False)
    shell = Shell(tmp_path)
    shell.spec()
    program, *args = str(hook["entry"]).split() + list(hook["args"])
    assert program == "evenkeel"
    assert shell.run(*args).code == 0
    shell.broken_spec()
    assert shell.run(*args).code == 1
