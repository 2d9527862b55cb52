"""Two fleets with the same name in different resource groups."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.cli.command_line import Shell

if TYPE_CHECKING:
    from pathlib import Path


@pytest.mark.slow
def test_commands_tell_equal_names_apart(tmp_path: Path) -> None:
    """``reconcile`` manages both fleets, and each command finds one of them as ``GROUP/NAME``."""
    shell = Shell(tmp_path)
    text = (tmp_path / shell.spec(replicas=3)).read_text()
    shell.write("specs/shop.yaml", text.replace("resourceGroup: web-rg", "resourceGroup: shop-rg"))
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    fleets = shell.run("get", "fleets", "--specs", "specs", "-o", "json").document["items"]
    assert {one["name"]: one["ready"] for one in fleets} == {"shop-rg/web": 3, "web-rg/web": 3}
    ran = shell.run("describe", "shop-rg/web", "--specs", "specs")
    assert "specs/shop.yaml" in ran.out


def test_name_selects_all_that_have_it(shell: Shell) -> None:
    """A name without its group selects each fleet that has it, so that none is taken for the other."""
    text = (shell.folder / shell.spec("web")).read_text(encoding="utf-8")
    shell.write("specs/b.yaml", text.replace("resourceGroup: web-rg", "resourceGroup: pay-rg"))
    for name, count in (("web", 2), ("pay-rg/web", 1)):
        assert len(shell.run("get", "fleets", name, "--no-headers").out.splitlines()) == count
