"""Specs from a Terraform state or an ARM template, without Azure."""

from __future__ import annotations

import json
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from tests.harness.thorough import one_in
from tests.importing.existing_sets import SUBSCRIPTION, comments, parsed
from tests.importing.source_files import POOL, SECRET, arm_template, terraform_state

if TYPE_CHECKING:
    from tests.cli.command_line import Ran, Shell

pytestmark = pytest.mark.slow


def from_state(shell: Shell, state: Any, *words: str) -> Ran:
    return shell.run(
        "import", "--from-terraform", shell.write("state.json", json.dumps(state)), *words
    )


def from_template(shell: Shell, *words: str, template: Any = None, **parameters: Any) -> Ran:
    given = {"parameters": {name: {"value": value} for name, value in parameters.items()}}
    text = "// Azure accepts comments.\n" + json.dumps(template or arm_template())
    files = (
        "--from-template",
        shell.write("main.json", text),
        "--parameters",
        shell.write("p.json", json.dumps(given)),
    )
    return shell.run("import", "--all", "shop-rg", "--subscription", SUBSCRIPTION, *files, *words)


def test_vms_of_a_state_are_adopted(shell: Shell) -> None:
    """VMs are put together from their resources. The state may be outdated, so the spec is suspended."""
    ran = from_state(shell, terraform_state(), "shop-rg/db")
    spec = parsed(ran.out)["spec"]
    assert (spec["replicas"], spec["adopt"], spec["suspend"]) == (2, ["db-1", "db-2"], True)
    template = spec["template"]
    assert template["dataDisks"] == [
        {"lun": 0, "storageAccountType": "Premium_LRS", "sizeGiB": 256, "deleteOption": "Detach"}
    ]
    assert template["network"]["loadBalancerBackendPools"] == [POOL]
    assert template["extensions"][0]["settings"] == {"level": 2}
    said = (
        '"module.shop.azurerm_linux_virtual_machine.db[1]"',
        "terraform state rm",
        "has custom data",
        'protected settings for "monitor"',
        "Azure was not read",
    )
    assert [one for one in said if one not in comments(ran.out)] == []
    assert SECRET not in ran.out + ran.err


def test_unknown_vm_names_suspend(shell: Shell) -> None:
    """A state lacks the VMs that Azure created, so that spec is suspended instead of creating them again."""
    assert from_state(shell, terraform_state(), "--output-dir", "specs").code == 0
    assert sorted(one.name for one in (shell.folder / "specs").iterdir()) == ["db.yaml", "web.yaml"]
    text = (shell.folder / "specs/web.yaml").read_text()
    spec = parsed(text)["spec"]
    assert (spec["replicas"], spec["suspend"], "adopt" in spec) == (3, True, False)
    assert spec["spot"] == {
        "baseRegular": 1,
        "regularPercentageAboveBase": 50,
        "evictionPolicy": "Delete",
    }
    assert "az monitor autoscale update" in text
    assert shell.run("validate", "specs").code == 0


def test_shown_state_gives_the_same(shell: Shell) -> None:
    """The output of ``terraform show -json`` gives the same specs as the state itself."""
    state = terraform_state()
    resources = [
        {
            **one,
            "address": f"module.shop.{one['type']}.{one['name']}"
            + (f"[{row['index_key']}]" if "index_key" in row else ""),
            "values": row["attributes"],
        }
        for one in state["resources"]
        for row in one["instances"]
    ]
    shown = {
        "format_version": "1.0",
        "values": {"root_module": {"child_modules": [{"resources": resources}]}},
    }
    ran = from_state(shell, shown)
    assert (ran.out, ran.out.count("\n---\n")) == (from_state(shell, state).out, 1)


def test_template_is_evaluated(shell: Shell) -> None:
    """Modules, loops, conditions, variables and parameters are evaluated."""
    ran = from_template(shell, "--location", "westeurope", size="Standard_E4s_v5")
    spec = parsed(ran.out)["spec"]
    assert (spec["adopt"], spec["sizes"], spec["tags"]) == (
        ["db-1", "db-2"],
        ["Standard_E4s_v5"],
        {"team": "shop"},
    )
    assert spec["template"]["dataDisks"] == [
        {"lun": lun, "sizeGiB": 128, "deleteOption": "Detach"} for lun in (0, 1)
    ]
    assert [one["name"] for one in spec["template"]["extensions"]] == ["monitor"]
    assert ("unknown" in ran.out, SECRET in ran.out, "has custom data" in ran.out) == (
        False,
        False,
        True,
    )


@pytest.mark.parametrize(
    "value", ["[uniqueString('a')]", "[reference('a').b]", "[noSuchFunction()]"]
)
def test_unknown_value_is_not_guessed(shell: Shell, value: str) -> None:
    """A value that only Azure can compute is left out and named, and the spec is suspended."""
    template = arm_template()
    template["parameters"]["tags"]["defaultValue"]["id"] = value
    ran = from_template(
        shell, "--location", "westeurope", template=template, size="Standard_E4s_v5"
    )
    spec = parsed(ran.out)["spec"]
    assert (spec["tags"], spec["suspend"]) == ({"team": "shop"}, True)
    assert "--set tags.id=VALUE" in ran.out


def test_needed_values_are_asked_for(shell: Shell) -> None:
    """Without the location or the size there is no spec, and the error names what is unknown."""
    for ran, name in (
        (from_template(shell, size="Standard_E4s_v5"), "--location"),
        (from_template(shell, "--location", "westeurope"), "hardwareProfile.vmSize"),
    ):
        assert (ran.code, ran.out) == (1, "")
        assert name in ran.err
        assert "--parameters" in ran.err


@pytest.mark.parametrize(
    ("option", "content", "message"),
    [
        ("terraform", '{"version": 4, "resources": [', "is not JSON"),
        ("terraform", "[]", "not a JSON object"),
        ("terraform", '{"version": 3, "modules": []}', "not a Terraform state of version 4"),
        ("terraform", '{"version": 4, "resources": [1, {"mode": "managed", "instances": 2}]}', "has no scale set"),
        ("template", '{"version": 4, "terraform_version": "1", "resources": []}', "not an ARM template"),
        ("template", '{"resources": [1, {"type": "Microsoft.Compute/x", "name": ""}]}', "no scale set"),
        ("template", '{"variables": {"a": "[variables(\'a\')]"}, "resources": [{"name": "[variables(\'a\')]"}]}', "refer to each other"),
    ],
)  # fmt: skip
def test_bad_file_is_reported(shell: Shell, option: str, content: str, message: str) -> None:
    """A file that is cut off, of another kind or senseless gets an error and no spec."""
    ran = shell.run(
        "import",
        "--all",
        "shop-rg",
        "--subscription",
        SUBSCRIPTION,
        f"--from-{option}",
        shell.write("f", content),
    )
    assert (ran.code, ran.out) == (1, "")
    assert message in " ".join(ran.err.split())


def test_existing_file_is_kept(shell: Shell) -> None:
    """If one of the files exists, none is written."""
    shell.write("specs/web.yaml", "mine")
    ran = from_state(shell, terraform_state(), "--output-dir", "specs")
    assert (ran.code, "specs/web.yaml exists already" in ran.err) == (1, True)
    assert [one.read_text() for one in (shell.folder / "specs").iterdir()] == ["mine"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ((), "name a scale set"),
        (("web",), "neither GROUP/NAME nor"),
        (("rg/web/../x",), "neither GROUP/NAME nor"),
        (("--all", "rg/web"), "not the name of a resource group"),
        (("rg/web", "--all", "rg"), "either a scale set or --all"),
        (("rg/web", "--subscription", "Production"), "must be its id"),
        (("rg/web", "--name", "Web"), "--name must have"),
        (("rg/web",), "add --provider azure"),
    ],
)
def test_usage_of_import(shell: Shell, words: tuple[str, ...], message: str) -> None:
    """Wrong arguments are rejected before anything is read."""
    ran = shell.run("import", *words)
    assert (ran.code, ran.out, message in ran.err) == (64, "", True)


def places(value: Any) -> list[tuple[Any, Any]]:
    """Return each container in a document with each of its keys."""
    keys = (
        list(value)
        if isinstance(value, dict)
        else range(len(value))
        if isinstance(value, list)
        else ()
    )
    return [found for key in keys for found in ((value, key), *places(value[key]))]


@pytest.mark.parametrize("seed", one_in(61, range(240)))
def test_damaged_values_cause_no_crash(shell: Shell, seed: int) -> None:
    """With values of a wrong type anywhere in the file, there is a valid spec or an ordinary error."""
    random = Random(seed)
    document = json.loads(json.dumps(terraform_state() if seed % 2 else arm_template()))
    for parent, key in random.sample(places(document), 6):
        parent[key] = random.choice(
            [None, True, -1, 1.5, "", "a\n#b", "[x(", [], [[1]], [{}], {"a": {}}]
        )
    if seed % 2:
        ran = from_state(shell, document)
    else:
        ran = from_template(
            shell, "--location", "westeurope", template=document, size="Standard_E4s_v5"
        )
    assert "internal error" not in ran.err
    assert shell.run("validate", shell.write("out.yaml", ran.out)).code == ran.code
