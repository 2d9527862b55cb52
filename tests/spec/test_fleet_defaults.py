"""Specs that take settings from files with ``kind: FleetDefaults``."""

from __future__ import annotations

import base64
import shutil
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from controller.sources.spec_files import load_specs
from controller.spec.defaults_file import NOT_SHARED
from controller.spec.yaml.nodes import format_path
from tests.cli.command_line import Shell
from tests.docs.pages import DOCS, ROOT
from tests.engine.daemon.service_setup import ServiceSetup, run_service

if TYPE_CHECKING:
    from pathlib import Path

    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow

HEAD = "apiVersion: evenkeel/v1alpha1\nkind: FleetDefaults\n"


@pytest.fixture
def specs(tmp_path: Path) -> Path:
    """A copy of the example."""
    shutil.copytree(ROOT / "examples" / "defaults", tmp_path / "specs")
    return tmp_path / "specs"


def edit(file: Path, old: str, new: str) -> None:
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def fleet_of(path: Path) -> Fleet:
    found = load_specs([str(path)])
    assert found.diagnostics == ()
    (fleet,) = found.fleets
    return fleet


def test_same_as_one_file(specs: Path, tmp_path: Path) -> None:
    """A spec with defaults is the fleet that one file with all values gives, alone and in its directory."""
    whole = tmp_path / "whole.yaml"
    shutil.copy(specs / "company.yaml", whole)
    edit(whole, "FleetDefaults\nmetadata:", "Fleet\nmetadata:\n  name: api")
    edit(whole, "D2s_v5]", "D4s_v5]\n  replicas: 3")
    edit(whole, "tags: {", "tags: {owner: checkout, ")
    merged = fleet_of(specs)
    assert merged == fleet_of(specs / "api.yaml")
    assert replace(fleet_of(whole), source=merged.source, spec_digest=merged.spec_digest) == merged


def test_later_files_and_null(specs: Path) -> None:
    """A second file overrides the first, names first-boot files beside itself, and ``null`` removes an inherited field."""
    (specs / "team").mkdir()
    (specs / "team" / "boot.sh").write_text("#!/bin/sh\n")
    more = (
        "spec:\n  tags: {cost-center: '1'}\n  spot: {}\n  template: {userData: {file: boot.sh}}\n"
    )
    (specs / "team" / "more.yaml").write_text(HEAD + more)
    edit(specs / "api.yaml", "company.yaml]", "company.yaml, team/more.yaml]\n  spot: null")
    fleet = fleet_of(specs)
    (pool,) = fleet.pools
    assert (fleet.tags["cost-center"], pool.spot) == ("1", None)
    assert base64.b64decode(str(pool.template.document["userData"])) == b"#!/bin/sh\n"
    assert ("tags.cost-center", "team/more.yaml") in fleet.inherited


@pytest.mark.parametrize(
    ("file", "old", "new", "message"),
    [
        (
            "company",
            "  sizes:",
            "  quorom: {}\n  sizes:",
            "company.yaml:12: unknown field `quorom`",
        ),
        ("company", "location: westeurope", "location: [", "company.yaml:"),
        ("company", "  sizes:", "  state: Absent\n  sizes:", "`spec.state` cannot be shared"),
        ("company", "  requiredTags", "requiredTags: []\nx:\n  y", "unknown field `requiredTags`"),
        ("company", "kind: FleetDefaults", "kind: Defaults", "of the kind `FleetDefaults`"),
        ("company", "  sizes:", "<<<<<<< HEAD\n=======\n>>>>>>> b\n  sizes:", "merge conflict"),
        ("company", "  sizes:", "  drain:\n  sizes:", "company.yaml:12: `drain` has no value"),
        ("api", "[company.yaml]", "[compny.yaml]", "file `compny.yaml` does not exist"),
        ("api", "[company.yaml]", "[../specs/../company.yaml]", "file `../specs/../company.yaml`"),
        ("api", "[company.yaml]", "company.yaml", "needs a list"),
        ("api", "[company.yaml]", "[api.yaml]", "of the kind `FleetDefaults`"),
        ("api", "  replicas:", "  placement:\n  replicas:", "`placement` has no value"),
        ("api", "  tags: {owner: checkout}", "", "owner"),
        ("api", "checkout}", f"checkout}}\n---\n{HEAD}spec: {{}}", "needs a file of its own"),
    ],
)
def test_mistakes_are_named(specs: Path, file: str, old: str, new: str, message: str) -> None:
    """A mistake in either file is an error in the spec that names its cause."""
    edit(specs / f"{file}.yaml", old, new)
    found = load_specs([str(specs / "api.yaml")])
    assert found.broken
    assert {one.file for one in found.errors} == {str(specs / "api.yaml")}
    assert [one for one in found.errors if message in one.message], found.errors


@pytest.mark.parametrize("content", ["", HEAD])
def test_cut_file_is_not_empty_defaults(specs: Path, content: str) -> None:
    """A file that was cut off before its settings breaks the fleet, although the spec would be valid without it."""
    (specs / "more.yaml").write_text(content)
    edit(specs / "api.yaml", "company.yaml]", "company.yaml, more.yaml]")
    assert [one.name for one in load_specs([str(specs)]).broken] == ["api"]


def test_windows_file_is_the_same(specs: Path) -> None:
    """Defaults that were saved as UTF-16 with Windows line ends give the same fleet."""
    before, file = fleet_of(specs), specs / "company.yaml"
    file.write_bytes(file.read_text().replace("\n", "\r\n").encode("utf-16"))
    assert fleet_of(specs) == before


def test_unused_file_gets_a_warning(specs: Path) -> None:
    """A file of defaults that no spec names changes no fleet, and a warning says so."""
    (specs / "more.yaml").write_text(f"{HEAD}spec: {{spot: {{}}}}\n")
    found = load_specs([str(specs)])
    assert [(one.code, one.is_error) for one in found.diagnostics] == [("EK0020", False)]
    assert found.fleets[0].pools[0].spot is None


def test_secrets_are_not_shown(specs: Path) -> None:
    """Neither the effective values nor an error show first-boot data of the defaults."""
    shell, file = Shell(specs.parent), specs / "company.yaml"
    edit(file, "  template:\n", "  template:\n    customData: {inline: hunter2hunter2}\n")
    shown = shell.run("validate", "specs", "--effective", "--format", "json")
    values = {one["field"]: one for one in shown.document["fleets"][0]["values"]}
    assert values["spec.template.customData"]["origin"] == "specs/company.yaml:14"
    edit(file, "{inline: hunter2hunter2}", "hunter2hunter2")
    refused = shell.run("validate", "specs", "--effective")
    assert (refused.code, "hunter2" in shown.out + refused.out + refused.err) == (1, False)


def test_scale_edits_only_the_spec(specs: Path) -> None:
    """``evenkeel scale`` changes the fleet's own file."""
    before = (specs / "company.yaml").read_text()
    ran = Shell(specs.parent).run("scale", "api", "--replicas", "4", "--specs", "specs")
    assert (ran.code, fleet_of(specs).replicas) == (0, 4), ran.err
    assert (specs / "company.yaml").read_text() == before


def test_daemon_follows_the_defaults(specs: Path) -> None:
    """The daemon applies an edit of the defaults. If they are lost, it keeps the last valid spec, also after a restart."""

    async def follow(setup: ServiceSetup) -> None:
        await setup.until(lambda: setup.converged("api"))
        edit(specs / "company.yaml", "4711", "42")
        await setup.host.sleep(60)
        (specs / "company.yaml").unlink()
        await is_frozen(setup)

    async def is_frozen(setup: ServiceSetup) -> None:
        await setup.host.sleep(60)
        accepted = setup.state("api").accepted_spec
        assert (accepted.freeze.reason, accepted.fleet.tags["cost-center"]) == ("SpecBroken", "42")
        assert "company.yaml" in accepted.freeze.detail

    run_service(specs.parent, follow)
    run_service(specs.parent, is_frozen)


def test_page_lists_what_is_not_shared() -> None:
    """The page names each field of ``spec`` that cannot be shared."""
    page = (DOCS / "getting-started/specs.md").read_text()
    names = [format_path(one[1:]) for one in NOT_SHARED if one[0] == "spec"]
    assert [one for one in names if f"`{one}`" not in page] == []


def test_apply_with_other_defaults(specs: Path, tmp_path: Path) -> None:
    """``apply`` copies no defaults, and says that those beside the specs in use differ."""
    shutil.copytree(specs, tmp_path / "new")
    edit(tmp_path / "new" / "company.yaml", "4711", "4712")
    ran = Shell(tmp_path).run("apply", "-f", "new/api.yaml", "--specs", "specs")
    assert ran.code != 0
    assert "the defaults or first-boot files of fleet api differ" in ran.err
