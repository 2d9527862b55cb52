"""What people type out of habit works: short names of VMs, fields of specs, ``plan``, and no path to the specs."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.core.acceptance.labels import FleetVms, fleet_of_vm
from tests.docs.spec_reference import field_paths
from tests.web.state_setup import StateSetup, named_fleet
from tests.web.test_server_option import serving

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("web", "shop", "expected"),
    [
        ({"web-000001"}, set(), ["web"]),
        (set(), {"web-000001"}, ["shop"]),
        ({"web-000001"}, {"web-000001"}, ["web", "shop"]),
        (set(), set(), ["web"]),
        (None, {"web-000001"}, ["shop", "web"]),
        ({"web-000001"}, None, ["web"]),
        (set(), None, ["web"]),
    ],
)
def test_fleet_of_a_bare_name(
    web: set[str] | None, shop: set[str] | None, expected: list[str]
) -> None:
    """The fleets that have a VM count, and the fleet of its name if that is unread or the VM is deleted."""
    fleets = [
        FleetVms(name, name, None if vms is None else frozenset(vms))
        for name, vms in (("web", web), ("shop", shop))
    ]
    assert fleet_of_vm("web-000001", fleets) == expected


def test_bare_name_that_may_not_be_unique() -> None:
    """A namesake that has deleted its VM counts, and so does an unread fleet that may have adopted the name."""
    one = FleetVms("a/web", "web", frozenset({"web-000001", "old"}))
    other, unread = FleetVms("b/web", "web", frozenset()), FleetVms("shop", "shop", None)
    assert fleet_of_vm("web-000001", [one, other, unread]) == ["a/web", "b/web"]
    assert fleet_of_vm("old", [one, other, unread]) == ["a/web", "shop"]


@pytest.mark.parametrize(
    ("mistake", "refused"),
    [
        (("replicas:", "replica:"), ["hold web-000001", "hold web/web-000001", "pause web"]),
        (("metadata:", "metadata: ["), ["hold web-000001"]),
    ],
)
def test_invalid_spec_may_own_the_name(
    shell: Shell, mistake: tuple[str, str], refused: list[str]
) -> None:
    """While the spec of its namesake is invalid, a fleet is changed only under a name that tells them apart."""
    text = (shell.folder / shell.converged(replicas=1)).read_text()
    shell.write("specs/other.yaml", text.replace("web-rg", "other-rg").replace(*mistake))
    for command in refused:
        ran = shell.run(*command.split(), "--reason", "test")
        assert (ran.code, "several fleets" in ran.err) == (1, True), command
    assert shell.run("explain", "web-000001").out.startswith("web-000001")
    assert shell.run("hold", "web-rg/web/web-000001", "--reason", "test").code == 0


def test_fleet_that_a_daemon_has_not_observed(shell: Shell) -> None:
    """A fleet that the daemon has not observed is unknown, not without VMs."""
    setup = StateSetup()
    setup.converge(fleet := named_fleet("web", 1))
    setup.run_pass(fleet)
    setup.add(named_fleet("shop", 1))
    with serving(setup) as address:
        ran = shell.run("restart", "old", "--server", address)
    assert "no fleet has a VM old, but shop could not be read" in ran.err


def test_unset_variable_selects_no_other_specs(shell: Shell) -> None:
    """A path that an option has swallowed, and an empty one in the variable or the config file, are usage errors."""
    shell.write("staging/eu/a.yaml", (shell.folder / shell.spec()).read_text())
    runs = [
        shell.run("reconcile", "--approve", "staging/", "--until-converged"),
        shell.run("reconcile", "--audit", "staging/eu/a.yaml"),
        shell.run("reconcile", env={"EVENKEEL_SPECS": "specs:"}),
        shell.run("--config", shell.write("config.yaml", 'specs: [""]'), "reconcile"),
        shell.run("--config", shell.write("config.yaml", "specs: []"), "reconcile"),
    ]
    assert [(one.code, "Is a variable" in one.err) for one in runs] == [(64, True)] * len(runs)
    assert not (shell.folder / ".evenkeel").exists()
    assert shell.run("reconcile", "--dry-run", "staging/").code == 0


def test_evidence_says_that_a_trail_is_missing(shell: Shell) -> None:
    """A state directory that was named and has no trail is an error in the bundle."""
    shell.run("evidence", shell.spec(replicas=1), "--state-dir", "typo", "--out", "bundle")
    assert "No such file" in (shell.folder / "bundle" / "audit.json").read_text()


def check_names_of_a_vm(shell: Shell, *options: str) -> None:
    """Each way to name a VM gives the same answer, in each command that shows one."""
    explained = shell.run("explain", "web/web-000002", *options).out
    assert explained.startswith("web-000002")
    for name in ("web/web-000002", "WEB-000002", "vm/web-000002", "web-rg/web/web-000002"):
        assert shell.run("describe", name, *options).out == explained
        assert shell.run("get", "vm", name, "-o", "name", *options).out == "instance/web-000002\n"
    assert shell.run("explain", "web-000002", *options).out == explained
    assert shell.run("describe", "web-000002", "--query", "fleet", *options).out == '"web"\n'
    assert shell.run("get", "vms", *options).out == shell.run("get", "instances", *options).out
    assert shell.run("get", "vms", "web-000099", *options).code == 1


def test_names_of_a_vm(shell: Shell) -> None:
    """A VM is found with or without its fleet."""
    shell.converged(replicas=3)
    check_names_of_a_vm(shell)


def test_names_of_a_daemons_vm(shell: Shell) -> None:
    """A VM is found with or without its fleet, with only the address of the daemon."""
    setup = StateSetup()
    setup.converge(fleet := named_fleet("web", 3))
    setup.run_pass(fleet)
    with serving(setup) as address:
        check_names_of_a_vm(shell, "--server", address)


@pytest.mark.parametrize(
    "words", [["validate"], ["plan"], ["observe"], ["images"], ["get", "fleets"], ["doctor"]]
)
def test_specs_are_found_in_one_way(shell: Shell, words: list[str]) -> None:
    """Each command takes the specs from --specs, else the variable, else the config file, else ``specs/``."""
    config = shell.write("config.yaml", "specs: [c]")
    for name in ("a", "b", "c", "specs"):
        shell.write(f"{name}/broken-{name}.yaml", "kind: Fleet")
    variable = {"EVENKEEL_SPECS": "b"}
    runs = {
        "a": shell.run("--config", config, *words, "--specs", "a", env=variable),
        "b": shell.run("--config", config, *words, env=variable),
        "c": shell.run("--config", config, *words),
        "specs": shell.run(*words),
    }
    for name, ran in runs.items():
        assert [one for one in runs if f"broken-{one}.yaml" in ran.out + ran.err] == [name]


def test_only_own_warnings_are_shown(shell: Shell) -> None:
    """A command for one fleet says nothing about another one, also if both are in one file."""
    files = [shell.folder / name for name in (shell.spec(replicas=1), shell.broken_spec())]
    files[0].write_text("---\n".join(one.read_text() for one in files))
    files[1].unlink()
    of_web, of_db = (shell.run("describe", name).err for name in ("web", "db"))
    assert ("warning[" in of_web, "error[" in of_web) == (True, False)
    assert ("warning[" in of_db, "error[" in of_db) == (False, True)


def test_plan_is_the_dry_run(shell: Shell) -> None:
    """``plan`` shows what ``reconcile --dry-run`` shows, with the settings of ``reconcile``, and changes nothing."""
    shell.spec()
    text = "reconcile: {state: other.json, untilConverged: true, detailedExitcode: true}"
    config = ("--config", shell.write("config.yaml", text))
    planned = shell.run(*config, "plan")
    assert (planned.code, "other.json" in planned.err) == (2, True)
    assert planned == shell.run(*config, "reconcile", "--dry-run")


def test_fields_are_explained(shell: Shell) -> None:
    """A field is explained with those below it, and a typo is answered with the field that was meant."""
    below = shell.run("explain", "spec.update", "-o", "json").document["fields"]
    expected = {one for one in field_paths() if one.rpartition(".")[0] == "spec.update"}
    assert {one["field"] for one in below} == expected
    lun = shell.run("explain", "fleet.spec.pools[0].template.datadisks[].lun").out
    assert lun.startswith("spec.pools.template.dataDisks.lun  <integer, 0 to 63>  required\n")
    typo = shell.run("explain", "spec.updat")
    assert (typo.code, "did you mean spec.update?" in typo.err) == (1, True)
