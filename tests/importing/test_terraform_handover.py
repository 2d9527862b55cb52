"""The files for Terraform. ``tests/harness/clients/terraform.sh`` gives them to Terraform itself."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.test_azure_commands import serving
from tests.cli.golden_transcripts import check_transcript
from tests.importing.existing_sets import MONITOR, Shop, vm_model
from tests.importing.source_files import SECRET, terraform_state
from tests.importing.test_import_from_files import from_state
from tests.importing.test_takeover_story import run

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def removed(text: str) -> list[str]:
    return sorted(re.findall(r"from = module\.shop\.azurerm_(.*)", text))


def test_removed_blocks(shell: Shell) -> None:
    """Each block of the imported scale set is named once and without keys, beside the spec or in its place."""
    state = terraform_state()
    for one in state["resources"]:
        one["module"] += '["a.b]"]'
    ran = from_state(shell, state, "shop-rg/db")
    assert removed(ran.err) == [
        "linux_virtual_machine.db",
        "managed_disk.db",
        "network_interface.db",
        "network_interface_backend_address_pool_association.db",
        "orchestrated_virtual_machine_scale_set.db",
        "virtual_machine_data_disk_attachment.db",
        "virtual_machine_extension.db",
    ]
    assert (ran.err.count("    destroy = false\n"), removed(ran.out)) == (7, [])
    assert ran.err.endswith(from_state(shell, state, "shop-rg/db", "--output-dir", "specs").out)


def test_shared_block_is_not_removed(shell: Shell) -> None:
    """A block that also has a disk of no imported VM stays, and a command removes only the other instances."""
    state = terraform_state()
    [disks] = [one for one in state["resources"] if one["type"] == "azurerm_managed_disk"]
    disks["instances"].append({"index_key": 2, "attributes": {"id": "/spare"}})
    disks["instances"][1]["index_key"] = "${ü}"
    out = from_state(shell, state, "--output-dir", "specs").out
    assert "managed_disk.db" not in removed(out)
    # Terraform would turn it on again.
    assert "monitor_autoscale_setting.web" in removed(out)
    disk = "module.shop.azurerm_managed_disk.db"
    assert out.endswith(f"#   terraform state rm '{disk}[0]' '{disk}[\"$${{ü}}\"]'\n")


def test_export_describes_the_resources(shell: Shell) -> None:
    """On request, each import block has its resource block, with references instead of ids and without secrets."""
    with serving() as arm:
        shop = Shop(arm.emulator)
        shop.scale_set("db")
        disks = [{"lun": 0, "createOption": "Empty", "diskSizeGB": 256, "name": "data"}]
        shop.vm("db-1", userData=SECRET, storageProfile=vm_model(dataDisks=disks)["storageProfile"])
        shop.extension("db-1", "monitor", MONITOR | {"settings": {"level": "${high}"}})
        shop.extension("db-1", "setup", MONITOR | {"type": "S", "settings": {"password": SECRET}})
        run(shell, arm, "import", "shop-rg/db", "--output-dir", "specs")
        run(shell, arm, "reconcile", "specs")
        out = run(shell, arm, "export", "--format", "terraform-config").out
        plain = run(shell, arm, "export").out
    assert (plain.count("import {"), 'resource "' in plain) == (out.count("import {"), False)
    assert SECRET not in out
    check_transcript("exported-db", out)


def test_no_command_comes_from_the_source(shell: Shell) -> None:
    """Text in an id that looks like a command does not get a line of its own."""
    state = terraform_state()
    [setting] = [one for one in state["resources"] if "autoscale" in one["type"]]
    setting["instances"][0]["attributes"]["id"] = "/busy: `az version #"
    lines = from_state(shell, state, "shop-rg/web").err.splitlines()
    assert [one for one in lines if one.strip().startswith("az version")] == []
