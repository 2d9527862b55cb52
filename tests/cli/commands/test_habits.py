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
