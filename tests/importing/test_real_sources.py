"""Imports of what users really have: secrets in odd places, current Bicep, other specs nearby, VMs with passwords."""

from __future__ import annotations

import base64
import json
from typing import TYPE_CHECKING, Any

import pytest

from tests.cli.commands.test_azure_commands import serving
from tests.harness.thorough import one_in
from tests.importing.existing_sets import (
    GROUP,
    KEY,
    MONITOR,
    SETS,
    SUBSCRIPTION,
    VMS,
    Shop,
    comments,
    parsed,
)
from tests.importing.source_files import arm_template, terraform_state
from tests.importing.test_import_from_files import from_state, from_template
from tests.importing.test_takeover_story import run

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

WORD = "Hunter2xyz"
SETTINGS = {"commandToExecute": f"sh setup.sh {WORD}", "port": 80}
"""No pattern recognizes this secret."""
SIZED: dict[str, Any] = {"size": "Standard_E4s_v5"}
PLACE = ("--location", "westeurope")
OTHER = SUBSCRIPTION[:-1] + "1"


def settings_in(text: str) -> Any:
    return parsed(text)["spec"]["template"]["extensions"][0].get("settings")


def instances(state: Any, kind: str) -> list[Any]:
    rows = (one for one in state["resources"] if one["type"] == f"azurerm_{kind}")
    return [instance for one in rows for instance in one["instances"]]


def state_with_password() -> Any:
    state = terraform_state()
    for one in instances(state, "linux_virtual_machine"):
        one["attributes"] |= {"admin_password": WORD, "tags": {"note": f"ops/{WORD}"}}
    for one in instances(state, "virtual_machine_extension"):
        one["attributes"]["settings"] = json.dumps(SETTINGS)
    return state


def module_of(template: Any) -> Any:
    return template["resources"][0]["properties"]["template"]


def test_password_of_a_state_is_not_copied(shell: Shell) -> None:
    """Settings and tags that contain a password of the state are left out."""
    ran = from_state(shell, state_with_password(), "shop-rg/db")
    assert (settings_in(ran.out), WORD in ran.out + ran.err) == ({"port": 80}, False)


@pytest.mark.slow
def test_state_hides_secrets_in_azure(shell: Shell) -> None:
    """What the state knows to be secret is also left out of what Azure returns."""
    with serving() as arm:
        shop = Shop(arm.emulator)
        shop.scale_set("db")
        shop.vm("db-1")
        shop.extension("db-1", "monitor", MONITOR | {"settings": SETTINGS})
        state = shell.write("s", json.dumps(state_with_password()))
        ran = run(shell, arm, "import", "shop-rg/db", "--from-terraform", state)
    assert (settings_in(ran.out), "suspend" in ran.out) == ({"port": 80}, False)


@pytest.mark.parametrize("is_shown", [False, True])
def test_sensitive_values_are_not_copied(shell: Shell, is_shown: bool) -> None:
    """A value that Terraform marks as sensitive is left out, in both formats of a state."""
    state = terraform_state()
    for one in instances(state, "virtual_machine_extension"):
        one["attributes"]["settings"] = json.dumps(SETTINGS)
        one["sensitive_attributes"] = [[{"type": "get_attr", "value": "settings"}]]
    if is_shown:
        rows = [
            {**one, "values": row["attributes"], "sensitive_values": {"settings": True}}
            for one in state["resources"]
            for row in one["instances"]
        ]
        state = {"format_version": "1.0", "values": {"root_module": {"resources": rows}}}
    assert settings_in(from_state(shell, state, "shop-rg/db").out) == {"port": 80}


def test_secure_parameter_is_not_copied(shell: Shell) -> None:
    """Settings that are made from a secure parameter are left out, also in base64."""
    template = arm_template()
    module = module_of(template)
    module["parameters"]["pw"] = {"type": "secureString", "defaultValue": WORD}
    settings = {
        "commandToExecute": "[format('sh setup.sh {0}', parameters('pw'))]",
        "config": "[base64(concat('ops ', parameters('pw')))]",
        "port": 80,
    }
    module["resources"]["monitors"]["properties"] = MONITOR | {"settings": settings}
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    assert (settings_in(ran.out), "are unknown" in comments(ran.out)) == ({"port": 80}, False)


def test_secrets_in_azure_are_not_copied() -> None:
    """Scripts, encoded passwords, vendors' keys and signed URLs of VM applications are left out."""
    shop = Shop()
    shop.scale_set("db")
    application = {
        "packageReferenceId": f"{GROUP}/providers/Microsoft.Compute/galleries/g/applications/a/versions/1.0.0",
        "configurationReference": f"https://example.com/c?sv=1&sig={WORD}",
    }
    shop.vm("db-1", applicationProfile={"galleryApplications": [application]})
    harmless = {"publicKey": KEY, "path": "/healthz", "bypass": "internal"}
    encoded = base64.b64encode(f"$password='{WORD}'".encode("utf-16-le")).decode()
    secret = dict.fromkeys(("licenseKey", "key", "PAT", "agentPat"), WORD) | {
        "script": base64.b64encode(b"sh setup.sh").decode(),
        "commandToExecute": f"powershell -EncodedCommand {encoded}",
    }
    shop.extension("db-1", "monitor", MONITOR | {"settings": harmless | secret})
    text = shop.imported("db").text
    assert (settings_in(text), WORD in text) == (harmless, False)


def test_current_bicep_is_evaluated(shell: Shell) -> None:
    """Padded names, optional parameters, conditional parameters and merged tags get the values that Azure gives them."""
    template = arm_template()
    module = module_of(template)
    module["parameters"]["more"] = {"type": "object", "nullable": True}
    module["resources"]["vms"] |= {
        "name": "[format('db-{0:D2}{1}', copyIndex(9), padLeft(1, 2, '0'))]",
        "tags": "[union(parameters('tags'), coalesce(tryGet(parameters('more'), 'tags'), json('{\"a\": \"b\"}')))]",
    }
    template["resources"][0]["properties"]["parameters"]["size"] = (
        "[if(greater(2, 1), createObject('value', parameters('size')), parameters('none'))]"
    )
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    spec = parsed(ran.out)["spec"]
    assert (spec["adopt"], spec["tags"]) == (["db-0901", "db-1001"], {"team": "shop", "a": "b"})
    assert "are unknown" not in comments(ran.out)


def test_trailing_commas_are_accepted(shell: Shell) -> None:
    """A comma before a closing bracket is ignored, but not within a text."""
    given = '{"size": {"value": "Standard_E8s_v5"}, "tags": {"value": {"a": "b,}", // c\n},},}'
    files = ("--from-template", shell.write("t", json.dumps(arm_template())), "--parameters", shell.write("p", given))  # fmt: skip
    ran = shell.run("import", "shop-rg/db", "--subscription", SUBSCRIPTION, *PLACE, *files)
    assert parsed(ran.out)["spec"]["tags"] == {"a": "b,}"}


def test_skipped_scale_set_is_mentioned(shell: Shell) -> None:
    """A scale set whose name only Azure can compute is not left out silently."""
    template = arm_template()
    more = {"type": "Microsoft.Compute/virtualMachineScaleSets", "name": "[uniqueString('a')]"}
    template["resources"].append(more)
    ran = from_template(shell, *PLACE, template=template, **SIZED)
    assert "may have more scale sets" in comments(ran.out)


def test_no_parameter_is_ignored(shell: Shell) -> None:
    """A parameter that the template lacks is an error, and the output of ``build-params --stdout`` is read."""
    ran = from_template(shell, *PLACE, sise="Standard_E4s_v5")
    assert (ran.code, 'no such parameter: "sise"' in ran.err) == (1, True)
    inner = json.dumps({"parameters": {"size": {"value": "Standard_E8s_v5"}}})
    printed = shell.write("printed.json", json.dumps({"parametersJson": inner}))
    words = ("shop-rg/db", "--subscription", SUBSCRIPTION, "--from-template", "main.json")
    ran = shell.run("import", *words, *PLACE, "--parameters", printed)
    assert parsed(ran.out)["spec"]["sizes"] == ["Standard_E8s_v5"]


def test_named_subscription_is_respected(shell: Shell) -> None:
    """A scale set of the same name in another subscription is not imported. The variable selects nothing in a state."""
    ran = from_state(shell, terraform_state(), f"{SETS}/db".replace(SUBSCRIPTION, OTHER))
    assert (ran.code, SUBSCRIPTION in ran.err) == (1, True)
    words = ("import", "shop-rg/db", "--from-terraform", "state.json")
    assert shell.run(*words, "--subscription", OTHER).code == 1
    assert shell.run(*words, env={"AZURE_SUBSCRIPTION_ID": OTHER}).code == 0


def test_separate_resources_are_read(shell: Shell) -> None:
    """Extensions of a scale set and disks from snapshots, which are resources of their own, are in the specs."""
    state, snapshot = terraform_state(), f"{GROUP}/providers/Microsoft.Compute/snapshots/seed"
    extension = {"id": f"{SETS}/web/extensions/agent", "name": "agent", "publisher": "A.B", "type": "C", "type_handler_version": "1.0"}  # fmt: skip
    disk = {"lun": 1, "create_option": "Copy", "source_resource_id": snapshot, "disk_size_gb": 8}
    for kind, rows in {
        "scale_set_extension": [extension],
        "implicit_data_disk_from_source": [
            disk | {"virtual_machine_id": f"{VMS}/db-{one}"} for one in (1, 2)
        ],
    }.items():
        more = [{"attributes": one} for one in rows]
        state["resources"].append(
            {"mode": "managed", "type": f"azurerm_virtual_machine_{kind}", "instances": more}
        )
    db, web = (
        parsed(one)["spec"]["template"] for one in from_state(shell, state).out.split("---\n")
    )
    assert db["dataDisks"][1]["sourceResourceId"] == snapshot
    assert [one["name"] for one in web["extensions"]] == ["agent", "monitor"]


@pytest.mark.parametrize(
    "words",
    [("init",), ("import", "shop-rg/web", "--from-terraform", "s", "--output-dir", "specs")],
)
def test_no_second_spec_is_written(shell: Shell, words: tuple[str, ...]) -> None:
    """A scale set that has a spec under another file name gets no second one, which would freeze its fleet."""
    shell.write("s", json.dumps(terraform_state()))
    assert shell.run(*words).code == 0
    spec = shell.folder / "specs/web.yaml"
    spec.rename(spec.with_name("production.yml"))
    ran = shell.run(*words)
    assert (ran.code, "production.yml" in ran.err, spec.exists()) == (1, True, False)


def test_login_by_password_is_no_drift() -> None:
    """A Linux VM with a password matches its spec. A VM that will not match gets a warning."""
    shop = Shop()
    shop.scale_set("db")
    shop.vm("db-1", osProfile={"adminUsername": "ops", "adminPassword": "Not-a-real-0ne!"})
    assert not shop.check_adoption(shop.imported("db"), 1).drift
    shop.scale_set("app")
    shop.vm("app-1")
    shop.vm("app-2", osProfile={"adminUsername": "dev", "adminPassword": "Not-a-real-0ne!"})
    warning = shop.imported("app").warnings[0]
    assert "app-2 (osProfile.adminUsername" in warning
    assert "does not match its spec" in warning


@pytest.mark.parametrize("encoding", one_in(2, ["utf-8-sig", "utf-16"]))
def test_key_files_from_windows(shell: Shell, encoding: str) -> None:
    """A key is read as Notepad or PowerShell saved it. For a private key, the error names the right file."""
    (shell.folder / "id.pub").write_bytes(f"{KEY}\r\n".encode(encoding))
    assert shell.run("init", "--ssh-key", "id.pub").code == 0
    assert f'"{KEY}"' in (shell.folder / "specs/web.yaml").read_text()
    ran = shell.run("init", "--ssh-key", shell.write("id", "-----BEGIN OPENSSH PRIVATE KEY-----"))
    assert (ran.code, ".pub" in ran.err) == (64, True)
