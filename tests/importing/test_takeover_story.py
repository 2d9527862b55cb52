"""The story of docs/reference/import.md: twelve VMs in two scale sets are taken over, and handed over again."""

from __future__ import annotations

import json
import shlex
from typing import TYPE_CHECKING

import pytest

from controller.importing.export import Exported, import_blocks
from tests.cli.commands.test_azure_commands import Arm, serving
from tests.cli.golden_transcripts import check_transcript
from tests.docs.pages import DOCS, blocks
from tests.docs.transcripts import exchanges, matches
from tests.importing.existing_sets import SETS, VMS, Shop, parsed
from tests.importing.source_files import arm_template, terraform_state

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.cli.command_line import Ran, Shell


@pytest.fixture
def arm() -> Iterator[Arm]:
    """An emulator on the loopback interface."""
    with serving() as emulated:
        yield emulated


def run(shell: Shell, arm: Arm, *words: str) -> Ran:
    return shell.run(*words, env={"EVENKEEL_PROVIDER": "azure", "EVENKEEL_ARM_URL": arm.url})


@pytest.mark.slow
def test_twelve_vms_are_taken_over(shell: Shell, arm: Arm) -> None:
    """The commands of the page print what it shows, and only one of them sends changes: the tags of twelve VMs."""
    shop = Shop(arm.emulator)
    shop.twelve_vms()
    before = shop.state()
    changes = []
    shown = [block for block in blocks(DOCS / "reference/import.md") if block.language == "console"]
    for exchange in (one for block in shown for one in exchanges(block)):
        arm.requests.clear()
        ran = run(shell, arm, *shlex.split(exchange.command)[1:])
        assert ran.code == 0, ran
        assert matches(ran.err + ran.out, exchange.lines), ran.err + ran.out
        changes.append([one for one in arm.requests if one[0] != "GET"])
        shop.settle()
    assert [bool(one) for one in changes] == [False, False, True, False, False]
    assert {method for method, _ in changes[2]} == {"PATCH"}
    assert sorted(path for _, path in changes[2] if not path.startswith(SETS)) == sorted(
        f"{VMS}/{name}" for name in before
    )
    assert (len(before), shop.state()) == (12, before)
    check_transcript("imported-db", (shell.folder / "specs/db.yaml").read_text())
    again = run(shell, arm, "import", "--all", "shop-rg")
    assert (again.code, again.out, again.err.count("skipped: the fleet")) == (1, "", 2)


@pytest.mark.slow
def test_all_names_give_one_spec(shell: Shell, arm: Arm) -> None:
    """Name, ARM id, state and template lead to the scale set as it is in Azure, whatever the files say."""
    shop = Shop(arm.emulator)
    shop.scale_set("db")
    shop.vm("db-7")
    state, template = (
        shell.write("s", json.dumps(terraform_state())),
        shell.write("t", json.dumps(arm_template())),
    )
    wanted = parsed(run(shell, arm, "import", "shop-rg/db").out)
    assert wanted["spec"]["adopt"] == ["db-7"]
    for words in (
        (f"{SETS}/db".upper(),),
        ("shop-rg/db", "--from-terraform", state),
        ("--all", "shop-rg", "--from-template", template),
    ):
        ran = run(shell, arm, "import", *words)
        spec = parsed(ran.out)
        # Only the files show that there is custom data.
        assert ("customData" in spec["spec"]["template"].pop("missing", ())) is (len(words) > 1)
        assert json.dumps(spec).lower() == json.dumps(wanted).lower()
        assert ("has custom data" in ran.err) is (len(words) > 1)
    # The state also has web, which does not exist.
    ran = run(shell, arm, "import", "--from-terraform", state, "--output-dir", "specs")
    assert (ran.code, "has no scale set web" in ran.err) == (1, True)
    assert not (shell.folder / "specs").exists()


@pytest.mark.slow
def test_exported_ids_exist(shell: Shell, arm: Arm) -> None:
    """Each exported id is that of a resource. A VM that Evenkeel does not manage is left out."""
    shop = Shop(arm.emulator)
    shop.scale_set("db")
    shop.vm("db-1")
    run(shell, arm, "import", "shop-rg/db", "--output-dir", "specs")
    run(shell, arm, "reconcile", "specs")
    shop.vm("db-2")
    ran = run(shell, arm, "export", "--format", "ids")
    kinds = [shop.send("GET", one)["type"].rpartition("/")[2] for one in ran.out.splitlines()]
    assert kinds == ["virtualMachineScaleSets", "virtualMachines", "networkInterfaces", "disks"]
    assert "does not manage them: db-2" in ran.err


def test_names_stay_text_in_hcl() -> None:
    """Names become distinct identifiers, and an id cannot end its string or be evaluated."""
    names = ("1.a", "1-a", '1"\na')
    text = import_blocks([Exported("vm", one, f"/${{x}}%{{y}}\\{one}") for one in names])
    assert [line for line in text.splitlines() if line.startswith("  ")] == [
        "  to = vm._1_a",
        r'  id = "/$${x}%%{y}\\1.a"',
        "  to = vm._1_a_2",
        r'  id = "/$${x}%%{y}\\1-a"',
        "  to = vm._1_a_3",
        r'  id = "/$${x}%%{y}\\1\"\na"',
    ]
