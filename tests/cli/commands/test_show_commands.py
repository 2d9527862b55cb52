"""The read-only commands ``observe``, ``get``, ``describe``, ``explain`` and ``schema``."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.cli.golden_transcripts import check_transcript, longest_line

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["fleets", "instances", "events"])
def test_tables(shell: Shell, kind: str) -> None:
    """The tables of fleets, instances and events are like kubectl's."""
    shell.converged()
    ran = shell.run("get", kind)
    assert ran.code == 0
    check_transcript(f"get-{kind}", ran.out)


def test_rows_without_header(shell: Shell) -> None:
    """With --no-headers the first line is the first row."""
    shell.converged()
    assert shell.run("get", "fleets", "--no-headers").out.split()[:2] == ["web", "6"]


@pytest.mark.parametrize("form", ["json", "yaml"])
@pytest.mark.parametrize("kind", ["fleets", "instances", "events"])
def test_lists_in_json_and_yaml(shell: Shell, kind: str, form: str) -> None:
    """Each table can be printed as a list in JSON and YAML."""
    shell.converged()
    ran = shell.run("get", kind, "-o", form)
    assert ran.code == 0
    assert ("kind: List" if form == "yaml" else '"kind": "List"') in ran.out


def test_empty_lists(shell: Shell) -> None:
    """Without items, JSON is an empty list, and the table is replaced by a message."""
    shell.spec()
    listing = shell.run("get", "instances", "-o", "json").document
    assert listing == {"apiVersion": "evenkeel/v1alpha1", "kind": "List", "items": []}
    assert shell.run("get", "instances").err.endswith("no VMs found\n")


def test_fleets_by_name(shell: Shell) -> None:
    """Names select fleets."""
    shell.spec("web")
    shell.spec("api")
    rows = shell.run("get", "fleets", "api", "--no-headers").out.splitlines()
    assert [row.split()[0] for row in rows] == ["api"]


def test_suspended_fleet_is_not_just_ready(shell: Shell) -> None:
    """A suspended fleet is marked as such in every output, and is not said to match its spec."""
    shell.converged(replicas=2)
    path = shell.folder / shell.spec(replicas=3)
    path.write_text(path.read_text().replace("replicas: 3", "replicas: 3\n  suspend: true"))
    assert "NotReady (suspended)" in shell.run("get", "fleets").out
    described = shell.run("describe", "web").out
    assert "status:  NotReady (suspended)" in described
    assert described.count("the fleet is suspended by its spec") == 1
    assert "! all changes, because the fleet is suspended by its spec" in described
    assert "matches its spec" not in shell.run("reconcile", "specs", "--dry-run").out
    ran = shell.run("reconcile", "specs", "--until-converged")
    assert (ran.code, "matches its spec" in ran.err) == (1, False)
    assert "Stopped: web does not match its spec and needs your action" in ran.out


@pytest.mark.parametrize(
    "words",
    [("get", "fleets", "nosuch"), ("describe", "nosuch"), ("explain", "nosuch/nosuch-000001")],
)
def test_unknown_fleet(shell: Shell, words: tuple[str, ...]) -> None:
    """An unknown fleet is an error that lists the known ones."""
    shell.spec("web")
    ran = shell.run(*words)
    assert (ran.code, ran.out) == (1, "")
    assert "fleet nosuch not found" in ran.err
    assert "known fleets: web" in ran.err


def test_fleet_with_an_invalid_spec(shell: Shell) -> None:
    """A fleet with an invalid spec is reported as invalid, not as unknown."""
    shell.broken_spec("db")
    ran = shell.run("describe", "db")
    assert ran.code == 1
    assert "the spec of fleet db is invalid (specs/db.yaml:1)" in ran.err


@pytest.mark.parametrize(
    ("scenario", "expected"),
    [
        ("{}", [("web", "Reconciling"), ("db", "SpecBroken")]),
        (
            "{failures: [{call: observe, error: serverError, times: 1000}]}",
            [("db", "SpecBroken"), ("web", "NotSeen")],
        ),
    ],
)
def test_unseen_fleets_have_rows(
    shell: Shell, scenario: str, expected: list[tuple[str, str]]
) -> None:
    """A fleet that could not be observed has a row with its status."""
    shell.spec("web")
    shell.broken_spec("db")
    words = ("get", "fleets", "--no-headers", "--scenario", shell.scenario(scenario))
    ran = shell.run(*words, "--state", "none")
    assert ran.code == 1
    assert [(row.split()[0], row.split()[5]) for row in ran.out.splitlines()] == expected


def test_specs_from_other_paths(shell: Shell) -> None:
    """Specs are read from --specs, EVENKEEL_SPECS or specs/."""
    shell.spec("web")
    (shell.folder / "specs").rename(shell.folder / "fleets")
    assert shell.run("get", "fleets").code == 1
    assert shell.run("get", "fleets", "--specs", "fleets").code == 0
    assert shell.run("get", "fleets", env={"EVENKEEL_SPECS": "fleets"}).code == 0


def test_events_have_no_history(shell: Shell) -> None:
    """A message explains that events come from the current state."""
    shell.converged()
    assert "no history is kept between commands" in shell.run("get", "events").err


def test_description_of_fleet(shell: Shell) -> None:
    """A description has all sections in 80 columns."""
    path = shell.converged()
    shell.spec(replicas=4)
    ran = shell.run("describe", "web")
    assert ran.code == 0
    check_transcript("describe", ran.out)
    assert longest_line(ran.out) <= 80
    assert path in ran.out


def test_description_in_json(shell: Shell) -> None:
    """The JSON description has status, conditions, plan and instances."""
    shell.converged()
    found = shell.run("describe", "web", "-o", "json").document
    assert found["status"]["summary"] == "Ready"
    assert [one["type"] for one in found["status"]["conditions"]][:3] == [
        "Ready",
        "Reconciling",
        "Stalled",
    ]
    assert (len(found["instances"]), found["plan"]["steps"]) == (6, [])


def test_failed_instance_is_explained(shell: Shell) -> None:
    """A failed VM is shown with Azure's error, its cause and a remedy."""
    scenario = shell.scenario("{creations: [{outcome: VMExtensionProvisioningError}]}")
    path = shell.spec()
    shell.run("reconcile", path, "--until-converged", "--timeout", "300", "--scenario", scenario)
    out = " ".join(shell.run("describe", "web").out.split())
    assert "failed: VMExtensionProvisioningError: VM has reported a failure" in out
    assert "what to do: read the extension's log on the VM" in out


def test_failed_extension_is_explained(shell: Shell) -> None:
    """A failed extension is shown with Azure's error and a remedy; its VM is kept, and the fleet does not match its spec."""
    text = (shell.folder / shell.spec()).read_text()
    path = shell.write("specs/web.yaml", f"{text}    health: {{protocol: tcp, port: 22}}\n")
    scenario = shell.scenario("{extensions: [{instance: web-000002}]}")
    ran = shell.run("reconcile", path, "--until-converged", "--scenario", scenario)
    assert ran.code == 1
    out = " ".join(shell.run("explain", "web/web-000002").out.split())
    assert "extension HealthExtension: VM has reported a failure" in out
    assert "what to do: read the extension's log on the VM" in out
    found = shell.run("get", "instances", "web", "-o", "json").document
    states = {one["name"]: one["state"] for one in found["items"]}
    assert (states["web-000001"], states["web-000002"]) == ("Running", "Degraded")


def test_explanation_of_fleet(shell: Shell) -> None:
    """The explanation has each planned change with its alternative."""
    shell.converged()
    shell.spec(replicas=4)
    ran = shell.run("explain", "web")
    assert ran.code == 0
    check_transcript("explain-fleet", ran.out)
    assert longest_line(ran.out) <= 80


@pytest.mark.parametrize("instance", ["web-000006", "web-000001", "WEB-000001"])
def test_explanation_of_instance(shell: Shell, instance: str) -> None:
    """The explanation says whether the VM can be deleted and what is planned; the case of names does not matter."""
    shell.converged()
    shell.spec(replicas=5)
    ran = shell.run("explain", f"web/{instance}")
    assert ran.code == 0
    check_transcript(f"explain-{instance.lower()}", ran.out)


@pytest.mark.parametrize(
    ("instance", "rule"),
    [
        ("web-000002", "no: Locked: CanNotDelete lock on the VM"),
        ("foreign", "no: NotOurs: it has no owner tag of this fleet"),
    ],
)
def test_undeletable_instances(shell: Shell, instance: str, rule: str) -> None:
    """The explanation of a VM that cannot be deleted has the reason."""
    lock = "locks: [{level: CanNotDelete, instance: web-000002}]"
    foreign = "foreignInstances: [{at: 20, name: foreign}]"
    scenario = shell.scenario(f"{{{lock}, {foreign}}}")
    shell.run("reconcile", shell.spec(), "--until-converged", "--scenario", scenario)
    assert f"can be deleted:  {rule}" in shell.run("explain", f"web/{instance}").out


def test_blocked_deletion_is_explained(shell: Shell) -> None:
    """The explanation says if the deletion of a VM is planned but blocked."""
    scenario = shell.scenario(
        "{locks: [{level: CanNotDelete, scope: /subscriptions/00000000-0000-0000-0000-000000000000}]}"
    )
    shell.run("reconcile", shell.spec(), "--until-converged", "--scenario", scenario)
    shell.spec(replicas=0)
    out = shell.run("explain", "web/web-000001").out
    assert "planned change:  none, because its deletion is blocked" in out


def test_explanation_in_json(shell: Shell) -> None:
    """The explanation can be printed as JSON."""
    shell.converged()
    found = shell.run("explain", "web/web-000001", "-o", "json").document
    assert (found["mayBeDeleted"], found["step"]) == (True, None)


def test_unknown_instance(shell: Shell) -> None:
    """An unknown instance is an error with the command that lists instances."""
    shell.converged()
    ran = shell.run("explain", "web/web-000099")
    assert ran.code == 1
    assert "evenkeel get vms web" in ran.err


def test_observation_as_table(shell: Shell) -> None:
    """The text output of ``observe`` is the table of instances."""
    path = shell.converged()
    assert shell.run("observe", path).out == shell.run("get", "instances").out


def test_schema_is_json(shell: Shell) -> None:
    """``schema`` prints a JSON Schema."""
    schema = shell.run("schema").document
    assert schema["$schema"] == "https://json-schema.org/draft/2020-12/schema"
