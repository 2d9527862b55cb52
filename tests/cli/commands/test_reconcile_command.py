"""``evenkeel reconcile``: plans, passes, saved plans and approvals, with their exit codes."""

from __future__ import annotations

import fcntl
import json
from typing import TYPE_CHECKING

import pytest

from tests.cli.golden_transcripts import check_transcript, longest_line

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

_FIRST_LINE = "evenkeel: simulated region kept in .evenkeel/region.json (no --provider given)"


_NETWORK = "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups"
_GROUP = f"{_NETWORK}/web-rg"
_SUBNET = f"{_NETWORK}/net/providers/Microsoft.Network/virtualNetworks/v/subnets/s"


def _outage(error: str) -> str:
    return f"{{failures: [{{call: observe, error: {error}, times: 1000, retryAfter: 900}}]}}"


def test_plan_of_new_fleet(shell: Shell) -> None:
    """The plan of a new fleet has the scale set and each VM with its reason; stderr has the provider."""
    ran = shell.run("reconcile", shell.spec(), "--dry-run")
    assert (ran.code, ran.err) == (0, f"{_FIRST_LINE}\n")
    check_transcript("reconcile-dry-run", ran.out)
    assert longest_line(ran.out) <= 80


def test_subnet_without_outbound_access(shell: Shell) -> None:
    """If the subnet has no outbound access, the plan explains that and nothing is created."""
    path = shell.spec()
    ways = f"strict: true, resources: [{_GROUP}], subnets: [{{id: {_SUBNET}, natGateway: false}}]"
    words = ("reconcile", path, "--state", "none", "--scenario", shell.scenario(f"{{{ways}}}"))
    ran = shell.run(*words, "--dry-run", "--detailed-exitcode")
    assert ran.code == 3
    check_transcript("reconcile-no-way-out", ran.out)
    assert shell.run(*words, "--detailed-exitcode").code == 3


@pytest.mark.slow
def test_orphaned_resources(shell: Shell) -> None:
    """Orphaned resources are in the plan and the events, and are marked before they are deleted."""
    scenario = shell.scenario("{deletions: [{times: 1}]}")
    words = ("--state", "r.json", "--scenario", scenario)
    assert shell.run("reconcile", shell.spec(), "--until-converged", *words).code == 0
    # The process that deletes a VM also marks what the VM leaves behind.
    path = shell.spec(replicas=5)
    assert shell.run("reconcile", path, "--until-converged", *words).code == 0
    planned = shell.run("reconcile", path, "--dry-run", *words)
    assert "Note: web-000003-nic, web-000003_OsDisk_1_" in planned.out
    assert "left behind by deleted VMs" in " ".join(planned.out.split())
    events = shell.run("get", "events", "--specs", path, *words).out
    assert "the VM of this networkInterface no longer exists" in events
    shell.write("seen.json", shell.run("observe", path, "-o", "json", *words).out)
    again = shell.run("reconcile", path, "--dry-run", "--observed", "seen.json")
    assert "Note: web-000003-nic, web-000003_OsDisk_1_" in again.out


def test_dry_run_writes_nothing(shell: Shell) -> None:
    """A dry run writes no state file, and a second one gives the same plan."""
    path = shell.spec()
    plans = [shell.run("reconcile", path, "--dry-run", "-o", "json").out for _ in range(2)]
    assert plans[0] == plans[1]
    assert not (shell.folder / ".evenkeel/region.json").exists()


def test_memory_only(shell: Shell) -> None:
    """With --state none, no directory is created."""
    ran = shell.run("reconcile", shell.spec(), "--state", "none")
    assert ran.code == 0
    assert ran.err.startswith("evenkeel: simulated region in memory only")
    assert not (shell.folder / ".evenkeel").exists()


@pytest.mark.parametrize(
    ("form", "beginning"),
    [
        ("json", "{\n"),
        ("yaml", "formatVersion: '1.0'\n"),
        ("markdown", "<!-- evenkeel-plan: specs/web.yaml -->\n\n### Plan: 6 to add"),
    ],
)
def test_other_formats(shell: Shell, form: str, beginning: str) -> None:
    """The plan can be printed as JSON, YAML and Markdown."""
    out = shell.run("reconcile", shell.spec(), "--dry-run", "-o", form).out
    assert out.startswith(beginning)


def test_plan_document_counts(shell: Shell) -> None:
    """The summary of the plan document has the number of changes."""
    plan = shell.run("reconcile", shell.spec(), "--dry-run", "-o", "json").document
    assert plan["errored"] is False
    assert plan["summary"] == {
        "create": 6,
        "delete": 0,
        "replace": 0,
        "change": 0,
        "unchanged": 0,
        "blocked": 0,
    }


def test_single_pass(shell: Shell) -> None:
    """One pass starts the planned changes and does not wait for them."""
    ran = shell.run("reconcile", shell.spec())
    assert ran.code == 0
    assert "web: accepted: 1 scale set, 6 creations\n" in ran.out
    again = shell.run("reconcile", "specs/web.yaml")
    assert "accepted" not in again.out
    assert "Nothing planned. Earlier changes are still in progress." in again.out


def test_outcomes_in_json(shell: Shell) -> None:
    """After a pass, the JSON document has the outcome of each change."""
    done = shell.run("reconcile", shell.spec(), "-o", "json").document
    verbs = [outcome["verb"] for outcome in done["outcomes"]["web"] if outcome["accepted"]]
    assert verbs.count("create") == 6


def test_until_converged(shell: Shell) -> None:
    """Progress is printed on stderr and the final state on stdout."""
    ran = shell.run("reconcile", shell.spec(), "--until-converged")
    assert ran.code == 0
    check_transcript("until-converged-out", ran.out)
    check_transcript("until-converged-err", ran.err)


def test_converged_fleet_has_no_changes(shell: Shell) -> None:
    """The plan of a converged fleet is empty, and the exit code is 0 with --detailed-exitcode too."""
    path = shell.converged()
    ran = shell.run("reconcile", path, "--dry-run", "--detailed-exitcode")
    assert ran.code == 0
    assert "No changes. The fleet matches its spec." in ran.out


@pytest.mark.parametrize(
    ("words", "code"),
    [((), 0), (("--detailed-exitcode",), 2)],
)
def test_pending_changes(shell: Shell, words: tuple[str, ...], code: int) -> None:
    """Pending changes exit with code 2, but only with --detailed-exitcode."""
    assert shell.run("reconcile", shell.spec(), "--dry-run", *words).code == code


def test_blocked_changes(shell: Shell) -> None:
    """Changes that a lock blocks exit with code 3, and the plan shows the lock."""
    shell.converged()
    scope = "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg"
    seen = shell.run("observe", "specs", "-o", "json").document
    seen["fleets"]["web"]["locks"] = [{"level": "CanNotDelete", "scope": scope}]
    shell.write("seen.json", json.dumps(seen))
    path = shell.spec(replicas=3)
    ran = shell.run(
        "reconcile", path, "--dry-run", "--observed", "seen.json", "--detailed-exitcode"
    )
    assert ran.code == 3
    check_transcript("reconcile-blocked", ran.out)


def test_invalid_spec_among_others(shell: Shell) -> None:
    """An invalid spec is reported, the other fleet is created, and the exit code is 1."""
    shell.broken_spec("db")
    shell.spec("web")
    ran = shell.run("reconcile", "specs", "--until-converged")
    assert ran.code == 1
    assert "error[EK0201]: unknown field `replica`" in ran.err
    assert "1 spec is invalid; its fleet is not changed" in ran.err
    assert "6/6" in ran.err
    assert "! its spec is invalid (specs/db.yaml:1)" in ran.out
    assert "Converged, except for db (" in ran.out


def test_only_spec_is_invalid(shell: Shell) -> None:
    """Without any valid spec, nothing converged."""
    shell.broken_spec("db")
    ran = shell.run("reconcile", "specs", "--until-converged")
    assert ran.code == 1
    assert "No fleet was reconciled (" in ran.out
    assert "Converged" not in ran.out


def test_invalid_spec_in_the_document(shell: Shell) -> None:
    """If a spec is invalid, the plan document has ``errored`` true."""
    shell.broken_spec("db")
    plan = shell.run("reconcile", "specs", "--dry-run", "-o", "json").document
    assert plan["errored"] is True
    assert plan["errors"] == [{"fleet": "db", "error": "its spec is invalid (specs/db.yaml:1)"}]


def test_missing_path_is_an_error(shell: Shell) -> None:
    """A path that does not exist is an error, and not an empty plan."""
    ran = shell.run("reconcile", "nowhere", "--dry-run", "-o", "json")
    assert ran.code == 1
    assert ran.document["errored"] is True


def test_plan_from_observation(shell: Shell) -> None:
    """The plan from a saved observation equals the plan from the provider."""
    path = shell.converged()
    shell.write("seen.json", shell.run("observe", path, "-o", "json").out)
    shell.spec(replicas=9)
    live = shell.run("reconcile", path, "--dry-run", "-o", "json")
    saved = shell.run("reconcile", path, "--dry-run", "-o", "json", "--observed", "seen.json")
    assert saved.err == "evenkeel: planning from seen.json without a provider\n"
    assert saved.document == live.document


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (None, "cannot be read: No such file or directory"),
        ("{", "invalid JSON"),
        ('{"formatVersion": "9.0", "observedAt": "2026-11-21T12:00:00Z", "fleets": {}}', "9.0"),
    ],
)
def test_invalid_observation(shell: Shell, content: str | None, said: str) -> None:
    """An observation that cannot be used is an error."""
    if content is not None:
        shell.write("seen.json", content)
    ran = shell.run("reconcile", shell.spec(), "--dry-run", "--observed", "seen.json")
    assert (ran.code, ran.out) == (1, "")
    assert said in ran.err


def test_fleet_missing_in_the_observation(shell: Shell) -> None:
    """A fleet that is missing in the observation is an error; the others are planned."""
    paths = [shell.spec("web"), shell.spec("db")]
    seen = shell.run("observe", paths[0], "-o", "json")
    shell.write("seen.json", seen.out)
    ran = shell.run("reconcile", *paths, "--dry-run", "-o", "json", "--observed", "seen.json")
    assert (ran.code, ran.document["errored"]) == (1, True)
    assert [one["fleet"] for one in ran.document["fleets"]] == ["web"]
    assert "fleet db is missing in the observation" in ran.err


def test_apply_saved_plan(shell: Shell) -> None:
    """A saved plan is applied if nothing has changed."""
    path = shell.spec()
    shell.run("reconcile", path, "--dry-run", "--out", "plan.json")
    ran = shell.run("reconcile", path, "--apply", "plan.json")
    assert ran.code == 0
    assert "web: accepted: 1 scale set, 6 creations" in ran.out


def test_failed_save_keeps_the_saved_plan(shell: Shell) -> None:
    """If a plan cannot be saved, the previous one in that file stays as it was."""
    words = ("reconcile", shell.spec(), "--dry-run", "--out", "plan.json")
    assert shell.run(*words).code == 0
    saved = (shell.folder / "plan.json").read_text(encoding="utf-8")
    # The directory takes the place of the file that is written first.
    (shell.folder / "plan.json.new").mkdir()
    ran = shell.run(*words)
    assert (ran.code, "cannot save the plan to plan.json" in ran.err) == (1, True)
    assert (shell.folder / "plan.json").read_text(encoding="utf-8") == saved


@pytest.mark.parametrize(
    "words",
    [
        ("reconcile", "specs", "--dry-run", "--observed", "huge"),
        ("reconcile", "specs", "--apply", "huge"),
        ("reconcile", "specs", "--state", "huge"),
        ("reconcile", "specs", "--scenario", "huge", "--state", "none"),
        ("--config", "huge", "validate", "specs"),
    ],
)
def test_huge_files(shell: Shell, words: tuple[str, ...]) -> None:
    """A file that is too large is not read; the message names the limit."""
    shell.spec()
    with (shell.folder / "huge").open("wb") as file:
        file.truncate(3 * 1024**3)
    ran = shell.run(*words)
    assert ran.code != 0
    assert "larger than the limit of" in " ".join(ran.err.split())


def test_outdated_plan_is_rejected(shell: Shell) -> None:
    """An outdated plan is rejected with the differences, and nothing is changed."""
    path = shell.spec()
    shell.run("reconcile", path, "--dry-run", "--out", "plan.json")
    shell.spec(replicas=3)
    ran = shell.run("reconcile", path, "--apply", "plan.json")
    assert (ran.code, ran.out) == (1, "")
    check_transcript("apply-stale", ran.err)
    assert shell.run("get", "instances", "--no-headers").out == ""


def test_saved_plan_without_its_spec(shell: Shell) -> None:
    """A saved plan is rejected if the spec of one of its fleets is missing."""
    path = shell.spec()
    shell.run("reconcile", path, "--dry-run", "--out", "plan.json")
    ran = shell.run("reconcile", shell.spec("api"), "--apply", "plan.json")
    assert ran.code == 1
    assert "It includes web" in " ".join(ran.err.split())


@pytest.mark.slow
def test_large_scale_in_needs_approval(shell: Shell) -> None:
    """A large scale-in waits for approval, and continues with the token."""
    path = shell.converged(replicas=40)
    shell.spec(replicas=10)
    waiting = shell.run("reconcile", path, "--until-converged", "--detailed-exitcode")
    token = waiting.out.partition("--approve ")[2].split()[0]
    assert waiting.code == 3
    assert f"evenkeel/approve: {token}" in waiting.out
    assert waiting.out.lower().count("waiting for approval") == 1
    approved = shell.run("reconcile", path, "--until-converged", "--approve", token)
    assert approved.code == 0
    assert "10 desired, 10 current" in approved.out


def test_unknown_token_is_reported(shell: Shell) -> None:
    """A token that fits no fleet is reported."""
    ran = shell.run("reconcile", shell.spec(), "--dry-run", "--approve", "0123456789ab")
    assert ran.code == 0
    assert "the token 0123456789ab does not match any fleet" in ran.err


@pytest.mark.parametrize(("words", "code"), [((), 1), (("--detailed-exitcode",), 2)])
def test_timeout_of_reconcile(shell: Shell, words: tuple[str, ...], code: int) -> None:
    """A timeout is an error, or exit code 2 with --detailed-exitcode."""
    ran = shell.run("reconcile", shell.spec(), "--until-converged", "--timeout", "5", *words)
    assert ran.code == code
    assert "Timed out: some changes are not complete yet" in ran.out


@pytest.mark.parametrize(
    ("error", "code", "said"),
    [("serverError", 69, "InternalServerError"), ("throttled", 75, "TooManyRequests")],
)
def test_unreachable_provider(shell: Shell, error: str, code: int, said: str) -> None:
    """A failing provider exits with 69, a throttled one with 75, and there is no empty plan."""
    scenario = shell.scenario(_outage(error))
    ran = shell.run("reconcile", shell.spec(), "--dry-run", "--scenario", scenario)
    assert ran.code == code
    assert f"evenkeel: web: {said}" in ran.err
    assert "No changes" not in ran.out


def test_azure_needs_a_credential(shell: Shell) -> None:
    """Without a credential, the error names the variables to set."""
    ran = shell.run("reconcile", shell.spec(), "--dry-run", "--provider", "azure")
    assert (ran.code, ran.out) == (69, "")
    assert "no Azure credential is configured: set AZURE_TOKEN_CREDENTIALS" in ran.err


def test_region_in_use(shell: Shell) -> None:
    """If another command uses the state file, the exit code is 75, and ``--server`` is suggested."""
    path = shell.spec()
    with (shell.folder / "r.json.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for words in (("reconcile", path, "--dry-run"), ("get", "fleets")):
            ran = shell.run(*words, "--state", "r.json")
            assert ran.code == 75
            assert "in use by another command" in ran.err
            assert "add --server URL" in " ".join(ran.err.split())


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("--state", "specs/web.yaml"), "move the file away, or use another one"),
        (("--scenario", "nowhere.yaml"), "give a readable scenario file"),
        (("--out", "nowhere/plan.json"), "cannot save the plan to nowhere/plan.json"),
    ],
)
def test_unusable_files(shell: Shell, words: tuple[str, ...], said: str) -> None:
    """A file that cannot be used is an error with its name and a hint."""
    ran = shell.run("reconcile", shell.spec(), "--dry-run", *words)
    assert ran.code == 1
    assert said in " ".join(ran.err.split())


def test_json_log_lines(shell: Shell) -> None:
    """With --log-format json there is a log line on stderr for each pass, and stdout is the same."""
    plain = shell.run("reconcile", shell.spec(), "--dry-run")
    logged = shell.run("reconcile", "specs", "--dry-run", "--log-format", "json")
    assert logged.out == plain.out
    line = json.loads(logged.err.splitlines()[1])
    assert (line["event"], line["fleet"], line["desired"]) == ("pass", "web", 6)


def test_ascii_terminal(shell: Shell) -> None:
    """If stdout is not UTF-8, the plan is ASCII."""
    ran = shell.run("reconcile", shell.spec(), "--dry-run", charset="ascii")
    assert ran.code == 0
    assert ran.out.isascii()


def test_options_from_environment(shell: Shell) -> None:
    """Environment variables set options."""
    env = {"EVENKEEL_STATE": "none", "EVENKEEL_DRY_RUN": "1", "EVENKEEL_OUTPUT": "json"}
    ran = shell.run("reconcile", shell.spec(), env=env)
    assert ran.err.startswith("evenkeel: simulated region in memory only")
    assert ran.document["summary"]["create"] == 6
