"""Directories, links and git repositories follow the same rules about which files belong to a spec."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from controller.sources.base import SpecSource
from controller.sources.git_source import GitSource
from controller.sources.plain_source import PlainSource
from controller.sources.symlink_source import LinkSource
from controller.spec.compile import SpecSet
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from tests.sources.source_setup import Repository, ScriptedClock, run, snapshot, spec, write

CONFIDENTIAL = "root:PayrollHash81234:19000:0:99999:7:::\n"


def _plain(directory: Path) -> SpecSource:
    return PlainSource(str(directory / "specs"), ScriptedClock())


def _link(directory: Path) -> SpecSource:
    (directory / "current").symlink_to("specs")
    return LinkSource(str(directory / "current"), ScriptedClock())


def _git(directory: Path) -> SpecSource:
    run("git", "-C", str(directory), "init", "-q")
    Repository(directory).commit()
    return GitSource(str(directory / "specs"))


SOURCES = pytest.mark.parametrize("open_source", [_plain, _link, _git])


def specs_of(source: SpecSource) -> SpecSet:
    """Return the specs that the source accepts."""
    return snapshot(source.read()).specs


@SOURCES
@pytest.mark.parametrize("target", ["../../outside/shadow", "boot.secret"])
def test_link_shows_no_other_file(
    tmp_path: Path, open_source: Callable[[Path], SpecSource], target: str
) -> None:
    """A link among the specs to a file outside, or to one that is no spec, is an error that shows nothing of it."""
    top = tmp_path / "top"
    write(tmp_path / "outside" / "shadow", CONFIDENTIAL)
    write(top / "specs" / "boot.secret", CONFIDENTIAL)
    write(top / "specs" / "web.yaml", spec("web"))
    (top / "specs" / "note.yaml").symlink_to(target)
    found = specs_of(open_source(top))
    assert [fleet.name for fleet in found.fleets] == ["web"]
    assert ["note.yaml" in error.message for error in found.errors] == [True]
    assert "PayrollHash" not in str(found)


@SOURCES
@pytest.mark.parametrize("name", ["../payroll/boot.secret", "../boot.secret"])
def test_first_boot_file_of_others_is_refused(
    tmp_path: Path, open_source: Callable[[Path], SpecSource], name: str
) -> None:
    """A spec cannot pass on a first-boot file that is not in its own directory or below it."""
    text = spec("web").replace("    os: Linux", f"    os: Linux\n    userData: {{file: {name}}}")
    write(tmp_path / "specs" / "front" / "web.yaml", text)
    write(tmp_path / "specs" / "payroll" / "boot.secret", CONFIDENTIAL)
    write(tmp_path / "specs" / "boot.secret", CONFIDENTIAL)
    (error,) = specs_of(open_source(tmp_path)).errors
    assert "is outside the directory of the spec" in error.message


@SOURCES
def test_json_specs_are_read(tmp_path: Path, open_source: Callable[[Path], SpecSource]) -> None:
    """A JSON spec beside YAML specs is read, and other JSON files are not."""
    root = compose(spec("api")).documents[0].root
    assert root is not None
    write(tmp_path / "specs" / "web.yaml", spec("web"))
    write(tmp_path / "specs" / "api.json", json.dumps(to_python(root)))
    write(tmp_path / "specs" / "package.json", '{"name": "x"}')
    write(tmp_path / "specs" / "data.json", "[" + "1," * 300_000)
    found = specs_of(open_source(tmp_path))
    assert (sorted(fleet.name for fleet in found.fleets), found.diagnostics) == (["api", "web"], ())


@SOURCES
def test_link_to_a_missing_directory(
    tmp_path: Path, open_source: Callable[[Path], SpecSource]
) -> None:
    """A link without a target is an error, because fleets may be missing, unless it is named like another kind of file."""
    write(tmp_path / "specs" / "web.yaml", spec("web"))
    for name in ("prod.eu", "README.md"):
        (tmp_path / "specs" / name).symlink_to("gone")
    assert ["prod.eu" in error.message for error in specs_of(open_source(tmp_path)).errors] == [
        True
    ]
