"""``evenkeel reconcile --dry-run --base``: fleets whose specs were removed."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

from tests.sources.source_setup import Repository, spec, write

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

PLAN = ("reconcile", "specs", "--dry-run", "--state", "none")


def test_removed_spec_is_named(shell: Shell) -> None:
    """The plan names a fleet whose spec was removed since the given commit. With --detailed-exitcode it counts as blocked."""
    repository = Repository(shell.folder)
    base = repository.commit(web=3, db=3)
    (shell.folder / "specs" / "db.yaml").unlink()
    ran = shell.run(*PLAN, "--base", base, "--detailed-exitcode")
    assert ran.code == 3
    assert "its spec has been removed from specs. Its VMs keep running" in " ".join(ran.out.split())
    assert "1 spec removed; see above." in ran.out
    document = shell.run(*PLAN, "--base", base, "-o", "json").document
    assert [one["fleet"] for one in document["removed"]] == ["db"]


def test_fleets_are_recognized_by_their_scale_sets(shell: Shell) -> None:
    """A renamed fleet with the same scale set keeps its spec. One whose spec now names another scale set loses it."""
    base = Repository(shell.folder).commit(web=3, db=3)
    write(
        shell.folder / "specs" / "db.yaml",
        spec("db").replace("spec:\n  azure:\n", "spec:\n  azure:\n    scaleSet: db-2\n", 1),
    )
    write(
        shell.folder / "specs" / "web.yaml",
        spec("shop").replace("spec:\n  azure:\n", "spec:\n  azure:\n    scaleSet: web\n", 1),
    )
    (removed,) = shell.run(*PLAN, "--base", base, "-o", "json").document["removed"]
    assert removed["fleet"] == "db"
    assert "and is now for another one" in removed["why"]


def test_released_fleet_is_not_named(shell: Shell) -> None:
    """A spec with ``state: Absent`` that keeps the VMs can be removed, and a new directory has no removed specs."""
    released = spec("db").replace("spec:\n", "spec:\n  state: Absent\n", 1)
    write(shell.folder / "specs" / "db.yaml", released)
    base = Repository(shell.folder).commit(web=3)
    (shell.folder / "specs" / "db.yaml").unlink()
    assert "removed" not in shell.run(*PLAN, "--base", base, "-o", "json").document
    write(shell.folder / "more" / "db.yaml", spec("db"))
    assert shell.run("reconcile", "more", *PLAN[2:], "--base", base).code == 0


@pytest.mark.parametrize(
    ("options", "code", "message"),
    [
        (("--dry-run", "--base", "nix"), 1, "nix is not a commit"),
        (("--base", "HEAD"), 64, "--base needs --dry-run"),
    ],
)
def test_unusable_base(shell: Shell, options: tuple[str, ...], code: int, message: str) -> None:
    """An unknown commit is an error, not a commit without specs."""
    Repository(shell.folder).commit(web=3)
    ran = shell.run("reconcile", "specs", *options)
    assert (ran.code, message in ran.err) == (code, True), ran.err


@pytest.mark.parametrize("field", ["replicas", "replica"])
def test_one_of_equally_named_fleets_is_removed(shell: Shell, field: str) -> None:
    """The fleet is named with its group, and another one with its name, valid or not, does not count as its spec."""
    staging = shell.folder / "specs" / "staging.yaml"
    write(staging, re.sub(r"resourceGroup: .*", "resourceGroup: staging", spec("web")))
    base = Repository(shell.folder).commit(web=3)
    staging.unlink()
    write(shell.folder / "specs" / "web.yaml", spec("web").replace("replicas:", f"{field}:"))
    (removed,) = shell.run(*PLAN, "--base", base, "-o", "json").document["removed"]
    assert removed["fleet"] == "staging/web"
    assert "its spec has been removed" in removed["why"]
