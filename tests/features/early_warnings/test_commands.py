"""Early warnings in commands, and `evenkeel images`."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.cli.options.wait_conditions import parse_goal
from tests.cli.command_line import Shell

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow

UBUNTU = "Canonical:ubuntu-24_04-lts:server"


def edit(shell: Shell, old: str, new: str) -> None:
    """Replace a text in the spec of the fleet web."""
    shell.write("specs/web.yaml", (shell.folder / "specs/web.yaml").read_text().replace(old, new))


def test_validate(tmp_path: Path) -> None:
    """`validate` warns of a retired size on stderr, and the spec stays valid."""
    shell = Shell(tmp_path)
    shell.spec()
    edit(shell, "Standard_D2as_v5", "standard_nc6s_v3")
    edit(shell, "    location", "    allow: [SpecialtySizes]\n    location")
    ran = shell.run("validate", "specs")
    assert (ran.code, ran.out) == (0, "")
    assert "size Standard_NC6s_v3 was retired on 2025-09-30; choose another size" in ran.err


def test_images(tmp_path: Path) -> None:
    """`images` lists the images for new VMs, of existing ones and for a rollback, and fails if it may lack one."""
    shell = Shell(tmp_path)
    shell.spec(replicas=2)
    edit(shell, "latest", "1.0.0")
    edit(shell, "  replicas", "  update: {maxSurge: 2}\n  replicas")
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    edit(shell, "1.0.0", "2.0.0")

    def listed(**env: str) -> tuple[object, ...]:
        ran = shell.run("images", "specs", "-o", "json", env=env)
        rows = [(one["image"], one["neededFor"], one["instances"]) for one in ran.document["items"]]
        return ran.code, ran.document["complete"], rows

    old, new = f"{UBUNTU}:1.0.0", f"{UBUNTU}:2.0.0"
    assert listed() == (0, True, [(old, ["Rollback", "ExistingVMs"], 2), (new, ["NewVMs"], 0)])
    assert listed(EVENKEEL_STATE_DIR=str(tmp_path / "other"))[:2] == (1, False)
    shell.broken_spec()
    assert listed()[:2] == (1, False)


def test_converged_with_a_warning(tmp_path: Path) -> None:
    """A command that has converged shows the warnings, and succeeds."""
    shell = Shell(tmp_path)
    shell.spec(replicas=2)
    scenario = shell.scenario("{images: [{at: 20, delete: true}]}")
    assert shell.run("reconcile", "specs", "--until-converged", "--scenario", scenario).code == 0
    ran = shell.run("reconcile", "specs", "--until-converged")
    assert (ran.code, f"warning: image {UBUNTU}:latest" in ran.out) == (0, True)


def test_wait(tmp_path: Path) -> None:
    """`wait` takes a warning that a fleet does not have as false, unless the fleet was not observed."""
    shell = Shell(tmp_path)
    shell.spec()
    goals = ("imagemissing=false", "ImageMissing")
    ran = [shell.run("wait", f"--for=condition={one}", "--timeout", "0") for one in goals]
    assert [one.code for one in ran] == [0, 1]
    assert "ImageMissing is False" in ran[1].err
    unseen = {"conditions": [{"type": "SpreadSatisfied", "status": "Unknown"}]}
    goal = parse_goal("condition=ImageMissing=false")
    assert not any(map(goal.met, (unseen, {})))
